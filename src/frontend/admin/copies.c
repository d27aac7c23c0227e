/* See copies.h. */
#include "frontend/admin/copies.h"

#include "frontend/admin/backup_topics.h"
#include "frontend/admin/commands.h"
#include "frontend/admin/restore.h"
#include "model/consumer/definition.h"
#include "model/core/flows.h"
#include "model/core/hidden.h"
#include "model/core/regions.h"
#include "model/core/residency.h"
#include "model/core/topics.h"
#include "model/kv/redis/subscription_commands.h"
#include "server/node/audit_data.h"
#include "server/stored/stored.h"

struct report {
    const struct node *node;
    const struct core *map;
    const struct core_keyspace *source;
    struct core_flows flows;
    struct buf *out;
    struct buf *possible; /* copies that only the replicas of a keyspace can rule out */
};

struct copy {
    const char *kind, *prefix;
    str name, cause;
    const char *residency; /* NULL: a residency does not cover the copy */
    str view_to_verify;
    str linked_keyspace;                    /* of a link's record */
    const struct core_keyspace *checked_by; /* of a possible copy */
};

static void put_replicas(struct buf *out, const struct core_keyspace *k)
{
    buf_append_text(out, ",\"replicas\":[");
    for (u32 i = 0; i < k->part_count; i++) {
        buf_append_text(out, i ? ",[" : "[");
        for (u32 m = 0; m < k->parts[i]->member_count; m++)
            buf_printf(out, "%s%u", m ? "," : "", k->parts[i]->members[m].node);
        buf_append_u8(out, ']');
    }
    buf_append_u8(out, ']');
}

static void put_copy(const struct report *r, struct copy c)
{
    struct buf *out = c.checked_by ? r->possible : r->out;
    struct buf name = {0};
    bool first = true;

    buf_printf(&name, "%s%.*s", c.prefix ? c.prefix : "", STR_ARG(c.name));
    json_begin_element(out);
    json_put_text(out, &first, "name", buf_str(&name));
    json_put_text(out, &first, "kind", str_of(c.kind));
    json_put_text(out, &first, "made-by", c.cause);
    if (c.residency) json_put_text(out, &first, "residency", str_of(c.residency));
    if (c.view_to_verify.len) json_put_text(out, &first, "verify", c.view_to_verify);
    if (c.linked_keyspace.len) {
        buf_clear(&name);
        buf_printf(&name, COPY_OF_ANY_LINK "%.*s", STR_ARG(c.linked_keyspace));
        json_put_text(out, &first, "covered-by", buf_str(&name));
    }
    if (c.checked_by) put_replicas(out, c.checked_by);
    buf_append_u8(out, '}');
    buf_done(&name);
}

/* ---- Erasure ---- */

/* Does each result have the hash tag of its source key, and data of no other key? A function may
 * write keys that keys= does not declare. */
static bool keeps_hash_tags(const struct core_definition *definition, bool must_copy)
{
    struct consumer_definition d;
    struct problem problem;

    if (core_kind(definition->kind)->flow != KIND_FLOWS_BY_OPTIONS ||
        !consumer_parse(definition->text, &d, &problem) || d.is_from_topic || d.window_ms ||
        d.join_key.len || d.action == ACTION_FUNCTION || (must_copy && d.action != ACTION_COPY))
        return false;
    return consumer_keeps_hash_tags(&d);
}

/* Every step from the source to `k` must keep the hash tags. */
static bool has_same_subjects(const struct report *r, const struct core_keyspace *k)
{
    if (!k->settings[CORE_SUBJECTS]) return false;
    struct core_flows steps = core_flows_into(&r->flows, k);
    bool keeps = true;

    for (u32 i = 0; i < steps.count; i++)
        keeps &= !steps.all[i].definition || keeps_hash_tags(steps.all[i].definition, false);
    mem_free(steps.all);
    return keeps;
}

/* ---- Rows ---- */

static const char *residency_of(const struct report *r, const struct core_keyspace *k)
{
    return core_may_flow(r->source, k) && !core_replicas_outside(r->map, k) ? "ok" : "breach";
}

/* With `lineage` 0, of any lineage. */
static void put_hidden(const struct report *r, str label, u64 lineage)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(r->map, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        if (!k->hidden || k->hidden == CORE_RETIRED || !core_has_public_label(k, label)) continue;
        if (lineage && core_keyspace_lineage(r->map, k) != lineage) continue;
        struct core_text name = core_keyspace_label(k);
        put_copy(r, (struct copy){.kind = "hidden",
                                  .name = core_str(&name),
                                  .cause = STR("a drop or a restore"),
                                  .residency = residency_of(r, k)});
    }
}

/* A link that began before format level 4 has no copy record, but has a subscription. A
 * subscription does not name its cluster, so no record of another link can account for it. */
static void put_unrecorded_links(const struct report *r, const struct core_keyspace *k)
{
    struct copy c = {.kind = "external",
                     .prefix = COPY_OF_ANY_LINK,
                     .name = core_str(&k->name),
                     .cause = STR("a link of another cluster"),
                     .residency = "unknown"};

    if (!core_keyspace_model(k)->serves_redis) return;
    if (!stored_has_subscription(r->node, k, STR(LINK_SUBSCRIPTION_PREFIX))) {
        c.cause = STR("a possible link: no replica of a partition answers");
        c.checked_by = k;
    }
    put_copy(r, c);
}

/* The log has the names of keys. With residency=stored, a node outside serves requests too. */
static void put_audit_log(const struct report *r, const struct core_keyspace *k)
{
    const struct core_node *self = core_node(r->map, node_self(r->node)->config.self);

    if (core_is_topic(k) || !audit_has_followed(node_audit(r->node), core_str(&k->name))) return;
    bool is_outside = self && !core_may_hold(r->source, self) &&
                      core_may_serve(r->map, k, self->id);
    put_copy(r, (struct copy){.kind = "external",
                              .prefix = COPY_OF_AUDIT,
                              .name = core_str(&k->name),
                              .cause = STR("--audit-data"),
                              .residency = is_outside ? "breach" : NULL});
}

/* The record also names the datacentre of the node that has the log. */
static void put_recorded_audit_log(const struct report *r, struct copy c, str keyspace_and_place)
{
    str place = keyspace_and_place;

    c.prefix = COPY_OF_AUDIT;
    c.name = str_cut(&place, '/');
    str inside = r->source->texts[CORE_DATACENTRES];
    c.residency = inside.len && !core_datacentres_are_within(place, inside) ? "breach" : NULL;
    put_copy(r, c);
}

static bool is_recorded(const struct report *r, str label)
{
    for (u32 i = 0; i < r->flows.count; i++) {
        const struct core_definition *d = r->flows.all[i].definition;
        if (d && d->kind == CORE_COPY && str_equal(core_str(&d->name), label)) return true;
    }
    return false;
}

static void put_local(const struct report *r, const struct core_flow *flow, struct copy c)
{
    str holder = core_copy_holder(c.name);
    const struct core_keyspace *k = admin_backup_keyspace(r->map, holder);
    const struct core_definition *view = k ? core_view_of(r->map, k->id) : NULL;
    bool is_whole = holder.len == c.name.len, has_subjects = k && has_same_subjects(r, k);

    if (!is_whole)
        c.kind = is_recorded(r, c.name) ? "kept" : "dead-letters";
    else if (has_subjects && core_cluster(r->map)->version < core_kind(CORE_COPY)->level)
        c.kind = "own-purge";
    else
        c.kind = view ? "view" : has_subjects ? "subjects" : "kept";
    if (is_whole && view && !keeps_hash_tags(view, true)) c.view_to_verify = core_str(&view->name);
    if (k) {
        bool is_guess = flow->cause == FLOW_OF_SHARE_GROUP && !core_may_flow(r->source, k);
        c.residency = is_guess ? "unknown" : residency_of(r, k);
        put_copy(r, c);
    }
    if (k == r->source || (k && !is_whole)) return;
    if (k) put_unrecorded_links(r, k);
    if (k) put_audit_log(r, k);
    put_hidden(r, holder, 0);
    if (!has_subjects && core_has_backup_key(r->map, holder))
        put_copy(r, (struct copy){.kind = "backups",
                                  .prefix = "backups:",
                                  .name = holder,
                                  .cause = STR("quorate backup")});
}

static void put_destination(const struct report *r, const struct core_flow *flow)
{
    const struct core_definition *d = flow->definition;
    struct buf cause = {0};

    if (!d)
        buf_append_text(&cause, flow->cause == FLOW_OF_RESTORE ? "a restore" : "any share group");
    else if (d->kind == CORE_COPY)
        buf_append_str(&cause, d->text);
    else
        buf_printf(&cause, "the %s %.*s", core_kind(d->kind)->noun, STR_ARG(core_str(&d->name)));
    struct copy c = {.kind = "external",
                     .name = core_str(&flow->to),
                     .cause = buf_str(&cause),
                     .residency = "unknown"};
    if (str_begins(c.name, STR(COPY_OF_LINK))) c.linked_keyspace = core_str(&flow->from);
    str rest = c.name;
    if (str_take_prefix(&rest, STR(COPY_OF_AUDIT)))
        put_recorded_audit_log(r, c, rest);
    else if (str_begins(c.name, STR(COPY_EXTERNAL)))
        put_copy(r, c);
    else
        put_local(r, flow, c);
    buf_done(&cause);
}

/* A restored copy shares the source's lineage, which does not make the source a copy. */
static bool is_listed(const struct report *r, const struct core_flow *flow)
{
    return flow->definition || !core_has_public_label(r->source, core_str(&flow->to));
}

static bool is_first_to_destination(const struct report *r, const struct core_flow *flow)
{
    for (const struct core_flow *f = r->flows.all; f < flow; f++)
        if (str_equal(core_str(&f->to), core_str(&flow->to)) && is_listed(r, f)) return false;
    return is_listed(r, flow);
}

void admin_get_copies(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? admin_find_keyspace(r, map, admin_backup_keyspace) : NULL;

    if (!k) return;
    struct buf possible = {0};
    struct report report = {r->door->node,   map,      k, core_flows_from(map, k),
                            &r->reply->body, &possible};
    r->reply->type = "application/json";
    buf_append_text(report.out, "{\"copies\":[");
    buf_append_u8(&possible, '[');
    put_hidden(&report, r->name, core_keyspace_lineage(map, k));
    put_unrecorded_links(&report, k);
    put_audit_log(&report, k);
    for (u32 i = 0; i < report.flows.count; i++)
        if (is_first_to_destination(&report, &report.flows.all[i]))
            put_destination(&report, &report.flows.all[i]);
    buf_printf(report.out, "],\"possible\":%.*s]}\n", STR_ARG(buf_str(&possible)));
    buf_done(&possible);
    mem_free(report.flows.all);
}

/* ---- Copy records in backups ---- */

void admin_put_copy_records(struct buf *out, const struct core *map, const struct core_keyspace *k)
{
    struct core_flows records = core_recorded_flows(map, k);

    for (u32 i = 0; i < records.count; i++) {
        buf_append_text(out, i ? "," : ",\"copies\":{");
        json_put(out, core_str(&records.all[i].to));
        buf_append_u8(out, ':');
        json_put(out, records.all[i].definition->text);
    }
    if (records.count) buf_append_u8(out, '}');
    mem_free(records.all);
}

/* --except must be able to name the label. */
static bool is_valid_label(str label)
{
    for (size_t i = 0; i < label.len; i++)
        if (label.at[i] < ' ' || label.at[i] == ',') return false;
    return label.len && label.len <= CORE_TEXT_BYTES_MAX;
}

/* A purge follows a local label, and drops the history and feeds that it finds there. So the
 * administrator of a keyspace may only confirm a local copy that the cluster knows of. */
static bool may_record(struct admin_request *r, const struct core *map,
                       const struct core_keyspace *k, str label)
{
    if (str_begins(label, STR(COPY_EXTERNAL)) || admin_may_inherit(r->client)) return true;
    struct core_flows flows = core_flows_from(map, k);
    bool is_known = core_has_public_label(k, core_copy_holder(label));

    for (u32 i = 0; i < flows.count; i++)
        is_known |= flows.all[i].definition && str_equal(core_str(&flows.all[i].to), label);
    mem_free(flows.all);
    return is_known;
}

bool admin_make_copy_record(struct admin_request *r, const struct core *map,
                            struct core_command *cmd)
{
    const struct core_keyspace *k = admin_find_keyspace(r, map, admin_backup_keyspace);
    bool is_valid = false;

    if (!k) return false;
    cmd->op = CORE_DEFINE;
    cmd->kind = CORE_COPY;
    cmd->keyspace = k->id;
    cmd->name = admin_param(r->params, "copy");
    cmd->key = admin_param(r->params, "made-by");
    if (core_cluster(map)->version < core_kind(CORE_COPY)->level)
        admin_refuse(r->reply, 409, "VERSION", "copy records need format level 4");
    else if (!is_valid_label(cmd->name) || cmd->key.len > CORE_TEXT_BYTES_MAX)
        admin_refuse(r->reply, 400, "INVALID",
                     "give copy=LABEL and made-by=TEXT, each of at most %d bytes; a label has no "
                     "comma and no control character",
                     CORE_TEXT_BYTES_MAX);
    else
        is_valid = true;
    if (is_valid && !may_record(r, map, k, cmd->name)) {
        cmd->key = STR("a restore without rights on the cluster");
        cmd->name = STR(COPY_OVERFLOW);
    }
    return is_valid;
}
