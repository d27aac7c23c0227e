/* See sliced.h. */
#include "runtime/env/sliced.h"

#include "base/fiber.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/run_queue.h"

struct queue { /* exists while it has tasks */
    struct list link;
    struct sliced *of;
    struct owner *owner;
    struct list tasks;
    size_t bytes;
    struct fiber *fiber;
    struct meter_scheduler scheduler;
    nanos slice_ends;
    bool is_suspended;
    struct fair_item ready;
};

static struct queue *find_queue(const struct sliced *s, u32 owner)
{
    LIST_EACH(at, &s->queues)
    {
        struct queue *q = CONTAINER_OF(at, struct queue, link);
        if (q->owner->id == owner) return q;
    }
    return NULL;
}

static struct sliced_task *first_task(struct queue *q)
{
    return CONTAINER_OF(q->tasks.next, struct sliced_task, link);
}

static void check(struct meter_scheduler *s)
{
    struct queue *q = CONTAINER_OF(s, struct queue, scheduler);
    struct env *env = q->of->env;

    if (MUTANT(sliced_task_never_yields)) return;
    if (env->slice_units || env_mono(env) >= q->slice_ends) fiber_pause(q->fiber);
}

static void run_first(void *queue)
{
    struct queue *q = queue;

    first_task(q)->run(first_task(q), &q->scheduler);
}

static void free_queue(struct queue *q)
{
    if (q->of->spare) fiber_free(q->of->spare);
    q->of->spare = q->fiber;
    fair_item_remove(&q->ready);
    owner_release(q->owner);
    list_remove(&q->link);
    mem_free(q);
}

static void end_first(struct queue *q, bool is_cancelled)
{
    struct sliced_task *task = first_task(q);

    list_remove(&task->link);
    q->bytes -= task->bytes;
    if (list_is_empty(&q->tasks))
        free_queue(q);
    else
        run_queue_push(q->owner, RUN_SLICED, &q->ready);
    task->done(task, is_cancelled);
}

static void run_slice(struct queue *q)
{
    nanos now = env_mono(q->of->env);

    owner_note_active(q->owner, now);
    q->slice_ends = now + RUN_QUOTA / 2;
    if (!q->is_suspended) fiber_begin(q->fiber, run_first, q);
    q->is_suspended = fiber_resume(q->fiber);
    if (q->is_suspended)
        run_queue_push(q->owner, RUN_SLICED, &q->ready);
    else
        end_first(q, false);
}

void sliced_start(struct sliced *s, u32 owner, struct sliced_task *task)
{
    struct queue *q = find_queue(s, owner);

    if (!q) {
        q = mem_alloc(sizeof *q);
        *q = (struct queue){.of = s,
                            .owner = owner_hold(s->env, owner),
                            .fiber = s->spare ? s->spare : fiber_new(s->stack_bytes),
                            .scheduler.check = check};
        s->spare = NULL;
        list_init(&q->tasks);
        list_push(&s->queues, &q->link);
        run_queue_push(q->owner, RUN_SLICED, &q->ready);
    }
    list_push(&q->tasks, &task->link);
    q->bytes += task->bytes;
}

size_t sliced_bytes(const struct sliced *s, u32 owner)
{
    const struct queue *q = find_queue(s, owner);

    return q ? q->bytes : 0;
}

void sliced_run_now(struct sliced *s, u32 owner)
{
    struct queue *q = find_queue(s, owner);

    if (q) run_slice(q);
}

void sliced_turn(struct env *env)
{
    struct run_round round = {.env = env, .stage = RUN_SLICED};

    for (struct fair_item *item; (item = run_queue_next(&round));)
        run_slice(CONTAINER_OF(item, struct queue, ready));
}

void sliced_init(struct sliced *s, struct env *env, size_t stack_bytes)
{
    *s = (struct sliced){.env = env, .stack_bytes = stack_bytes};
    list_init(&s->queues);
}

void sliced_done(struct sliced *s)
{
    for (struct list *at; (at = list_first(&s->queues));) {
        struct queue *q = CONTAINER_OF(at, struct queue, link);
        while (q->is_suspended) q->is_suspended = fiber_resume(q->fiber);
        end_first(q, true);
    }
    if (s->spare) fiber_free(s->spare);
}
