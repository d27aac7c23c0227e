/* PUBSUB on behalf of a script. */
#pragma once

#include "frontend/redis/slot.h"

/* `s` is NULL if the request was cancelled. */
typedef void pubsub_reply_fn(struct slot *s, void *context, str reply);

/* Asks all nodes about the slot's keyspace. Calls `done` once, perhaps before returning. */
void redis_pubsub_query(struct slot *s, const str *argv, u32 argc, void *context,
                        pubsub_reply_fn *done);
