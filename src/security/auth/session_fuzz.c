/* A session token that parses has exactly one spelling. */
#include "security/auth/session.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf bytes = {0}, printed = {0};
    struct auth_session s;

    if (auth_session_parse(str_from(data, size), &bytes, &s)) {
        auth_session_print(&s, &printed);
        assert(str_equal(buf_str(&printed), str_from(data, size)));
    }
    buf_done(&bytes);
    buf_done(&printed);
    return 0;
}
