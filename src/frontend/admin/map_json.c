/* GET /v1/...: the map of the cluster as this node has it, with its epoch. */
#include "frontend/admin/admin_internal.h"

#include "algorithms/consistency/level.h"
#include "base/hex.h"
#include "frontend/admin/backup_topics.h"
#include "frontend/admin/copies.h"
#include "base/search.h"
#include "frontend/admin/hidden.h"
#include "frontend/admin/schedules.h"
#include "model/core/hidden.h"
#include "model/core/regions.h"
#include "model/core/definitions.h"
#include "model/core/reads.h"
#include "model/core/residency.h"
#include "model/core/topics.h"
#include "server/self/rack.h"
#include "wire/json/bytes.h"

#include <stdio.h>

const struct core *admin_map(struct admin_request *r)
{
    const struct core *map = map_newest(node_map(r->door->node));

    if (map && core_cluster(map)) return map;
    struct buf missing = {0};
    peers_say_missing(node_peers(r->door->node), "; ", &missing);
    if (node_is_forming(r->door->node) && missing.len)
        admin_refuse(r->reply, 503, "NOTFOUNDED", "the cluster is not founded yet, because all founding members must start once: %.*s",
                     STR_ARG(buf_str(&missing)));
    else
        admin_refuse(r->reply, 503, "NOTFOUNDED",
                     "this node has no cluster map yet because it is starting or joining; ask another node, or check its log%s%.*s",
                     missing.len ? ": " : "", STR_ARG(buf_str(&missing)));
    buf_done(&missing);
    return NULL;
}

static struct buf *begin(struct admin_request *r, const struct core *map, bool *first)
{
    struct buf *out = &r->reply->body;

    r->reply->type = "application/json";
    *first = true;
    buf_append_u8(out, '{');
    json_put_number(out, first, "epoch", core_cluster(map)->epoch);
    return out;
}

static void put_printed(struct buf *out, bool *first, const char *name, const struct buf *value)
{
    i64 number;

    json_put_name(out, first, name);
    if (str_to_i64(buf_str(value), &number))
        buf_append_str(out, buf_str(value));
    else
        json_put(out, buf_str(value));
}

static void put_hex(struct buf *out, bool *first, const char *name, const struct core_uuid *id)
{
    json_put_name(out, first, name);
    buf_append_u8(out, '"');
    hex_append(out, id->bytes, sizeof id->bytes);
    buf_append_u8(out, '"');
}

/* ---- keyspaces ---- */

static void put_keyspace(struct buf *out, const struct core *map, const struct core_keyspace *k, bool with_row)
{
    struct buf value = {0};
    bool first = true;
    u32 leaders = 0;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "name", core_str(&k->name));
    json_put_number(out, &first, "id", k->id);
    if (k->number) json_put_number(out, &first, "number", k->number);
    if (k->lineage) json_put_number(out, &first, "lineage", k->lineage);
    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        bool is_of_rings = s == CORE_READ || s == CORE_WRITE || s == CORE_CONFLICT || s == CORE_SLOPPY;
        if (!core_model_has_setting(core_keyspace_model(k), s)) continue;
        if (s == CORE_MODEL && k->id == CORE_KEYSPACE) continue;
        if (is_of_rings && !core_engine_traits(k)->merges_writes) continue;
        if (s == CORE_LEADER && !core_engine_traits(k)->agrees_per_key) continue;
        if (s == CORE_F && !core_engine_traits(k)->self_governed) continue;
        if ((s == CORE_HISTORY || s == CORE_HISTORY_BYTES) && core_engine_traits(k)->self_governed) continue; /* its members may have changed it */
        if ((s == CORE_HISTORY || s == CORE_HISTORY_BYTES) && !k->settings[CORE_HISTORY]) continue;
        if ((s == CORE_STREAM_NODE_ENTRIES || s == CORE_STREAM_NODE_BYTES) && !core_stream_nodes(k->settings)) continue;
        if ((s == CORE_RESIDENCY || s == CORE_SUBJECTS || s == CORE_DISK_QUOTA || s == CORE_PRIORITY || s == CORE_PIPELINES || s == CORE_CONTRACTS) && !k->settings[s]) continue;
        if (s == CORE_WEIGHT && k->settings[s] == CORE_WEIGHT_DEFAULT) continue;
        buf_clear(&value);
        if (s == CORE_LEVEL && core_engine_traits(k)->merges_writes)
            buf_printf(&value, "r=%u", core_reads(k));
        else
            core_keyspace_setting_print(s, k->settings[s], &value);
        put_printed(out, &first, core_keyspace_setting_name(s), &value);
    }
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (s == CORE_DESCRIPTION ? core_keyspace_model(k)->texts & BIT(s) : k->texts[s].len)
            json_put_text(out, &first, core_text_setting_name(s), k->texts[s]);
    for (u32 i = 0; i < k->part_count; i++) leaders += k->parts[i]->leader != 0;
    json_put_number(out, &first, "groups", k->part_count);
    json_put_number(out, &first, "led", leaders);
    json_put_bool(out, &first, "accepted-risk", k->accepted_risk);
    json_put_number(out, &first, "changed", k->changed);
    if (k->settings[CORE_RESIDENCY]) json_put_number(out, &first, "replicas-outside", core_replicas_outside(map, k));
    if (core_origin_of(map, k->id)) json_put_bool(out, &first, "origin", true);
    if (core_owning_link_of(map, k->id)) json_put_bool(out, &first, "linked", true);
    if (with_row) admin_put_portable_row(out, &first, k);
    if (with_row) admin_put_copy_records(out, map, k);
    if (k->key.len) {
        buf_clear(&value);
        hex_append(&value, k->key.bytes, k->key.len);
        json_put_text(out, &first, "backup-key", buf_str(&value));
    }
    buf_append_u8(out, '}');
    buf_done(&value);
}

void admin_get_keyspaces(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;
    u32 count;

    if (!map) return;
    struct buf *out = begin(r, map, &first);
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    str only = admin_param(r->params, "only");
    const struct core_keyspace *named = only.len ? admin_backup_keyspace(map, only) : NULL;
    bool with_kafka = admin_param(r->params, "kafka").len;
    if (with_kafka) admin_put_kafka_defaults(out, &first, map);
    put_hex(out, &first, "cluster", &core_cluster(map)->uuid);
    if (with_kafka) json_put_number(out, &first, "timeline", r->door->self->identity.timeline.number);
    if (with_kafka && !only.len) admin_put_deleted_keys(out, &first, map);
    admin_put_hidden(out, &first, map);
    json_put_name(out, &first, "keyspaces");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < count; i++) {
        bool is_kafka = core_keyspace_model(all[i])->is_kafka;
        if (all[i]->hidden || (only.len && all[i] != named)) continue;
        if (is_kafka ? !with_kafka : core_keyspace_model(all[i])->is_internal) continue;
        if (buf_bytes(out)[out->len - 1] != '[') buf_append_u8(out, ',');
        if (is_kafka)
            admin_put_kafka_keyspace(out, map, all[i]);
        else
            put_keyspace(out, map, all[i], with_kafka);
    }
    buf_append_text(out, "]}\n");
}

bool admin_refuse_topic(struct admin_request *r, const struct core *map, str name)
{
    const struct core_keyspace *k = core_keyspace_labelled(map, name);

    if (!k) k = core_topic_named(map, name);
    if (!k || !core_is_topic(k)) return false;
    str topic = core_str(&k->name);
    admin_refuse(r->reply, 404, "NOSUCH",
                 "%.*s is a topic, not a keyspace: see quorate topic --help, and quorate group "
                 "list topic:%.*s",
                 STR_ARG(topic), STR_ARG(topic));
    return true;
}

void admin_get_keyspace(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;

    if (!map) return;
    const struct core_keyspace *k = core_keyspace_named(map, r->name);
    if (!k && admin_refuse_topic(r, map, r->name)) return;
    if (!k) {
        admin_refuse(r->reply, 404, "NOSUCH",
                     "there is no keyspace %.*s; quorate ks list shows them", STR_ARG(r->name));
        return;
    }
    struct buf *out = begin(r, map, &first);
    json_put_name(out, &first, "keyspace");
    put_keyspace(out, map, k, false);
    buf_append_text(out, "}\n");
}

/* ---- nodes ---- */

static const char *const node_states[] = {
    [CORE_JOINING] = "joining", [CORE_UP] = "up",           [CORE_DRAINING] = "draining",
    [CORE_DRAINED] = "drained", [CORE_REMOVED] = "removed",
};

static const struct core_node_fact *fact_of_node(const struct core_facts *facts, u32 id)
{
    for (u32 i = 0; facts && i < facts->node_count; i++)
        if (facts->nodes[i].node == id) return &facts->nodes[i];
    return NULL;
}

static u32 leaders_on(const struct core *map, u32 node)
{
    u32 count, found = 0;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        for (u32 m = 0; m < parts[i]->member_count; m++)
            found += parts[i]->leader && parts[i]->members[m].replica == parts[i]->leader &&
                     parts[i]->members[m].node == node;
    return found;
}

static void put_gossip(struct buf *out, bool *first, const struct member_info *m)
{
    if (!m) return;
    json_put_text(out, first, "member", str_of(m->state));
    json_put_number(out, first, "phi-hundredths", (u64)(m->phi * 100));
    json_put_number(out, first, "load", m->load);
}

static void put_refused(struct buf *out, const struct admin_door *d, const struct node_view *view, node_id id)
{
    for (u32 i = 0; i < view->member_count; i++)
        if (view->members[i].id == id) admin_put_refused(out, d, &view->members[i]);
}

/* The name of the keyspace that a listener serves; empty: it does not exist yet. */
static str keyspace_of_listener(const struct core *map, const struct listener_address *l)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++)
        if (listener_keyspace_hash(core_str(&all[i]->name)) == l->keyspace &&
            !core_keyspace_model(all[i])->is_internal)
            return core_str(&all[i]->name);
    return STR("");
}

static void put_listeners(struct buf *out, bool *first, const struct core *map,
                          const struct listeners *l)
{
    json_put_name(out, first, "listeners");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < l->count; i++) {
        const char *protocol = listener_protocol_name(l->at[i].protocol);
        bool inner = true;
        buf_append_text(out, i ? ",{" : "{");
        json_put_text(out, &inner, "protocol", str_of(protocol ? protocol : "unknown"));
        bool has_keyspace = l->at[i].keyspace && l->at[i].protocol != LISTENER_KAFKA_NAMED;
        str keyspace = has_keyspace ? keyspace_of_listener(map, &l->at[i]) : STR("");
        if (keyspace.len) json_put_text(out, &inner, "keyspace", keyspace);
        json_put_text(out, &inner, "address", l->at[i].address);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

/* Leaves the object open. */
static void put_node(struct buf *out, const struct core *map, const struct core_node *n,
                     const struct core_node_fact *fact, const struct member_info *member)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "id", n->id);
    json_put_text(out, &first, "state", str_of(node_states[n->state]));
    json_put_text(out, &first, "peer", core_str(&n->peer));
    json_put_text(out, &first, "redis", core_node_address(n, LISTENER_REDIS));
    json_put_text(out, &first, "admin", core_node_address(n, LISTENER_ADMIN));
    put_listeners(out, &first, map, &n->listeners);
    struct buf rack = {0};
    rack_decode(core_str(&n->rack), &rack);
    json_put_text(out, &first, "rack", buf_str(&rack));
    buf_done(&rack);
    json_put_number(out, &first, "version-min", n->version_min);
    json_put_number(out, &first, "version-max", n->version_max);
    json_put_number(out, &first, "replicas", n->replicas);
    json_put_number(out, &first, "leaders", leaders_on(map, n->id));
    if (fact) { /* else nothing was heard of it here */
        json_put_bool(out, &first, "alive", fact->alive);
        json_put_number(out, &first, "silent-ms", fact->alive ? 0 : fact->silent_ms);
        json_put_bool(out, &first, "busy", fact->busy);
        json_put_number(out, &first, "disk-used", fact->disk_used);
        json_put_number(out, &first, "disk-bytes", fact->disk_bytes);
        json_put_bool(out, &first, "disk-full", fact->full);
    }
    put_gossip(out, &first, member);
    put_hex(out, &first, "incarnation", &n->incarnation);
}

void admin_get_nodes(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first, with_removed = str_equal(admin_param(r->params, "removed"), STR("1"));
    u32 count, put = 0;

    if (!map) return;
    struct cluster *cluster = node_cluster(r->door->node);
    const struct core_facts *facts = cluster_facts(cluster);
    const struct core_node *const *all = core_nodes(map, &count);
    struct buf *out = begin(r, map, &first);
    json_put_number(out, &first, "self", r->door->self->config.self);
    json_put_number(out, &first, "core-leader", map_core_leader(node_map(r->door->node)));
    struct members_view members;
    struct node_view view;
    node_members(r->door->node, &members);
    node_view(r->door->node, &view);
    json_put_name(out, &first, "nodes");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < count; i++) {
        if (all[i]->state == CORE_REMOVED && !with_removed) continue;
        if (put++) buf_append_u8(out, ',');
        put_node(out, map, all[i], fact_of_node(facts, all[i]->id),
                 members_find_info(&members, all[i]->id));
        put_refused(out, r->door, &view, all[i]->id);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
    first = false;
    json_put_number(out, &first, "oldest", members.oldest);
    json_put_number(out, &first, "duties", members.duties);
    buf_append_text(out, "}\n");
}

/* Whether some keyspace gives guarantees that hold only within one connection. */
static bool has_connection_state(const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    struct level l;

    for (u32 i = 0; i < count; i++)
        if (all[i]->settings[CORE_CONSISTENCY] == CORE_CAUSAL ||
            (level_from_u64(all[i]->settings[CORE_LEVEL], &l) && level_has_memory(l)))
            return true;
    return false;
}

/* What a load balancer needs of a node. */
static void put_availability(struct buf *out, bool *first, struct node *node, const struct core_node *n, const struct member_info *m)
{
    bool is_heard = m && strcmp(m->state, "unheard") != 0;
    bool is_alive = is_heard && (strcmp(m->state, "alive") == 0 || strcmp(m->state, "suspect") == 0);
    struct buf datacentre = {0};

    json_put_text(out, first, "state", str_of(node_states[n->state]));
    json_put_bool(out, first, "reachable",
                  n->id == node_self(node)->config.self || is_alive || (!is_heard && peers_is_connected(node_peers(node), n->id)));
    json_put_bool(out, first, "proxy-protocol", n->version_max >= 3); /* its release, not the cluster's level */
    rack_decode(core_datacentre(n), &datacentre);
    json_put_text(out, first, "datacentre", buf_str(&datacentre));
    buf_done(&datacentre);
}

void admin_get_addresses(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;
    u32 count, put = 0;

    if (!map) return;
    const struct core_facts *facts = cluster_facts(node_cluster(r->door->node));
    const struct core_node *const *all = core_nodes(map, &count);
    struct buf *out = begin(r, map, &first);
    struct members_view members;
    node_members(r->door->node, &members);
    json_put_number(out, &first, "self", r->door->self->config.self);
    json_put_bool(out, &first, "connection-state", has_connection_state(map));
    json_put_name(out, &first, "nodes");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < count; i++) {
        const struct core_node_fact *fact = fact_of_node(facts, all[i]->id);
        if (all[i]->state == CORE_REMOVED) continue;
        buf_append_text(out, put++ ? ",{" : "{");
        first = true;
        json_put_number(out, &first, "id", all[i]->id);
        json_put_text(out, &first, "redis", core_node_address(all[i], LISTENER_REDIS));
        json_put_text(out, &first, "admin", core_node_address(all[i], LISTENER_ADMIN));
        if (fact) json_put_bool(out, &first, "alive", fact->alive);
        put_availability(out, &first, r->door->node, all[i], members_find_info(&members, all[i]->id));
        put_listeners(out, &first, map, &all[i]->listeners);
        buf_append_u8(out, '}');
    }
    buf_append_text(out, "]}\n");
}

/* ---- groups: the partitions ---- */

static const struct core_part_fact *fact_of_part(const struct core_facts *facts, u64 id)
{
    u32 low;

    LOWER_BOUND(low, facts ? facts->part_count : 0, facts->parts[low].part < id);
    return facts && low < facts->part_count && facts->parts[low].part == id ? &facts->parts[low]
                                                                            : NULL;
}

static bool is_caught_up(const struct core_part_fact *fact, u32 replica)
{
    for (u32 i = 0; i < fact->caught_up_count; i++)
        if (fact->caught_up[i] == replica) return true;
    return false;
}

static void put_member(struct buf *out, const struct core_member *m, bool is_outside,
                       const struct core_part_fact *fact)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "replica", m->replica);
    json_put_number(out, &first, "node", m->node);
    json_put_text(out, &first, "role", str_of(m->role == CORE_VOTER ? "voter" : m->role == CORE_OBSERVER ? "observer" : "learner"));
    if (is_outside) json_put_bool(out, &first, "outside", true); /* of datacentres= */
    if (fact) json_put_bool(out, &first, "caught-up", is_caught_up(fact, m->replica));
    buf_append_u8(out, '}');
}

static void put_op(struct buf *out, const struct core_part *p)
{
    static const char *const kinds[CORE_OP_KINDS] = {"none",  "move",  "remove",
                                                     "split", "merge", "merged"};
    static const char *const steps[CORE_STEPS] = {"none", "begun", "prepared", "swap", "undo"};
    bool first = true;

    if (p->op.kind == CORE_OP_NONE) {
        buf_append_text(out, "null");
        return;
    }
    buf_append_u8(out, '{');
    json_put_text(out, &first, "kind", str_of(kinds[p->op.kind]));
    json_put_text(out, &first, "step", str_of(steps[p->op.step]));
    if (p->op.in) json_put_number(out, &first, "to-node", core_replica_node(p, p->op.in));
    if (p->op.out) json_put_number(out, &first, "from-node", core_replica_node(p, p->op.out));
    if (p->op.other) json_put_number(out, &first, "other", p->op.other);
    if (p->op.kind == CORE_OP_SPLIT && !p->is_range)
        json_put_number(out, &first, "slot", p->op.slot);
    if (p->op.kind == CORE_OP_SPLIT && p->is_range) json_put_bytes(out, &first, "key", p->op.key);
    json_put_number(out, &first, "begun", p->op.begun);
    buf_append_u8(out, '}');
}

static void put_group(struct buf *out, const struct core *map, const struct core_part *p,
                      const struct core_part_fact *fact)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "id", p->id);
    struct core_text label = k ? core_keyspace_label(k) : (struct core_text){0};
    json_put_text(out, &first, "keyspace", core_str(&label));
    if (k && k->hidden) json_put_bool(out, &first, "hidden", true);
    if (core_is_guarded(k)) json_put_bool(out, &first, "guarded", true);
    if (p->is_range) {
        json_put_bytes(out, &first, "from", p->from);
        json_put_bytes(out, &first, "to", p->to);
    } else {
        json_put_number(out, &first, "slot-first", p->slot_first);
        json_put_number(out, &first, "slot-last", p->slot_last);
    }
    json_put_number(out, &first, "keyspace-id", p->keyspace);
    if (k && core_keyspace_model(k)->is_kafka) {
        u32 index;
        LOWER_BOUND(index, k->part_count, k->parts[index]->slot_first < p->slot_first);
        json_put_number(out, &first, "partition", index);
    }
    json_put_number(out, &first, "epoch", p->epoch);
    json_put_number(out, &first, "leader-node", core_part_leader_node(p));
    json_put_number(out, &first, "leader-term", p->leader_term);
    if (!core_part_traits(map, p)->has_leader) json_put_text(out, &first, "leader", STR("none")); /* whatever those say */
    json_put_number(out, &first, "pinned-node", p->prefer_node);
    if (fact) {
        json_put_number(out, &first, "bytes", fact->bytes);
        json_put_number(out, &first, "load", fact->load);
    }
    json_put_name(out, &first, "members");
    buf_append_u8(out, '[');
    bool is_breach = false;
    for (u32 i = 0; i < p->member_count; i++) {
        if (i) buf_append_u8(out, ',');
        const struct core_node *n = core_node(map, p->members[i].node);
        bool is_outside = k && n && !core_may_hold(k, n);
        put_member(out, &p->members[i], is_outside, fact);
        is_breach |= is_outside && k->settings[CORE_RESIDENCY];
    }
    buf_append_u8(out, ']');
    if (is_breach) json_put_bool(out, &first, "breaks-residency", true);
    json_put_name(out, &first, "operation");
    put_op(out, p);
    buf_append_u8(out, '}');
}

void admin_get_groups(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    str keyspace = admin_param(r->params, "keyspace");
    i64 only = 0;
    bool first, is_one = str_to_i64(admin_param(r->params, "id"), &only);
    u32 count, put = 0;

    if (!map) return;
    const struct core_keyspace *k = core_keyspace_labelled(map, keyspace);
    const struct core_facts *facts = cluster_facts(node_cluster(r->door->node));
    const struct core_part *const *all = core_parts(map, &count);
    if (keyspace.len && !k && admin_refuse_topic(r, map, keyspace)) return;
    if (keyspace.len && !k) {
        admin_refuse(r->reply, 404, "NOSUCH",
                     "there is no keyspace %.*s; quorate ks list shows them", STR_ARG(keyspace));
        return;
    }
    struct buf *out = begin(r, map, &first);
    json_put_name(out, &first, "groups");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < count; i++) {
        if ((k && all[i]->keyspace != k->id) || (is_one && all[i]->id != (u64)only)) continue;
        if (all[i]->is_chunk_group && !k && !is_one) continue;
        if (put++) buf_append_u8(out, ',');
        put_group(out, map, all[i], fact_of_part(facts, all[i]->id));
    }
    buf_append_text(out, "]}\n");
}

/* ---- the cluster ---- */

static void put_settings(struct buf *out, bool *first, const struct core_cluster *c)
{
    struct buf value = {0};
    bool inner = true;

    json_put_name(out, first, "settings");
    buf_append_u8(out, '{');
    for (u32 s = 0; s < CORE_CLUSTER_SETTINGS; s++) {
        buf_clear(&value);
        core_setting_print(s, c->settings[s], &value);
        put_printed(out, &inner, core_setting_name(s), &value);
    }
    buf_append_u8(out, '}');
    buf_done(&value);
}

void admin_get_settings(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;

    if (!map) return;
    struct buf *out = begin(r, map, &first);
    put_settings(out, &first, core_cluster(map));
    buf_append_text(out, "}\n");
}

void admin_get_summary(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;
    u32 nodes, total, keyspaces = 0, topics = 0, parts, groups = 0, led = 0, under_way = 0;

    if (!map) return;
    const struct core_cluster *c = core_cluster(map);
    const struct core_part *const *all = core_parts(map, &parts);
    core_nodes(map, &nodes);
    const struct core_keyspace *const *of_all_models = core_keyspaces(map, &total);
    for (u32 i = 0; i < total; i++) {
        if (of_all_models[i]->hidden) continue;
        keyspaces += !core_keyspace_model(of_all_models[i])->is_internal;
        topics += core_is_topic(of_all_models[i]);
    }
    for (u32 i = 0; i < parts; i++) {
        groups += !all[i]->is_chunk_group;
        led += all[i]->leader != 0;
        under_way += all[i]->op.kind != CORE_OP_NONE;
    }
    struct buf *out = begin(r, map, &first);
    put_hex(out, &first, "cluster", &c->uuid);
    json_put_number(out, &first, "version", c->version);
    json_put_number(out, &first, "self", r->door->self->config.self);
    json_put_number(out, &first, "core-leader", map_core_leader(node_map(r->door->node)));
    json_put_number(out, &first, "nodes", nodes);
    json_put_number(out, &first, "keyspaces", keyspaces);
    json_put_number(out, &first, "topics", topics);
    json_put_number(out, &first, "groups", groups);
    json_put_number(out, &first, "led", led);
    json_put_number(out, &first, "operations", under_way);
    if (core_has_backup_key(map, STR(""))) json_put_bool(out, &first, "has-backup-keys", true);
    admin_put_restores(out, &first, map);
    admin_put_schedules(r->door, out, &first);
    put_settings(out, &first, c);
    buf_append_text(out, "}\n");
}
