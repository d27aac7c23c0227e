/* Any text is parsed or refused. A token has one spelling, and no input has a valid MAC. */
#include "security/auth/token.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static const u8 secret[AUTH_TOKEN_KEY_BYTES] = {1};
    struct auth_token t;
    struct buf text = {0};

    if (!auth_token_parse(str_from(data, size), &t)) return 0;
    auth_token_print(&t, &text);
    assert(auth_token_equal(buf_str(&text), str_from(data, size)));
    assert(!auth_token_verify(&t, secret, STR("")));
    buf_done(&text);
    return 0;
}
