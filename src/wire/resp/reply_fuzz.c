/* The readers of replies and errors stay inside any input. */
#include "base/assert.h"
#include "wire/resp/errors.h"
#include "wire/resp/reply.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    for (struct resp_reply r = {.rest = str_from(data, size)}; !r.is_bad && r.rest.len;) {
        enum resp_error_code code = resp_error_of(r.rest);
        assert(resp_reply_is_error(r, resp_error_name(code)) == (code != RESP_ERROR_NONE));
        assert(resp_line_text(r.rest).len < r.rest.len);
        if (resp_reply_null(&r)) continue;
        switch (r.rest.at[0]) {
        case '*': (void)resp_reply_array(&r); break;
        case ':': (void)resp_reply_integer(&r); break;
        case '+':
        case '$': (void)resp_reply_string(&r); break;
        default: resp_reply_skip(&r);
        }
        assert(r.rest.at + r.rest.len == data + size);
    }
    return 0;
}
