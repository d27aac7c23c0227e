/* A verb on a subscription needs the right to read every key with the subscription's prefix. Only the
 * partitions know that prefix. So for a user who may not read all keys, the frontend first lists the
 * subscriptions, and then sends the verb. Replicas of any release serve both. From level 4 on the
 * replicas check a write again, because the name may have got another prefix since the list. */
#pragma once

#include "frontend/redis/gather.h"

struct call;
struct entry;

/* As struct object_rule has them. The last two leave the prefix to redis_subscription_submit. */
bool redis_may_subscribe(const struct call *call);
bool redis_may_use_subscription(const struct call *call);
bool redis_may_move_subscription(const struct call *call);

/* False: the call needs no look-up of a prefix, and nothing was done. */
bool redis_subscription_submit(const struct call *call, const struct entry *header);

const struct gather_rule *redis_whole_rule(const char *command); /* whole_database.c; or NULL */
