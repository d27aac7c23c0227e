#include "runtime/env/testing/real_fixture.h"
#include "wire/proxy_protocol/header.h"

#define CLIENT "203.0.113.9:4711"

/* `client` dials `front`. With `relays`, the front's owner dials `back` on the client's behalf. */
static struct {
    struct fixture fx;
    struct listener listener;
    struct stream client, front, relay, back;
    char front_peer[64], back_peer[64];
    bool relays, front_has_ended;
    struct buf header;
    size_t header_sent;
} t;

static void on_event(struct fixture *fx, const struct env_event *event)
{
    struct env *env = fx->env;

    t.front_has_ended |= event->kind == ENV_ENDED && event->stream == &t.front;
    if (event->kind != ENV_ACCEPTED) return;
    bool is_front = !t.front_peer[0];
    struct stream *s = is_front ? &t.front : &t.back;
    env->ops->accept(env, event->pending, s);
    env_peer_name(env, s, is_front ? t.front_peer : t.back_peer, sizeof t.front_peer);
    if (is_front && t.relays)
        env->ops->dial_for(env, "127.0.0.1", t.listener.port, &t.front, &t.relay);
}

static bool is_connected(struct fixture *fx) { return fx->seen[ENV_CONNECTED] > 0; }
static bool has_closed(struct fixture *fx) { return fx->seen[ENV_CLOSED] > 0; }

static bool is_decided(struct fixture *fx)
{
    return t.front.in.len >= 4 || fx->seen[ENV_CLOSED] || fx->seen[ENV_ENDED];
}

static void begin(const char *trusted)
{
    struct env_real_options options = {.disk = "thread"};
    struct ip_endpoint source = {.port = 4711};

    memset(&t, 0, sizeof t);
    CHECK(ip_networks_parse(str_of(trusted), &options.trusted_proxies));
    CHECK(ip_parse(STR(CLIENT), source.address));
    proxy_header_write(&source, &source, &t.header);
    fixture_init(&t.fx, &options);
    t.fx.on_event = on_event;
    CHECK_OK(t.fx.env->ops->listen(t.fx.env, "127.0.0.1", 0, &t.listener));
    t.fx.env->ops->dial(t.fx.env, "127.0.0.1", t.listener.port, &t.client);
    fixture_run(&t.fx, is_connected);
}

static void send_bytes(str bytes)
{
    buf_append_str(&t.client.out, bytes);
    env_flush(t.fx.env, &t.client);
}

static void end(void)
{
    struct stream *streams[] = {&t.client, &t.front, &t.relay, &t.back};

    fixture_done(&t.fx);
    buf_done(&t.header);
    for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
        buf_done(&streams[i]->in);
        buf_done(&streams[i]->out);
    }
}

/* One byte in each iteration of the loop. */
static bool trickle(struct fixture *fx)
{
    if (t.header_sent == t.header.len) return is_decided(fx);
    send_bytes(str_from(buf_bytes(&t.header) + t.header_sent++, 1));
    env_wake_at(fx->env, 0);
    return false;
}

TEST(header, of_a_trusted_proxy_names_the_peer_from_the_accept_on)
{
    begin("10.0.0.0/8,127.0.0.1");
    buf_append_text(&t.header, "ping");
    fixture_run(&t.fx, trickle);
    assert_string_equal(t.front_peer, CLIENT);
    CHECK_STR(buf_str(&t.front.in), "ping");
    end();
}

TEST(header, still_counts_after_a_move_to_another_reactor)
{
    begin("127.0.0.1");
    buf_append_text(&t.header, "ping");
    send_bytes(buf_str(&t.header));
    fixture_run(&t.fx, is_decided);
    u64 socket = t.fx.env->ops->detach(t.fx.env, &t.front);
    CHECK(socket != 0);
    t.fx.env->ops->attach(t.fx.env, socket, &t.back);
    env_peer_name(t.fx.env, &t.back, t.back_peer, sizeof t.back_peer);
    assert_string_equal(t.back_peer, CLIENT);
    end();
}

TEST(header, of_another_sender_closes_the_connection)
{
    begin("10.0.0.0/8,127.0.0.2");
    buf_append_text(&t.header, "ping");
    send_bytes(buf_str(&t.header));
    fixture_run(&t.fx, is_decided);
    CHECK(str_begins(str_of(t.front_peer), STR("127.0.0.1:")));
    CHECK_EQ(t.fx.seen[ENV_RECEIVED], 0);
    end();
}

TEST(header, is_optional_for_a_trusted_address)
{
    begin("127.0.0.0/8");
    send_bytes(STR("ping"));
    fixture_run(&t.fx, is_decided);
    CHECK(str_begins(str_of(t.front_peer), STR("127.0.0.1:")));
    CHECK_STR(buf_str(&t.front.in), "ping");
    end();
}

TEST(header, counts_only_once)
{
    begin("127.0.0.1");
    send_bytes(buf_str(&t.header));
    send_bytes(buf_str(&t.header));
    fixture_run(&t.fx, has_closed);
    CHECK_EQ(t.fx.seen[ENV_RECEIVED], 0);
    end();
}

static bool is_accepted(struct fixture *fx) { return fx->seen[ENV_ACCEPTED] > 0; }

TEST(header, is_refused_once_a_silent_connection_was_accepted)
{
    begin("127.0.0.1");
    fixture_run(&t.fx, is_accepted);
    send_bytes(buf_str(&t.header));
    fixture_run(&t.fx, has_closed);
    CHECK_EQ(t.fx.seen[ENV_RECEIVED], 0);
    end();
}

static bool is_relayed(struct fixture *fx) { return fx->seen[ENV_ACCEPTED] == 2; }

TEST(dial_for, passes_the_first_client_on)
{
    begin("127.0.0.1");
    t.relays = true;
    send_bytes(buf_str(&t.header));
    fixture_run(&t.fx, is_relayed);
    assert_string_equal(t.back_peer, CLIENT);
    end();
}

static bool front_has_ended(struct fixture *fx) { return fx && t.front_has_ended; }
static bool client_has_reply(struct fixture *fx) { return fx && t.client.in.len == 4; }

TEST(end_output, follows_all_output_and_reading_goes_on)
{
    begin("");
    memset(buf_reserve(&t.client.out, 8 * MIB), 'x', 8 * MIB);
    buf_extend(&t.client.out, 8 * MIB);
    t.fx.env->ops->end_output(t.fx.env, &t.client);
    fixture_run(&t.fx, front_has_ended);
    CHECK_EQ(t.front.in.len, 8 * MIB);
    buf_append_text(&t.front.out, "pong");
    env_flush(t.fx.env, &t.front);
    fixture_run(&t.fx, client_has_reply);
    end();
}

TEST_MAIN(RUN(header, of_a_trusted_proxy_names_the_peer_from_the_accept_on),
          RUN(header, still_counts_after_a_move_to_another_reactor),
          RUN(header, of_another_sender_closes_the_connection),
          RUN(header, is_optional_for_a_trusted_address), RUN(header, counts_only_once),
          RUN(header, is_refused_once_a_silent_connection_was_accepted),
          RUN(dial_for, passes_the_first_client_on),
          RUN(end_output, follows_all_output_and_reading_goes_on))
