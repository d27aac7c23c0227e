/* Replies of the state machine of a topic's partition (docs/formats/topic.md). Every reply has a
 * status and the partition's offsets, also after a refusal. A refused write has changed nothing.
 *
 *     struct topic_reply reply;
 *     if (topic_reply_decode(bytes, &reply) || reply.status) return failure(reply.status);
 *     send(reply.fetched.batches); */
#pragma once

#include "model/topic/request.h"

#define TOPIC_REPLY_HEADER_BYTES 26

/* Stored numbers. The comments name Kafka's error for each. */
enum topic_status {
    TOPIC_OK = 0,
    TOPIC_MALFORMED = 1,    /* INVALID_REQUEST: it does not decode, or a write came as a read */
    TOPIC_BEFORE_START = 2, /* OFFSET_OUT_OF_RANGE */
    /* OFFSET_OUT_OF_RANGE from the leader, OFFSET_NOT_AVAILABLE from a follower. */
    TOPIC_BEYOND_END = 3,
    TOPIC_INVALID_BATCH = 4,       /* INVALID_RECORD: the header contradicts itself */
    TOPIC_OUT_OF_SEQUENCE = 5,     /* OUT_OF_ORDER_SEQUENCE_NUMBER */
    TOPIC_OLD_PRODUCER_EPOCH = 6,  /* INVALID_PRODUCER_EPOCH */
    TOPIC_TOO_MANY_PRODUCERS = 7,  /* NOT_ENOUGH_REPLICAS, which means "not written, try again" */
    TOPIC_OUTSIDE_TRANSACTION = 8, /* INVALID_TXN_STATE: a batch without its transaction's serial */
    TOPIC_UNREADABLE = 9,          /* KAFKA_STORAGE_ERROR: this replica's copy is damaged */
    TOPIC_IN_USE = 10,             /* a load into a partition that clients have written */
    TOPIC_RESTORING = 11,          /* LEADER_NOT_AVAILABLE: a restore has not finished */
    TOPIC_TRANSACTION_ENDED = 12,  /* INVALID_TXN_STATE: the batch has come after its marker */
    TOPIC_TRANSACTION_OPEN = 13,   /* NOT_ENOUGH_REPLICAS: an earlier one must end first */
    TOPIC_TOO_MANY_ABORTS = 14,    /* POLICY_VIOLATION */
    TOPIC_TOO_MANY_QUEUES = 15,    /* POLICY_VIOLATION */
    TOPIC_STATUSES
};
const char *topic_status_text(u8 status); /* a sentence for people */

struct topic_offsets {
    u64 start;  /* the log start offset, which is the low-water mark */
    u64 stable; /* the last stable offset. No open transaction has a record below it */
    u64 end;    /* of the next record. All below is committed, so it is the high-water mark */
};

struct topic_produced {
    u64 base_offset;
    i64 log_append_time; /* -1 unless the request asked for it */
    bool is_duplicate;   /* the batch was appended before, at `base_offset` */
};

struct topic_fetched {
    u64 next_offset; /* after the last batch; without batches, where to fetch next */
    str batches;     /* fewer than `bytes_max` allows does not mean that the end is reached */
    str aborted;     /* with TOPIC_READ_COMMITTED: transactions that overlap the batches */
};

#define TOPIC_ABORTED_BYTES 16 /* producer_id:u64 | first_offset:u64 */
#define TOPIC_FETCHED_BYTES 12 /* next_offset:u64 | length of the batches:u32 */

/* TOPIC_LIST_OFFSET: all three are -1 if there is no such record. `timestamp` is -1 for the
 * earliest and the latest offset, and `leader_epoch` is -1 if the partition has no batch to tell.
 *
 * TOPIC_EPOCH_END: `offset` is where the first epoch above the requested one begins, or else the
 * end. `leader_epoch` is the greatest known epoch up to the requested one, or else that one. */
struct topic_position {
    i64 offset, timestamp;
    i32 leader_epoch;
};

struct topic_producer_info {
    i64 id, last_timestamp;
    i32 last_sequence;
    i32 epoch;
    i64 open_from; /* the first offset of its open transaction; -1: none */
};
void topic_producer_info_encode(const struct topic_producer_info *info, struct buf *out);
bool topic_producer_info_next(struct reader *producers, struct topic_producer_info *out);

/* Why the start offset does not advance, or why files below it remain. Stored numbers. */
enum topic_holder {
    TOPIC_HELD_BY_NOTHING = 0,          /* the partition is empty, or an advance is due */
    TOPIC_HELD_BY_RETENTION_TIME = 1,   /* the oldest records are younger than retention.ms */
    TOPIC_HELD_BY_RETENTION_BYTES = 2,  /* no time limit, and smaller than retention.bytes */
    TOPIC_HELD_BY_NO_LIMIT = 3,         /* both limits are off */
    TOPIC_HELD_BY_COMPACT_POLICY = 4,   /* cleanup.policy lacks `delete` */
    TOPIC_HELD_BY_FUTURE_TIMESTAMP = 5, /* one of the oldest records has a time in the future */
    TOPIC_HELD_BY_TRANSFER = 6,         /* a catch-up or a backup still reads dropped files */
    TOPIC_HELD_BY_TRANSACTION = 7,      /* expired records belong to an open transaction */
    TOPIC_HELD_BY_GROUP = 8,            /* a group of retain-for has not finished expired records */
    TOPIC_HOLDERS
};
const char *topic_holder_name(u8 holder); /* one word, such as "retention.ms" */

/* Of the replica that answers. Counters begin at 0 when the replica starts. */
struct topic_stats {
    u64 bytes, files; /* of segment files, with what lies below the start offset */
    u64 producers;
    i64 oldest_timestamp, newest_timestamp; /* -1: none. The oldest is that of a whole extent */
    u64 cleaned_to;                         /* below this offset no key occurs twice */
    u64 removed_to;                         /* below this offset tombstones may be missing */
    u64 appended_records, appended_bytes, duplicate_batches, fetched_bytes;
    u64 compactions, compacted_records; /* passes, and the records that they removed */
    u64 open_transactions, aborted_transactions;
    struct topic_finished finished;
    u8 holder;
};

struct topic_reply {
    u8 status, kind;
    struct topic_offsets offsets; /* after the request */
    union {                       /* with TOPIC_OK, by `kind` */
        struct topic_produced produced;
        struct topic_fetched fetched;
        struct topic_position position;
        struct reader producers; /* for topic_producer_info_next */
        struct topic_stats stats;
        /* TOPIC_SHARE: whether the acknowledgements count, as u8, and the acquired ranges.
         * TOPIC_DEAD_LETTERS: the batch to write. TOPIC_QUEUES: summaries. */
        struct reader share;
    };
};

/* Appends. The machine appends a fetch's batches and aborted transactions, and the producers behind it by itself. */
void topic_reply_encode(const struct topic_reply *reply, struct buf *out);
MUST_USE err topic_reply_decode(str bytes, struct topic_reply *out); /* borrows from the bytes */
