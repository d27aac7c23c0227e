/* Links between clusters: the columns of the row in feature/features.c. */
#pragma once

#include "feature/origins/source.h"
#include "frontend/redis/extension.h"
#include "server/node/door.h"

extern const struct redis_commands link_commands;
extern const struct keyspace_policy link_policy;
extern const struct origin_source link_origin_source; /* of a cache */
extern const struct door_ops links_service;
void links_put_metrics(const void *service, struct buf *out);
void links_put_status(const void *service, struct buf *out);

#define COMMAND(name, handler, ...) void handler(struct call *call);
#define CONTAINER(...)
#include "feature/links/commands.def"
