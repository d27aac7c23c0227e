/* See workplaces.h. */
#include "frontend/redis/txn/workplaces.h"

#include "base/fiber.h"
#include "base/mem.h"
#include "base/meter.h"
#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "runtime/env/run_queue.h"

#define IDLE_MAX 16 /* workplaces that are kept for later tasks */

struct runner {
    struct list link;
    struct env *env;
    u32 keyspace;
    struct workplace *workplace;
    struct list tasks;
    struct fiber *fiber;
    struct meter_scheduler scheduler;
    nanos slice_ends;
    bool is_suspended, may_suspend;
    struct fair_item ready;
};

struct workplaces {
    struct env *env;
    size_t value_bytes_max;
    struct list runners; /* the least recently used first */
    u32 count;
};

static struct workplace_task *first_task(struct runner *r)
{
    return CONTAINER_OF(r->tasks.next, struct workplace_task, link);
}

static void check(struct meter_scheduler *s)
{
    struct runner *r = CONTAINER_OF(s, struct runner, scheduler);

    if (!r->may_suspend || MUTANT(script_over_partitions_never_yields)) return;
    if (r->env->slice_units || env_mono(r->env) >= r->slice_ends) fiber_pause(r->fiber);
}

/* The copies are in memory. */
static void block(struct meter_scheduler *s, void (*run)(void *context), void *context)
{
    (void)s;
    run(context);
}

static void run_first(void *runner)
{
    struct runner *r = runner;

    first_task(r)->run(first_task(r), r->workplace);
}

static void run_slice(struct runner *r)
{
    struct workplace_task *task = first_task(r);
    nanos now = env_mono(r->env);

    r->slice_ends = now + RUN_QUOTA / 2;
    if (!r->is_suspended) fiber_begin(r->fiber, run_first, r);
    r->is_suspended = fiber_resume(r->fiber);
    if (!r->is_suspended) list_remove(&task->link);
    if (!list_is_empty(&r->tasks)) {
        struct owner *o = owner_hold(r->env, r->keyspace);
        owner_note_active(o, now);
        run_queue_push(o, RUN_WORKPLACES, &r->ready);
        owner_release(o);
    }
    if (!r->is_suspended) task->done(task);
}

static void free_runner(struct workplaces *set, struct runner *r)
{
    r->may_suspend = false;
    if (r->is_suspended) fiber_resume(r->fiber);
    fair_item_remove(&r->ready);
    workplace_free(r->workplace);
    fiber_free(r->fiber);
    list_remove(&r->link);
    set->count--;
    mem_free(r);
}

static struct runner *new_runner(struct workplaces *set, u32 keyspace)
{
    struct runner *r = mem_alloc(sizeof *r);

    LIST_EACH_SAFE(at, &set->runners)
    {
        struct runner *other = CONTAINER_OF(at, struct runner, link);
        if (set->count >= IDLE_MAX && list_is_empty(&other->tasks)) free_runner(set, other);
    }
    *r = (struct runner){.env = set->env,
                         .keyspace = keyspace,
                         .workplace = workplace_new(set->value_bytes_max, &r->scheduler),
                         .fiber = fiber_new(KV_STACK),
                         .scheduler = {.check = check, .block = block},
                         .may_suspend = true};
    list_init(&r->link);
    list_init(&r->tasks);
    set->count++;
    return r;
}

void workplaces_start(struct workplaces *set, u32 keyspace, struct workplace_task *task)
{
    struct list *at = set->runners.prev;

    while (at != &set->runners && CONTAINER_OF(at, struct runner, link)->keyspace != keyspace)
        at = at->prev;
    struct runner *r = at == &set->runners ? new_runner(set, keyspace)
                                           : CONTAINER_OF(at, struct runner, link);
    list_remove(&r->link);
    list_push(&set->runners, &r->link);
    list_push(&r->tasks, &task->link);
    if (first_task(r) == task) run_slice(r);
}

void workplaces_turn(struct workplaces *set)
{
    struct run_round round = {.env = set->env, .stage = RUN_WORKPLACES};

    for (struct fair_item *item; (item = run_queue_next(&round));)
        run_slice(CONTAINER_OF(item, struct runner, ready));
}

struct workplaces *workplaces_new(struct env *env, size_t value_bytes_max)
{
    struct workplaces *set = mem_alloc(sizeof *set);

    *set = (struct workplaces){.env = env, .value_bytes_max = value_bytes_max};
    list_init(&set->runners);
    return set;
}

void workplaces_free(struct workplaces *set)
{
    LIST_EACH_SAFE(at, &set->runners) free_runner(set, CONTAINER_OF(at, struct runner, link));
    mem_free(set);
}
