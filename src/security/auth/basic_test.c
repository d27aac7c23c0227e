#include "security/auth/basic.h"
#include "base/testing/test.h"

static bool reads(const char *text, const char *name, const char *password)
{
    char room[AUTH_BASIC_BYTES_MAX];
    str n, p;

    return auth_basic_read(str_of(text), room, &n, &p) && str_equal(n, str_of(name)) &&
           str_equal(p, str_of(password));
}

TEST(basic, name_and_password_come_back)
{
    struct buf out = {0};

    auth_basic_print(STR("Aladdin"), STR("open sesame"), &out);
    CHECK(str_equal(buf_str(&out), STR("Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="))); /* RFC 7617, 2 */
    buf_done(&out);
    CHECK(reads("Basic YTo/", "a", "?"));
    CHECK(!reads("Basic YTo\xff", "a", "?"));
    CHECK(reads("basic   QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "Aladdin", "open sesame"));
    CHECK(reads("Basic YTpiOmM=", "a", "b:c"));
    CHECK(reads("Basic Og==", "", ""));
}

TEST(basic, what_is_none_is_refused)
{
    CHECK(!reads("Basic", "", ""));
    CHECK(!reads("Basic ", "", ""));
    CHECK(!reads("Basic YWJj", "", "")); /* no colon */
    CHECK(!reads("Basic QWxhZ*", "", ""));
    CHECK(!reads("Bearer QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "", ""));
}

TEST_MAIN(RUN(basic, name_and_password_come_back), RUN(basic, what_is_none_is_refused))
