/* Whatever stands in a header: it is read or refused, and nobody is known by what was not signed. */
#include "security/jwt/jwt.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static struct jwt *j;
    char user[JWT_USER_BYTES], problem[256];

    if (!j)
        j = jwt_new(STR("a secret that no input of a fuzzer has signed with"),
                    &(struct jwt_claims){.roles = "a.b"}, problem, sizeof problem);
    assert(jwt_check(j, str_from(data, size), 1, user) != JWT_GOOD);
    struct buf roles = {0};
    if (jwt_has_token_form(str_from(data, size))) (void)jwt_roles(j, str_from(data, size), &roles);
    buf_done(&roles);
    return 0;
}
