/* What Kafka clients sent and were told. A log is one partition of a topic, and logs are numbered
 * below KAFKA_LOGS_MAX. Entries refer to each other by their index in a list. All times, record
 * timestamps included, are on one clock. */
#pragma once

#include "base/mem.h"
#include "base/types.h"

#define KAFKA_LOGS_MAX 28
#define KAFKA_NO_INDEX UINT32_MAX

typedef u32 kafka_log_set; /* a bit for each log */

struct kafka_log_rules {
    char name[24];
    bool compacts;
    nanos delete_retention; /* of tombstones */
    nanos retention;        /* 0: no limit */
    u64 retention_bytes;    /* 0: no limit */
    u32 retains_for;        /* retention waits for the groups below this number */
};

/* ---- records ---- */

struct kafka_sent_record {
    u32 batch;
    u32 key; /* a small number */
    bool is_tombstone;
    nanos timestamp;
    u64 hash; /* of its key, value and timestamp */
};

struct kafka_sent_batch {
    u32 log, first_record, record_count, bytes;
    /* The batch before it in this log, of the same producer epoch or, without idempotence, of the
     * same connection. KAFKA_NO_INDEX: none. */
    u32 previous;
    i64 producer_id; /* -1: not idempotent */
    i32 producer_epoch;
    nanos invoked;       /* its first send */
    u32 sends, refusals; /* if they are equal, the batch must not be stored */
};

struct kafka_ack {
    u32 batch;
    i64 offset;
    nanos returned;
};

struct kafka_delivery {
    i64 offset;
    u32 record; /* as the record names itself */
    i32 leader_epoch;
    u64 hash;
};

/* A fetch that took its consumer from the offset `from` to the offset `next`. The reads of one
 * source are in order, and come from one replica while its node stays up. */
struct kafka_read {
    u32 log, source;
    i64 from, next;
    u32 first_delivery, delivery_count;
    nanos returned;
};

/* ---- start and end offsets ---- */

struct kafka_bounds {
    u32 log;
    i64 start, end;  /* -1: not told */
    bool is_current; /* a linearizable read. Else the true offsets may be greater */
    nanos invoked, returned;
};

struct kafka_deletion { /* a DeleteRecords request, whatever its result */
    u32 log;
    i64 before;
    nanos invoked;
};

struct kafka_time_search {
    u32 log;
    nanos timestamp;
    i64 offset; /* -1: no record is that late */
    bool is_current;
    nanos invoked, returned;
};

/* ---- groups ---- */

/* A member held these logs, without a change, from one response on. */
struct kafka_ownership {
    u32 group, client;
    kafka_log_set logs;
    bool is_classic;
    i32 epoch;       /* the generation, or the member's epoch */
    nanos from;      /* the response arrived */
    nanos confirmed; /* the latest request was sent that the coordinator answered with "keep all" */
    nanos released;  /* NANOS_NEVER: not yet */
    nanos evicted; /* the member was told that the group has dropped it; NANOS_NEVER: it was not */
};

enum kafka_commit_result { KAFKA_COMMIT_UNKNOWN, KAFKA_COMMIT_STORED, KAFKA_COMMIT_REFUSED };

struct kafka_sent_commit {
    u32 group, client, log;
    i32 epoch;
    i64 offset;
    enum kafka_commit_result result;
    nanos invoked, returned;
};

struct kafka_commit_read {
    u32 group, log;
    u32 commit; /* as the metadata names it; KAFKA_NO_INDEX: the group has no offset */
    i64 offset;
    bool is_current;
    nanos invoked, returned;
};

/* ---- transactions, in logs that only they write and that only compaction shortens ---- */

struct kafka_producer_start { /* InitProducerId of a new instance */
    u32 id;                   /* the transactional id, as a small number */
    nanos invoked, returned;
};

struct kafka_sent_transaction {
    u32 id;
    nanos producer_since; /* its instance has started */
    u32 offset_log;       /* for which it may commit an offset; no other id uses this log */
    bool is_offset_acked;
    u32 commit_sends, commit_refusals; /* if they are equal, it must not commit */
    nanos commit_invoked;              /* the first send */
    nanos commit_returned;             /* the first acknowledgement; NANOS_NEVER: none */
};

struct kafka_transaction_record { /* a batch of its own, and never a tombstone */
    u32 transaction, log, key;
    i64 offset; /* -1: not acknowledged */
};

/* ---- the history ---- */

#define KAFKA_HISTORY_LIST(type)                                                                   \
    struct {                                                                                       \
        struct type *at;                                                                           \
        u32 count, cap;                                                                            \
    }

/* A job is a record that a transaction has committed together with one of a few keys. */
#define KAFKA_JOB_KEYS 2

enum kafka_job_outcome { KAFKA_JOB_UNKNOWN, KAFKA_JOB_DONE, KAFKA_JOB_REFUSED };

struct kafka_job {
    u32 key;
    enum kafka_job_outcome outcome;
    bool is_early; /* its commit was acknowledged before the keys were read */
    nanos due;     /* the end of its delay, or earlier */
};

struct kafka_job_place {
    u32 job;
};

struct kafka_job_delivery {
    u32 offset, job, count;
    nanos invoked, returned;
};

struct kafka_job_ack { /* that accepts or rejects */
    u32 offset;
    bool rejects;
    enum kafka_job_outcome outcome;
    nanos returned;
};

struct kafka_dead_letter {
    u32 offset, job; /* of the original; KAFKA_NO_INDEX: its value was not copied */
};

struct kafka_queue_history {
    u32 log, deliveries_max;
    KAFKA_HISTORY_LIST(kafka_job) jobs;
    KAFKA_HISTORY_LIST(kafka_job_delivery) deliveries;
    KAFKA_HISTORY_LIST(kafka_job_ack) acks;
    /* Read in the end, in this order: what the keys hold, the log by offset, and the dead letters. */
    KAFKA_HISTORY_LIST(kafka_job_place) listed, stored;
    KAFKA_HISTORY_LIST(kafka_dead_letter) letters;
    bool is_complete; /* all three, and the queue was empty before the last */
};

/* Zeroed, it is empty. Lists are in the order in which their entries became known. */
struct kafka_history {
    struct kafka_log_rules logs[KAFKA_LOGS_MAX];
    KAFKA_HISTORY_LIST(kafka_sent_record) records;
    KAFKA_HISTORY_LIST(kafka_sent_batch) batches;
    KAFKA_HISTORY_LIST(kafka_ack) acks;
    KAFKA_HISTORY_LIST(kafka_delivery) deliveries;
    KAFKA_HISTORY_LIST(kafka_read) reads;
    KAFKA_HISTORY_LIST(kafka_bounds) bounds;
    KAFKA_HISTORY_LIST(kafka_deletion) deletions;
    KAFKA_HISTORY_LIST(kafka_time_search) searches;
    KAFKA_HISTORY_LIST(kafka_ownership) ownerships;
    KAFKA_HISTORY_LIST(kafka_sent_commit) commits;
    KAFKA_HISTORY_LIST(kafka_commit_read) commit_reads;

    KAFKA_HISTORY_LIST(kafka_producer_start) producer_starts;
    KAFKA_HISTORY_LIST(kafka_sent_transaction) transactions;
    KAFKA_HISTORY_LIST(kafka_transaction_record) transaction_records;
    /* Fetches with read_committed, and the transaction records that their consumer did not skip. */
    KAFKA_HISTORY_LIST(kafka_read) reads_committed;
    KAFKA_HISTORY_LIST(kafka_delivery) deliveries_committed;
    KAFKA_HISTORY_LIST(kafka_commit_read) stable_offsets; /* `commit` is a transaction */

    struct kafka_queue_history queue;
};

/* Appends an entry, and gives its index. Pointers into the list become invalid. */
#define KAFKA_HISTORY_ADD(list, ...)                                                               \
    ((list).at = mem_grow((list).at, (list).count, &(list).cap, sizeof *(list).at),                \
     (list).at[(list).count] = (__VA_ARGS__), (list).count++)

void kafka_history_done(struct kafka_history *h);
