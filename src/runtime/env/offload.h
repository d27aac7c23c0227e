/* Computes for requests on worker threads, a few at a time. Owners share the threads by weight.
 * The caller bounds the number of waiting computations. */
#pragma once

#include "runtime/env/job_queue.h"

struct offload {                     /* embedded; the caller sets the two functions */
    void (*run)(struct offload *o);  /* on a worker */
    void (*done)(struct offload *o); /* on the loop, exactly once; may free `o` */
    bool has_started, is_cancelled;
    struct env_job job;
};

struct offloads {
    struct env *env;
    struct job_class queue;
};

void offloads_init(struct offloads *set, struct env *env, u32 threads);
void offloads_done(struct offloads *set); /* all are cancelled, and the workers have stopped */

void offload_start(struct offloads *set, struct offload *o);
void offload_cancel(
    struct offload *o); /* calls `done` at once, unless the computation has started */
