/* etcd's key-value semantics, as plainly as possible: every revision is a sorted copy of all keys.
 * The model shares no code with the server's state machine. Compaction and the set of leases
 * change without a revision, so the model has neither. */
#pragma once

#include "verify/check/etcd/history.h"

struct etcd_state { /* of one revision */
    const struct etcd_kv **kvs;
    u32 kv_count, kv_cap;
    struct etcd_change **changes; /* of the revision; owned */
    u32 change_count, change_cap;
};

struct etcd_model {
    struct etcd_state *states; /* by revision; the first revision is 1, and empty */
    u64 state_cap;
    i64 revision;
};

/* What a request would do. */
struct etcd_trial {
    enum etcd_result result; /* OK, FUTURE or NO_KEY */
    bool is_fenced;          /* the fence does not hold, so the server must refuse the request */
    struct buf reply;
    struct etcd_state next; /* no changes: the request makes no revision */
    i64 oldest_read;        /* of the revisions in the chosen ranges; 0: none */
    i64 newest_read;
    struct buf leases; /* the lease of each chosen put, as i64 */
};

void etcd_model_init(struct etcd_model *m);
void etcd_model_done(struct etcd_model *m);

/* Each fills `out` from the state at `revision`, and leaves the model unchanged. */
void etcd_model_try(const struct etcd_model *m, i64 revision, const struct etcd_record *r,
                    struct etcd_trial *out);
void etcd_model_try_revoke(const struct etcd_model *m, i64 revision, i64 lease,
                           struct etcd_trial *out);
void etcd_trial_done(struct etcd_trial *t);

/* Makes the next revision from a trial with changes. The trial must start at the newest revision. */
void etcd_model_commit(struct etcd_model *m, struct etcd_trial *t);

const struct etcd_kv *etcd_state_find(const struct etcd_state *s, str key);
/* The oldest key under `name/`; NULL: there is none. */
const struct etcd_kv *etcd_state_lock_owner(const struct etcd_state *s, str name);
bool etcd_span_contains(struct etcd_span span, str key);
bool etcd_change_equal(const struct etcd_change *a, const struct etcd_change *b, bool previous);
