#include "security/jwt/jwt.h"
#include "base/mem.h"
#include "base/testing/test.h"

#include <sodium.h>

#define NOW ((u64)1700000100 * 1000000) /* within the life of the tokens below */

/* Of the user ann, for quorate and another, made by `openssl dgst -sign`. */
static const char rs256_key[] = "-----BEGIN PUBLIC KEY-----\n"
                                "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAzemZY/LU3TWn/wf/rNg7\n"
                                "01Ul0Bu+WaiwGNMSqu57n2r3TvYMU8VZFryTSFEtSa6a0I0PalwmIRy49C6im5h8\n"
                                "Ap/0gi7JJEZl2LyEMgWLiycMKEIBDbbA/Fe8DEfYMPu78dTYznjjZCCuSMN/myRe\n"
                                "c+TH04PNY3P1SxX+yEqrs/DSEmq5f/4U/G5nTrTsm8ZsBcaTAZ2Vqkv2eMTLUyni\n"
                                "nXRnBUCMrquZvteRvedafHrXa+7TX2ooQGwR3QqU0m1Flj0I2EqLvu+/pfZj7jWT\n"
                                "aiJt6rPQekM2KBRgLf7WY8iawVfbeE7T4rE71CYjWKdeD70QzIZ3V5qu4qtAhiat\n"
                                "wQIDAQAB\n"
                                "-----END PUBLIC KEY-----\n";
static const char rs256_token[] =
    "eyJhbGciOiAiUlMyNTYiLCAidHlwIjogIkpXVCJ9."
    "eyJzdWIiOiAiYW5uIiwgImF1ZCI6IFsib3RoZXIiLCAicXVvcmF0ZSJdLCAibmJmIjogM"
    "TcwMDAwMDAwMCwgImV4cCI6IDE3MDAwMDM2MDB9.RZrBr8r9qYkdIc-1mokF-deY57VB5c-"
    "DuoUfP5hFrLWOHMTqIR8PilMEWeOIVv7glAuI_e"
    "B3qZh1U6yK2jsjvs-0kX3gBgGb1n7MGl1FmKa3oE6XNUPYndwcWjVLnxTscBumD3O2dU2Odb0yDTtFpJLWEjL5TOQvboj-"
    "OG9m159Eszj2Z9df"
    "vswGBsLn7ue-UAdlThIocaIjmMn0Vqi-WaE7mp2X2SXlnlHwAuG4QbHhAn0RJtV4KO96o5ExMaVFORTK_"
    "BYtNN4s9hBhLsPsdtnUmnaoHJZolw"
    "-53IYvvsuIb8spZp4ZBSJL5NaqymRHrbffcjb1KBJN3KcbOGABmw";

static const char es256_key[] = "-----BEGIN PUBLIC KEY-----\n"
                                "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEq7o7ZoqbNXQFnCQX+Ll0F6R7FLBw\n"
                                "2ZRytV8LSfw9LTv4NNBDZuDJ8dANBgE4M7eZHQOaF0U42wSUgImG3Mhj7g==\n"
                                "-----END PUBLIC KEY-----\n";
static const char es256_token[] =
    "eyJhbGciOiAiRVMyNTYiLCAidHlwIjogIkpXVCJ9."
    "eyJzdWIiOiAiYW5uIiwgImF1ZCI6IFsib3RoZXIiLCAicXVvcmF0ZSJdLCAibmJmIjogM"
    "TcwMDAwMDAwMCwgImV4cCI6IDE3MDAwMDM2MDB9.bTDU23kZITl0d3Luz-"
    "UQgKdeD49IIfa0rCItZf7aSIqMHXZfu9ouVKL5Rop-8C0XN1YWO-"
    "9yLadai8l_jBz-fg";

/* RFC 7515, A.1 */
static const char rfc_key[] =
    "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ-EstJQLr_T-1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow";
static const char rfc_token[] = "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9."
                                "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcG"
                                "xlLmNvbS9pc19yb290Ijp0cnVlfQ."
                                "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";

static enum jwt_fault check(const char *key, struct jwt_claims claims, const char *token, u64 now)
{
    char problem[256], user[JWT_USER_BYTES];
    struct jwt *j = jwt_new(str_of(key), &claims, problem, sizeof problem);

    assert_non_null(j);
    enum jwt_fault f = jwt_check(j, str_of(token), now, user);
    CHECK(f == JWT_GOOD ? strcmp(user, "ann") == 0 : user[0] == 0);
    jwt_free(j);
    return f;
}

TEST(jwt, signature_of_each_kind_is_known)
{
    CHECK_EQ(check(rs256_key, (struct jwt_claims){0}, rs256_token, NOW), JWT_GOOD);
    CHECK_EQ(check(es256_key, (struct jwt_claims){0}, es256_token, NOW), JWT_GOOD);
}

TEST(jwt, example_of_the_standard_is_read)
{
    char problem[256], user[JWT_USER_BYTES];
    u8 key[64];
    size_t bytes;

    CHECK_EQ(sodium_base642bin(key, sizeof key, rfc_key, strlen(rfc_key), NULL, &bytes, NULL,
                               sodium_base64_VARIANT_URLSAFE_NO_PADDING),
             0);
    struct jwt *j = jwt_new(str_from(key, bytes), &(struct jwt_claims){.user = "iss"}, problem,
                            sizeof problem);
    assert_non_null(j);
    CHECK_EQ(jwt_check(j, str_of(rfc_token), (u64)1300819379 * 1000000, user), JWT_GOOD);
    assert_string_equal(user, "joe");
    CHECK_EQ(jwt_check(j, str_of(rfc_token), (u64)1300819380 * 1000000, user), JWT_EXPIRED);
    jwt_free(j);
}

TEST(jwt, each_changed_letter_is_found)
{
    char *token = mem_copy_of(es256_token, sizeof es256_token);

    for (size_t i = 0; i + 3 < sizeof es256_token;
         i++) { /* of the last one some bits say nothing */
        token[i] = token[i] == 'A' ? 'B' : 'A';
        if (token[i] != es256_token[i])
            CHECK(check(es256_key, (struct jwt_claims){0}, token, NOW) != JWT_GOOD);
        token[i] = '\xff';
        CHECK(check(es256_key, (struct jwt_claims){0}, token, NOW) != JWT_GOOD);
        token[i] = es256_token[i];
    }
    mem_free(token);
}

/* A public key is known to all: as a secret it would sign whatever they like. */
TEST(jwt, key_says_which_algorithm_counts)
{
    CHECK_EQ(check(es256_key, (struct jwt_claims){0}, rfc_token, NOW), JWT_OTHER_ALGORITHM);
    CHECK_EQ(check(rs256_key, (struct jwt_claims){0}, es256_token, NOW), JWT_OTHER_ALGORITHM);
    /* {"alg":"none"} */
    CHECK_EQ(
        check(es256_key, (struct jwt_claims){0}, "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4ifQ.", NOW),
        JWT_MALFORMED);
    CHECK_EQ(
        check(es256_key, (struct jwt_claims){0}, "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4ifQ.AA", NOW),
        JWT_OTHER_ALGORITHM);
}

TEST(jwt, claims_are_looked_at)
{
    CHECK_EQ(check(es256_key, (struct jwt_claims){.audience = "quorate"}, es256_token, NOW),
             JWT_GOOD);
    CHECK_EQ(check(es256_key, (struct jwt_claims){.audience = "quo"}, es256_token, NOW),
             JWT_OTHER_AIM);
    CHECK_EQ(check(es256_key, (struct jwt_claims){.issuer = "joe"}, es256_token, NOW),
             JWT_OTHER_AIM);
    CHECK_EQ(check(es256_key, (struct jwt_claims){.user = "email"}, es256_token, NOW), JWT_NOBODY);
    CHECK_EQ(check(es256_key, (struct jwt_claims){0}, es256_token, (u64)1699999999 * 1000000),
             JWT_NOT_YET);
    CHECK_EQ(check(es256_key, (struct jwt_claims){0}, es256_token, (u64)1700003600 * 1000000),
             JWT_EXPIRED);
}

TEST(jwt, weak_keys_are_refused)
{
    char problem[256];

    CHECK(!jwt_new(STR("short"), &(struct jwt_claims){0}, problem, sizeof problem));
    CHECK(!jwt_new(STR("-----BEGIN PUBLIC KEY-----\nnothing\n-----END PUBLIC KEY-----\n"),
                   &(struct jwt_claims){0}, problem, sizeof problem));
}

TEST_MAIN(RUN(jwt, signature_of_each_kind_is_known), RUN(jwt, example_of_the_standard_is_read),
          RUN(jwt, each_changed_letter_is_found), RUN(jwt, key_says_which_algorithm_counts),
          RUN(jwt, claims_are_looked_at), RUN(jwt, weak_keys_are_refused))
