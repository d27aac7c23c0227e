/* A replicated state machine as its partition sees it. kv/redis/machine.c is the Redis keyspace,
 * core/machine.c the cluster's metadata. All of it is deterministic: time, chance and identity come
 * with the entry. Sessions are the partition's business.
 *
 * A minimal machine sets the first eight operations, and leaves the rest zero. */
#pragma once

#include "replica/machine/capabilities.h"
#include "replica/machine/hooks.h"

struct machine_files;
struct work_budget;

/* What a write does to the stored bytes. The shorter space is, the later in this list a write must
 * be (replica/part/space.c). */
enum machine_growth {
    GROWTH_ADDS,
    GROWTH_UNKNOWN, /* a script, or the replication of a write that another node has admitted */
    GROWTH_BOUNDED, /* bookkeeping that readers, backups and operators need, such as a renewal */
    GROWTH_FREES,   /* deletes data, or is a step that a deletion waits for */
};

struct machine_ops {
    /* ---- Required ---- */

    void (*free)(struct machine *m);
    /* The state is all that is no row of the store. The checkpoint record contains the state. */
    void (*state_encode)(const struct machine *m, struct buf *out);
    err (*state_decode)(struct machine *m, str bytes); /* resets first; empty: a fresh state */
    /* Of all rows and the state; equal on replicas that applied the same entries. */
    err (*digest)(struct machine *m, u64 *out);
    u64 (*clock_hlc)(const struct machine *m); /* the highest applied hlc */
    /* One committed COMMAND, EXEC or TICK entry; the reply is appended to out. A refusal is a
     * reply, an err (the store's, or a malformed entry) stops the node. */
    err (*apply)(struct machine *m, const struct entry *e, u64 ver, struct buf *out);
    /* On the applied state; with ENTRY_PAST, on that of the entry's time.
     * *need_tick: nothing was appended, propose a TICK of now_us first. */
    err (*read)(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick);
    /* Of a COMMAND, EXEC or PREPARE that is not yet in the log. No rule of applying may use this. */
    enum machine_growth (*growth)(const struct machine *m, const struct entry *e);

    /* ---- Capabilities (capabilities.h): a whole table, or NULL ---- */

    const struct machine_local_rows_ops *local_rows;
    const struct machine_files *files;
    const struct machine_txn_ops *txn;
    const struct machine_long_entries_ops *long_entries;
    const struct machine_long_reads_ops *long_reads;
    const struct machine_history_ops *history;
    const struct machine_feed_ops *feed;
    const struct machine_expiry_ops *expiry;
    const struct machine_maintenance_ops *maintenance;
    const struct machine_eviction_ops *eviction;
    const struct machine_sharding_ops *sharding;
    const struct machine_backup_ops *backup;

    /* ---- Hooks (hooks.h): each may be NULL by itself ---- */

    struct machine_request_hooks requests;
    struct machine_session_hooks sessions;
    struct machine_read_hooks reads;
    struct machine_loss_hooks loss;
    /* How far stamps are ahead of the time they tell, after a stamp from the future. */
    u64 (*ahead_us)(const struct machine *m);
    u64 (*bytes)(const struct machine *m); /* of the live data; UINT64_MAX: not counted */
    /* The memory of the state that is no row of the store. It reads only counters, at any time. */
    u64 (*pinned_bytes)(const struct machine *m);
    /* The bytes that count for a disk quota, after counting up to `rows` more rows. UINT64_MAX: rows
     * remain to be counted. NULL: `bytes`. */
    err (*usage)(struct machine *m, u32 rows, u64 *out);
    /* Works for about a millisecond on data that this replica derives from its state, such as an
     * index. Sets *more if there is more to do. */
    err (*derive)(struct machine *m, bool *more);
    /* Asserts the invariants of the state and all rows, between entries. An err is the store's. Only
     * tests and the simulator call this hook. */
    err (*check)(struct machine *m);
    /* The machine may be suspended at its store's meter (replica/part/preempt.h): nothing outside
     * its replica uses its store, or acts on the state of a half-applied entry. */
    bool is_preemptible;
    /* Another reactor may run its replica: no frontend or gateway reads this machine directly. */
    bool is_movable;
};

/* Asserts that the required operations are set, and that each capability is whole. */
void machine_ops_check(const struct machine_ops *ops);

struct machine { /* first member of each kind */
    const struct machine_ops *ops;
    struct work_budget *work_budget; /* the node's (work_memory.h), or NULL */
    u64 work_bytes;                  /* that this machine's requests hold of it */
};

static inline u64 machine_clock_hlc(const struct machine *m) { return m->ops->clock_hlc(m); }

static inline u64 machine_ahead_us(const struct machine *m)
{
    return m->ops->ahead_us ? m->ops->ahead_us(m) : 0;
}

/* The time of what is applied. */
static inline u64 machine_time_us(const struct machine *m)
{
    return hlc_us(machine_clock_hlc(m)) - machine_ahead_us(m);
}

static inline bool machine_covers(const struct machine *m, const struct entry *e)
{
    return !m->ops->sharding || m->ops->sharding->covers(m, e);
}

static inline bool machine_waits(const struct machine *m, const struct entry *e,
                                 enum machine_asks asks, u64 *since)
{
    return m->ops->txn && m->ops->txn->waits(m, e, asks, since);
}

static inline bool machine_drain(struct machine *m, bool whole)
{
    return !m->ops->txn || m->ops->txn->drain(m, whole);
}

/* Of a committed entry: its keys are here, and no transaction over several partitions has them. */
static inline bool machine_may_run(struct machine *m, const struct entry *e)
{
    u64 since = 0;

    if (!machine_covers(m, e)) return false;
    if (LIKELY(!machine_waits(m, e, MACHINE_APPLIES, &since))) return true;
    if (since)
        (void)machine_drain(m, false); /* it is about all keys, and would never find them free */
    return false;
}

static inline u64 machine_oldest_txn(const struct machine *m)
{
    return m->ops->txn ? m->ops->txn->oldest(m) : 0;
}

static inline u64 machine_keeps(const struct machine *m, const struct entry *e)
{
    return m->ops->sessions.keeps ? m->ops->sessions.keeps(m, e) : 0;
}

static inline bool machine_put_off(const struct machine *m)
{
    return m->ops->sessions.put_off && m->ops->sessions.put_off(m);
}

static inline void machine_read_forget(struct machine *m)
{
    if (m->ops->long_reads) m->ops->long_reads->forget(m);
}
