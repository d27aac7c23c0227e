/* A partition's shares of recent queries of one index. Its owner clears it whenever a document
 * changes, and a share ends when one of its documents expires, so a hit is never stale. */
#pragma once

#include "base/buf.h"
#include "base/hash_table.h"
#include "base/list.h"

#define SEARCH_CACHE_BYTES MIB

struct search_cache {
    struct hash_table by_request;
    struct list shares; /* the least recently used first */
    size_t bytes;
    u64 version; /* counts the changes */
    u64 hits;
};

void search_cache_init(struct search_cache *c);
void search_cache_clear(struct search_cache *c); /* also frees its memory */

/* `request` identifies the arguments and the user's rights. The share is borrowed until the next call. */
bool search_cache_find(struct search_cache *c, str request, u64 now_us, str *share);
/* Ignored if the cache was cleared since `version`, or the share is large. */
void search_cache_put(struct search_cache *c, u64 version, str request, str share, u64 until_us);
