/* Who may ask what, once there are users. */
#include "frontend/admin/testing/admin_fakes.h"

#include "security/auth/basic.h"
#include "security/jwt/jwt.h"
#include "base/testing/test.h"

struct world {
    struct fake_cluster cluster;
    struct fixture *door;
    struct far_end *end;
};

static void make_user(struct world *w, const char *name, const char *rules)
{
    struct core_command cmd = {.op = CORE_USER_SET, .name = str_of(name), .key = str_of(rules)};
    const struct core_user *u = core_user_named(w->cluster.core, false, cmd.name);

    cmd.epoch = u ? u->changed : 0;
    fake_cluster_apply(&w->cluster, &cmd);
}

#define SECRET                                                                                     \
    "#2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b" /* SHA-256 of "secret" */

static struct world *world_open(void)
{
    struct world *w = mem_zalloc(sizeof *w);

    fake_cluster_found(&w->cluster, 1);
    w->door = fixture_open();
    access_free(w->door->access);
    w->door->access = access_new(&w->door->self, node_map(NULL));
    w->end = fixture_connect(w->door);
    make_user(w, "ann", "on " SECRET " ~* &* +@all keyspace=*");
    make_user(w, "default", "off");
    make_user(w, "prometheus", "on " SECRET " +admin.metrics keyspace=*");
    make_user(w, "operator", "on " SECRET " +admin.read keyspace=*");
    return w;
}

static void world_done(struct world *w)
{
    fixture_free(w->door);
    fake_cluster_done(&w->cluster);
    mem_free(w);
}

/* The whole answer, as text. Without a user the password is a token. */
static const char *ask(struct world *w, const char *what, const char *user, const char *password)
{
    struct buf text = {0};

    buf_clear(&w->end->got);
    buf_printf(&text, "%s HTTP/1.1\r\nHost: x\r\n", what);
    if (user) {
        buf_append_text(&text, "Authorization: ");
        auth_basic_print(str_of(user), str_of(password), &text);
        buf_append_text(&text, "\r\n");
    }
    if (!user && password) buf_printf(&text, "Authorization: Bearer %s\r\n", password);
    buf_append_text(&text, "\r\n");
    buf_append_u8(&text, 0);
    fixture_send(w->door, w->end, (const char *)buf_bytes(&text));
    buf_done(&text);
    fixture_run_job(w->door);
    admin_door_flush(w->door->door);
    buf_append_u8(&w->end->got, 0);
    return (const char *)buf_bytes(&w->end->got);
}

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

TEST(login, without_credentials_nothing_is_told)
{
    static const char *const paths[] = {
        "GET /cluster", "GET /metrics",      "GET /v1/nodes", "GET /v1/config", "GET /v1/sample",
        "GET /nowhere", "POST /v1/settings", "GET /v1/local", "GET /v1/backup", "POST /v1/secret"};
    struct world *w = world_open();

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const char *said = ask(w, paths[i], NULL, NULL);
        CHECK(begins(said, "HTTP/1.1 401 "));
        CHECK(strstr(said, "WWW-Authenticate: Basic "));
        CHECK(strstr(said, "\"error\":\"NOAUTH\""));
    }
    world_done(w);
}

TEST(login, probes_hear_yes_or_no)
{
    struct world *w = world_open();

    CHECK(begins(ask(w, "GET /healthz", NULL, NULL), "HTTP/1.1 200 "));
    w->door->view.serving = false;
    w->door->missing = "node 3 at 10.0.0.3";
    CHECK(begins(ask(w, "GET /readyz", NULL, NULL), "HTTP/1.1 503 "));
    CHECK(!strstr(ask(w, "GET /readyz", NULL, NULL), "10.0.0.3"));
    CHECK(strstr(ask(w, "GET /readyz", "ann", "secret"), "10.0.0.3"));
    world_done(w);
}

TEST(login, a_password_is_looked_at)
{
    struct world *w = world_open();

    CHECK(begins(ask(w, "GET /v1/nodes", "ann", "secret"), "HTTP/1.1 200 "));
    CHECK(begins(ask(w, "GET /v1/nodes", "ann", "secrets"), "HTTP/1.1 401 "));
    CHECK(begins(ask(w, "GET /v1/nodes", "bob", "secret"), "HTTP/1.1 401 "));
    CHECK(begins(ask(w, "GET /v1/nodes", NULL, NULL),
                 "HTTP/1.1 401 ")); /* the connection remembers nobody */
    CHECK(begins(ask(w, "GET /v1/nodes", "ann", "secret"), "HTTP/1.1 200 "));
    world_done(w);
}

TEST(login, each_may_what_its_rules_say)
{
    struct world *w = world_open();

    CHECK(begins(ask(w, "GET /metrics", "prometheus", "secret"), "HTTP/1.1 200 "));
    CHECK(begins(ask(w, "GET /v1/nodes", "prometheus", "secret"), "HTTP/1.1 403 "));
    CHECK(begins(ask(w, "GET /metrics", "operator", "secret"), "HTTP/1.1 200 "));
    CHECK(begins(ask(w, "GET /v1/nodes", "operator", "secret"), "HTTP/1.1 200 "));
    CHECK(strstr(ask(w, "POST /v1/settings", "operator", "secret"), "\"error\":\"NOPERM\""));
    CHECK(begins(ask(w, "GET /v1/backup", "operator", "secret"), "HTTP/1.1 403 "));
    CHECK(begins(ask(w, "GET /v1/keyspaces/default/versions?key=a", "operator", "secret"),
                 "HTTP/1.1 403 ")); /* values */
    world_done(w);
}

TEST(login, a_token_names_a_user)
{
    static const char token[] =
        "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJvcGVyYXRvciIsImV4cCI6NDAwMDAwMDAwMH0."
        "WJYbyGQfnDmUeBqfVxKK6QXDtUnTq5uaFopA1uFZSus"; /* operator */
    const struct jwt_claims claims = {0};
    struct world *w = world_open();
    char problem[256];

    CHECK(strstr(ask(w, "GET /v1/nodes", NULL, token), "does not accept tokens"));
    struct jwt *j = jwt_new(STR("a secret that only tests may know!"), &claims, problem,
                            sizeof problem);
    w->door->self.config.jwt = j;
    CHECK(begins(ask(w, "GET /v1/nodes", NULL, token), "HTTP/1.1 200 "));
    CHECK(begins(ask(w, "POST /v1/settings", NULL, token), "HTTP/1.1 403 "));
    CHECK(strstr(ask(w, "GET /v1/nodes", NULL, "a.b.c"), "WWW-Authenticate: Bearer\r\n"));
    jwt_free(j);
    world_done(w);
}

TEST(login, a_node_that_does_not_know_the_users_tells_nothing)
{
    struct world *w = world_open();

    access_free(w->door->access);
    fake_cluster_done(&w->cluster);
    w->cluster = (struct fake_cluster){.core = core_new(NULL)};
    fake_cluster_now = &w->cluster;
    w->door->self.identity.boot = 2;
    w->door->self.had_users = true;
    w->door->access = access_new(&w->door->self, node_map(NULL));
    CHECK(begins(ask(w, "GET /cluster", NULL, NULL), "HTTP/1.1 503 "));
    CHECK(begins(ask(w, "GET /healthz", NULL, NULL), "HTTP/1.1 200 "));
    w->door->self.had_users = false;
    CHECK(begins(ask(w, "GET /metrics", NULL, NULL), "HTTP/1.1 200 "));
    world_done(w);
}

TEST(login, a_certificate_names_a_user)
{
    struct world *w = world_open();

    w->door->certificate = STR("operator");
    CHECK(begins(ask(w, "GET /v1/nodes", NULL, NULL), "HTTP/1.1 200 "));
    CHECK(begins(ask(w, "POST /v1/settings", NULL, NULL), "HTTP/1.1 403 "));
    CHECK(begins(ask(w, "GET /v1/nodes", "prometheus", "secret"),
                 "HTTP/1.1 403 ")); /* who says a name is that one */
    CHECK(begins(ask(w, "GET /v1/nodes", NULL, NULL), "HTTP/1.1 200 "));
    world_done(w);
}

TEST(login, a_port_that_is_full_of_users_refuses_a_connection)
{
    static const char *const users[] = {"ann", "prometheus", "operator", "bob"};
    struct world *w = world_open();

    make_user(w, "bob", "on " SECRET " +admin.read keyspace=*");
    for (u32 i = 0; i < ADMIN_CONNECTIONS_MAX; i++) {
        CHECK(begins(ask(w, "GET /metrics", users[i % 4], "secret"), "HTTP/1.1 200 "));
        w->end = fixture_connect(w->door);
    }
    CHECK(w->end->refused);
    world_done(w);
}

TEST_MAIN(RUN(login, without_credentials_nothing_is_told), RUN(login, probes_hear_yes_or_no),
          RUN(login, a_password_is_looked_at), RUN(login, each_may_what_its_rules_say),
          RUN(login, a_token_names_a_user), RUN(login, a_certificate_names_a_user),
          RUN(login, a_port_that_is_full_of_users_refuses_a_connection),
          RUN(login, a_node_that_does_not_know_the_users_tells_nothing))
