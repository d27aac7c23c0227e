/* The rows of a Redis keyspace group: sixteen databases, each a keyspace, in one store, changed by
 * log entries only. All time, chance and identity come from the entry, so replicas that applied the
 * same entries hold the same bytes. Nobody is answered here: the commands of kv/redis/ stand on
 * these rows. */
#pragma once

#include "replica/machine/machine.h"
#include "replica/machine/span.h"
#include "storage/store/store.h"

#define KV_DATABASES      16
#define KV_DELETE_BUCKETS 1024

struct kv; /* databases, counters, clock, delete buckets; rows are the store's */

struct kv_options {
    struct span span; /* at first; slot_last 0 and not by_key: all; by_key: all */
    /* The store's keyspace ids this state machine may give out; count 0: from 1 on. Sixteen are
     * taken at once (by a split's child none: its rows lie where they were), and one by each
     * view_flush of a database that holds something. */
    u32 keyspace_first, keyspace_count;
    /* These decide replies, so they must be the same on all nodes of a group. */
    size_t value_bytes_max; /* 16 MiB: proto-max-bulk-len as we document it */
    /* Steps an entry may take (rule: no turn exceeds 50 ms); 0: any. A step is about 100 ns: an
     * argument, a row walked over, 1 KiB written, 32 cells of LCS. Half a million fit the rule. */
    u64 step_budget;
    /* Steps an entry takes in one turn, if others than those of strings may go on in the next, and beyond the
     * budget when the log says so (machine.h); 0: it ends in one turn. */
    u64 turn_steps;
    /* Rows a read walks over in one turn; 0: any. KEYS goes on in the next, SCAN returns earlier
     * than its COUNT asks for. */
    u64 walk_rows_max;
};

struct kv *kv_new(struct store *store, const struct kv_options *options);
void kv_free(struct kv *kv);
const struct kv_options *kv_options(const struct kv *kv);
const struct kv_txns *kv_txns(const struct kv *kv); /* NULL: there were none */

/* Everything of the state machine that is not a row: part of the checkpoint's marker. */
void kv_state_encode(const struct kv *kv, struct buf *out);
/* Resets first; empty bytes: a fresh state. */
MUST_USE err kv_state_decode(struct kv *kv, str bytes);
/* Some rows are lost: the state's counts are taken from the others. Looks at all. */
MUST_USE err kv_recount(struct kv *kv);

/* A digest of all live rows and state; equal on replicas at equal applied index. Walks
 * everything. */
MUST_USE err kv_digest(struct kv *kv, u64 *out);

struct kv_db_stats {
    u64 keys, expires;
};
void kv_db_stats(const struct kv *kv, u8 db, struct kv_db_stats *out);
u64 kv_key_count(const struct kv *kv); /* of all databases */
u64 kv_bytes(const struct kv *kv);     /* of their keys and values, as far as they were counted */

/* What this replica has seen go since it began. */
struct kv_counts {
    u64 expired, evicted;
    u32 stale_ppm; /* keys whose time was over, among those with one that were looked at lately, */
    u64 ttl_ms;    /* and how long the others had, on average */
    /* Large values and flushed keys leave memory after the command: so many have yet to, and have.
     * kv_counts_lately alone knows them. */
    u64 freeing, freed;
};
const struct kv_counts *kv_counts(const struct kv *kv);
void kv_counts_lately(const struct kv *kv, struct kv_counts *out); /* since the reset */
void kv_counts_reset(struct kv *kv);

/* ---- Time ---- */

u64 kv_clock_hlc(const struct kv *kv); /* the highest applied hlc */
/* How far that is ahead of the time it tells, by which keys expire: docs/formats/entry.md, TICK. */
u64 kv_ahead_us(const struct kv *kv);

bool kv_may_expire(const struct kv *kv); /* some key, or a field, has a time to end at */

/* Leader's active expiry: look at about `rows` rows from an internal place and append those expired
 * at now_us as the body of a TICK entry. *found is how many keys it named. Databases without an
 * expiring key are passed by. */
MUST_USE err kv_find_expired(struct kv *kv, u64 now_us, u32 rows, struct buf *tick_body,
                             u32 *found);

/* ---- History ---- */

/* The history has versions out of order, as apply rules 1 can record them. */
bool kv_history_is_damaged(const struct kv *kv);

/* ---- Which keys are ours ---- */

/* Only some keys were copied here: `fn` hears of each that is looked for and not found. No command about a whole
 * database runs here then, if a script calls it. */
typedef void (*kv_lacks_fn)(void *context, u8 db, str key);
void kv_is_copy(struct kv *kv, kv_lacks_fn fn, void *context);

const struct span *kv_span(const struct kv *kv);
bool kv_has_all_keys(const struct kv *kv);
bool kv_has_key(const struct kv *kv, str key);
u64 kv_keys_in_slot(const struct kv *kv, u8 db, u16 slot);

/* It has all slots as when it was new: it was never given some, split or merged. */
bool kv_is_unbounded(const struct kv *kv);
/* These slots are its own from now on. False: it is not unbounded, or holds keys already; nothing
 * changed. */
bool kv_set_slots(struct kv *kv, u16 first, u16 last);

/* Slots from `slot` on, or keys from `key` on, go, with the rows they have, to a child: its state
 * and extents are appended, ids to give out block_first.. are its own. The store is told at
 * once. */
bool kv_can_split(const struct kv *kv, u16 slot, str key);
MUST_USE err kv_split(struct kv *kv, u16 slot, str key, u32 block_first, u32 block_count,
                      struct buf *child_state, struct store_extents *child_extents);
/* A key that has half of the keys below it; empty: there are too few. By key. */
MUST_USE err kv_middle(const struct kv *kv, struct buf *key);

/* Take the right neighbour in. Its rows are all in the kvs; `ver` as an entry's. Not possible where
 * a keyspace id would come to stand for two databases: SWAPDB was run on one of the two alone. */
bool kv_can_merge(const struct kv *left, const struct kv *right);
void kv_merge(struct kv *left, const struct kv *right, u64 ver);

/* ---- Rows in order ---- */

/* store_scan over all rows of a database, live or not. *next is where to go on, 0 at the end. */
MUST_USE err kv_scan_db(const struct kv *kv, u8 db, u64 cursor, u64 count, store_visit_fn visit,
                        void *context, u64 *next);
/* By key: where the right neighbour's rows go on; 0: there is none. By slot 0, too. */
u64 kv_scan_behind(const struct kv *kv, u8 db);
/* By key: rows of [from, to), up to `count`. `next` is the key to go on at, where *more is set:
 * here, or at the right neighbour's if the range ends there. */
MUST_USE err kv_scan_range(const struct kv *kv, u8 db, str from, str to, u64 count,
                           store_visit_fn visit, void *context, struct buf *next, bool *more);
/* The key of a row at a chance place, wrapping. */
MUST_USE err kv_any(const struct kv *kv, u8 db, u64 chance, struct buf *key, bool *found);

/* For a backup: where each database lies now, and how many rows there are. */
void kv_backup_begin(const struct kv *kv, struct buf *state, u64 *rows);
void kv_backup_add_db(const struct kv *kv, u8 db, struct buf *state); /* one database of those */
/* Whose row it was then. False: nobody's; its database was emptied, and it is not swept away yet. */
bool kv_backup_db(str state, u32 keyspace, str key, u8 *db);
