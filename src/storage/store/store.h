/* The state store of one partition: a front table in memory that answers reads and takes writes, over
 * a kvs that a checkpointer feeds with sorted batches. The log makes the front table replayable, so
 * nothing here is written when a row changes.
 *
 * A row is a user key's head row, or a page of a value that is too large for one row: the value bytes of both are opaque here
 * (kv/view.h gives them meaning).
 * Rows are ordered by (keyspace, slot, 48-bit hash, key), or, in a store by key, by (keyspace, key): docs/formats/keys.md.
 * A row in the front table is resident-clean (also in the kvs), dirty (newer than the kvs) or a dirty
 * tombstone. Clean rows are a CLOCK cache; dirty ones are pinned until a checkpoint wrote them. */
#pragma once

#include "base/meter.h"
#include "runtime/env/env.h"
#include "storage/store/kvs.h"

struct store;

/* Memory that several stores of a node share: each counts in it what it takes, and evicts clean rows while
 * all of them together are above the limit. */
struct store_budget {
    size_t bytes, bytes_max;
};

/* Stores above their budget evict clean rows. Is a checkpoint of the store with the most dirty bytes needed as well? Small
 * checkpoints multiply the work of compaction, so one is forced only if eviction is running out of clean rows. */
bool store_budget_needs_checkpoint(const struct store_budget *b, size_t all_dirty, size_t most_dirty);

/* A spared store evicts only if the others cannot keep the budget. */
void store_spare(struct store *s, bool is_spared);
bool store_is_evicting(struct store *s);

struct store_options {
    u64 part; /* names the partition-local rows */
    bool by_key; /* the order of all its rows, for ever */
    /* The keyspace ids that are this store's alone; count 0: all. Other stores may lie on the same kvs. */
    u32 keyspace_first, keyspace_count;
    size_t memory_bytes_max;     /* front table: dirty + clean; clean rows are evicted above it */
    struct store_budget *budget; /* instead of memory_bytes_max; outlives the store. NULL: its own */
};

struct store *store_new(struct kvs *kvs, const struct store_options *options);
void store_free(struct store *s);
/* Reads, writes and scans of rows report to this meter, and so does the state machine above. */
struct meter *store_meter(struct store *s);

/* What values of heads begin with may be shorter in memory than it is stored. Either function gives the other form of the first *taken
 * bytes of a value, and its length. Set before the first row is read or written. */
enum { STORE_HEAD_MAX = 64 };
struct store_heads {
    size_t (*stored)(str in_memory, u8 out[STORE_HEAD_MAX], size_t *taken);
    size_t (*in_memory)(str stored, u8 out[STORE_HEAD_MAX], size_t *taken);
};
void store_set_heads(struct store *s, const struct store_heads *heads);

/* Point reads. *value is borrowed until the next store call that is not a read. A miss asks the kvs and
 * caches what it finds. An error is the kvs's: the node must stop. */
MUST_USE err store_get(struct store *s, u32 keyspace, str key, str *value, bool *found);

/* A hint, with no effect but on time: this key will be read or written soon. The cost of a get or put is
 * waiting for memory; hints for all keys of a batch before its first use let those waits overlap
 * (measured: a quarter to a half less time, docs/design/storage.md). A row is asked for four hints later,
 * when its leaf has arrived. */
void store_prefetch(struct store *s, u32 keyspace, str key);

/* While set, a point read that would wait for the disk fails with ERR_WOULD_BLOCK. */
void store_memory_only(struct store *s, bool on);

/* For a reader of more rows than fit into memory, who prevents eviction: while an arena is set and the store is well above
 * its budget, a point read that misses copies the row there and does not cache it. Returns the previous arena, or NULL. */
struct mem_arena;
struct mem_arena *store_overflow_to(struct store *s, struct mem_arena *arena);

/* Reads of head rows on worker threads, with no effect but on time.
 *
 *     u64 ticket = store_fetch(s, keyspace, key);
 *     while ((job = store_next_fetch(s))) submit it, and call store_fetch_done at its end;
 *     ... once !store_is_fetching(s, ticket), store_get most likely needs no disk
 *
 * Ticket 0: no read was started. Tickets grow, and each stands for all before it. No submitted job may be running when
 * the store is freed. */
bool store_may_miss(const struct store *s); /* false: every row is in memory */
u64 store_fetch(struct store *s, u32 keyspace, str key);
struct env_job *store_next_fetch(struct store *s);
MUST_USE bool store_fetch_done(struct store *s, struct env_job *job); /* false: it has more to read; submit it again */
bool store_is_fetching(const struct store *s, u64 ticket);

/* The pages that a request needs are found by a trial run, a probe. Between these calls, a point read that would wait
 * for the disk starts a fetch and fails with ERR_WOULD_BLOCK. A probe costs time, so store_probe_begin returns false
 * unless pages of this keyspace have been missing lately. store_probe_end returns the ticket. */
bool store_probe_begin(struct store *s, u32 keyspace);
u64 store_probe_end(struct store *s);

/* Write the concatenation of two parts as the row's value (the second may be empty). */
void store_put(struct store *s, u32 keyspace, str key, str head, str body);
void store_delete(struct store *s, u32 keyspace, str key);

/* Whose pages: the life of a value. `key` is the user's key, which gives the slot (and, by key, the order). One that was
 * dropped is never named again. */
struct store_life {
    str key;
    u64 ver;
    u32 n;
};
/* Pages, by number: below 2^48. Reads and writes are those of heads in all else. */
MUST_USE err store_page_get(struct store *s, u32 keyspace, const struct store_life *life, u64 page, str *value, bool *found);
void store_page_put(struct store *s, u32 keyspace, const struct store_life *life, u64 page, str head, str body);
/* A put of the edited bytes, in place where the row allows it. */
void store_page_edit(struct store *s, u32 keyspace, const struct store_life *life, u64 page, const struct edit *edit);
void store_page_delete(struct store *s, u32 keyspace, const struct store_life *life, u64 page);
/* All pages of a life vanish, in O(1) for the caller. They are deleted on the disk in the step that writes what
 * was changed with it: the head's new value or that there is none. `pages_max`: every page number the life
 * ever used is below it; few are deleted one by one, many as a range. */
void store_drop_life(struct store *s, u32 keyspace, const struct store_life *life, u64 pages_max);
/* Every live page of a keyspace id, in order of encoded keys: for digests and tests. False ends it. */
typedef bool (*store_page_fn)(void *context, str encoded_key, str value);
MUST_USE err store_scan_pages(struct store *s, u32 keyspace, store_page_fn fn, void *context);

/* Every row of the keyspace vanishes, in O(1) for the caller. Ids are never used again. Memory and disk
 * are given back by store_tidy and the next checkpoint. */
void store_drop_keyspace(struct store *s, u32 keyspace);

/* Which rows of users a store has when that is not its whole block (docs/design/cluster.md): some slots of some keyspace
 * ids, and the ids of its block that it has not given out yet. Kept in a local row of its own, durable with the
 * checkpoint that first knows it. Of several stores on one kvs no two have the same row at any time; generation says
 * whose claim is newer where an install finds another store's rows. Filled by the adders, taken over by
 * store_set_extents. */
struct store_extent {
    struct kvs_range range; /* of encoded keys */
    u8 *bytes;
    bool is_rest;
};
struct store_extents {
    u64 generation;
    struct store_extent *at;
    u32 count, cap;
};
void store_extents_add_slots(struct store_extents *x, u32 keyspace, u16 first, u16 last);
/* [from, to) of a store by key; empty `to`: without end. */
void store_extents_add_keys(struct store_extents *x, u32 keyspace, str from, str to);
void store_extents_add_rest(struct store_extents *x, u32 first, u32 last); /* ids not given out */
void store_extents_encode(const struct store_extents *x, struct buf *out); /* the row of kind STORE_LOCAL_EXTENTS */
void store_extents_sort(struct store_extents *x); /* before it is encoded */
void extents_done(struct store_extents *x);

/* From now on. rows_come: a merge, there are rows in the kvs that this store has not met. What is lost is not
 * deleted: another store has it, or store_drop_slots_of says that nobody does. */
void store_set_extents(struct store *s, struct store_extents *x, bool rows_come);
void store_drop_slots_of(struct store *s, const struct store_extents *x);
bool store_was_cut(const struct store *s);
bool store_covers_slots(const struct store *s, u16 first, u16 last); /* of any id, as last written */
bool store_covers_keys(const struct store *s, str from, str to);

/* The next checkpoints may write local rows of this partition too (a split's other half), or delete all it has (the
 * neighbour that was merged in). */
void store_set_companion(struct store *s, u64 part);
void store_drop_local(struct store *s, u64 part);

/* What the next checkpoint deletes depends on what other stores of this kvs have by then. */
bool store_drops_among_others(const struct store *s);

/* Nothing is waiting for a checkpoint or for what follows one: neither rows nor ranges. */
bool store_is_quiet(const struct store *s);

/* The same for what is dropped alone: rows that were dropped may come back by a merge. */
bool store_can_take_rows(const struct store *s);
/* Do other stores of this kvs have rows under ids of this one's block? */
bool store_block_is_shared(const struct store *s);
/* All it had is another store's, durably: nothing is its own any more. */
void store_give_up(struct store *s);

/* After a split is durable: the cached rows that are the child's. Out of `from`, and into `to`, which has met none of their
 * keyspaces; or, to NULL, freed. No checkpoint is running. Looks at each of them. */
void store_hand_over(struct store *from, struct store *to);

/* What the engine could not read at this start (kvs_loss): is it of this store? */
bool store_lost_rows(const struct store *s);
bool store_meets_loss(const struct store *s, const struct kvs_loss *loss); /* the same of any ranges */
/* Is what says of the rest whose it is among that, or its owner's marker? */
bool store_lost_state(const struct store *s);
/* Where in it: "slots 12-14, 700", or "keys from a to b"; for people. */
void store_tell_lost(const struct store *s, struct buf *out);
/* All it has goes, durably; blocks. */
MUST_USE err store_erase(struct store *s);
/* Partitions that have local rows on this kvs, ascending, as far as that can be read. */
void store_each_part(struct kvs *k, void (*fn)(void *context, u64 part), void *context);

/* Kinds of local rows that the store knows: its own, and its owner's marker. */
enum { STORE_LOCAL_EXTENTS = 0, STORE_LOCAL_MARKER = 1 };

/* Visit live rows in order, front table merged over kvs, from position `cursor` (slot << 48 | hash48)
 * until `visit` has been called at least `count` times AND the position changes: rows that share a
 * position are visited together, so a cursor never splits them. Returns the next position, or 0 at
 * the end. Fewer than `count` may be visited before the end only if very many deleted rows stand in
 * between (some thousand; turns must be short): *next is then not 0. visit must not write to the
 * store; it returns false to stop early (next position as if the count were reached, still only
 * between positions).
 *
 * How many deleted rows there are differs from replica to replica. With STORE_EXACT added to its count a scan passes
 * all of them, however long that takes, and so ends at the same place everywhere. */
#define STORE_EXACT ((u64)1 << 63)
typedef bool (*store_visit_fn)(void *context, str key, str value);
MUST_USE err store_scan(struct store *s, u32 keyspace, u64 cursor, u64 count, store_visit_fn visit,
                        void *context, u64 *next);
/* The same up to position `last`; rows behind it count as the end. */
MUST_USE err store_scan_to(struct store *s, u32 keyspace, u64 cursor, u64 last, u64 count,
                           store_visit_fn visit, void *context, u64 *next);
/* The same in a store by key: live rows of [from, to), empty `to`: all behind. `next` gets the key to go on at, and *more is
 * set, when `count` were visited, visit returned false, or very many deleted ones were passed. */
MUST_USE err store_scan_keys(struct store *s, u32 keyspace, str from, str to, u64 count, store_visit_fn visit,
                             void *context, struct buf *next, bool *more);
MUST_USE err store_digest_keys(struct store *s, u32 keyspace, u64 *out); /* of all live rows there: the same for the same rows */
#define STORE_POSITION_MAX (((u64)1 << 62) - 1)

/* The first live row at or after position `from` and up to `last`. */
MUST_USE err store_first(struct store *s, u32 keyspace, u64 from, u64 last, struct buf *key, bool *found);
/* A live row at a pseudo-random place: the first one at or after position `from`, wrapping. */
MUST_USE err store_any(struct store *s, u32 keyspace, u64 from, struct buf *key, bool *found);

/* From now on with this budget, and perhaps in another thread than other stores of this kvs. */
void store_settle(struct store *s, struct store_budget *budget);
/* Up to `steps` units of background work: eviction above the budget, freeing dropped keyspaces and the
 * rows of finished checkpoints. Call once per turn; true if more remains. */
bool store_tidy(struct store *s, u32 steps);
/* Evicts all clean rows at once. False: the store is held, and nothing was done. */
bool store_evict_clean(struct store *s);
/* A reader rests between two turns: rows it has borrowed stay where they are unless they are written. */
void store_hold(struct store *s, bool held);

/* The same while others write: from now on the store as it is can be read by this number, with store_get and
 * store_page_get, until store_moment_end. What they lend stays until then. 0: not now; there were many in a row, or too much
 * was changed. Neither keyspaces may be dropped meanwhile nor extents set. */
u64 store_moment(struct store *s);
void store_at(struct store *s, u64 moment); /* reads are of this moment; 0: of now */
void store_moment_end(struct store *s);
bool store_has_moments(const struct store *s); /* no checkpoint may begin: it would delete what they have yet to read */

size_t store_dirty_bytes(const struct store *s);
size_t store_memory_bytes(const struct store *s);
struct store_stats {
    u64 hits, misses, kvs_reads, evicted, checkpoints, checkpoint_rows, checkpoint_bytes;
    u64 rows_resident;
    u64 rows_fetched; /* of kvs_reads, by workers */
    u64 rows_scanned; /* deleted ones included */
    u64 rows_written, bytes_written; /* puts and deletes; bytes of their values */
    u64 dropped, freed; /* values that left with all their pages, or with their keyspace, and those whose memory tidy has freed */
};
const struct store_stats *store_stats(const struct store *s);
/* Around a periodic search for expired keys. */
void store_sweep_begin(struct store *s);
void store_sweep_end(struct store *s);
/* The hits, misses and scanned rows of those searches, including one that has paused. */
u64 store_sweep_reads(const struct store *s);

/* A checkpoint: freeze the dirty generation together with the partition-local rows (marker, sessions:
 * encoded keys and values, copied), in O(local rows); run the job off the reactor; tell the store.
 * One at a time: store_checkpoint_running, which stays true until store_tidy has also looked at the
 * rows that were written (store_freeze does the rest of that at once if it is not waited for). Rows
 * changed meanwhile go to the next generation. */
struct store_checkpoint {
    struct env_job job; /* submit it; job.result is the outcome */
    struct store *store;
};
bool store_checkpoint_running(const struct store *s);
struct store_checkpoint *store_freeze(struct store *s, const struct kvs_row *local, size_t local_count);
/* After ENV_JOB_DONE; frees the checkpoint. On error nothing was written and the node must stop,
 * except ERR_NO_SPACE: the generation is thawed and may be frozen again later. */
MUST_USE err store_checkpoint_done(struct store_checkpoint *c);

/* Of a store by key: many rows below `to` (empty: anywhere) were deleted. After the next checkpoint the engine gives their space
 * back, in the background. */
void store_reclaim(struct store *s, u32 keyspace, str to);
bool store_wants_reclaim(const struct store *s); /* it waits for that checkpoint */

/* Partition-local rows as last checkpointed: 01 | part:u64be | kind:u8 | sub. */
void store_local_key(u64 part, u8 kind, str sub, struct buf *out);
MUST_USE err store_local_get(struct store *s, u8 kind, str sub, struct buf *out, bool *found);
MUST_USE err store_local_put(struct store *s, u8 kind, str value); /* at a start: blocks, and is durable */
typedef void (*store_local_fn)(void *context, str sub, str value);
MUST_USE err store_local_each(struct store *s, u8 kind, store_local_fn fn, void *context);

/* Snapshot out: everything of this store as of the last finished checkpoint, in chunks of rows
 * [klen:u32 vlen:u32 key value]*. The cursor says where the next one goes on (empty: start). A chunk has a row at least, unless
 * there are very many deleted ones in the way; *last is set when it ends the snapshot. */
struct store_snapshot;
struct store_snapshot *store_snapshot_new(struct store *s);
void store_snapshot_free(struct store_snapshot *sn);
MUST_USE err store_snapshot_chunk(struct store_snapshot *sn, struct buf *cursor, size_t bytes, struct buf *out, bool *last);

/* A key of such a chunk: a head row's, of which keyspace and user key; false: it is no head row's. */
bool store_snapshot_key(str encoded, u32 *keyspace, str *key);
bool store_snapshot_local(str encoded, u8 *kind, str *sub); /* these come before all others */
bool store_snapshot_is_page(str encoded); /* behind it come pages alone */

/* The value of a head row, appended to `out`, as it is stored. */
MUST_USE err store_snapshot_get(struct store_snapshot *sn, u32 keyspace, str key, struct buf *out, bool *found);

/* One page, appended to `out`; the snapshot must have it. */
MUST_USE err store_snapshot_page(struct store_snapshot *sn, u32 keyspace, const struct store_life *life, u64 page,
                                 struct buf *out);

/* Snapshot in: stage chunks in order, then commit as a job; then store_install_done empties the front
 * table and the store shows the new rows. Abort or crash before the job's end: the old state. */
struct store_victims;
struct store_install {
    struct env_job job;
    struct store *store;
    struct kvs_stage *stage;        /* from the first row on */
    struct store_extents *extents;  /* of the snapshot; NULL: the whole block */
    struct store_victims *victims;
    err begun;
    struct store_extents *erased;   /* store_install_prepare_erase: the ranges to delete */
    struct buf last_key;
};
MUST_USE err store_install_new(struct store *s, struct store_install **out);
/* ERR_MALFORMED: not such a chunk. ERR_STALE: another store of this kvs has some of these rows; it may give them up
 * later: abort, and begin again. */
MUST_USE err store_install_chunk(struct store_install *in, str chunk);
/* Partitions on the same kvs that the snapshot shows to be merged into this one: the commit deletes what they have. They
 * must be at rest by then, and their stores freed after it. Known after the first chunk. */
#define STORE_VICTIMS_MAX 4
struct store_victims {
    u64 part[STORE_VICTIMS_MAX];
    u32 count;
};
const struct store_victims *store_install_victims(const struct store_install *in);
/* In place of chunks and store_install_prepare: the job deletes the store for good, so no crash may bring its rows back into use. */
void store_install_prepare_erase(struct store_install *in);
bool store_install_may_commit(const struct store_install *in); /* ask just before store_install_prepare */
void store_install_prepare(struct store_install *in);                  /* then submit in->job */
MUST_USE err store_install_done(struct store_install *in);             /* frees */
void store_install_abort(struct store_install *in);                    /* frees */

#define SLOTS 16384 /* a keyspace's; each key has one */
/* Position of a key in its keyspace: slot << 48 | hash48 (slot: CRC-16/XMODEM mod SLOTS with {tag}). */
u64 store_position(str key);
u16 store_slot(str key);
bool store_has_hash_tag(str key); /* a {tag} chooses its slot */
str store_slot_part(str key);     /* that tag's text, or the whole key */
