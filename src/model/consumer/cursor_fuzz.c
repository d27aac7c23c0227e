/* Any bytes are refused, or are a cursor whose encoding is stable. */
#include "model/consumer/cursor.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf first = {0}, second = {0};
    struct cursor c;

    cursor_init(&c);
    if (cursor_decode(str_from(data, size), &c)) {
        cursor_encode(&c, &first);
        bool is_valid = cursor_decode(buf_str(&first), &c);
        cursor_encode(&c, &second);
        assert(is_valid && str_equal(buf_str(&first), buf_str(&second)));
    }
    cursor_done(&c);
    buf_done(&first);
    buf_done(&second);
    return 0;
}
