/* Quoted text has no control character, and unquotes to the text it was made of. */
#include "base/escape.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf quoted = {0}, back = {0};

    escape_quote(&quoted, str_from(data, size), SIZE_MAX);
    for (size_t i = 0; i < quoted.len; i++) assert(buf_bytes(&quoted)[i] >= ' ');
    escape_unquote(&back, str_from(buf_bytes(&quoted) + 1, quoted.len - 2));
    assert(str_equal(buf_str(&back), str_from(data, size)));
    escape_unquote(&back, str_from(data, size));
    buf_done(&quoted);
    buf_done(&back);
    return 0;
}
