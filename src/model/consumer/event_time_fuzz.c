/* Any text is refused, or is a time that reads the same as Unix milliseconds. */
#include "model/consumer/batch.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    i64 ms, again;

    if (!event_time_parse(str_from(data, size), &ms)) return 0;
    bool is_time = event_time_parse(NUMBER_STR(ms), &again);
    assert(is_time && again == ms);
    return 0;
}
