/* See fair_queue.h. */
#include "runtime/env/fair_queue.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"

u64 fair_time_min(const struct owner *o, u64 clock, u64 quantum)
{
    if (o->is_high && !MUTANT(high_priority_ignored)) quantum *= FAIR_HIGH_QUANTA;
    return clock - fair_time_of(quantum, OWNER_WEIGHT_DEFAULT);
}

void fair_queue_done(struct fair_queue *q)
{
    assert(!q->count);
    mem_free((void *)q->heap);
}

void fair_lane_init(struct fair_lane *lane, struct fair_queue *q, struct owner *o)
{
    *lane = (struct fair_lane){.owner = o, .queue = q};
    list_init(&lane->items);
}

static void put_at(struct fair_queue *q, u32 place, struct fair_lane *lane)
{
    q->heap[place] = lane;
    lane->place = place;
}

static void sift(struct fair_queue *q, u32 at, struct fair_lane *lane)
{
    for (; at && q->heap[(at - 1) / 2]->time > lane->time; at = (at - 1) / 2)
        put_at(q, at, q->heap[(at - 1) / 2]);
    for (u32 child; (child = 2 * at + 1) < q->count; at = child) {
        if (child + 1 < q->count && q->heap[child + 1]->time < q->heap[child]->time) child++;
        if (q->heap[child]->time > lane->time) break;
        put_at(q, at, q->heap[child]);
    }
    put_at(q, at, lane);
}

void fair_lane_advance(struct fair_lane *lane, u64 time)
{
    if (time <= lane->time) return;
    lane->time = time;
    if (lane->queue->count > 1 && !list_is_empty(&lane->items))
        sift(lane->queue, lane->place, lane);
}

void fair_lane_push(struct fair_lane *lane, struct fair_item *item)
{
    struct fair_queue *q = lane->queue;

    assert(!item->lane);
    if (list_is_empty(&lane->items)) {
        if (q->count == q->cap)
            q->heap = mem_grow((void *)q->heap, q->count, &q->cap, sizeof *q->heap);
        lane->owner->holders++;
        lane->weight = lane->owner->weight;
        q->weights += lane->weight;
        sift(q, q->count++, lane);
    }
    item->lane = lane;
    list_push(&lane->items, &item->link);
}

void fair_item_remove(struct fair_item *item)
{
    struct fair_lane *lane = item->lane;

    if (!lane) return;
    item->lane = NULL;
    list_remove(&item->link);
    if (!list_is_empty(&lane->items) || !lane->queue->count) return; /* 0: run_queue.solo */
    struct fair_queue *q = lane->queue;
    q->weights -= lane->weight;
    if (lane->place < --q->count) sift(q, lane->place, q->heap[q->count]);
    owner_release(lane->owner);
}
