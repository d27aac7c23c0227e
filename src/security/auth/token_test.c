#include "security/auth/token.h"

#include "base/testing/test.h"

static const u8 secret[AUTH_TOKEN_KEY_BYTES] = {7};
/* The vector of docs/formats/auth.md. */
static const char vector[] =
    "AQECAwQFBgcIKgAAAAAAAAAAQB4YJAoGAANhbm5kR75TIOY5fdSNdWpOc6cHFINaZ_S7pDY";

static bool is_valid(str text, const u8 *key, str hashes)
{
    struct auth_token t;

    return auth_token_parse(text, &t) && auth_token_verify(&t, key, hashes);
}

TEST(token, has_the_documented_bytes)
{
    struct auth_token t = {.key_id = {1, 2, 3, 4, 5, 6, 7, 8},
                           .user_changed = 42,
                           .expires_us = 1700000000000000,
                           .name = "ann",
                           .name_bytes = 3};
    struct buf text = {0};

    auth_token_sign(&t, secret, STR("hash"));
    auth_token_print(&t, &text);
    CHECK_STR(buf_str(&text), vector);
    buf_done(&text);
}

TEST(token, needs_the_same_secret_and_password_hashes)
{
    static const u8 other[AUTH_TOKEN_KEY_BYTES] = {8};

    CHECK(is_valid(str_of(vector), secret, STR("hash")));
    CHECK(!is_valid(str_of(vector), other, STR("hash")));
    CHECK(!is_valid(str_of(vector), secret, STR("new hash")));
}

TEST(token, any_changed_or_missing_character_invalidates_it)
{
    for (size_t i = 0; i < sizeof vector - 1; i++) {
        char text[sizeof vector];

        memcpy(text, vector, sizeof text);
        text[i] = text[i] == 'A' ? 'B' : 'A';
        CHECK(!is_valid(str_of(text), secret, STR("hash")));
        CHECK(!auth_token_equal(str_of(text), str_of(vector)));
        CHECK(!is_valid(str_from(vector, i), secret, STR("hash")));
    }
}

TEST_MAIN(RUN(token, has_the_documented_bytes),
          RUN(token, needs_the_same_secret_and_password_hashes),
          RUN(token, any_changed_or_missing_character_invalidates_it))
