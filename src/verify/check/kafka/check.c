#include "verify/check/kafka/check_internal.h"

#include <stdarg.h>
#include <stdio.h>

const char *kafka_coverage_name(enum kafka_coverage what)
{
    static const char *const names[KAFKA_COVERED_COUNT] = {
        [KAFKA_COVERED_RECORDS] = "records",
        [KAFKA_COVERED_UNKNOWN_BATCHES] = "batches stored without an acknowledgement",
        [KAFKA_COVERED_REFUSED_BATCHES] = "refused batches",
        [KAFKA_COVERED_DUPLICATES] = "repeated batches",
        [KAFKA_COVERED_DELIVERIES] = "deliveries",
        [KAFKA_COVERED_COMPACTED] = "compacted records",
        [KAFKA_COVERED_DROPPED_TOMBSTONES] = "dropped tombstones",
        [KAFKA_COVERED_DELETED] = "deleted records",
        [KAFKA_COVERED_EXPIRED] = "expired records",
        [KAFKA_COVERED_SEARCHES] = "searches by time",
        [KAFKA_COVERED_ASSIGNMENTS] = "assignments",
        [KAFKA_COVERED_EVICTIONS] = "evictions",
        [KAFKA_COVERED_COMMITS] = "commits",
        [KAFKA_COVERED_FENCED_COMMITS] = "fenced commits",
        [KAFKA_COVERED_TRANSACTIONS] = "committed transactions",
        [KAFKA_COVERED_REFUSED_TRANSACTIONS] = "fenced transactions",
        [KAFKA_COVERED_ABORTED] = "aborted records",
        [KAFKA_COVERED_STABLE_OFFSETS] = "reads of stable offsets",
        [KAFKA_COVERED_JOBS] = "records committed with a key",
        [KAFKA_COVERED_REDELIVERIES] = "repeated deliveries to a share group",
        [KAFKA_COVERED_DEAD_LETTERS] = "dead letters",
        [KAFKA_COVERED_SNAPSHOTS] = "catch-ups by snapshot",
        [KAFKA_COVERED_REPAIRS] = "repairs",
    };
    return names[what];
}

void kafka_checker_fail(struct kafka_checker *k, u32 log, const char *format, ...)
{
    char text[400];
    va_list args;

    if (k->has_failed) return;
    k->has_failed = true;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    findings_violation(k->findings, NULL, NULL, 0, "kafka: %s: %s", k->history->logs[log].name,
                       text);
}

void kafka_check(const struct kafka_history *h, const struct kafka_check_options *options,
                 struct findings *findings, u64 coverage[KAFKA_COVERED_COUNT])
{
    struct kafka_checker k = {.history = h, .options = options, .findings = findings};

    k.coverage = coverage;
    kafka_check_offsets(&k);
    for (u32 log = 0; log < KAFKA_LOGS_MAX && !k.has_failed; log++) {
        kafka_check_order(&k, log);
        kafka_check_gaps(&k, log);
        kafka_check_bounds(&k, log);
    }
    kafka_check_groups(&k);
    kafka_check_transactions(&k);
    kafka_check_queue(&k);
    for (u32 log = 0; log < KAFKA_LOGS_MAX; log++) mem_free(k.logs[log].slots);
    mem_free(k.batch_offsets);
    mem_free(k.is_acked);
}
