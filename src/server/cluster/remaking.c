/* A replica of registers that has lost what it promised (its disk, a part of its log, or a directory copied back from earlier) takes part in nothing, and
 * nobody can refill it. Its node asks the core to have it made anew: a move to another number, on the same node. The members that are left agree
 * on all keys again meanwhile, as in any move, so the new one needs nothing of the old.
 *
 * A Raft replica that stands before the merge of a partition which this node has lost asks its leader for a snapshot. */
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/cluster/cluster_internal.h"
#include "server/gateway/gateway.h"

#define LOOK_EVERY NANOS_SEC

static replica_id replica_on(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && p->members[i].role == CORE_VOTER)
            return p->members[i].replica;
    return 0;
}

static void look_at(struct cluster *c, const struct core *map, struct partition *h)
{
    const struct core_part *p = core_part(map, h->id);
    node_id self = c->self->config.self;

    if (!p || p->op.kind != CORE_OP_NONE || !h->gateway || !gateway_needs_rebuild(h->gateway))
        return;
    if (p->member_count == 1) return; /* no replica has the keys, so the move would never end */
    replica_id lost = replica_on(p, self);
    if (!lost || !changes_has_room(c) || changes_is_busy(c, h->id)) return;
    env_log(c->env, LOG_WARN,
            "partition %llu: replica %u has lost acknowledged data and is being rebuilt",
            (unsigned long long)h->id, lost);
    struct core_command cmd = {.op = CORE_PART_BEGIN,
                               .kind = CORE_OP_MOVE,
                               .part = h->id,
                               .epoch = p->epoch,
                               .node = self,
                               .replica = lost,
                               .other = CORE_HAS_LOST};
    changes_propose(c, &cmd);
}

bool cluster_rebuild_replica(struct cluster *c, const struct core_part *p, u32 replica)
{
    struct core_command cmd = {.op = CORE_PART_BEGIN,
                               .kind = CORE_OP_REMOVE,
                               .part = p->id,
                               .epoch = p->epoch,
                               .replica = replica,
                               .other = CORE_TO_REBUILD};

    if (!changes_has_room(c) || changes_is_busy(c, p->id)) return false;
    changes_propose(c, &cmd);
    return true;
}

static bool others_are_a_majority(const struct cluster *c, const struct core_part *p)
{
    u32 voters = 0, reached = 0;

    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        if (m->role != CORE_VOTER) continue;
        voters++;
        reached += m->node != c->self->config.self && peers_is_connected(c->peers, m->node);
    }
    return reached > voters / 2;
}

/* The map says that the merge has ended, so no node has the right any more. */
static bool has_lost_right(const struct core *map, const struct part *part)
{
    u64 right = part_lost_right(part);

    return right && right < core_cluster(map)->next_part && !core_part(map, right);
}

/* The replica does not count until its snapshot is here, so it waits while the group needs it for a
 * quorum. */
static void resync_if_stuck(struct cluster *c, const struct core *map, struct partition *h)
{
    const char *why = !h->part                       ? NULL
                      : has_lost_right(map, h->part) ? "this node lost the partition that it merged"
                      : part_cannot_replay(h->part)
                          ? "its log would overwrite rows of another partition"
                          : NULL;
    const struct core_part *p = why ? core_part(map, h->id) : NULL;

    if (!p || !others_are_a_majority(c, p)) return;
    if (!part_is_damaged(h->part))
        env_log(c->env, LOG_WARN, "partition %llu needs a snapshot: %s", (unsigned long long)h->id,
                why);
    part_ask_for_snapshot(h->part);
    parts_touch(c->parts, h);
}

static bool is_observer(const struct cluster *c, const struct core *map, const struct partition *h)
{
    const struct core_part *p = core_part(map, h->id);

    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == c->self->config.self) return p->members[i].role == CORE_OBSERVER;
    return false;
}

void remaking_turn(struct cluster *c)
{
    const struct core *map = map_newest(c->map);

    if (!map || !core_cluster(map) || c->now < c->remake_at) return;
    c->remake_at = c->now + LOOK_EVERY;
    /* What a doubtful log promises is not to be relied on, either. */
    if (wal_is_doubtful(c->host->wal)) return;
    bool is_paused = core_cluster(map)->settings[CORE_PAUSED];
    for (u32 i = 0; i < c->replicas->count; i++) {
        struct partition *h = parts_find(c->parts, c->replicas->rows[i].part);
        if (!h) continue;
        if (!is_paused || is_observer(c, map, h)) resync_if_stuck(c, map, h);
        if (!is_paused) look_at(c, map, h);
    }
}
