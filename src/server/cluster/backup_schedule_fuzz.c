/* Options and stored schedules: what is accepted survives encoding. */
#include "server/cluster/backup_schedule.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct backup_schedule s = {0}, again;
    struct buf stored = {0};
    str text = str_from(data, size);

    if (!schedule_set_options(&s, text, &(struct problem){0}) && !schedule_decode(text, &s))
        return 0;
    schedule_encode(&s, &stored);
    bool is_decoded = schedule_decode(buf_str(&stored), &again);
    assert(is_decoded);
    assert(str_equal(s.to, again.to));
    buf_done(&stored);
    return 0;
}
