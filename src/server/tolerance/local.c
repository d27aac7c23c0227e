/* See local.h. */
#include "server/tolerance/local.h"

#include "replica/part/status.h"
#include "server/gateway/gateway.h"
#include "server/node/degraded_scan.h"
#include "server/node/engines.h"
#include "server/node/node_state.h"
#include "server/node/resync.h"
#include "server/objects/resync.h"
#include "server/stored/stored.h"
#include "server/tolerance/inventory.h"

_Static_assert(NODE_MEMBERS_MAX <= INVENTORY_PEERS_MAX, "an inventory lists all peers");

static const struct core_member *member_on(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && p->members[i].role != CORE_LEARNER) return &p->members[i];
    return NULL;
}

static u16 bit_of(const struct core_part *p, node_id node)
{
    const struct core_member *m = member_on(p, node);

    return m ? (u16)BIT(m - p->members) : 0;
}

/* By every row of the table of stored data that has its copies in this group. */
static u8 verified_state(const struct node *n, const struct core *map, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    struct stored_copy copy;

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        if (!stored_has_members(kind) || stored_holder(kind, map, k) != k) continue;
        if (!stored_measure(kind, n, p, &copy) || !copy.is_intact) return COPY_UNVERIFIED;
    }
    return COPY_INTACT;
}

static void add_followers(const struct node *n, const struct partition *h,
                          const struct core_part *p, struct copy_report *copy)
{
    copy->flags |= COPY_LEADS;
    for (u32 i = 0; i < p->member_count; i++)
        if (follower_is_behind(n, h, p->members[i].replica, p->members[i].node))
            copy->behind |= (u16)BIT(i);
}

static void add_leaderless_peers(const struct partition *h, const struct core_part *p, node_id self,
                                 struct copy_report *copy)
{
    struct gateway_lag lags[CORE_MEMBERS_MAX];
    u32 count = h->gateway ? gateway_lags(h->gateway, lags, ARRAY_LEN(lags)) : 0;

    copy->unconfirmed = (u16)~bit_of(p, self);
    for (u32 i = 0; i < count; i++) {
        if (!lags[i].is_in_sync) copy->behind |= bit_of(p, lags[i].node);
        if (lags[i].has_all) copy->unconfirmed &= (u16)~bit_of(p, lags[i].node);
    }
}

static bool is_lost(const struct node *n, u32 index)
{
    struct node_group g;

    return (node_group(n, index, &g) && g.recovering) ||
           resync_is_needed(n, parts_at(n->host.parts, index));
}

static void add_replica(const struct node *n, const struct core *map, u32 index, struct buf *out)
{
    const struct partition *h = parts_at(n->host.parts, index);
    const struct core_part *p = core_part(map, h->id);
    const struct replica_row *row = replicas_find(&n->host.replicas, h->id);
    const struct core_member *own = p ? member_on(p, n->self.config.self) : NULL;
    struct copy_report copy = {.group = h->id, .state = COPY_HINTS, .spare = COPY_SPARE_ANY};
    struct node_group g;

    if (!p || p->is_chunk_group) return;
    if (!node_group(n, index, &g)) {
        if (!own || !is_lost(n, index)) return;
        copy.replica = own->replica;
        copy.state = COPY_LOST;
    } else if (!row || !replica_stands_in(row->replica)) {
        if (!own) return;
        copy.replica = row ? row->replica : own->replica;
        copy.state = is_lost(n, index) ? COPY_LOST : verified_state(n, map, p);
        copy.flags = self_is_full(&n->self) || part_is_full(h->part) ? COPY_FULL : 0;
        if (!core_part_traits(map, p)->has_leader)
            add_leaderless_peers(h, p, own->node, &copy);
        else if (g.has_lease)
            add_followers(n, h, p, &copy);
    }
    inventory_add(&copy, out);
}

static void add_weak_writes(const struct node *n, const struct core *map, u32 index,
                            struct buf *out)
{
    const struct partition *h = parts_at(n->host.parts, index);
    const struct core_part *p = core_part(map, h->id);
    const struct replica_row *row = replicas_find(&n->host.replicas, h->id);
    struct copy_report copy = {.group = h->id, .state = COPY_WEAK_WRITE, .spare = COPY_SPARE_ANY};

    if (!p || !core_part_traits(map, p)->merges_writes) return;
    if (engines_has_recent_weak_write(h->gateway, n->self.now - peers_last_departure(n->peers)))
        inventory_add(&copy, out);
    copy.state = COPY_HANDOFF;
    if (row && !row->deleting && !core_replica_node(p, row->replica)) inventory_add(&copy, out);
}

static void add_fragments(const struct node *n, const struct core *map, const struct core_part *p,
                          struct buf *out)
{
    const struct core_member *own = member_on(p, n->self.config.self);

    if (!own) return;
    struct fragments_state s = objects_fragments_state(n->objects, p, own);
    struct copy_report copy = {.group = p->id,
                               .replica = own->replica,
                               .state = s.is_lost ? COPY_LOST : verified_state(n, map, p),
                               .flags = s.is_full ? COPY_FULL : 0,
                               .spare = (u8)u64_min(s.spare, COPY_SPARE_ANY)};
    for (u32 i = 0; i < p->member_count; i++)
        if (!(s.confirmed & BIT(p->members[i].position))) copy.unconfirmed |= (u16)BIT(i);
    inventory_add(&copy, out);
}

void tolerance_put_inventory(const struct node *n, struct buf *out)
{
    const struct core *map = n->cluster ? map_newest(node_map(n)) : NULL;
    u32 count;

    if (!map || !core_cluster(map) || n->stop_asked_at) return;
    struct inventory head = {.epoch = core_cluster(map)->epoch};
    head.peer_count = peers_connected(n->peers, QUORATE_LEVEL_MIN, head.peers);
    inventory_begin(&head, out);
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        add_replica(n, map, i, out);
        add_weak_writes(n, map, i, out);
    }
    const struct core_part *const *parts = core_parts(map, &count);
    for (u32 i = 0; i < count; i++)
        if (parts[i]->is_chunk_group) add_fragments(n, map, parts[i], out);
}

bool tolerance_has_lost_copy(const struct node *n)
{
    const struct core *map = n->cluster ? map_newest(node_map(n)) : NULL;
    u32 count;

    if (!map || !core_cluster(map)) return false;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct core_part *p = core_part(map, parts_at(n->host.parts, i)->id);
        if (p && !p->is_chunk_group && member_on(p, n->self.config.self) && is_lost(n, i))
            return true;
    }
    const struct core_part *const *parts = core_parts(map, &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_member *own = member_on(parts[i], n->self.config.self);
        if (own && parts[i]->is_chunk_group &&
            objects_fragments_state(n->objects, parts[i], own).is_lost)
            return true;
    }
    return false;
}
