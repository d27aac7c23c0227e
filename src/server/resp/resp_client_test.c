/* The client, against a server that the test drives byte by byte. */
#include "server/resp/client.h"

#include "base/testing/test.h"

#define PING "*1\r\n$4\r\nPING\r\n"
#define AUTH "*3\r\n$4\r\nAUTH\r\n$3\r\napp\r\n$2\r\npw\r\n"

struct fixture {
    struct env env;
    struct resp_client client;
    struct buf sent, replies;
    nanos now;
    u32 closes;
    bool is_closing;
};

static struct fixture *fixture_of(struct env *env)
{
    return CONTAINER_OF(env, struct fixture, env);
}

static void on_dial(struct env *env, const char *host, u16 port, struct stream *s)
{
    (void)env, (void)host, (void)port;
    CHECK(s->by_tls);
}

static void on_flush(struct env *env, struct stream *s)
{
    buf_append_str(&fixture_of(env)->sent, buf_str(&s->out));
    buf_clear(&s->out);
}

static void on_close(struct env *env, struct stream *s, bool flush_first)
{
    (void)s, (void)flush_first;
    fixture_of(env)->is_closing = true;
}

static void on_reply(struct resp_client *c, str reply)
{
    buf_printf(&fixture_of(c->config.env)->replies, "[%.*s]", STR_ARG(reply));
}

static void on_closed(struct resp_client *c) { fixture_of(c->config.env)->closes++; }

static void flush(struct fixture *f)
{
    resp_client_flush(&f->client, f->now);
    if (f->is_closing) resp_client_on_event(&f->client, &(struct env_event){.kind = ENV_CLOSED});
    f->is_closing = false;
}

static void notify(struct fixture *f, enum env_event_kind kind)
{
    resp_client_on_event(&f->client, &(struct env_event){.kind = kind});
    flush(f);
}

static void receive(struct fixture *f, const char *text)
{
    for (; *text && resp_client_is_open(&f->client); text++) {
        buf_append(&f->client.stream.in, text, 1);
        notify(f, ENV_RECEIVED);
    }
}

/* The client dials, and has two commands to send. */
static void fixture_init(struct fixture *f, const char *password)
{
    static const struct env_ops ops = {.dial = on_dial, .flush = on_flush, .close = on_close};
    static const struct resp_client_handler handler = {on_reply, on_closed};

    *f = (struct fixture){.env.ops = &ops};
    resp_client_init(&f->client, &(struct resp_client_config){.env = &f->env,
                                                              .host = "node",
                                                              .by_tls = true,
                                                              .connect_timeout = NANOS_SEC,
                                                              .reply_bytes_max = 32,
                                                              .handler = &handler});
    resp_client_dial(&f->client, STR("app"), str_of(password), f->now);
    resp_client_send(&f->client, STR(PING PING), 2, 5 * NANOS_SEC, f->now);
}

static void check_end(struct fixture *f, enum resp_fault fault, bool was_ready, u32 unanswered)
{
    CHECK_EQ(f->closes, 1);
    CHECK_EQ(f->client.fault, fault);
    CHECK_EQ(f->client.was_ready, was_ready);
    CHECK_EQ(f->client.awaited, unanswered);
    buf_done(&f->sent);
    buf_done(&f->replies);
}

TEST(resp_client, sends_its_commands_after_the_login_and_returns_whole_replies)
{
    struct fixture f;

    fixture_init(&f, "pw");
    notify(&f, ENV_CONNECTED);
    CHECK(str_equal(buf_str(&f.sent), STR(AUTH)));
    receive(&f, "+OK\r\n");
    CHECK(str_equal(buf_str(&f.sent), STR(AUTH PING PING)));
    receive(&f, "*2\r\n$1\r\na\r\n:1\r\n-ERR no\r\n");
    CHECK(str_equal(buf_str(&f.replies), STR("[*2\r\n$1\r\na\r\n:1\r\n][-ERR no\r\n]")));
    CHECK_EQ(resp_client_deadline(&f.client), NANOS_NEVER);
    resp_client_close(&f.client);
    flush(&f);
    check_end(&f, RESP_FAULT_NONE, true, 0);
}

TEST(resp_client, sends_no_command_after_a_refused_login)
{
    struct fixture f;

    fixture_init(&f, "pw");
    notify(&f, ENV_CONNECTED);
    receive(&f, "-WRONGPASS no\r\n");
    CHECK(str_equal(buf_str(&f.sent), STR(AUTH)));
    CHECK(!strcmp(f.client.login_error, "WRONGPASS no"));
    check_end(&f, RESP_FAULT_LOGIN, false, 2);
}

TEST(resp_client, times_out_only_when_nothing_arrives)
{
    struct fixture f;

    fixture_init(&f, "");
    notify(&f, ENV_CONNECTED);
    f.now += 4 * NANOS_SEC;
    receive(&f, "+");
    f.now += 4 * NANOS_SEC;
    flush(&f);
    CHECK(resp_client_is_open(&f.client));
    f.now = resp_client_deadline(&f.client);
    flush(&f);
    check_end(&f, RESP_FAULT_TIMEOUT, true, 2);

    fixture_init(&f, "");
    f.now = NANOS_SEC;
    flush(&f);
    check_end(&f, RESP_FAULT_TIMEOUT, false, 2);
}

TEST(resp_client, names_the_reason_for_each_end)
{
    static const struct {
        const char *input;
        enum resp_fault fault;
        u32 unanswered;
    } cases[] = {{"HTTP/1.1 400", RESP_FAULT_MALFORMED, 2},
                 {":1\r\n:2\r\n:3\r\n", RESP_FAULT_MALFORMED, 0},
                 {"$40\r\n0123456789012345678901234567890123456789", RESP_FAULT_TOO_LARGE, 2},
                 {":1\r\n:2", RESP_FAULT_CLOSED, 1}};
    struct fixture f;

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        fixture_init(&f, "");
        notify(&f, ENV_CONNECTED);
        receive(&f, cases[i].input);
        if (resp_client_is_open(&f.client)) notify(&f, ENV_ENDED);
        check_end(&f, cases[i].fault, true, cases[i].unanswered);
    }
    fixture_init(&f, "");
    notify(&f, ENV_CLOSED);
    check_end(&f, RESP_FAULT_NO_CONNECTION, false, 2);
}

TEST_MAIN(RUN(resp_client, sends_its_commands_after_the_login_and_returns_whole_replies),
          RUN(resp_client, sends_no_command_after_a_refused_login),
          RUN(resp_client, times_out_only_when_nothing_arrives),
          RUN(resp_client, names_the_reason_for_each_end))
