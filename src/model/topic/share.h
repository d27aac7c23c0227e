/* Share groups (KIP-932) in one partition: the requests and replies about a group's *queue*, which is
 * its delivery state here. docs/formats/topic.md has the bytes.
 *
 * Acknowledgements and acquisitions are both entries, so locks and delivery counts survive a change of
 * leader. The state machine tracks only offsets. The broker reads the acquired records, and then
 * reports the offsets that hold nothing to deliver. */
#pragma once

#include "base/buf.h"

/* The limits are rules of applying an entry. */
#define SHARE_GROUP_BYTES_MAX  512
#define SHARE_QUEUES_MAX       128   /* of a partition */
#define SHARE_RANGES_MAX       65536 /* at this limit, a queue acquires no new record */
#define SHARE_WINDOW_MAX       10000
#define SHARE_DEAD_LETTERS_MAX 100 /* in one batch */

/* Stored numbers. The first five are Kafka's. */
enum share_verdict {
    SHARE_GAP,
    SHARE_ACCEPT,
    SHARE_RELEASE,
    SHARE_REJECT,
    SHARE_RENEW,
    /* The broker sends these verdicts. They apply to the offsets that the member still holds.
     * DEFER and SKIP also apply to the next offsets that were never acquired. */
    SHARE_RETURN, /* the record was not sent, so the delivery does not count */
    SHARE_DEFER,  /* like RETURN, and the record is not available before `due_us` */
    SHARE_SKIP,   /* no record is there */
    SHARE_VERDICTS
};

struct share_ack {
    u64 first, end;
    u8 verdict;
    u64 due_us;
};
void share_ack_append(const struct share_ack *ack, struct buf *out);
bool share_ack_next(struct reader *acks, struct share_ack *out);

/* Stored numbers. */
enum share_flags {
    SHARE_READ_COMMITTED = BIT(0),
    SHARE_CLOSES = BIT(1), /* release all that the member holds after the acknowledgements */
    SHARE_FLAGS_END = BIT(2)
};

#define SHARE_FROM_END UINT64_MAX

/* The group's settings. Each entry carries a copy. */
struct share_policy {
    u8 flags;
    u16 deliveries_max;
    u32 lock_ms;
    u32 window;  /* records that are locked, dead, or waiting for another delivery */
    u64 initial; /* where a new queue begins: an offset, or SHARE_FROM_END */
};

/* A record is acquired alone for its last delivery. Otherwise a record that crashes its consumers
 * would bring every record of the same fetch to the limit. */
static inline bool share_is_last_delivery(const struct share_policy *policy, u32 deliveries)
{
    return deliveries > 1 && deliveries >= policy->deliveries_max;
}

/* TOPIC_SHARE. The acknowledgements count all or not at all. */
struct share_delivery {
    u64 member; /* a hash; not 0 */
    struct share_policy policy;
    u32 acquire_max; /* with 0, a queue that does not exist is not created */
    str acks;        /* ascending */
};

struct share_acquired {
    u64 first, end;
    u16 deliveries; /* including this delivery */
};
void share_acquired_append(const struct share_acquired *range, struct buf *out);
bool share_acquired_next(struct reader *r, struct share_acquired *out);

/* The dead letters that are being written, as a batch of an idempotent producer. */
struct share_dead_letters {
    u8 topic[16];
    u32 partition;
    u64 producer_id;
    u32 sequence;
    u64 first;
    u32 count; /* 0: there are none */
    u16 deliveries;
    bool was_rejected; /* else it has reached the limit of deliveries */
};
void share_dead_letters_append(const struct share_dead_letters *d, struct buf *out);
void share_dead_letters_read(struct reader *r, struct share_dead_letters *out);

/* Stored numbers. */
enum share_dead_outcome {
    SHARE_DEAD_UNKNOWN,
    SHARE_DEAD_WRITTEN,
    SHARE_DEAD_REFUSED,
    SHARE_DEAD_OUTCOMES
};

/* TOPIC_DEAD_LETTERS. The reply is the batch to write now. */
struct share_dead_step {
    u8 outcome; /* of the batch with this producer and sequence; refused: certainly not written */
    u64 producer_id;
    u32 sequence;
    /* For the next batch: its partition, its greatest count, and an unused producer id. With a count of 0
     * the group has no dead-letter topic, and its dead records are dropped. */
    struct share_dead_letters next;
};

struct share_request {
    str group; /* TOPIC_QUEUES: empty for all */
    union {
        struct share_delivery delivery;
        struct share_dead_step dead;
        u64 start; /* TOPIC_RESET_QUEUE; SHARE_FROM_END deletes the queue */
    };
};
void share_request_encode(u8 kind, const struct share_request *r, struct buf *out);
void share_request_decode(u8 kind, struct reader *r, struct share_request *out);

/* What a queue holds, in offsets. */
struct share_summary {
    str group;
    u64 start; /* the oldest unfinished offset */
    u64 depth; /* all unfinished offsets, including the three kinds below */
    u64 locked, delayed, dead;
};
void share_summary_append(const struct share_summary *s, struct buf *out);
bool share_summary_next(struct reader *r, struct share_summary *out);

/* What an entry would find, for a broker that decides whether to log one. */
struct share_outlook {
    u64 ready;     /* offsets that can be acquired; UINT64_MAX: only an entry can tell */
    u64 held_back; /* further offsets, which do not fit into the window */
    u64 due_us;    /* when a lock or a delay ends; UINT64_MAX: never */
    bool has_dead;
    bool exists; /* the group has a queue here */
};
