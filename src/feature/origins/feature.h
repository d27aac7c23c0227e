/* Caches over an origin: the columns of the row in feature/features.c. */
#pragma once

#include "frontend/redis/extension.h"
#include "server/node/door.h"

extern const struct redis_commands origin_commands;
extern const struct keyspace_policy origin_policy;
extern const struct redis_hooks origin_hooks;
extern const struct door_ops origins_service;
void origins_put_metrics(const void *service, struct buf *out);
void origins_put_status(const void *service, struct buf *out);

#define COMMAND(name, handler, ...) void handler(struct call *call);
#define CONTAINER(...)
#include "feature/origins/commands.def"
