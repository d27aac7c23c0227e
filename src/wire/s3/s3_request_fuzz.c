/* Any request is served or refused, and the result does not depend on how its body is split. */
#include "wire/s3/conditions.h"
#include "wire/s3/testing/exchange.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str input = str_from(data, size);
    struct s3_range range;

    for (int skips = 0; skips <= 1; skips++) {
        struct exchange whole = {EXAMPLE_TIME, SIZE_MAX, .skips_signature = skips}, split = whole;
        split.piece_bytes = 3;
        exchange_run(&whole, input);
        exchange_run(&split, input);
        assert(whole.error == split.error && str_equal(buf_str(&whole.data), buf_str(&split.data)));
        assert(whole.error || whole.summary.bytes == whole.data.len);
        exchange_done(&whole);
        exchange_done(&split);
    }
    assert(s3_range_of(input, 1000, &range) || (range.bytes && range.bytes <= 1000 - range.first));
    return 0;
}
