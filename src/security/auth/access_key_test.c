#include "security/auth/access_key.h"

#include "base/testing/test.h"
#include "security/auth/rules.h"

TEST(access_key, word_has_an_id_an_expiry_and_a_secret)
{
    static const char *const invalid[] = {"$s3$",
                                          "$s3$abc$12345678",
                                          "$s4$abc$0$12345678",
                                          "$s3$ab$0$12345678",
                                          "$s3$a/c$0$12345678",
                                          "$s3$abc$$12345678",
                                          "$s3$abc$-1$12345678",
                                          "$s3$abc$0$1234567",
                                          "$s3$abc$0$1234 5678",
                                          "$s3$abc$0$12345678\x7f"};
    struct access_key key;

    CHECK(access_key_parse(STR("$s3$A-z_0.9$1700000000$a$b/c+d="), &key));
    CHECK_STR(key.id, "A-z_0.9");
    CHECK_STR(key.secret, "a$b/c+d=");
    CHECK_EQ(key.expires_s, 1700000000);
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
        if (access_key_parse(str_of(invalid[i]), &key)) fail_msg("%s", invalid[i]);
}

TEST(access_key, id_and_secret_have_at_most_128_bytes)
{
    struct access_key key;
    struct buf word = {0};

    for (int id = 128; id <= 129; id++) {
        for (int secret = 128; secret <= 129; secret++) {
            buf_clear(&word);
            buf_printf(&word, "$s3$%0*d$0$%0*d", id, 0, secret, 0);
            CHECK_EQ(access_key_parse(buf_str(&word), &key), id == 128 && secret == 128);
        }
    }
    buf_done(&word);
}

static bool prints(void (*print)(const struct auth_rules *, struct buf *),
                   const struct auth_rules *rules, const char *part)
{
    struct buf text = {0};

    print(rules, &text);
    bool is_found = text.len && memmem(buf_bytes(&text), text.len, part, strlen(part));
    buf_done(&text);
    return is_found;
}

TEST(access_key, rules_keep_one_key_for_each_id)
{
    struct auth_rules *r = auth_rules_parse(STR("on $s3$one$0$secret-1 $s3$two$0$secret-2"));

    CHECK(r);
    CHECK(!auth_rules_take(r, STR("$s3$one$5$secret-3")));
    CHECK(auth_rules_take(r, STR("$s3$two$0$short")));
    CHECK(prints(auth_rules_print, r, "$s3$two$0$secret-2 $s3$one$5$secret-3"));
    CHECK(!prints(auth_rules_print, r, "secret-1"));

    CHECK(!auth_rules_take(r, STR("nokey=two")));
    CHECK(auth_rules_take(r, STR("nokey=two")));
    CHECK(auth_rules_take(r, STR("(~* $s3$two$0$secret-2)")));
    CHECK(prints(auth_rules_print, r, "secret-3") && !prints(auth_rules_print, r, "secret-2"));
    CHECK(!auth_rules_take(r, STR("reset")));
    CHECK(!prints(auth_rules_print, r, "secret"));
    auth_rules_free(r);
}

TEST(access_key, secret_is_not_printed_in_public)
{
    struct auth_rules *r = auth_rules_parse(STR("on ~photos $s3$one$0$secret-1"));

    CHECK(r);
    CHECK(prints(auth_rules_print_public, r, "~photos"));
    CHECK(!prints(auth_rules_print_public, r, "secret"));
    CHECK(!prints(auth_rules_hashes, r, "secret"));
    auth_rules_free(r);
}

TEST_MAIN(RUN(access_key, word_has_an_id_an_expiry_and_a_secret),
          RUN(access_key, id_and_secret_have_at_most_128_bytes),
          RUN(access_key, rules_keep_one_key_for_each_id),
          RUN(access_key, secret_is_not_printed_in_public))
