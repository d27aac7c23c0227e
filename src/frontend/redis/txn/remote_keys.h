/* A script over several partitions does not copy a large value. The key stays *remote*, and its
 * partition runs the script's commands on it:
 *
 *   1. A run of the script logs its calls on each remote key, and gets guessed replies.
 *   2. The next copier sends each log to the key's partition, which replies and keeps no change.
 *   3. The script runs again. A call gets the recorded reply while the key's calls equal its log.
 *
 * A run without a guess is exact: it did what it would have done on a copy. Its writes go into the
 * commit as commands. All of this uses the run's time and seed (Q.TXN PIN).
 *
 * A key is copied after all if a command cannot be reduced to calls on that key alone, or if the
 * guesses keep failing. docs/design/transactions.md has the reasons. */
#pragma once

#include "base/buf.h"

struct copy;
struct kv_call;
struct read_set;
struct redis_command;
struct txn;

struct remote_call {
    const struct redis_command *row;
    u8 proto;
    u32 at, len;             /* in remote_log.commands */
    u32 reply_at, reply_len; /* in remote_key.replies */
};

struct remote_log {
    struct remote_call *calls;
    u32 count, cap;
    struct buf commands; /* as in an entry */
};

struct remote_key {
    struct remote_log sent;   /* with the latest copier, */
    struct buf replies;       /* and what the partition replied */
    struct remote_log called; /* by the latest run */
    bool has_guess;           /* in that run */
    bool has_timed_fields;    /* then every reply depends on the time */
    u32 misses;               /* runs of this attempt that had all their keys, and a guess */
};

void remote_key_done(struct remote_key *k);

/* ---- remote_calls.c: while the script runs ---- */

/* As kv_remote.call. */
bool remote_call(struct read_set *keys, u32 keyspace, struct kv_call *c);
/* A command has used this key on the copies. `c` may be NULL, or not remote. */
void remote_need_value(struct read_set *keys, struct copy *c);

/* ---- remote_keys.c: between the runs ---- */

void remote_begin_attempt(struct read_set *keys);
/* Copies from now on every key that has calls. False: there is none. */
bool remote_give_up(struct read_set *keys);
bool remote_needs_locks(const struct txn *t); /* for the next copier */

void remote_send_calls(struct txn *t, struct txn *copier);
void remote_take_replies(struct read_set *keys, str *replies); /* to those, before a run */
/* After a run. False: it counts for nothing, and needs another copier. */
bool remote_check_run(struct txn *t, bool has_undone_script);

/* After an exact run. Nothing but remote writes may follow them in the transaction. */
void remote_add_writes(struct txn *t, struct txn *commit);
bool remote_has_writes(const struct copy *c);
