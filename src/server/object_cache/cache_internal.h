/* What the files of this folder ask of each other. */
#pragma once

#include "base/mutant.h"
#include "server/object_cache/cache.h"
#include "server/object_cache/remote.h"

/* ---- entries.c ---- */

/* `now_us` is the time of the entry's partition. Any status but BUCKET_OK ends the scan. */
typedef enum bucket_status cache_visitor(void *context, const struct bucket_entry *listed,
                                         u64 now_us);
enum bucket_status cache_scan(struct coroutine *co, const struct cache_link *link,
                              enum bucket_table table, cache_visitor *visit, void *context);

/* ---- follower.c ---- */

void cache_follow(struct coroutine *co, void *cache);
/* Asks the source for its changes after `cursor`. `out` borrows from call->body. */
bool cache_fetch_changes(struct remote_call *call, str cursor, struct cache_changes *out);
