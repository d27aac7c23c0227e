/* See program_order.h. */
#include "server/engine/replica_set/program_order.h"

#include "base/mem.h"

/* Admission control has not seen requests that wait here, so a backlog is released in a sliding window. */
#define BACKLOG_WINDOW 256

static bool must_wait(const struct turn *t)
{
    return (t->looks && t->order->changes) || (t->changes && t->order->looks);
}

static void count(const struct turn *t)
{
    t->order->looks += t->looks;
    t->order->changes += t->changes;
}

bool turn_begin(struct turn *t)
{
    struct gateway_order *o = t->order;

    if (!o) return true;
    if (!o->queues) {
        o->queues = mem_zalloc(sizeof *o->queues);
        list_init(&o->queues->held);
        list_init(&o->queues->queued);
    }
    struct order_queues *q = o->queues;
    if (!list_is_empty(&q->held) || q->queued_count >= BACKLOG_WINDOW || must_wait(t)) {
        list_push(&q->held, &t->link);
        t->is_held = true;
    } else {
        count(t);
    }
    return !t->is_held;
}

static void release(struct turn *t)
{
    list_remove(&t->link);
    t->is_held = false;
}

void turn_end(struct turn *t)
{
    struct gateway_order *o = t->order;

    if (o && t->is_held) {
        release(t);
    } else if (o) {
        o->looks -= t->looks;
        o->changes -= t->changes;
    }
    if (o && !o->looks && !o->changes && list_is_empty(&o->queues->held)) {
        mem_free(o->queues);
        o->queues = NULL;
    }
    t->order = NULL;
}

struct turn *turn_next(struct gateway_order *o)
{
    if (!o || !o->queues || list_is_empty(&o->queues->held)) return NULL;
    struct turn *t = CONTAINER_OF(list_first(&o->queues->held), struct turn, link);
    if (must_wait(t) || o->looks + o->changes >= BACKLOG_WINDOW) return NULL;
    release(t);
    count(t);
    return t;
}
