/* The steps of a call that reach no partition: sleeps, commands to the cluster map, and jobs. */
#include "base/mem.h"
#include "frontend/kafka/listener.h"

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

struct kafka_call *kafka_raise_first(struct kafka_frontend *f, struct kafka_signal *signal)
{
    if (list_is_empty(&signal->waiting)) return NULL;
    struct sleep *s = CONTAINER_OF(signal->waiting.next, struct sleep, in_signal);

    list_remove(&s->in_signal);
    schedule_wake_at(&f->timers, &s->timer, f->self->now);
    return s->step.call;
}

void kafka_raise(struct kafka_frontend *f, struct kafka_signal *signal)
{
    while (kafka_raise_first(f, signal)) continue;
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
    struct offload offload;
    void (*run)(void *context);
    kafka_step_fn done;
    void *context;
};

static void run_job(struct offload *o)
{
    struct job *j = CONTAINER_OF(o, struct job, offload);

    j->run(j->context);
}

/* The call's memory has to outlive a job that has started. */
static void cancel_job(struct kafka_step *step)
{
    struct job *j = CONTAINER_OF(step, struct job, step);

    step->call->internal.jobs += j->offload.has_started;
    offload_cancel(&j->offload);
}

static void on_job_done(struct offload *o)
{
    struct job *j = CONTAINER_OF(o, struct job, offload);

    if (!o->is_cancelled) {
        list_remove(&j->step.link);
        if (j->done) j->done(j->step.call, j->context);
        kafka_call_settle(j->step.call);
    } else if (o->has_started) {
        kafka_call_end_job(j->step.call);
    }
    mem_free(j);
}

void kafka_run_job(struct kafka_call *call, void (*run)(void *context), kafka_step_fn done,
                   void *context)
{
    if (call->internal.has_ended) return;
    struct job *j = mem_alloc(sizeof *j);
    *j = (struct job){.offload = {.run = run_job, .done = on_job_done},
                      .run = run,
                      .done = done,
                      .context = context};
    kafka_step_begin(call, &j->step, cancel_job);
    offload_start(&call->frontend->jobs, &j->offload);
}

/* ---- long lists ---- */

#define ITEMS_PER_ITERATION 16

struct items {
    u32 count;
    kafka_item_fn each;
    kafka_slice_fn each_slice; /* instead of `each` */
    void *context;
    bool are_small;
    struct kafka_slice at;
};

static void run_batch(struct kafka_call *call, struct items *all, u32 most)
{
    struct kafka_slice *at = &all->at;

    for (at->budget = most; at->budget && at->outer < all->count;) {
        if (all->each)
            all->each(call, all->context, at->outer);
        else
            all->each_slice(call, all->context, at);
        if (at->is_paused) return;
        *at = (struct kafka_slice){.outer = at->outer + 1,
                                   .budget = at->budget ? at->budget - 1 : 0};
    }
}

static void run_items(struct kafka_call *call, void *context)
{
    struct items *all = context;

    if (!kafka_map(call->frontend)) {
        kafka_disconnect(call, "this node has no cluster map");
        return;
    }
    struct kafka_frontend *f = call->frontend;
    u32 most = f->items_at == f->self->now ? 1 : ITEMS_PER_ITERATION;
    if (!all->are_small) f->items_at = f->self->now;
    run_batch(call, all, all->are_small ? KAFKA_SMALL_ITEMS_PER_ITERATION : most);
    kafka_call_has_grown(call);
    if (all->at.outer == all->count) return;
    if (all->are_small ? kafka_call_may_grow(call, run_items, all) : kafka_call_reserve_arena(call))
        kafka_sleep_until(call, f->self->now + 1, run_items, all);
    else if (!all->are_small)
        kafka_disconnect(call, "the node has no memory for the response");
}

void kafka_for_each(struct kafka_call *call, u32 count, kafka_item_fn each, void *context)
{
    struct items *all = kafka_alloc(call, 1, sizeof *all);

    *all = (struct items){count, each, .context = context};
    run_items(call, all);
}

void kafka_for_each_small(struct kafka_call *call, u32 count, kafka_item_fn each, void *context)
{
    struct items *all = kafka_alloc(call, 1, sizeof *all);

    *all = (struct items){count, each, .context = context, .are_small = true};
    run_items(call, all);
}

void kafka_for_each_nested(struct kafka_call *call, u32 count, kafka_slice_fn each, void *context)
{
    struct items *all = kafka_alloc(call, 1, sizeof *all);

    *all = (struct items){count, .each_slice = each, .context = context, .are_small = true};
    run_items(call, all);
}
