/* Links: the connections that this node dialled, three to every other member. What it says to them
 * leaves here; back come the other side's HELLO, then its STATUS, which show that the way is whole.
 *
 *            retry_at            connected            its HELLO fits
 *     DOWN ------------> DIALLING ---------> HELLO ------------------> UP
 *      ^                     |                 |                       |
 *      | closed              +-- no HELLO in time: HELLO_TIMEOUT       | silence: SILENCE_MAX
 *      |                     |                 |                       |
 *      +----- CLOSING <------+-----------------+-----------------------+
 *
 * A bad frame, the other side's end, and a member's new address or removal lead to CLOSING too. */
#include "server/peers/peers_internal.h"

#include "base/assert.h"
#include "server/peers/timelines.h"
#include "server/self/address.h"
#include "server/self/guard.h"

#define RETRY_MIN           (50 * NANOS_MS)
#define RETRY_MAX           (400 * NANOS_MS)
#define RETRY_REMOVED       (2 * NANOS_SEC)
#define SUPPORT_SILENCE_MAX (600 * NANOS_MS) /* a STATUS comes every 200 ms */

void link_init(struct link *l, struct peer *q, u8 channel)
{
    l->peer = q;
    l->channel = channel;
    l->backoff = RETRY_MIN;
    list_init(&l->unflushed);
    l->stream.owner = l;
    l->stream.kind = NODE_PEER_DIALLED;
    l->stream.keeps_buffers = true;
    buf_init(&l->stream.in, 4096);
    buf_init(&l->stream.out, 0);
}

u32 links_count(const struct peers *p)
{
    return p->count * CHANNELS;
}

struct link *links_at(const struct peers *p, u32 i)
{
    return &p->peer[i / CHANNELS]->links[i % CHANNELS];
}

/* ---- its life ---- */

static void dial(struct peers *p, struct link *l)
{
    l->state = LINK_DIALLING;
    l->stream.roams = false;
    l->since = p->self->now;
    l->said = (struct hello_said){0};
    l->greeting = (struct greeting){0};
    buf_clear(&l->stream.in);
    buf_clear(&l->stream.out);
    if (l->channel == CHANNEL_CONTROL)
        l->address = l->peer->links[0].address;
    else
        l->address = l->peer->gone ? l->peer->member : discovery_next_address(p, l);
    p->env->ops->dial(p->env, l->address.host, l->address.peer_port, &l->stream);
}

static bool is_to_candidate(const struct link *l) { return !address_equal(&l->address, &l->peer->member); }

/* True: the protocol's way is gone, and with it what was under way. */
static bool leave_state(struct link *l, enum link_state next)
{
    bool loses_way = l->state == LINK_UP && l->channel == 0;

    if (l->state == LINK_HELLO && !is_to_candidate(l)) l->peer->refuses = true;
    if (l->state == LINK_DIALLING) l->peer->refuses = false; /* nobody is there any more */
    l->state = next;
    return loses_way;
}

void link_close(struct peers *p, struct link *l)
{
    if (l->state == LINK_DOWN || l->state == LINK_CLOSING) return;
    bool loses_way = leave_state(l, LINK_CLOSING);
    buf_clear(&l->stream.out);
    env_close(p->env, &l->stream, false);
    if (loses_way) p->handlers.on_lost(p->handlers.context, l->peer->id, false);
}

void links_close_outdated(struct peers *p, struct peer *q)
{
    for (struct link *l = q->links; l < q->links + CHANNELS; l++)
        if (l->state == LINK_UP && !mem_equal(l->said.hello.incarnation, q->hello.incarnation, 16))
            link_close(p, l);
}

static void on_closed(struct peers *p, struct link *l)
{
    bool loses_way = leave_state(l, LINK_DOWN);

    l->peer->traffic.failures++;
    l->retry_at = p->self->now + prng_between(&p->prng, l->backoff / 2, l->backoff);
    l->backoff = u64_min(l->backoff * 2, l->peer->gone ? RETRY_REMOVED : RETRY_MAX);
    buf_done(&l->stream.in);
    buf_done(&l->stream.out);
    if (loses_way) p->handlers.on_lost(p->handlers.context, l->peer->id, false);
}

/* ---- the greeting. False: the link has no use ---- */

/* A member on another host that has data and no secret has admitted this node, so it admits anybody.
 * This node then admits its peers too: it replaces a disk, or joins, with the cluster's flags. */
static void follow_open_cluster(struct peers *p, struct link *l)
{
    char address[128];

    if (p->self->serves_others || p->self->secrets.newest.generation) return;
    if (l->said.has_secret || l->said.hello.blank) return;
    env_peer_name(p->env, &l->stream, address, sizeof address);
    if (!guard_is_near(p->self, address)) guard_follow_open_cluster(p->self);
}

/* What the other side said is believed, if it fits. past: of this node, as it remembers; NULL: it does not say. */
static bool believe(struct peers *p, struct link *l, const struct past *past)
{
    const struct frame *f = &l->said.frame;
    const struct hello *h = &l->said.hello;
    struct peer *q = l->peer;

    if (q->gone) return false; /* the removed node has learned of this timeline */
    if (f->src_node == q->id) hello_learn_cluster(p, q, h);
    if (mem_equal(h->cluster_id, p->self->config.cluster_id, 16)) discovery_note(p, f->src_node, &l->address);
    if (!hello_fits(p, &l->stream, f, h, "dialled") || f->src_node != q->id) return false;
    if (past && !p->handlers.is_latest(p->handlers.context, q->id, past)) return false;
    q->refuses = false;
    hello_take(p, q, f, h);
    follow_open_cluster(p, l);
    l->state = LINK_UP;
    l->stream.roams = channel_roams(p, l->channel);
    l->attempts = 0;
    l->backoff = RETRY_MIN;
    p->stats.connects++;
    spread_on_way(p, q);
    env_log(p->env, LOG_INFO, "peer connected node=%u channel=%u boot=%u", q->id, l->channel,
            f->src_boot);
    return true;
}

static bool refuse(struct peers *p, struct link *l, const char *why)
{
    bool is_news = l->peer->refused != why;

    l->peer->refused = why;
    p->stats.refused++;
    if (is_news) env_log(p->env, LOG_WARN, "peer refused: %s how=dialled node=%u", why, l->peer->id);
    return false;
}

static bool take_hello(struct peers *p, struct link *l, const struct frame *f, str body, str bytes)
{
    if (f->type != FRAME_HELLO || hello_decode(body, &l->said.hello)) return false;
    if (l->peer->gone && !timelines_is_superseded(p->self, f, &l->said.hello)) return false;
    if (is_to_candidate(l)) { /* a wrong guess is not logged as a refusal, on either side */
        if (!mem_equal(l->said.hello.cluster_id, p->self->config.cluster_id, 16)) return false;
        if (f->src_node != l->peer->id) return false;
    }
    l->said.frame = *f;
    greeting_hear(&l->greeting, bytes);
    if (hello_has_proofs(p, &l->said.hello)) return true; /* it asks next */
    if (self_wants_proofs(p->self)) return refuse(p, l, PEER_UNPROVEN);
    return believe(p, l, NULL);
}

static bool take_challenge(struct peers *p, struct link *l, str body)
{
    struct challenge c;
    struct proof proof;
    struct buf out = {0};

    if (challenge_decode(body, &c)) return false;
    l->said.has_secret = c.count != 0;
    proof_answer(p->env, &p->self->secrets, NULL, &p->seal, &c, &l->greeting, &proof);
    if (!proof.kind && self_wants_proofs(p->self)) return refuse(p, l, PEER_OTHER_SECRET);
    proof_encode(&proof, &out);
    put_frame(p, &l->stream.out, FRAME_PROOF, l->peer->id, l->state == LINK_UP ? l->peer->boot : 0, buf_str(&out));
    buf_done(&out);
    env_flush(p->env, &l->stream);
    return true;
}

static bool take_proved(struct peers *p, struct link *l, str body)
{
    struct proved proved;

    if (!l->greeting.is_asked || proved_decode(body, &proved)) return false;
    if (!proof_confirmed(&l->greeting, proved.hmac) && self_wants_proofs(p->self)) return refuse(p, l, PEER_OTHER_SECRET);
    return l->state == LINK_UP || believe(p, l, &proved.past);
}

/* This node was a member once. */
static bool take_removal(struct peers *p, struct link *l, const struct frame *f)
{
    bool is_known = l->greeting.is_proven || !self_wants_proofs(p->self);

    if (l->peer->gone) return false;
    if (is_known && f->dst_node == p->self->config.self && f->src_node == l->peer->id) p->handlers.on_removed(p->handlers.context);
    return false;
}

static bool take_frame(struct peers *p, struct link *l, const struct frame *f, str body, str bytes)
{
    l->heard_at = p->self->now;
    if (l->state == LINK_HELLO) l->since = p->self->now; /* a few frames at most */
    if (f->type == FRAME_JOIN_REPLY) return take_removal(p, l, f);
    if (l->said.frame.type == 0) return take_hello(p, l, f, body, bytes);
    if (f->src_node != l->peer->id && l->state == LINK_UP) return false;
    if (f->type == FRAME_CHALLENGE) return take_challenge(p, l, body);
    if (f->type == FRAME_PROVED) return take_proved(p, l, body);
    return l->state == LINK_UP && f->type == FRAME_STATUS;
}

static void parse(struct peers *p, struct link *l)
{
    struct frame f;
    str body;
    size_t consumed;

    while (l->state == LINK_HELLO || l->state == LINK_UP) {
        str input = buf_str(&l->stream.in);
        enum frame_status s = frame_parse(input, l->stream.in.limit, &f, &body, &consumed);
        if (s == FRAME_INCOMPLETE) break;
        if (s == FRAME_BAD || !take_frame(p, l, &f, body, str_from(input.at, consumed))) {
            link_close(p, l);
            return;
        }
        buf_consume(&l->stream.in, consumed);
    }
    p->env->ops->pause(p->env, &l->stream, false);
}

void link_on_event(struct peers *p, struct link *l, const struct env_event *ev)
{
    switch (ev->kind) {
    case ENV_CONNECTED:
        if (l->state != LINK_DIALLING) break;
        l->state = LINK_HELLO;
        hello_put(p, &l->stream.out, l->peer->id, l->channel, 0);
        greeting_hear(&l->greeting, buf_str(&l->stream.out));
        env_flush(p->env, &l->stream);
        break;
    case ENV_RECEIVED: parse(p, l); break;
    case ENV_ENDED: link_close(p, l); break;
    case ENV_CLOSED: on_closed(p, l); break;
    default: break;
    }
}

static bool is_wanted(const struct peers *p, const struct link *l)
{
    const struct peer *q = l->peer;

    if (q->gone) return q->is_dialled && !l->channel;
    return l->channel != CHANNEL_CONTROL ||
           (q->links[0].state == LINK_UP && q->hello.version_max >= 4 && node_level_max(&p->self->config) >= 4);
}

/* When the state is over by itself. */
static nanos state_until(const struct peers *p, const struct link *l)
{
    switch (l->state) {
    case LINK_DOWN: return is_wanted(p, l) ? l->retry_at : NANOS_NEVER;
    case LINK_DIALLING:
    case LINK_HELLO: return l->since + HELLO_TIMEOUT;
    /* Silence: half open, perhaps. To begin again is faster than to wait for TCP. */
    case LINK_UP: return l->heard_at + SILENCE_MAX + status_slack(p, l->peer);
    case LINK_CLOSING: break;
    }
    return NANOS_NEVER;
}

void links_turn(struct peers *p)
{
    for (u32 i = 0; i < links_count(p); i++) {
        struct link *l = links_at(p, i);
        if (p->self->now < state_until(p, l)) continue;
        if (l->state == LINK_DOWN)
            dial(p, l);
        else
            link_close(p, l);
    }
}

nanos links_deadline(const struct peers *p)
{
    nanos at = NANOS_NEVER;

    for (u32 i = 0; i < links_count(p); i++) at = u64_min(at, state_until(p, links_at(p, i)));
    return at;
}

/* ---- what leaves ---- */

/* After the peer has lost power, a link to its earlier process may still count as up. */
static bool reaches_peer(const struct link *l)
{
    const struct frame *hello = &l->said.frame;

    return l->state == LINK_UP && hello->src_boot == l->peer->boot &&
           hello->deadline_ms == l->peer->life;
}

static bool is_whole(const struct peers *p, const struct link *l, nanos now)
{
    return now <= l->heard_at + SUPPORT_SILENCE_MAX + status_slack(p, l->peer);
}

/* NULL: control frames take the other two channels. A vote is of no use without channel 0. */
static struct link *control_link(const struct peers *p, struct peer *q)
{
    struct link *l = &q->links[CHANNEL_CONTROL];
    bool works = reaches_peer(l) && is_whole(p, l, p->self->now);

    return works && q->links[0].state == LINK_UP && !MUTANT(votes_behind_appends) ? l : NULL;
}

static struct link *link_for(const struct peers *p, node_id to, const struct frame *f)
{
    struct peer *q = peer_find(p, to);
    if (!q) return NULL;
    struct link *protocol = &q->links[0], *bulk = &q->links[1], *control;
    size_t waiting = protocol->stream.out.len;

    if (f->type == FRAME_TOLD || f->type == FRAME_RECORDS) return bulk;
    if (f->type == FRAME_CHUNK_REQUEST) return reaches_peer(bulk) ? bulk : NULL;
    /* The caller knows only that the protocol channel works, and would wait for its timeout. */
    if (f->type == FRAME_CHUNK_REPLY) return reaches_peer(bulk) ? bulk : protocol;
    if (f->type == FRAME_SNAPSHOT_CHUNK && !MUTANT(snapshots_before_heartbeats)) return bulk;
    /* Support of nodes must not wait for what their groups say, here or where it is read; nor
     * outlive the way that these take. */
    if (f->type == FRAME_PING || f->type == FRAME_PONG) {
        status_note_support(q, p->self->now);
        if (!is_whole(p, protocol, env_mono(p->env)) || protocol->state != LINK_UP) return NULL;
        if ((control = control_link(p, q))) return control;
        if (bulk->state == LINK_UP && bulk->stream.out.len <= OVERTAKE_BYTES) return bulk;
    }
    if ((f->is_vote || (f->may_overtake && waiting > OVERTAKE_BYTES)) && (control = control_link(p, q)))
        return control;
    bool overtakes = f->may_overtake && waiting > OVERTAKE_BYTES && bulk->stream.out.len < waiting;
    return overtakes && bulk->state == LINK_UP ? bulk : protocol;
}

void link_note_output(struct peers *p, struct link *l)
{
    if (list_is_empty(&l->unflushed)) list_push(&p->unflushed, &l->unflushed);
}

struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    struct link *l = link_for(p, to, f);
    size_t bytes_max = may_drop ? QUEUE_DROPPABLE_MAX : QUEUE_MAX;

    if (!l || l->state != LINK_UP) return NULL;
    if (f->dst_boot && f->dst_boot != l->peer->boot && !MUTANT(answer_sent_to_a_new_life))
        return NULL;
    if (l->stream.out.len > bytes_max && !MUTANT(peer_queue_without_limit)) {
        p->stats.dropped_full++;
        p->stats.dropped_repairable += may_drop;
        return NULL;
    }
    struct frame full = *f;
    full.src_node = p->self->config.self;
    full.src_boot = p->self->identity.boot;
    full.dst_node = to;
    full.dst_boot = l->peer->boot;
    full.clock = p->self->events.clock;
    assert(!p->building);
    p->building = l;
    p->frame_at = frame_begin(&l->stream.out, &full);
    link_note_output(p, l);
    return &l->stream.out;
}

void peers_end(struct peers *p)
{
    struct link *l = p->building;

    assert(l);
    frame_end(&l->stream.out, p->frame_at);
    l->peer->traffic.bytes_sent += l->stream.out.len - p->frame_at;
    if (l->channel == 1) p->stats.bytes_bulk += l->stream.out.len - p->frame_at;
    p->building = NULL;
    p->stats.frames_out++;
}

void peers_flush(struct peers *p)
{
    for (struct list *first; (first = list_first(&p->unflushed));) {
        struct link *l = CONTAINER_OF(first, struct link, unflushed);
        list_remove(first);
        if (l->state == LINK_UP) env_flush(p->env, &l->stream);
    }
}

struct peer_traffic *peers_traffic(struct peers *p, node_id to)
{
    struct peer *q = peer_find(p, to);

    return q ? &q->traffic : NULL;
}

void peers_queues(const struct peers *p, struct peers_queues *out)
{
    *out = (struct peers_queues){.bytes_max = QUEUE_MAX,
                                 .repairable_bytes_max = QUEUE_DROPPABLE_MAX};
    for (u32 i = 0; i < links_count(p); i++)
        out->fullest = u64_max(out->fullest, links_at(p, i)->stream.out.len);
}
