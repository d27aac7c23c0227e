/* Any block as the header of a tar archive. */
#include "cli/observe/archive.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes);

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes)
{
    u8 block[TAR_BLOCK_BYTES] = {0};
    struct tar_header h, again;

    mem_copy(block, data, size_min(bytes, sizeof block));
    if (tar_header_decode(block, &h)) return 0;
    tar_header_encode(&h, 1, block);
    err e = tar_header_decode(block, &again);
    assert(!e && again.bytes == h.bytes && strcmp(again.name, h.name) == 0);
    return 0;
}
