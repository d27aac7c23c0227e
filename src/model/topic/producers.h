/* The idempotent producers of one partition: for each its epoch and its last batches. The table is
 * replicated state. It does not depend on which records retention or compaction have left. */
#pragma once

#include "model/topic/reply.h"
#include "replica/machine/machine.h"

#define PRODUCER_WINDOW        5 /* Kafka's clients have at most so many batches in flight */
#define PRODUCER_SEQUENCE_MASK 0x7fffffffu /* the greatest sequence number is followed by 0 */

struct producer_batch {
    u32 first_sequence, last_sequence;
    u64 base_offset;
    i64 timestamp;
};

struct topic_producer {
    u64 id;
    u64 active_us; /* the stamp of its last append */
    u16 epoch;
    u8 count;        /* of batches, oldest first. 0: expired, and its row is being deleted */
    bool is_changed; /* since the last checkpoint began */
    struct producer_batch batches[PRODUCER_WINDOW];
};

struct topic_producers {          /* zero: empty */
    struct topic_producer *items; /* by id */
    u32 count, cap;
    u32 live;        /* those that have not expired */
    u64 expired_end; /* no producer with this id or a greater one has ever expired here */
    u64 oldest_us;   /* no live producer's `active_us` is below this. Not replicated */
};

void topic_producers_done(struct topic_producers *t);

/* A batch that asks to be appended. */
struct producer_write {
    u64 id, now_us;
    u16 epoch;
    struct producer_batch batch;
};

/* Decides, and records a batch that is to be appended. *duplicate: the same batch was appended
 * before; it is valid until the next call. NULL: this one is new, or refused. */
enum topic_status topic_producers_admit(struct topic_producers *t, const struct producer_write *w,
                                        u32 live_max, const struct producer_batch **duplicate);
void topic_producers_expire(struct topic_producers *t, u64 before_us);
void topic_producers_describe(const struct topic_producers *t, struct buf *out);

/* machine_ops.rows and row_restore. */
void topic_producers_rows(struct topic_producers *t, enum machine_rows which, machine_row_fn fn,
                          void *context);
MUST_USE err topic_producers_restore(struct topic_producers *t, str key, str value);
/* A row from a backup, also for the second time. The producer counts as active now. */
enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 live_max);
