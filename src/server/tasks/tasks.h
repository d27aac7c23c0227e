/* Background tasks on the leaders of partitions. A task type says which partitions need a task.
 * This module starts one task for each such partition that this node leads, runs it at its due
 * time, and stops it when the leadership, the partition or the need is gone.
 *
 *     struct compactor { struct task task; u64 offset; };      // the task comes first
 *     tasks = tasks_new(self, parts, &compactor_type, context);
 *     tasks_turn(tasks);                                       // in each turn of the node
 *     wake_at = min(wake_at, tasks_deadline(tasks));
 *
 * A task is not a lock. It starts and stops up to TASKS_SCAN_INTERVAL after the change, and its
 * requests go to whichever node leads. Two nodes may therefore run the task of one partition at the
 * same time: keep its progress in the partition, and make its writes safe to repeat. */
#pragma once

#include "base/hash_table.h"
#include "server/gateway/gateway.h"

#define TASKS_SCAN_INTERVAL NANOS_SEC

struct machine;
struct task;
struct tasks;

/* `reply` is borrowed for the call. */
typedef void (*task_reply_fn)(struct task *task, const struct gateway_reply *reply);

struct task {
    u64 partition;
    void *context; /* as given to tasks_new */

    /* Private to tasks.c. */
    struct tasks *tasks;
    struct list link;
    struct hash_link by_partition;
    bool must_stop;
    nanos due;
    struct gateway *gateway; /* of the request in flight; NULL: there is none */
    struct gateway_request request;
    task_reply_fn on_reply;
};

struct task_type {
    size_t task_bytes; /* of a struct that begins with struct task; the rest starts as zeros */
    /* Asked in each scan, about each partition that this node leads. */
    bool (*is_needed)(void *context, u64 partition, const struct machine *machine);
    /* The task is due and has no request in flight. A new task is due at once; after this call it
     * is due only by task_wake_at. */
    void (*run)(struct task *task);
    /* The last call before the task is freed. Its request is cancelled, but a write that was sent
     * may still be applied. Optional. */
    void (*stop)(struct task *task);
};

/* Registers a task type on this node. All arguments must outlive the result. */
struct tasks *tasks_new(const struct self *self, struct parts *parts, const struct task_type *type,
                        void *context);
void tasks_free(struct tasks *t); /* stops all tasks; call it before the partitions are freed */

void tasks_turn(struct tasks *t);
/* For tasks that depend on the cluster map. After a change of `epoch` the next turn scans at once,
 * and all tasks are due. */
void tasks_follow_map(struct tasks *t, u64 epoch);
nanos tasks_deadline(const struct tasks *t);

struct task *tasks_find(const struct tasks *t, u64 partition); /* NULL: it has no task here */
/* The tasks in the order of their start. NULL asks for the first, and follows the last. */
struct task *tasks_next(const struct tasks *t, const struct task *task);

/* ---- for a task ---- */

/* Replaces the due time. NANOS_NEVER: the task sleeps. */
void task_wake_at(struct task *task, nanos at);

/* Sends an entry to the task's partition, and takes over the reference. A task has one request in
 * flight at most. `on_reply` is called once, after this call has returned, unless the task stops
 * first. It may send the next request. */
void task_send(struct task *task, enum gateway_kind kind, struct rcbuf *entry,
               task_reply_fn on_reply);
