/* What the files of the Redis strategy share. */
#pragma once

#include "model/kv/redis/prepare.h"
#include "frontend/redis/txn/redis_txn.h"
#include "server/txn/strategy.h"

struct txn_scripts { /* those that a transaction names: scripts.c */
    struct buf all;  /* of each script: keyspace:u32 | SHA-1 | found:u8 | if so, len:u32 | text */
    size_t next;     /* where in txn.commands the search stands */
    bool is_done, saw_moved;
    bool may_give; /* texts to partitions: from level 3 on */
    u32 missing;   /* no partition has them */
};

struct redis_txn { /* txn_spec.strategy_state */
    struct workplaces *workplaces;
    bool is_apart;
    bool never_copies; /* an inner one of plan.c: it ends with TXN_SPREAD instead */
    struct txn_scripts scripts;
    struct txn_run *run; /* its commands run here; NULL: where their keys lie */
};

static inline struct redis_txn *redis_txn_of(const struct txn *t) { return t->spec.strategy_state; }

static inline bool txn_is_redis(const struct txn *t, u32 keyspace)
{
    return txn_model_of(t, keyspace) == &kv_txn_model;
}

/* scripts.c */
/* Sees to it that each script's partition has its text, and notes the texts.
 * True: that takes requests, and the transaction tries again behind them. It has no members. */
bool txn_find_scripts(struct txn *t);
bool txn_may_prepare_scripts(const struct txn *t); /* else they run on copies */
bool txn_has_evalsha(const struct txn *t);         /* after txn_place */
/* Each EVALSHA becomes an EVAL: a partition may forget a text between PREPARE and commit. */
void txn_inline_scripts(struct txn *t);
/* Walks over txn_scripts.all; scripts without a text are left out. */
bool txn_next_script(struct reader *r, u32 *keyspace, str *text);

/* run.c */
void txn_run(struct txn *t);
void txn_run_free(struct txns *ts, struct txn_run *run); /* NULL is accepted */
