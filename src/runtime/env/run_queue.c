/* See run_queue.h. */
#include "runtime/env/run_queue.h"

#include "base/mutant.h"

#define ALONE_CLOCK_EVERY 16u /* connections of a lone owner between two clock readings */
#define BACKGROUND_PARTS  20u /* background work gets at least one of so many */
/* Of an owner's lead, at the default weight. A paused process charges its pause to one owner. */
#define DEBT_MAX (100 * NANOS_MS)

static void push_shared(struct run_queue *q, struct owner *o, u32 stage, struct fair_item *item)
{
    struct fair_lane *lane = &o->run.lanes[stage];

    if (list_is_empty(&lane->items)) {
        if (o->run.time < q->clock)
            o->run.time = u64_max(o->run.time, fair_time_min(o, q->clock, RUN_QUOTA));
        lane->time = o->run.time;
        o->run.ready_at[stage] = o->run.is_deferred ? o->run.ran_at : q->now;
    }
    o->run.is_deferred = false;
    fair_lane_push(lane, item);
}

void run_queue_end_solo(struct run_queue *q)
{
    struct owner *o = q->solo;
    struct list items;

    if (!o) return;
    q->solo = NULL;
    list_init(&items);
    for (u32 s = 0; s < RUN_STAGES; s++) {
        list_splice(&items, &o->run.lanes[s].items);
        for (struct list *at; (at = list_first(&items));) {
            struct fair_item *item = CONTAINER_OF(at, struct fair_item, link);
            list_remove(at);
            item->lane = NULL;
            push_shared(q, o, s, item);
        }
    }
}

void run_queue_push(struct owner *o, enum run_stage stage, struct fair_item *item)
{
    struct run_queue *q = &o->env->owners->run;
    struct fair_lane *lane = &o->run.lanes[stage];

    if (LIKELY(o == q->solo && !item->lane)) {
        item->lane = lane;
        list_push(&lane->items, &item->link);
    } else if (item->lane != lane) {
        run_queue_end_solo(q);
        fair_item_remove(item);
        push_shared(q, o, stage, item);
    }
}

static u64 weight_of(const struct run_queue *q, const struct owner *o)
{
    u64 others = 0;

    if (MUTANT(cpu_weight_ignored)) return OWNER_WEIGHT_DEFAULT;
    if (o->id != OWNER_BACKGROUND) return o->weight;
    for (u32 s = 0; s < RUN_STAGES; s++) others += q->stages[s].weights;
    return u64_max(o->weight, others / (BACKGROUND_PARTS - 1));
}

/* Reads the clock, and charges the time since the latest reading to the running owner. */
static void charge(struct env *env)
{
    struct run_queue *q = &env->owners->run;
    struct owner *o = q->running;
    nanos before = q->now;

    q->now = env_mono(env);
    if (!o) return;
    q->spent += q->now - before;
    o->cpu_ns += q->now - before;
    o->run.ran_at = q->now;
    if (q->solo) return;
    o->run.time = u64_min(o->run.time + fair_time_of(q->now - before, weight_of(q, o)),
                          q->clock + fair_time_of(DEBT_MAX, OWNER_WEIGHT_DEFAULT));
}

static void set_running(struct run_queue *q, struct owner *o)
{
    struct owner *before = q->running;

    if (o) o->holders++;
    q->running = o;
    if (before) owner_release(before);
}

void run_queue_switch(struct owner *o)
{
    struct run_queue *q = &o->env->owners->run;

    if (!q->running || q->running == o) return;
    charge(o->env);
    run_queue_end_solo(q);
    o->run.time = u64_max(o->run.time, fair_time_min(o, q->clock, RUN_QUOTA));
    set_running(q, o);
}

void run_queue_defer(struct run_round *round, struct owner *o)
{
    if (o == round->env->owners->run.solo) return;
    charge(round->env);
    o->run.is_deferred = o == round->env->owners->run.running;
    if (round->deferred_time && round->deferred_time <= o->run.time) return;
    round->deferred_id = o->id;
    round->deferred_time = o->run.time;
}

/* A lane learns of its owner's charges only when it comes to the top. */
static struct owner *first_owner(struct fair_queue *stage)
{
    while (stage->count > 1 && stage->heap[0]->time < stage->heap[0]->owner->run.time)
        fair_lane_advance(stage->heap[0], stage->heap[0]->owner->run.time);
    return stage->heap[0]->owner;
}

/* Of all owners that have work, where `first` leads the round's stage. */
static u64 least_time(struct run_queue *q, const struct run_round *round, const struct owner *first)
{
    u64 least = first->run.time;

    if (round->deferred_time && round->deferred_id != first->id)
        least = u64_min(least, round->deferred_time);
    for (u32 s = 0; s < RUN_STAGES; s++)
        if (s != round->stage && q->stages[s].count)
            least = u64_min(least, first_owner(&q->stages[s])->run.time);
    return least;
}

/* One stage of an iteration may run beyond the quota: the one that was left out the longest. */
static bool may_overdraw(struct run_queue *q, struct run_round *round)
{
    u32 own = q->left_out[round->stage];

    if (q->is_overdrawn || !own) return round->overdraws;
    for (u32 s = 0; s < RUN_STAGES; s++)
        if (q->stages[s].count && q->left_out[s] > own) return false;
    q->is_overdrawn = round->overdraws = true;
    return true;
}

/* A stage may take half of the quota. A high owner within its share uses the quota up, so that its
 * output leaves at once. */
static bool has_quota(struct run_queue *q, struct run_round *round, const struct owner *o)
{
    if (q->now - round->began >= RUN_QUOTA / 2) return false;
    if (o->is_high && o->run.time < q->clock) {
        if (o->is_tenant) q->spent = RUN_QUOTA;
        return true;
    }
    round->lacks_quota = q->spent >= RUN_QUOTA && !may_overdraw(q, round);
    round->has_run_normal |= !round->lacks_quota;
    return !round->lacks_quota;
}

static bool may_run(struct run_queue *q, struct run_round *round, const struct owner *o)
{
    u64 least = least_time(q, round, o);

    q->clock = u64_max(q->clock, least);
    if (o->run.time > least + fair_time_of(RUN_QUOTA / 2, OWNER_WEIGHT_DEFAULT)) return false;
    if (owners_contend(round->env, q->now) && !MUTANT(iteration_without_quota))
        return has_quota(q, round, o);
    return q->now - round->began < RUN_STAGE_ALONE;
}

static bool has_work(const struct run_queue *q)
{
    for (u32 s = 0; s < RUN_STAGES; s++)
        if (q->stages[s].count) return true;
    return false;
}

static void end_round(struct run_queue *q, const struct run_round *round)
{
    bool is_left_out = round->lacks_quota && !round->has_run_normal;

    q->left_out[round->stage] = is_left_out ? q->left_out[round->stage] + 1 : 0;
    if (!q->solo && !round->deferred_time && !owners_contend(round->env, q->now) && !has_work(q))
        q->solo = q->running;
    set_running(q, NULL);
}

void run_queue_end(struct run_round *round)
{
    charge(round->env);
    end_round(&round->env->owners->run, round);
}

static struct fair_item *take_solo(struct run_queue *q, struct run_round *round)
{
    struct list *first = list_first(&q->solo->run.lanes[round->stage].items);

    if (!round->taken) {
        round->began = q->now = env_mono(round->env);
        q->running = q->solo;
        q->running->holders++;
    } else if (!first || round->stage != RUN_CONNECTIONS || round->taken % ALONE_CLOCK_EVERY == 0) {
        charge(round->env);
    }
    if (!first || q->now - round->began >= RUN_STAGE_ALONE) {
        set_running(q, NULL);
        return NULL;
    }
    struct fair_item *item = CONTAINER_OF(first, struct fair_item, link);
    list_remove(first);
    item->lane = NULL;
    round->taken++;
    return item;
}

struct fair_item *run_queue_take(struct run_round *round)
{
    struct run_queue *q = &round->env->owners->run;
    struct fair_queue *stage = &q->stages[round->stage];

    if (LIKELY(q->solo != NULL)) return take_solo(q, round);
    charge(round->env);
    if (!round->taken) round->began = q->now;
    struct owner *o = stage->count ? first_owner(stage) : NULL;
    if (!o || !may_run(q, round, o)) {
        end_round(q, round);
        return NULL;
    }
    o->queued_ns += q->now - u64_max(o->run.ready_at[round->stage], o->run.ran_at);
    if (o != q->running) set_running(q, o);
    struct fair_item *item = fair_queue_first(stage);
    fair_item_remove(item);
    round->taken++;
    return item;
}
