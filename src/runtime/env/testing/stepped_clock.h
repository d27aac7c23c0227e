/* For tests of a timed component on real files: clocks that jump to the time of env_wake_at, and
 * that stand still while a write or a job is in flight. One env of a process can have them. */
#pragma once

#include "runtime/env/env_real.h"

static struct stepped_clock {
    struct env_ops ops;
    const struct env_ops *real;
    nanos now, wish;
    u64 wall_at_zero_us;
    u32 in_flight;
} stepped;

static inline nanos stepped_mono(struct env *) { return ++stepped.now; }

static inline u64 stepped_wall_us(struct env *)
{
    return stepped.wall_at_zero_us + stepped.now / 1000;
}

static inline void stepped_wake_at(struct env *env, nanos at)
{
    stepped.wish = at;
    stepped.real->wake_at(env, stepped.in_flight ? env_real_mono() + NANOS_MS : 0);
}

static inline bool stepped_next_event(struct env *env, struct env_event *out)
{
    if (!stepped.in_flight && stepped.wish != NANOS_NEVER)
        stepped.now = u64_max(stepped.now, stepped.wish);
    if (!stepped.real->next_event(env, out)) return false;
    stepped.wish = NANOS_NEVER;
    if (out->kind == ENV_DISK_DONE || out->kind == ENV_JOB_DONE) stepped.in_flight--;
    return true;
}

static inline void stepped_disk_submit(struct env *env, struct disk_op *op)
{
    stepped.in_flight++;
    stepped.real->disk_submit(env, op);
}

static inline void stepped_job_submit(struct env *env, struct env_job *job)
{
    stepped.in_flight++;
    stepped.real->job_submit(env, job);
}

static inline err stepped_job_submit_bulk(struct env *env, struct env_job *job)
{
    err e = stepped.real->job_submit_bulk(env, job);

    if (!e) stepped.in_flight++;
    return e;
}

static inline void stepped_clock_install(struct env *env)
{
    stepped = (struct stepped_clock){.ops = *env->ops,
                                     .real = env->ops,
                                     .now = 3600 * NANOS_SEC,
                                     .wish = NANOS_NEVER,
                                     .wall_at_zero_us = env_real_wall_us()};
    stepped.ops.mono = stepped_mono;
    stepped.ops.wall_us = stepped_wall_us;
    stepped.ops.wake_at = stepped_wake_at;
    stepped.ops.next_event = stepped_next_event;
    stepped.ops.disk_submit = stepped_disk_submit;
    stepped.ops.job_submit = stepped_job_submit;
    stepped.ops.job_submit_bulk = stepped_job_submit_bulk;
    env->ops = &stepped.ops;
}
