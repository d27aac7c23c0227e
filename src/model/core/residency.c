/* See residency.h. */
#include "model/core/residency.h"

#include "model/core/buckets.h"
#include "model/core/consumer_flows.h"
#include "model/core/core_internal.h"
#include "model/core/regions.h"
#include "model/core/topics.h"

/* ---- Questions ---- */

bool core_may_serve(const struct core *c, const struct core_keyspace *k, u32 node)
{
    if (LIKELY(k->settings[CORE_RESIDENCY] != CORE_RESIDENCY_STRICT)) return true;
    const struct core_node *n = core_node(c, node);

    return (n && core_may_hold(k, n)) || MUTANT(outside_node_serves_strict_keyspace);
}

const struct core_node *core_node_inside(const struct core *c, const struct core_keyspace *k)
{
    const struct core_node *leader = core_node(c, core_part_leader_node(k->parts[0]));

    if (leader && core_may_hold(k, leader)) return leader;
    for (u32 i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == CORE_UP && core_may_hold(k, c->nodes[i])) return c->nodes[i];
    return NULL;
}

bool core_may_flow(const struct core_keyspace *from, const struct core_keyspace *to)
{
    return !from->settings[CORE_RESIDENCY] ||
           (to->settings[CORE_RESIDENCY] >= from->settings[CORE_RESIDENCY] &&
            core_datacentres_are_within(to->texts[CORE_DATACENTRES],
                                        from->texts[CORE_DATACENTRES]));
}

/* The members of `holder` that the datacentres of `k` exclude. */
static u32 count_outside(const struct core *c, const struct core_keyspace *holder,
                         const struct core_keyspace *k)
{
    u32 outside = 0;

    for (u32 i = 0; holder && i < holder->part_count; i++)
        for (u32 m = 0; m < holder->parts[i]->member_count; m++)
            outside += !core_may_hold(k, core_node(c, holder->parts[i]->members[m].node));
    return outside;
}

u32 core_replicas_outside(const struct core *c, const struct core_keyspace *k)
{
    return count_outside(c, k, k) +
           count_outside(c, core_is_bucket(k) ? core_pool_of(c, k) : NULL, k);
}

/* ---- Definitions ---- */

/* `k` may be a draft of settings for a keyspace of the map; `target` owns the definition. */
static bool moves_data_of(u8 kind, str text, const struct core_keyspace *target,
                          const struct core_keyspace *k, bool *is_breach)
{
    bool is_own = target->id == k->id;

    *is_breach = k->settings[CORE_RESIDENCY];
    switch (core_kind(kind)->flow) {
    case KIND_FLOWS_NOWHERE:
    case KIND_FLOWS_TO_NAME: return false;
    case KIND_FLOWS_TO_ORIGIN:
    case KIND_FLOWS_TO_CLUSTER: return is_own;
    case KIND_FLOWS_BY_OPTIONS: break;
    }
    struct consumer_flows flows = consumer_flows_of(text);
    str name = core_str(&k->name);
    *is_breach &= (flows.writes_topic || flows.url.len || !(is_own || core_may_flow(k, target))) &&
                  !MUTANT(consumer_leaves_residency);
    if (core_is_topic(k)) return str_equal(flows.source_topic, name);
    return is_own || str_equal(flows.source, name) || str_equal(flows.joined, name);
}

bool core_definition_moves_data_of(const struct core *c, const struct core_definition *d,
                                   const struct core_keyspace *k, bool *is_breach)
{
    return moves_data_of(d->kind, d->text, core_keyspace(c, core_definition_keyspace(d->id)), k,
                         is_breach);
}

/* ---- Checks. Each returns false if it has refused the call ---- */

static bool check_flow(struct core_call *call, u8 kind, str name, str text,
                       const struct core_keyspace *target, const struct core_keyspace *k)
{
    bool is_breach;

    if (!k || !moves_data_of(kind, text, target, k, &is_breach) || !is_breach) return true;
    if (core_kind(kind)->flow == KIND_FLOWS_BY_OPTIONS && consumer_flows_of(text).url.len)
        core_refuse(call, CORE_UNSAFE,
                    "keyspace %.*s cannot have both a residency and trigger %.*s, which calls a "
                    "service whose datacentre is unknown",
                    STR_ARG(core_str(&k->name)), STR_ARG(name));
    else if (core_kind(kind)->flow == KIND_FLOWS_BY_OPTIONS)
        core_refuse(
            call, CORE_UNSAFE,
            "consumer %.*s would take data of keyspace %.*s out of datacentres=%.*s: it "
            "may write no topic, and its keyspace needs the same residency or a stricter one",
            STR_ARG(name), STR_ARG(core_str(&k->name)), STR_ARG(k->texts[CORE_DATACENTRES]));
    else
        core_refuse(
            call, CORE_UNSAFE,
            "keyspace %.*s cannot have both a residency and %s, whose datacentre is unknown",
            STR_ARG(core_str(&k->name)), core_is_link(kind) ? "a link" : "an origin");
    return false;
}

/* A definition against each keyspace whose data it moves. `draft` replaces the one of its name. */
static bool check_definition(struct core_call *call, u8 kind, str name, str text,
                             const struct core_keyspace *target, const struct core_keyspace *draft)
{
    struct consumer_flows flows = {0};

    if (core_kind(kind)->flow == KIND_FLOWS_BY_OPTIONS) flows = consumer_flows_of(text);
    if (draft && draft->id == target->id) target = draft;
    const struct consumer_place read[] = {{.name = flows.source},
                                          {.name = flows.joined},
                                          {.name = flows.source_topic, .is_topic = true}};
    for (const struct consumer_place *p = read; p < read + ARRAY_LEN(read); p++) {
        const struct core_keyspace *k = p->is_topic ? core_topic_named(call->core, p->name)
                                                    : core_keyspace_named(call->core, p->name);
        bool is_draft = draft && core_is_topic(draft) == p->is_topic &&
                        str_equal(p->name, core_str(&draft->name));
        if (!check_flow(call, kind, name, text, target, is_draft ? draft : k)) return false;
    }
    return check_flow(call, kind, name, text, target, target);
}

bool core_residency_allows_definition(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;

    return check_definition(call, cmd->kind, cmd->name, cmd->key,
                            core_keyspace(call->core, cmd->keyspace), NULL);
}

static bool check_settings(struct core_call *call, const struct core_keyspace *before,
                           const struct core_keyspace *k)
{
    bool has_boundaries = before && (before->part_count > 1 || before->parts[0]->op.key.len);

    if (k->id == CORE_KEYSPACE)
        core_refuse(call, CORE_INVALID, "core has no residency, because every node has the map");
    else if (!k->texts[CORE_DATACENTRES].len)
        core_refuse(call, CORE_INVALID, "residency= needs datacentres=, like datacentres=fra,ams");
    else if (!k->settings[CORE_PARTITIONS] && (!core_is_bucket(k) || has_boundaries))
        core_refuse(call, CORE_INVALID,
                    "residency= needs %s, because the boundaries of key ranges are key names that "
                    "every node stores",
                    core_is_bucket(k) ? "a bucket that has not split" : "partitions=hash:N");
    return !call->status;
}

static bool check_change(struct core_call *call, const struct core_keyspace *before,
                         const struct core_keyspace *k)
{
    u32 outside = k->settings[CORE_RESIDENCY] ? count_outside(call->core, before, k) : 0;

    if (call->cmd->flags & CORE_ACCEPT_RISK) return true;
    if (!core_may_flow(before, k))
        core_refuse(call, CORE_UNSAFE,
                    "this lets the data of keyspace %.*s reach more nodes than its residency "
                    "allows now: pass --accept-risk",
                    STR_ARG(core_str(&k->name)));
    else if (outside && !core_may_flow(k, before))
        core_refuse(call, CORE_UNSAFE,
                    "%u replicas are outside datacentres=%.*s: set datacentres= first and wait for "
                    "the moves, or pass --accept-risk and watch quorate residency check",
                    outside, STR_ARG(k->texts[CORE_DATACENTRES]));
    return !call->status;
}

bool core_residency_fits(struct core_call *call, const struct core_keyspace *before,
                         const u64 settings[CORE_KEYSPACE_SETTINGS],
                         const str texts[CORE_TEXT_SETTINGS])
{
    const struct core *c = call->core;
    struct core_keyspace k = {.id = before ? before->id : 0};
    str name = before ? core_str(&before->name) : call->cmd->name;

    if (!settings[CORE_RESIDENCY] && !(before && before->settings[CORE_RESIDENCY])) return true;
    k.name.len = (u8)name.len;
    mem_copy(k.name.bytes, name.at, name.len);
    memcpy(k.settings, settings, sizeof k.settings);
    memcpy(k.texts, texts, sizeof k.texts);
    if (settings[CORE_RESIDENCY] && !check_settings(call, before, &k)) return false;
    for (u32 i = 0; i < c->definition_count; i++) {
        const struct core_definition *d = c->definitions[i];
        if (!check_definition(call, d->kind, core_str(&d->name), d->text,
                              core_keyspace(c, core_definition_keyspace(d->id)), &k))
            return false;
    }
    return !before || check_change(call, before, &k);
}

/* A node that leaves the datacentres is believed, so that its replicas move away. */
bool core_residency_allows_label(struct core_call *call, const struct core_node *n, str rack)
{
    const struct core *c = call->core;
    struct core_node relabelled = {.rack.len = (u8)rack.len};

    mem_copy(relabelled.rack.bytes, rack.at, rack.len);
    for (u32 i = 0; i < c->keyspace_count && n->state != CORE_DRAINED; i++) {
        const struct core_keyspace *k = c->keyspaces[i];
        if (!k->settings[CORE_RESIDENCY] || core_may_hold(k, n) || !core_may_hold(k, &relabelled))
            continue;
        core_refuse(
            call, CORE_UNSAFE,
            "the new label would let node %u hold keyspace %.*s, which has a residency: run "
            "quorate node drain %u, and undrain the node when it has the label",
            n->id, STR_ARG(core_str(&k->name)), n->id);
        return false;
    }
    return true;
}
