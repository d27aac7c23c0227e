/* What this node's replica of an eventual keyspace has of one key (docs/design/ring.md). */
#include "model/core/core.h"
#include "replica/machine/entry.h"
#include "frontend/admin/admin_internal.h"
#include "replica/part/preempt.h"
#include "server/gateway/engine.h"
#include "server/node/node_state.h"
#include "wire/json/bytes.h"

struct list_of { /* versions in JSON */
    struct buf *out;
    u32 count;
};

static void put_version(void *context, const struct engine_version *v)
{
    struct list_of *l = context;
    bool first = true;

    if (l->count++) buf_append_u8(l->out, ',');
    buf_append_u8(l->out, '{');
    json_put_text(l->out, &first, "type", str_of(v->type));
    if (v->element.len) json_put_bytes(l->out, &first, "element", v->element);
    if (v->hlc) {
        json_put_bytes(l->out, &first, "value", v->value);
        json_put_number(l->out, &first, "written-us", hlc_us(v->hlc));
    } else {
        buf_append_text(l->out, ",\"added\":");
        buf_printf(l->out, "%lld", (long long)v->added);
    }
    json_put_number(l->out, &first, "node", v->node);
    json_put_number(l->out, &first, "change", v->change);
    buf_append_u8(l->out, '}');
}

void admin_get_versions(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? core_keyspace_named(map, r->name) : NULL;
    str key = admin_param(r->params, "key");
    struct engine_status status;
    bool first = true;

    if (!map) return;
    const struct core_part *p = k ? core_lookup_slot(map, k->id, store_slot(key)) : NULL;
    if (!p || !core_engine_traits(k)->merges_writes) {
        admin_refuse(
            r->reply, 404, "NOSUCH",
            "there is no eventual keyspace %.*s; only eventual keyspaces have versions per replica",
            STR_ARG(r->name));
        return;
    }
    const struct partition *h = parts_find(node_parts(r->door->node), p->id);
    struct machine *m = h && h->part ? part_machine(h->part) : NULL;
    const struct engine_ops *engine = r->door->self->engines[core_engine_traits(k)->engine];
    bool has_replica = m && engine->status(m, &status);
    struct buf *out = &r->reply->body;
    struct list_of list = {.out = out};
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", r->door->self->config.self);
    json_put_number(out, &first, "group", p->id);
    json_put_bool(out, &first, "has-replica", has_replica);
    json_put_name(out, &first, "versions");
    buf_append_u8(out, '[');
    if (has_replica) part_finish_turn(h->part);
    err e = has_replica ? engine->versions(m, key, put_version, &list) : OK;
    buf_append_text(out, "]}\n");
    if (e)
        admin_refuse(r->reply, 500, "FAILED", "the replica's rows cannot be read: %s", err_text(e));
}
