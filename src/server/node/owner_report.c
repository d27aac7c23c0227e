/* See owner_report.h. */
#include "server/node/owner_report.h"

#include "base/search.h"
#include "runtime/env/owners.h"
#include "server/node/keyspace_metrics.h"
#include "server/node/node_state.h"
#include "server/objects/resync.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

#include <stdlib.h>

/* With more owners, only those that take 1/METRIC_OWNERS of some resource have metrics. */
#define METRIC_OWNERS 256

struct row {
    u32 id, weight;
    nanos cpu_ns, queued_ns;
    u64 memory[MEMORY_KINDS], memory_bytes, disk_bytes;
};

struct report {
    const struct core *map;
    struct row *rows; /* by id */
    u32 count, cap;
    struct row total;
};

/* ---- Rows ---- */

static struct row *row_of(struct report *r, u32 id)
{
    u32 at;

    LOWER_BOUND(at, r->count, r->rows[at].id < id);
    if (at == r->count || r->rows[at].id != id) {
        r->rows = mem_insert(r->rows, at, &r->count, &r->cap, sizeof *r->rows);
        r->rows[at] = (struct row){.id = id, .weight = OWNER_WEIGHT_DEFAULT};
    }
    return &r->rows[at];
}

static void charge(struct report *r, u32 id, enum memory_kind kind, u64 bytes)
{
    if (!bytes) return;
    struct row *row = row_of(r, id);
    row->memory[kind] += bytes;
    row->memory_bytes += bytes;
    r->total.memory[kind] += bytes;
    r->total.memory_bytes += bytes;
}

static void charge_connection(void *report, u32 keyspace, size_t bytes)
{
    charge(report, keyspace, MEMORY_CONNECTIONS, bytes);
}

static void add_owner(struct report *r, const struct owner *o)
{
    *row_of(r, o->id) = (struct row){o->id, o->weight, o->cpu_ns, o->queued_ns,
                                     .disk_bytes = o->replicas.disk_bytes};
    r->total.cpu_ns += o->cpu_ns;
    r->total.disk_bytes += o->replicas.disk_bytes;
    for (u32 kind = 0; kind < MEMORY_KINDS; kind++)
        charge(r, o->id, kind, o->replicas.memory[kind]);
    charge(r, o->id, MEMORY_TRANSFERS, o->transfer_bytes);
    charge(r, o->id, MEMORY_PARKED, o->parked_bytes);
}

/* Buckets with the same code share a pool, which owns their fragments. */
static void add_pools(struct report *r, const struct objects *objects)
{
    u32 count = 0;
    const struct core_keyspace *const *all = r->map ? core_keyspaces(r->map, &count) : NULL;

    for (u32 i = 0; i < count; i++) {
        for (u32 p = 0; all[i]->settings[CORE_MODEL] == CORE_MODEL_POOL && p < all[i]->part_count;
             p++) {
            u64 bytes;
            bool is_intact;
            (void)objects_measure(objects, all[i]->parts[p], &bytes, &is_intact);
            row_of(r, all[i]->id)->disk_bytes += bytes;
            r->total.disk_bytes += bytes;
        }
    }
}

static struct report take_report(struct node *n)
{
    struct report r = {.map = map_newest(node_map(n))};
    u64 connections = n->admission.bulkhead.room.bytes;

    for (const struct owner *o = NULL; (o = owner_next(n->self.env, o));) add_owner(&r, o);
    add_pools(&r, n->objects);
    admission_each_holder(&n->admission, charge_connection, &r);
    charge_connection(&r, OWNER_CONNECTIONS,
                      connections - u64_min(connections, r.total.memory[MEMORY_CONNECTIONS]));
    charge(&r, OWNER_SYSTEM, MEMORY_FRAGMENTS, n->memory.budget.used[MEMORY_FRAGMENTS]);
    return r;
}

/* ---- JSON ---- */

static void put_name(struct buf *out, bool *first, const struct core *map, u32 id)
{
    struct core_text name = keyspace_name(map, id);
    const char *builtin = owner_builtin_name(id);

    json_put_text(out, first, "owner", builtin ? str_of(builtin) : core_str(&name));
}

void owner_report_json(struct node *n, struct buf *out)
{
    const struct memory_budget *b = &n->memory.budget;
    struct report r = take_report(n);

    buf_printf(out, "{\"resident-bytes\":%lu,\"unexplained-bytes\":%lu,\"owners\":[", b->resident,
               memory_unexplained(b));
    for (u32 i = 0; i < r.count; i++) {
        const struct row *row = &r.rows[i];
        bool first = true, first_kind = true;
        json_begin_element(out);
        put_name(out, &first, r.map, row->id);
        json_put_number(out, &first, "weight", row->weight);
        json_put_number(out, &first, "cpu-us", row->cpu_ns / 1000);
        json_put_number(out, &first, "queued-us", row->queued_ns / 1000);
        json_put_number(out, &first, "disk-bytes", row->disk_bytes);
        json_put_number(out, &first, "memory-bytes", row->memory_bytes);
        buf_append_text(out, ",\"memory\":{");
        for (u32 kind = 0; kind < MEMORY_KINDS; kind++)
            json_put_number(out, &first_kind, memory_kind_name(kind), row->memory[kind]);
        buf_append_text(out, "}}");
    }
    buf_append_text(out, "]}\n");
    mem_free(r.rows);
}

static u64 unevictable_bytes(const struct owner *o)
{
    return o->replicas.memory[MEMORY_PINNED] + o->replicas.memory[MEMORY_WORK];
}

void owner_report_overdrafts(const struct node *n, struct buf *out)
{
    const struct node_config *c = &n->self.config;
    const struct owner *worst = NULL;
    bool first = true;

    for (const struct owner *o = NULL; (o = owner_next(n->self.env, o));) {
        bool is_by_work = n->memory.budget.resident > c->memory_bytes &&
                          o->replicas.memory[MEMORY_WORK] > memory_ceiling(c, MEMORY_WORK);
        if (!is_by_work && !node_is_overdrawn_by(n, o)) continue;
        if (!worst || unevictable_bytes(o) / o->weight > unevictable_bytes(worst) / worst->weight)
            worst = o;
    }
    if (!worst) return;
    buf_append_text(out, ",\"memory-overdraft\":{");
    put_name(out, &first, map_newest(node_map(n)), worst->id);
    json_put_number(out, &first, "bytes", unevictable_bytes(worst));
    buf_append_u8(out, '}');
}

/* ---- Metrics ---- */

/* Up to the end of the first label. False: the row has no metrics. */
static bool begin_line(struct buf *out, const struct report *r, u32 i, const char *metric)
{
    const struct row *row = &r->rows[i];

    if (r->count > METRIC_OWNERS && row->cpu_ns <= r->total.cpu_ns / METRIC_OWNERS &&
        row->memory_bytes <= r->total.memory_bytes / METRIC_OWNERS &&
        row->disk_bytes <= r->total.disk_bytes / METRIC_OWNERS)
        return false;
    struct core_text name = keyspace_name(r->map, row->id);
    const char *builtin = owner_builtin_name(row->id);
    buf_printf(out, "quorate_%s{owner=", metric);
    keyspace_put_label(out, builtin ? str_of(builtin) : core_str(&name));
    return true;
}

void owner_report_metrics(struct node *n, struct buf *out)
{
    struct report r = take_report(n);

    metric_head(out, "owner_cpu_seconds_total", "counter",
                "Time of the main event loop, by keyspace, topic or bucket.");
    for (u32 i = 0; i < r.count; i++)
        if (begin_line(out, &r, i, "owner_cpu_seconds_total"))
            buf_printf(out, "} %.6f\n", (double)r.rows[i].cpu_ns / NANOS_SEC);
    metric_head(out, "owner_queued_seconds_total", "counter",
                "Time that an owner had work ready, and waited for other owners.");
    for (u32 i = 0; i < r.count; i++)
        if (begin_line(out, &r, i, "owner_queued_seconds_total"))
            buf_printf(out, "} %.6f\n", (double)r.rows[i].queued_ns / NANOS_SEC);
    metric_head(out, "owner_disk_bytes", "gauge", "Disk space on this node, by owner.");
    for (u32 i = 0; i < r.count; i++)
        if (begin_line(out, &r, i, "owner_disk_bytes"))
            buf_printf(out, "} %lu\n", r.rows[i].disk_bytes);
    metric_head(out, "owner_memory_bytes", "gauge",
                "Memory on this node, by owner and kind of use.");
    for (u32 i = 0; i < r.count; i++)
        for (u32 kind = 0; kind < MEMORY_KINDS; kind++)
            if (r.rows[i].memory[kind] && begin_line(out, &r, i, "owner_memory_bytes"))
                buf_printf(out, ",kind=\"%s\"} %lu\n", memory_kind_name(kind),
                           r.rows[i].memory[kind]);
    metric_gauge(out, "owner_unexplained_memory_bytes",
                 "Resident memory that is in no owner's account.",
                 memory_unexplained(&n->memory.budget));
    mem_free(r.rows);
}
