/* The replicas on this node and what they stand on: one log, one RocksDB, the catalog of replicas.
 * Plain data, given to the parts of a node that are above; written by the files of this folder. */
#pragma once

#include "server/host/parts.h"
#include "server/host/replicas.h"
#include "server/host/slow_disk.h"
#include "server/host/support.h"
#include "server/host/walltime.h"
#include "server/self/self.h"

struct core;
struct core_keyspace;

/* Gives a state machine the settings of its keyspace that only its model knows. */
typedef void (*host_configure_fn)(struct machine *m, const struct core *map,
                                  const struct core_keyspace *k);

enum loss_remedy {
    LOSS_ANY_REMEDY,
    LOSS_NEEDS_RECOVERY, /* `accept-loss` may leave a copy of the data wrong */
    LOSS_OF_ALL_MAPS,    /* `quorate recover` cannot run */
};

struct replica_host {
    struct self *self;
    struct support *support;
    struct walltime *walltime;
    struct kvs *kvs;
    struct wal *wal;
    struct slow_disk disk; /* of the log */
    struct parts *parts;
    struct replicas replicas;                      /* the catalog */
    parts_machine_fn machines[REPLICA_MACHINES];   /* who makes them, by enum replica_machine */
    host_configure_fn configure[REPLICA_MACHINES]; /* NULL: it has none */
    /* For the partitions (u64 each) whose lost rows no other node has. NULL: any remedy. Blocks. */
    enum loss_remedy (*loss_remedy)(const struct self *self, str parts);

    /* As this start found it. */
    bool accepts_loss; /* an operator goes on with what is left: server/self/directory.h */
    bool is_offline;   /* server/recovery has opened the store; `support` is NULL */
    bool is_dry_run;   /* offline, on a temporary copy of the store */
    bool has_catalog, log_has_frames;
    bool founds; /* a member named at the start: its first two replicas may found their groups */
    char damaged_file[64]; /* of the store: mending.c */
};

/* ---- boot.c: a start; it blocks ----
 *
 * `self`, `support`, `walltime` and `machines` are set, the rest is 0. In this order: the store
 * with the catalog and its replicas; the log, which they are booted from; what a stop left undone.
 * After an error `problem` holds one sentence. */
MUST_USE err host_open_store(struct replica_host *host, const struct part_host *calls,
                             const struct parts_ways *ways, char *problem, size_t size);
MUST_USE err host_open_log(struct replica_host *host, char *problem, size_t size);
struct wal_config host_log_config(const struct replica_host *host);
void host_erase_rest(struct replica_host *host); /* deletions that a stop interrupted */
/* The members in the checkpoint of `row`'s partition, which must not be running here. False: the
 * store has no such checkpoint. */
bool host_stored_members(struct replica_host *host, const struct replica_row *row,
                         struct raft_config *members);
/* The store has a checkpoint of this partition whose members do not include `row`'s replica: a store
 * that returns to an older state has the rows of deleted replicas again. No replica of the partition
 * may be running here. */
bool host_has_leftover(struct replica_host *host, const struct replica_row *row);
MUST_USE err host_forget_accepted(struct replica_host *host); /* a loss is accepted for one start */
void host_close(struct replica_host *host);                   /* after parts_free */

/* ---- host.c: a replica of the catalog ---- */

/* The block of store keyspaces that a partition has. */
void host_place_of(u64 part, u32 *keyspace_first, u32 *keyspace_count);
/* host_add: it boots with the log; host_start: at once. */
MUST_USE err host_add(struct replica_host *host, const struct replica_row *row);
MUST_USE err host_start(struct replica_host *host, const struct replica_row *row);
/* The rows of a replica that is to be deleted and does not run. */
void host_erase(struct replica_host *host, const struct replica_row *row);

/* The founding replicas have and had nothing. */
bool host_is_blank(const struct replica_host *host);
bool host_clock_is_wrong(const struct replica_host *host); /* others should lead */
bool host_has_slow_disk(const struct replica_host *host);  /* it should take no leaders */
void host_watch_disk(struct replica_host *host);           /* behind each turn's wal_flush */
/* Of the store, while replicas are refilled whose rows in it could not be read; else NULL. */
const char *host_damaged_file(const struct replica_host *host);
