/* The replicas that this directory holds: the file `replicas`, docs/formats/identity.md. A replica is
 * in it, durably, before it is started, so that no start forgets one that has voted; and until its
 * rows are deleted. */
#pragma once

#include "runtime/env/env.h"
#include "algorithms/raft/raft.h"
#include "replica/machine/machine_kind.h"

struct replica_traits {       /* of a kind of state machine */
    bool has_own_log;         /* an engine replicates it: its Raft group has no other member */
    bool self_governed;       /* the cluster neither repairs its rows nor deletes them */
    bool serves_without_core; /* so its node keeps the map in a file */
};
const struct replica_traits *replica_traits(u8 machine);

struct replica_row {
    u64 part;
    replica_id replica;
    u8 machine;
    bool started;        /* it may have promised something: an empty log is a lost one */
    bool by_key;         /* its rows are in the order of their keys */
    bool deleting;       /* it is no member any more: its rows go, then the row here */
    bool refills;        /* it was on another disk: what it had there comes from others */
    bool is_quarantined; /* a forced recovery found it in no map: only an operator deletes it */
    u32 keyspace_first, keyspace_count; /* of the store */
    u32 keyspace;                       /* of the core, that the partition is of */
    u16 slot_first, slot_last;          /* when the replica was noted; slot_last 0: all */
    /* As raft_config_encode; empty: it came to a running group. The table owns those of its rows. */
    str founders;
};

struct replicas {
    struct env *env;
    struct replica_row *rows; /* by part */
    u32 count, cap;
    u64 epoch; /* of the newest map that made rows: an older one says nothing about them */
    bool dirty;
};

/* found: was there a file? ERR_CORRUPT: it is not such a file. */
MUST_USE err replicas_open(struct env *env, struct replicas *r, bool *found);
void replicas_done(struct replicas *r);
/* False: by who founded its groups it is another node's. By that one's numbers a replica would vote
 * and acknowledge in its name, and what both acknowledged counted twice. */
bool replicas_are_of(const struct replicas *r, node_id node);
/* NULL: none. Borrowed until the next add or remove. */
struct replica_row *replicas_find(const struct replicas *r, u64 part);
/* It is in no map: it keeps writes for members that are away (gateway/standins.h). The number is chance, as nobody gives it out. */
#define REPLICA_STANDS_IN 0x80000000u
static inline bool replica_stands_in(replica_id id) { return id & REPLICA_STANDS_IN; }

/* Each of a partition's replicas has a log of its own, and there are others elsewhere. */
bool replicas_has_siblings(const struct replica_row *row);
/* In place of the row of that partition. */
void replicas_add(struct replicas *r, const struct replica_row *row);
void replicas_remove(struct replicas *r, u64 part);
/* Changes are in the file when it returns OK; nothing to do if there are none. */
MUST_USE err replicas_save(struct replicas *r);
