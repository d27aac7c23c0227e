/* The idempotent producers of one partition: for each its epoch, its last batches and its latest
 * transaction. The table is replicated state. It does not depend on which records retention or
 * compaction have left. */
#pragma once

#include "model/topic/reply.h"
#include "replica/machine/machine.h"

#define PRODUCER_WINDOW        5 /* Kafka's clients have at most so many batches in flight */
#define PRODUCER_SEQUENCE_MASK 0x7fffffffu /* the greatest sequence number is followed by 0 */
#define PRODUCER_NOT_OPEN      UINT64_MAX

struct producer_batch {
    u32 first_sequence, last_sequence;
    u64 base_offset;
    i64 timestamp;
};

struct topic_producer {
    u64 id;
    u64 active_us; /* the stamp of its last append */
    u64 serial;    /* of its latest transaction here; 0: none */
    u64 open_from; /* the first offset of that transaction, or PRODUCER_NOT_OPEN */
    u16 epoch;
    u8 count;        /* of batches, oldest first. 0: the partition has only seen its markers */
    bool is_expired; /* its row is being deleted */
    bool is_changed; /* since the last checkpoint began */
    struct producer_batch batches[PRODUCER_WINDOW];
};

struct topic_producers {          /* zero: empty */
    struct topic_producer *items; /* by id */
    u32 count, cap;
    u32 live;        /* those that have not expired */
    u64 expired_end; /* no producer with this id or a greater one has ever expired here */
    u64 oldest_us;   /* no producer that may expire was last active before this. Not replicated */
    u64 *open;       /* each `open_from`, ascending */
    u32 open_count, open_cap;
};

void topic_producers_done(struct topic_producers *t);

/* NULL: it is unknown or has expired. */
const struct topic_producer *topic_producers_find(const struct topic_producers *t, u64 id);

static inline bool topic_producer_has_ended(const struct topic_producer *p, u64 serial)
{
    return serial < p->serial || (serial == p->serial && p->open_from == PRODUCER_NOT_OPEN);
}

/* The first offset of the oldest open transaction, but at most `end`. */
static inline u64 topic_producers_oldest_open(const struct topic_producers *t, u64 end)
{
    return t->open_count ? u64_min(t->open[0], end) : end;
}

/* A batch that asks to be appended. */
struct producer_write {
    u64 id, now_us;
    u64 serial; /* 0: it is not transactional */
    u16 epoch;
    bool may_continue; /* as in struct topic_produce */
    struct producer_batch batch;
};

/* Decides, and records a batch that is to be appended. *duplicate: the same batch was appended
 * before; it is valid until the next call. NULL: this one is new, or refused. */
enum topic_status topic_producers_admit(struct topic_producers *t, const struct producer_write *w,
                                        u32 live_max, const struct producer_batch **duplicate);
/* Records a marker. The producer has no other open transaction. */
void topic_producers_end(struct topic_producers *t, const struct topic_marker *m, u64 now_us);
void topic_producers_expire(struct topic_producers *t, u64 before_us, u64 now_us);
void topic_producers_describe(const struct topic_producers *t, struct buf *out);

/* machine_ops.local_rows. */
void topic_producers_rows(struct topic_producers *t, enum machine_rows which, machine_row_fn fn,
                          void *context);
MUST_USE err topic_producers_restore(struct topic_producers *t, str key, str value);
/* A row from a backup, also for the second time. The producer counts as active now. */
enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 live_max);
