/* The series of a node's metric history, and how samples are made from the node's counters. */
#pragma once

#include "base/str.h"
#include "base/timings.h"

/* A series is stored by its number (docs/formats/metrics.md), so new ones go to the end. */
enum series_id {
    SERIES_REQUESTS,
    SERIES_READS,
    SERIES_READ_LATENCY,
    SERIES_READ_P99,
    SERIES_WRITES,
    SERIES_WRITE_LATENCY,
    SERIES_WRITE_P99,
    SERIES_REFUSALS,
    SERIES_CONFLICTS,
    SERIES_LOG_WRITES,
    SERIES_LOG_WRITE_LATENCY,
    SERIES_LOG_WRITE_P99,
    SERIES_LOG_OUTPUT,
    SERIES_REPLICATION_LAG,
    SERIES_ELECTIONS,
    SERIES_CLIENT_INPUT,
    SERIES_CLIENT_OUTPUT,
    SERIES_PEER_INPUT,
    SERIES_BULK_OUTPUT,
    SERIES_ROW_READS,
    SERIES_ROW_MISSES,
    SERIES_CPU,
    SERIES_CONNECTIONS,
    SERIES_CONNECTIONS_LIMIT,
    SERIES_MEMORY,
    SERIES_MEMORY_LIMIT,
    SERIES_INDEX_MEMORY,
    SERIES_INDEX_MEMORY_LIMIT,
    SERIES_RESIDENT_MEMORY,
    SERIES_DISK,
    SERIES_DISK_LIMIT,
    SERIES_DATA,
    SERIES_LOG,
    SERIES_HINTS,
    SERIES_OPEN_FILES,
    SERIES_REPLICAS,
    SERIES_LEADERS,
    SERIES_PRODUCES,
    SERIES_PRODUCE_LATENCY,
    SERIES_S3_REQUESTS,
    SERIES_S3_LATENCY,
    SERIES_HINTS_LIMIT,
    SERIES_CHUNK_DISK, /* from here on in the second file */
    SERIES_CHUNK_DISK_LIMIT,
    SERIES_LOAD,
    SERIES_CLUSTER_LOAD,
    SERIES_COUNT
};

enum series_unit {
    SERIES_NUMBER,
    SERIES_PER_SECOND,
    SERIES_BYTES,
    SERIES_BYTES_PER_SECOND,
    SERIES_MICROSECONDS,
    SERIES_PERCENT,
    SERIES_UNITS
};

/* What a sample holds, and how several samples are combined into one. */
enum series_kind {
    SERIES_RATE,    /* the increase of a counter per second; their mean */
    SERIES_LATENCY, /* a mean time; their mean, weighted by the rate `events` */
    SERIES_MEAN,    /* a gauge; their mean */
    SERIES_PEAK,    /* a gauge; their maximum */
    SERIES_LEVEL,   /* a gauge; their minimum, which removes the sawtooth of compactions */
};

struct series_info {
    const char *name;
    enum series_unit unit;
    enum series_kind kind;
    enum series_id events; /* of SERIES_LATENCY */
};

extern const struct series_info series_table[SERIES_COUNT];
extern const char *const series_unit_names[SERIES_UNITS];

enum series_id series_find(str name);        /* SERIES_COUNT: there is none */
enum series_unit series_find_unit(str name); /* SERIES_NUMBER for an unknown one */

/* The node's numbers at one moment. */
struct series_reading {
    nanos at;
    double values[SERIES_COUNT]; /* of a rate: the counter. NAN: unknown */
    struct timings reads, writes, log_writes, produces, s3_requests;
    double processors;     /* that the process may use; 0: unknown */
    double fragment_bytes; /* of objects, on this node */
};

/* `before` is NULL for the first reading of a boot, whose rates and latencies are unknown. */
void series_derive(const struct series_reading *before, const struct series_reading *now,
                   float out[SERIES_COUNT]);

struct series_text {
    char at[40];
};
/* For people, such as "1.5 ms"; "-" for an unknown value. */
struct series_text series_format(enum series_unit unit, double value);
