/* Decides which owner's work an event loop runs next, and charges the time.
 *
 * An iteration runs each kind of work in a stage of its own, so that batches form: the connections
 * submit their requests before a replica proposes them. An owner has one virtual time for all stages
 * (fair_queue.h). A stage ends when its time is up, or when its next owner is a quota ahead of one
 * that waits elsewhere.
 *
 *     struct run_round round = {.env = env, .stage = RUN_REPLICAS};
 *     for (struct fair_item *item; (item = run_queue_next(&round));) ...
 *
 * While tenants contend, an iteration gives them about RUN_QUOTA together. A lone owner pays only
 * for plain lists and two clock readings in each round. */
#pragma once

#include "runtime/env/owners.h"

#define RUN_QUOTA       (NANOS_MS / 2)
#define RUN_STAGE_ALONE (2 * NANOS_MS) /* without contention, for each stage */

struct run_round { /* the caller sets the first two */
    struct env *env;
    enum run_stage stage;
    u32 taken;
    nanos began;
    bool has_run_normal, lacks_quota, overdraws;
    u32 deferred_id;   /* of the owners in run_queue_defer, the one with the least */
    u64 deferred_time; /* virtual time; 0: there is none */
};

static inline void run_queue_begin_iteration(struct env *env, nanos now)
{
    env->owners->run.now = now;
    env->owners->run.spent = 0;
    env->owners->run.is_overdrawn = false;
}

static inline bool run_queue_has(const struct env *env, enum run_stage stage)
{
    if (!env->owners) return false;
    const struct run_queue *q = &env->owners->run;
    return q->solo ? !list_is_empty(&q->solo->run.lanes[stage].items) : q->stages[stage].count;
}

/* An item that is queued for this owner already keeps its place. fair_item_remove takes it out. */
void run_queue_push(struct owner *o, enum run_stage stage, struct fair_item *item);
/* Charges the item before, and takes the next one out of the queue. NULL ends the round. */
struct fair_item *run_queue_take(struct run_round *round);
static inline struct fair_item *run_queue_next(struct run_round *round)
{
    return round->taken || run_queue_has(round->env, round->stage) ? run_queue_take(round) : NULL;
}
void run_queue_end(struct run_round *round); /* ends the round earlier */
/* `o` has more work, which the caller queues after the round. Others must not run far ahead. */
void run_queue_defer(struct run_round *round, struct owner *o);
/* The rest of the running item is the work of `o`. Does nothing outside a round. */
void run_queue_switch(struct owner *o);

void run_queue_end_solo(struct run_queue *q); /* for owners.c */
