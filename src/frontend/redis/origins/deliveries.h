/* The task of each partition that this node leads in a keyspace with an origin. It delivers the
 * pending writes, starts the loads of refresh-ahead, and keeps the partition's settings equal to the
 * catalogue. Its context is a struct origins. */
#pragma once

#include "server/tasks/tasks.h"

extern const struct task_type origin_task_type;

/* Wakes the task if its partition has new work. */
void origin_task_poll(struct task *task);
u64 origin_task_pending(const struct task *task); /* keys, as of the latest poll */
