/* The idempotent producers of one partition: for each its epoch, its last batches and its latest
 * transaction. The table is replicated state. It does not depend on which records retention or
 * compaction have left. Only open transactions stay in memory. */
#pragma once

#include "model/topic/reply.h"
#include "model/topic/rows.h"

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
    u8 count; /* of batches, oldest first. 0: the partition has only seen its markers */
    struct producer_batch batches[PRODUCER_WINDOW];
};

struct open_transaction {
    u64 first, producer_id, serial;
    u16 epoch;
};

struct topic_producers {
    struct topic_rows *rows;
    u64 count;
    u64 expired_end; /* no producer with this id or a greater one has ever expired here */
    /* No producer that may expire was last active before this. Replicated from level 4 on. */
    u64 oldest_us;
    u64 pass_from,
        pass_oldest_us;  /* the next id of an expiry that takes several entries; 0: none */
    u64 least_active_us; /* a lower bound over all producers. Not replicated */
    struct open_transaction *open; /* by first offset */
    u32 open_count, open_cap;
};

void topic_producers_clear(struct topic_producers *t);

/* False: the producer is unknown or has expired, and *out has only its id. */
bool topic_producers_find(struct topic_producers *t, u64 id, struct topic_producer *out);
u64 topic_producers_fetch(const struct topic_producers *t, u64 id); /* a ticket of store_fetch */

static inline bool topic_producer_has_ended(const struct topic_producer *p, u64 serial)
{
    return serial < p->serial || (serial == p->serial && p->open_from == PRODUCER_NOT_OPEN);
}

/* The first offset of the oldest open transaction, but at most `end`. */
static inline u64 topic_producers_oldest_open(const struct topic_producers *t, u64 end)
{
    return t->open_count ? u64_min(t->open[0].first, end) : end;
}

/* A batch that asks to be appended. */
struct producer_write {
    u64 id, now_us;
    u64 serial; /* 0: it is not transactional */
    u16 epoch;
    bool may_continue; /* as in struct topic_produce */
    struct producer_batch batch;
};

/* Decides, and records a batch that is to be appended. *is_duplicate: the same batch was appended
 * before, and replaces w->batch. `count_max` holds below level 4. */
enum topic_status topic_producers_admit(struct topic_producers *t, struct producer_write *w,
                                        u32 count_max, bool *is_duplicate);

/* Records a marker for a producer from topic_producers_find, which has no other open transaction. */
void topic_producers_end(struct topic_producers *t, struct topic_producer p,
                         const struct topic_marker *m, u64 now_us);

/* From level 4 on, each call looks at the next page of producers. */
void topic_producers_expire(struct topic_producers *t, u64 before_us, u64 now_us);
/* The `count` producers with the lowest ids, and all with an open transaction. */
void topic_producers_describe(struct topic_producers *t, u32 count, struct buf *out);

/* Either function finds the open transactions at a start. A recount reads all rows. */
void topic_producers_recount(struct topic_producers *t);
void topic_producers_read_index(struct topic_producers *t);
void topic_producers_write_index(struct topic_producers *t);

MUST_USE err topic_producer_decode(str key, str value, struct topic_producer *out);
/* A row from a backup, also for the second time. The producer counts as active now. */
enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 count_max);
