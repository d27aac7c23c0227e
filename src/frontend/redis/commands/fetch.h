/* Subscriptions in a keyspace of any number of partitions. */
#pragma once

#include "frontend/redis/gather.h"

struct call;
struct entry;

void redis_fetch_submit(const struct call *call, const struct entry *header); /* Q.FEED FETCH */

/* As struct gather_rule has them. Each keeps its result in g->items. */
bool redis_take_barrier(struct gather_result *g, u64 part, str reply);
bool redis_take_backfill(struct gather_result *g, u64 part, str reply);
bool redis_take_subscriptions(struct gather_result *g, u64 part, str reply);
