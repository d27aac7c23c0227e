/* Any bytes as the body of DEGRADED. A replica counts as reported only if the body has its row. */
#include "server/peers/degraded.h"

#include "server/peers/peers_internal.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes);

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes)
{
    static struct self self;
    static struct peer sender = {.id = 2}, *all[] = {&sender};
    static struct peers peers = {.self = &self, .peer = all, .count = 1};
    struct buf row = {0};
    bool is_accepted = degraded_on_frame(&peers, &sender, str_from(data, bytes));

    degraded_add(&row, 1, 1);
    if (degraded_is_reported(&peers, sender.id, 1, 1))
        assert(is_accepted && memmem(data, bytes, buf_bytes(&row), row.len));
    buf_done(&row);
    buf_done(&sender.degraded.rows);
    return 0;
}
