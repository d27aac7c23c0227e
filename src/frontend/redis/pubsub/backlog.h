/* Messages and listings of channels that are too much work for one iteration. They run in time
 * slices, in order for each keyspace, and others_reply gets their results. */
#pragma once

#include "frontend/redis/pubsub/others.h"

/* A keyspace's producers on this node wait. So does a client with as much in unanswered messages. */
#define BACKLOG_BYTES_PAUSE (4 * MIB)
/* Each further message first runs slices of its keyspace's backlog. If the backlog doubles all the
 * same, the keyspace's subscribers are disconnected as too slow. */
#define BACKLOG_BYTES_HIGH (32 * MIB)

struct redis_command;
/* True: the command may publish and must wait. The backlog wakes the client later. */
bool backlog_pauses(struct client *c, const struct redis_command *cmd);

void backlog_add_message(struct redis_door *d, const struct message *m, struct asker asker);
void backlog_add_listing(struct redis_door *d, const struct channels_ask *a, struct asker asker);
