/* Who is let in, and by which way and how far frames queue. Node 1 is the test's, node 2 the peer. */
#include "base/testing/test.h"
#include "base/bytes.h"
#include "server/peers/degraded.h"
#include "server/peers/peers_internal.h"
#include "server/peers/proof.h"
#include "server/peers/status.h"
#include "wire/peer/join.h"

#define BOOT       5 /* node 1's */
#define PEER_BOOT  9
#define A_LOT      (33 * MIB) /* more than repairable traffic may queue */

static struct fixture {
    struct env env;
    struct self self;
    struct peers *peers;
    struct stream *dialled[CHANNELS], *accepted; /* by channel; of the latest connection */
    bool closed;                          /* the accepted one */
    u32 frames;                           /* that reached the node */
    bool was_member;                      /* node 3: it was removed */
    bool is_new;                          /* node 1: its cluster's id is a guess */
    u32 restarts;                         /* of node 2, as the node was told */
    struct past recalled;                 /* of node 1, by node 2 */
    u64 wall_us, drawn;
    u32 joins, removals;
    node_id outside_core; /* 0: all nodes are in the metadata service */
    u32 certified; /* the node that the other side's certificate names */
} fixture;

/* ---- in place of the node and its env ---- */


static nanos op_mono(struct env *e) { return (void)e, fixture.self.now; }
static u64 op_wall_us(struct env *e) { return (void)e, fixture.wall_us; }
static u64 op_random(struct env *e) { return (void)e, 4 + fixture.drawn++; }
static err op_listen(struct env *e, const char *host, u16 port, struct listener *l)
{
    (void)e, (void)host, (void)port, (void)l;
    return OK;
}
static void op_unlisten(struct env *e, struct listener *l) { (void)e, (void)l; }
static void op_accept(struct env *e, void *pending, struct stream *s)
{
    (void)e, (void)pending;
    fixture.accepted = s;
    fixture.closed = false;
}
static void op_dial(struct env *e, const char *host, u16 port, struct stream *s)
{
    (void)e, (void)host, (void)port;
    fixture.dialled[((struct link *)s->owner)->channel] = s;
}
static void op_flush(struct env *e, struct stream *s) { (void)e, (void)s; }
static void op_pause(struct env *e, struct stream *s, bool paused) { (void)e, (void)s, (void)paused; }
static void op_close(struct env *e, struct stream *s, bool flush_first)
{
    (void)e, (void)flush_first;
    fixture.closed |= s == fixture.accepted;
}
static struct env_proof op_peer_proof(struct env *e, struct stream *s)
{
    (void)e, (void)s;
    return (struct env_proof){.is_node = fixture.certified, .node = fixture.certified};
}
static void op_log(struct env *e, enum log_level level, const char *line) { (void)e, (void)level, (void)line; }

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

static err on_frame(void *context, node_id from, const struct frame *f, str body)
{
    (void)context, (void)from, (void)f, (void)body;
    fixture.frames++;
    return OK;
}
static void on_lost(void *context, node_id peer, bool restarted)
{
    (void)context, (void)peer;
    fixture.restarts += restarted;
}
static void on_met(void *context, node_id peer, u32 boot, bool other) { (void)context, (void)peer, (void)boot, (void)other; }
static bool may_learn(void *context, node_id from, bool is_blank) { return (void)context, (void)from, (void)is_blank, fixture.is_new; }
static void on_learned(void *context, const u8 cluster_id[16])
{
    (void)context;
    mem_copy(fixture.self.config.cluster_id, cluster_id, 16);
}
static bool is_latest(void *context, node_id peer, const struct past *past)
{
    (void)context, (void)peer;
    fixture.recalled = *past;
    return past->boot < BOOT;
}
static bool is_blank(void *context) { return (void)context, false; }
static void on_removed(void *context) { (void)context, fixture.removals++; }
static void on_join(void *context, u64 ticket, str body) { (void)context, (void)ticket, (void)body, fixture.joins++; }
static bool is_removed(void *context, node_id node) { return (void)context, node == 3 && fixture.was_member; }
static bool may_renew(void *context, node_id node)
{
    return (void)context, node != fixture.outside_core;
}

static void open_node_1(void)
{
    static const struct peer_handlers handlers = {
        .on_frame = on_frame, .on_lost = on_lost, .on_met = on_met, .is_removed = is_removed, .on_removed = on_removed, .on_join = on_join, .may_learn = may_learn, .on_learned = on_learned, .is_latest = is_latest, .is_blank = is_blank, .may_renew = may_renew};
    char problem[100];

    fixture = (struct fixture){.env.ops = &ops,
                               .self = {.env = &fixture.env, .now = NANOS_SEC, .identity = {.boot = BOOT, .incarnation = {1}}},
                               .was_member = true};
    fixture.self.config = (struct node_config){.self = 1, .member_count = 2, .value_bytes_max = 64 * KIB, .cluster_id = {7}};
    fixture.self.config.members[0] = (struct node_member){.id = 1};
    fixture.self.config.members[1] = (struct node_member){.id = 2};
    fixture.peers = peers_new(&fixture.self, &handlers);
    CHECK_OK(peers_open(fixture.peers, problem, sizeof problem));
}

static void close_node_1(void) { peers_free(fixture.peers); }

/* ---- the other side ---- */

struct greeting_of {
    u8 cluster;
    node_id from, to;
    u8 channel;
    u32 life, boot, level; /* boot 0: PEER_BOOT; level 0: this program's */
    struct past past;      /* of node 1 */
    struct secrets secrets; /* what it knows */
};

static void put_hello(struct buf *out, struct greeting_of g)
{
    struct frame f = {
        .type = FRAME_HELLO, .src_node = g.from, .src_boot = g.boot ? g.boot : PEER_BOOT, .dst_node = g.to, .req = 64 * KIB, .deadline_ms = g.life};
    struct hello h = {.cluster_id = {g.cluster},
                      .incarnation = {2},
                      .version_min = QUORATE_LEVEL_MIN,
                      .version_max = g.level ? g.level : QUORATE_LEVEL_MAX,
                      .channel = g.channel};
    size_t place = frame_begin(out, &f);
    hello_encode(&h, out);
    frame_end(out, place);
}

static void event(enum env_event_kind kind, struct stream *s)
{
    peers_on_event(fixture.peers, &(struct env_event){.kind = kind, .stream = s});
}

/* A frame from the front of what node 1 sends; its body is good until the next. */
static bool next_frame(struct stream *s, struct frame *f, str *body, str *bytes)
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

static void put(struct stream *s, u16 type, str body)
{
    struct frame f = {.type = type, .src_node = 2, .src_boot = PEER_BOOT, .dst_node = 1, .dst_boot = BOOT};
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
static void prove(struct stream *s, struct greeting *g, const struct secrets *known, const struct join_token *token)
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

static void take_proved(struct stream *s, struct greeting *g)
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
static bool is_let_in(struct greeting_of g)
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
static void answer_dialler(struct stream *s, struct greeting_of g)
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

static bool can_send_to_node_2(void)
{
    node_id connected[NODE_MEMBERS_MAX];
    return peers_connected(fixture.peers, QUORATE_LEVEL_MIN, connected) && connected[0] == 2;
}

/* Both ways to node 2 are up. */
static void reach_node_2(void)
{
    peers_turn(fixture.peers);
    for (u8 channel = 0; channel < 2; channel++) {
        struct stream *s = fixture.dialled[channel];
        answer_dialler(s, (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .channel = channel, .secrets = fixture.self.secrets});
        buf_clear(&s->out);
    }
    CHECK(can_send_to_node_2());
}

static bool has_room(u16 type, bool may_drop)
{
    struct frame f = {.type = type};
    struct buf *out = peers_begin(fixture.peers, 2, &f, may_drop);
    if (out) peers_end(fixture.peers);
    return out != NULL;
}

/* ---- the tests ---- */

TEST(peers, a_member_is_let_in)
{
    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    close_node_1();
}

/* Node 2 drops its replies until its own connection to node 1 is up. */
TEST(peers, a_member_is_connected_only_while_it_can_reply)
{
    struct buf status = {0};

    open_node_1();
    reach_node_2();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    CHECK(!peers_is_connected(fixture.peers, 2));

    status_encode(&(struct status){0}, &status);
    put(fixture.accepted, FRAME_STATUS, buf_str(&status));
    CHECK(peers_is_connected(fixture.peers, 2));

    event(ENV_CLOSED, fixture.accepted);
    CHECK(!peers_is_connected(fixture.peers, 2));
    buf_done(&status);
    close_node_1();
}

TEST(peers, a_node_of_another_cluster_is_refused)
{
    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 8, .from = 2, .to = 1}));
    close_node_1();
}

/* Node 1 is new, and guessed 7. */
TEST(peers, a_new_node_learns_its_cluster_where_it_dials)
{
    for (u32 is_new = 0; is_new < 2; is_new++) {
        open_node_1();
        fixture.is_new = is_new;
        CHECK(!is_let_in((struct greeting_of){.cluster = 8, .from = 2, .to = 1})); /* anybody could say so */
        CHECK_EQ(fixture.self.config.cluster_id[0], 7);
        peers_turn(fixture.peers);
        struct stream *s = fixture.dialled[0];
        answer_dialler(s, (struct greeting_of){.cluster = 8, .from = 2, .to = 1});
        CHECK_EQ(called, is_new ? 8 : 7);
        CHECK_EQ(can_send_to_node_2(), is_new);
        CHECK_EQ(fixture.self.config.cluster_id[0], is_new ? 8 : 7);
        close_node_1();
    }
}

TEST(peers, a_certificate_that_names_a_node_is_good_for_no_other)
{
    open_node_1();
    fixture.certified = 2;
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    fixture.certified = 3;
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    close_node_1();
}

/* Its address was another node's before. */
TEST(peers, who_looks_for_another_node_is_refused)
{
    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 4}));
    close_node_1();
}

TEST(peers, a_node_that_was_removed_is_refused_and_told_so)
{
    struct frame f;
    str body, bytes;

    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 3, .to = 1}));
    CHECK(next_frame(fixture.accepted, &f, &body, &bytes));
    CHECK_EQ(f.type, FRAME_JOIN_REPLY);
    fixture.was_member = false;
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 3, .to = 1}));
    CHECK_EQ(fixture.accepted->out.len, 0);
    CHECK(!was_answered); /* else it would found a cluster on the word of who does not know it */
    close_node_1();
}

static void send_frame(u32 from_boot, u32 to_boot)
{
    struct frame f = {.type = FRAME_RAFT, .src_node = 2, .src_boot = from_boot, .dst_node = 1, .dst_boot = to_boot};
    frame_end(&fixture.accepted->in, frame_begin(&fixture.accepted->in, &f));
    event(ENV_RECEIVED, fixture.accepted);
}

TEST(peers, a_frame_of_another_life_ends_the_connection)
{
    static const struct {
        u32 from, to;
    } lives[] = {{PEER_BOOT - 1, BOOT}, {PEER_BOOT, BOOT - 1}};

    for (u32 i = 0; i < ARRAY_LEN(lives); i++) {
        open_node_1();
        CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
        send_frame(PEER_BOOT, BOOT);
        CHECK_EQ(fixture.frames, 1);
        send_frame(lives[i].from, lives[i].to);
        CHECK_EQ(fixture.frames, 1);
        CHECK(fixture.closed);
        close_node_1();
    }
}

/* What node 1 tells node 2 of its earlier lives. */
static struct past answer_to(struct greeting_of g)
{
    g.cluster = 7, g.from = 2, g.to = 1;
    CHECK(is_let_in(g));
    return proved.past;
}

TEST(peers, a_node_is_told_of_its_earlier_lives_before_all_else)
{
    struct frame status = {.type = FRAME_STATUS, .src_node = 2, .src_boot = PEER_BOOT, .dst_node = 1, .dst_boot = BOOT, .part = 4096};

    open_node_1();
    CHECK_EQ(answer_to((struct greeting_of){.life = 1}).boot, 0);
    size_t place = frame_begin(&fixture.accepted->in, &status);
    status_encode(&(struct status){0}, &fixture.accepted->in);
    frame_end(&fixture.accepted->in, place);
    event(ENV_RECEIVED, fixture.accepted);
    CHECK_EQ(answer_to((struct greeting_of){.life = 1}).boot, 0); /* the same life */
    struct past past = answer_to((struct greeting_of){.life = 2});     /* and the number of its start is that of before */
    CHECK(past.boot == PEER_BOOT && past.mileage == 4096);
    CHECK_EQ(fixture.restarts, 1); /* it may not have what it acknowledged */
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1, .life = 3, .level = 1})); /* an older program is asked nothing */
    CHECK_EQ(fixture.accepted->out.len, 0);
    close_node_1();
}

TEST(peers, whose_directory_is_an_older_copy_says_nothing_to_others)
{
    struct greeting_of g = {.cluster = 7, .from = 2, .to = 1, .past = {.boot = BOOT, .mileage = 9}};

    for (u32 older = 0; older < 2; older++, g.past.boot = BOOT - 1) {
        open_node_1();
        peers_turn(fixture.peers);
        answer_dialler(fixture.dialled[0], g);
        CHECK_EQ(fixture.recalled.mileage, 9);
        CHECK_EQ(can_send_to_node_2(), older);
        close_node_1();
    }
}

TEST(peers, a_snapshot_does_not_go_before_heartbeats)
{
    open_node_1();
    reach_node_2();
    CHECK(has_room(FRAME_SNAPSHOT_CHUNK, false));
    CHECK_EQ(fixture.dialled[0]->out.len, 0);
    CHECK(fixture.dialled[1]->out.len > 0);
    CHECK(has_room(FRAME_RAFT, false));
    CHECK(fixture.dialled[0]->out.len > 0);
    close_node_1();
}

static bool takes_channel(struct frame f, u8 channel)
{
    struct buf *out = peers_begin(fixture.peers, 2, &f, true);
    if (out) peers_end(fixture.peers);
    return out == &fixture.dialled[channel]->out;
}

TEST(peers, control_has_its_own_connection_while_channel_0_is_up)
{
    const struct frame ping = {.type = FRAME_PING}, vote = {.type = FRAME_RAFT, .is_vote = true};

    open_node_1();
    reach_node_2();
    CHECK(takes_channel(ping, 1) && takes_channel(vote, 0));
    peers_turn(fixture.peers);
    answer_dialler(fixture.dialled[CHANNEL_CONTROL], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .channel = CHANNEL_CONTROL});
    CHECK(takes_channel(ping, CHANNEL_CONTROL) && takes_channel(vote, CHANNEL_CONTROL));
    CHECK(takes_channel((struct frame){.type = FRAME_RAFT}, 0));
    event(ENV_CLOSED, fixture.dialled[0]);
    CHECK(!peers_begin(fixture.peers, 2, &ping, true) && !peers_begin(fixture.peers, 2, &vote, true));
    close_node_1();
}

TEST(peers, a_node_of_level_3_gets_no_control_connection)
{
    open_node_1();
    peers_turn(fixture.peers);
    answer_dialler(fixture.dialled[0], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .level = 3});
    peers_turn(fixture.peers);
    CHECK(can_send_to_node_2() && !fixture.dialled[CHANNEL_CONTROL]);
    close_node_1();
}

/* In two seconds of periodic calls, each followed by one that announces a change. */
static u32 statuses_on_bulk_channel(u32 level, bool gives_support)
{
    u32 counts[2] = {};
    struct frame f;
    str body, bytes;

    open_node_1();
    peers_turn(fixture.peers);
    for (u8 channel = 0; channel < 2; channel++)
        answer_dialler(fixture.dialled[channel], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .channel = channel, .level = level});
    if (gives_support) CHECK(has_room(FRAME_PING, true));
    for (nanos end = fixture.self.now + 2 * NANOS_SEC; fixture.self.now < end;) {
        peers_send_status(fixture.peers, &(struct status){}, 1);
        fixture.self.now += 20 * NANOS_MS;
        peers_send_status(fixture.peers, &(struct status){}, 2);
        fixture.self.now = peers_status_due(fixture.peers);
    }
    for (u8 channel = 0; channel < 2; channel++)
        while (next_frame(fixture.dialled[channel], &f, &body, &bytes)) counts[channel] += f.type == FRAME_STATUS;
    CHECK_EQ(counts[0], 20);
    close_node_1();
    return counts[1];
}

TEST(status, is_a_rare_keepalive_unless_the_peer_is_supported_or_old)
{
    CHECK_EQ(statuses_on_bulk_channel(4, false), 2);
    CHECK_EQ(statuses_on_bulk_channel(4, true), 10);
    CHECK_EQ(statuses_on_bulk_channel(3, false), 10);
}

TEST(status, support_begins_between_keepalives_and_then_needs_frequent_frames)
{
    open_node_1();
    reach_node_2();
    fixture.self.now += 990 * NANOS_MS;
    CHECK(has_room(FRAME_PING, true));
    fixture.self.now += 300 * NANOS_MS;
    put(fixture.dialled[0], FRAME_STATUS, STR(""));
    fixture.self.now += 710 * NANOS_MS;
    CHECK(!has_room(FRAME_PING, true));
    close_node_1();
}

TEST(status, a_link_without_keepalives_is_closed)
{
    open_node_1();
    reach_node_2();
    fixture.self.now += 2700 * NANOS_MS;
    peers_turn(fixture.peers);
    CHECK(can_send_to_node_2());
    fixture.self.now = peers_deadline(fixture.peers);
    CHECK_EQ(fixture.self.now, NANOS_SEC + 2800 * NANOS_MS);
    peers_turn(fixture.peers);
    CHECK(!can_send_to_node_2());
    close_node_1();
}

/* A row goes whole: the marker of a partition has all that transactions have prepared there, and names their keys again. */
TEST(peers, the_longest_row_of_a_snapshot_fits_a_frame_however_small_values_are)
{
    const size_t prepared = 2 * 16 * MIB;
    struct buf row = {0};

    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    memset(buf_reserve(&row, prepared), 0, prepared);
    buf_extend(&row, prepared);
    put(fixture.accepted, FRAME_SNAPSHOT_CHUNK, buf_str(&row));
    CHECK_EQ(fixture.frames, 1);
    buf_done(&row);
    close_node_1();
}

TEST(peers, what_can_be_repeated_finds_no_room_in_a_long_queue)
{
    open_node_1();
    reach_node_2();
    memset(buf_reserve(&fixture.dialled[0]->out, A_LOT), 0, A_LOT);
    buf_extend(&fixture.dialled[0]->out, A_LOT);
    CHECK(!has_room(FRAME_RAFT, true));
    CHECK(has_room(FRAME_RAFT, false));
    close_node_1();
}

/* Request numbers begin anew at each start, so an old reply could match a new request. */
TEST(peers, a_reply_to_an_earlier_boot_is_not_sent)
{
    struct frame reply = {.type = FRAME_FORWARD_REPLY, .dst_boot = PEER_BOOT - 1};

    open_node_1();
    reach_node_2();
    CHECK(peers_begin(fixture.peers, 2, &reply, false) == NULL);
    reply.dst_boot = PEER_BOOT;
    CHECK(peers_begin(fixture.peers, 2, &reply, false) != NULL);
    peers_end(fixture.peers);
    close_node_1();
}

/* ---- the cluster's secret ---- */

static struct secrets secret_of(u8 byte, u64 generation)
{
    struct secrets s = {.newest = {.generation = generation, .key = {byte}}};
    s.agreed = s.newest;
    return s;
}

static struct greeting_of member_with(struct secrets s)
{
    return (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .secrets = s};
}

TEST(proof, lets_in_who_knows_the_secret_alone)
{
    struct greeting_of older = member_with((struct secrets){0});

    older.level = 1;
    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    CHECK(is_let_in(member_with(secret_of(5, 1))));
    CHECK(!is_let_in(member_with(secret_of(6, 1))));
    CHECK(!is_let_in(member_with((struct secrets){0})));
    CHECK(!is_let_in(older));
    close_node_1();
}

/* It names the right one, but signs with another key. */
TEST(proof, the_name_of_the_secret_is_no_proof)
{
    struct greeting said = {0};
    struct frame f;
    str body, bytes;
    struct proof p = {.kind = PROOF_SECRET, .hmac = {1}};
    struct buf b = {0};

    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    struct secret_name n = secret_name_of(&fixture.self.secrets.newest);
    mem_copy(p.id, n.id, sizeof n.id);
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, fixture.accepted);
    while (next_frame(fixture.accepted, &f, &body, &bytes)) greeting_hear(&said, bytes);
    proof_encode(&p, &b);
    put(fixture.accepted, FRAME_PROOF, buf_str(&b));
    CHECK(fixture.closed);
    buf_done(&b);
    close_node_1();
}

TEST(proof, cannot_be_repeated_on_another_connection)
{
    struct frame f;
    str body, bytes;
    struct buf heard = {0};

    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    CHECK(is_let_in(member_with(secret_of(5, 1))));
    buf_append_str(&heard, buf_str(&proof_sent));
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, fixture.accepted);
    while (next_frame(fixture.accepted, &f, &body, &bytes)) continue;
    put(fixture.accepted, FRAME_PROOF, buf_str(&heard));
    CHECK(fixture.closed);
    buf_done(&heard);
    close_node_1();
}

/* Node 1 dials a stranger, who sends its own proof back. */
TEST(proof, cannot_be_sent_back_to_its_maker)
{
    struct secrets known = secret_of(5, 1);
    struct greeting said = {0};
    struct challenge c;
    struct proof p;
    struct proved back = {0};
    struct buf b = {0};
    struct frame f;
    str body, bytes;

    open_node_1();
    fixture.self.secrets = known;
    peers_turn(fixture.peers);
    struct stream *s = fixture.dialled[0];
    event(ENV_CONNECTED, s);
    CHECK(next_frame(s, &f, &body, &bytes));
    put_hello(&s->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, s);
    proof_ask(&fixture.env, &known, (str){0}, &said, &c); /* the names of secrets are no secret */
    challenge_encode(&c, &b);
    put(s, FRAME_CHALLENGE, buf_str(&b));
    CHECK(next_frame(s, &f, &body, &bytes) && f.type == FRAME_PROOF);
    CHECK_OK(proof_decode(body, &p));
    mem_copy(back.hmac, p.hmac, sizeof back.hmac);
    buf_clear(&b);
    proved_encode(&back, &b);
    put(s, FRAME_PROVED, buf_str(&b));
    CHECK(!can_send_to_node_2());
    buf_done(&b);
    close_node_1();
}

TEST(proof, is_asked_of_who_is_dialled_too)
{
    static const struct secrets none;

    for (u32 i = 0; i < 3; i++) {
        struct greeting_of g = member_with(i ? none : secret_of(5, 1));
        g.level = i == 2;
        open_node_1();
        fixture.self.secrets = secret_of(5, 1);
        peers_turn(fixture.peers);
        answer_dialler(fixture.dialled[0], g);
        CHECK_EQ(can_send_to_node_2(), i == 0);
        close_node_1();
    }
}

/* A frame that asks to join; what is shown then. */
static void ask_to_join(u32 level, const struct secrets *known, const struct join_token *token)
{
    struct join_request r = {.version_min = 1, .version_max = level, .peer = STR("a:1"), .listeners = listeners_fixed(STR("a:2"), STR("a:3"))};
    struct greeting said = {0};
    struct buf b = {0};
    struct frame f = {.type = FRAME_JOIN};

    event(ENV_ACCEPTED, NULL);
    size_t place = frame_begin(&b, &f);
    join_request_encode(&r, &b);
    frame_end(&b, place);
    greeting_hear(&said, buf_str(&b));
    buf_append_str(&fixture.accepted->in, buf_str(&b));
    buf_done(&b);
    event(ENV_RECEIVED, fixture.accepted);
    if (level > 1 && fixture.self.secrets.newest.generation) prove(fixture.accepted, &said, known, token);
}

TEST(proof, a_token_lets_a_node_join_until_it_expires_and_no_more)
{
    static const struct secrets none;
    struct secrets known = secret_of(5, 1), other = secret_of(6, 1);
    struct join_token t = {.expires_us = 100, .salt = {1}}, forged = t;

    token_derive(&known.newest, &t);
    token_derive(&other.newest, &forged);
    open_node_1();
    fixture.self.secrets = known;
    ask_to_join(2, &none, NULL);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(1, &none, NULL);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(2, &none, &forged);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(2, &none, &t);
    CHECK(!fixture.closed && fixture.joins == 1);
    ask_to_join(2, &known, NULL);
    CHECK(!fixture.closed && fixture.joins == 2);
    fixture.wall_us = 100;
    ask_to_join(2, &none, &t);
    CHECK(fixture.closed && fixture.joins == 2);
    t.expires_us = 200; /* its holder would like that */
    ask_to_join(2, &none, &t);
    CHECK(fixture.closed && fixture.joins == 2);
    fixture.self.secrets = none;
    ask_to_join(1, &none, NULL); /* a cluster without a secret is as before */
    CHECK(!fixture.closed && fixture.joins == 3);
    close_node_1();
}

TEST(proof, a_node_that_joins_during_a_renewal_gets_both_secrets)
{
    struct secrets known = secret_of(5, 1);
    struct frame f;
    str body, bytes;
    u32 gifts = 0;

    open_node_1();
    fixture.self.secrets = (struct secrets){.newest = secret_of(6, 2).newest, .agreed = known.agreed};
    ask_to_join(2, &known, NULL);
    peers_answer_join(fixture.peers, 1, &(struct join_reply){.status = JOIN_DONE, .node = 3});
    while (next_frame(fixture.accepted, &f, &body, &bytes)) gifts += f.type == FRAME_SECRET_GIVE;
    CHECK_EQ(gifts, 2);
    close_node_1();
}

/* Both nodes have made a secret of generation 2. Does node 1 send its own to node 2? */
static bool gives_rival_secret(u8 own, u8 rival, node_id outside_core)
{
    struct secrets theirs = secret_of(rival, 2);
    struct secret_name name = secret_name_of(&theirs.newest);
    struct frame f = {.type = FRAME_SECRET_HAVE, .req = name.generation, .part = get_u64(name.id)};
    str body, bytes;
    bool gives = false;

    open_node_1();
    fixture.outside_core = outside_core;
    fixture.self.secrets = secret_of(5, 1);
    reach_node_2();
    fixture.self.secrets.newest = secret_of(own, 2).newest;
    struct peer *node_2 = peer_find(fixture.peers, 2);
    mem_copy(node_2->public_key, fixture.peers->seal.public_key, PROOF_BYTES);
    spread_on_have(fixture.peers, node_2, &f);
    spread_turn(fixture.peers);
    while (next_frame(fixture.dialled[0], &f, &body, &bytes)) gives |= f.type == FRAME_SECRET_GIVE;
    close_node_1();
    return gives;
}

TEST(proof, a_secret_made_outside_the_metadata_service_loses_every_tie)
{
    CHECK(gives_rival_secret(6, 7, 0) != gives_rival_secret(7, 6, 0));
    CHECK(gives_rival_secret(6, 7, 2));
    CHECK(gives_rival_secret(7, 6, 2));
    CHECK(!gives_rival_secret(6, 6, 2));
}

/* The node has generation 2, and crashed before it saw that all members have it. */
TEST(proof, a_later_secret_keeps_the_one_that_the_other_members_accept)
{
    struct secrets own = {.newest = secret_of(6, 2).newest, .agreed = secret_of(5, 1).agreed};
    struct secrets later = secret_of(7, 3), rival = secret_of(8, 2);

    CHECK_EQ(spread_secrets_after(&own, &later.newest).agreed.key[0], 6);
    CHECK_EQ(spread_secrets_after(&own, &later.newest).newest.key[0], 7);
    CHECK_EQ(spread_secrets_after(&own, &rival.newest).agreed.key[0], 5);
}

static bool tells_its_secret(void)
{
    struct frame f;
    str body, bytes;
    bool tells = false;

    spread_turn(fixture.peers);
    while (next_frame(fixture.dialled[0], &f, &body, &bytes)) tells |= f.type == FRAME_SECRET_HAVE;
    return tells;
}

TEST(proof, a_refused_secret_is_asked_for_again_when_its_node_may_renew)
{
    open_node_1();
    fixture.outside_core = 2;
    fixture.self.secrets = secret_of(5, 1);
    reach_node_2();
    (void)tells_its_secret();
    spread_on_gift(fixture.peers, peer_find(fixture.peers, 2), STR(""));
    CHECK(!tells_its_secret());
    fixture.outside_core = 0;
    CHECK(tells_its_secret());
    CHECK(!tells_its_secret());
    close_node_1();
}

/* The members would refuse the new node, and never give it the secret. */
TEST(proof, is_not_required_until_a_node_that_joins_without_one_has_the_secret)
{
    static const struct secrets none;
    struct frame have = {.type = FRAME_SECRET_HAVE};

    open_node_1();
    fixture.was_member = false;
    ask_to_join(2, &none, NULL);
    CHECK_EQ(fixture.joins, 1);
    fixture.self.secrets.newest = secret_of(5, 1).newest;
    struct secret_name name = secret_name_of(&fixture.self.secrets.newest);
    have.req = name.generation;
    have.part = get_u64(name.id);
    spread_on_have(fixture.peers, peer_find(fixture.peers, 2), &have);
    peers_agree(fixture.peers, true);
    CHECK(!self_wants_proofs(&fixture.self));
    peers_answer_join(fixture.peers, 1, &(struct join_reply){.status = JOIN_DONE, .node = 3});
    peers_agree(fixture.peers, true);
    CHECK(!self_wants_proofs(&fixture.self));
    fixture.was_member = true; /* node 3 was removed again */
    CHECK(!inbound_admits_unproven(fixture.peers));
    close_node_1();
}

/* Who is let in by a token to join speaks for no member. */
TEST(proof, a_token_makes_nobody_a_member)
{
    struct secrets known = secret_of(5, 1);
    struct join_token t = {.expires_us = 100};
    struct greeting said = {0};
    struct frame f;
    str body, bytes;

    token_derive(&known.newest, &t);
    open_node_1();
    fixture.self.secrets = known;
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    greeting_hear(&said, buf_str(&fixture.accepted->in));
    event(ENV_RECEIVED, fixture.accepted);
    CHECK(next_frame(fixture.accepted, &f, &body, &bytes));
    greeting_hear(&said, bytes);
    prove(fixture.accepted, &said, &(struct secrets){0}, &t);
    CHECK(fixture.closed);
    close_node_1();
}

static u16 next_port(void)
{
    return discovery_next_address(fixture.peers, &peer_find(fixture.peers, 2)->links[0]).peer_port;
}

TEST(discovery, tries_a_seed_or_a_reported_address_in_turn_with_the_recorded_one)
{
    struct node_config *c = &fixture.self.config;
    struct buf body = {0};

    open_node_1();
    c->seeds[c->seed_count++] = (struct node_member){.host = "seed", .peer_port = 70};
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), i % 2 * 70);
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    join_reply_encode(&(struct join_reply){.member_count = 1, .members = {{2, STR("new:71")}}}, &body);
    put(fixture.accepted, FRAME_ADDRESSES, buf_str(&body));
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), i % 2 * 71);
    c->named[c->named_count++].id = 2;
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), 0);
    buf_done(&body);
    close_node_1();
}

TEST(degraded, a_list_has_whole_rows_and_expires)
{
    struct buf rows = {0};

    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    degraded_add(&rows, 9, 3);
    degraded_add(&rows, 256, 1);
    put(fixture.accepted, FRAME_DEGRADED, buf_str(&rows));
    CHECK(degraded_is_reported(fixture.peers, 2, 9, 3));
    CHECK(!degraded_is_reported(fixture.peers, 2, 9, 1));
    CHECK(!degraded_is_reported(fixture.peers, 1, 9, 3));
    fixture.self.now += 3 * DEGRADED_SEND_EVERY;
    CHECK(!degraded_is_reported(fixture.peers, 2, 9, 3));
    put(fixture.accepted, FRAME_DEGRADED, STR("short"));
    CHECK(fixture.closed);
    buf_done(&rows);
    close_node_1();
}

TEST(peers, the_last_frame_of_a_removed_node_is_remembered)
{
    open_node_1();
    nanos heard_at = fixture.self.now += NANOS_SEC;
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    fixture.self.now += NANOS_SEC;
    CHECK_EQ(peers_last_departure(fixture.peers), heard_at);
    peers_set(fixture.peers, NULL, 0);
    peers_turn(fixture.peers);
    CHECK_EQ(peers_last_departure(fixture.peers), heard_at);
    close_node_1();
}

TEST_MAIN(RUN(discovery, tries_a_seed_or_a_reported_address_in_turn_with_the_recorded_one),
          RUN(peers, the_last_frame_of_a_removed_node_is_remembered),
          RUN(degraded, a_list_has_whole_rows_and_expires),
          RUN(peers, a_reply_to_an_earlier_boot_is_not_sent),
          RUN(peers, a_member_is_let_in), RUN(peers, a_member_is_connected_only_while_it_can_reply), RUN(peers, a_node_of_another_cluster_is_refused),
          RUN(peers, a_new_node_learns_its_cluster_where_it_dials),
          RUN(peers, a_certificate_that_names_a_node_is_good_for_no_other), RUN(peers, who_looks_for_another_node_is_refused), RUN(peers, a_node_that_was_removed_is_refused_and_told_so),
          RUN(peers, a_node_is_told_of_its_earlier_lives_before_all_else),
          RUN(peers, whose_directory_is_an_older_copy_says_nothing_to_others),
          RUN(peers, a_frame_of_another_life_ends_the_connection), RUN(peers, a_snapshot_does_not_go_before_heartbeats),
          RUN(peers, control_has_its_own_connection_while_channel_0_is_up),
          RUN(peers, a_node_of_level_3_gets_no_control_connection),
          RUN(status, is_a_rare_keepalive_unless_the_peer_is_supported_or_old),
          RUN(status, support_begins_between_keepalives_and_then_needs_frequent_frames),
          RUN(status, a_link_without_keepalives_is_closed),
          RUN(peers, the_longest_row_of_a_snapshot_fits_a_frame_however_small_values_are),
          RUN(peers, what_can_be_repeated_finds_no_room_in_a_long_queue), RUN(proof, lets_in_who_knows_the_secret_alone),
          RUN(proof, the_name_of_the_secret_is_no_proof), RUN(proof, cannot_be_repeated_on_another_connection),
          RUN(proof, cannot_be_sent_back_to_its_maker), RUN(proof, is_asked_of_who_is_dialled_too),
          RUN(proof, a_token_lets_a_node_join_until_it_expires_and_no_more), RUN(proof, a_token_makes_nobody_a_member),
          RUN(proof, a_node_that_joins_during_a_renewal_gets_both_secrets),
          RUN(proof, a_later_secret_keeps_the_one_that_the_other_members_accept),
          RUN(proof, a_refused_secret_is_asked_for_again_when_its_node_may_renew),
          RUN(proof, a_secret_made_outside_the_metadata_service_loses_every_tie),
          RUN(proof, is_not_required_until_a_node_that_joins_without_one_has_the_secret))
