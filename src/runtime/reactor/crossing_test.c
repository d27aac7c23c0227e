/* Both sides of one connection in one thread, whose posts arrive when the test says so: what hardly ever happens between two threads. */
#include "base/mem.h"
#include "base/testing/test.h"
#include "runtime/env/codec.h"
#include "runtime/reactor/away.h"
#include "runtime/reactor/home.h"
#include "runtime/reactor/records.h"

#include <stdio.h>

enum { LARGE = 20000, CLIENTS = 8 };

struct side { /* a reactor's env */
    struct env env;
    struct env_event events[64];
    u32 taken, given;
    struct post *sent[16]; /* on their way from here */
    u32 sent_count;
};

static struct side here, there;
static struct home *home;
static struct away *away;
static struct stream clients[CLIENTS];
static bool is_kernel_full;
static struct buf wire;                 /* what the kernel has taken there */
static struct stream *sockets[CLIENTS]; /* there */
static u32 socket_count;
static struct post posts[32];
static bool has_no_posts;
static bool is_used[ARRAY_LEN(posts)];

static void happens(struct side *s, struct env_event ev)
{
    s->events[s->given++ % ARRAY_LEN(s->events)] = ev;
}

static struct side *side_of(struct env *env) { return CONTAINER_OF(env, struct side, env); }

static bool op_next_event(struct env *env, struct env_event *out)
{
    struct side *s = side_of(env);
    if (s->taken == s->given) return false;
    *out = s->events[s->taken++ % ARRAY_LEN(s->events)];
    return true;
}
static nanos op_mono(struct env *env) { return (void)env, NANOS_SEC; }
static void op_wake_at(struct env *env, nanos at) { (void)env, (void)at; }
static u64 op_us(struct env *env) { return (void)env, 0; }
static void op_accept(struct env *env, void *pending, struct stream *s)
{
    (void)env, s->impl = pending;
}
static void op_pause(struct env *env, struct stream *s, bool paused)
{
    (void)env, (void)s, (void)paused;
}
static void op_close(struct env *env, struct stream *s, bool flush_first)
{
    (void)env, (void)s, (void)flush_first;
}
static void op_flush(struct env *env, struct stream *s)
{
    if (is_kernel_full || env != &there.env) return;
    buf_append_str(&wire, buf_str(&s->out));
    buf_clear(&s->out);
}
static void op_peer_name(struct env *env, struct stream *s, char *out, size_t size)
{
    (void)env, (void)s, snprintf(out, size, "10.0.0.7:1234");
}
static struct env_proof op_peer_proof(struct env *env, struct stream *s)
{
    assert(env == &here.env && s->impl == &here); /* a session of its own */
    return (struct env_proof){.user = STR("alice")};
}
static u64 op_detach(struct env *env, struct stream *s) { return (void)env, s->impl = NULL, 7; }
static void op_attach(struct env *env, u64 socket, struct stream *s)
{
    (void)socket, s->impl = env;
    if (env == &there.env) sockets[socket_count++] = s;
}

static struct post *op_post_new(struct env *env, u32 to)
{
    u32 i = 0;

    (void)to;
    if (has_no_posts) return NULL;
    while (is_used[i]) i++;
    assert(i < ARRAY_LEN(posts));
    is_used[i] = true;
    posts[i].from = env == &there.env;
    posts[i].used = 0;
    return &posts[i];
}
static void op_post(struct env *env, u32 to, struct post *p)
{
    struct side *s = side_of(env);
    (void)to, s->sent[s->sent_count++] = p;
}
static void op_post_back(struct env *env, struct post *p) { (void)env, is_used[p - posts] = false; }

static const struct env_ops ops = {.next_event = op_next_event,
                                   .mono = op_mono,
                                   .wake_at = op_wake_at,
                                   .busy_us = op_us,
                                   .idle_us = op_us,
                                   .accept = op_accept,
                                   .pause = op_pause,
                                   .close = op_close,
                                   .flush = op_flush,
                                   .peer_name = op_peer_name,
                                   .peer_proof = op_peer_proof,
                                   .detach = op_detach,
                                   .attach = op_attach,
                                   .post_new = op_post_new,
                                   .post = op_post,
                                   .post_back = op_post_back};

static void arrive(struct side *from, struct side *to)
{
    for (u32 i = 0; i < from->sent_count; i++)
        happens(to, (struct env_event){.kind = ENV_POSTED, .post = from->sent[i]});
    from->sent_count = 0;
}

static void turn_of_home(void)
{
    struct env_event ev;
    while (env_next_event(&here.env, &ev)) {
    }
    env_wake_at(&here.env, NANOS_NEVER);
}

static void go_on(void)
{
    do {
        arrive(&here, &there);
        away_turn(away);
        arrive(&there, &here);
        turn_of_home();
    } while (here.sent_count);
}

static void send(struct stream *s, char what, size_t bytes)
{
    memset(buf_reserve(&s->out, bytes), what, bytes);
    buf_extend(&s->out, bytes);
    env_flush(&here.env, s);
    env_wake_at(&here.env, NANOS_NEVER);
}

/* All clients' sockets are there. */
static int setup(void **state)
{
    (void)state;
    here = there = (struct side){.env = {.ops = &ops}};
    memset(is_used, 0, sizeof is_used);
    socket_count = 0;
    is_kernel_full = false;
    away = away_new(&there.env);
    home = home_new(&here.env, 2, 1000000);
    for (u32 i = 0; i < CLIENTS; i++) {
        clients[i] = (struct stream){.roams = true};
        here.env.ops->accept(&here.env, &here, &clients[i]);
        env_flush(&here.env, &clients[i]);
        CHECK(clients[i].is_away);
    }
    go_on();
    CHECK_EQ(socket_count, CLIENTS);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    home_free(home);
    away_free(away);
    for (u32 i = 0; i < CLIENTS; i++) {
        buf_done(&clients[i].in);
        buf_done(&clients[i].out);
    }
    buf_done(&wire);
    return 0;
}

/* Its session is another reactor's. */
TEST(crossing, who_a_client_proved_to_be_is_known_while_its_socket_is_elsewhere)
{
    CHECK_STR(env_peer_proof(&here.env, &clients[0]).user, "alice");
}

/* A small answer is stuck for a moment. That it is sent is heard while a large one is on its way there, whose place is not free yet. */
TEST(crossing, a_large_answer_is_not_overtaken_by_the_next)
{
    is_kernel_full = true;
    send(&clients[0], 'a', 1);
    arrive(&here, &there);
    away_turn(away);
    send(&clients[0], 'b', LARGE);
    is_kernel_full = false;
    happens(&there, (struct env_event){.kind = ENV_DRAINED, .stream = sockets[0]});
    away_turn(away);
    arrive(&there, &here);
    turn_of_home();
    send(&clients[0], 'c', LARGE);
    go_on();
    CHECK_EQ(wire.len, 1 + 2 * LARGE);
    CHECK_EQ(buf_bytes(&wire)[1], 'b');
    CHECK_EQ(buf_bytes(&wire)[2 * LARGE], 'c');
}

TEST(crossing, who_reads_slowly_is_seen_to_read)
{
    is_kernel_full = true;
    send(&clients[0], 'a', LARGE);
    go_on();
    CHECK_EQ(clients[0].unsent, LARGE);
    buf_consume(&sockets[0]->out, LARGE / 2);
    env_flush(&here.env, &clients[0]);
    go_on();
    CHECK_EQ(clients[0].unsent, LARGE - LARGE / 2);
    is_kernel_full = false;
    env_flush(&here.env, &clients[0]);
    go_on();
    CHECK_EQ(clients[0].unsent, 0);
}

TEST(crossing, who_is_closed_and_reads_slowly_is_seen_to_read)
{
    is_kernel_full = true;
    send(&clients[0], 'a', 100);
    env_close(&here.env, &clients[0], true);
    go_on();
    CHECK_EQ(clients[0].unsent, 100);
    buf_consume(&sockets[0]->out, 60);
    env_flush(&here.env, &clients[0]);
    go_on();
    CHECK_EQ(clients[0].unsent, 40);
}

/* Clients elsewhere may always have more to say than a turn takes. */
TEST(crossing, others_are_heard_between_clients_elsewhere)
{
    struct stream peer = {0};
    struct env_event ev;

    for (u32 i = 0; i < CLIENTS; i++) {
        buf_append_text(&sockets[i]->in, "PING");
        happens(&there, (struct env_event){.kind = ENV_RECEIVED, .stream = sockets[i]});
    }
    away_turn(away);
    arrive(&there, &here);
    happens(&here, (struct env_event){.kind = ENV_RECEIVED, .stream = &peer});
    u32 before = 0;
    while (env_next_event(&here.env, &ev) && ev.stream != &peer) before++;
    CHECK(ev.stream == &peer);
    CHECK(before < CLIENTS / 2);
    for (; env_next_event(&here.env, &ev); before++) CHECK_EQ(ev.kind, ENV_RECEIVED);
    CHECK_EQ(before, CLIENTS);
}

static u32 calls(struct guest *g, struct env *env) { return (void)g, (void)env, GUEST_CALLS; }
static u32 rests(struct guest *g, struct env *env) { return (void)g, (void)env, 0; }

/* Home might sleep for ever. */
TEST(crossing, a_guest_that_calls_is_heard_when_there_is_a_post)
{
    struct guest g = {.turn = calls};
    u32 heard = 0;

    key_init(&g.key);
    CHECK(here.env.ops->invite(&here.env, 1, &g));
    env_wake_at(&here.env, NANOS_NEVER);
    arrive(&here, &there);
    has_no_posts = true;
    away_turn(away);
    g.turn = rests;
    has_no_posts = false;
    away_turn(away);
    for (u32 i = 0; i < there.sent_count; i++) {
        const struct record *r;
        for (u32 at = 0; (r = record_next(there.sent[i], &at));) heard += r->kind == RECORD_CALL;
    }
    CHECK_EQ(heard, 1);
    key_done(&g.key);
}

TEST(crossing, a_lowered_limit_reaches_the_socket)
{
    clients[0].in.limit = 100;
    env_flush(&here.env, &clients[0]);
    env_wake_at(&here.env, NANOS_NEVER);
    go_on();
    CHECK_EQ(sockets[0]->in.limit, 100);
}

enum { EXPANSION = 100 };

/* A command is sent as it is, and each received byte becomes EXPANSION bytes of events. */
static bool expand(struct codec *c, struct stream *socket, struct buf *commands, struct buf *events)
{
    (void)c;
    buf_append_owned(&socket->out, commands);
    for (; socket->in.len && !events->len; buf_consume(&socket->in, 1)) {
        memset(buf_reserve(events, EXPANSION), buf_bytes(&socket->in)[0], EXPANSION);
        buf_extend(events, EXPANSION);
    }
    return socket->in.len;
}

static struct stream *move_with_codec(void)
{
    static struct codec codec = {.run = expand};
    struct stream *s = &clients[0];

    s->roams = false;
    env_flush(&here.env, s);
    go_on();
    go_on();
    CHECK(!s->is_away);
    socket_count = 0;
    *s = (struct stream){.roams = true, .codec = &codec, .impl = &here, .in.limit = EXPANSION / 2};
    env_flush(&here.env, s);
    go_on();
    CHECK(s->is_away);
    return s;
}

TEST(crossing, a_codec_gets_commands_while_its_socket_is_blocked)
{
    struct stream *s = move_with_codec();

    is_kernel_full = true;
    for (size_t sent = LARGE; sent <= 3 * LARGE; sent += LARGE) {
        send(s, 'a', LARGE);
        go_on();
        CHECK_EQ(s->out.len, 0);
        CHECK_EQ(sockets[0]->out.len, sent);
    }
}

TEST(crossing, a_socket_returns_only_after_the_last_event_of_its_codec)
{
    struct stream *s = move_with_codec();
    size_t taken = 0;

    buf_append_text(&sockets[0]->in, "abc");
    happens(&there, (struct env_event){.kind = ENV_RECEIVED, .stream = sockets[0]});
    s->roams = false;
    for (u32 turn = 0; s->is_away; turn++) {
        CHECK(turn < 100);
        env_flush(&here.env, s);
        env_wake_at(&here.env, NANOS_NEVER);
        arrive(&here, &there);
        away_turn(away);
        arrive(&there, &here);
        turn_of_home();
        CHECK(s->in.len <= s->in.limit);
        for (; s->in.len; buf_consume(&s->in, 1))
            CHECK_EQ(buf_bytes(&s->in)[0], 'a' + taken++ / EXPANSION);
    }
    CHECK_EQ(taken, 3 * EXPANSION);
}

#define CASE(name) cmocka_unit_test_setup_teardown(crossing__##name, setup, teardown)

TEST_MAIN(CASE(who_a_client_proved_to_be_is_known_while_its_socket_is_elsewhere),
          CASE(a_large_answer_is_not_overtaken_by_the_next), CASE(who_reads_slowly_is_seen_to_read),
          CASE(who_is_closed_and_reads_slowly_is_seen_to_read),
          CASE(a_lowered_limit_reaches_the_socket),
          CASE(a_codec_gets_commands_while_its_socket_is_blocked),
          CASE(a_socket_returns_only_after_the_last_event_of_its_codec),
          CASE(a_guest_that_calls_is_heard_when_there_is_a_post),
          CASE(others_are_heard_between_clients_elsewhere))
