/* See residency.h. */
#include "frontend/admin/residency.h"

#include "frontend/admin/backup_topics.h"
#include "model/core/regions.h"
#include "model/core/residency.h"
#include "server/stored/stored.h"

bool admin_is_outside(struct admin_request *r, const struct core_keyspace *k)
{
    const struct core *map = admin_map(r);

    if (core_may_serve(map, k, r->door->self->config.self)) return false;
    const struct core_node *inside = core_node_inside(map, k);
    if (inside && core_node_address(inside, LISTENER_ADMIN).len)
        admin_redirect(r, inside, "is inside the datacentres of a keyspace with residency=strict");
    else
        admin_refuse(r->reply, 503, "ELSEWHERE",
                     "keyspace %.*s has residency=strict, and no node in %.*s is up",
                     STR_ARG(core_str(&k->name)), STR_ARG(k->texts[CORE_DATACENTRES]));
    return true;
}

bool admin_may_back_up(struct admin_request *r, const struct core_keyspace *k)
{
    if (!k->settings[CORE_RESIDENCY] ||
        core_datacentres_are_within(admin_param(r->params, "datacentre"),
                                    k->texts[CORE_DATACENTRES]))
        return true;
    admin_refuse(r->reply, 409, "RESIDENCY",
                 "keyspace %.*s has a residency: a copy needs datacentre= with one of %.*s",
                 STR_ARG(core_str(&k->name)), STR_ARG(k->texts[CORE_DATACENTRES]));
    return false;
}

void admin_put_topic_placement(struct buf *out, bool *first, const struct core_keyspace *topic)
{
    struct buf word = {0};

    if (topic->texts[CORE_DATACENTRES].len)
        json_put_text(out, first, "datacentres", topic->texts[CORE_DATACENTRES]);
    if (!topic->settings[CORE_RESIDENCY]) return;
    core_keyspace_setting_print(CORE_RESIDENCY, topic->settings[CORE_RESIDENCY], &word);
    json_put_text(out, first, "residency", buf_str(&word));
    buf_done(&word);
}

/* ---- The report ---- */

static u32 count_members_on(const struct core *map, const struct core_keyspace *k, u32 node)
{
    u32 count = 0;

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        const struct core_keyspace *holder = stored_holder(kind, map, k);
        for (u32 i = 0; holder && stored_has_members(kind) && i < holder->part_count; i++)
            for (u32 m = 0; m < holder->parts[i]->member_count; m++)
                count += holder->parts[i]->members[m].node == node;
    }
    return count;
}

static void put_nodes(struct buf *out, const struct core *map, const struct core_keyspace *k)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_node *n = nodes[i];
        bool first = true;
        if (n->state == CORE_REMOVED) continue;
        json_begin_element(out);
        json_put_number(out, &first, "id", n->id);
        json_put_text(out, &first, "admin", core_node_address(n, LISTENER_ADMIN));
        json_put_text(out, &first, "datacentre", core_datacentre(n));
        json_put_bool(out, &first, "inside", core_may_hold(k, n));
        json_put_number(out, &first, "replicas", count_members_on(map, k, n->id));
        buf_append_u8(out, '}');
    }
}

static const char *kind_name(u8 kind)
{
    return core_kind(kind)->flow == KIND_FLOWS_BY_OPTIONS ? "consumer" : core_kind(kind)->noun;
}

static void put_flows(struct buf *out, const struct core *map, const struct core_keyspace *k)
{
    u32 count, definition_count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_definition *const *all = core_definitions(map, keyspaces[i]->id,
                                                                    &definition_count);
        for (u32 d = 0; d < definition_count; d++) {
            bool first = true, is_breach;
            if (!core_definition_moves_data_of(map, all[d], k, &is_breach)) continue;
            json_begin_element(out);
            json_put_text(out, &first, "kind", str_of(kind_name(all[d]->kind)));
            json_put_text(out, &first, "name", core_str(&all[d]->name));
            json_put_text(out, &first, "into", core_str(&keyspaces[i]->name));
            json_put_bool(out, &first, "breach", is_breach);
            buf_append_u8(out, '}');
        }
    }
}

/* Also copies that the map has dropped and that are still being deleted. */
static u32 count_stored_here(const struct node *n, const struct core *map,
                             const struct core_keyspace *k)
{
    struct stored_copy copy;
    u32 count = 0;

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        const struct core_keyspace *holder = stored_holder(kind, map, k);
        for (u32 i = 0; holder && kind->place != STORED_WITH_MAIN_DATA && i < holder->part_count;
             i++)
            count += stored_measure(kind, n, holder->parts[i], &copy);
    }
    return count;
}

void admin_get_residency(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? admin_backup_keyspace(map, r->name) : NULL;
    struct buf *out = &r->reply->body, word = {0};
    bool first = true;

    if (map && !k)
        admin_refuse(r->reply, 404, "NOSUCH", "there is no keyspace %.*s", STR_ARG(r->name));
    if (!k) return;
    r->reply->type = "application/json";
    core_keyspace_setting_print(CORE_RESIDENCY, k->settings[CORE_RESIDENCY], &word);
    buf_append_u8(out, '{');
    json_put_text(out, &first, "keyspace", core_str(&k->name));
    json_put_text(out, &first, "residency", buf_str(&word));
    json_put_text(out, &first, "datacentres", k->texts[CORE_DATACENTRES]);
    json_put_number(out, &first, "stored-here", count_stored_here(r->door->node, map, k));
    buf_append_text(out, ",\"nodes\":[");
    put_nodes(out, map, k);
    buf_append_text(out, "],\"flows\":[");
    put_flows(out, map, k);
    buf_append_text(out, "]}\n");
    buf_done(&word);
}
