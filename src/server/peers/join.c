/* See join.h. */
#include "server/peers/join.h"

#include "base/assert.h"
#include "base/mem.h"
#include "server/peers/proof.h"
#include "server/peers/timelines.h"
#include "server/self/address.h"
#include "server/self/long_hosts.h"
#include "wire/peer/frame.h"
#include "wire/peer/join.h"

#include <stdio.h>

#define ANSWER_TIMEOUT (5 * NANOS_SEC) /* the member asks its cluster before it answers */
#define RETRY_AFTER    (300 * NANOS_MS)
#define REPLY_BYTES    (64 * KIB)
#define TELL_EVERY     (5 * NANOS_SEC)

struct joiner {
    struct self *self;
    struct env *env;
    struct stream stream;
    bool busy, closing; /* the stream is the backend's until its CLOSED */
    u32 seed;           /* which one is asked */
    nanos since, retry_at, tell_at;
    struct secrets secrets;   /* to show; none: perhaps a token, or nothing */
    struct seal_keys seal;
    struct greeting greeting; /* of the connection */
    struct secrets given;     /* on it */
    const char *why; /* the latest try did not do; NULL: none has ended */
    bool has_long_host;
    struct join_outcome outcome;
};

struct joiner *joiner_new(struct self *self)
{
    struct joiner *j = mem_zalloc(sizeof *j);

    j->self = self;
    j->env = self->env;
    j->stream.owner = j;
    j->stream.kind = NODE_JOIN;
    buf_init(&j->stream.in, REPLY_BYTES);
    buf_init(&j->stream.out, 0);
    j->secrets = self->secrets;
    seal_keys_make(j->env, &j->seal);
    return j;
}

void joiner_free(struct joiner *j)
{
    if (!j) return;
    buf_done(&j->stream.in);
    buf_done(&j->stream.out);
    mem_free(j);
}

const struct join_outcome *joiner_outcome(const struct joiner *j) { return &j->outcome; }

static void send_request(struct joiner *j)
{
    const struct node_config *c = &j->self->config;
    struct node_member me = {.peer_port = c->peer_port};
    struct doors d;

    snprintf(me.host, sizeof me.host, "%s", c->host);
    doors_of(c, &me, &d);
    struct join_request r = {.version_max = node_level_max(c),
                             .peer = str_of(d.peer),
                             /* The cluster's level is not known yet: DOORS brings the rest. */
                             .listeners = doors_listeners(&d, QUORATE_LEVEL_MIN),
                             .rack = str_of(c->rack)};
    struct frame f = {.type = FRAME_JOIN, .req = c->value_bytes_max};

    r.version_min = addresses_level_min(r.peer, &r.listeners); /* older members check no host */
    j->has_long_host = r.version_min > QUORATE_LEVEL_MIN;
    mem_copy(r.incarnation, j->self->identity.incarnation, 16);
    size_t place = frame_begin(&j->stream.out, &f);
    join_request_encode(&r, &j->stream.out);
    frame_end(&j->stream.out, place);
    j->greeting = (struct greeting){0};
    j->given = (struct secrets){0};
    greeting_hear(&j->greeting, buf_str(&j->stream.out));
    env_flush(j->env, &j->stream);
}

static void hang_up(struct joiner *j)
{
    if (j->closing) return;
    j->closing = true;
    env_close(j->env, &j->stream, false);
}

static bool take_members(struct join_outcome *o, const struct join_reply *r)
{
    for (u32 i = 0; i < r->member_count && o->member_count < NODE_MEMBERS_MAX; i++) {
        struct node_member *m = &o->members[o->member_count];
        m->id = r->members[i].node;
        if (!m->id || !address_parse(r->members[i].peer, m->host, &m->peer_port)) return false;
        o->member_count++;
    }
    return o->member_count > 0;
}

static const struct node_member *seed_of(const struct joiner *j)
{
    const struct node_config *c = &j->self->config;
    return &c->seeds[j->seed % c->seed_count];
}

/* ---- the proof, where the cluster asks for it ---- */

static const struct join_token *token_of(const struct joiner *j)
{
    return j->self->config.token.expires_us ? &j->self->config.token : NULL;
}

/* Who may read the secret's file of a member on this machine need not be told it. */
static void look_for_secret(struct joiner *j, str place)
{
    const struct node_config *c = &j->self->config;
    char path[PROOF_PLACE_MAX + 1];

    if (j->secrets.newest.generation || token_of(j) || !c->read_secret || !place.len || !host_is_loopback(seed_of(j)->host)) return;
    snprintf(path, sizeof path, "%.*s", STR_ARG(place));
    if (!c->read_secret(path, &j->secrets)) j->secrets = (struct secrets){0};
}

static bool take_challenge(struct joiner *j, str body)
{
    struct challenge c;
    struct proof proof;
    struct frame f = {.type = FRAME_PROOF};

    if (j->greeting.is_asked || challenge_decode(body, &c)) return false;
    look_for_secret(j, c.place);
    proof_answer(j->env, &j->secrets, token_of(j), &j->seal, &c, &j->greeting, &proof);
    size_t place = frame_begin(&j->stream.out, &f);
    proof_encode(&proof, &j->stream.out);
    frame_end(&j->stream.out, place);
    env_flush(j->env, &j->stream);
    return true;
}

static bool take_proved(struct joiner *j, str body)
{
    struct proved proved;
    return proved_decode(body, &proved) == OK && (proof_confirmed(&j->greeting, proved.hmac) || !j->secrets.newest.generation);
}

/* Of two, the first is the one that all members know. */
static bool take_secret(struct joiner *j, str body)
{
    struct secret before = j->given.newest;

    if (!j->greeting.is_proven || !secret_unseal(&j->seal, body, &j->given)) return false;
    if (before.generation) j->given.agreed = before;
    return true;
}

/* ---- the answer ---- */

static void take_reply(struct joiner *j, const struct frame *f, const struct join_reply *r)
{
    struct join_outcome o = {.timeline = timelines_of(f), .secrets = j->given};
    int reason_bytes = (int)size_min(r->reason.len, sizeof o.refusal - 1);

    if (r->status == JOIN_NOT_NOW) j->why = "it cannot reach the leader of the metadata service";
    if (r->status == JOIN_NOT_NOW && j->has_long_host)
        j->why = "the metadata service has no leader, or the member is too old: " LONG_HOST_TEXT;
    if (r->status == JOIN_REFUSED)
        snprintf(j->outcome.refusal, sizeof j->outcome.refusal, "%.*s", reason_bytes,
                 (const char *)r->reason.at);
    if (r->status != JOIN_DONE) return;
    if (!j->greeting.is_proven && (j->secrets.newest.generation || token_of(j))) {
        j->why = "it did not prove that it knows the secret that this node was given";
        return;
    }
    if (!r->node || !take_members(&o, r)) return;
    mem_copy(o.cluster_id, r->cluster_id, 16);
    o.node = r->node;
    j->outcome = o;
}

/* False: the connection has no more use. */
static bool take_frame(struct joiner *j, const struct frame *f, str body)
{
    struct join_reply r;

    if (f->type == FRAME_CHALLENGE) return take_challenge(j, body);
    if (f->type == FRAME_PROVED) return take_proved(j, body);
    if (f->type == FRAME_SECRET_GIVE) return take_secret(j, body);
    if (f->type == FRAME_JOIN_REPLY && join_reply_decode(body, &r) == OK) take_reply(j, f, &r);
    return false;
}

static void on_received(struct joiner *j)
{
    struct frame f;
    str body;
    size_t consumed;

    for (;;) {
        enum frame_status s = frame_parse(buf_str(&j->stream.in), REPLY_BYTES, &f, &body, &consumed);
        if (s == FRAME_INCOMPLETE) break;
        if (s == FRAME_BAD || !take_frame(j, &f, body)) {
            hang_up(j);
            return;
        }
        buf_consume(&j->stream.in, consumed);
    }
    j->env->ops->pause(j->env, &j->stream, false);
}

static void tell_failure(struct joiner *j)
{
    const struct node_member *seed = seed_of(j);
    nanos now = j->self->now;

    if (j->outcome.node || j->outcome.refusal[0] || now < j->tell_at) return;
    env_log(j->env, LOG_WARN, "cannot join through %s:%u: %s; retrying", seed->host,
            seed->peer_port, j->why);
    j->tell_at = now + TELL_EVERY;
}

void joiner_on_event(struct joiner *j, const struct env_event *ev)
{
    switch (ev->kind) {
    case ENV_CONNECTED:
        j->why = "it does not answer like a node's peer port (7379 unless --peer-port is set)";
        send_request(j);
        break;
    case ENV_RECEIVED:
        if (!j->closing) on_received(j);
        break;
    case ENV_CLOSED:
        j->busy = j->closing = false;
        tell_failure(j);
        j->outcome.done = j->outcome.node != 0; /* not before the connection is gone */
        j->retry_at = j->self->now + RETRY_AFTER;
        j->seed++; /* the next one may know more */
        break;
    default: break;
    }
}

void joiner_turn(struct joiner *j, nanos now)
{
    char host[NODE_HOST_MAX];
    u16 port;

    if (j->busy) {
        if (now >= j->since + ANSWER_TIMEOUT) hang_up(j);
        return;
    }
    if (now < j->retry_at || j->outcome.refusal[0]) return;
    const struct node_member *seed = seed_of(j);
    if (!j->why)
        env_log(j->env, LOG_INFO, "asking %s:%u to join its cluster", seed->host, seed->peer_port);
    j->why = "it cannot be reached";
    snprintf(host, sizeof host, "%s", seed->host);
    port = seed->peer_port;
    buf_clear(&j->stream.in);
    buf_clear(&j->stream.out);
    j->busy = true;
    j->since = now;
    j->env->ops->dial(j->env, host, port, &j->stream);
}

nanos joiner_deadline(const struct joiner *j)
{
    return j->busy ? j->since + ANSWER_TIMEOUT : j->retry_at;
}
