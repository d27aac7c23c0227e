/* A keyspace as a cache (machine/cache.h): how much memory its keys take, when they were used, and
 * which should go. All of it is this replica's own, and none of it decides anything: a leader finds
 * candidates, an EVICT entry names them, and each replica drops those that nobody has changed
 * since. */
#pragma once

#include "base/hash.h"
#include "model/kv/ages.h"
#include "model/kv/state.h"
#include "model/kv/view.h"
#include "replica/machine/cache.h"

#define CANDIDATES_MAX 16   /* Redis keeps as many */
#define UNDER_WAY      8192 /* buckets */

struct candidate {
    u64 score; /* the greater, the rather */
    u64 hash, mod_ver, bytes;
    u8 db;
    struct buf key;
};

#define NEWS_MAX 1024

struct kv_cache {
    struct cache set;
    struct ages ages; /* of policies that mind uses */
    struct prng chance;
    u32 largest[KV_DATABASES]; /* keys of a slot, or of a piece: no more than these were seen */
    struct { /* reads that other replicas should know of: the next EVICT entry tells them */
        u64 hashes[NEWS_MAX];
        u32 count;
        u64 score; /* of what went last; 0: nothing has */
    } news;
    struct candidate candidates[CANDIDATES_MAX]; /* the best one last */
    u32 candidate_count;
    /* Keys that EVICT entries under way name, by hash: how many. Two in one bucket only keep each
     * other from being named twice. */
    u8 under_way[UNDER_WAY];
    u32 under_way_count;
    struct buf pinned_windows; /* the arguments of each kv_pin_windows */
};

/* From now on; all zero: it is none. */
void kv_set_cache(struct kv *kv, const struct cache *set, u64 now_us);
const struct cache *kv_cache_settings(const struct kv *kv); /* NULL: it is none */
void kv_cache_free(struct kv *kv);

/* ---- uses ---- */

static inline u64 kv_use_hash(u8 db, str key) { return hash_mix(hash64(key.at, key.len), db); }
/* By the view's time. Once for each command and key, however often that looks for it. */
void kv_note_use(struct view *v, u8 db, str key, bool is_new);
/* As an operator says: unused for so long, or so often used. */
void kv_set_use(struct view *v, u8 db, str key, u64 idle_us, u8 count);
/* False: nobody keeps that. */
bool kv_idle_us(struct view *v, u8 db, str key, u64 *out);
bool kv_use_count(struct view *v, u8 db, str key, u8 *out);

/* ---- what goes: victims.c ---- */

/* Never evicts the key `list`, or a hash without a TTL whose key begins with `prefix` and ends with a
 * colon and a multiple of `hop_ms`. The list may be in another partition, so only the name decides. */
void kv_pin_windows(struct kv_cache *c, str list, str prefix, u64 hop_ms);
/* The body of an EVICT entry: keys that free so many bytes, but no more than that count. None: no key
 * may go. `is_first`: no such entry is under way. */
MUST_USE err kv_find_victims(struct kv *kv, u64 now_us, const struct victims *wanted, bool is_first,
                             struct buf *body, struct victims *found);
/* An EVICT entry. */
MUST_USE err view_evict(struct view *v, str body);

/* ---- how much there is: meter.c ---- */

/* What the rows of all databases take in memory, if all of them are there. */
u64 kv_used_bytes(const struct kv *kv);
bool kv_is_measured(const struct kv *kv); /* kv_bytes covers all rows */
u64 kv_row_bytes(str key, const struct kv_row *row);
/* After a start or a split the number is a guess, by the rows looked at so far. Look at about so
 * many more; *more: there are some left. */
MUST_USE err kv_measure(struct kv *kv, u32 rows, bool *more);
