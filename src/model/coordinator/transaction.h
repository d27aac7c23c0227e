/* The records of Kafka's transactions (docs/formats/coordinator.md). Decoded strings are borrowed,
 * and times are those of the log. */
#pragma once

#include "model/coordinator/records.h"

/* Producers get epochs below this value, which is reserved for fencing the last epoch. */
#define TRANSACTION_EPOCH_END  INT16_MAX
#define TRANSACTION_GROUPS_MAX 64

/* Stored numbers. */
enum transaction_state {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_COMMITTING, /* decided; its markers are being written */
    TRANSACTION_ABORTING,
    TRANSACTION_COMMITTED,
    TRANSACTION_ABORTED,
    TRANSACTION_STATES
};
const char *transaction_state_name(enum transaction_state state); /* Kafka's */

struct transaction_producer {
    i64 id; /* -1: none */
    int16_t epoch;
};

/* A transactional id, with its producer and its latest transaction. */
struct transaction {
    str id;
    struct transaction_producer producer;
    struct transaction_producer previous; /* may repeat the request that raised the epoch */
    u32 timeout_ms, retention_ms;
    u64 changed_us;

    u8 state;
    u64 serial; /* ascends from one transaction to the next */
    u64 began_us;
    struct transaction_producer writer; /* `producer` when the transaction began */
    u64 map_epoch;                      /* of a cluster map that has all the partitions */
    str partitions;                     /* a set */
    str groups;                         /* a list of the groups whose offsets it may commit */
};

static inline bool transaction_is_decided(const struct transaction *t)
{
    return t->state == TRANSACTION_COMMITTING || t->state == TRANSACTION_ABORTING;
}

static inline bool transaction_is_unfinished(const struct transaction *t)
{
    return t->state == TRANSACTION_ONGOING || transaction_is_decided(t);
}

/* The offsets that a producer's latest transaction commits for one group. The record stays for a
 * while after the marker, to refuse a late commit. */
struct staged_offsets {
    str group;
    i64 producer_id;
    u64 serial, changed_us;
    u8 state;    /* ONGOING, COMMITTED or ABORTED */
    str offsets; /* records; empty after the marker */
};

void transaction_append(const struct transaction *t, struct buf *out);
void staged_offsets_append(const struct staged_offsets *s, struct buf *out);

/* False: the reader is at its end, or it is bad. */
bool transaction_next(struct reader *r, struct transaction *out);
bool staged_offsets_next(struct reader *r, struct staged_offsets *out);
