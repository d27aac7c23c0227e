/* See indexes.h. */
#include "server/node/indexes.h"

#include "model/core/definitions.h"
#include "model/kv/redis/search.h"
#include "model/search/indexes.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"
#include "storage/store/derived.h"
#include "wire/json/json.h"

void node_share_index_budget(struct node *n, struct machine *m)
{
    if (!n->indexes.bytes_max)
        n->indexes.bytes_max = memory_ceiling(&n->self.config, MEMORY_INDEXES);
    kv_machine_share_budget(m, &n->indexes);
}

void node_configure_indexes(struct machine *m, const struct core *map,
                            const struct core_keyspace *k)
{
    u32 count, indexes = 0;
    const struct core_definition *const *all = core_definitions(map, k->id, &count);
    str *texts = count ? mem_zalloc_array(count, sizeof *texts) : NULL;

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_INDEX) texts[indexes++] = all[i]->text;
    struct search_definitions d = {texts, indexes, core_cluster(map)->epoch,
                                   core_cluster(map)->version >= STORE_DERIVED_LEVEL};
    if (kv_machine_kv(m)) kv_machine_define_indexes(m, &d); /* not of another engine */
    mem_free(texts);
}

void node_index_metrics(const struct node *n, struct buf *out)
{
    const struct search_budget *b = &n->indexes;

    metric_gauge(out, "index_bytes", "Memory of the secondary indexes on this node.", b->bytes);
    metric_gauge(out, "indexes_building", "Indexes that replicas on this node are building.",
                 b->building);
    metric_gauge(out, "indexes_over_limit",
                 "Indexes that replicas on this node have discarded for lack of memory.",
                 b->over_limit);
    metric_counter(out, "index_queries_total", "Queries that replicas on this node answered.",
                   b->queries);
    metric_counter(out, "index_scans_total",
                   "Queries that scanned because the index was incomplete or discarded.", b->scans);
    metric_counter(out, "index_work_total",
                   "Estimated work of queries and index updates, in bytes scanned.", b->work);
    metric_counter(out, "index_cache_hits_total", "Queries that the query cache answered.",
                   b->cache_hits);
}

static void put_replica_indexes(const struct core *map, const struct partition *h, u32 *rows,
                                struct buf *out)
{
    const struct core_part *p = core_part(map, h->id);
    u32 count = 0;
    const struct core_definition *const *all = p ? core_definitions(map, p->keyspace, &count)
                                                 : NULL;

    if (!count || !kv_machine_kv(part_machine(h->part))) return;
    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_INDEX) continue;
        const char *state = kv_machine_index_state(part_machine(h->part), all[i]->text);
        bool is_ready = state && !strcmp(state, "ready"), first = true;
        /* Only the first partition reports a ready index, which keeps the document small. */
        const struct core_keyspace *k = core_keyspace(map, p->keyspace);
        if (!state || (is_ready && k->parts[0] != p)) continue;
        buf_append_text(out, (*rows)++ ? ",{" : "{");
        json_put_text(out, &first, "keyspace", core_str(&k->name));
        json_put_text(out, &first, "name", core_str(&all[i]->name));
        json_put_text(out, &first, "state", str_of(state));
        buf_append_u8(out, '}');
    }
}

void node_put_index_status(const struct node *n, struct buf *out)
{
    const struct core *map = map_newest(node_map(n));
    u32 rows = 0;

    buf_append_text(out, ",\"indexes\":[");
    for (u32 i = 0; map && i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        if (h->part) put_replica_indexes(map, h, &rows, out);
    }
    buf_append_u8(out, ']');
}
