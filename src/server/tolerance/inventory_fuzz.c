/* An inventory that is accepted is written again as the same bytes. */
#include "server/tolerance/inventory.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct inventory inventory;
    struct copy_report copy;
    struct buf again = {0};

    if (!inventory_decode(str_from(data, size), &inventory)) return 0;
    inventory_begin(&inventory, &again);
    while (inventory_next(&inventory, &copy)) inventory_add(&copy, &again);
    assert(str_equal(buf_str(&again), str_from(data, size)));
    buf_done(&again);
    return 0;
}
