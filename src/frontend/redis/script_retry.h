/* A script goes to the partition of its declared keys. If it turns out to need keys of others, a
 * locked key, or a text that the partition lacks, the partition does nothing and says so
 * (kv/redis/stopped.h), and this node runs the request again as a transaction.
 *
 * That keeps the connection's order only if nothing was sent behind the script, so on several
 * partitions the next request waits for it. A script whose first key has a hash tag is taken to stay
 * in its partition, as in Redis Cluster, and is pipelined. */
#pragma once

#include "frontend/redis/slot.h"

struct call;

/* A script of this connection can be retried for the sake of another partition. */
bool redis_scripts_may_spread(struct client *c);
/* A script without a hash tag in its first key, in a keyspace where it may use other partitions. */
bool redis_script_may_leave(const struct call *call);
/* The slot is about to send this script to that partition. */
void redis_script_hold(struct slot *s, const struct call *call, u64 part);
/* True: the request runs again, and the slot is answered later. */
bool redis_script_retry(struct slot *s, str reply);
