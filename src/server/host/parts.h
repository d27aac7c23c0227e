/* The partitions that a node knows. Of each there is a gateway, which is the way to it, and perhaps
 * a replica here, with a store and a Raft core of its own; all replicas share the node's log, its
 * RocksDB and one budget of memory. A turn visits only partitions that something happened to
 * (schedule.h). */
#pragma once

#include "base/memory_kinds.h"
#include "replica/part/part.h"
#include "replica/part/preempt.h"
#include "runtime/env/fair_queue.h"
#include "server/host/schedule.h"
#include "server/host/snapshot_slots.h"
#include "server/host/tail_budget.h"
#include "server/self/self.h"

#define PART_CORE    1 /* the cluster's own metadata */
#define PART_DEFAULT 2 /* the keyspace a new cluster begins with */

/* Blocks of the store's keyspace ids, one to a partition (docs/formats/keys.md). */
#define CORE_PART_KEYSPACE     0u
#define DEFAULT_KEYSPACE_FIRST 1u
#define DEFAULT_KEYSPACE_COUNT 0x7fffffffu
#define KEYSPACE_BLOCKS_FIRST  0x80000000u /* of partition 3, and so on */
#define KEYSPACE_BLOCK_COUNT   16384u
#define PARTITIONS_MAX         131072u /* partition numbers below have blocks */

struct gateway;
struct owner;
struct parts;

struct lodger_state { /* of a replica that another reactor runs: what is asked often */
    node_id leader;
    u64 term;
    bool lacks_memory;
    const char *busy; /* part_is_busy */
    u64 tail_demand;  /* part_tail_demand, roughly */
};

/* A partition as it is here: `h`, beside the core_part `p`, which is what the map says of it. */
struct partition {
    u64 id;
    struct owner *owner; /* held; OWNER_SYSTEM until the catalog or the map names its keyspace */
    /* NULL: there is none. While another reactor runs it, who looks without parts_hold stops the node: partition_replica. */
    struct part *part;   /* the replica here */
    struct store *store; /* its rows; without a replica: those that are being deleted */
    /* NULL until the cluster map names the partition, because the map selects the engine. A replica
     * runs earlier than that after a restart, and as the upper half of a split. */
    struct gateway *gateway;
    bool founded;   /* by node.c, which does it once */
    bool keeps_out; /* other nodes may lie: what they write, vote or copy here is not taken */
    bool has_quota, is_over_quota; /* its keyspace: server/node/usage.h */

    /* Of use without a replica here. */
    node_id leader_hint; /* who leads it, as far as anybody said; 0: nobody */

    /* On its way out: retire.c, and placement.c for gone_at. */
    nanos gone_at;           /* since then the map does not name it; 0: it does */
    bool is_noted_to_retire; /* within one pass over the map, until the catalog is saved */
    bool retiring;           /* its replica is no member any more */
    bool was_merged;         /* its neighbour has taken it in: it has no rows of its own */
    bool erased;             /* the replica that was here is gone, with its rows */
    bool waits_to_erase;     /* there was no space: tried again at erase_at */
    nanos erase_at;
    struct store_install *erase; /* the job that deletes its rows */

    u64 checkpoint_to; /* parts_checkpoint asked for one of this entry; 0: never */
    u64 tail_demand;   /* as counted in the budget of log tails */

    struct scheduled turn;
    struct fair_item ready;            /* in the run queue */
    struct partition *next_unfinished; /* within parts_turn */
    struct list worked;                /* among those of parts_worked */
    struct list watches;

    struct {                       /* annexes.c */
        struct annex *at;          /* another reactor runs its replica; NULL: this one does */
        struct lodger_state state; /* then: as it was told last */
        bool is_called;            /* then: to come home */
        u64 work;                  /* requests and frames since the latest look */
        nanos home_since;
    } lodging;
    struct { /* annex.c: that one's */
        struct part *part;
        struct store *store;
        bool wants_home;
        struct lodger_state told;
        struct scheduled turn;
    } lodger;
};

/* What the table asks of the gateways, which are above it. `free` and `fail_all` accept NULL. */
struct parts_ways {
    void (*free)(struct gateway *g);
    void (*turn)(struct gateway *g, nanos now);
    nanos (*deadline)(const struct gateway *g);
    void (*fail_all)(struct gateway *g);
    /* With the context of struct part_host. NULL: all replicas stay on the first reactor. */
    void (*settled)(void *context, struct part *p,
                    u32 reactor); /* that one runs it now: what its machine shares is that one's */
    /* Likewise optional: just before a running node frees either. */
    void (*replica_leaves)(void *context, struct partition *h);
    void (*gateway_leaves)(void *context, const struct gateway *g);
};
struct parts *parts_new(struct env *env, struct kvs *kvs, size_t memory_bytes_max,
                        const struct part_host *host, const struct parts_ways *ways);
void parts_cancel_turns(struct parts *ps); /* part_cancel_turn; accepts NULL */
void parts_free(struct parts *ps);

/* ---- replicas come ---- */

struct parts_place;
typedef struct machine *(*parts_machine_fn)(void *context, struct store *store,
                                            const struct parts_place *place);
struct parts_place { /* where a replica has its rows, and what makes its state machine over them */
    u32 keyspace_first, keyspace_count;
    u32 owner;      /* its keyspace in the cluster map; 0: not known */
    bool by_key;    /* rows in the order of their keys */
    bool stands_in; /* for a replica that is away */
    bool keeps_out; /* as in struct partition */
    parts_machine_fn machine;
    void *context;
};

/* Boot: parts_add for each replica; wal_open, which calls the next two; then parts_boot. */
MUST_USE err parts_add(struct parts *ps, const struct part_options *options,
                       const struct parts_place *place);
void parts_on_replay(void *parts, const struct wal_replayed *r);
void parts_on_damage(void *parts, const struct wal_damage *d);
MUST_USE err parts_boot(struct parts *ps, struct wal *wal);
/* The rows of a partition that has no running replica here. The caller frees the store. */
struct store *parts_open_store(struct parts *ps, u64 id, const struct parts_place *place);
/* Rows of a replica that was being deleted when the node stopped. */
void parts_erase_rest(struct parts *ps, u64 id, const struct parts_place *place);

/* A replica begins while the node runs. It is in the catalog already, durably. */
MUST_USE err parts_start(struct parts *ps, const struct part_options *options,
                         const struct parts_place *place);
/* A partition without a replica here: requests to it are forwarded. */
struct partition *parts_add_remote(struct parts *ps, u64 id);

/* ---- and go ---- */

/* The replica stops, then its rows go, then `erased` is true. The gateway stays. */
void parts_retire(struct parts *ps, struct partition *h);
bool parts_take_erased(struct parts *ps); /* has any been erased since the last call? */
/* The partition is gone: requests on the way to it are failed. It must hold no replica. */
void parts_forget(struct parts *ps, struct partition *h);
/* The rows of a replica that went while a backup read them; NULL: there are none. */
struct part_rows *parts_rows_left(struct parts *ps, u64 id);
void parts_keep_rows(struct parts *ps, u64 stamp); /* part_rows_keep */
void parts_drop_rows(struct parts *ps);

/* ---- which there are ---- */

struct partition *parts_find(struct parts *ps, u64 id); /* NULL: never heard of */
/* For who needs the way to it alone, and does not touch the replica: it may run elsewhere meanwhile. */
struct partition *parts_way(struct parts *ps, u64 id);
u32 parts_count(const struct parts *ps);
struct partition *parts_at(struct parts *ps, u32 i); /* by id */
/* One more whenever a partition comes or goes: what was found before may be gone. */
u64 parts_changes(const struct parts *ps);
node_id partition_leader(const struct partition *h); /* 0: unknown */
u64 partition_term(const struct partition *h);       /* 0: there is no replica here */
bool partition_lacks_memory(
    const struct partition *h); /* part_lacks_memory; false: there is no replica here */
const char *partition_busy(const struct partition *h); /* part_is_busy, likewise */

/* ---- where replicas run: annex.h ---- */

struct replica_host;
void parts_open_annexes(struct parts *ps,
                        struct replica_host *host); /* if there are other reactors */
/* In each turn of the node, the first thing and the last. */
void parts_gather(struct parts *ps, nanos now);
void parts_spread(struct parts *ps, nanos now);
/* Until this turn ends the replica of `h` is ours. parts_find and parts_at do this; who has kept `h` must. NULL is accepted. */
void parts_hold(struct parts *ps, const struct partition *h);
/* Wherever it runs: to compare, and for who judges nodes while none of their threads does anything. */
static inline struct part *partition_replica(const struct partition *h)
{
    return h->lodging.at ? h->lodger.part : h->part;
}
bool parts_gathered(struct parts *ps); /* part_host.gathered */
void parts_support_changed(
    struct parts *ps); /* between this node and others: before replicas are told */
u32 parts_replicas_at(const struct parts *ps, u32 reactor); /* how many run there */
u64 parts_holds_of(const struct parts *ps,
                   u32 reactor); /* turns in which they rested for parts_hold */
/* These three go to wherever it runs, in order. */
void parts_trace(struct partition *h, const struct part_trace *t);
void parts_submit(struct partition *h, struct part_request *req);
MUST_USE err parts_frame(struct parts *ps, struct partition *h, node_id from, const struct frame *f,
                         str body);
/* By who runs there: `told` is called here, soon. */
typedef void (*parts_told_fn)(void *context, str bytes);
void parts_tell_home(struct parts *ps, u32 reactor, parts_told_fn told, void *context, str bytes);

/* ---- turns ---- */

/* The cluster's time, not this node's wall clock; 0: not known yet, for a moment after a start. */
u64 parts_time_us(const struct parts *ps);
void parts_touch(struct parts *ps, struct partition *h); /* it has work in this turn */
void parts_touch_all(struct parts *ps);
/* Partitions with news join the run queue, and their replicas do what Raft cannot wait for. */
void parts_control(struct parts *ps, nanos now);
/* parts_control; then gateways and replicas take their turn. An err is final: the node must stop. */
MUST_USE err parts_turn(struct parts *ps, nanos now, bool *more);
nanos parts_deadline(const struct parts *ps);
MUST_USE err parts_on_job(struct parts *ps, struct env_job *job);
/* Counts the turns that partitions took: while it stays, nothing happens to any. */
u64 parts_turns(const struct parts *ps);
/* Partitions whose replicas took a turn, by `worked`. reports.c empties the list. */
struct list *parts_worked(struct parts *ps);
void parts_note_worked(struct parts *ps, struct partition *h); /* as if it had taken one */

/* `on_turn` is called after each turn of the partition on this reactor, until `link` is removed
 * from its list. `h` is NULL if the partition is gone; the watch has ended then. The function may
 * remove its own watch, and must leave all other work for later. */
struct partition_watch {
    struct list link;
    void (*on_turn)(struct partition_watch *watch, struct partition *h);
};
static inline void partition_watch(struct partition *h, struct partition_watch *watch,
                                   void (*on_turn)(struct partition_watch *, struct partition *))
{
    watch->on_turn = on_turn;
    list_push(&h->watches, &watch->link);
}

/* ---- checkpoints ---- */

/* Of all replicas here, now, so that the log can go. They have ended when none is under way. */
void parts_checkpoint(struct parts *ps);
bool parts_checkpoint_is_under_way(struct parts *ps);

/* ---- limits ---- */

struct snapshot_slots *parts_snapshot_slots(struct parts *ps); /* on their way from here */
struct tail_budget *parts_tail_budget(struct parts *ps); /* unlimited until tail_budget_init */
size_t parts_memory(struct parts *ps);
/* The segment files of all replicas (storage/segments/pool.h). Opening blocks, and precedes parts_add. */
MUST_USE err parts_open_segments(struct parts *ps, const struct node_config *c,
                                 const struct keys *keys);
struct segment_pool *parts_segment_pool(const struct parts *ps); /* NULL: not opened */
struct work_budget *parts_work_budget(struct parts *ps);
void parts_memory_used(const struct parts *ps, u64 used[MEMORY_KINDS]); /* sets rows and work */
void parts_limit_memory(struct parts *ps, const u64 limit[MEMORY_KINDS]);
/* The front tables' budget: how much of it is used, and how often it was exceeded. */
void parts_budget(const struct parts *ps, u64 *bytes_max, u64 *bytes, u64 *exceeded);
