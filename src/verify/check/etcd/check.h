/* Checks a history of etcd clients. Revisions name the order of the writes, so there is no search.
 *
 * A revision that no reply claims is the work of a request with an unknown result, or the end of a
 * lease. To tell which, the checker needs the events of that revision from a watch of all keys. */
#pragma once

#include "verify/check/etcd/history.h"
#include "verify/check/findings.h"

struct etcd_check_options {
    nanos lease_slack; /* by how much wrong clocks may shorten a lease */
    nanos floor_wait;  /* a serializable read that took this long may be behind its endpoint */
    u64 log_gain_ppm;  /* how much faster than real time a log's time may run */
};

/* What the history contained, to show that a test reached it. */
enum etcd_coverage {
    ETCD_COVERED_REVISIONS,
    ETCD_COVERED_UNKNOWN_WRITES, /* that took effect */
    ETCD_COVERED_NESTED_TXNS,
    ETCD_COVERED_OLD_READS,
    ETCD_COVERED_SERIALIZABLE_READS,
    ETCD_COVERED_COMPACTIONS,
    ETCD_COVERED_COMPACTED_READS,
    ETCD_COVERED_EVENTS,
    ETCD_COVERED_PROGRESS,
    ETCD_COVERED_COMPACTED_WATCHES,
    ETCD_COVERED_RENEWALS,
    ETCD_COVERED_EXPIRIES,
    ETCD_COVERED_LOCKS,
    ETCD_COVERED_FENCED_WRITES, /* that were refused */
    ETCD_COVERED_COUNT,
};

const char *etcd_coverage_name(enum etcd_coverage what);

/* Adds to `findings` and to `coverage`. */
void etcd_check(const struct etcd_history *h, const struct etcd_check_options *options,
                struct findings *findings, u64 coverage[ETCD_COVERED_COUNT]);
