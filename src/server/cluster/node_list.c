/* The nodes that the map names: this one connects to them, and watches its own row. */
#include "server/cluster/cluster_internal.h"

#include "server/peers/lives.h"
#include "server/peers/timelines.h"
#include "server/self/address.h"
#include "wire/remedy/remedy.h"

#define TELL_AGAIN (2 * NANOS_SEC)

/* After an error the list is in use, and not durable: it is written again with the next map. */
static err set_members(struct cluster *c, const struct node_member *members, u32 count)
{
    struct node_config *config = &c->self->config;
    bool same = count == config->member_count;

    for (u32 i = 0; i < count && same; i++)
        same = members[i].id == config->members[i].id &&
               members[i].peer_port == config->members[i].peer_port &&
               strcmp(members[i].host, config->members[i].host) == 0;
    if (same && !c->node_list.is_unsaved) return OK;
    config->member_count = count;
    for (u32 i = 0; i < count; i++) config->members[i] = members[i];
    peers_set(c->peers, members, count);
    lives_retain(peers_lives(c->peers), members, count);
    err e = identity_write_members(c->env, members, count);
    c->node_list.is_unsaved = e != OK;
    return e;
}

err node_list_carry_out(struct cluster *c, const struct core *map)
{
    struct node_member members[NODE_MEMBERS_MAX];
    u32 count, kept = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count && kept < NODE_MEMBERS_MAX; i++) {
        const struct core_node *n = nodes[i];
        struct node_member *m = &members[kept];
        *m = (struct node_member){.id = n->id};
        if (!address_parse(core_str(&n->peer), m->host, &m->peer_port)) continue;
        if (n->state != CORE_REMOVED || gateways_need_node(c->parts, n->id))
            kept++;
        else if (c->self->identity.timeline.number)
            peers_dial_removed(c->peers, m);
    }
    identity_use_named(&c->self->config, members, kept);
    return set_members(c, members, kept);
}

/* The rack that this node was started with, where the map has another: a founder knows the racks of
 * nobody else, and a machine may have moved. Not given: as before. Returns when to look again. */
static nanos tell_rack(struct cluster *c, const struct core_node *me)
{
    str rack = str_of(c->self->config.rack);
    struct core_command cmd = {
        .op = CORE_NODE_UPDATE, .node = me->id, .mask = CORE_UPDATE_RACK, .node_count = 1};

    if (!rack.len || str_equal(core_str(&me->rack), rack) || MUTANT(founders_without_racks))
        return NANOS_NEVER;
    if (c->now >= c->node_list.rack_told_at + TELL_AGAIN) {
        c->node_list.rack_told_at = c->now;
        cmd.nodes[0].incarnation = me->incarnation;
        cmd.nodes[0].rack = rack;
        changes_propose(c, &cmd);
    }
    return c->now + TELL_AGAIN;
}

nanos node_list_watch_own_row(struct cluster *c, const struct core *map)
{
    const struct core_node *me = core_node(map, c->self->config.self);
    u32 level = core_cluster(map)->version;
    bool is_removed = me && me->state == CORE_REMOVED && !gateways_need_node(c->parts, me->id);

    if (is_removed && !MUTANT(removed_node_goes_on))
        self_fail(c->self, REMEDY_NODE_REMOVED, OK);
    else if (level < QUORATE_LEVEL_MIN || level > node_level_max(&c->self->config))
        self_fail(c->self, REMEDY_LEVEL_UNSUPPORTED, OK);
    return me && !is_removed ? tell_rack(c, me) : NANOS_NEVER;
}
