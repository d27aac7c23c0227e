/* See away.h. Events and records only mark what there is to do; connections that are marked are looked at once a turn. What finds no
 * post stays marked until one is free. */
#include "runtime/reactor/away.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/codec.h"
#include "runtime/env/spare.h"
#include "runtime/reactor/crossing.h"

#define BUSY_TOLD_EVERY (50 * NANOS_MS)
#define EVENTS_PER_TURN 4096

struct away {
    struct env *env;
    struct outbox home;
    struct list all, due;
    nanos busy_told_at;
    struct guest *guest;       /* NULL: there is none */
    bool owes_call;            /* of home, for it */
    bool codec_has_more;       /* in this turn */
    struct spare_blocks spare; /* for commands and events */
};

static struct crossing *whole_of(struct away_half *c)
{
    return CONTAINER_OF(c, struct crossing, away);
}

static bool tell(struct away *a, struct away_half *c, enum record_kind kind, u64 value, str bytes)
{
    return outbox_put(&a->home, kind, whole_of(c), value, bytes);
}

static bool tell_word(struct away *a, struct away_half *c, enum record_kind kind, u64 value)
{
    return tell(a, c, kind, value, str_from(NULL, 0));
}

/* A codec stands between the socket and home, if the stream has one. */
static struct buf *from_home(struct away_half *c)
{
    return c->stream.codec ? &c->commands : &c->stream.out;
}

static struct buf *to_home(struct away_half *c)
{
    return c->stream.codec ? &c->events : &c->stream.in;
}

/* ---- what home says ---- */

static void begin(struct away *a, struct away_half *c, u64 socket)
{
    list_push(&a->all, &c->all);
    c->stream.owner = c;
    buf_init(&c->stream.in, c->stream.codec ? SPARE_BLOCK_BYTES : c->room);
    buf_init(&c->stream.out, 0);
    a->env->ops->attach(a->env, socket, &c->stream);
}

static void free_crossing(struct away_half *c)
{
    list_remove(&c->all);
    list_remove(&c->due);
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    buf_done(&c->commands);
    buf_done(&c->events);
    buf_done(&whole_of(c)->large);
    mem_free(whole_of(c));
}

static void take_large(struct away_half *c)
{
    struct buf *large = &whole_of(c)->large, *out = &c->stream.out;

    c->owes_drained = true;
    c->large_taken++;
    if (out->len) {
        buf_append_str(out, buf_str(large));
        buf_done(large);
    } else {
        buf_done(out);
        *out = *large;
        *large = (struct buf){0};
    }
}

static void take_output(struct away *a, struct away_half *c, str bytes)
{
    if (c->has_closed) return;
    if (c->stream.codec) spare_borrow(&a->spare, &c->commands);
    buf_append_str(from_home(c), bytes);
}

static void take_close(struct away *a, struct away_half *c, bool flush_first)
{
    c->is_deaf = true;
    buf_clear(&c->stream.in);
    if (c->has_closed) return;
    if (c->stream.codec) c->stream.codec->stop(c->stream.codec);
    env_close(a->env, &c->stream, flush_first);
}

static void take_record(struct away *a, const struct record *r)
{
    if (!r->of) {
        assert(r->kind == RECORD_GUEST || r->kind == RECORD_CALL);
        if (r->kind == RECORD_GUEST) a->guest = (struct guest *)(uintptr_t)r->value;
        return;
    }
    struct away_half *c = &r->of->away;

    if (r->kind == RECORD_FORGET) {
        free_crossing(c);
        return;
    }
    if (list_is_empty(&c->due)) list_push(&a->due, &c->due);
    switch (r->kind) {
    case RECORD_TAKE: begin(a, c, r->value); break;
    case RECORD_OUT: take_output(a, c, record_str(r)); break;
    case RECORD_LARGE: take_large(c); break;
    case RECORD_ASK: c->is_asked = true; break;
    case RECORD_ROOM: /* a lower value cannot take back what has been read */
        c->room = u64_max(r->value, c->sent + (c->stream.codec ? 0 : c->stream.in.len));
        break;
    case RECORD_CLOSE: take_close(a, c, r->value); break;
    default: assert(r->kind == RECORD_RETURN); c->is_asked_back = true;
    }
}

/* ---- what it hears ---- */

/* The socket is read no further than home has room for. */
static void limit_reading(struct away *a, struct away_half *c)
{
    bool full = c->sent == c->room;

    assert(c->sent + c->stream.in.len <= c->room);
    c->stream.in.limit = full ? 1 : c->room - c->sent;
    if (full != c->is_paused && !c->has_closed) a->env->ops->pause(a->env, &c->stream, full);
    c->is_paused = full;
}

static bool send_home(struct away *a, struct away_half *c)
{
    struct buf *in = to_home(c);
    bool told = true;

    if (c->is_deaf) buf_clear(in);
    while (in->len && c->sent < c->room && told) {
        size_t bytes = size_min(size_min(in->len, c->room - c->sent), RECORD_BYTES_MAX);
        str some = str_from(buf_bytes(in), bytes);
        told = tell(a, c, RECORD_IN, 0, some);
        if (!told) break;
        buf_consume(in, some.len);
        c->sent += some.len;
    }
    if (c->stream.codec)
        spare_return(&a->spare, in); /* the codec reads no further while events wait */
    else
        limit_reading(a, c);
    return told;
}

/* What the kernel does not take is told once, or when home asks, and once that it has taken it. */
static bool send_out(struct away *a, struct away_half *c)
{
    if (c->has_closed) return true;
    env_flush(a->env, &c->stream);
    size_t left = c->stream.out.len + c->stream.unsent;
    if (left && (!c->owes_drained || c->is_asked)) {
        if (!tell_word(a, c, RECORD_BLOCKED, left)) return false;
        c->owes_drained = true;
        c->is_asked = false;
    } else if (!left && c->owes_drained) {
        if (!tell_word(a, c, RECORD_DRAINED, c->large_taken)) return false;
        c->owes_drained = c->is_asked = false;
    }
    return true;
}

static bool send_end(struct away *a, struct away_half *c)
{
    if (c->has_ended && !c->end_told && !c->is_deaf) {
        if (!tell_word(a, c, RECORD_ENDED, 0)) return false;
        c->end_told = true;
    }
    if (c->has_closed && !c->close_told) {
        if (!tell_word(a, c, RECORD_CLOSED, c->result)) return false;
        c->close_told = true;
    }
    return true;
}

static bool answer_return(struct away *a, struct away_half *c, bool is_decoded)
{
    bool quiet = is_decoded && !c->has_ended && !c->has_closed && !c->is_deaf && !c->owes_drained;

    if (!c->is_asked_back) return true;
    if (!c->has_answer) c->socket = quiet ? a->env->ops->detach(a->env, &c->stream) : 0;
    c->has_answer = true;
    if (!tell_word(a, c, RECORD_SOCKET, c->socket)) return false;
    c->is_asked_back = c->has_answer = false;
    return true;
}

/* True: the codec has more to do. The owner may free the codec of a closed stream at any time. */
static bool run_codec(struct away *a, struct away_half *c)
{
    struct codec *codec = c->stream.codec;

    if (!codec || c->has_closed || c->is_deaf) return false;
    spare_borrow(&a->spare, &c->events);
    bool has_more = codec->run(codec, &c->stream, &c->commands, &c->events);
    spare_return(&a->spare, &c->commands);
    return has_more;
}

/* False: the connection stays marked. */
static bool look_at(struct away *a, struct away_half *c)
{
    if (!c->stream.impl && !c->has_closed)
        return !c->is_asked_back || answer_return(a, c, true); /* it went back */
    bool has_more = run_codec(a, c);
    if (!send_home(a, c) || !send_out(a, c) || !send_end(a, c) ||
        !answer_return(a, c, (!has_more && !c->events.len) || MUTANT(socket_returns_before_events)))
        return false;
    if (!has_more || c->events.len || c->owes_drained) return true; /* an event will mark it */
    a->codec_has_more = true;
    return false;
}

/* ---- the turn ---- */

static void take_event(struct away *a, const struct env_event *ev)
{
    const struct record *r;
    u32 at = 0;

    if (ev->kind == ENV_POSTED) {
        if (!ev->post) return; /* one is free again: the end of the turn uses it */
        while ((r = record_next(ev->post, &at))) take_record(a, r);
        a->env->ops->post_back(a->env, ev->post);
        return;
    }
    struct away_half *c = ev->stream->owner;
    if (list_is_empty(&c->due)) list_push(&a->due, &c->due);
    if (ev->kind == ENV_ENDED) c->has_ended = true;
    if (ev->kind != ENV_CLOSED) return;
    c->has_closed = true;
    c->result = ev->result;
}

static void tell_busy(struct away *a)
{
    nanos now = env_mono(a->env);

    if (now < a->busy_told_at + BUSY_TOLD_EVERY) return;
    if (outbox_put(&a->home, RECORD_BUSY, NULL, a->env->ops->busy_us(a->env), str_from(NULL, 0)))
        a->busy_told_at = now;
}

/* True: again at once. */
static bool run_guest(struct away *a)
{
    struct guest *g = a->guest;

    if (LIKELY(!g)) return false;
    if (!key_take(&g->key)) return true;
    u32 wants = g->turn(g, a->env);
    key_give(&g->key);
    a->owes_call |= (wants & GUEST_CALLS) != 0;
    if (a->owes_call && outbox_put(&a->home, RECORD_CALL, NULL, 0, str_from(NULL, 0)))
        a->owes_call = false;
    return wants & GUEST_AGAIN;
}

bool away_turn(void *away)
{
    struct away *a = away;
    struct env_event ev;
    u32 taken = 0;

    while (taken < EVENTS_PER_TURN && env_next_event(a->env, &ev)) {
        take_event(a, &ev);
        taken++;
    }
    bool more = run_guest(a);
    a->codec_has_more = false;
    LIST_EACH_SAFE(link, &a->due)
    {
        if (look_at(a, CONTAINER_OF(link, struct away_half, due))) list_remove(link);
    }
    tell_busy(a);
    outbox_send(&a->home);
    return more || a->codec_has_more || taken == EVENTS_PER_TURN;
}

struct away *away_new(struct env *env)
{
    struct away *a = mem_zalloc(sizeof *a);

    a->env = env;
    a->home = (struct outbox){.env = env, .ops = env->ops, .to = 0};
    list_init(&a->all);
    list_init(&a->due);
    return a;
}

void away_free(struct away *a)
{
    if (!a) return;
    LIST_EACH_SAFE(link, &a->all) free_crossing(CONTAINER_OF(link, struct away_half, all));
    spare_done(&a->spare);
    mem_free(a);
}
