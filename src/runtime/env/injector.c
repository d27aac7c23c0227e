/* Network and disk faults postpone a call or an event, and copy no bytes: these wait in the
 * stream's own buffers, under the limits of the stream's owner. */
#include "runtime/env/injector.h"

#include "base/assert.h"
#include "runtime/env/real.h"

#include <stdatomic.h>
#include <time.h>

enum held_kind { HELD_FLUSH, HELD_RECEIVED, HELD_WRITE };

/* At most two for each peer stream, and one for each write in flight. */
struct held {
    enum held_kind kind;
    void *subject; /* a stream or a disk_op */
    nanos due;
};

struct injector {
    struct env *env;
    const struct env_ops *below;
    struct env_ops ops;
    u32 peer_kinds;

    enum { FAULT_IS_OVER, FAULT_IS_DUE, FAULT_IS_ACTIVE } state;
    struct chaos_fault fault;
    struct held *held; /* the earliest first */
    u32 held_count, held_cap;

    /* Jobs read the clock too, when they log. */
    _Atomic i64 skew_us;
    _Atomic u64 effects;
};

const char *chaos_kind_name(enum chaos_kind kind)
{
    static const char *const names[CHAOS_KINDS] = {"crash", "pause", "partition",
                                                   "delay", "clock", "slow-disk"};

    assert(kind < CHAOS_KINDS);
    return names[kind];
}

bool chaos_kind_parse(str name, enum chaos_kind *out)
{
    for (enum chaos_kind kind = 0; kind < CHAOS_KINDS; kind++) {
        if (!str_is_word(name, chaos_kind_name(kind))) continue;
        *out = kind;
        return true;
    }
    return false;
}

static struct injector *injector_of(struct env *env) { return real_of(env)->injector; }

static bool is_active(const struct injector *i, enum chaos_kind kind)
{
    return i->state == FAULT_IS_ACTIVE && i->fault.kind == kind;
}

/* ---- Postponed calls and events ---- */

static bool affects_stream(const struct injector *i, const struct stream *s)
{
    return (is_active(i, CHAOS_PARTITION) || is_active(i, CHAOS_DELAY)) && s->impl &&
           s->kind < 32 && i->peer_kinds & BIT(s->kind);
}

static void hold(struct injector *i, enum held_kind kind, void *subject)
{
    nanos due = i->fault.until;

    i->effects++;
    for (u32 at = 0; at < i->held_count; at++)
        if (i->held[at].kind == kind && i->held[at].subject == subject) return;
    if (i->fault.kind != CHAOS_PARTITION)
        due = u64_min(due, env_mono(i->env) + (nanos)i->fault.amount_ms * NANOS_MS);
    i->held = mem_grow(i->held, i->held_count, &i->held_cap, sizeof *i->held);
    i->held[i->held_count++] = (struct held){kind, subject, due};
}

static void forget_stream(struct injector *i, const struct stream *s)
{
    for (u32 at = i->held_count; at-- > 0;)
        if (i->held[at].subject == s) mem_remove(i->held, at, &i->held_count, sizeof *i->held);
}

/* Makes the calls that are due. True: an event is due. */
static bool release_due(struct injector *i, struct env_event *out)
{
    while (i->held_count && i->held[0].due <= env_mono(i->env)) {
        struct held h = i->held[0];
        mem_remove(i->held, 0, &i->held_count, sizeof *i->held);
        switch (h.kind) {
        case HELD_FLUSH: i->below->flush(i->env, h.subject); break;
        case HELD_WRITE: i->below->disk_submit(i->env, h.subject); break;
        case HELD_RECEIVED:
            *out = (struct env_event){.kind = ENV_RECEIVED, .stream = h.subject};
            return true;
        }
    }
    return false;
}

/* True: the node does not get the event now. */
static bool intercept(struct injector *i, const struct env_event *ev)
{
    if (ev->kind == ENV_CLOSED) forget_stream(i, ev->stream);
    if (ev->kind == ENV_DATAGRAMS && is_active(i, CHAOS_PARTITION)) {
        buf_clear(&ev->datagrams->in);
        return true;
    }
    if (ev->kind != ENV_RECEIVED || !affects_stream(i, ev->stream)) return false;
    hold(i, HELD_RECEIVED, ev->stream);
    return true;
}

/* ---- The replaced operations ---- */

static bool next_event(struct env *env, struct env_event *out)
{
    struct injector *i = injector_of(env);

    if (i->state == FAULT_IS_ACTIVE && env_mono(env) >= i->fault.until) injector_end(i);
    if (release_due(i, out)) return true;
    while (i->below->next_event(env, out))
        if (!intercept(i, out)) return true;
    return false;
}

static void wake_at(struct env *env, nanos at)
{
    struct injector *i = injector_of(env);

    if (i->state != FAULT_IS_OVER) at = u64_min(at, i->fault.until);
    if (i->held_count) at = u64_min(at, i->held[0].due);
    i->below->wake_at(env, at);
}

static void flush(struct env *env, struct stream *s)
{
    struct injector *i = injector_of(env);

    if (affects_stream(i, s))
        hold(i, HELD_FLUSH, s);
    else
        i->below->flush(env, s);
}

static void close_stream(struct env *env, struct stream *s, bool flush_first)
{
    struct injector *i = injector_of(env);

    forget_stream(i, s);
    i->below->close(env, s, flush_first);
}

static void datagram_send(struct env *env, struct datagrams *d, const char *host, u16 port,
                          str bytes)
{
    struct injector *i = injector_of(env);

    if (!is_active(i, CHAOS_PARTITION)) i->below->datagram_send(env, d, host, port, bytes);
}

static void submit_write(struct env *env, struct disk_op *op)
{
    struct injector *i = injector_of(env);

    if (is_active(i, CHAOS_SLOW_DISK))
        hold(i, HELD_WRITE, op);
    else
        i->below->disk_submit(env, op);
}

static u64 wall_us(struct env *env)
{
    struct injector *i = injector_of(env);
    i64 skew_us = i->skew_us;

    if (skew_us) i->effects++;
    return i->below->wall_us(env) + (u64)skew_us;
}

/* ---- Faults ---- */

void injector_begin(struct injector *i, const struct chaos_fault *fault)
{
    injector_end(i);
    i->fault = *fault;
    i->state = FAULT_IS_DUE;
}

void injector_end(struct injector *i)
{
    i->state = FAULT_IS_OVER;
    i->skew_us = 0;
    for (u32 at = 0; at < i->held_count; at++) i->held[at].due = 0;
}

/* A signal that reaches this thread, such as SIGTERM, ends the pause early. */
static void sleep_until(nanos at)
{
    struct timespec t = {.tv_sec = (time_t)(at / NANOS_SEC), .tv_nsec = (long)(at % NANOS_SEC)};

    (void)clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &t, NULL);
}

nanos injector_after_turn(struct injector *i)
{
    if (i->state != FAULT_IS_DUE) return 0;
    i->state = FAULT_IS_ACTIVE;
    if (i->fault.kind == CHAOS_CLOCK) i->skew_us = i->fault.amount_ms * 1000;
    if (i->fault.kind == CHAOS_PAUSE) {
        sleep_until(i->fault.until);
        i->effects++;
    }
    return i->fault.kind == CHAOS_CRASH ? i->fault.until : 0;
}

u64 injector_effects(const struct injector *i) { return i->effects; }

struct injector *injector_new(struct env *env, u32 peer_kinds)
{
    struct injector *i = mem_zalloc(sizeof *i);

    i->env = env;
    i->below = env->ops;
    i->peer_kinds = peer_kinds;
    i->ops = *env->ops;
    i->ops.next_event = next_event;
    i->ops.wake_at = wake_at;
    i->ops.flush = flush;
    i->ops.close = close_stream;
    i->ops.datagram_send = datagram_send;
    i->ops.disk_submit = submit_write;
    i->ops.wall_us = wall_us;
    real_of(env)->injector = i;
    env->ops = &i->ops;
    return i;
}

void injector_free(struct injector *i)
{
    if (!i) return;
    assert(i->env->ops == &i->ops);
    i->env->ops = i->below;
    real_of(i->env)->injector = NULL;
    mem_free(i->held);
    mem_free(i);
}
