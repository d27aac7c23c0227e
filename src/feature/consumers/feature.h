/* Views, triggers and processors: the columns of the row in feature/features.c. */
#pragma once

#include "frontend/redis/extension.h"
#include "server/node/door.h"

extern const struct redis_commands consumer_commands;
extern const struct keyspace_policy view_policy;
extern const struct redis_hooks consumer_hooks;
extern const struct door_ops consumers_service;
void consumers_put_metrics(const void *service, struct buf *out);
void consumers_put_status(const void *service, struct buf *out);

#define COMMAND(name, handler, ...) void handler(struct call *call);
#define CONTAINER(...)
#include "feature/consumers/commands.def"
