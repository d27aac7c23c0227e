/* What the files of this folder share. */
#pragma once

#include "frontend/kafka/authorize.h"
#include "frontend/kafka/transactions/transactions.h"
#include "wire/kafka/messages/transactions.h"

struct kafka_transactions {
    struct list completions;
    u32 completion_count;
    u64 committed, aborted; /* completed by this node */

    nanos sweep_at;      /* NANOS_NEVER: a sweep is under way */
    u64 sweep_from;      /* the number of the first transaction that the latest sweep has put off */
    u64 open, oldest_us; /* that the latest sweep has found: their number, and the greatest age */
};

/* ---- completion.c ---- */

/* Writes the markers of a decided transaction in the background, unless this node already does so.
 * `part` is the coordinator's partition that holds the transaction. The signal is raised when all markers are
 * applied, and again when the work ends. The signal is valid until the caller returns. NULL: too many
 * transactions are being completed. */
struct kafka_signal *kafka_txn_complete(struct kafka_frontend *f, u64 part,
                                        const struct transaction *t);

/* Half of the room for completions is taken, as when a partition is down. The rest is left to those
 * that clients wait for, and a completion ends after one failed round. */
bool kafka_txn_is_crowded(const struct kafka_frontend *f);

/* ---- requests.c ---- */

/* `next` runs when the markers of the transaction in this answer are applied, or at `until`. */
void kafka_txn_await_markers(struct kafka_call *call, const struct kafka_group_answer *answer,
                             nanos until, kafka_step_fn next, void *context);
u64 kafka_txn_age_us(struct kafka_frontend *f, const struct transaction *t);

/* ---- sweep.c ---- */

void kafka_txn_sweep_turn(struct kafka_frontend *f);

/* ---- the handlers ---- */

void kafka_handle_add_partitions(struct kafka_call *call); /* producer.c */
void kafka_handle_add_offsets(struct kafka_call *call);
void kafka_handle_end_txn(struct kafka_call *call);
void kafka_handle_txn_offset_commit(struct kafka_call *call); /* offsets.c */

void kafka_handle_describe_transactions(struct kafka_call *call); /* admin.c */
void kafka_handle_list_transactions(struct kafka_call *call);
void kafka_release_list_transactions(struct kafka_call *call);
void kafka_handle_write_markers(struct kafka_call *call); /* abort.c */

struct kafka_txn_commit { /* call->state */
    struct kafka_collection records;
    struct coordinator_request stage;
};

struct kafka_txn_listing { /* call->state */
    struct kafka_group_batch batch;
    struct topic_regex *pattern;
    u32 states;      /* a bit for each that is wanted */
    u64 *parts;      /* that remain to be read, one at a time, up to a 0 */
    struct buf next; /* the id at which the first of them goes on */
    struct buf page; /* the records that have passed the filters so far */
    struct buf found;
};
