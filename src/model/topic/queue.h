/* The delivery state of one share group in one partition. Every offset below `next` is finished unless
 * one of the ranges holds it, here or in a page (delayed.h). */
#pragma once

#include "model/topic/reply.h"

/* Stored numbers. */
enum queue_state { QUEUE_AVAILABLE, QUEUE_LOCKED, QUEUE_REJECTED, QUEUE_EXHAUSTED, QUEUE_STATES };

struct queue_range {
    u64 first, end;
    u64 until_us; /* locked: when the lock ends. Available: not before this */
    u64 member;   /* that holds the lock */
    u16 deliveries;
    u8 state;
};

struct queue_ranges { /* ascending */
    struct queue_range *at;
    u32 count, cap;
};

struct queue_counts { /* follow from the ranges, and from a time */
    u64 ready, locked, delayed, dead;
    u64 due_us; /* the next end of a lock or a delay */
};

struct delayed_page { /* a summary of its ranges */
    u64 first, end, offsets;
    u64 due_us, last_due_us;
};

struct topic_queue {
    str group; /* owned */
    u64 next;
    struct queue_ranges ranges;
    struct delayed_page *pages; /* by first offset */
    u32 page_count, page_cap;
    struct share_dead_letters dead; /* its offsets stay in the ranges until it is written */

    struct queue_counts counts; /* as of the latest entry; not replicated */
    u64 pages_due_us;           /* the least of the pages, likewise */
};

/* The partition at an entry's time. */
struct queue_context {
    struct topic_offsets offsets;
    u64 now_us;
};

#define QUEUE_RANGE_BYTES ((size_t)35)

void queue_ranges_append(struct queue_ranges *to, const struct queue_range *r);
void queue_ranges_encode(const struct queue_ranges *ranges, struct buf *out);
/* Appends the rest of the reader, which must be ascending ranges below `next`. */
void queue_ranges_decode(struct reader *r, u64 next, struct queue_ranges *out);

void queue_reset(struct topic_queue *q, u64 start);
void queue_recount(struct topic_queue *q, u64 now_us);

/* Appends the acquired ranges. False: the acknowledgements were refused; the rest is done. */
bool queue_deliver(struct topic_queue *q, const struct share_delivery *d,
                   const struct queue_context *at, struct buf *acquired);
void queue_step_dead_letters(struct topic_queue *q, const struct share_dead_step *step, u64 now_us);

struct share_summary queue_summary(const struct topic_queue *q, const struct queue_context *at);
struct share_outlook queue_outlook(const struct topic_queue *q, const struct share_policy *policy,
                                   const struct queue_context *at);
