#include "base/testing/test.h"
#include "security/auth/testing/kafka.h"

static bool accepts(const char *first, const char *final)
{
    struct buf out = {0};
    bool does = scram_accepts(str_of(first), str_of(final), &out);

    buf_done(&out);
    return does;
}

TEST(scram, follows_the_example_of_rfc_7677)
{
    struct scram_credential c;
    struct buf out = {0};

    CHECK(scram_credential_parse(STR(RFC_CREDENTIAL), &c));
    memset(c.stored_key, 0, sizeof c.stored_key);
    memset(c.server_key, 0, sizeof c.server_key);
    scram_set_password(&c, STR("pencil"));
    scram_credential_print(&c, &out);
    CHECK_STR(buf_str(&out), RFC_CREDENTIAL);

    buf_clear(&out);
    CHECK(scram_accepts(STR(RFC_CLIENT_FIRST), STR(RFC_CLIENT_FINAL), &out));
    CHECK_STR(buf_str(&out),
              "r=rOprNGfwEbeRWgbNEkqO" RFC_SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
              " v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    buf_done(&out);
}

TEST(scram, refuses_every_changed_or_cut_message)
{
    char first[] = RFC_CLIENT_FIRST;
    char final[] = RFC_CLIENT_FINAL;
    char *messages[] = {first, final};

    for (size_t m = 0; m < ARRAY_LEN(messages); m++) {
        for (char *at = messages[m]; *at; at++) {
            char was = *at;
            *at = was == 'y' ? 'x' : 'y';
            CHECK(!accepts(first, final));
            *at = 0;
            CHECK(!accepts(first, final));
            *at = was;
        }
    }
    CHECK(accepts(first, final));
}

static bool reads_user(const char *message, const char *user)
{
    struct sasl_scram s = {0};
    bool does = sasl_scram_read_first(&s, str_of(message)) &&
                str_equal(buf_str(&s.user), str_of(user));

    sasl_scram_done(&s);
    return does;
}

TEST(scram, first_message_names_one_user)
{
    CHECK(reads_user("n,,n=a=2Cb=3D,r=x", "a,b="));
    CHECK(reads_user("y,a=u,n=u,r=x,extension=1", "u"));
    CHECK(!reads_user("n,a=admin,n=u,r=x", "u"));
    CHECK(!reads_user("p=tls-unique,,n=u,r=x", "u"));
    CHECK(!reads_user("n,,m=x,n=u,r=x", "u"));
    CHECK(!reads_user("n,,n=u=41,r=x", "uA"));
    CHECK(!reads_user("n,,n=u,r=", "u"));
}

TEST(scram, decoy_is_stable_and_differs_by_name_and_key)
{
    struct scram_shape shape = {.iterations = 4096, .salt_bytes = SCRAM_SALT_BYTES_MAX};
    struct scram_credential a;
    struct scram_credential b;

    scram_decoy(SCRAM_SHA_512, shape, STR("key"), STR("ann"), &a);
    scram_decoy(SCRAM_SHA_512, shape, STR("key"), STR("ann"), &b);
    CHECK(mem_equal(a.salt, b.salt, a.salt_bytes));
    scram_decoy(SCRAM_SHA_512, shape, STR("key"), STR("bob"), &b);
    CHECK(!mem_equal(a.salt, b.salt, a.salt_bytes));
    scram_decoy(SCRAM_SHA_512, shape, STR("other"), STR("ann"), &b);
    CHECK(!mem_equal(a.salt, b.salt, a.salt_bytes));
}

TEST(scram, credential_is_secret_and_no_password_hash)
{
    struct auth_rules *r = auth_rules_parse(STR("on " RFC_CREDENTIAL " " RFC_CREDENTIAL));
    struct buf out = {0};

    auth_rules_hashes(r, &out);
    auth_rules_print_public(r, &out);
    CHECK_STR(buf_str(&out), "on resetchannels -@all");
    buf_clear(&out);
    auth_rules_print(r, &out);
    CHECK_STR(buf_str(&out), "on " RFC_CREDENTIAL " resetchannels -@all");
    CHECK(auth_rules_take(r, STR("noscram=sha-512")));
    CHECK(auth_rules_take(r, STR("$scram-sha-256$1$AA==$AA==$AA==")));
    CHECK(!auth_rules_take(r, STR("resetpass")));
    CHECK(!scram_find(r->sets[0], SCRAM_SHA_256));
    buf_done(&out);
    auth_rules_free(r);
}

TEST(plain, has_one_user_and_a_password)
{
    str user;
    str password;

    CHECK(sasl_read_plain(STR("\0ann\0pw"), &user, &password));
    CHECK_STR(user, "ann");
    CHECK_STR(password, "pw");
    CHECK(sasl_read_plain(STR("ann\0ann\0pw"), &user, &password));
    CHECK(!sasl_read_plain(STR("admin\0ann\0pw"), &user, &password));
    CHECK(!sasl_read_plain(STR("\0\0pw"), &user, &password));
    CHECK(!sasl_read_plain(STR("\0ann\0"), &user, &password));
    CHECK(!sasl_read_plain(STR("\0ann\0pw\0"), &user, &password));
    CHECK(!sasl_read_plain((str){0}, &user, &password));
}

TEST(bearer, has_exactly_one_token)
{
    struct buf acts_as = {0};
    str value;

    CHECK(sasl_read_bearer(STR("n,a=ann,\1host=h\1auth=Bearer t\1x=y\1\1"), &acts_as, &value));
    CHECK_STR(buf_str(&acts_as), "ann");
    CHECK_STR(value, "Bearer t");
    CHECK(!sasl_read_bearer(STR("n,,\1auth=Basic dTpw\1\1"), &acts_as, &value));
    CHECK(!sasl_read_bearer(STR("n,,\1auth=Bearer t\1auth=Bearer u\1\1"), &acts_as, &value));
    CHECK(!sasl_read_bearer(STR("n,,\1auth=Bearer t\1"), &acts_as, &value));
    CHECK(!sasl_read_bearer(STR("n,,\1\1"), &acts_as, &value));
    buf_done(&acts_as);
}

TEST_MAIN(RUN(scram, follows_the_example_of_rfc_7677),
          RUN(scram, refuses_every_changed_or_cut_message),
          RUN(scram, first_message_names_one_user),
          RUN(scram, decoy_is_stable_and_differs_by_name_and_key),
          RUN(scram, credential_is_secret_and_no_password_hash),
          RUN(plain, has_one_user_and_a_password), RUN(bearer, has_exactly_one_token))
