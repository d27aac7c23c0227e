/* See transfer.h. */
#include "server/objects/transfer.h"

#include "runtime/env/owners.h"
#include "server/admission/room.h"
#include "server/objects/objects_internal.h"

#define FIRST_WAIT_MAX (10 * NANOS_SEC)
#define TURN_TIME      NANOS_SEC
#define AMPLE_DIVISOR  32 /* parked memory is ample below its limit divided by this */

struct waiter {
    struct list link;
    struct coroutine *co;
};

void objects_memory_used(const struct objects *o, u64 used[MEMORY_KINDS])
{
    used[MEMORY_TRANSFERS] = o->memory.granted;
    used[MEMORY_PARKED] = o->memory.parked;
    used[MEMORY_FRAGMENTS] = o->serving_bytes;
}

void objects_limit_memory(struct objects *o, const u64 limit[MEMORY_KINDS])
{
    mem_copy(o->memory.limit, limit, sizeof o->memory.limit);
}

static void count(struct transfer *t, size_t granted, size_t parked)
{
    struct objects *o = objects_of(t->co);
    struct list *first = list_first(&o->memory.waiting);

    o->memory.granted += granted - t->granted_bytes;
    o->memory.parked += parked - t->parked_bytes;
    t->owner->transfer_bytes += granted - t->granted_bytes;
    t->owner->parked_bytes += parked - t->parked_bytes;
    t->granted_bytes = granted;
    t->parked_bytes = parked;
    t->granted_at = coroutine_now(t->co);
    if (first) coroutine_wake(CONTAINER_OF(first, struct waiter, link)->co);
}

/* A single grant may exceed the limit. */
static bool fits(const struct objects *o, size_t bytes)
{
    return !o->memory.granted || o->memory.granted + bytes <= o->memory.limit[MEMORY_TRANSFERS];
}

static bool await_grant(struct transfer *t, size_t bytes, nanos until)
{
    struct objects *o = objects_of(t->co);
    struct waiter waiter = {.co = t->co};
    bool is_granted;

    assert(!t->granted_bytes);
    list_push(&o->memory.waiting, &waiter.link);
    do {
        is_granted = list_first(&o->memory.waiting) == &waiter.link && fits(o, bytes);
    } while (!is_granted && coroutine_wait(t->co, until));
    list_remove(&waiter.link);
    count(t, is_granted ? bytes : 0, 0);
    return is_granted;
}

/* One bucket leaves a part of the limit to the others, as in server/admission/room.h. */
static bool could_park(const struct transfer *t)
{
    const struct objects *o = objects_of(t->co);
    u64 limit = o->memory.limit[MEMORY_PARKED] / (t->is_anonymous ? 2 : 1);

    return !room_is_over(t->owner->parked_bytes, o->memory.parked, limit);
}

bool transfer_admit(struct transfer *t, size_t bytes)
{
    t->owner = owner_hold(objects_of(t->co)->self->env, t->bucket);
    if (await_grant(t, bytes, coroutine_now(t->co) + FIRST_WAIT_MAX) && could_park(t)) return true;
    transfer_end(t);
    objects_of(t->co)->counters.memory_refusals++;
    return false;
}

void transfer_park(struct transfer *t, size_t held_bytes) { count(t, 0, held_bytes); }

bool transfer_resume(struct transfer *t, size_t bytes)
{
    return await_grant(t, bytes, NANOS_NEVER);
}

void transfer_end(struct transfer *t)
{
    if (!t->owner) return;
    count(t, 0, 0);
    owner_release(t->owner);
    t->owner = NULL;
}

bool transfer_may_hold_more(const struct transfer *t)
{
    if (!t->granted_bytes) return false;
    const struct objects *o = objects_of(t->co);
    return o->memory.parked < o->memory.limit[MEMORY_PARKED] / AMPLE_DIVISOR;
}

bool transfer_has_waiters(const struct transfer *t)
{
    return !list_is_empty(&objects_of(t->co)->memory.waiting);
}

bool transfer_should_yield(const struct transfer *t)
{
    return t->granted_bytes && transfer_has_waiters(t) &&
           coroutine_now(t->co) >= t->granted_at + TURN_TIME;
}
