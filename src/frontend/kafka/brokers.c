/* See brokers.h. */
#include "frontend/kafka/brokers.h"

#include "model/core/topics.h"
#include "server/gateway/live_leader.h"
#include "server/peers/degraded.h"
#include "server/peers/gossip.h"
#include "server/peers/peers.h"
#include "server/self/address.h"

#define SILENT_AFTER (2 * NANOS_SEC)

static node_id self_id(const struct kafka_frontend *f) { return f->self->config.self; }

/* A node that has announced its stop takes no clients, although its peers may still hear it. */
static bool is_alive(struct kafka_frontend *f, const struct peer_view *peer)
{
    struct gossip_view view = {0};

    if (node_gossip(f->node)) gossip_view(node_gossip(f->node), peer->id, &view);
    return view.state == SWIM_ALIVE || (peer->alive && view.state != SWIM_LEFT);
}

static struct kafka_peer peer_of(struct kafka_frontend *f, node_id node)
{
    if (node == self_id(f)) return (struct kafka_peer){node, .is_heard = true, .is_alive = true};
    if (f->living.seen_at != f->self->now) {
        struct peer_view peers[NODE_MEMBERS_MAX];
        f->living.seen_at = f->self->now;
        f->living.count = peers_view(node_peers(f->node), peers, NODE_MEMBERS_MAX);
        for (u32 i = 0; i < f->living.count; i++)
            f->living.peers[i] = (struct kafka_peer){.id = peers[i].id,
                                                     .is_heard = peers[i].alive,
                                                     .is_alive = is_alive(f, &peers[i]),
                                                     .is_silent = !peers[i].alive &&
                                                                  peers[i].silent >= SILENT_AFTER};
    }
    for (u32 i = 0; i < f->living.count; i++)
        if (f->living.peers[i].id == node) return f->living.peers[i];
    return (struct kafka_peer){.id = node};
}

bool kafka_node_is_alive(struct kafka_frontend *f, node_id node)
{
    return peer_of(f, node).is_alive;
}

bool kafka_node_is_down(struct kafka_frontend *f, node_id node)
{
    struct kafka_peer peer = peer_of(f, node);

    return peer.is_silent && !peer.is_alive;
}

bool kafka_is_cut_off(struct kafka_frontend *f)
{
    const struct core_part *metadata = core_part(kafka_map(f), CORE_GROUP);
    u32 voters = 0, silent = 0;

    for (u32 i = 0; metadata && i < metadata->member_count; i++) {
        if (metadata->members[i].role != CORE_VOTER) continue;
        voters++;
        silent += peer_of(f, metadata->members[i].node).is_silent;
    }
    return silent && voters - silent <= voters / 2;
}

/* ---- brokers ---- */

static str address_in(const struct listeners *all, const struct kafka_listener *l)
{
    return listeners_find(all, l->id ? LISTENER_KAFKA_NAMED : LISTENER_KAFKA, l->id);
}

/* This node knows its own address before the map does, and also below format level 3, where the map
 * cannot hold it. So clients reach this node at least, and learn why they can create no topic. */
str kafka_advertised_address(struct kafka_frontend *f, struct kafka_listener *l,
                             const struct core_node *node)
{
    if (!node || node->state == CORE_REMOVED) return (str){0};
    str registered = address_in(&node->listeners, l);
    if (registered.len || node->id != self_id(f)) return registered;
    if (!l->address[0]) {
        struct node_member me = {.id = node->id};
        struct doors doors;
        if (!address_parse(core_str(&node->peer), me.host, &me.peer_port)) return (str){0};
        doors_of(&f->self->config, &me, &doors);
        struct listeners own = doors_listeners(&doors, UINT32_MAX);
        str address = address_in(&own, l);
        mem_copy(l->address, address.at, address.len);
    }
    return str_of(l->address);
}

/* Every broker has the listener of --kafka. */
static bool is_broker(struct kafka_frontend *f, const struct core_node *node)
{
    return kafka_advertised_address(f, &f->listeners[0], node).len > 0;
}

static str address_for_client(struct kafka_call *call, node_id node)
{
    struct kafka_frontend *f = call->frontend;

    return kafka_advertised_address(f, call->conn ? call->conn->listener : &f->listeners[0],
                                    core_node(kafka_map(f), node));
}

static bool is_living_broker(struct kafka_frontend *f, const struct core_node *node)
{
    return is_broker(f, node) && kafka_node_is_alive(f, node->id);
}

bool kafka_find_broker(struct kafka_call *call, node_id node, struct kafka_broker *out)
{
    const struct core_node *n = core_node(kafka_map(call->frontend), node);
    char host[NODE_HOST_MAX];
    u16 port;

    if (!address_parse(address_for_client(call, node), host, &port)) return false;
    *out = (struct kafka_broker){
        .id = (i32)node,
        .port = port,
        .host = kafka_copy_str(&call->arena, str_of(host)),
        .rack = n->rack.len ? kafka_copy_str(&call->arena, core_str(&n->rack)) : (str){0}};
    return true;
}

u32 kafka_living_brokers(struct kafka_call *call, struct kafka_broker **out)
{
    u32 count, living = 0;
    bool is_cut_off = kafka_is_cut_off(call->frontend);
    const struct core_node *const *nodes = core_nodes(kafka_map(call->frontend), &count);

    *out = kafka_alloc(call, count, sizeof **out);
    for (u32 i = 0; i < count; i++)
        if (is_cut_off || kafka_node_is_alive(call->frontend, nodes[i]->id))
            living += kafka_find_broker(call, nodes[i]->id, &(*out)[living]);
    return living;
}

i32 kafka_controller_id(struct kafka_call *call)
{
    static const struct core_command change = {.op = CORE_TOPIC};
    struct kafka_frontend *f = call->frontend;
    const struct core *map = kafka_map(f);
    const struct core_part *metadata = core_part(map, CORE_GROUP);

    if (core_may_propose(map, self_id(f), &change)) return (i32)self_id(f);
    for (u32 i = 0; metadata && i < metadata->member_count; i++)
        if (address_for_client(call, metadata->members[i].node).len &&
            kafka_node_is_alive(f, metadata->members[i].node))
            return (i32)metadata->members[i].node;
    return (i32)self_id(f); /* its refusals name a node to ask */
}

str kafka_cluster_id(struct kafka_call *call)
{
    char *text = kafka_alloc(call, CORE_TOPIC_ID_TEXT_BYTES, 1);

    core_topic_id_print(core_cluster(kafka_map(call->frontend))->uuid.bytes, text);
    return str_of(text);
}

/* ---- partitions ---- */

/* NULL: the node has no replica, or has had its disk replaced. */
static const struct core_member *intact_member(struct kafka_frontend *f, const struct core_part *p,
                                               node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && !core_member_is_lost(kafka_map(f), &p->members[i]))
            return &p->members[i];
    return NULL;
}

/* A replica that knows no leader contradicts the map only if this node hears the map's leader. */
static node_id leader_node(struct kafka_frontend *f, const struct core_part *p,
                           const struct partition *local, u64 term)
{
    node_id mapped = core_part_leader_node(p);

    if (term && term >= p->leader_term) {
        node_id leader = partition_leader(local);
        if (leader || term > p->leader_term || peer_of(f, mapped).is_heard) return leader;
    }
    if (degraded_is_reported(node_peers(f->node), mapped, p->id, DEGRADED_NO_LEADER)) return 0;
    return intact_member(f, p, mapped) ? mapped : 0;
}

struct kafka_leader kafka_leader_of(struct kafka_frontend *f, const struct core_part *p)
{
    const struct partition *local = parts_way(node_parts(f->node), p->id);
    u64 term = local ? partition_term(local) : 0;

    return (struct kafka_leader){.node = leader_node(f, p, local, term),
                                 .epoch = (i32)u64_min(u64_max(term, p->leader_term), INT32_MAX)};
}

node_id kafka_broker_of(struct kafka_frontend *f, const struct core_part *p)
{
    const struct core *map = kafka_map(f);
    node_id leader = kafka_leader_of(f, p).node;
    u32 count;

    if (!leader || !kafka_node_is_alive(f, leader)) return 0;
    if (is_broker(f, core_node(map, leader))) return leader;
    const struct core_node *const *nodes = core_nodes(map, &count);
    for (u32 i = 0; i < count; i++)
        if (is_living_broker(f, nodes[i])) return nodes[i]->id;
    return 0;
}

bool kafka_is_in_sync(struct kafka_frontend *f, const struct core_part *p, node_id leader,
                      const struct core_member *m)
{
    return kafka_node_is_alive(f, m->node) &&
           member_is_in_sync(node_peers(f->node), kafka_map(f), p, leader, m);
}

bool kafka_is_electing(struct kafka_frontend *f, const struct core_part *p)
{
    u32 voters = 0, live = 0;

    if (kafka_broker_of(f, p)) return false;
    for (u32 i = 0; i < p->member_count; i++) {
        voters += p->members[i].role == CORE_VOTER;
        live += kafka_is_in_sync(f, p, 0, &p->members[i]);
    }
    return live > voters / 2;
}

u32 kafka_replica_nodes(struct kafka_frontend *f, const struct core_part *p, node_id leader,
                        u32 out[CORE_MEMBERS_MAX])
{
    u32 count = core_topic_replica_nodes(p, out);

    if (p->assigned_count || core_cluster(kafka_map(f))->settings[CORE_PAUSED]) return count;
    for (u32 i = 1; i < count; i++) {
        if (out[i] != leader) continue;
        out[i] = out[0];
        out[0] = leader;
    }
    return count;
}

struct kafka_placement kafka_placement_of(struct kafka_call *call, const struct core_part *p)
{
    struct kafka_frontend *f = call->frontend;
    node_id broker = kafka_broker_of(f, p);
    struct kafka_leader leader = kafka_leader_of(f, p);
    u32 nodes[CORE_MEMBERS_MAX];
    size_t count = kafka_replica_nodes(f, p, leader.node, nodes);
    i32 *lists = kafka_alloc(call, 3 * count, sizeof *lists);
    struct kafka_placement out = {.error = broker ? KAFKA_NONE : KAFKA_LEADER_NOT_AVAILABLE,
                                  .leader_id = broker ? (i32)broker : -1,
                                  .leader_epoch = leader.epoch,
                                  .replicas = lists,
                                  .in_sync = lists + count,
                                  .offline = lists + 2 * count};

    if (broker && !address_for_client(call, broker).len) {
        out.error = KAFKA_LISTENER_NOT_FOUND;
        out.leader_id = -1;
    }
    for (size_t i = 0; i < count; i++) {
        const struct core_member *m = intact_member(f, p, nodes[i]);
        out.replicas[out.replica_count++] = (i32)nodes[i];
        if (!kafka_node_is_alive(f, nodes[i]))
            out.offline[out.offline_count++] = (i32)nodes[i];
        else if (m && kafka_is_in_sync(f, p, leader.node, m))
            out.in_sync[out.in_sync_count++] = (i32)nodes[i];
    }
    return out;
}
