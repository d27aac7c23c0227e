/* See fence.h. */
#include "server/cluster/fence.h"

#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "model/core/topics.h"
#include "server/cluster/cluster_internal.h"
#include "server/cluster/saved_map.h"
#include "server/gateway/hidden.h"

static bool is_stale(const struct cluster *c, node_id node, u64 epoch)
{
    return node != c->self->config.self && (i32)(peers_map_epoch(c->peers, node) - (u32)epoch) < 0;
}

static bool is_stale_after_restart(struct cluster *c, node_id node, u64 epoch)
{
    if (node == c->self->config.self) return saved_map_lacks_fence(c);
    return is_stale(c, node, epoch) || peers_marks(c->peers, node) & STATUS_FENCE_UNSAVED;
}

static bool may_serve_clients(const struct frame *f, str body)
{
    if (f->type == FRAME_RAFT)
        return body.len && (body.at[0] == RAFT_VOTE || body.at[0] == RAFT_APPEND);
    return f->type == FRAME_FORWARD || f->type == FRAME_READ_INDEX || f->type == FRAME_ENGINE;
}

bool fence_refuses(const struct cluster *c, const struct partition *h, node_id from,
                   const struct frame *f, str body)
{
    if (!c || !h || !h->gateway || !may_serve_clients(f, body)) return false;
    u64 epoch = gateway_hidden_epoch(h->gateway);
    return UNLIKELY(epoch) && is_stale(c, from, epoch);
}

bool fence_is_needed(const struct cluster *c, const struct core_command *cmd)
{
    const struct core_cluster *cluster = core_cluster(map_newest(c->map));
    struct core_topic_change change;

    if (cmd->op == CORE_HIDDEN)
        return cmd->kind == CORE_HIDDEN_SWITCH || cmd->kind == CORE_HIDDEN_UNDROP ||
               (cmd->kind == CORE_HIDDEN_RESTORE_STATE && cmd->other == CORE_RESTORE_GUARDED);
    if (!cluster || cluster->settings[CORE_DROP] != CORE_DROP_KEEP) return false;
    if (cmd->op == CORE_TOPIC)
        return !core_topic_change_decode(cmd->key, &change) && change.action == CORE_TOPIC_DELETE;
    return cmd->op == CORE_KS_DROP || (cmd->op == CORE_BUCKET && cmd->kind == CORE_BUCKET_DROP);
}

/* A stale leader needs no other replica for a read until its lease ends, which is before a successor
 * is elected. A learner may be a voter already. */
static bool is_fenced(struct cluster *c, const struct core_part *p, u64 epoch)
{
    const struct partition *h = parts_way(c->parts, p->id);
    u32 voters = 0, stale = 0;
    node_id leader = 0;

    /* No survivor of a forced recovery had the partition. */
    if (c->self->identity.timeline.number && p->member_count == 1 &&
        core_member_is_given_up(map_newest(c->map), p->members))
        return true;
    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        voters += m->role == CORE_VOTER;
        stale += m->role != CORE_OBSERVER && is_stale_after_restart(c, m->node, epoch);
        if (m->replica == p->leader) leader = m->node;
    }
    if (!stale) return true;
    if (2 * stale > voters || !h || !h->gateway) return false;
    if (!gateway_has_leader(h->gateway)) return true;
    if (h->part) leader = partition_leader(h);
    return leader && !is_stale_after_restart(c, leader, epoch);
}

bool fence_is_confirmed(struct cluster *c, u64 epoch)
{
    u32 count;

    if (map_epoch(c->map) < epoch) return false;
    const struct core_keyspace *const *all = core_keyspaces(map_newest(c->map), &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        if (!core_is_fenced(k) || k->changed < epoch) continue;
        for (u32 p = 0; p < k->part_count; p++)
            if (!is_fenced(c, k->parts[p], k->changed)) return false;
    }
    return true;
}
