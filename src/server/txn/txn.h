/* Transactions whose keys lie in several partitions, perhaps of several keyspaces: all of it is done, or nothing, at one moment
 * (docs/design/transactions.md). This node drives them for its clients by two-phase commit, and sees to the end of those whose driver
 * is gone, in the partitions that it leads.
 *
 *     struct txn *t = txn_new(txns, &spec);       then txn_add_watch, txn_add_command in any number
 *     txn_begin(t);                               `done` is called once, later; t is gone behind it
 *
 * Commands and replies are in the encoding of their keyspace's model (model/txn/model.h). The keyspaces of one transaction may have
 * different models. */
#pragma once

#include "base/buf.h"
#include "replica/machine/entry.h"
#include "replica/machine/outcome.h"
#include "server/host/parts.h"
#include "server/map/map.h"

struct lock_owner;
struct self;
struct txn;
struct txn_model;
struct txn_strategy;
struct txns; /* those of a node */

enum txn_end {
    TXN_DONE,   /* replies: one for each command, one behind the other */
    TXN_DENIED, /* nothing was done, and `replies` is the error, from a partition of `refused_by`; */
    TXN_CHANGED,  /* nothing was done: what was watched has changed, */
    TXN_NOT_NEW,  /* or a key exists */
    TXN_BLOCKED,  /* or others had its keys for as long as it may take, */
    TXN_SPREAD,   /* or a command can only run where its key lies, and others of it do not, */
    TXN_NO_PLACE, /* or nobody here knows where they are, */
    TXN_TOO_BIG,  /* or its commands for one partition do not fit into an entry, */
    TXN_FAILED, /* or `outcome` says why not; or it is not known whether it was done: OUTCOME_UNKNOWN */
    TXN_DEADLOCK, /* spec.acquires_locks: the owner must abort; `replies` names the key's holder */
    TXN_RECORDED, /* spec.call: `replies` is the client's whole reply, of this run or of the first */
    TXN_AGAIN,    /* spec.call: nothing was done, and a new transaction may succeed */
};

struct txn_mark { /* what its client has seen and written by it */
    u64 part, hlc, index;
};

struct txn_result {
    enum txn_end end;
    struct outcome outcome;
    u32 refused_by;               /* a keyspace; 0: the strategy wrote the error */
    str replies;                  /* borrowed for the call, as all of this */
    str messages;                 /* that its scripts publish: machine/parcel.h */
    str watches;                  /* spec.tells_watches: each keyspace:u32 | len:u32 | watch */
    const struct txn_mark *marks; /* of each partition that took part */
    u32 mark_count;
};

/* Level 4. The call of a client's session: the transaction runs once for `session` and `seq`. All
 * its keys must be in `keyspace`. */
struct txn_call {
    struct session_id session;
    u64 seq, acked, after; /* as in an entry; seq 0: the transaction is no call */
    u32 keyspace;
    str key; /* copied. Its partition keeps the reply, so each repeat must name the same key */
    /* Appends the client's reply. False: the result is not final, and goes to `done` as it is. */
    bool (*put_reply)(void *context, const struct txn_result *r, struct buf *out);
};

struct txn_spec {
    u8 entry_flags;
    bool all_new;    /* refused if any of its keys exists */
    bool is_whole;   /* its one command runs in every partition of its keyspace; level 3 */
    bool only_reads; /* and nothing is watched */
    u64 past;        /* the same, of the state at this hybrid time; 0: of now */
    bool by_quorum;  /* its reads trust no lease */
    bool all_right;  /* refused if any of its commands fails */
    /* `done` waits until the participants have applied the commit. For those whose readers take no
     * locks, such as topics. */
    bool awaits_commit;
    bool tells_watches; /* only_reads: what would watch the keys from when they were read */
    bool is_trial;      /* it gives its replies, and then aborts */
    /* With only_reads and tells_watches: it runs no command, and locks their keys for lock_owner. */
    bool acquires_locks;
    struct lock_owner *lock_owner; /* whose locks it passes (lock_owner.h); NULL: nobody's */
    struct txn_call call;
    nanos deadline;
    struct trace_context trace;
    /* NULL: each command runs where its keys lie, or the transaction ends with TXN_SPREAD. */
    const struct txn_strategy *strategy;
    void *strategy_state;
    void *context;
    void (*done)(void *context, const struct txn_result *r);
    void (*on_lock_wait)(void *context); /* a request waits for a lock of Q.TXN; may be NULL */
};

struct txn *txn_new(struct txns *ts, const struct txn_spec *spec);
void txn_add_watch(struct txn *t, u32 keyspace, str watch);     /* as in an entry's EXEC */
void txn_add_command(struct txn *t, u32 keyspace, str command); /* likewise */
void txn_begin(struct txn *t);
/* Nobody is told what comes of it. Before txn_begin: nothing. */
void txn_leave(struct txn *t);

/* ---- for the node ---- */

struct kv_txns;
struct txns_calls { /* what it asks of the node */
    /* What is open in a replica that leads; NULL: it does not, or is no keyspace's. */
    const struct kv_txns *(*open)(const struct partition *h);
    /* The model of a keyspace; NULL: this node does not know the keyspace. */
    const struct txn_model *(*model)(const void *context, u32 keyspace);
    u64 (*time_us)(const void *context);                  /* the cluster's */
    bool (*is_silent)(const void *context, node_id node); /* it may be dead */
    const void *context;
    struct work_budget *work; /* for the values of reads */
};
struct txns *txns_new(struct self *self, const struct map *map, struct parts *parts,
                      const struct txns_calls *calls);
void txns_free(struct txns *ts); /* nothing is answered any more */
void txns_turn(struct txns *ts);
nanos txns_deadline(const struct txns *ts);
u64 txns_backoffs(const struct txns *ts); /* after a lock or a moved partition, since the start */
/* This replica leads, and some are open in it. */
void txns_watch(struct txns *ts, u64 part);
