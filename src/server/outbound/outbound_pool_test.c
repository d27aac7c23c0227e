/* The pool, with RESP connections whose events the test delivers. */
#include "server/outbound/pool.h"

#include "base/testing/test.h"
#include "server/self/self.h"

#define IDLE_LIFE (10 * NANOS_SEC)

static const struct outbound_key key = {.id = 7};
static struct self self;
static struct outbound_pool pool;
static u32 closes;

static void on_dial(struct env *env, const char *host, u16 port, struct stream *s)
{
    (void)env, (void)s;
    CHECK(!strcmp(host, "a") && port == 1);
}

static void on_flush(struct env *env, struct stream *s)
{
    (void)env;
    buf_clear(&s->out);
}

static void on_close(struct env *env, struct stream *s, bool flush_first)
{
    (void)env, (void)s, (void)flush_first;
    closes++;
}

static u64 draw(struct env *env) { return (void)env, 0; }
static void on_closed(struct resp_client *c) { (void)c; }

static void notify(struct outbound_conn *c, enum env_event_kind kind)
{
    outbound_on_event(&pool, &(struct env_event){.kind = kind, .stream = &c->resp.stream});
    outbound_flush(&pool);
}

/* A new pool with one held connection, to a:1. */
static struct outbound_conn *open_pool(void)
{
    static const struct env_ops ops = {
        .dial = on_dial, .flush = on_flush, .close = on_close, .random = draw};
    static const struct resp_client_handler handler = {.on_closed = on_closed};
    static struct env env = {.ops = &ops};
    const struct resp_client_config config = {.reply_bytes_max = KIB, .handler = &handler};

    self.env = &env;
    closes = 0;
    outbound_init(&pool, &(struct outbound_config){.self = &self,
                                                   .protocol = OUTBOUND_RESP,
                                                   .allowed = "a:1,b:2",
                                                   .idle_life = IDLE_LIFE,
                                                   .conn_bytes = sizeof(struct outbound_conn)});
    struct outbound_conn *c = outbound_add_resp(&pool, &pool.allowed.addresses[0], key, config);
    resp_client_dial(&c->resp, STR(""), STR(""), self.now);
    notify(c, ENV_CONNECTED);
    return c;
}

TEST(pool, gives_a_released_connection_to_one_holder_with_the_same_key)
{
    struct outbound_conn *c = open_pool();

    outbound_release(c);
    CHECK(!outbound_take_idle(&pool, (struct outbound_key){key.id + 1, 0}));
    CHECK(!outbound_take_idle(&pool, (struct outbound_key){key.id, 1}));
    CHECK(outbound_take_idle(&pool, key) == c);
    CHECK(!outbound_take_idle(&pool, key));
    outbound_done(&pool);
}

TEST(pool, closes_and_frees_a_connection_after_its_idle_life)
{
    struct outbound_conn *c = open_pool();

    outbound_release(c);
    outbound_flush(&pool);
    CHECK_EQ(closes, 0);
    self.now += IDLE_LIFE;
    CHECK_EQ(outbound_deadline(&pool), self.now);
    outbound_flush(&pool);
    CHECK_EQ(closes, 1);
    notify(c, ENV_CLOSED);
    CHECK_EQ(pool.count, 0);
}

TEST(pool, keeps_a_closed_connection_until_its_release)
{
    struct outbound_conn *c = open_pool();

    notify(c, ENV_CLOSED);
    CHECK_EQ(pool.count, 1);
    outbound_release(c);
    outbound_flush(&pool);
    CHECK_EQ(pool.count, 0);
}

TEST(pool, closes_a_connection_that_is_released_before_its_reply)
{
    struct outbound_conn *c = open_pool();

    resp_client_send(&c->resp, STR("PING\r\n"), 1, NANOS_SEC, self.now);
    outbound_release(c);
    CHECK(!outbound_take_idle(&pool, key));
    outbound_flush(&pool);
    CHECK_EQ(closes, 1);
    outbound_done(&pool);
}

TEST(pool, avoids_a_failing_address_and_refuses_an_unlisted_one)
{
    struct outbound_conn *c = open_pool();
    const str names[] = {STR("a:1"), STR("b:2"), STR("c:3")};
    struct allowed_address *order[3];

    breaker_note(&c->address->breaker, false, self.now);
    outbound_release(c);
    CHECK(!outbound_take_idle(&pool, key));
    CHECK(!outbound_order_addresses(&pool, names, 2, order));
    CHECK(order[1] == c->address);
    CHECK(outbound_order_addresses(&pool, names, 3, order) == &names[2]);
    outbound_done(&pool);
}

TEST_MAIN(RUN(pool, gives_a_released_connection_to_one_holder_with_the_same_key),
          RUN(pool, closes_and_frees_a_connection_after_its_idle_life),
          RUN(pool, keeps_a_closed_connection_until_its_release),
          RUN(pool, closes_a_connection_that_is_released_before_its_reply),
          RUN(pool, avoids_a_failing_address_and_refuses_an_unlisted_one))
