/* GET /v1/prices/KEYSPACE: what requests cost lately at all nodes, from their histograms (server/node/prices.h):
 *
 *   {"keyspace":"orders","nodes-asked":3,"nodes":3,"kinds":[{"kind":"write","per-second":12.5,"p50-us":900,"p99-us":2100,
 *     "answered":4000,"refused":2}, ...]} */
#include "frontend/admin/page.h"

#include "base/mem.h"
#include "model/core/reads.h"
#include "server/node/prices.h"
#include "server/survey/survey.h"

#include <stdio.h>

struct prices_wait {
    struct admin_wait wait;
    char keyspace[CORE_TEXT_BYTES_MAX];
    u32 reads; /* of an eventual keyspace: so many replicas agree on one; 0: of another */
    u32 count;
    struct page_question nodes[SURVEY_NODES_MAX];
};

static void drop(struct admin_client *c)
{
    struct prices_wait *w = CONTAINER_OF(c->wait, struct prices_wait, wait);

    for (u32 i = 0; i < w->count; i++) page_question_done(&w->nodes[i]);
    mem_free(w);
}

static void put_kind(struct buf *out, const char *name, const struct price *p)
{
    u64 refused = 0;
    bool first = true;

    for (u32 i = 0; i < LATENCY_REFUSALS; i++) refused += p->refused[i];
    buf_append_u8(out, '{');
    json_put_text(out, &first, "kind", str_of(name));
    buf_printf(out, ",\"per-second\":%.2f", p->per_second);
    if (p->took.count) json_put_number(out, &first, "p50-us", histogram_quantile(&p->took, 500));
    if (p->took.count) json_put_number(out, &first, "p99-us", histogram_quantile(&p->took, 990));
    json_put_number(out, &first, "answered", p->answered);
    json_put_number(out, &first, "refused", refused);
    buf_append_u8(out, '}');
}

static void put_prices(const struct prices_wait *w, struct buf *out)
{
    struct prices *all = mem_zalloc(sizeof *all);
    struct json j = {0};
    bool first = true;

    for (u32 i = 0; i < w->count; i++) {
        if (!w->nodes[i].body.len || json_parse(&j, buf_str(&w->nodes[i].body))) continue;
        err e = prices_add(all, &j);
        (void)e; /* of a program that says it otherwise: `nodes` tells that it is missing */
    }
    json_done(&j);
    buf_append_u8(out, '{');
    json_put_text(out, &first, "keyspace", str_of(w->keyspace));
    json_put_number(out, &first, "nodes-asked", w->count);
    json_put_number(out, &first, "nodes", all->nodes);
    json_put_name(out, &first, "kinds");
    for (u32 kind = 0; kind < LATENCY_KINDS; kind++) {
        char room[16];
        const char *name = w->reads ? price_copies_name((enum latency_kind)kind, w->reads, room)
                                    : latency_kind_name((enum latency_kind)kind);
        bool is_used = all->kinds[kind].took.count ||
                       !w->reads; /* several are one number of replicas */
        if (kind && !is_used) continue;
        buf_append_u8(out, kind ? ',' : '[');
        put_kind(out, name, &all->kinds[kind]);
    }
    buf_append_text(out, "]}\n");
    mem_free(all);
}

static void look(struct admin_client *c)
{
    struct prices_wait *w = CONTAINER_OF(c->wait, struct prices_wait, wait);
    struct admin_reply r = {.status = 200, .type = "application/json"};

    for (u32 i = 0; i < w->count; i++)
        if (w->nodes[i].is_open) return;
    put_prices(w, &r.body);
    admin_wait_drop(c);
    admin_http_answered(c, &r);
    buf_done(&r.body);
}

void page_get_prices(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? core_keyspace_named(map, r->name) : NULL;
    char path[sizeof "/v1/price/" + CORE_TEXT_BYTES_MAX];
    u32 count;

    if (!map) return;
    if (!k && admin_refuse_topic(r, map, r->name)) return;
    if (!k || k->id == CORE_KEYSPACE) {
        admin_refuse(r->reply, 404, "NOSUCH",
                     "there is no keyspace %.*s for clients; quorate ks list shows the keyspaces",
                     STR_ARG(r->name));
        return;
    }
    struct prices_wait *w = mem_zalloc(sizeof *w);
    w->wait = (struct admin_wait){.look = look, .drop = drop};
    if (core_engine_traits(k)->merges_writes) w->reads = core_reads(k);
    snprintf(w->keyspace, sizeof w->keyspace, "%.*s", STR_ARG(r->name));
    snprintf(path, sizeof path, "/v1/price/%s", w->keyspace);
    const struct core_node *const *nodes = core_nodes(map, &count);
    for (u32 i = 0; i < count && w->count < SURVEY_NODES_MAX; i++)
        if (nodes[i]->state != CORE_REMOVED)
            page_ask(r->door, &w->nodes[w->count++], nodes[i]->id, path);
    admin_wait_begin(r->client, &w->wait);
}
