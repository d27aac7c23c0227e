/* Transactions over several partitions, as one of these knows them (docs/design/transactions.md): what is *prepared* here, and
 * holds its keys until its outcome comes; what was *decided* here, until all who took part have heard; and what is *never* to be
 * prepared here, as somebody was told already that it was not. All of it is state of the log's, in order of entries. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/hash_table.h"
#include "base/list.h"

#define KV_TXID_BYTES         24
#define KV_PREPARED_BYTES_MAX (16 * MIB) /* of all that are prepared in a partition */

struct kv_txid { /* one for each try: node:u32 boot:u32 incarnation:8 number:u64 */
    u8 bytes[KV_TXID_BYTES];
};

struct kv_lock {
    struct hash_link in_table;
    struct kv_prepared *holder;
    bool exclusive; /* else others may read it, too */
    u8 db;
    str key; /* the holder's */
};

/* Bits of kv_prepared.flags that no PREPARE entry has. */
enum kv_prepared_flags {
    KV_PREPARED_RULES_3 = BIT(4), /* its PREPARE had apply_ver 3; KV_PREPARED_RULES_2 is set too */
    KV_PREPARED_WHOLE = BIT(6),   /* it locks every key; no other one is prepared beside it */
    KV_PREPARED_RULES_2 = BIT(7), /* its PREPARE had apply_ver 2, and so its commit has */
};

struct kv_prepared {
    struct kv_txid id;
    u64 started;      /* its age: the older one goes first */
    u64 ver;          /* of its PREPARE; */
    u64 hlc;          /* its stamp, as others have it: kv_told */
    u64 now_us, seed; /* its commands run again as they ran there */
    u8 flags;         /* of the entry, and enum kv_prepared_flags */
    u32 anchor;       /* the keyspace of ... */
    str anchor_key;   /* ... the key with which the outcome is kept */
    str body;         /* an EXEC's, without watches */
    str others; /* at the anchor, as a decision has them: it is committed when all of them are prepared; empty: when it is decided */
    struct kv_lock *locks;
    u32 lock_count, lock_cap;
    struct list link;
};

struct kv_decision { /* to commit; that something was aborted is told by there being none */
    struct kv_txid id;
    u64 ver;
    u64 hlc; /* the moment from which on it holds, everywhere: the greatest stamp of its PREPAREs */
    str others; /* keyspace:u32 | len:u32 | key: a key of each who took part */
    struct list link;
};

struct kv_never { /* not to be prepared any more */
    struct kv_txid id;
    u64 hlc; /* when that was said; of one that was committed the moment from which on it holds */
    bool committed; /* by others than its driver, who may ask yet */
};

struct kv_txns {
    struct list prepared, decided;
    u32 prepared_count, decided_count;
    size_t bytes;
    struct hash_table locks;
    struct kv_never *never;
    u32 never_count, never_cap;
    u64 drain_until; /* nothing new is prepared before this hlc: somebody waits until nothing is */
};

/* A state machine keeps a pointer to its table, which is NULL until the first transaction. */
struct kv_txns *kv_txns_of(struct kv_txns **table); /* made when first needed */
void kv_txns_free(struct kv_txns *t);               /* NULL is accepted */

static inline bool kv_txns_hold(const struct kv_txns *t)
{
    return UNLIKELY(t != NULL) && t->prepared_count;
}
u64 kv_txns_first(const struct kv_txns *t);
/* Is there anything that somebody has yet to hear of? */
static inline bool kv_txns_are_open(const struct kv_txns *t)
{
    return kv_txns_hold(t) || (t && t->decided_count);
}

/* The version of the oldest that is open; 0: none is. */
static inline u64 kv_txns_oldest(const struct kv_txns *t)
{
    return kv_txns_are_open(t) ? kv_txns_first(t) : 0;
}

bool kv_txid_equal(const struct kv_txid *a, const struct kv_txid *b);
struct kv_prepared *kv_prepared_find(const struct kv_txns *t, const struct kv_txid *id);
struct kv_decision *kv_decision_find(const struct kv_txns *t, const struct kv_txid *id);
bool kv_txn_is_never(const struct kv_txns *t, const struct kv_txid *id);
/* As far as that is noted; NULL: it was not. */
const struct kv_never *kv_txn_committed(const struct kv_txns *t, const struct kv_txid *id);

/* The transaction that locks the whole partition; NULL: none does. */
struct kv_prepared *kv_whole_holder(const struct kv_txns *t);
/* Who holds a key, of whichever database, so that this cannot be done meanwhile; NULL: nobody. */
struct kv_prepared *kv_lock_holder(const struct kv_txns *t, str key, bool writes);
/* Another one than `but`; NULL: whoever it is. */
struct kv_prepared *kv_lock_holder_but(const struct kv_txns *t, str key, bool writes,
                                       const struct kv_txid *but);

/* The key is locked, and only by transactions that read it. */
bool kv_lock_is_shared(const struct kv_txns *t, str key);

/* Copies what `as` borrows; it holds no keys yet. */
struct kv_prepared *kv_prepared_add(struct kv_txns *t, const struct kv_prepared *as);
void kv_prepared_hold(struct kv_txns *t, struct kv_prepared *p, u8 db, str key, bool exclusive);
bool kv_prepared_holds(const struct kv_prepared *p, str key);
void kv_prepared_release(struct kv_txns *t, struct kv_prepared *p);

void kv_decision_add(struct kv_txns *t, const struct kv_decision *as); /* copies what it borrows */
void kv_decision_forget(struct kv_txns *t, struct kv_decision *d);
void kv_txn_never(struct kv_txns *t, const struct kv_txid *id, u64 hlc, bool committed);

/* Somebody needs a moment in which nothing is prepared, or decided and not heard of. True: it is now. Else new transactions are
 * refused for a while, and it is to come again. */
bool kv_txns_drain(struct kv_txns *t, u64 clock, bool decided_too);

/* Whether the table holds anything that the machine's state must keep. NULL is accepted. */
bool kv_txns_have_state(const struct kv_txns *t, u64 clock);
void kv_txns_encode(const struct kv_txns *t, u64 clock, struct buf *out);
MUST_USE err kv_txns_decode(struct kv_txns **table, struct reader *r);
/* Stamps are further ahead of the time they tell than they were on either side, by so much. */
void kv_txns_unite(struct kv_txns **left, const struct kv_txns *right, u64 left_us, u64 right_us);
