/* See stale_replicas.h. */
#include "server/node/stale_replicas.h"

#include "replica/part/status.h"
#include "server/node/node_state.h"

#define REPORT_TIME NANOS_SEC        /* until leaders report their sizes to a newly full node */
#define STEP_TIME   (5 * NANOS_SEC)  /* for the planner to move a replica, or a deletion to show */
#define FORGET_TIME (30 * NANOS_SEC) /* between two failed snapshots the disk may not be full */
#define VOTERS_MIN  3

struct survey {
    const struct core *map;
    const struct peer_view *peers;
    u32 peer_count;
    node_id self;

    i64 gain;        /* bytes that become free if all replicas catch up */
    bool is_leaving; /* some replica is already leaving this node */
    const struct core_part *best;
    u32 best_replica;
    i64 best_gain;
};

static bool is_healthy(const struct survey *s, const struct core_member *m)
{
    for (const struct peer_view *p = s->peers; p < s->peers + s->peer_count; p++)
        if (p->id == m->node)
            return p->alive && !(p->status.marks & (STATUS_DISK_FULL | STATUS_DAMAGED)) &&
                   !core_member_is_lost(s->map, m);
    return false;
}

/* This node's replica, if all other voters are healthy and the group can do without; otherwise 0. */
static u32 dispensable_replica(const struct survey *s, const struct core_part *p)
{
    u32 own = 0, voters = 0;

    if (p->id == PART_CORE || p->op.kind != CORE_OP_NONE) return 0;
    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        voters += m->role == CORE_VOTER;
        if (m->node == s->self)
            own = m->replica;
        else if (m->role == CORE_VOTER && !is_healthy(s, m))
            return 0;
    }
    return voters >= VOTERS_MIN ? own : 0;
}

/* The store may have compressed the rows. */
static i64 gain_of(const struct part *replica, u64 leader_bytes)
{
    u64 bytes = part_bytes(replica);

    if (leader_bytes >= bytes) return -(i64)(leader_bytes - bytes);
    return (i64)((double)part_disk_bytes(replica) * (double)(bytes - leader_bytes) / (double)bytes);
}

static void add_replica(struct survey *s, const struct node *n, const struct partition *h)
{
    const struct core_part *p = core_part(s->map, h->id);
    const struct usage_report *leader = usage_of_partition(&n->space.usage, h->id);

    if (!p || !h->part || !leader || !core_part_traits(s->map, p)->has_leader) return;
    i64 gain = gain_of(h->part, leader->bytes);
    u32 replica = dispensable_replica(s, p);
    s->gain += gain;
    s->is_leaving |= h->retiring || (p->op.out && core_replica_node(p, p->op.out) == s->self);
    if (!replica || gain <= s->best_gain) return;
    s->best = p;
    s->best_replica = replica;
    s->best_gain = gain;
}

void stale_replicas_turn(struct node *n, const struct peer_view *peers, u32 peer_count)
{
    const struct reclaimer *r = &n->space.reclaimer;
    struct stale_replicas *stale = &n->space.stale;
    nanos now = n->self.now;

    if (!n->space.usage.count || !r->headroom.is_low || now < r->low_since + REPORT_TIME) return;
    struct survey s = {.map = map_newest(&n->map),
                       .peers = peers,
                       .peer_count = peer_count,
                       .self = n->self.config.self};
    if (!s.map || !core_cluster(s.map) || core_cluster(s.map)->settings[CORE_PAUSED]) return;
    for (u32 i = 0; i < parts_count(n->host.parts); i++)
        add_replica(&s, n, parts_at(n->host.parts, i));
    if (!s.best || (i64)r->headroom.present_bytes + s.gain < (i64)r->headroom.roomy_bytes) return;

    if (!stale->first_seen || now > stale->last_seen + FORGET_TIME) stale->first_seen = now;
    stale->last_seen = now;
    if (s.is_leaving) stale->next_at = now + STEP_TIME;
    nanos delay = core_cluster(s.map)->settings[CORE_REPLACE_AFTER_S] * NANOS_SEC + STEP_TIME;
    if (now < u64_max(stale->first_seen + delay, stale->next_at)) return;
    if (!cluster_rebuild_replica(n->cluster, s.best, s.best_replica)) return;
    stale->next_at = now + STEP_TIME;
    self_event(&n->self, LOG_WARN,
               "node %u has no space to catch up with partition %llu: its stale replica is "
               "removed, and then rebuilt",
               s.self, (unsigned long long)s.best->id);
}
