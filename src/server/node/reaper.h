/* A task of the metadata leader that deletes the data of hidden keyspaces (model/core/hidden.h):
 * when their time is up, or oldest first while a disk is full. A keyspace with subjects is emptied
 * instead, and stays if it has erasure records. */
#pragma once

#include "server/tasks/tasks.h"

extern const struct task_type reaper_task_type; /* its context is the node */
