/* See offload.h. */
#include "runtime/env/offload.h"

#include "base/assert.h"
#include "runtime/env/owners.h"

static struct offload *offload_of(const struct env_job *job)
{
    return CONTAINER_OF(job, struct offload, job);
}

static void run(struct env_job *job) { offload_of(job)->run(offload_of(job)); }

static void submit_waiting(struct offloads *set)
{
    for (struct env_job *job; (job = job_class_next(&set->queue));) {
        offload_of(job)->has_started = true;
        env_job_submit(set->env, job);
    }
}

static void on_done(struct env_job *job)
{
    struct offloads *set = job->owner;

    job_class_release(&set->queue, job);
    offload_of(job)->done(offload_of(job));
    submit_waiting(set);
}

void offloads_init(struct offloads *set, struct env *env, u32 threads)
{
    set->env = env;
    job_class_init(&set->queue, threads);
}

void offloads_done(struct offloads *set)
{
    for (u32 i = 0; i < set->queue.slot_count; i++) {
        if (!set->queue.slots[i]) continue;
        struct offload *o = offload_of(set->queue.slots[i]);
        assert(o->is_cancelled);
        o->done(o);
    }
}

void offload_start(struct offloads *set, struct offload *o)
{
    o->job = (struct env_job){.run = run, .done = on_done, .owner = set, .is_read = true};
    owners_charge_job(set->env, &o->job);
    list_push(&set->queue.waiting, &o->job.link);
    submit_waiting(set);
}

void offload_cancel(struct offload *o)
{
    o->is_cancelled = true;
    if (o->has_started) return;
    list_remove(&o->job.link);
    o->done(o);
}
