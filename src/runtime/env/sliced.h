/* Long work outside replicas that needs the event loop's data. Each owner's tasks run in order, on a
 * fiber that is suspended at the end of each time slice. So a long task holds up only its owner. */
#pragma once

#include "base/list.h"
#include "base/meter.h"
#include "runtime/env/env.h"

struct sliced_task { /* embedded */
    /* A meter with this scheduler may suspend the function, and the loop runs meanwhile. */
    void (*run)(struct sliced_task *task, struct meter_scheduler *scheduler);
    void (*done)(struct sliced_task *task, bool is_cancelled); /* may free the task */
    size_t bytes;                                              /* for sliced_bytes */
    struct list link;
};

struct sliced { /* the queues for one kind of task */
    struct env *env;
    size_t stack_bytes;
    struct list queues;
    struct fiber *spare;
};

void sliced_init(struct sliced *s, struct env *env, size_t stack_bytes);
void sliced_done(struct sliced *s); /* a suspended `run` first runs to its end */

void sliced_start(struct sliced *s, u32 owner, struct sliced_task *task);
size_t sliced_bytes(const struct sliced *s, u32 owner); /* of its tasks that are not done */
void sliced_run_now(struct sliced *s, u32 owner);       /* one slice, if the owner has a task */
void sliced_turn(struct env *env);                      /* the stage RUN_SLICED of the run queue */
