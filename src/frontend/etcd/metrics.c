/* What a node reports about its etcd keyspaces and listeners: metrics, and its status document. */
#include "frontend/etcd/frontend.h"

#include "model/mvcc/machine.h"
#include "replica/part/status.h"
#include "server/gateway/routes.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

#include <stdio.h>

struct report { /* of one keyspace */
    str name;
    bool has_replica, leads;
    struct mvcc_stats stats; /* of the replica */
    u64 watchers;
};

static struct report report_on(const struct etcd_frontend *f, const struct core_keyspace *k)
{
    struct report r = {.name = core_str(&k->name)};
    struct part *replica = k->part_count ? etcd_local_replica(f, k->parts[0]->id) : NULL;

    r.has_replica = replica && mvcc_machine_stats(part_machine(replica), &r.stats);
    r.leads = r.has_replica && raft_is_leader(part_raft(replica));
    for (u32 i = 0; i < f->endpoint_count; i++)
        if (f->endpoints[i].keyspace == k->id) r.watchers += f->endpoints[i].watchers;
    return r;
}

/* The caller frees the array. */
static struct report *report_on_all(const struct etcd_frontend *f, u32 *count)
{
    const struct core *map = routes_map(f->routes);
    u32 all = 0, cap = 0;
    const struct core_keyspace *const *keyspaces = map ? core_keyspaces(map, &all) : NULL;
    struct report *reports = NULL;

    *count = 0;
    for (u32 i = 0; i < all; i++) {
        if (keyspaces[i]->settings[CORE_MODEL] != CORE_MODEL_ETCD || keyspaces[i]->hidden) continue;
        reports = mem_grow(reports, *count, &cap, sizeof *reports);
        reports[(*count)++] = report_on(f, keyspaces[i]);
    }
    return reports;
}

void etcd_put_status(const void *frontend, struct buf *out)
{
    u32 count;
    struct report *reports = report_on_all(frontend, &count);

    buf_append_text(out, ",\"etcd\":[");
    for (u32 i = 0; i < count; i++) {
        const struct report *r = &reports[i];
        bool first = true;
        buf_append_text(out, i ? ",{" : "{");
        json_put_text(out, &first, "keyspace", r->name);
        json_put_number(out, &first, "watchers", r->watchers);
        if (r->has_replica) {
            json_put_number(out, &first, "revision", r->stats.revision);
            json_put_number(out, &first, "compacted", r->stats.compacted);
            json_put_number(out, &first, "keys", r->stats.keys);
            json_put_number(out, &first, "leases", r->stats.leases);
            json_put_number(out, &first, "alarms", r->stats.alarms);
            json_put_bool(out, &first, "leads", r->leads);
        }
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
    mem_free(reports);
}

static const struct gauge {
    const char *name, *etcd_name, *help;
    size_t offset; /* of a u64 in struct report */
} gauges[] = {
#define GAUGE(name, etcd_name, field, help)                                                        \
    {                                                                                              \
        name, etcd_name, help, offsetof(struct report, field)                                      \
    }
    GAUGE("etcd_revision", "etcd_debugging_mvcc_current_revision", stats.revision,
          "Current revision of this node's replica."),
    GAUGE("etcd_compaction_revision", "etcd_debugging_mvcc_compact_revision", stats.compacted,
          "Revision of the latest compaction."),
    GAUGE("etcd_keys", "etcd_debugging_mvcc_keys_total", stats.keys,
          "Keys at the current revision."),
    GAUGE("etcd_bytes", "etcd_mvcc_db_total_size_in_bytes", stats.bytes,
          "Size of all keys and their history."),
    GAUGE("etcd_leases", NULL, stats.leases, "Leases that have not expired."),
    GAUGE("etcd_watchers", "etcd_debugging_mvcc_watcher_total", watchers,
          "Watchers at this node's listeners."),
#undef GAUGE
};

static bool has_value(const struct gauge *g, const struct report *r)
{
    return r->has_replica || g->offset == offsetof(struct report, watchers);
}

static unsigned long long value_of(const struct gauge *g, const struct report *r)
{
    return *(const u64 *)((const u8 *)r + g->offset);
}

/* A line for each method and status that has occurred. */
static void put_calls(const struct etcd_frontend *f, const char *name, struct buf *out)
{
    for (u32 m = 0; m < f->method_count; m++) {
        const struct grpc_method_stats *stats = grpc_server_method_stats(f->server, m);
        const char *service = f->methods[m].path + 1, *method = strchr(service, '/');
        for (enum grpc_code code = 0; code < GRPC_CODE_COUNT; code++)
            if (stats->finished[code])
                buf_printf(out,
                           "%s{grpc_service=\"%.*s\",grpc_method=\"%s\",grpc_code=\"%s\"} %llu\n",
                           name, (int)(method - service), service, method + 1, grpc_code_name(code),
                           (unsigned long long)stats->finished[code]);
    }
}

void etcd_put_metrics(const void *frontend, struct buf *out)
{
    const struct etcd_frontend *f = frontend;
    u32 count;
    struct report *reports = report_on_all(f, &count);

    for (const struct gauge *g = gauges; g < gauges + ARRAY_LEN(gauges); g++) {
        metric_head(out, g->name, "gauge", g->help);
        for (u32 i = 0; i < count; i++)
            if (has_value(g, &reports[i]))
                buf_printf(out, "quorate_%s{keyspace=\"%.*s\"} %llu\n", g->name,
                           STR_ARG(reports[i].name), value_of(g, &reports[i]));
    }
    mem_free(reports);
    metric_gauge(out, "etcd_connections", "Open connections of etcd clients.",
                 f->server ? grpc_server_stats(f->server)->connected : 0);
    metric_head(out, "etcd_calls_total", "counter", "Finished etcd calls, by method and status.");
    put_calls(f, "quorate_etcd_calls_total", out);
}

static void put_etcd_gauge(struct buf *out, const char *name, unsigned long long value)
{
    buf_printf(out, "# TYPE %s gauge\n%s %llu\n", name, name, value);
}

void etcd_put_compatible_metrics(struct etcd_endpoint *e, struct buf *out)
{
    struct etcd_frontend *f = e->frontend;

    put_etcd_gauge(out, "etcd_server_has_leader", etcd_endpoint_leader(e) != 0);
    etcd_put_standard_metrics(e, out);
    if (!e->keyspace) return;
    struct report r = report_on(f, core_keyspace(routes_map(f->routes), e->keyspace));
    put_etcd_gauge(out, "etcd_server_is_leader", r.leads);
    for (const struct gauge *g = gauges; g < gauges + ARRAY_LEN(gauges); g++)
        if (g->etcd_name && has_value(g, &r)) put_etcd_gauge(out, g->etcd_name, value_of(g, &r));
}
