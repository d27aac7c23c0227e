/* The steps of a call that reach no partition: sleeps, commands to the cluster map, and jobs. */
#include "base/mem.h"
#include "frontend/kafka/listener.h"
#include "runtime/env/owners.h"

void kafka_step_begin(struct kafka_call *call, struct kafka_step *s,
                      void (*cancel)(struct kafka_step *s))
{
    s->call = call;
    s->cancel = cancel;
    list_push(&call->internal.steps, &s->link);
}

/* ---- sleeps ---- */

struct sleep {
    struct kafka_step step;
    struct scheduled timer;
    struct list in_signal;
    kafka_step_fn done;
    void *context;
};

static void free_sleep(struct kafka_step *step)
{
    struct sleep *s = CONTAINER_OF(step, struct sleep, step);

    schedule_remove(&step->call->frontend->timers, &s->timer);
    list_remove(&s->in_signal);
    mem_free(s);
}

void kafka_await(struct kafka_call *call, struct kafka_signal *signal, nanos until,
                 kafka_step_fn done, void *context)
{
    if (call->internal.has_ended) return;
    struct sleep *s = mem_alloc(sizeof *s);
    *s = (struct sleep){.done = done, .context = context};
    kafka_step_begin(call, &s->step, free_sleep);
    schedule_add(&call->frontend->timers, &s->timer);
    schedule_wake_at(&call->frontend->timers, &s->timer, until);
    list_init(&s->in_signal);
    if (signal) list_push(&signal->waiting, &s->in_signal);
}

void kafka_sleep_until(struct kafka_call *call, nanos at, kafka_step_fn done, void *context)
{
    kafka_await(call, NULL, at, done, context);
}

void kafka_raise(struct kafka_frontend *f, struct kafka_signal *signal)
{
    for (struct list *at; (at = list_first(&signal->waiting));) {
        list_remove(at);
        schedule_wake_at(&f->timers, &CONTAINER_OF(at, struct sleep, in_signal)->timer,
                         f->self->now);
    }
}

void kafka_timers_turn(struct kafka_frontend *f)
{
    schedule_gather(&f->timers, f->self->now, 0);
    for (struct list *at; (at = list_first(&f->timers.ready));) {
        struct sleep *s = CONTAINER_OF(at, struct sleep, timer.ready);
        struct kafka_call *call = s->step.call;
        list_remove(&s->step.link);
        if (s->done) s->done(call, s->context);
        free_sleep(&s->step);
        kafka_call_settle(call);
    }
}

/* ---- commands to the cluster map ---- */

struct change {
    struct kafka_step step;
    struct wish wish;
    kafka_map_fn done;
    void *context;
};

static void cancel_change(struct kafka_step *step)
{
    struct change *c = CONTAINER_OF(step, struct change, step);

    wish_drop(&c->wish);
    mem_free(c);
}

static void on_changed(struct wish *wish, const struct wish_answer *answer)
{
    struct change *c = CONTAINER_OF(wish, struct change, wish);
    struct kafka_call *call = c->step.call;

    list_remove(&c->step.link);
    c->done(call, c->context, answer);
    mem_free(c);
    kafka_call_settle(call);
}

void kafka_change_map(struct kafka_call *call, const struct core_command *command,
                      kafka_map_fn done, void *context)
{
    struct kafka_frontend *f = call->frontend;

    if (call->internal.has_ended) return;
    struct change *c = mem_alloc(sizeof *c);
    *c = (struct change){.wish.done = on_changed, .done = done, .context = context};
    if (call->trace) c->wish.request.trace = call->trace->context;
    kafka_step_begin(call, &c->step, cancel_change);
    wish_begin(&f->wishes, &c->wish, node_cluster(f->node), command);
}

/* ---- jobs ---- */

struct job {
    struct kafka_step step;
    struct env_job work;
    struct list link; /* in the frontend's running jobs */
    void (*run)(void *context);
    kafka_step_fn done;
    void *context;
    bool is_running, is_cancelled;
};

static void run_job(struct env_job *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);

    j->run(j->context);
}

static void start_jobs(struct kafka_frontend *f)
{
    for (struct env_job *work; (work = job_class_next(&f->jobs.queue));) {
        struct job *j = CONTAINER_OF(work, struct job, work);
        list_push(&f->jobs.running, &j->link);
        j->is_running = true;
        j->step.call->internal.jobs++;
        env_job_submit(f->self->env, &j->work);
    }
}

static void free_job(struct job *j)
{
    list_remove(j->is_running ? &j->link : &j->work.link);
    if (j->is_running) {
        job_class_release(&j->step.call->frontend->jobs.queue, &j->work);
        kafka_call_end_job(j->step.call);
    }
    mem_free(j);
}

static void cancel_job(struct kafka_step *step)
{
    struct job *j = CONTAINER_OF(step, struct job, step);

    if (j->is_running)
        j->is_cancelled = true;
    else
        free_job(j);
}

static void on_job_done(struct env_job *work)
{
    struct kafka_frontend *f = work->owner;
    struct job *j = CONTAINER_OF(work, struct job, work);

    if (!j->is_cancelled) {
        list_remove(&j->step.link);
        if (j->done) j->done(j->step.call, j->context);
        kafka_call_settle(j->step.call);
    }
    free_job(j);
    start_jobs(f);
}

void kafka_run_job(struct kafka_call *call, void (*run)(void *context), kafka_step_fn done,
                   void *context)
{
    struct kafka_frontend *f = call->frontend;

    if (call->internal.has_ended) return;
    struct job *j = mem_alloc(sizeof *j);
    *j = (struct job){.work = {.run = run_job, .done = on_job_done, .owner = f, .is_read = true},
                      .run = run,
                      .done = done,
                      .context = context};
    owners_charge_job(f->self->env, &j->work);
    kafka_step_begin(call, &j->step, cancel_job);
    list_push(&f->jobs.queue.waiting, &j->work.link);
    start_jobs(f);
}

void kafka_jobs_done(struct kafka_frontend *f)
{
    assert(list_is_empty(&f->jobs.queue.waiting));
    LIST_EACH_SAFE(at, &f->jobs.running) free_job(CONTAINER_OF(at, struct job, link));
}
