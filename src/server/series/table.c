#include "server/series/table.h"

#include "base/units.h"

#include <math.h>
#include <stdio.h>

#define ROW(id, name_, unit_, kind_)                                                               \
    [SERIES_##id] = {.name = (name_), .unit = SERIES_##unit_, .kind = SERIES_##kind_}
#define LATENCY(id, name_, events_)                                                                \
    [SERIES_##id] = {(name_), SERIES_MICROSECONDS, SERIES_LATENCY, SERIES_##events_}

const struct series_info series_table[SERIES_COUNT] = {
    ROW(REQUESTS, "requests", PER_SECOND, RATE),
    ROW(READS, "reads", PER_SECOND, RATE),
    LATENCY(READ_LATENCY, "read-latency", READS),
    ROW(READ_P99, "read-p99", MICROSECONDS, PEAK),
    ROW(WRITES, "writes", PER_SECOND, RATE),
    LATENCY(WRITE_LATENCY, "write-latency", WRITES),
    ROW(WRITE_P99, "write-p99", MICROSECONDS, PEAK),
    ROW(REFUSALS, "refusals", PER_SECOND, RATE),
    ROW(CONFLICTS, "conflicts", PER_SECOND, RATE),
    ROW(LOG_WRITES, "log-writes", PER_SECOND, RATE),
    LATENCY(LOG_WRITE_LATENCY, "log-write-latency", LOG_WRITES),
    ROW(LOG_WRITE_P99, "log-write-p99", MICROSECONDS, PEAK),
    ROW(LOG_OUTPUT, "log-output", BYTES_PER_SECOND, RATE),
    ROW(REPLICATION_LAG, "replication-lag", MICROSECONDS, PEAK),
    ROW(ELECTIONS, "elections", PER_SECOND, RATE),
    ROW(CLIENT_INPUT, "client-input", BYTES_PER_SECOND, RATE),
    ROW(CLIENT_OUTPUT, "client-output", BYTES_PER_SECOND, RATE),
    ROW(PEER_INPUT, "peer-input", BYTES_PER_SECOND, RATE),
    ROW(BULK_OUTPUT, "bulk-output", BYTES_PER_SECOND, RATE),
    ROW(ROW_READS, "row-reads", PER_SECOND, RATE),
    ROW(ROW_MISSES, "row-misses", PER_SECOND, RATE),
    ROW(CPU, "cpu", PERCENT, RATE),
    ROW(CONNECTIONS, "connections", NUMBER, LEVEL),
    ROW(CONNECTIONS_LIMIT, "connections-limit", NUMBER, LEVEL),
    ROW(MEMORY, "memory", BYTES, LEVEL),
    ROW(MEMORY_LIMIT, "memory-limit", BYTES, LEVEL),
    ROW(INDEX_MEMORY, "index-memory", BYTES, LEVEL),
    ROW(INDEX_MEMORY_LIMIT, "index-memory-limit", BYTES, LEVEL),
    ROW(RESIDENT_MEMORY, "resident-memory", BYTES, PEAK),
    ROW(DISK, "disk", BYTES, LEVEL),
    ROW(DISK_LIMIT, "disk-limit", BYTES, LEVEL),
    ROW(DATA, "data", BYTES, LEVEL),
    ROW(LOG, "log", BYTES, PEAK),
    ROW(HINTS, "hints", BYTES, PEAK),
    ROW(OPEN_FILES, "open-files", NUMBER, PEAK),
    ROW(REPLICAS, "replicas", NUMBER, PEAK),
    ROW(LEADERS, "leaders", NUMBER, PEAK),
    ROW(PRODUCES, "produces", PER_SECOND, RATE),
    LATENCY(PRODUCE_LATENCY, "produce-latency", PRODUCES),
    ROW(S3_REQUESTS, "s3-requests", PER_SECOND, RATE),
    LATENCY(S3_LATENCY, "s3-latency", S3_REQUESTS),
    ROW(HINTS_LIMIT, "hints-limit", BYTES, LEVEL),
    ROW(CHUNK_DISK, "chunk-disk", BYTES, LEVEL),
    ROW(CHUNK_DISK_LIMIT, "chunk-disk-limit", BYTES, LEVEL),
    ROW(LOAD, "load", PERCENT, RATE),
    ROW(CLUSTER_LOAD, "cluster-load", PERCENT, MEAN),
};

const char *const series_unit_names[SERIES_UNITS] = {
    [SERIES_NUMBER] = "number",
    [SERIES_PER_SECOND] = "per-second",
    [SERIES_BYTES] = "bytes",
    [SERIES_BYTES_PER_SECOND] = "bytes-per-second",
    [SERIES_MICROSECONDS] = "microseconds",
    [SERIES_PERCENT] = "percent",
};

enum series_id series_find(str name)
{
    u32 id = 0;

    while (id < SERIES_COUNT && !str_equal(name, str_of(series_table[id].name))) id++;
    return (enum series_id)id;
}

enum series_unit series_find_unit(str name)
{
    u32 unit = SERIES_UNITS - 1;

    while (unit != SERIES_NUMBER && !str_equal(name, str_of(series_unit_names[unit]))) unit--;
    return (enum series_unit)unit;
}

/* ---- samples ---- */

struct timed {                      /* the series that one struct timings yields */
    enum series_id rate, mean, p99; /* p99 may be SERIES_COUNT: none */
};

static void derive_timed(const struct timings *before, const struct timings *now, double seconds,
                         struct timed ids, float out[SERIES_COUNT])
{
    u64 count = 0, seen = 0;
    u32 bucket = 0;

    for (u32 i = 0; i <= TIMING_BOUNDS; i++) count += now->buckets[i] - before->buckets[i];
    out[ids.rate] = (float)((double)count / seconds);
    if (!count) return;
    out[ids.mean] = (float)((double)(now->sum_us - before->sum_us) / (double)count);
    if (ids.p99 == SERIES_COUNT) return;
    for (; bucket < TIMING_BOUNDS - 1; bucket++) {
        seen += now->buckets[bucket] - before->buckets[bucket];
        if (seen * 100 >= count * 99) break;
    }
    out[ids.p99] = (float)timing_bounds_us[bucket];
}

void series_derive(const struct series_reading *before, const struct series_reading *now,
                   float out[SERIES_COUNT])
{
    for (u32 id = 0; id < SERIES_COUNT; id++)
        out[id] = series_table[id].kind == SERIES_RATE ? NAN : (float)now->values[id];
    if (!before || now->at <= before->at) return;

    double seconds = (double)(now->at - before->at) / (double)NANOS_SEC;
    for (u32 id = 0; id < SERIES_COUNT; id++) {
        /* A sum over replicas falls when one of them leaves the node. */
        double increase = now->values[id] - before->values[id];
        if (series_table[id].kind == SERIES_RATE && increase >= 0)
            out[id] = (float)(increase / seconds);
    }
    /* The counter of the load is the main event loop's, which can use one processor. A node with
     * few processors runs out of them sooner. */
    if (now->processors > 0)
        out[SERIES_LOAD] = fmaxf(out[SERIES_LOAD], (float)(out[SERIES_CPU] / now->processors));
    derive_timed(&before->reads, &now->reads, seconds,
                 (struct timed){SERIES_READS, SERIES_READ_LATENCY, SERIES_READ_P99}, out);
    derive_timed(&before->writes, &now->writes, seconds,
                 (struct timed){SERIES_WRITES, SERIES_WRITE_LATENCY, SERIES_WRITE_P99}, out);
    derive_timed(&before->log_writes, &now->log_writes, seconds,
                 (struct timed){SERIES_LOG_WRITES, SERIES_LOG_WRITE_LATENCY, SERIES_LOG_WRITE_P99},
                 out);
    derive_timed(&before->produces, &now->produces, seconds,
                 (struct timed){SERIES_PRODUCES, SERIES_PRODUCE_LATENCY, SERIES_COUNT}, out);
    derive_timed(&before->s3_requests, &now->s3_requests, seconds,
                 (struct timed){SERIES_S3_REQUESTS, SERIES_S3_LATENCY, SERIES_COUNT}, out);
}

struct series_text series_format(enum series_unit unit, double value)
{
    struct series_text out = {"-"};

    if (!(value >= 0 && value < 0x1p63)) return out;
    u64 whole = (u64)(value + 0.5);
    if (unit == SERIES_BYTES || unit == SERIES_BYTES_PER_SECOND)
        snprintf(out.at, sizeof out.at, "%s%s", units_bytes(whole).at,
                 unit == SERIES_BYTES ? "" : "/s");
    else if (unit == SERIES_MICROSECONDS && value < 1e6)
        snprintf(out.at, sizeof out.at, "%.*f ms", value < 1e4 ? 2 : 0, value / 1000);
    else if (unit == SERIES_MICROSECONDS)
        snprintf(out.at, sizeof out.at, "%s", units_ms(whole / 1000).at);
    else if (unit == SERIES_PER_SECOND && value < 100)
        snprintf(out.at, sizeof out.at, "%.1f/s", value);
    else
        snprintf(out.at, sizeof out.at, "%s%s", units_count(whole).at,
                 unit == SERIES_PER_SECOND ? "/s"
                 : unit == SERIES_PERCENT  ? "%"
                                           : "");
    return out;
}
