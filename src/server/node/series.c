#include "server/node/series.h"

#include "base/heap.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/self/limits.h"

#include <math.h>

static void read_local(const struct node *n, double *v)
{
    struct node_local l;

    node_local(n, &l);
    v[SERIES_REQUESTS] = (double)l.commands;
    v[SERIES_REFUSALS] = (double)(l.overloaded + l.noquorum + l.unknown);
    v[SERIES_CONFLICTS] = (double)(l.conflicts + txns_backoffs(n->txns));
    v[SERIES_CLIENT_INPUT] = (double)l.bytes_in;
    v[SERIES_CLIENT_OUTPUT] = (double)l.bytes_out;
    v[SERIES_ROW_READS] = (double)l.row_reads;
    v[SERIES_ROW_MISSES] = (double)l.row_misses;
    v[SERIES_LOG] = (double)l.log_bytes;
    v[SERIES_HINTS] = (double)l.standins_bytes;
    if (l.disk_bytes && l.standins)
        v[SERIES_HINTS_LIMIT] = (double)(l.standins_bytes + l.disk_free);
}

/* As rebalancing measures them: reserved blocks are neither used nor usable. */
static void read_disks(const struct node *n, double *v)
{
    const struct node_disk *data = &n->disks.at[DISK_DATA];
    struct disk_total total = disks_chunk_total(&n->disks, DISK_FULL);

    if (data->space.bytes) {
        v[SERIES_DISK] = (double)data->space.used_bytes;
        v[SERIES_DISK_LIMIT] = (double)disks_capacity(&n->disks, data);
    }
    if (!total.bytes) return;
    v[SERIES_CHUNK_DISK] = (double)total.used;
    v[SERIES_CHUNK_DISK_LIMIT] = (double)total.bytes;
}

static double fragment_bytes(const struct node *n)
{
    struct objects_status status = {};

    if (n->objects) objects_status(n->objects, &status);
    return (double)status.bytes;
}

static void read_replicas(const struct node *n, double *v)
{
    v[SERIES_REPLICAS] = v[SERIES_LEADERS] = v[SERIES_DATA] = 0;
    v[SERIES_ELECTIONS] = (double)n->retired.totals.part.elections;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct part *p = parts_at(n->host.parts, i)->part;
        if (!p) continue;
        v[SERIES_REPLICAS]++;
        v[SERIES_LEADERS] += raft_is_leader(part_raft(p));
        v[SERIES_DATA] += (double)part_bytes(p);
        v[SERIES_ELECTIONS] += (double)part_stats(p)->elections;
    }
    v[SERIES_REPLICATION_LAG] = (double)node_replication_lag_ms(n) * 1000;
}

static void read_limits(struct node *n, double *v)
{
    static const struct {
        enum limit_id limit;
        enum series_id use, value;
    } rows[] = {{LIMIT_CLIENT_CONNECTIONS, SERIES_CONNECTIONS, SERIES_CONNECTIONS_LIMIT},
                {LIMIT_MEMORY_TABLES, SERIES_MEMORY, SERIES_MEMORY_LIMIT},
                {LIMIT_MEMORY_INDEXES, SERIES_INDEX_MEMORY, SERIES_INDEX_MEMORY_LIMIT}};
    static const enum limit_id quotas[] = {LIMIT_KEYSPACE_REQUESTS, LIMIT_KEYSPACE_CONNECTIONS,
                                           LIMIT_USER_REQUESTS, LIMIT_USER_CONNECTIONS};
    struct limits_now limits;

    node_limits(n, &limits);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        v[rows[i].use] = (double)limits.at[rows[i].limit].use;
        v[rows[i].value] = (double)limits.at[rows[i].limit].value;
    }
    /* A quota refuses a request before any gateway counts it. */
    for (size_t i = 0; i < ARRAY_LEN(quotas); i++)
        v[SERIES_REFUSALS] += (double)limits.at[quotas[i]].reached;
    if (limits.at[LIMIT_NODE_FILES].value)
        v[SERIES_OPEN_FILES] = (double)limits.at[LIMIT_NODE_FILES].use;
}

static void read_process(struct env *env, double *v)
{
    u64 user_us, system_us;

    if (!env->ops->cpu_us) return; /* a simulated node has no process */
    env->ops->cpu_us(env, &user_us, &system_us);
    v[SERIES_CPU] = (double)(user_us + system_us) / 1e4; /* its rate is in percent */
    v[SERIES_LOAD] = (double)env->ops->busy_us(env) / 1e4;
    v[SERIES_RESIDENT_MEMORY] = (double)heap_resident();
}

void node_sample_series(struct node *n)
{
    if (n->self.now < n->series.next_at) return;

    const struct wal_stats *log = wal_stats(n->host.wal);
    struct series_reading r = {.at = n->self.now,
                               .log_writes = log->writes,
                               .produces = n->latencies.produces,
                               .s3_requests = n->latencies.s3_requests,
                               .processors = n->self.config.processors,
                               .fragment_bytes = fragment_bytes(n)};
    for (u32 id = 0; id < SERIES_COUNT; id++) r.values[id] = NAN;
    latencies_total(&n->latencies, &r.reads, &r.writes);
    r.values[SERIES_LOG_OUTPUT] = (double)log->bytes;
    r.values[SERIES_PEER_INPUT] = (double)peers_stats(n->peers)->bytes_in;
    r.values[SERIES_BULK_OUTPUT] = (double)peers_stats(n->peers)->bytes_bulk;
    read_local(n, r.values);
    read_disks(n, r.values);
    read_replicas(n, r.values);
    read_limits(n, r.values);
    read_process(n->self.env, r.values);
    series_recorder_add(&n->series, &r, node_time_us(n) / 1000);
}

struct series_recorder *node_series(struct node *n) { return &n->series; }
