/* One runner for each definition of the catalogue, on the leader of a partition. This module starts
 * a runner when the definition or the leadership arrives, replaces the runner when the definition
 * changes, and stops the runner when either is gone.
 *
 *     struct my_runner { struct definition_runner base; ... };
 *     runners_init(&set, self, parts, routes, &my_type);
 *     tasks_follow_map(set.tasks, epoch);                      // in each turn of the node
 *     tasks_turn(set.tasks);
 *
 * Runners belong to tasks, and a task is not a lock (tasks.h): two nodes may run one definition at
 * the same time. */
#pragma once

#include "model/core/definitions.h"
#include "server/tasks/tasks.h"

struct routes;
struct runners;

struct runners_task { /* of one partition; the task's context is the struct runners */
    struct task task;
    struct list runners; /* private to runners.c; zeros until the first run */
};

struct definition_runner { /* private to runners.c */
    struct list link;
    struct runners_task *task;
};

struct runner_type {
    /* The leader of the metadata service runs the definitions of all keyspaces. Otherwise the leader
     * of a partition runs definitions of that partition's keyspace. */
    bool is_cluster_wide;
    bool (*selects)(struct runners *set, const struct core_definition *d, u64 partition);
    /* `map` and `d` are borrowed for the call. */
    struct definition_runner *(*start)(struct runners *set, const struct core *map,
                                       const struct core_definition *d);
    /* Whether the runner has this version of this definition. */
    bool (*runs)(const struct definition_runner *r, const struct core_definition *d);
    void (*stop)(struct runners *set, struct definition_runner *r); /* frees the runner */
    /* Further work of the same task, whose struct then begins with struct runners_task. Optional. */
    const struct task_type *upkeep;
};

struct runners {         /* embedded in its owner */
    struct tasks *tasks; /* the owner gives them their turns */

    /* Private to runners.c. */
    struct routes *routes;
    const struct runner_type *type;
    struct task_type task_type;
};

void runners_init(struct runners *set, const struct self *self, struct parts *parts,
                  struct routes *routes, const struct runner_type *type);
void runners_done(struct runners *set); /* stops all runners, without a use of `routes` */

/* The runners of this node. NULL asks for the first, and follows the last. */
const struct definition_runner *runners_next(const struct runners *set,
                                             const struct definition_runner *r);
