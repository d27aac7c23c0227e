#include "server/node/backup.h"

#include "replica/part/backup.h"
#include "replica/part/preempt.h"
#include "replica/part/reshape.h"
#include "server/gateway/gateway.h"
#include "server/gateway/routes.h"
#include "model/core/definitions.h"
#include "replica/machine/backup.h"
#include "server/node/backup_formats.h"
#include "server/node/engines.h"
#include "server/node/node_state.h"

static void tell(const struct partition *h, struct backup_group g, backup_each_fn each, void *context)
{
    g.group = h->id;
    g.state = (u8)part_cut_state(h->part, &g.stamp, &g.index);
    each(context, &g);
}

static struct partition *group_at(struct node *n, u32 i)
{
    struct partition *h = parts_at(n->host.parts, i);
    return h->part && part_machine(h->part)->ops->backup ? h : NULL;
}

/* The cluster map shows a split or a merge only some time after the log has applied it. Until then
 * a backup would not know of the keys that have left this partition. */
static bool has_span_of_map(const struct node *n, const struct partition *h)
{
    const struct span *span = part_span(h->part);
    const struct core *map = node_map(n) ? map_newest(node_map(n)) : NULL;
    const struct core_part *p = map ? core_part(map, h->id) : NULL;

    if (!span || !p) return true;
    struct span of_map = routes_span(p);
    return spans_equal(span, &of_map);
}

/* A ledger runs a whole function in one turn. Finishing that turn would stall the other tenants. */
static bool is_in_long_turn(struct partition *h)
{
    return engines_status(part_machine(h->part)).counts_batches && !part_cut_settle(h->part);
}

/* NULL: a backup does not take this replica. */
static struct partition *source_at(struct node *n, u32 i, struct backup_group *out)
{
    struct partition *h = group_at(n, i);

    if (!h || !h->gateway || !has_span_of_map(n, h)) return NULL;
    *out = (struct backup_group){.group = h->id};
    if (gateway_may_back_up(h->gateway)) {
        out->unheard = gateway_count_unheard(h->gateway);
        return is_in_long_turn(h) ? NULL : h;
    }
    if (part_is_suspended(h->part)) return NULL;
    out->unconfirmed_batch = engines_at(CORE_ENGINE_LEDGER)->backup_batch(part_machine(h->part));
    return out->unconfirmed_batch ? h : NULL;
}

void node_backup_begin(struct node *n)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = group_at(n, i);
        if (h && h->gateway) gateway_note_backup(h->gateway);
    }
}

void node_backup_drain(struct node *n, nanos how_long, backup_each_fn each, void *context)
{
    nanos until = env_mono(n->self.env) + u64_min(how_long, BACKUP_HOLD_MAX);

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct backup_group g;
        struct partition *h = source_at(n, i, &g);
        if (h && part_cut_drain(h->part, until, &g.is_drained)) each(context, &g);
    }
}

void node_backup_hold(struct node *n, u64 id, nanos how_long, bool is_undrained, backup_each_fn each, void *context)
{
    nanos until = env_mono(n->self.env) + u64_min(how_long, BACKUP_HOLD_MAX);

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct backup_group g;
        struct partition *h = source_at(n, i, &g);
        if (!h || !(is_undrained ? part_cut_hold_undrained : part_cut_hold)(h->part, id, until, &g.hlc)) continue;
        parts_touch(n->host.parts, h);
        tell(h, g, each, context);
    }
}

void node_backup_cut(struct node *n, u64 id, u64 stamp, backup_each_fn each, void *context)
{
    u64 before, index;

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = group_at(n, i);
        if (!h || part_cut_state(h->part, &before, &index) != PART_CUT_HELD || is_in_long_turn(h)) continue;
        if (part_cut_make(h->part, id, stamp) && h->gateway) gateway_note_backup(h->gateway);
        parts_touch(n->host.parts, h);
        tell(h, (struct backup_group){0}, each, context);
    }
}

void node_backup_state(struct node *n, backup_each_fn each, void *context)
{
    u64 stamp, index;

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = group_at(n, i);
        if (h && part_cut_state(h->part, &stamp, &index) != PART_CUT_NONE)
            tell(h, (struct backup_group){0}, each, context);
    }
}

void node_backup_keep(struct node *n, u64 stamp)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = group_at(n, i);
        struct part_rows *rows = h ? part_cut_rows(h->part) : NULL;
        if (rows) part_rows_keep(rows, stamp);
    }
    parts_keep_rows(n->host.parts, stamp);
}

static void end_cut(void *part, u64 id)
{
    (void)id;
    part_cut_end(part);
}

void node_backup_end(struct node *n)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = group_at(n, i);
        if (!h) continue;
        if (!part_defer_call(h->part, end_cut, h->part)) part_cut_end(h->part);
        parts_touch(n->host.parts, h);
    }
    parts_drop_rows(n->host.parts);
}

static struct part_rows *rows_of(struct node *n, u64 group)
{
    struct partition *h = parts_find(n->host.parts, group);
    struct part_rows *r = h && h->part ? part_cut_rows(h->part) : NULL;

    return r ? r : parts_rows_left(n->host.parts, group);
}

void node_backup_skip_damaged(struct node *n, u64 group, u64 stamp)
{
    struct part_rows *r = rows_of(n, group);

    if (r) part_rows_skip_damaged(r, stamp);
}

static err check_read(struct node *n, err e)
{
    if (e && e != ERR_STALE)
        self_fail(&n->self, "a backup found rows that cannot be read",
                  e); /* as any reader of them */
    return e;
}

err node_backup_rows(struct node *n, u64 group, u64 stamp, struct buf *cursor, size_t bytes,
                     struct buf *out, u32 *rows, bool *last)
{
    struct part_rows *r = rows_of(n, group);
    return r ? check_read(n, part_rows_next(r, stamp, cursor, bytes, out, rows, last)) : ERR_STALE;
}

/* As this node's map has them now. Indexes come before their aliases. The manifest has the copy
 * records. */
static err put_definitions(struct node *n, u64 group, struct buf *out, u32 *rows)
{
    const struct core *map = map_newest(&n->map);
    const struct core_part *p = map ? core_part(map, group) : NULL;
    u32 count;

    if (!p) return map ? ERR_STALE : OK;
    const struct core_definition *const *all = core_definitions(map, p->keyspace, &count);
    u8 type = backup_format_of_model(core_keyspace(map, p->keyspace))->definition_type;
    for (u8 kind = 1; kind < CORE_DEFINITION_KINDS; kind++) {
        for (u32 i = 0; i < count; i++) {
            if (all[i]->kind != kind || kind == CORE_COPY || kind == CORE_FORMER_SOURCE || !type) continue;
            backup_row_encode(&(struct backup_row){type, kind, 0, core_str(&all[i]->name), all[i]->text}, out);
            ++*rows;
        }
    }
    return OK;
}

err node_backup_scripts(struct node *n, u64 group, u64 stamp, struct buf *cursor, size_t bytes,
                        struct buf *out, u32 *rows, bool *last)
{
    struct part_rows *r = rows_of(n, group);
    err e = r ? check_read(n, part_scripts_next(r, stamp, cursor, bytes, out, rows, last)) : ERR_STALE;

    return e || !*last ? e : put_definitions(n, group, out, rows);
}
