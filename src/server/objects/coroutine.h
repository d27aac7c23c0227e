/* Procedures with many waits, written from top to bottom. A coroutine runs on the event loop, on a
 * stack of its own, and gives the loop back whenever it waits:
 *
 *     while (!reply.has_come && coroutine_wait(co, deadline)) continue;
 *
 * Other code runs during a wait. So no pointer into the cluster map may be kept across one. */
#pragma once

#include "base/trace.h"
#include "runtime/env/job_queue.h"
#include "server/host/schedule.h"
#include "server/self/self.h"

struct coroutine;
typedef void (*coroutine_fn)(struct coroutine *co, void *context);

enum coroutine_lane {
    LANE_SHORT, /* computing, and reading a piece of a file */
    LANE_BULK,  /* writing, syncing, listing and deleting */
    LANES_PER_DISK,
    LANES = JOB_DISKS_MAX * LANES_PER_DISK
};

/* The two lanes above are those of disk 0, the node's directory. */
static inline enum coroutine_lane lane_on_disk(enum coroutine_lane lane, u32 disk)
{
    return (enum coroutine_lane)(disk * LANES_PER_DISK + lane);
}

struct coroutines {
    const struct self *self;
    struct schedule schedule;
    struct list running, spare;
    u32 spare_count;
    u64 next_stream;
    struct job_class lanes[LANES];
};

void coroutines_init(struct coroutines *set, const struct self *self);
void coroutines_done(struct coroutines *set); /* cancels all */
bool coroutines_turn(struct coroutines *set); /* true: more are ready */
nanos coroutines_deadline(const struct coroutines *set);
/* The jobs that the lane has not submitted yet end with ERR_IO, and never run. */
void coroutines_fail_waiting(struct coroutines *set, enum coroutine_lane lane);

/* `run` begins in a later call of coroutines_turn. The result is valid until `run` returns.
 * The coroutine inherits the running owner, and is background work if there is none. */
struct coroutine *coroutine_start(struct coroutines *set, coroutine_fn run, void *context);
void coroutine_set_owner(struct coroutine *co, u32 owner);
void coroutine_wake(struct coroutine *co); /* NULL is accepted */
/* Only while the node is freed, when no job runs any more: runs the coroutine to its end, with
 * every wait failing at once. */
void coroutine_cancel(struct coroutine *co);

/* ---- Inside a coroutine ---- */

struct coroutines *coroutine_set(const struct coroutine *co);
nanos coroutine_now(const struct coroutine *co);
bool coroutine_is_cancelled(const struct coroutine *co);
/* What its requests to partitions and chunk groups carry. Zero at the start. */
struct trace_context *coroutine_trace(struct coroutine *co);

/* Waits for a wake, or until that time. False, without waiting: the time has passed, or the
 * coroutine is cancelled. */
bool coroutine_wait(struct coroutine *co, nanos until);
bool coroutine_sleep(struct coroutine *co, nanos duration); /* false: cancelled */

/* Runs `work` on a worker thread and waits for its result. ERR_CANCELLED: it may not have run. */
MUST_USE err coroutine_run_job(struct coroutine *co, enum coroutine_lane lane,
                               err (*work)(void *context), void *context);

struct coroutine_job { /* private */
    struct env_job work;
    struct coroutine *co;
    enum coroutine_lane lane;
    err (*run)(void *context);
    void *context;
    bool has_ended;
};

/* The same in two steps, so that the coroutine can work meanwhile. Each job must be awaited. */
void coroutine_start_job(struct coroutine *co, struct coroutine_job *job, enum coroutine_lane lane,
                         err (*work)(void *context), void *context);
MUST_USE err coroutine_await_job(struct coroutine_job *job);
