/* Inbound: the connections that other nodes dialled, on which they speak. Each begins with a HELLO
 * or a JOIN, and ends when its other side has been silent for too long:
 *
 *     peer  ticket  whose it is                                        patience
 *     -     -       nobody's yet: it greets, and proves itself         HELLO_TIMEOUT
 *     set   -       a member's: its frames go to the node              SILENCE_MAX
 *     -     set     a stranger's, who waits for the answer to JOIN     JOIN_TIMEOUT
 *
 * A bad frame ends it too. Once closing, it is read no more; ENV_CLOSED frees it. */
#include "server/peers/peers_internal.h"

#include "server/peers/timelines.h"
#include "server/self/guard.h"
#include "wire/peer/join.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define JOIN_TIMEOUT    (6 * NANOS_SEC)
#define STRANGER_BYTES  (4 * KIB) /* of a frame, from who is not believed yet */
#define STRANGERS_MAX   256
#define FRAMES_PER_TURN 4096
#define PARSE_FRAMES    64 /* of one connection, between two looks at the clock */
#define PARSE_TIME      (2 * NANOS_MS)

void inbound_accept(struct peers *p, void *pending)
{
    if (p->strangers >= STRANGERS_MAX) {
        p->stats.refused++;
        p->env->ops->refuse(p->env, pending, NULL);
        return;
    }
    struct inbound *in = mem_zalloc(sizeof *in);
    in->is_stranger = true;
    p->strangers++;

    in->heard_at = p->self->now;
    in->stream.owner = in;
    in->stream.kind = NODE_PEER_ACCEPTED;
    in->stream.keeps_buffers = true;
    buf_init(&in->stream.in, 2 * STRANGER_BYTES);
    buf_init(&in->stream.out, 0);
    list_push(&p->inbound, &in->link);
    p->env->ops->accept(p->env, pending, &in->stream);
}

void inbound_free(struct peers *p, struct inbound *in)
{
    p->strangers -= in->is_stranger;
    list_remove(&in->link);
    buf_done(&in->join);
    buf_done(&in->stream.in);
    buf_done(&in->stream.out);
    mem_free(in);
}

static void close_inbound(struct peers *p, struct inbound *in, bool flush_first)
{
    if (in->closing) return;
    in->closing = true;
    env_close(p->env, &in->stream, flush_first);
}

void inbound_retire(struct peers *p, const struct peer *q)
{
    LIST_EACH(l, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->peer != q) continue;
        in->peer = NULL;
        close_inbound(p, in, false);
    }
}

/* ---- the first frame ---- */

static void put_join_reply(struct peers *p, struct inbound *in, node_id to,
                           const struct join_reply *r)
{
    struct frame f = {.type = FRAME_JOIN_REPLY,
                      .src_node = p->self->config.self,
                      .src_boot = p->self->identity.boot,
                      .dst_node = to};

    timelines_put(p->self, &f);
    size_t place = frame_begin(&in->stream.out, &f);
    join_reply_encode(r, &in->stream.out);
    frame_end(&in->stream.out, place);
    env_flush(p->env, &in->stream);
}

/* A node of this cluster that was removed may not have heard of it. */
static bool was_removed(struct peers *p, const struct inbound *in)
{
    /* A program that knows no timelines stops only for this answer. */
    if (!in->said.hello.blank && timelines_is_superseded(p->self, &in->said.frame, &in->said.hello))
        return true;
    return mem_equal(in->said.hello.cluster_id, p->self->config.cluster_id, 16) &&
           p->handlers.is_removed(p->handlers.context, in->said.frame.src_node) &&
           !MUTANT(removed_node_not_told);
}

static void tell_removed(struct peers *p, struct inbound *in)
{
    struct join_reply r = {.status = JOIN_REFUSED,
                           .reason = STR("it was removed from the cluster")};
    put_join_reply(p, in, in->said.frame.src_node, &r);
}

/* What it said is believed, if it fits. */
static bool believe(struct peers *p, struct inbound *in, struct past *past)
{
    const struct frame *f = &in->said.frame;
    const struct hello *h = &in->said.hello;

    if (!hello_fits(p, &in->stream, f, h, "accepted")) return false;
    in->peer = peer_find(p, f->src_node);
    in->channel = h->channel;
    in->stream.in.limit = p->frame_bytes_max + MIB;
    in->stream.roams = channel_roams(p, in->channel);
    in->is_stranger = false;
    p->strangers--;
    *past = hello_take(p, in->peer, f, h);
    return true;
}

static void ask_for_proof(struct peers *p, struct inbound *in, node_id who, str place)
{
    struct buf out = {0};
    struct challenge c;

    proof_ask(p->env, &p->self->secrets, place, &in->greeting, &c);
    challenge_encode(&c, &out);
    put_frame(p, &in->stream.out, FRAME_CHALLENGE, who, 0, buf_str(&out));
    buf_done(&out);
    env_flush(p->env, &in->stream);
}

static bool take_hello(struct peers *p, struct inbound *in, const struct frame *f, str body,
                       str bytes)
{
    struct past past;

    if (f->type != FRAME_HELLO || hello_decode(body, &in->said.hello)) return false;
    in->said.frame = *f;
    size_t before = in->stream.out.len;
    if (hello_has_proofs(p, &in->said.hello)) {
        hello_put(p, &in->stream.out, f->src_node, in->said.hello.channel,
                  in->said.hello.version_max);
        greeting_hear(&in->greeting, bytes);
        greeting_hear(&in->greeting,
                      str_from(buf_bytes(&in->stream.out) + before, in->stream.out.len - before));
        ask_for_proof(p, in, f->src_node, (str){0});
        return true;
    }
    if (self_wants_proofs(p->self)) {
        tell_stranger(p, &in->stream, PEER_UNPROVEN);
        return false;
    }
    if (!believe(p, in, &past)) {
        if (was_removed(p, in)) tell_removed(p, in);
        return false;
    }
    hello_put(p, &in->stream.out, in->peer->id, in->channel, in->said.hello.version_max);
    env_flush(p->env, &in->stream);
    return true;
}

static void take_in(struct peers *p, struct inbound *in, str join)
{
    in->ticket = ++p->next_ticket;
    p->handlers.on_join(p->handlers.context, in->ticket, join);
}

static bool refuse_join(struct peers *p, struct inbound *in, str reason, const char *why)
{
    struct join_reply r = {.status = JOIN_REFUSED, .reason = reason};

    tell_stranger(p, &in->stream, why);
    put_join_reply(p, in, 0, &r);
    close_inbound(p, in, true);
    return true;
}

/* Every member would refuse its HELLO (hello.c), so it must not become one. */
static bool refuse_value_max(struct peers *p, struct inbound *in, u64 theirs)
{
    char reason[JOIN_TEXT_MAX];

    snprintf(reason, sizeof reason, REMEDY_JOIN_VALUE_MAX, (unsigned long long)theirs,
             (unsigned long long)p->self->config.value_bytes_max);
    return refuse_join(p, in, str_of(reason), "it asks to join with another --value-max");
}

/* Where there is no secret, whoever comes could be anybody. */
static bool is_let_in(struct peers *p, struct inbound *in)
{
    char from[128];

    if (p->self->serves_others || p->self->secrets.newest.generation) return true;
    env_peer_name(p->env, &in->stream, from, sizeof from);
    return guard_is_near(p->self, from);
}

/* Members may still lack the secret, but a new node would be given it. */
static bool may_join_unproven(struct peers *p, struct inbound *in)
{
    char from[128];

    if (self_wants_proofs(p->self)) return false;
    env_peer_name(p->env, &in->stream, from, sizeof from);
    return guard_serves_anonymous(p->self) || guard_is_near(p->self, from);
}

/* Where the secret's file is, to who asks from this machine: it may be one that may read it. */
static str place_for(struct peers *p, struct stream *s)
{
    char from[128];

    env_peer_name(p->env, s, from, sizeof from);
    return str_of(from[0] && guard_is_near(p->self, from) ? p->self->config.secret_place : "");
}

static bool take_join(struct peers *p, struct inbound *in, str body, str bytes)
{
    struct join_request r;
    bool is_new = join_request_decode(body, &r) == OK && r.version_max >= 2 &&
                  node_level_max(&p->self->config) >= 2;

    if (is_new && p->self->secrets.newest.generation) {
        buf_append_str(&in->join, body);
        greeting_hear(&in->greeting, bytes);
        ask_for_proof(p, in, 0, place_for(p, &in->stream));
        return true;
    }
    if (may_join_unproven(p, in)) {
        take_in(p, in, body);
        return true;
    }
    if (is_new)
        return refuse_join(p, in,
                           STR("this cluster admits other hosts only with its secret, and the "
                               "member has none yet: see `quorate status`"),
                           PEER_UNGUARDED);
    return refuse_join(p, in,
                       STR("this cluster requires proof of its secret, which a program of format "
                           "level 1 cannot give"),
                       PEER_UNPROVEN);
}

static void put_proved(struct peers *p, struct inbound *in, const struct proved *proved)
{
    struct buf out = {0};

    proved_encode(proved, &out);
    put_frame(p, &in->stream.out, FRAME_PROVED, in->said.frame.src_node, 0, buf_str(&out));
    buf_done(&out);
    env_flush(p->env, &in->stream);
}

/* Of who greeted, of who wants to join, or of a member that is asked once more. */
static bool take_proof(struct peers *p, struct inbound *in, str body)
{
    struct proof proof;
    struct proved proved = {0};

    if (!in->greeting.is_asked || proof_decode(body, &proof)) return false;
    bool shown = proof_check(&p->self->secrets, &proof, env_wall_us(p->env), &in->greeting,
                             proved.hmac);
    in->greeting.is_asked = false; /* one answer to one question */
    bool needs_proof = in->join.len ? !may_join_unproven(p, in) : self_wants_proofs(p->self);
    if (!shown && (proof.kind || needs_proof)) {
        if (in->join.len)
            return refuse_join(p, in, STR(REMEDY_JOIN_NEEDS_SECRET), PEER_OTHER_SECRET);
        tell_stranger(p, &in->stream, PEER_OTHER_SECRET);
        return false;
    }
    mem_copy(in->public_key, proof.public_key, PROOF_BYTES);
    if (in->join.len) {
        put_proved(p, in, &proved);
        take_in(p, in, buf_str(&in->join));
        buf_done(&in->join);
        return true;
    }
    if (proof.kind == PROOF_TOKEN) return false; /* it lets one join, and speak for no member */
    bool fits = in->peer || believe(p, in, &proved.past), is_removed = !fits && was_removed(p, in);
    if (fits) mem_copy(in->peer->public_key, proof.public_key, PROOF_BYTES);
    /* Who is no member here, but takes us for one, would found a cluster on our word beside the one that we found. */
    if (!fits && !is_removed && !peer_find(p, in->said.frame.src_node)) return false;
    put_proved(p, in, &proved);
    if (is_removed) tell_removed(p, in);
    return fits;
}

static bool take_strangers_frame(struct peers *p, struct inbound *in, const struct frame *f,
                                 str body, str bytes)
{
    if (in->ticket) return false; /* it waits */
    if (!is_let_in(p, in)) {
        tell_stranger(p, &in->stream, PEER_UNGUARDED);
        return false;
    }
    if (f->type == FRAME_PROOF) return take_proof(p, in, body);
    if (in->said.frame.type || in->join.len) return false;
    if (f->type == FRAME_JOIN && f->req && f->req != p->self->config.value_bytes_max)
        return refuse_value_max(p, in, f->req);
    return f->type == FRAME_JOIN ? take_join(p, in, body, bytes)
                                 : take_hello(p, in, f, body, bytes);
}

static void give_to_joiner(struct peers *p, struct inbound *in, const struct secrets *s)
{
    struct buf gift = {0};

    secret_seal(p->env, s, &p->seal, in->public_key, &gift);
    put_frame(p, &in->stream.out, FRAME_SECRET_GIVE, 0, 0, buf_str(&gift));
    buf_done(&gift);
}

/* During a renewal some members know only the secret before, so that one goes first. */
static void give_secrets(struct peers *p, struct inbound *in)
{
    const struct secrets *s = &p->self->secrets;

    if (s->agreed.generation && s->agreed.generation != s->newest.generation)
        give_to_joiner(p, in, &(struct secrets){.newest = s->agreed, .agreed = s->agreed});
    give_to_joiner(p, in, s);
}

void peers_answer_join(struct peers *p, u64 ticket, const struct join_reply *r)
{
    char from[128] = ""; /* stays empty if the node has hung up */

    LIST_EACH(l, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->ticket != ticket || in->closing) continue;
        if (r->status == JOIN_DONE && in->greeting.is_proven) give_secrets(p, in);
        if (r->status == JOIN_DONE && !in->greeting.is_proven && r->node > p->admitted)
            p->admitted = r->node;
        put_join_reply(p, in, 0, r);
        env_peer_name(p->env, &in->stream, from, sizeof from);
        close_inbound(p, in, true);
        break;
    }
    if (r->status == JOIN_DONE && p->handlers.on_admitted)
        p->handlers.on_admitted(p->handlers.context, r->node, from);
}

/* ---- a member's frames ---- */

static bool take_frame(struct peers *p, struct inbound *in, const struct frame *f, str body)
{
    struct peer *q = in->peer;

    if (f->src_node != q->id || f->dst_node != p->self->config.self) return false;
    bool is_of_now = f->dst_boot == p->self->identity.boot && f->src_boot == q->boot;
    if (!is_of_now && !MUTANT(frames_of_old_boots_accepted)) {
        p->stats.dropped_stale++;
        return false;
    }
    q->heard_at = p->self->now;
    if (in->channel == 0) q->reply_path = in;
    events_hear(&p->self->events, f->clock);
    if (f->type == FRAME_STATUS) return status_on_frame(p, q, in->channel, f, body);
    if (f->type == FRAME_PROOF) return take_proof(p, in, body);
    if (f->type == FRAME_SECRET_HAVE) return spread_on_have(p, q, f), true;
    if (f->type == FRAME_SECRET_GIVE) return spread_on_gift(p, q, body), true;
    if (f->type == FRAME_ADDRESSES) return discovery_on_frame(p, q->id, f, body);
    if (f->type == FRAME_DEGRADED) return degraded_on_frame(p, q, body);
    if (f->type == FRAME_RAFT) lives_heard(&p->lives, q->id, &(struct past){.mileage = f->req});
    return p->handlers.on_frame(p->handlers.context, q->id, f, body) == OK;
}

/* ---- reading ---- */

/* Thousands of groups may speak at once: what keeps the nodes' support alive must not wait for all
 * of them. */
static bool has_had_its_turn(const struct peers *p, u32 frames, nanos began)
{
    if (frames == FRAMES_PER_TURN) return true;
    return frames && frames % PARSE_FRAMES == 0 && env_mono(p->env) > began + PARSE_TIME;
}

static void parse(struct peers *p, struct inbound *in)
{
    nanos began = env_mono(p->env);

    in->ready = false;
    for (u32 frames = 0; !in->closing; frames++) {
        struct frame f;
        str body;
        size_t bytes;
        if (has_had_its_turn(p, frames, began)) {
            in->ready = true;
            scan_soon(p);
            return;
        }
        str input = buf_str(&in->stream.in);
        size_t bytes_max = in->peer ? p->frame_bytes_max : STRANGER_BYTES;
        enum frame_status s = frame_parse(input, bytes_max, &f, &body, &bytes);
        if (s == FRAME_INCOMPLETE) break;
        p->stats.bad_frames += s == FRAME_BAD;
        bool ok = s == FRAME_READY;
        if (ok)
            ok = in->peer ? take_frame(p, in, &f, body)
                          : take_strangers_frame(p, in, &f, body, str_from(input.at, bytes));
        if (!ok) {
            close_inbound(p, in, false);
            return;
        }
        in->heard_at = p->self->now;
        p->stats.frames_in++;
        p->stats.bytes_in += bytes;
        buf_consume(&in->stream.in, bytes);
    }
    if (in->closing) return; /* it was answered and has to go */
    if (in->stream.in.len == 0 && in->stream.in.cap > MIB) buf_done(&in->stream.in);
    p->env->ops->pause(p->env, &in->stream, false);
}

void inbound_on_event(struct peers *p, struct inbound *in, const struct env_event *ev)
{
    if (ev->kind == ENV_RECEIVED) {
        if (in->peer) in->heard_at = p->self->now; /* also in the middle of a large frame */
        if (!in->closing) parse(p, in);
    } else if (ev->kind == ENV_ENDED) {
        close_inbound(p, in, false);
    } else if (ev->kind == ENV_CLOSED) {
        struct peer *q = in->channel == 0 ? in->peer : NULL;
        if (q && q->reply_path == in) q->reply_path = NULL;
        if (q) links_close_outdated(p, q);
        inbound_free(p, in);
        if (q) p->handlers.on_lost(p->handlers.context, q->id, false);
    }
}

static nanos silent_until(const struct peers *p, const struct inbound *in)
{
    if (in->ticket) return in->heard_at + JOIN_TIMEOUT;
    if (!in->peer) return in->heard_at + HELLO_TIMEOUT;
    return in->heard_at + SILENCE_MAX + (in->channel ? status_slack(p, in->peer) : 0);
}

void inbound_turn(struct peers *p)
{
    LIST_EACH_SAFE(l, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->ready && !in->closing) parse(p, in);
        if (p->self->now >= silent_until(p, in)) close_inbound(p, in, false);
    }
}

nanos inbound_deadline(const struct peers *p)
{
    nanos at = NANOS_NEVER;

    LIST_EACH(l, &p->inbound)
    {
        const struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->closing) continue;
        if (in->ready) return 0;
        at = u64_min(at, silent_until(p, in));
    }
    return at;
}

bool inbound_admits_unproven(const struct peers *p)
{
    LIST_EACH(l, &p->inbound)
    {
        const struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->ticket && !in->closing && !in->greeting.is_proven) return true;
    }
    return p->admitted && !peer_find(p, p->admitted) &&
           !p->handlers.is_removed(p->handlers.context, p->admitted);
}

void inbound_ask_again(struct peers *p)
{
    LIST_EACH(l, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->peer && !in->closing && !in->greeting.is_proven)
            ask_for_proof(p, in, in->peer->id, (str){0});
    }
}

void inbound_end_unproven(struct peers *p)
{
    LIST_EACH(l, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(l, struct inbound, link);
        if (in->peer && !in->greeting.is_proven) close_inbound(p, in, false);
    }
}
