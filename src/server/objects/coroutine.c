#include "server/objects/coroutine.h"

#include "base/fiber.h"
#include "runtime/env/run_queue.h"

#define SPARE_MAX 64 /* stacks that are kept for the next coroutines */

/* On disk 0, the stores' reads and the topics' writes share these threads. */
static const u32 submitted_max[LANES_PER_DISK] = {[LANE_SHORT] = 6, [LANE_BULK] = 8};

struct coroutine {
    struct coroutines *set;
    struct list link; /* in `running` or `spare` */
    struct scheduled timer;
    struct fair_item ready;
    struct owner *owner; /* held */
    struct fiber *fiber;
    coroutine_fn run;
    void *context;
    bool is_cancelled;
    struct trace_context trace;
};

/* ---- Jobs ---- */

static void run_job(struct env_job *work)
{
    struct coroutine_job *job = CONTAINER_OF(work, struct coroutine_job, work);

    work->result = job->run(job->context);
}

/* A bulk job that finds the queue full is tried again in each turn. Only the queue of disk 0 has
 * other users, and can be full. */
static void submit_jobs(struct coroutines *set, enum coroutine_lane lane)
{
    struct job_class *c = &set->lanes[lane];

    for (struct env_job *work; (work = job_class_next(c));) {
        if (work->is_read) {
            env_job_submit(set->self->env, work);
        } else if (env_job_submit_bulk(set->self->env, work)) {
            job_class_release(c, work);
            list_insert_before(c->waiting.next, &work->link);
            return;
        }
    }
}

static void on_job_done(struct env_job *work)
{
    struct coroutines *set = work->owner;
    struct coroutine_job *job = CONTAINER_OF(work, struct coroutine_job, work);

    job->has_ended = true;
    coroutine_wake(job->co);
    job_class_release(&set->lanes[job->lane], work);
    submit_jobs(set, job->lane);
}

void coroutines_fail_waiting(struct coroutines *set, enum coroutine_lane lane)
{
    for (struct list *at; (at = list_first(&set->lanes[lane].waiting));) {
        struct coroutine_job *job = CONTAINER_OF(at, struct coroutine_job, work.link);
        list_remove(at);
        job->work.result = ERR_IO;
        job->has_ended = true;
        coroutine_wake(job->co);
    }
}

void coroutine_start_job(struct coroutine *co, struct coroutine_job *job, enum coroutine_lane lane,
                         err (*work)(void *context), void *context)
{
    struct coroutines *set = co->set;
    u64 stream = job_stream_on_disk(lane / LANES_PER_DISK, set->next_stream++);

    *job = (struct coroutine_job){.work = {.run = run_job,
                                           .owner = set,
                                           .done = on_job_done,
                                           .stream = stream,
                                           .is_read = lane % LANES_PER_DISK == LANE_SHORT},
                                  .co = co,
                                  .lane = lane,
                                  .run = work,
                                  .context = context};
    owners_charge_job(set->self->env, &job->work);
    list_push(&set->lanes[lane].waiting, &job->work.link);
    if (!co->is_cancelled) submit_jobs(set, lane);
}

err coroutine_await_job(struct coroutine_job *job)
{
    while (!job->has_ended && coroutine_wait(job->co, NANOS_NEVER)) continue;
    if (!job->has_ended && !job_class_release(&job->co->set->lanes[job->lane], &job->work))
        list_remove(&job->work.link);
    return job->co->is_cancelled ? ERR_CANCELLED : job->work.result;
}

err coroutine_run_job(struct coroutine *co, enum coroutine_lane lane, err (*work)(void *context),
                      void *context)
{
    struct coroutine_job job;

    coroutine_start_job(co, &job, lane, work, context);
    return coroutine_await_job(&job);
}

/* ---- One coroutine ---- */

static void enter(void *context)
{
    struct coroutine *co = context;

    co->run(co, co->context);
}

static void free_coroutine(struct coroutine *co)
{
    list_remove(&co->link);
    fiber_free(co->fiber);
    mem_free(co);
}

static void resume(struct coroutine *co)
{
    struct coroutines *set = co->set;

    if (fiber_resume(co->fiber)) return;
    schedule_remove(&set->schedule, &co->timer);
    fair_item_remove(&co->ready);
    owner_release(co->owner);
    if (set->spare_count == SPARE_MAX) {
        free_coroutine(co);
        return;
    }
    list_remove(&co->link);
    list_push(&set->spare, &co->link);
    set->spare_count++;
}

struct coroutine *coroutine_start(struct coroutines *set, coroutine_fn run, void *context)
{
    struct coroutine *co = set->spare_count ? CONTAINER_OF(set->spare.prev, struct coroutine, link)
                                            : mem_zalloc(sizeof *co);
    struct fiber *fiber = co->fiber ? co->fiber : fiber_new(FIBER_STACK);

    if (set->spare_count) {
        list_remove(&co->link);
        set->spare_count--;
    }
    *co = (struct coroutine){.set = set, .fiber = fiber, .run = run, .context = context};
    const struct owner *running = owner_running(set->self->env);
    co->owner = owner_hold(set->self->env, running ? running->id : OWNER_BACKGROUND);
    list_push(&set->running, &co->link);
    fiber_begin(fiber, enter, co);
    schedule_add(&set->schedule, &co->timer);
    return co;
}

void coroutine_set_owner(struct coroutine *co, u32 owner)
{
    owner_assign(co->set->self->env, &co->owner, owner);
}

void coroutine_wake(struct coroutine *co)
{
    if (co) schedule_touch(&co->set->schedule, &co->timer);
}

void coroutine_cancel(struct coroutine *co)
{
    co->is_cancelled = true;
    resume(co);
}

struct coroutines *coroutine_set(const struct coroutine *co) { return co->set; }

nanos coroutine_now(const struct coroutine *co) { return co->set->self->now; }

bool coroutine_is_cancelled(const struct coroutine *co) { return co->is_cancelled; }

struct trace_context *coroutine_trace(struct coroutine *co) { return &co->trace; }

bool coroutine_wait(struct coroutine *co, nanos until)
{
    if (co->is_cancelled || coroutine_now(co) >= until) return false;
    schedule_wake_at(&co->set->schedule, &co->timer, until);
    fiber_pause(co->fiber);
    return !co->is_cancelled;
}

bool coroutine_sleep(struct coroutine *co, nanos duration)
{
    nanos until = coroutine_now(co) + duration;

    while (coroutine_wait(co, until)) continue;
    return !co->is_cancelled;
}

/* ---- All of them ---- */

void coroutines_init(struct coroutines *set, const struct self *self)
{
    *set = (struct coroutines){.self = self};
    schedule_init(&set->schedule);
    list_init(&set->running);
    list_init(&set->spare);
    for (u32 lane = 0; lane < LANES; lane++)
        job_class_init(&set->lanes[lane], submitted_max[lane % LANES_PER_DISK]);
}

void coroutines_done(struct coroutines *set)
{
    for (struct list *at; (at = list_first(&set->running));)
        coroutine_cancel(CONTAINER_OF(at, struct coroutine, link));
    LIST_EACH_SAFE(at, &set->spare) free_coroutine(CONTAINER_OF(at, struct coroutine, link));
    schedule_done(&set->schedule);
}

static bool has_ready(const struct coroutines *set)
{
    return !list_is_empty(&set->schedule.ready) || run_queue_has(set->self->env, RUN_TRANSFERS);
}

static struct coroutine *next_ready(struct coroutines *set, struct run_round *round)
{
    for (struct list *at; (at = list_first(&set->schedule.ready));) {
        struct coroutine *co = CONTAINER_OF(at, struct coroutine, timer.ready);
        list_remove(at);
        run_queue_push(co->owner, RUN_TRANSFERS, &co->ready);
    }
    struct fair_item *item = run_queue_next(round);
    return item ? CONTAINER_OF(item, struct coroutine, ready) : NULL;
}

bool coroutines_turn(struct coroutines *set)
{
    struct run_round round = {.env = set->self->env, .stage = RUN_TRANSFERS};

    submit_jobs(set, LANE_BULK);
    schedule_gather(&set->schedule, set->self->now, 0);
    for (struct coroutine *co; (co = next_ready(set, &round));) {
        owner_note_active(co->owner, set->self->now);
        resume(co);
    }
    return has_ready(set);
}

nanos coroutines_deadline(const struct coroutines *set)
{
    return has_ready(set) ? set->self->now : schedule_deadline(&set->schedule);
}
