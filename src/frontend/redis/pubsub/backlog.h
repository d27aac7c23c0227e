/* Messages and listings of channels that are too much work for one iteration. They run in time
 * slices, in order for each keyspace, and others_reply gets their results. */
#pragma once

#include "frontend/redis/pubsub/others.h"

/* Above this, each further message first runs slices of its keyspace's backlog. If the backlog doubles
 * all the same, the keyspace's subscribers are disconnected as too slow. */
#define BACKLOG_BYTES_HIGH (16 * MIB)
#define BACKLOG_BYTES_PIPELINED                                                                    \
    (4 * MIB) /* above this, a PUBLISH waits for its client's earlier ones */

void backlog_add_message(struct redis_door *d, const struct message *m, struct asker asker);
void backlog_add_listing(struct redis_door *d, const struct channels_ask *a, struct asker asker);
