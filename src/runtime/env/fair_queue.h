/* Start-time fair queueing among owners (Goyal, Vin and Cheng 1996), for any kind of cost.
 *
 * Each owner has a lane of items, oldest first. A lane's virtual time is its cost so far divided by
 * its weight, and the lane with the least goes next. A lane that was idle returns at most one
 * quantum behind the queue's clock, so idleness earns little. A high owner's lane may return
 * FAIR_HIGH_QUANTA behind: that owner goes first for as long as it stays within its share. */
#pragma once

#include "base/list.h"

#define FAIR_HIGH_QUANTA 10u

struct owner;

struct fair_lane {
    struct owner *owner;
    struct fair_queue *queue;
    struct list items;
    u64 time;
    u32 place,
        weight; /* while it has items: in the heap, and as counted in the queue's `weights` */
};

struct fair_item { /* embedded. Zero: not queued. A queued item holds its owner */
    struct list link;
    struct fair_lane *lane;
};

struct fair_queue {          /* zero is empty */
    struct fair_lane **heap; /* the lanes that have items */
    u32 count, cap;
    u64 weights;
};

/* A clock starts here, and never goes back. Several queues may share one. */
#define FAIR_CLOCK_START ((u64)1 << 40)

/* The scale leaves room for 36 years of nanoseconds at weight 1. */
static inline u64 fair_time_of(u64 cost, u64 weight) { return cost * 16 / weight + 1; }
/* The least virtual time with which this owner may return. */
u64 fair_time_min(const struct owner *o, u64 clock, u64 quantum);

void fair_queue_done(struct fair_queue *q);
void fair_lane_init(struct fair_lane *lane, struct fair_queue *q, struct owner *o);
void fair_lane_advance(struct fair_lane *lane, u64 time); /* ignores an earlier time */
void fair_lane_push(struct fair_lane *lane, struct fair_item *item);
void fair_item_remove(struct fair_item *item); /* accepts one that is not queued */

static inline struct fair_item *fair_queue_first(const struct fair_queue *q)
{
    return q->count ? CONTAINER_OF(q->heap[0]->items.next, struct fair_item, link) : NULL;
}
