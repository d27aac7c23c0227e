/* Budgets and rounds in /v1/local and /metrics. Nothing here depends on the protected data. */
#include "feature/privacy/privacy.h"

#include "feature/catalogue/status.h"
#include "feature/privacy/feature.h"
#include "frontend/redis/door_state.h"
#include "model/core/definitions.h"
#include "model/kv/redis/budgets.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rounds.h"
#include "security/privacy/laplace.h"
#include "server/host/parts.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

struct report {
    void (*on_dataset)(struct report *r, str name, const struct budget *b);
    void (*on_round)(void *report, str name, const struct round *round);
    const struct core *map;
    const struct core_keyspace *keyspace; /* of the current object */
    struct buf *out;
    u64 bytes, locked, unreleased;
};

static void visit_datasets(const struct core *map, u32 keyspace, const struct machine *m,
                           struct report *r)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);

    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_DATASET) continue;
        struct budget b = kv_budget_of(m, core_str(&all[i]->name), all[i]->made);
        r->on_dataset(r, core_str(&all[i]->name), &b);
    }
}

static void visit(const struct redis_door *d, struct report *r)
{
    const struct core *map = routes_map(d->routes);
    struct parts *parts = node_parts(d->node);

    r->bytes = 0;
    for (u32 i = 0; map && i < parts_count(parts); i++) {
        const struct partition *h = parts_at(parts, i);
        const struct core_part *p = h->part ? core_part(map, h->id) : NULL;
        const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;
        if (!k || k->parts[0] != p || !kv_machine_kv(part_machine(h->part))) continue;
        r->bytes += kv_private_bytes(part_machine(h->part));
        if (partition_leader(h) != d->self->identity.node) continue;
        r->map = map;
        r->keyspace = k;
        if (r->on_dataset) visit_datasets(map, k->id, part_machine(h->part), r);
        if (r->on_round) kv_each_round(part_machine(h->part), r->on_round, r);
    }
}

/* ---- /v1/local ---- */

/* Takes over the details. */
static void put_object(const struct report *r, str name, const char *state, struct buf *details)
{
    const struct definition_status status = {.keyspace = r->keyspace->id,
                                             .name = name,
                                             .state = str_of(state),
                                             .details = buf_str(details)};

    catalogue_put_status(r->map, &status, r->out);
    buf_done(details);
}

static void put_dataset(struct report *r, str name, const struct budget *b)
{
    struct buf details = {0};
    bool first = false;

    buf_printf(&details, ",\"epsilon\":%s,\"spent\":%s", epsilon_print(b->total).at,
               epsilon_print(b->spent).at);
    json_put_number(&details, &first, "queries", b->queries);
    put_object(r, name, budget_state_name(b), &details);
}

static void put_round(void *report, str name, const struct round *round)
{
    struct buf details = {0};
    bool first = false;

    json_put_number(&details, &first, "contributors", round->contributors);
    json_put_number(&details, &first, "min", round->minimum);
    json_put_number(&details, &first, "length", round->length);
    put_object(report, name, round_state_name(round), &details);
}

/* Of the first partitions that this node leads. */
void privacy_put_status(const void *service, struct buf *out)
{
    const struct redis_door *d = ((const struct privacy *)service)->redis;

    if (!routes_map(d->routes)) return;
    buf_append_text(out, ",\"datasets\":[");
    visit(d, &(struct report){.on_dataset = put_dataset, .out = out});
    buf_append_text(out, "],\"rounds\":[");
    visit(d, &(struct report){.on_round = put_round, .out = out});
    buf_append_u8(out, ']');
}

/* ---- /metrics ---- */

static void put_remaining(struct report *r, str name, const struct budget *b)
{
    bool is_open = b->state == BUDGET_OPEN;

    r->locked += !is_open;
    buf_append_text(r->out, "quorate_dp_epsilon_remaining{keyspace=\"");
    metric_put_label(core_str(&r->keyspace->name), r->out);
    buf_append_text(r->out, "\",dataset=\"");
    metric_put_label(name, r->out);
    buf_printf(r->out, "\"} %s\n",
               epsilon_print(is_open ? b->total - u64_min(b->total, b->spent) : 0).at);
}

static void count_round(void *report, str name, const struct round *round)
{
    (void)name;
    ((struct report *)report)->unreleased += round->state != ROUND_RELEASED;
}

void privacy_put_metrics(const void *service, struct buf *out)
{
    const struct privacy *p = service;
    struct report r = {.on_dataset = put_remaining, .on_round = count_round, .out = out};

    metric_head(out, "dp_epsilon_remaining", "gauge",
                "Privacy budget left, of each data set whose keyspace's first partition this node "
                "leads.");
    visit(p->redis, &r);
    metric_gauge(out, "dp_datasets_locked",
                 "Data sets among those that wait for their owner to set the budget.", r.locked);
    metric_counter(out, "dp_answers_total", "Differentially private queries answered.", p->answers);
    metric_counter(out, "dp_refusals_total", "Queries refused with BUDGET.", p->refusals);
    metric_counter(out, "dp_delay_overruns_total",
                   "Queries that took longer than the delay of their data set.", p->overruns);
    metric_gauge(
        out, "sum_rounds_unreleased",
        "Open and frozen rounds of secret-shared sums, in partitions that this node leads.",
        r.unreleased);
    metric_gauge(out, "privacy_bytes", "Memory of shares, budgets and stored answers on this node.",
                 r.bytes);
}
