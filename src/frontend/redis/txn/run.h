/* A transaction with a command whose keys lie in several partitions. The coordinator carries it out
 * by inner transactions: of single-key commands where it can (plan.c), else on copies (run.c). */
#pragma once

#include "frontend/redis/txn/redis_txn_internal.h"
#include "frontend/redis/txn/workplace.h"

struct plan;

struct txn_run {
    struct plan *plan; /* NULL: the commands run on copies */
    struct read_set keys;
    bool needs_partition; /* a command cannot run on copies */
    bool has_script;
    struct txn *copier;     /* until it has begun */
    u64 seed;               /* of all tries: a script that asks for chance asks for the same keys */
    u64 time_us;            /* at which the commands ran last */
    u64 sent_us;            /* at which the latest copier ran the calls on remote keys */
    u64 values_hash;        /* of the values that they saw then, if they lacked keys; else 0 */
    u32 rounds;             /* in which they lacked keys */
    struct buf watches;     /* of the copies: keyspace:u32 | len:u32 | bytes */
    struct buf replies;     /* of the commands, one behind the other */
    struct buf messages;    /* that they publish */
    struct txn_locks locks; /* on the keys, before they were copied */
    bool no_memory;         /* a partition had none left: commands run by the rules for that */

    struct { /* the commands, on their way through a workplace */
        struct sliced_task task;
        struct txn *txn;
        struct workplace *place;
        struct buf copies; /* as the partitions have replied */
        enum run_next { END_DONE, END_REFUSED, WRITE, COPY_MORE } next;
        struct txn *inner; /* of WRITE */
        str error;         /* of END_REFUSED */
    } work;
};

static inline struct txn_run *run_of(const struct txn *t) { return redis_txn_of(t)->run; }

struct command_walk { /* of all; its keyspace, and the command as it is and taken apart */
    struct reader r;
    u32 left, keyspace;
    str bytes;
    struct entry_command c;
    const struct redis_command *row;
};

struct command_walk run_commands_of(const struct txn *t);
bool run_next_command(struct command_walk *w); /* a walk has to go to its end */

/* An inner transaction, as old as `t` and with its deadline. `done` gets `t` as its context. */
struct txn *run_new_inner(struct txn *t, const struct txn_spec *as,
                          void (*done)(void *context, const struct txn_result *r));
void run_add_watches(struct txn *inner, str watches);
void run_add_command(struct txn *inner, u32 keyspace, u8 db, const str *argv, u32 argc);
/* `inner` is refused with KV_READ_CHANGED unless its latest command has this reply. */
void run_add_guard(struct txn *inner, u32 keyspace, u8 db, str reply);

/* copier.c */
struct txn *copier_new(struct txn *t, void (*done)(void *context, const struct txn_result *r));
/* Fills the workplace. *error: what a partition said in place of a value. */
MUST_USE err copier_take_replies(struct txn *t, str replies, str *error);
u64 copier_hash_values(const struct txn_run *run, str replies); /* never 0 */

/* plan.c */
struct plan *plan_new(struct txn *t); /* NULL: a command needs copies */
void plan_free(struct plan *p);       /* NULL is accepted */
void plan_try(struct txn *t);
