/* The task of each partition that this node leads in a keyspace with an origin. It delivers the
 * pending writes, starts the loads of refresh-ahead, and keeps the partition's settings equal to the
 * catalogue. Its context is a struct origins. */
#pragma once

#include "server/tasks/tasks.h"

struct core;

extern const struct task_type origin_task_type;

/* Wakes the task if its partition has new work. */
void origin_task_poll(struct task *task);
u64 origin_task_pending(const struct task *task); /* keys, as of the latest poll */
/* Appends an element to the open JSON array `origins` of /v1/local. */
void origin_task_put_status(const struct task *task, const struct core *map, struct buf *out);
