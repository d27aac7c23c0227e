/* See home.h. The functions of env_ops that the node calls and that have to do with connections are replaced; all others, and
 * connections whose socket is here, go to the env's own table. */
#include "runtime/reactor/home.h"

#include "base/mem.h"
#include "runtime/env/env_real.h"
#include "runtime/env/spare.h"
#include "runtime/reactor/balance.h"
#include "runtime/reactor/crossing.h"

#include <stdio.h>

enum {
    LARGE_BYTES = 16 * KIB,  /* from here on what is sent changes hands by its address */
    WITHOUT_LIMIT = 1 << 30, /* bytes that a stream may be sent which names no limit */
};

struct home {
    struct env *env;
    const struct env_ops *below; /* the env's own */
    struct env_ops ops;          /* those that it has meanwhile */
    u32 count;
    u32 restless;
    u32 roaming; /* kinds of streams that are counted, as BIT(kind) */
    struct outbox out[REACTORS_MAX];
    struct list all, ready, due;
    bool looks_below; /* the next event is the env's */
    struct spare_blocks spare;

    struct env_reactor reactors[REACTORS_MAX];
    u64 busy_before[REACTORS_MAX], idle_before; /* at the last look */
    nanos looked_at;
    struct balance_move move; /* count: those to go still */
    u32 next;                 /* where a restless one goes */

    struct guest *guests[REACTORS_MAX];
    bool is_held[REACTORS_MAX];
};

static struct home *home_of(const struct env *env)
{
    return (struct home *)(uintptr_t)CONTAINER_OF(env->ops, const struct home, ops);
}

static struct home_half *half_of(const struct stream *s) { return s->impl; }
static struct crossing *whole_of(struct home_half *c)
{
    return CONTAINER_OF(c, struct crossing, home);
}

static bool tell(struct home *h, struct home_half *c, enum record_kind kind, u64 value, str bytes)
{
    return outbox_put(&h->out[c->reactor], kind, whole_of(c), value, bytes);
}

static void owe(struct home *h, struct home_half *c, enum env_event_kind kind)
{
    c->pending |= BIT(kind);
    if (list_is_empty(&c->ready)) list_push(&h->ready, &c->ready);
}

static void look_later(struct home *h, struct home_half *c)
{
    if (list_is_empty(&c->due)) list_push(&h->due, &c->due);
}

/* The main reactor counts only clients. A connection to a peer roams after its handshake. */
static u32 counts_here(const struct home *h, const struct stream *s)
{
    return (h->roaming & BIT(s->kind)) != 0;
}

/* ---- leaving ---- */

/* Its other half is this reactor's for now: the record hands it over. */
static void settle_at(struct home *h, struct stream *s, u64 socket, u32 reactor, const char *peer,
                      const struct env_proof *proof)
{
    struct crossing *whole = mem_zalloc(sizeof *whole);
    struct home_half *c = &whole->home;
    struct away_half *a = &whole->away;
    size_t limit = s->in.limit ? s->in.limit : WITHOUT_LIMIT;

    c->stream = s;
    c->reactor = reactor;
    c->room = limit > s->in.len
                  ? limit - s->in.len
                  : 1; /* a byte too many: the socket is read as long as it has room */
    snprintf(c->peer, sizeof c->peer, "%s", peer);
    c->proof = *proof;
    c->proof.user = str_copy(proof->user);
    c->proof.units = str_copy(proof->units);
    list_init(&c->ready);
    list_init(&c->due);
    list_push(&h->all, &c->all);
    a->room = c->room;
    a->stream.codec = s->codec;
    list_init(&a->all);
    list_init(&a->due);
    s->impl = c;
    s->is_away = true;
    h->reactors[reactor].connections++;
    bool told = tell(h, c, RECORD_TAKE, socket, str_from(NULL, 0));
    assert(told); /* there was room */
    look_later(h, c);
}

static u32 where_to(struct home *h)
{
    if (h->restless) return 1 + h->next++ % (h->count - 1);
    return h->move.from == 0 && h->move.count ? h->move.to : 0;
}

static void leave(struct home *h, struct stream *s)
{
    u32 to = where_to(h);
    char peer[PEER_NAME_MAX];

    if (!to || !outbox_has_room(&h->out[to])) return;
    if (s->codec && s->in.len) return; /* they would be taken for events */
    h->below->peer_name(h->env, s, peer, sizeof peer);
    struct env_proof proof = h->below->peer_proof ? h->below->peer_proof(h->env, s)
                                                  : (struct env_proof){0};
    u64 socket = h->below->detach(h->env, s);
    if (!socket) return;
    h->reactors[0].connections -= counts_here(h, s);
    if (h->move.count && !h->restless) h->move.count--;
    settle_at(h, s, socket, to, peer,
              &proof); /* borrowed of the session, which is ours until the post leaves */
}

/* ---- coming back ---- */

/* It has spoken, so it is one of those that make the work, and it has its answers. */
static void ask_back(struct home *h, struct home_half *c)
{
    bool stays = !c->stream->roams;
    bool called = !stays && h->move.from == c->reactor && h->move.count;

    if (!called && !stays && !(h->restless && c->visits >= h->restless)) return;
    if (c->is_asked_back || c->is_closing || c->ended || c->is_blocked || c->stream->out.len)
        return;
    if (!tell(h, c, RECORD_RETURN, 0, str_from(NULL, 0))) return;
    c->is_asked_back = true;
    c->visits = 0;
    c->next = called ? h->move.to : 0;
    if (called) h->move.count--;
}

/* Nothing is under way between the two any more. False: later. */
static bool go_on_from(struct home *h, struct home_half *c)
{
    struct stream *s = c->stream;
    u64 socket = c->socket;
    u32 next = c->owes_drained && !c->next ? c->reactor
                                           : c->next; /* what waits there is told of there */

    if (c->is_closing) next = 0;
    if (c->pending || (next && !outbox_has_room(&h->out[next]))) return false;
    c->stream = NULL;
    c->socket = 0;
    c->is_asked_back = false;
    s->impl = NULL;
    s->is_away = false;
    s->unsent = 0;
    h->reactors[c->reactor].connections--;
    if (next) {
        settle_at(h, s, socket, next, c->peer, &c->proof);
        half_of(s)->owes_drained = c->owes_drained;
        return true;
    }
    h->reactors[0].connections += counts_here(h, s);
    if (s->codec) buf_clear(&s->out); /* commands, of a stream that is closing */
    h->below->attach(h->env, socket, s);
    if (c->is_closing) h->below->close(h->env, s, !c->at_once);
    return true;
}

/* ---- to the client ---- */

/* A codec gets its commands even while its socket is blocked, as it does on this reactor. */
static bool send_commands(struct home *h, struct home_half *c)
{
    for (struct buf *out = &c->stream->out; out->len;) {
        str some = str_from(buf_bytes(out), size_min(out->len, RECORD_BYTES_MAX));
        if (!tell(h, c, RECORD_OUT, 0, some)) return false;
        buf_consume(out, some.len);
    }
    return true;
}

/* False: no post is free. */
static bool send_out(struct home *h, struct home_half *c)
{
    struct buf *out = &c->stream->out;

    if (c->stream->codec && !c->is_asked_back && !send_commands(h, c)) return false;
    if (c->is_blocked || c->is_asked_back) { /* an answer goes on here */
        c->owes_drained |= out->len > 0;
        return true;
    }
    if (out->len >= LARGE_BYTES) {
        c->owes_drained = true;
        if (!tell(h, c, RECORD_LARGE, 0, str_from(NULL, 0))) return false;
        c->stream->unsent = out->len;
        c->is_blocked = true;
        c->large_sent++;
        whole_of(c)->large = *out;
        *out = (struct buf){.limit = out->limit};
        return true;
    }
    if (out->len && !tell(h, c, RECORD_OUT, 0, buf_str(out))) {
        c->owes_drained = true;
        return false;
    }
    buf_clear(out);
    if (c->owes_drained && !c->is_closing) owe(h, c, ENV_DRAINED);
    c->owes_drained = false;
    return true;
}

static bool send_close(struct home *h, struct home_half *c)
{
    u8 how = c->at_once ? 2 : 1;

    if (!c->is_closing || c->closes_told >= how || c->is_asked_back) return true;
    if (!c->at_once && (c->is_blocked || c->stream->out.len))
        return true; /* DRAINED goes on here */
    if (!tell(h, c, RECORD_CLOSE, !c->at_once, str_from(NULL, 0))) return false;
    c->closes_told = how;
    return true;
}

/* ---- to the node ---- */

static void take_bytes(struct home *h, struct home_half *c, str bytes)
{
    struct buf *in = &c->stream->in;

    c->received += bytes.len;
    if (c->is_closing) return;
    spare_lend(&h->spare, in);
    spare_lend(&h->spare, &c->stream->out); /* an answer is likely */
    u8 *to = buf_reserve(in, in->data ? bytes.len : size_max(bytes.len, SPARE_BLOCK_BYTES));
    mem_copy(to, bytes.at,
             bytes.len); /* more than the limit, if its owner has lowered that meanwhile */
    buf_extend(in, bytes.len);
    owe(h, c, ENV_RECEIVED);
    c->visits++;
}

/* Whoever has no room left is looked at in every turn, as its owner may raise the limit. */
static bool give_room(struct home *h, struct home_half *c)
{
    const struct buf *in = &c->stream->in;
    size_t limit = in->limit ? in->limit : WITHOUT_LIMIT;
    u64 room = c->received + (limit > in->len ? limit - in->len : 0);

    if (c->ended || c->is_closing || c->is_asked_back) return true;
    bool grows = room > c->room && !c->paused &&
                 (c->room <= c->received || room - c->room >= limit / 2);
    bool is_lowered = room < c->room;
    if (grows || is_lowered) {
        if (!tell(h, c, RECORD_ROOM, room, str_from(NULL, 0))) return false;
        c->room = room;
    }
    return c->room > c->received;
}

static void take_record(struct home *h, const struct record *r, u32 from)
{
    struct home_half *c = r->of ? &r->of->home : NULL;

    if (!c) {
        assert(r->kind == RECORD_BUSY || r->kind == RECORD_CALL);
        if (r->kind == RECORD_BUSY) h->reactors[from].busy_us = r->value;
        return;
    }
    look_later(h, c);
    switch (r->kind) {
    case RECORD_IN: take_bytes(h, c, record_str(r)); break;
    case RECORD_ENDED:
        c->ended = true;
        if (!c->is_closing) owe(h, c, ENV_ENDED);
        break;
    case RECORD_BLOCKED:
        c->is_blocked = c->owes_drained = true;
        c->has_asked = false;
        c->stream->unsent = r->value;
        break;
    case RECORD_DRAINED:
        if (r->value != c->large_sent) break; /* that one follows */
        c->is_blocked = c->has_asked = false;
        c->stream->unsent = 0;
        break; /* what waits is sent when the turn ends */
    case RECORD_CLOSED:
        c->result = (err)r->value;
        owe(h, c, ENV_CLOSED);
        break;
    default:
        assert(r->kind == RECORD_SOCKET);
        c->socket = r->value;
        if (!c->socket) c->is_asked_back = false;
    }
}

static void take_post(struct home *h, struct post *p)
{
    const struct record *r;
    u32 at = 0;

    if (!p) return; /* a post is free again: the end of the turn uses it */
    while ((r = record_next(p, &at))) take_record(h, r, p->from);
    h->below->post_back(h->env, p);
}

static bool next_of_ready(struct home *h, struct env_event *out)
{
    struct list *at = list_first(&h->ready);

    if (!at) return false;
    struct home_half *c = CONTAINER_OF(at, struct home_half, ready);
    enum env_event_kind kind = (enum env_event_kind)__builtin_ctz(c->pending);
    c->pending &= ~BIT(kind);
    if (!c->pending) list_remove(at);
    *out = (struct env_event){.kind = kind, .stream = c->stream};
    if (kind == ENV_CLOSED) {
        out->result = c->result;
        c->stream->impl = NULL;
        c->stream->is_away = false;
        c->stream = NULL;
        h->reactors[c->reactor].connections--;
        look_later(h, c);
    }
    return true;
}

/* In turn with what the env has, as thousands of clients elsewhere may never pause. */
static bool next_event(struct env *env, struct env_event *out)
{
    struct home *h = home_of(env);

    h->looks_below = !h->looks_below;
    if (!h->looks_below && next_of_ready(h, out)) return true;
    while (h->below->next_event(env, out)) {
        if (out->kind == ENV_CLOSED) h->reactors[0].connections -= counts_here(h, out->stream);
        if (out->kind != ENV_POSTED) return true;
        take_post(h, out->post);
        if (next_of_ready(h, out)) return true;
    }
    return next_of_ready(h, out);
}

/* ---- guests of the others ---- */

static bool tell_reactor(struct home *h, u32 reactor, enum record_kind kind, const void *what)
{
    return outbox_put(&h->out[reactor], kind, NULL, (u64)(uintptr_t)what, str_from(NULL, 0));
}

static bool invite(struct env *env, u32 reactor, struct guest *g)
{
    struct home *h = home_of(env);

    assert(!h->guests[reactor]);
    if (!tell_reactor(h, reactor, RECORD_GUEST, g)) return false;
    h->guests[reactor] = g;
    return true;
}

static bool call(struct env *env, u32 reactor)
{
    return tell_reactor(home_of(env), reactor, RECORD_CALL, NULL);
}

static void hold(struct env *env, u32 reactor, bool on)
{
    struct home *h = home_of(env);

    if (h->is_held[reactor] == on) return;
    h->is_held[reactor] = on;
    if (h->below->hold) h->below->hold(env, reactor, on);
    if (on)
        key_demand(&h->guests[reactor]->key);
    else
        key_give(&h->guests[reactor]->key);
}

void home_keep_guests(struct home *h) { h->ops.invite = NULL; }

void home_let_go(struct home *h)
{
    for (u32 i = 1; i < h->count; i++)
        if (h->is_held[i]) hold(h->env, i, false);
}

/* ---- the end of a turn ---- */

static bool forget(struct home *h, struct home_half *c)
{
    if (!tell(h, c, RECORD_FORGET, 0, str_from(NULL, 0))) return false;
    list_remove(&c->all);
    list_remove(&c->due); /* from here on it is the other side's */
    str_free(&c->proof.user);
    str_free(&c->proof.units);
    return true;
}

static void look_at(struct home *h, struct home_half *c)
{
    bool done = true;

    if (c->socket && !go_on_from(h, c)) return;
    if (!c->stream) {
        if (!c->is_asked_back) forget(h, c); /* else an answer comes */
        return;
    }
    done &= send_out(h, c);
    done &= send_close(h, c);
    done &= give_room(h, c);
    ask_back(h, c);
    spare_return(&h->spare, &c->stream->in);
    spare_return(&h->spare, &c->stream->out);
    if (done) list_remove(&c->due);
}

/* Thousandths of a processor that had nothing to do since the last look. */
static u32 idle_since(struct home *h, nanos took)
{
    u64 before = h->idle_before, now = h->idle_before = h->below->idle_us(h->env);

    if (!now) return IDLE_UNKNOWN;
    return now > before ? (u32)u64_min((now - before) * 1000000 / took, IDLE_UNKNOWN) : 0;
}

static void look_at_loads(struct home *h)
{
    nanos now = h->below->mono(h->env), took = now - h->looked_at;

    if (took < BALANCE_EVERY) return;
    h->looked_at = now;
    h->reactors[0].busy_us = h->below->busy_us(h->env);
    for (u32 i = 0; i < h->count; i++) {
        struct env_reactor *r = &h->reactors[i];
        r->busy = (u32)u64_min((r->busy_us - h->busy_before[i]) * 1000000 / took, 1000);
        h->busy_before[i] = r->busy_us;
    }
    if (h->restless) return;
    u32 idle = idle_since(h, took);
    h->reactors[0].room = balance_room(h->reactors, h->count, idle);
    h->move = balance_choose(h->reactors, h->count, idle);
}

/* The last call of a turn (env.h): what it had to say leaves. */
static void wake_at(struct env *env, nanos at)
{
    struct home *h = home_of(env);

    LIST_EACH_SAFE(link, &h->due) look_at(h, CONTAINER_OF(link, struct home_half, due));
    for (u32 i = 1; i < h->count; i++) outbox_send(&h->out[i]);
    home_let_go(h);
    look_at_loads(h);
    h->below->wake_at(env, list_is_empty(&h->ready) ? at : 0);
}

/* ---- the node's calls ---- */

static void accept_stream(struct env *env, void *pending, struct stream *s)
{
    struct home *h = home_of(env);

    h->reactors[0].connections += s->roams;
    if (s->roams) h->roaming |= BIT(s->kind);
    h->below->accept(env, pending, s);
}

/* Its owner takes who reads a large answer slowly for one who reads nothing if `unsent` stays. */
static void ask_what_is_unsent(struct home *h, struct home_half *c)
{
    if (c->has_asked || !c->is_blocked || c->is_asked_back) return;
    c->has_asked = tell(h, c, RECORD_ASK, 0, str_from(NULL, 0));
}

static void flush(struct env *env, struct stream *s)
{
    struct home *h = home_of(env);

    if (s->is_away) {
        ask_what_is_unsent(h, half_of(s));
        send_out(h, half_of(s));
        look_later(h, half_of(s));
        return;
    }
    h->below->flush(env, s);
    if (s->roams && s->impl) leave(h, s);
}

static void pause_reading(struct env *env, struct stream *s, bool paused)
{
    struct home *h = home_of(env);

    if (!s->is_away) {
        h->below->pause(env, s, paused);
        return;
    }
    half_of(s)->paused = paused;
    look_later(h, half_of(s));
}

static void close_stream(struct env *env, struct stream *s, bool flush_first)
{
    struct home *h = home_of(env);

    if (!s->is_away) {
        h->below->close(env, s, flush_first);
        return;
    }
    struct home_half *c = half_of(s);
    c->pending &= BIT(ENV_CLOSED); /* what came before is not wanted any more */
    if (!c->pending) list_remove(&c->ready);
    c->is_closing = true;
    if (!flush_first) {
        c->at_once = true;
        buf_clear(&s->out);
    }
    look_later(h, c);
}

static void peer_name(struct env *env, struct stream *s, char *out, size_t size)
{
    if (s->is_away)
        snprintf(out, size, "%s", half_of(s)->peer);
    else
        home_of(env)->below->peer_name(env, s, out, size);
}

static struct env_proof peer_proof(struct env *env, struct stream *s)
{
    return s->is_away ? half_of(s)->proof : home_of(env)->below->peer_proof(env, s);
}

static u32 see_reactors(struct env *env, struct env_reactor *out, u32 max)
{
    const struct home *h = home_of(env);

    for (u32 i = 0; i < h->count && i < max; i++) out[i] = h->reactors[i];
    return h->count;
}

/* ---- */

struct home *home_new(struct env *env, u32 reactors, u32 restless)
{
    struct home *h = mem_zalloc(sizeof *h);

    assert(reactors > 1 && reactors <= REACTORS_MAX);
    *h = (struct home){
        .env = env, .below = env->ops, .ops = *env->ops, .count = reactors, .restless = restless};
    for (u32 i = 1; i < reactors; i++)
        h->out[i] = (struct outbox){.env = env, .ops = env->ops, .to = i};
    list_init(&h->all);
    list_init(&h->ready);
    list_init(&h->due);
    h->ops.next_event = next_event;
    h->ops.wake_at = wake_at;
    h->ops.accept = accept_stream;
    h->ops.flush = flush;
    h->ops.pause = pause_reading;
    h->ops.close = close_stream;
    h->ops.peer_name = peer_name;
    if (h->below->peer_proof) h->ops.peer_proof = peer_proof;
    h->ops.reactors = see_reactors;
    h->ops.invite = invite;
    h->ops.call = call;
    h->ops.hold = hold;
    env->restless = restless;
    h->looked_at = env_mono(env);
    env->ops = &h->ops;
    return h;
}

void home_free(struct home *h)
{
    if (!h) return;
    h->env->ops = h->below;
    LIST_EACH_SAFE(link, &h->all)
    {
        struct crossing *c = whole_of(CONTAINER_OF(link, struct home_half, all));
        list_remove(link);
        str_free(&c->home.proof.user);
        str_free(&c->home.proof.units);
        if (list_is_empty(&c->away.all)) mem_free(c); /* the other side has not heard of it */
    }
    spare_done(&h->spare);
    mem_free(h);
}
