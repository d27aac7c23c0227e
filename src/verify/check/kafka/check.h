/* Checks a history of Kafka clients. Offsets name the order of the records, so there is no search.
 * README.md lists the rules. */
#pragma once

#include "verify/check/findings.h"
#include "verify/check/kafka/history.h"

struct kafka_check_options {
    nanos clock_slack; /* by how much wrong clocks may shorten a retention or a session */
    u64 log_gain_ppm;  /* how much faster than real time a log's time may run */
    /* The shorter of the session and the rebalance timeout. 0: a deposed coordinator may have
     * answered heartbeats, so ownership in time is not checked. */
    nanos member_timeout;
};

/* What the history contained, to show that a test reached it. */
enum kafka_coverage {
    KAFKA_COVERED_RECORDS,
    KAFKA_COVERED_UNKNOWN_BATCHES, /* that were stored */
    KAFKA_COVERED_REFUSED_BATCHES,
    KAFKA_COVERED_DUPLICATES, /* batches that were acknowledged again */
    KAFKA_COVERED_DELIVERIES,
    KAFKA_COVERED_COMPACTED,
    KAFKA_COVERED_DROPPED_TOMBSTONES,
    KAFKA_COVERED_DELETED,
    KAFKA_COVERED_EXPIRED,
    KAFKA_COVERED_SEARCHES,
    KAFKA_COVERED_ASSIGNMENTS,
    KAFKA_COVERED_EVICTIONS,
    KAFKA_COVERED_COMMITS,
    KAFKA_COVERED_FENCED_COMMITS,
    KAFKA_COVERED_TRANSACTIONS,
    KAFKA_COVERED_REFUSED_TRANSACTIONS, /* whose commit was refused */
    KAFKA_COVERED_ABORTED,              /* stored records that a consumer has skipped */
    KAFKA_COVERED_STABLE_OFFSETS,
    KAFKA_COVERED_JOBS,
    KAFKA_COVERED_REDELIVERIES,
    KAFKA_COVERED_DEAD_LETTERS,
    KAFKA_COVERED_SNAPSHOTS, /* no history shows these two, so the caller counts them */
    KAFKA_COVERED_REPAIRS,
    KAFKA_COVERED_COUNT,
};

const char *kafka_coverage_name(enum kafka_coverage what);

/* Adds to `coverage`, and the first violation, if there is one, to `findings`. */
void kafka_check(const struct kafka_history *h, const struct kafka_check_options *options,
                 struct findings *findings, u64 coverage[KAFKA_COVERED_COUNT]);
