/* What the files of this folder share. */
#pragma once

#include "server/txn/strategy.h"

#define TXN_SECONDS (5 * NANOS_SEC) /* a request without a time of its own */

void txn_end_done(struct txn *t);                           /* with the replies of its members */
void txn_report(struct txn *t, const struct txn_result *r); /* txn_end, without recording a call */
void txn_give_up(struct txn *t);                            /* this try: not all have said yes */

/* members.c */
void txn_put_exec(const struct member *m, struct buf *out);
void txn_ask(struct member *m, u8 op, str body,
             void (*done)(struct gateway_request *req, const struct gateway_reply *reply));
/* Between two questions a partition may go, and its gateway with it: by a merge, or with its keyspace. */
bool txn_has_all(const struct txn *t);
/* While txn_place was suspended, a member's partition has gone or has got another span. */
bool txn_members_have_moved(const struct txn *t);

/* whole.c */
enum spread txn_place_whole(struct txn *t);        /* txn_place, with spec.is_whole */
bool txn_span_has_changed(const struct member *m); /* since then, by this node's map */

/* reads.c */
void txn_read_all(struct txn *t);
void txn_read_past(struct txn *t);
void txn_check_watches(struct txn *t); /* it has no commands */
void txn_acquire_locks(struct txn *t);

/* deferred.c */
bool txn_is_deferred(const struct txn_spec *spec); /* false for an inner transaction */
void txn_defer(struct txn *t);
const struct txn_call *txn_call_of(const struct txn *t);         /* that `t` prepares; NULL: none */
bool txn_record_call(struct txn *t, const struct txn_result *r); /* false: the caller ends `t` */
void txn_deferred_free(struct txn *t);

/* lock_owner.c */
void lock_owner_ref(struct lock_owner *o);
u32 lock_owner_number(const struct lock_owner *o); /* 0 for NULL */
nanos lock_owner_wait_deadline(const struct lock_owner *o);
void lock_owner_begin_wait(struct member *m, struct buf *body); /* completes the request's body */
void lock_owner_end_wait(struct txn *t, bool is_answered);      /* if `t` waits */
void lock_owners_turn(struct txns *ts);
nanos lock_owners_deadline(const struct txns *ts);
void lock_owners_free(struct txns *ts);

/* errands.c: what is told to a partition without anybody waiting for it. */
struct decided { /* it is committed, and holds from this moment on */
    struct kv_txid id;
    u64 hlc;
    str others;          /* as DECIDE has them */
    struct txn *waiting; /* for farewell: spec.awaits_commit */
};
void errand_resolve(struct txns *ts, u64 part, const struct kv_txid *id, u8 outcome, u64 hlc);
/* Tell all others to commit, then the anchor that nobody will ask for it any more. */
void farewell(struct txns *ts, u64 anchor, const struct decided *d, bool by_driver);
bool errand_is_known(const struct txns *ts, const struct kv_txid *id);
/* Ask at the anchor what became of it, and tell `part`. */
void errand_ask(struct txns *ts, u64 part, const struct kv_prepared *p);
/* All have said yes: write that down at the anchor, and tell them. */
void errand_decide(struct txns *ts, const struct decided *d, u32 keyspace, str key);
/* It is to be aborted, if it is not committed. `done` hears which; 0: that is not known. Never called in here. */
void errand_abort(struct txns *ts, const struct kv_txid *id, u32 keyspace, str key,
                  void (*done)(void *context, u8 outcome), void *context);
void errands_turn(struct txns *ts);
nanos errands_deadline(const struct txns *ts);
void errands_free(struct txns *ts);

void txn_put_decide(const struct decided *d, struct buf *out);
bool txn_part_is_gone(const struct txns *ts, u64 part); /* the map does not name it any more */
bool txn_keyspace_is_gone(const struct txns *ts, u32 keyspace); /* it was dropped */

/* rescue.c */
void rescue_turn(struct txns *ts);
nanos rescue_deadline(const struct txns *ts);
void rescue_free(struct txns *ts);

/* Each participant logs key names of the others. Returns a keyspace whose residency forbids that, or NULL. */
const struct core_keyspace *txn_leaves_residency(const struct txn *t);
