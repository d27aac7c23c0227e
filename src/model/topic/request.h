/* Requests to the state machine of a topic's partition: the bodies of ENTRY_COMMAND entries, for
 * writes and for reads. The bytes are in docs/formats/topic.md and the replies in reply.h.
 *
 *     topic_request_encode(&(struct topic_request){.kind = TOPIC_FETCH, .fetch = fetch}, &body);
 *
 * The frontend checks a batch (CRC, framing, size, keys, timestamps) before it sends one. The
 * machine checks only the batch's header, and never decompresses when it applies an entry. */
#pragma once

#include "model/topic/share.h"
#include "replica/machine/topic_control.h"

#define TOPIC_FORMAT          0x74       /* the first byte of every request */
#define TOPIC_FETCH_BYTES_MAX (8 * MIB)  /* a greater `bytes_max` means this */
#define TOPIC_END_OFFSET      UINT64_MAX /* for TOPIC_DELETE_RECORDS: everything */

static inline bool topic_kind_is_write(u8 kind) { return kind < TOPIC_FETCH; }

struct topic_produce {
    str batch;         /* exactly one record batch. It is the end of the body, without a length */
    i64 max_timestamp; /* of its records; a batch header that has another is corrected */
    bool log_append_time; /* the records get the time of the entry */
    u64 serial;           /* of its transaction, from the coordinator; 0 in TOPIC_PRODUCE */
    bool may_continue;    /* level 4: the sequence may be from a deleted topic of this name */
};

/* Ends a transaction. A marker that comes again changes nothing. */
struct topic_marker {
    u64 producer_id;
    u64 serial; /* 0: an operator aborts the open transaction, which must have this epoch */
    u16 epoch;
    bool commits;
    /* The transaction enlisted a deleted topic with this id. A partition that waits for its restore must
     * stay empty. */
    bool spares_empty;
};

/* Stored numbers. */
enum topic_fetch_flags {
    TOPIC_READ_COMMITTED = BIT(0), /* stop at the last stable offset */
    TOPIC_AT_LEAST_ONE = BIT(1),   /* return the first batch even if it exceeds `bytes_max` */
    /* A read of level `local` waits while the replica has nothing at `offset`
     * (machine_ops.reads.waits). The wait may end early, with no records. */
    TOPIC_WAIT = BIT(2),
};

/* Whole batches, from the one that holds `offset` or the next after it. With `bytes_max` 0 and
 * without TOPIC_AT_LEAST_ONE, the reply has only the offsets and never needs the disk. */
struct topic_fetch {
    u64 offset;
    u32 bytes_max;
    u8 flags;
    u64 end; /* no further batch is taken once this offset is reached; 0: no such limit */
};

/* Kafka's special timestamps. */
enum {
    TOPIC_LATEST = -1,
    TOPIC_EARLIEST = -2,
    TOPIC_MAX_TIMESTAMP = -3,
    TOPIC_EARLIEST_LOCAL = -4, /* the same as TOPIC_EARLIEST; lower values find nothing */
};

struct topic_list_offset {
    i64 timestamp; /* 0 or more: the first record with this timestamp or a greater one */
    bool read_committed;
};

/* How far the groups of the setting retain-for have got. A later request may lower the offset. */
struct topic_finished {
    u64 groups;  /* the hash of the setting for which this holds; 0: nothing was reported */
    u64 offset;  /* each of the groups has finished all records below it */
    u64 slowest; /* the position in the setting of a group that has got no further */
};

struct topic_request {
    u8 kind;
    union {
        struct topic_produce produce;
        struct topic_marker marker;
        struct share_request share;
        u64 delete_before; /* the new start offset, or TOPIC_END_OFFSET */
        str load;
        struct topic_finished finished;
        struct topic_fetch fetch;
        struct topic_list_offset list_offset;
        i32 leader_epoch; /* TOPIC_EPOCH_END */
    };
};

void topic_request_encode(const struct topic_request *request, struct buf *out); /* appends */
/* Borrows from the body. ERR_UNSUPPORTED: a kind that only a newer program knows. */
MUST_USE err topic_request_decode(str body, struct topic_request *out);
