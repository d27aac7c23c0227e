/* A footer that is accepted describes a possible fragment, and is written again as the same bytes.
 * The input is tried as a file's end, and as fields behind which a right CRC is put. */
#include "base/crc.h"
#include "storage/chunks/fragment.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check(str tail)
{
    struct fragment_footer footer;
    struct buf again = {0};
    size_t length = fragment_footer_decode(tail, &footer);

    if (!length) return;
    assert(length <= tail.len && length <= FRAGMENT_FOOTER_BYTES_MAX);
    assert(footer.position < ERASURE_CELLS_MAX && chunk_batch_bytes(footer.format) > 0);
    fragment_footer_append(&footer, &again);
    assert(str_equal(buf_str(&again), str_from(tail.at + tail.len - length, length)));
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf sealed = {0};

    check(str_from(data, size));
    buf_append_str(&sealed, str_from(data, size));
    buf_append_u32(&sealed, (u32)size);
    buf_append_u32(&sealed, crc32c(data, size));
    buf_append_text(&sealed, "QFRAG001");
    check(buf_str(&sealed));
    buf_done(&sealed);
    return 0;
}
