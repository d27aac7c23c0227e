/* Moves sagas on (saga/saga.lua): the node that leads their partition looks what time brings, and makes their HTTP calls. All that is to
 * be remembered is in the partition; so when the node dies, the next leader's goes on. A door that takes nobody in. */
#pragma once

#include "frontend/redis/extension.h"
#include "server/node/door.h"

extern const struct door_ops sagas_service;
extern const struct redis_commands saga_commands;            /* clients use FCALL */
struct outbound_pool *sagas_http_pool(const struct node *n); /* for post.h */
void sagas_put_metrics(const void *door, struct buf *out);
