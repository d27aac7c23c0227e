/* The Redis door: client connections, their RESP bytes and back-pressure, and the commands about
 * the connection itself. Data commands go to the gateway as entries. */
#pragma once

#include "runtime/env/env.h"
#include "server/node/door.h"
#include "server/node/node.h"

struct redis_door;

extern const struct door_ops redis_door_ops;

/* The functions of the table (server/node/door.h). */
void *redis_door_new(struct node *n, u32 kind);
MUST_USE err redis_door_open(void *door, char *problem, size_t size);
void redis_door_free(void *door);
void redis_door_on_event(void *door, const struct env_event *ev);
MUST_USE err redis_door_on_frame(void *door, node_id from, const struct frame *f, str body);
void redis_door_on_lost(void *door, node_id peer);
void redis_door_on_notices(void *door, u64 part, const struct feed *feed); /* pubsub/notices.c */
bool redis_door_turn(void *door);
void redis_door_flush(void *door);
nanos redis_door_deadline(const void *door);
bool redis_door_stopping(void *door);

/* The frontend's own work in an iteration, as struct admission_ops describes it. */
void redis_door_begin_turn(struct redis_door *d);
bool redis_door_before_requests(struct redis_door *d);

/* The port bound: config.redis_port, or what the system chose for 0. */
u16 redis_door_port(const struct redis_door *d);
