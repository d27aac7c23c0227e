/* A chunk request that is accepted is within its limits, and is written again as the same bytes. */
#include "server/objects/message.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct chunk_request request;
    struct buf again = {0};

    if (!chunk_request_decode(str_from(data, size), &request)) return 0;
    assert(request.op >= CHUNK_WRITE && request.op < CHUNK_OPS);
    assert(request.length <= CHUNK_READ_BYTES_MAX);
    chunk_request_append(&request, &again);
    assert(str_equal(buf_str(&again), str_from(data, size)));
    buf_done(&again);
    return 0;
}
