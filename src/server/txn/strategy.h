/* The coordinator's state, and the steps of an attempt, for code that decides how a transaction
 * runs. Without a strategy an attempt is txn_place_then(t, txn_dispatch). A frontend supplies one to
 * do more: to ask partitions for something first, or to replace a command whose keys lie in several
 * partitions by inner transactions. frontend/redis/txn does both. */
#pragma once

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "model/txn/model.h"
#include "replica/machine/work_memory.h"
#include "runtime/env/sliced.h"
#include "server/gateway/gateway.h"
#include "server/gateway/routes.h"
#include "server/self/self.h"
#include "server/txn/txn.h"

struct txn_strategy {
    /* Begins an attempt; `t` has no members. The attempt must lead, now or later, to one of
     * txn_dispatch, txn_try_again and txn_end. */
    void (*attempt)(struct txn *t);
    /* A participant refused with this error, and the attempt is aborted. True: the strategy has
     * scheduled another attempt. False: the transaction ends with TXN_DENIED. */
    bool (*retry_refused)(struct txn *t, str error);
    /* Frees spec.strategy_state. Also called from txns_free, when the frontend may be gone. */
    void (*free)(struct txn *t);
};

struct txns {
    struct self *self;
    struct parts *parts;
    struct routes *routes;
    struct keyspace_routes *recent; /* held, or each key would build its keyspace's table again */
    struct sliced slices;           /* by keyspace: slices.c */
    struct txns_calls calls;
    u64 number; /* of the latest try */
    u64 backoffs;
    u64 started;          /* when the latest one was begun: no two at the same time */
    struct list sleeping; /* struct txn: those that met a lock */
    struct list all;      /* struct txn */
    struct list letters, questions, farewells; /* errands.c */
    struct list watched;                       /* rescue.c */
    struct list lock_owners, active_owners;    /* lock_owner.c; the latter wait or release */
};

struct member { /* a partition that takes part in a try */
    struct gateway_request req;
    struct txn *txn;
    struct gateway *gateway;
    u64 part;
    u32 keyspace;
    u32 watch_count, command_count, key_count;
    const struct txn_model *model; /* of the keyspace */
    str key;                       /* one of its, the transaction's, or own_key */
    struct buf own_key;
    struct buf watches, commands;
    /* With txn.by_db: the keys of both, each len:u32 | key. A key that follows itself comes once. */
    struct buf keys;
    str last_key;
    u64 span_hash; /* when the member was added, if that was in a time slice */
    u8 db;         /* of all its keys, if it has no other part than to be read */
    u8 vote;       /* 0: none, it failed */
    u64 prepared;  /* the stamp of its PREPARE, as all logs have it */
    struct outcome failure;
    char name[48]; /* its */
    bool is_under_way, was_asked;
    struct buf replies;
    struct reader next, messages; /* of them */
    u32 joined;                   /* so many of them were taken */
    struct txn_mark mark;
};

/* Keys that stay locked behind the transaction that has read them, for its heir. */
struct txn_locks {
    struct kv_txid id;
    u64 *parts; /* that have them; owned */
    u32 count;  /* 0: there are none */
    u64 hlc;    /* the commit timestamp, and the other participants, as DECIDE has them */
    struct buf others;
};

enum spread { TOGETHER, APART, NOWHERE };

struct txn_slices { /* slices.c */
    struct sliced_task task;
    void (*work)(struct txn *t), (*next)(struct txn *t);
    void (*on_placed)(struct txn *t, enum spread how);
    enum spread how;
};

struct txn {
    struct txns *txns;
    struct txn_spec spec;
    struct buf watches, commands; /* each: keyspace:u32 | len:u32 | bytes */
    u32 command_count;
    u32 keyspace;         /* of its first watch or command */
    bool spans_keyspaces; /* it has others, too */
    /* The anchor of this try is in the default keyspace, and only its DECIDE commits: members.c. */
    bool has_safe_anchor;
    u64 started; /* its age, over all tries */
    struct kv_txid id;
    struct member *members; /* of this try; the first is the anchor */
    u32 member_count, member_cap, unanswered;
    u32 *places; /* by command: its member */
    u32 tries;
    struct work_memory memory; /* of the members' replies */
    u64 contested; /* the partition that refused the latest try: it is asked first, and may let wait; 0: none */
    u64 queued_at; /* the contested partition whose locks this attempt waits for; 0: none */
    bool has_begun, asked_all;
    u8 traits;  /* enum txn_traits of all commands that were placed so far */
    bool by_db; /* its members are of one database each, so one partition may be two of them */
    struct txn_mark *marks; /* of its inner transactions */
    u32 mark_count, mark_cap;
    struct txn_locks *locks; /* it is not decided: its locks are told here, and stay. NULL: it is */
    struct txn_deferred *deferred; /* deferred.c; NULL: it is neither a trial nor a call */
    struct kv_txid heir_of;        /* with is_heir: whose locks it gets */
    bool is_heir, is_weighed;      /* TXN_IS_... */
    nanos wake_at;                 /* while it sleeps */
    struct list link, asleep;
    struct {
        struct buf replies, messages;
        bool is_malformed;
    } joined;           /* of all members, at the end */
    struct meter meter; /* suspends only the `work` of txn_in_slices */
    struct txn_slices slices;
};

void txn_end(struct txn *t, const struct txn_result *r); /* calls `done`, and frees `t` */
void txn_forget_members(struct txn *t);                  /* and cancels what they were asked */
void txn_try_again(struct txn *t, nanos later);
void txn_sleep_and_try_again(struct txn *t);
const struct txn_model *txn_model_of(const struct txn *t, u32 keyspace); /* as txns_calls.model */

/* Calls `work` and then `next`. If the work covers many bytes, it runs in time slices: t->meter may
 * suspend it, and the map and the partitions may change meanwhile. So `work` must not send a request
 * or end the transaction, and no request of `t` may be under way. */
void txn_in_slices(struct txn *t, size_t bytes, void (*work)(struct txn *t),
                   void (*next)(struct txn *t));

/* ---- participants ---- */

enum spread txn_place(struct txn *t); /* makes the members of this try */
/* txn_place in time slices, and then `on_placed`. If a member's partition has split, merged or gone
 * meanwhile, the transaction tries again instead. */
void txn_place_then(struct txn *t, void (*on_placed)(struct txn *t, enum spread how));
/* Sends the attempt to the members that txn_place made. Ends it unless `how` is TOGETHER. */
void txn_dispatch(struct txn *t, enum spread how);

/* A member for the partition of this key; NULL: this node does not know it. */
struct member *txn_place_key(struct txn *t, u32 keyspace, str key);
/* A member for every partition of a keyspace, without keys or commands. */
enum spread txn_place_everywhere(struct txn *t, u32 keyspace);
/* NULL: it is not known here. */
struct partition *txn_route(struct txns *ts, u32 keyspace, str key, u64 *part);

/* For a strategy's own requests to a member. */
struct rcbuf *txn_entry(u8 op, u8 flags, str body);
void txn_on_progress(struct gateway_request *req, const struct gateway_reply *applied);
bool txn_is_moved(const struct gateway_request *req); /* are all its keys where they were? */
void txn_note_answer(struct member *m, const struct gateway_reply *reply);

/* ---- inner transactions ---- */

/* Gives a new inner transaction the age and the lock owner of `outer`. In a trial or a call, an inner
 * transaction that writes stops after its votes, so it must be the last one. */
void txn_inherit(struct txn *inner, const struct txn *outer);
/* The result of `t` will include the marks of `inner`. */
void txn_note_marks(struct txn *t, const struct txn_result *inner);
/* Releases the locks, unless another transaction has inherited them. */
void txn_unlock(struct txns *ts, struct txn_locks *locks);
void txn_locks_done(struct txn_locks *locks); /* frees its memory */
/* Moves the messages of the commands up to `up_to`, which become those of `command`. */
void txn_take_messages(struct reader *from, u32 up_to, u32 command, struct buf *out);
