/* Differentially private queries and secret-shared sums: the columns of the row in feature/features.c. */
#pragma once

#include "frontend/redis/extension.h"
#include "server/node/door.h"

extern const struct redis_commands privacy_commands;
extern const struct door_ops privacy_service;
void privacy_put_metrics(const void *service, struct buf *out);
void privacy_put_status(const void *service, struct buf *out);

#define COMMAND(name, handler, ...) void handler(struct call *call);
#define CONTAINER(...)
#include "feature/privacy/commands.def"
