/* The workplaces of a node, one for each keyspace. A workplace runs its tasks in order, on a fiber that
 * is suspended at the end of each time slice. So a long command holds up only its own keyspace. */
#pragma once

#include "frontend/redis/txn/workplace.h"
#include "runtime/env/env.h"

struct workplace_task { /* embedded */
    /* Any call of workplace.h may suspend this function, and the cluster map may change meanwhile. */
    void (*run)(struct workplace_task *task, struct workplace *w);
    void (*done)(struct workplace_task *task); /* may free the task */
    struct list link;
};

struct workplaces *workplaces_new(struct env *env, size_t value_bytes_max);
void workplaces_free(struct workplaces *set); /* calls no `done` */

/* A short task is done before this function returns. */
void workplaces_start(struct workplaces *set, u32 keyspace, struct workplace_task *task);
void workplaces_turn(struct workplaces *set); /* the stage RUN_WORKPLACES of the run queue */
