/* The capabilities of a state machine (machine.h). A capability is a table of operations that work
 * only together. A machine sets every operation that is not marked optional, and machine_ops_check
 * asserts that. Segment files are a capability too (files.h). */
#pragma once

#include "replica/machine/entry.h"
#include "replica/machine/span.h"

struct cache;
struct feed;
struct kv_txns;
struct machine;
struct store_extents;
struct victims;

/* ---- State that is long and seldom changes, in partition-local rows ---- */

enum machine_rows {
    MACHINE_ROWS_ALL,
    MACHINE_ROWS_CHANGED, /* since the last such call: for a checkpoint */
    MACHINE_ROWS_FAILED,  /* no row: the checkpoint failed, so its rows count as changed again */
};
typedef void (*machine_row_fn)(void *context, str key, str value); /* value.at NULL: deleted */

struct machine_local_rows_ops {
    void (*each)(struct machine *m, enum machine_rows which, machine_row_fn fn, void *context);
    /* Runs for each row after state_decode, which forgets all local rows. */
    err (*restore)(struct machine *m, str key, str value);
};

/* ---- Transactions over several partitions (docs/design/transactions.md) ---- */

enum machine_asks {
    MACHINE_APPLIES,  /* the entry is committed, and about to be applied */
    MACHINE_ADMITS,   /* the request is about to be logged, or read */
    MACHINE_VERSIONS, /* the same, and the arguments are keys whose versions are wanted */
};

struct machine_txn { /* of a PREPARE */
    u64 started;     /* the older transaction goes first */
    bool may_wait;   /* the transaction holds no lock elsewhere */
};

struct machine_txn_ops {
    /* Must the request wait for a transaction? *since is 0 at first, and stays with the request. */
    bool (*waits)(const struct machine *m, const struct entry *e, enum machine_asks asks,
                  u64 *since);
    /* Called while applying an entry that allows no open transaction. True: none is open. False: no
     * new transaction begins for a while, and the entry must be proposed again. `whole`: the
     * partition splits or merges, so no participant may still need an outcome from here. */
    bool (*drain)(struct machine *m, bool whole);
    /* False: the entry is no PREPARE, or a PREPARE that yields to no other. */
    bool (*priority_of)(const struct machine *m, const struct entry *e, struct machine_txn *out);
    /* The version of the oldest open transaction; 0: none is open. */
    u64 (*oldest)(const struct machine *m);
    /* The participant's table (model/txn), which recovery reads; NULL: there is none yet. */
    const struct kv_txns *(*table)(const struct machine *m);
    /* Optional. The entry's timestamp must be later than this time; 0: any will do. */
    u64 (*not_before_us)(const struct machine *m, const struct entry *e);
};

/* ---- Entries that take longer than an event-loop iteration ---- */

struct machine_work {
    const char *what; /* "script", "function" or "command" */
    u64 steps_max;    /* that the log has allowed so far */
    u64 slice;        /* so many more steps are worth an entry of the log */
    bool waits;       /* steps_max is reached */
    u64 kept_bytes;   /* of undo records */
    u64 heap_bytes;   /* of a script */
    bool settled;     /* a part cannot be undone, so the entry may end only at steps_max */
    bool is_final; /* the entry never waits and cannot be stopped; a snapshot waits for its end */
};

/* Logs store these numbers (docs/formats/entry.md). */
enum machine_stop {
    MACHINE_FORGET = 0,   /* the entry will be applied again, or the state is discarded */
    MACHINE_KILLED = 1,   /* a client asked for the end */
    MACHINE_TOO_BIG = 2,  /* the changes exceed what a node can hold until the entry ends */
    MACHINE_TOO_LONG = 3, /* the time limit has passed */
};

struct machine_long_entries_ops {
    /* The latest `apply` is unfinished, and has appended no reply. The replica repeats `apply` with
     * the same arguments, and until the end calls only the operations of this table. */
    bool (*works)(const struct machine *m, struct machine_work *out);
    void (*allow)(struct machine *m, u64 steps_max);
    /* Undoes the entry, and appends the reason as its reply. An err: a part cannot be undone. */
    err (*stop)(struct machine *m, enum machine_stop why, struct buf *out);
    /* Answers a read about the unfinished entry, which began `ms` ago. False: `e` is no such read.
     * *kills: the entry has to end. */
    bool (*ask)(struct machine *m, const struct entry *e, u64 ms, struct buf *out, bool *kills);
};

/* ---- Reads that take longer than an event-loop iteration ---- */

struct machine_long_reads_ops {
    /* The latest `read` is unfinished, and has appended no reply. Before applying anything, the
     * replica repeats `read` with the same arguments, or calls `forget` or `set_aside`. */
    bool (*goes_on)(const struct machine *m);
    void (*forget)(struct machine *m);
    /* Lets the read continue on a snapshot, beside other requests. Returns the read's number; 0: not
     * this read, or not now. */
    u64 (*set_aside)(struct machine *m);
    /* *ended false: the read has paused again. ERR_STALE: the whole state was replaced, and the read
     * is gone. */
    err (*resume)(struct machine *m, u64 aside, struct buf *out, bool *need_tick, bool *ended);
    void (*drop)(struct machine *m, u64 aside);
};

/* ---- Earlier versions (docs/design/consistency.md) ---- */

struct keep_past {
    u64 window_us; /* how far the history goes back; 0: there is none */
    u64 bytes_max;
    u64 revisions; /* a machine with revisions keeps at least so many; 0: no such rule */
    u64 changed;   /* the epoch of the map since which the keyspace has this setting */
};

struct machine_history_ops {
    /* Appends the body of the HISTORY entry for the setting. Empty: the state has this setting, or a
     * newer one. */
    void (*keep)(const struct machine *m, const struct keep_past *set, struct buf *body);
    /* Optional. An entry after this time drops the oldest version; 0: the history is empty. */
    u64 (*ends_us)(const struct machine *m);
};

/* ---- Events, and commands that block until an event (feed.h) ---- */

#define MACHINE_NOT_THIS UINT64_MAX

struct machine_feed_ops {
    /* From now on `apply` adds its changes to the feed; NULL ends that. */
    void (*listen)(struct machine *m, struct feed *feed);
    /* What a COMMAND that found nothing waits for. Each subject is name:u32 len:u32 and its bytes.
     * Events carry the first `name` bytes, and the other bytes are a further condition. */
    err (*subjects)(const struct machine *m, const struct entry *e, struct buf *out);
    /* How many waiters for the subject would find something now. MACHINE_NOT_THIS: none, but there
     * is something else, which a COMMAND has to examine. *due_us: the log's time at which the count
     * rises without an entry; 0: never. */
    err (*available)(struct machine *m, str subject, u64 *count, u64 *due_us);
};

/* ---- Expiry of keys: the leader scans rows, and removes keys by TICK entries ---- */

struct machine_expiry_ops {
    /* False: the leader does not scan until further entries are applied. */
    bool (*is_possible)(const struct machine *m);
    /* Scans about `rows` rows. *found is the number of keys in the body. */
    err (*find)(struct machine *m, u64 now_us, u32 rows, struct buf *tick_body, u32 *found);
    /* After a read with *need_tick: the body of the TICK that removes the read's expired keys. */
    void (*tick_body)(struct machine *m, const struct entry *e, struct buf *out);
};

/* ---- Timed work by TICK entries in the machine's own format. Excludes expiry ---- */

struct machine_look {
    u64 now_us;
    nanos serving_for; /* since the election, or since the leader last could not take writes */
    bool time_jumped;  /* the log's time has jumped forward since the last call */
    bool
        lacks_space; /* on a voter's disk or in the quota, from level 4 on; overrides is_possible */
};

struct machine_maintenance_ops {
    /* False: the leader does not call `find` until further entries are applied. */
    bool (*is_possible)(const struct machine *m);
    /* Appends the body of one TICK, whose first u32 is not 0. Empty: nothing is due. The leader
     * calls again when that entry is applied. */
    void (*find)(const struct machine *m, const struct machine_look *look, struct buf *tick_body);
    /* Optional. Before this time `find` finds nothing, unless an entry is applied. */
    u64 (*due_us)(const struct machine *m);
};

/* ---- A memory limit (cache.h) ---- */

struct machine_eviction_ops {
    void (*set_cache)(struct machine *m, const struct cache *set, u64 now_us);
    u64 (*used_bytes)(const struct machine *m); /* what counts for the limit, as applied */
    /* After a start used_bytes is an estimate. Measures about `rows` more rows. */
    err (*measure)(struct machine *m, u32 rows, bool *more);
    /* On the leader: appends the body of an EVICT entry that frees as much as is wanted. Nothing
     * found: no key may be evicted. is_first: no such entry is under way. */
    err (*find_victims)(struct machine *m, u64 now_us, const struct victims *wanted, bool is_first,
                        struct buf *body, struct victims *found);
    bool (*takes_memory)(const struct machine *m, const struct entry *e); /* the write may */
    bool (*was_stopped)(str reply); /* by ENTRY_NO_MEMORY or ENTRY_NO_SPACE, without any effect */
};

/* ---- Splits and merges (docs/design/cluster.md) ---- */

struct machine_sharding_ops {
    const struct span *(*span)(const struct machine *m); /* as applied */
    /* Does the span contain all keys of the request? */
    bool (*covers)(const struct machine *m, const struct entry *e);
    /* The machine still has all slots. set_slots affects only such a machine, and only if empty. */
    bool (*is_unbounded)(const struct machine *m);
    void (*set_slots)(struct machine *m, u16 first, u16 last);
    /* Slots from `slot` on, or keys from `key` on, go to a child with their rows. Appends the
     * child's state and extents. The child allocates keyspace ids from block_first. */
    bool (*can_split)(const struct machine *m, u16 slot, str key);
    err (*split)(struct machine *m, u16 slot, str key, u32 block_first, u32 block_count,
                 struct buf *child_state, struct store_extents *child_extents);
    /* Of a span by key: the median key; empty: there are too few keys. */
    err (*middle)(const struct machine *m, struct buf *key);
    /* Absorbs the right neighbour, a machine of the same kind whose rows are all in the kvs. `ver`
     * is as in `apply`, and `apply_ver` is that of the MERGE entry. */
    bool (*can_merge)(const struct machine *left, const struct machine *right);
    void (*merge)(struct machine *left, const struct machine *right, u64 ver, u8 apply_ver);
};

/* ---- Backups (docs/formats/backup.md) ---- */

struct machine_backup {
    str state;                       /* from `begin` */
    struct store_snapshot *snapshot; /* has the row, and all that belongs to the row */
};

struct machine_backup_ops {
    /* Appends what `row` needs of the present state, which may outlive the machine, and counts the
     * rows. UINT64_MAX: the machine has no count. */
    void (*begin)(const struct machine *m, struct buf *state, u64 *rows);
    /* Appends the record for a row of the store, or the next piece of a large row.
     *
     *   from   the position in the row; 0 at first, and again after the last piece
     *   told   false, and nothing is appended: the state does not have this row */
    err (*row)(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
               struct buf *out, bool *told);
    /* Optional. The same for a local row that holds a script or a function library. */
    err (*script)(str key, str value, struct buf *out, bool *told);
};
