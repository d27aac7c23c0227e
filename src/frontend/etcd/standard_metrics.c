/* The series that etcd's usual alerts and dashboard read, under etcd's names. metrics.c has those
 * that also exist under Quorate's names. docs/design/mvcc.md says what each one measures here. */
#include "frontend/etcd/frontend.h"

#include "model/mvcc/machine.h"
#include "replica/part/checkpoint_times.h"
#include "replica/part/status.h"
#include "server/gateway/routes.h"
#include "server/peers/traffic.h"
#include "server/self/metric.h"
#include "storage/wal/wal.h"

#include <inttypes.h>
#include <stdio.h>

static void put_type(struct buf *out, const char *name, const char *type)
{
    buf_printf(out, "# TYPE %s %s\n", name, type);
}

static void put_value(struct buf *out, const char *name, const char *type, u64 value)
{
    put_type(out, name, type);
    buf_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void put_histogram(struct buf *out, const char *name, const struct timings *t)
{
    put_type(out, name, "histogram");
    metric_prefixed_timings(out, "", name, STR(""), t);
}

/* Leaves the labels open. */
static void begin_call_series(struct buf *out, const char *name, const struct grpc_method *m)
{
    static const char *const types[2][2] = {{"unary", "server_stream"},
                                            {"client_stream", "bidi_stream"}};
    const char *service = m->path + 1, *method = strchr(service, '/');

    buf_printf(out, "%s{grpc_type=\"%s\",grpc_service=\"%.*s\",grpc_method=\"%s\"", name,
               types[m->client_streams][m->server_streams], (int)(method - service), service,
               method + 1);
}

/* The dashboard subtracts handled from started streams, so each method has a line for OK. */
static void put_clients(const struct etcd_frontend *f, struct buf *out)
{
    const struct grpc_server_stats *all = grpc_server_stats(f->server);

    put_value(out, "etcd_network_client_grpc_sent_bytes_total", "counter", all->bytes_sent);
    put_value(out, "etcd_network_client_grpc_received_bytes_total", "counter", all->bytes_received);
    put_type(out, "grpc_server_started_total", "counter");
    for (u32 m = 0; m < f->method_count; m++) {
        begin_call_series(out, "grpc_server_started_total", &f->methods[m]);
        buf_printf(out, "} %" PRIu64 "\n", grpc_server_method_stats(f->server, m)->started);
    }
    put_type(out, "grpc_server_handled_total", "counter");
    for (u32 m = 0; m < f->method_count; m++)
        for (enum grpc_code code = 0; code < GRPC_CODE_COUNT; code++) {
            u64 count = grpc_server_method_stats(f->server, m)->finished[code];
            if (!count && code != GRPC_OK) continue;
            begin_call_series(out, "grpc_server_handled_total", &f->methods[m]);
            buf_printf(out, ",grpc_code=\"%s\"} %" PRIu64 "\n", grpc_code_name(code), count);
        }
}

enum peer_series { SENT_BYTES, FAILURES, ROUND_TRIPS };

static void put_each_peer(const struct etcd_frontend *f, const char *name, enum peer_series series,
                          struct buf *out)
{
    const struct node_config *config = &f->self->config;
    char label[32];

    put_type(out, name, series == ROUND_TRIPS ? "histogram" : "counter");
    for (u32 i = 0; i < config->member_count; i++) {
        const struct peer_traffic *t = peers_traffic(node_peers(f->node), config->members[i].id);
        if (!t) continue;
        (void)snprintf(label, sizeof label, "To=\"%x\"", config->members[i].id);
        if (series == ROUND_TRIPS)
            metric_prefixed_timings(out, "", name, str_of(label), &t->round_trips);
        else
            buf_printf(out, "%s{%s} %" PRIu64 "\n", name, label,
                       series == FAILURES ? t->failures : t->bytes_sent);
    }
}

static u64 count_pending_writes(struct etcd_endpoint *e)
{
    u64 count = 0;

    LIST_EACH(at, &e->calls)
    {
        const struct etcd_request *r = &CONTAINER_OF(at, struct etcd_call, link)->request;
        count += r->entry && r->is_write;
    }
    return count;
}

/* The size at which the keyspace takes no more writes. 0: unknown. */
static u64 size_limit(const struct etcd_endpoint *e, u64 bytes)
{
    const struct core *map = routes_map(e->frontend->routes);
    u64 quota = core_keyspace(map, e->keyspace)->settings[CORE_DISK_QUOTA];
    struct node_local local;

    node_local(e->frontend->node, &local);
    if (!local.disk_bytes) return quota;
    return u64_min(quota ? quota : UINT64_MAX, bytes + local.disk_free);
}

static void put_replica(const struct etcd_endpoint *e, struct buf *out)
{
    struct part *replica = e->keyspace ? etcd_local_replica(e->frontend, e->part) : NULL;
    struct mvcc_stats stats;

    if (!replica || !mvcc_machine_stats(part_machine(replica), &stats)) return;
    put_value(out, "etcd_server_proposals_committed_total", "gauge",
              raft_commit(part_raft(replica)));
    put_value(out, "etcd_server_proposals_applied_total", "gauge", part_applied(replica));
    put_histogram(out, "etcd_disk_backend_commit_duration_seconds", part_checkpoint_times(replica));
    put_value(out, "etcd_mvcc_db_total_size_in_use_in_bytes", "gauge", stats.bytes);
    u64 limit = size_limit(e, stats.bytes);
    if (limit) put_value(out, "etcd_server_quota_backend_bytes", "gauge", limit);
}

void etcd_put_standard_metrics(struct etcd_endpoint *e, struct buf *out)
{
    const struct etcd_frontend *f = e->frontend;

    put_value(out, "etcd_server_leader_changes_seen_total", "counter", e->leader_changes);
    put_value(out, "etcd_server_proposals_failed_total", "counter", e->failed_writes);
    put_value(out, "etcd_server_proposals_pending", "gauge", count_pending_writes(e));
    put_histogram(out, "etcd_disk_wal_fsync_duration_seconds",
                  &wal_stats(node_wal(f->node))->writes);
    put_replica(e, out);
    put_clients(f, out);
    put_value(out, "etcd_network_peer_received_bytes_total", "counter",
              peers_stats(node_peers(f->node))->bytes_in);
    put_each_peer(f, "etcd_network_peer_sent_bytes_total", SENT_BYTES, out);
    put_each_peer(f, "etcd_network_peer_sent_failures_total", FAILURES, out);
    put_each_peer(f, "etcd_network_peer_round_trip_time_seconds", ROUND_TRIPS, out);
}
