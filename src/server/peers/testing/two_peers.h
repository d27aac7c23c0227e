/* For the tests of this folder: node 1 with its connections, and node 2, which the test plays. */
#pragma once

#include "base/testing/test.h"
#include "base/bytes.h"
#include "server/peers/degraded.h"
#include "server/peers/peers_internal.h"
#include "server/peers/proof.h"
#include "server/peers/status.h"
#include "wire/peer/join.h"

#define BOOT      5 /* node 1's */
#define PEER_BOOT 9
#define A_LOT     (33 * MIB) /* more than repairable traffic may queue */

static struct fixture {
    struct env env;
    struct self self;
    struct peers *peers;
    struct stream *dialled[CHANNELS], *accepted; /* by channel; of the latest connection */
    bool closed;                                 /* the accepted one */
    u32 frames;                                  /* that reached the node */
    bool was_member;                             /* node 3: it was removed */
    bool is_new;                                 /* node 1: its cluster's id is a guess */
    u32 restarts;                                /* of node 2, as the node was told */
    struct past recalled;                        /* of node 1, by node 2 */
    u64 wall_us, drawn;
    u32 joins, removals;
    node_id outside_core; /* 0: all nodes are in the metadata service */
    u32 certified;        /* the node that the other side's certificate names */
} fixture;

/* ---- in place of the node and its env ---- */

static inline nanos op_mono(struct env *e) { return (void)e, fixture.self.now; }
static inline u64 op_wall_us(struct env *e) { return (void)e, fixture.wall_us; }
static inline u64 op_random(struct env *e) { return (void)e, 4 + fixture.drawn++; }
static inline err op_listen(struct env *e, const char *host, u16 port, struct listener *l)
{
    (void)e, (void)host, (void)port, (void)l;
    return OK;
}
static inline void op_unlisten(struct env *e, struct listener *l) { (void)e, (void)l; }
static inline void op_accept(struct env *e, void *pending, struct stream *s)
{
    (void)e, (void)pending;
    fixture.accepted = s;
    fixture.closed = false;
}
static inline void op_dial(struct env *e, const char *host, u16 port, struct stream *s)
{
    (void)e, (void)host, (void)port;
    fixture.dialled[((struct link *)s->owner)->channel] = s;
}
static inline void op_flush(struct env *e, struct stream *s) { (void)e, (void)s; }
static inline void op_pause(struct env *e, struct stream *s, bool paused)
{
    (void)e, (void)s, (void)paused;
}
static inline void op_close(struct env *e, struct stream *s, bool flush_first)
{
    (void)e, (void)flush_first;
    fixture.closed |= s == fixture.accepted;
}
static inline struct env_proof op_peer_proof(struct env *e, struct stream *s)
{
    (void)e, (void)s;
    return (struct env_proof){.is_node = fixture.certified, .node = fixture.certified};
}
static inline void op_log(struct env *e, enum log_level level, const char *line)
{
    (void)e, (void)level, (void)line;
}

static const struct env_ops ops = {.mono = op_mono,
                                   .wall_us = op_wall_us,
                                   .random = op_random,
                                   .listen = op_listen,
                                   .unlisten = op_unlisten,
                                   .accept = op_accept,
                                   .dial = op_dial,
                                   .flush = op_flush,
                                   .pause = op_pause,
                                   .close = op_close,
                                   .peer_proof = op_peer_proof,
                                   .log = op_log};

static inline err on_frame(void *context, node_id from, const struct frame *f, str body)
{
    (void)context, (void)from, (void)f, (void)body;
    fixture.frames++;
    return OK;
}
static inline void on_lost(void *context, node_id peer, bool restarted)
{
    (void)context, (void)peer;
    fixture.restarts += restarted;
}
static inline void on_met(void *context, node_id peer, u32 boot, bool other)
{
    (void)context, (void)peer, (void)boot, (void)other;
}
static inline bool may_learn(void *context, node_id from, bool is_blank)
{
    return (void)context, (void)from, (void)is_blank, fixture.is_new;
}
static inline void on_learned(void *context, const u8 cluster_id[16])
{
    (void)context;
    mem_copy(fixture.self.config.cluster_id, cluster_id, 16);
}
static inline bool is_latest(void *context, node_id peer, const struct past *past)
{
    (void)context, (void)peer;
    fixture.recalled = *past;
    return past->boot < BOOT;
}
static inline bool is_blank(void *context) { return (void)context, false; }
static inline void on_removed(void *context) { (void)context, fixture.removals++; }
static inline void on_join(void *context, u64 ticket, str body)
{
    (void)context, (void)ticket, (void)body, fixture.joins++;
}
static inline bool is_removed(void *context, node_id node)
{
    return (void)context, node == 3 && fixture.was_member;
}
static inline bool may_renew(void *context, node_id node)
{
    return (void)context, node != fixture.outside_core;
}

static inline void open_node_1(void)
{
    static const struct peer_handlers handlers = {.on_frame = on_frame,
                                                  .on_lost = on_lost,
                                                  .on_met = on_met,
                                                  .is_removed = is_removed,
                                                  .on_removed = on_removed,
                                                  .on_join = on_join,
                                                  .may_learn = may_learn,
                                                  .on_learned = on_learned,
                                                  .is_latest = is_latest,
                                                  .is_blank = is_blank,
                                                  .may_renew = may_renew};
    char problem[100];

    fixture = (struct fixture){.env.ops = &ops,
                               .self = {.env = &fixture.env,
                                        .now = NANOS_SEC,
                                        .identity = {.boot = BOOT, .incarnation = {1}}},
                               .was_member = true};
    fixture.self.config = (struct node_config){
        .self = 1, .member_count = 2, .value_bytes_max = 64 * KIB, .cluster_id = {7}};
    fixture.self.config.members[0] = (struct node_member){.id = 1};
    fixture.self.config.members[1] = (struct node_member){.id = 2};
    fixture.peers = peers_new(&fixture.self, &handlers);
    CHECK_OK(peers_open(fixture.peers, problem, sizeof problem));
}

static inline void close_node_1(void) { peers_free(fixture.peers); }

/* ---- the other side ---- */

struct greeting_of {
    u8 cluster;
    node_id from, to;
    u8 channel;
    u32 life, boot, level;  /* boot 0: PEER_BOOT; level 0: this program's */
    struct past past;       /* of node 1 */
    struct secrets secrets; /* what it knows */
};

static inline void put_hello(struct buf *out, struct greeting_of g)
{
    struct frame f = {.type = FRAME_HELLO,
                      .src_node = g.from,
                      .src_boot = g.boot ? g.boot : PEER_BOOT,
                      .dst_node = g.to,
                      .req = 64 * KIB,
                      .deadline_ms = g.life};
    struct hello h = {.cluster_id = {g.cluster},
                      .incarnation = {2},
                      .version_min = QUORATE_LEVEL_MIN,
                      .version_max = g.level ? g.level : QUORATE_LEVEL_MAX,
                      .channel = g.channel};
    size_t place = frame_begin(out, &f);
    hello_encode(&h, out);
    frame_end(out, place);
}

static inline void event(enum env_event_kind kind, struct stream *s)
{
    peers_on_event(fixture.peers, &(struct env_event){.kind = kind, .stream = s});
}

/* A frame from the front of what node 1 sends; its body is good until the next. */
static inline bool next_frame(struct stream *s, struct frame *f, str *body, str *bytes)
{
    static u8 kept[4096];
    size_t used;

    if (frame_parse(buf_str(&s->out), MIB, f, body, &used) != FRAME_READY) return false;
    CHECK(used <= sizeof kept);
    mem_copy(kept, buf_bytes(&s->out), used);
    *body = str_from(kept + FRAME_HEADER_BYTES, used - FRAME_HEADER_BYTES);
    *bytes = str_from(kept, used);
    buf_consume(&s->out, used);
    return true;
}

static inline void put(struct stream *s, u16 type, str body)
{
    struct frame f = {
        .type = type, .src_node = 2, .src_boot = PEER_BOOT, .dst_node = 1, .dst_boot = BOOT};
    size_t place = frame_begin(&s->in, &f);
    buf_append_str(&s->in, body);
    frame_end(&s->in, place);
    event(ENV_RECEIVED, s);
}

static struct hello answered; /* node 1's HELLO on the accepted connection */
static struct proved proved;  /* and what it answered to the proof */
static bool was_answered;
static struct buf proof_sent; /* to it, for who repeats it */

/* What the other side answers to a challenge. */
static inline void prove(struct stream *s, struct greeting *g, const struct secrets *known,
                         const struct join_token *token)
{
    static const struct seal_keys keys;
    struct frame f;
    str body, bytes;
    struct challenge c;
    struct proof p;

    CHECK(next_frame(s, &f, &body, &bytes) && f.type == FRAME_CHALLENGE);
    CHECK_OK(challenge_decode(body, &c));
    proof_answer(&fixture.env, known, token, &keys, &c, g, &p);
    buf_clear(&proof_sent);
    proof_encode(&p, &proof_sent);
    put(s, FRAME_PROOF, buf_str(&proof_sent));
}

static inline void take_proved(struct stream *s, struct greeting *g)
{
    struct frame f;
    str body, bytes;

    proved = (struct proved){0};
    was_answered = next_frame(s, &f, &body, &bytes) && f.type == FRAME_PROVED;
    if (!was_answered) return;
    CHECK_OK(proved_decode(body, &proved));
    proof_confirmed(g, proved.hmac);
}

/* Somebody connects and greets: is it let in? */
static inline bool is_let_in(struct greeting_of g)
{
    struct greeting said = {0};
    struct frame f;
    str body, bytes;

    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, g);
    greeting_hear(&said, buf_str(&fixture.accepted->in));
    event(ENV_RECEIVED, fixture.accepted);
    if (fixture.closed) return false;
    CHECK(next_frame(fixture.accepted, &f, &body, &bytes));
    CHECK_OK(hello_decode(body, &answered));
    greeting_hear(&said, bytes);
    if (g.level != 1) {
        prove(fixture.accepted, &said, &g.secrets, NULL);
        take_proved(fixture.accepted, &said);
        CHECK_EQ(said.is_proven, !fixture.closed && g.secrets.newest.generation);
    }
    return !fixture.closed;
}

static u8 called; /* the cluster, by node 1 where it dialled */

/* Node 2 answers there. */
static inline void answer_dialler(struct stream *s, struct greeting_of g)
{
    struct greeting said = {0};
    struct challenge c;
    struct proof p;
    struct proved out = {.past = g.past};
    struct hello h;
    struct buf b = {0};
    struct frame f;
    str body, bytes;

    event(ENV_CONNECTED, s);
    CHECK(next_frame(s, &f, &body, &bytes));
    CHECK_OK(hello_decode(body, &h));
    called = h.cluster_id[0];
    greeting_hear(&said, bytes);
    put_hello(&b, g);
    greeting_hear(&said, buf_str(&b));
    buf_append_str(&s->in, buf_str(&b));
    event(ENV_RECEIVED, s);
    buf_clear(&b);
    if (g.level != 1) {
        proof_ask(&fixture.env, &g.secrets, (str){0}, &said, &c);
        challenge_encode(&c, &b);
        put(s, FRAME_CHALLENGE, buf_str(&b));
        buf_clear(&b);
        if (next_frame(s, &f, &body, &bytes)) {
            CHECK_OK(proof_decode(body, &p));
            proof_check(&g.secrets, &p, 0, &said, out.hmac);
            proved_encode(&out, &b);
            put(s, FRAME_PROVED, buf_str(&b));
        }
    }
    buf_done(&b);
}

static inline bool can_send_to_node_2(void)
{
    node_id connected[NODE_MEMBERS_MAX];
    return peers_connected(fixture.peers, QUORATE_LEVEL_MIN, connected) && connected[0] == 2;
}

/* Both ways to node 2 are up. */
static inline void reach_node_2(void)
{
    peers_turn(fixture.peers);
    for (u8 channel = 0; channel < 2; channel++) {
        struct stream *s = fixture.dialled[channel];
        answer_dialler(s, (struct greeting_of){.cluster = 7,
                                               .from = 2,
                                               .to = 1,
                                               .channel = channel,
                                               .secrets = fixture.self.secrets});
        buf_clear(&s->out);
    }
    CHECK(can_send_to_node_2());
}

static inline bool has_room(u16 type, bool may_drop)
{
    struct frame f = {.type = type};
    struct buf *out = peers_begin(fixture.peers, 2, &f, may_drop);
    if (out) peers_end(fixture.peers);
    return out != NULL;
}
