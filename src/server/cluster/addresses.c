/* Where this node is found: it knows that best, and says so to the others for as long as the map
 * has something else. The core's leader sees to its own row itself (membership.c). */
#include "server/cluster/cluster_internal.h"
#include "server/self/address.h"
#include "server/self/long_hosts.h"

#define TELL_AGAIN NANOS_SEC
#define WARN_AGAIN (10 * NANOS_SEC)

bool addresses_match(const struct core_node *n, str peer, const struct listeners *listeners)
{
    return str_equal(core_str(&n->peer), peer) && listeners_equal(&n->listeners, listeners);
}

bool addresses_fit_level(const struct cluster *c, str peer, const struct listeners *listeners)
{
    return core_cluster(map_newest(c->map))->version >= addresses_level_min(peer, listeners);
}

void addresses_turn(struct cluster *c)
{
    const struct node_config *config = &c->self->config;
    const struct core_node *row = core_node(map_newest(c->map), config->self);
    struct node_member me = {.id = config->self};
    struct frame f = {.type = FRAME_DOORS};
    struct doors d;

    if (c->now < c->membership.tell_doors_at) return;
    if (!row || row->state == CORE_REMOVED) return;
    if (!address_parse(core_str(&row->peer), me.host, &me.peer_port)) return;
    identity_use_named(config, &me, 1);
    doors_of(config, &me, &d);
    struct join_request r = {
        .version_min = QUORATE_LEVEL_MIN,
        .version_max = node_level_max(config),
        .peer = str_of(d.peer),
        .listeners = doors_listeners(&d, core_cluster(map_newest(c->map))->version),
        .rack = core_str(&row->rack)};
    if (addresses_match(row, r.peer, &r.listeners) || MUTANT(doors_not_told)) return;
    if (!addresses_fit_level(c, r.peer, &r.listeners)) {
        env_log(c->env, LOG_WARN,
                "the cluster keeps this node's former addresses: " LONG_HOST_TEXT);
        c->membership.tell_doors_at = c->now + WARN_AGAIN;
        return;
    }
    if (map_leads_core(c->map)) return; /* the leader sees to its own row */
    mem_copy(r.incarnation, c->self->identity.incarnation, 16);
    c->membership.tell_doors_at = c->now + TELL_AGAIN;
    for (u32 i = 0; i < config->member_count;
         i++) { /* whoever leads the core; others may know that better */
        node_id to = config->members[i].id;
        struct buf *out = to != config->self && peers_level(c->peers, to) >= 2
                              ? peers_begin(c->peers, to, &f, true)
                              : NULL;
        if (!out) continue;
        join_request_encode(&r, out);
        peers_end(c->peers);
    }
}

void addresses_take(struct cluster *c, node_id from, str body)
{
    const struct core_node *n = core_node(map_newest(c->map), from);
    struct core_command cmd = {
        .op = CORE_NODE_UPDATE, .node = from, .mask = CORE_UPDATE_ADDRESSES, .node_count = 1};
    struct join_request r;

    if (join_request_decode(body, &r) || !n || n->state == CORE_REMOVED || !map_leads_core(c->map))
        return;
    if (!mem_equal(r.incarnation, n->incarnation.bytes, 16) ||
        addresses_match(n, r.peer, &r.listeners))
        return;
    if (!changes_has_room(c)) return;
    cmd.nodes[0] = (struct core_node_spec){
        .incarnation = n->incarnation, .peer = r.peer, .listeners = r.listeners};
    env_log(c->env, LOG_INFO, "node %u has new addresses peer=%.*s redis=%.*s admin=%.*s", from,
            STR_ARG(r.peer), STR_ARG(listeners_find(&r.listeners, LISTENER_REDIS, 0)),
            STR_ARG(listeners_find(&r.listeners, LISTENER_ADMIN, 0)));
    changes_propose(c, &cmd);
}
