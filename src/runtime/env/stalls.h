/* The stall detector of the main event loop. It times each iteration, and logs those that take too long,
 * with a stack and an owner sampled during the iteration. A timer on the thread's processor time
 * takes the samples, so an idle loop is never woken. */
#pragma once

#include "base/timings.h"
#include "runtime/env/env.h"

#define STALL_TIME (20 * NANOS_MS)

struct stall_stats { /* env->stalls */
    struct timings iterations;
    u64 stalls;
};

struct stall_detector;

/* All calls are made by the loop's thread. */
struct stall_detector *stall_detector_new(struct env *env);
void stall_detector_free(struct stall_detector *d); /* accepts NULL */
void stall_detector_begin(struct stall_detector *d, nanos now);
void stall_detector_end(struct stall_detector *d, nanos now);
