/* Any bytes are parsed or refused, as each message of SASL and as a stored credential. SCRAM accepts
 * no other last message than the one that was signed. */
#include "security/auth/testing/kafka.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str input = str_from(data, size);
    struct scram_credential c;
    struct buf out = {0};
    str user;
    str secret;

    if (sasl_read_plain(input, &user, &secret)) assert(user.len && secret.len);
    if (sasl_read_bearer(input, &out, &secret)) assert(!memchr(secret.at, 1, secret.len));
    if (scram_accepts(input, STR(RFC_CLIENT_FINAL), &out))
        assert(str_equal(input, STR(RFC_CLIENT_FIRST)));
    if (scram_accepts(STR(RFC_CLIENT_FIRST), input, &out))
        assert(str_equal(input, STR(RFC_CLIENT_FINAL)));
    if (scram_credential_parse(input, &c)) {
        buf_clear(&out);
        scram_credential_print(&c, &out);
        assert(str_equal(buf_str(&out), input));
    }
    buf_done(&out);
    return 0;
}
