/* What the files of this folder share. */
#pragma once

#include "verify/check/kafka/check.h"

struct log_slot {     /* one offset */
    u32 record;       /* KAFKA_NO_INDEX: a hole. No client has learned which record it has */
    i32 leader_epoch; /* -1: not delivered */
    nanos known_at;   /* when a client first learned of the record; NANOS_NEVER for a hole */
};

struct known_log {
    struct log_slot *slots; /* by offset */
    i64 end;                /* the greatest that any client was told */
};

struct kafka_checker {
    const struct kafka_history *history;
    const struct kafka_check_options *options;
    struct findings *findings;
    u64 *coverage;
    bool has_failed;

    /* Written by offsets.c. */
    struct known_log logs[KAFKA_LOGS_MAX];
    i64 *batch_offsets; /* by batch; -1: not known to be stored */
    bool *is_acked;     /* by batch */
};

/* Only the first call counts, because later violations mostly follow from it. */
void kafka_checker_fail(struct kafka_checker *k, u32 log, const char *format, ...)
    PRINTF_LIKE(3, 4);

static inline double seconds_of(nanos time) { return (double)time / (double)NANOS_SEC; }

static inline const struct kafka_sent_batch *batch_of_record(const struct kafka_history *h,
                                                             u32 record)
{
    return &h->batches.at[h->records.at[record].batch];
}

/* The batch may fill holes. */
static inline bool is_batch_in_doubt(const struct kafka_checker *k, u32 batch)
{
    const struct kafka_sent_batch *b = &k->history->batches.at[batch];

    return k->batch_offsets[batch] < 0 && b->refusals < b->sends;
}

void kafka_check_offsets(struct kafka_checker *k); /* the others need its result */
void kafka_check_order(struct kafka_checker *k, u32 log);
void kafka_check_gaps(struct kafka_checker *k, u32 log);
void kafka_check_bounds(struct kafka_checker *k, u32 log);
void kafka_check_groups(struct kafka_checker *k);
void kafka_check_transactions(struct kafka_checker *k);
void kafka_check_queue(struct kafka_checker *k);

/* The latest time that a log can show at the real time `now`. */
static inline nanos latest_log_time(const struct kafka_checker *k, nanos now)
{
    return now + k->options->clock_slack + now / 1000000 * k->options->log_gain_ppm;
}
