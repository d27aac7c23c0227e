#include "security/tls/testing/fixture.h"
#include "security/tls/roles.h"

#include <ftw.h>
#include <stdlib.h>
#include <unistd.h>

/* Two sessions whose wires the test carries. */
struct pair {
    char dir[64];
    struct pem authority;
    struct tls_context *server_side, *client_side;
    struct tls *server, *client;
};

static struct pair p;

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static int setup(void **state)
{
    (void)state;
    p = (struct pair){0};
    snprintf(p.dir, sizeof p.dir, "/tmp/quorate-tls-XXXXXX");
    assert_non_null(mkdtemp(p.dir));
    fixture_authority(&p.authority);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    tls_free(p.client);
    tls_free(p.server);
    tls_context_free(p.client_side);
    tls_context_free(p.server_side);
    pem_done(&p.authority);
    nftw(p.dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    return 0;
}

static struct tls_context *context_of(const struct certified *own, const char *ca,
                                      enum tls_proof proof)
{
    struct tls_context *c;
    char problem[256];
    struct tls_options o = {own ? own->cert : NULL, own ? own->key : NULL, ca, proof};

    if (tls_context_new(&o, &c, problem, sizeof problem)) fail_msg("%s", problem);
    return c;
}

/* A server with `what`, and a client that dials `host` and shows `own`, if not NULL. */
static void connect_pair(const struct issue *what, const char *host, const struct issue *own,
                         enum tls_proof proof)
{
    struct certified server, client;

    fixture_certify(p.dir, "server", &p.authority, what, &server);
    if (own) fixture_certify(p.dir, "client", &p.authority, own, &client);
    p.server_side = context_of(&server, server.ca, proof);
    p.client_side = context_of(own ? &client : NULL, server.ca, TLS_PROOF_OPTIONAL);
    p.server = tls_accept(p.server_side);
    p.client = tls_dial(p.client_side, host);
}

static void carry(struct tls *from, struct tls *to, size_t piece)
{
    struct buf *out = tls_out(from);
    size_t bytes = size_min(out->len, piece);

    buf_append(tls_in(to), buf_bytes(out), bytes);
    buf_consume(out, bytes);
}

static void shake_pair(size_t piece)
{
    for (u32 i = 0; i < 20000; i++) {
        if (tls_state(p.client) == TLS_SHAKES) tls_shake(p.client);
        carry(p.client, p.server, piece);
        if (tls_state(p.server) == TLS_SHAKES) tls_shake(p.server);
        carry(p.server, p.client, piece);
        bool rest = !tls_out(p.client)->len && !tls_out(p.server)->len;
        if (rest && tls_state(p.client) != TLS_SHAKES && tls_state(p.server) != TLS_SHAKES) return;
    }
    fail_msg("the handshake does not end");
}

TEST(tls, two_sides_agree_and_speak_with_bytes_in_any_pieces)
{
    struct issue node = fixture_node("quorate://test/node/1");
    char got[8] = "";

    connect_pair(&node, "localhost", NULL, TLS_PROOF_OPTIONAL);
    shake_pair(1);
    CHECK_EQ(tls_state(p.client), TLS_OPEN);
    CHECK_EQ(tls_state(p.server), TLS_OPEN);
    assert_string_equal(tls_version(p.client), "TLSv1.3");
    assert_string_equal(tls_names(p.server), "");
    assert_string_equal(tls_names(p.client),
                        "CN:node\nURI:quorate://test/node/1\nDNS:localhost\nIP:127.0.0.1\n");

    tls_write(p.client, "hello", 5);
    while (tls_out(p.client)->len) {
        CHECK_EQ(tls_read(p.server, got, sizeof got), 0);
        carry(p.client, p.server, 1);
    }
    CHECK_EQ(tls_read(p.server, got, 3), 3);
    CHECK_EQ(tls_read(p.server, got + 3, 5), 2);
    assert_string_equal(got, "hello");
}

TEST(tls, the_end_is_said_and_a_forged_byte_is_noticed)
{
    struct issue node = fixture_node(NULL);
    char got[8];

    connect_pair(&node, "127.0.0.1", NULL, TLS_PROOF_IGNORED);
    shake_pair(SIZE_MAX);
    tls_end(p.client);
    carry(p.client, p.server, SIZE_MAX);
    CHECK_EQ(tls_read(p.server, got, sizeof got), 0);
    CHECK_EQ(tls_state(p.server), TLS_ENDED);
    tls_write(p.server, "answer", 6); /* it may still be answered */
    CHECK(tls_out(p.server)->len > 6);
    buf_bytes(tls_out(p.server))[10] ^= 1;
    carry(p.server, p.client, SIZE_MAX);
    CHECK_EQ(tls_read(p.client, got, sizeof got), 0);
    CHECK_EQ(tls_state(p.client), TLS_BROKEN);
}

static void expect_refusal(const struct issue *what, const char *host, const char *why)
{
    connect_pair(what, host, NULL, TLS_PROOF_OPTIONAL);
    shake_pair(SIZE_MAX);
    CHECK_EQ(tls_state(p.client), TLS_BROKEN);
    assert_string_equal(tls_problem(p.client), why);
    CHECK_EQ(tls_state(p.server), TLS_BROKEN); /* it is told */
}

TEST(tls, another_host_is_refused)
{
    struct issue node = fixture_node(NULL);
    expect_refusal(&node, "db.example.org", "hostname mismatch");
}

TEST(tls, another_address_is_refused)
{
    struct issue node = fixture_node(NULL);
    expect_refusal(&node, "127.0.0.2", "IP address mismatch");
}

TEST(tls, an_absolute_name_matches_without_its_final_dot)
{
    struct issue node = fixture_node(NULL);

    connect_pair(&node, "localhost.", NULL, TLS_PROOF_IGNORED);
    shake_pair(SIZE_MAX);
    CHECK_EQ(tls_state(p.client), TLS_OPEN);
}

TEST(tls, an_expired_certificate_is_refused)
{
    struct issue node = fixture_node(NULL);
    node.ends = node.now + FIXTURE_DAY;
    expect_refusal(&node, "localhost", "certificate has expired");
}

TEST(tls, another_authority_is_refused)
{
    struct issue node = fixture_node(NULL);
    struct certified server, other;
    struct pem authority;

    fixture_authority(&authority);
    fixture_certify(p.dir, "server", &p.authority, &node, &server);
    fixture_certify(p.dir, "other", &authority, &node, &other);
    pem_done(&authority);
    p.server_side = context_of(&server, server.ca, TLS_PROOF_OPTIONAL);
    p.client_side = context_of(NULL, other.ca, TLS_PROOF_OPTIONAL);
    p.server = tls_accept(p.server_side);
    p.client = tls_dial(p.client_side, "localhost");
    shake_pair(SIZE_MAX);
    CHECK_EQ(tls_state(p.client), TLS_BROKEN);
}

TEST(tls, who_must_show_a_certificate_and_has_none_is_refused)
{
    struct issue node = fixture_node(NULL);

    connect_pair(&node, "localhost", NULL, TLS_PROOF_REQUIRED);
    shake_pair(SIZE_MAX);
    CHECK_EQ(tls_state(p.server), TLS_BROKEN);
    assert_string_equal(tls_problem(p.server), "peer did not return a certificate");
}

TEST(tls, names_of_a_user_arrive_and_those_that_would_pass_for_two_do_not)
{
    struct issue node = fixture_node(NULL);
    struct issue user = {.name = "ann\nURI:quorate://test/node",
                         .uri = "quorate://test/user/ann",
                         .now = node.now,
                         .ends = node.ends};

    connect_pair(&node, "localhost", &user, TLS_PROOF_OPTIONAL);
    shake_pair(SIZE_MAX);
    assert_string_equal(tls_names(p.server), "URI:quorate://test/user/ann\n");
}

TEST(tls, a_certificate_for_clients_serves_nobody)
{
    struct issue user = fixture_node(NULL);
    user.serves = false;
    expect_refusal(&user, "localhost", "unsuitable certificate purpose");
}

static void expect_problem(const char *cert, const char *key, const char *ca, const char *part)
{
    struct tls_options o = {cert, key, ca, TLS_PROOF_OPTIONAL};
    struct tls_context *c;
    char problem[512];

    CHECK_EQ(tls_context_new(&o, &c, problem, sizeof problem), ERR_INVALID);
    if (!strstr(problem, part)) fail_msg("%s", problem);
}

TEST(tls, files_that_do_not_fit_are_named)
{
    struct issue node = fixture_node(NULL);
    struct certified one, two;

    fixture_certify(p.dir, "one", &p.authority, &node, &one);
    fixture_certify(p.dir, "two", &p.authority, &node, &two);
    expect_problem(one.cert, two.key, one.ca, "two.key cannot be used: key values mismatch");
    expect_problem("/nowhere.crt", one.key, one.ca, "/nowhere.crt cannot be used");
    expect_problem(one.cert, NULL, one.ca, "needs its key");
    expect_problem(one.cert, one.key, one.key, "one.key cannot be used");
}

TEST(tls, a_tenth_of_its_life_before_the_end_is_soon)
{
    const struct tls_life year = {.begins = 1000, .ends = 1000 + 365 * 86400}, none = {0};

    CHECK(!tls_life_is_short(&year, year.ends - 37 * 86400));
    CHECK(tls_life_is_short(&year, year.ends - 36 * 86400));
    CHECK(tls_life_is_short(&year, year.ends + 1));
    CHECK(!tls_life_is_short(&none, 5));
}

TEST(tls, guesses_by_the_first_bytes)
{
    CHECK_EQ(tls_guess(STR("")), TLS_MAY_BE);
    CHECK_EQ(tls_guess(STR("\x16")), TLS_MAY_BE);
    CHECK_EQ(tls_guess(STR("\x16\x03\x01")), TLS_IS);
    CHECK_EQ(tls_guess(STR("*")), TLS_IS_NOT);
    CHECK_EQ(tls_guess(STR("\x16\x03\x00\x00")),
             TLS_IS_NOT); /* a frame of 790 bytes, wire/peer/frame.h */
}

TEST(roles, are_read_from_names)
{
    struct role_of any = role_in("CN:x\nDNS:a\nURI:quorate://orders/node\n"),
                   three = role_in("URI:quorate://orders/node/3\n"),
                   ann = role_in("URI:https://a.example\nURI:quorate://orders/user/ann\n");

    CHECK_EQ(any.role, ROLE_NODE);
    CHECK_EQ(any.node, 0);
    CHECK_EQ(three.node, 3);
    CHECK_EQ(ann.role, ROLE_USER);
    CHECK_STR(ann.user, "ann");
    CHECK_STR(ann.cluster, "orders");
    CHECK_EQ(role_in("URI:quorate://orders/node/0\n").role, ROLE_NONE);
    CHECK_EQ(role_in("URI:quorate://orders/node/x\n").role, ROLE_NONE);
    CHECK_EQ(role_in("URI:quorate:///node\n").role, ROLE_NONE);
    CHECK_EQ(role_in("CN:quorate://orders/node\n").role, ROLE_NONE);
    CHECK_EQ(role_in("URI:quorate://orders/user/\n").role, ROLE_NONE);
    CHECK_EQ(role_in("").role, ROLE_NONE);
}

TEST(roles, a_user_is_one_by_its_uri_or_else_its_common_name)
{
    CHECK(str_equal(role_user("CN:x\nURI:quorate://orders/user/ann\n"), STR("ann")));
    CHECK(str_equal(role_user("CN:bob\nDNS:bob.example\n"), STR("bob")));
    CHECK_EQ(role_user("CN:node-1\nURI:quorate://orders/node/1\n").len, 0);
    CHECK_EQ(role_user("DNS:bob.example\n").len, 0);
    CHECK_EQ(role_user("").len, 0);
}

TEST(roles, only_nodes_of_one_cluster_are_fellows)
{
    const char own[] = "URI:quorate://orders/node/1\n";

    CHECK(role_is_fellow("URI:quorate://orders/node/2\n", own));
    CHECK(role_is_fellow("URI:quorate://orders/node\n", own));
    CHECK(!role_is_fellow("URI:quorate://order/node\n", own));
    CHECK(!role_is_fellow("URI:quorate://orders/user/node\n", own));
    CHECK(!role_is_fellow("", own));
    CHECK(!role_is_fellow("", ""));
}

#define WITH_PAIR(group, name) cmocka_unit_test_setup_teardown(group##__##name, setup, teardown)

TEST_MAIN(WITH_PAIR(tls, two_sides_agree_and_speak_with_bytes_in_any_pieces),
          WITH_PAIR(tls, the_end_is_said_and_a_forged_byte_is_noticed),
          WITH_PAIR(tls, another_host_is_refused), WITH_PAIR(tls, another_address_is_refused),
          WITH_PAIR(tls, an_absolute_name_matches_without_its_final_dot),
          WITH_PAIR(tls, an_expired_certificate_is_refused),
          WITH_PAIR(tls, another_authority_is_refused),
          WITH_PAIR(tls, who_must_show_a_certificate_and_has_none_is_refused),
          WITH_PAIR(tls, names_of_a_user_arrive_and_those_that_would_pass_for_two_do_not),
          WITH_PAIR(tls, a_certificate_for_clients_serves_nobody),
          WITH_PAIR(tls, files_that_do_not_fit_are_named),
          RUN(tls, a_tenth_of_its_life_before_the_end_is_soon),
          RUN(tls, guesses_by_the_first_bytes), RUN(roles, are_read_from_names),
          RUN(roles, a_user_is_one_by_its_uri_or_else_its_common_name),
          RUN(roles, only_nodes_of_one_cluster_are_fellows))
