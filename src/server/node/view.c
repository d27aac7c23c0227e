/* What others may see of a node. */
#include "replica/part/status.h"
#include "server/gateway/live_leader.h"
#include "server/node/node_state.h"

const char *node_failure(const struct node *n)
{
    return n->self.failure.is_set ? n->self.failure.text : NULL;
}
bool node_begins_again(const struct node *n)
{
    return n->self.begins_again;
}
bool node_wants_space(const struct node *n)
{
    return n->self.failure.is_set && (n->self.failure.by == ERR_NO_SPACE || n->self.failure.by == ERR_START_AGAIN);
}
bool node_is_joining(const struct node *n)
{
    return n->joiner != NULL;
}
bool node_is_stopping(const struct node *n)
{
    return n->stop_asked_at != 0;
}

bool node_stopped(const struct node *n)
{
    return n->stopped;
}
struct part *node_part(const struct node *n)
{
    return partition_replica(n->main);
}
struct wal *node_wal(const struct node *n)
{
    return n->host.wal;
}

bool node_knows_map(const struct node *n)
{
    return !n->cluster || !n->self.identity.has_joined || map_epoch(&n->map);
}
struct parts *node_parts(const struct node *n)
{
    return n->host.parts;
}
struct map *node_map(const struct node *n)
{
    return n->map.self ? (struct map *)&n->map : NULL;
}
struct self *node_self(const struct node *n)
{
    return (struct self *)&n->self;
}
struct duties *node_duties(const struct node *n) { return n->duties; }
struct gossip *node_gossip(const struct node *n) { return n->gossip; }

struct support *node_support(const struct node *n)
{
    return n->host.support;
}
struct cluster *node_cluster(const struct node *n)
{
    return n->cluster;
}
u64 node_time_us(const struct node *n)
{
    bool exact;
    u64 us = walltime_us(n->host.walltime, 0, &exact);
    return us ? us : env_wall_us(n->self.env);
}
bool node_knows_time(const struct node *n)
{
    bool exact;
    return walltime_us(n->host.walltime, 0, &exact) && exact;
}
struct peers *node_peers(const struct node *n)
{
    return n->peers;
}
struct latencies *node_latencies(const struct node *n)
{
    return (struct latencies *)&n->latencies;
}
struct objects *node_objects(const struct node *n) { return n->objects; }

struct admission *node_admission(const struct node *n)
{
    return (struct admission *)&n->admission;
}
struct audit *node_audit(const struct node *n) { return n->audit; }

struct txns *node_txns(const struct node *n) { return n->txns; }

struct access *node_access(const struct node *n)
{
    return n->access;
}
struct sample *node_sample(const struct node *n)
{
    return (struct sample *)&n->sample;
}

struct traces *node_traces(const struct node *n)
{
    return (struct traces *)&n->traces;
}

size_t node_memory_used(const struct node *n)
{
    return parts_memory(n->host.parts);
}

/* This node's own row. */
static void view_self(const struct node *n, struct node_peer_view *m)
{
    struct part *p = n->main->part;

    m->alive = true;
    m->pid = n->self.config.pid;
    m->boot = n->self.identity.boot;
    m->redis_port = n->self.config.redis_port;
    m->health = HEALTH_OK;
    if (!p) return; /* no replica of the default keyspace */
    m->role = (u32)raft_role(part_raft(p));
    m->term = raft_term(part_raft(p));
    m->commit = raft_commit(part_raft(p));
    m->applied = part_applied(p);
    m->health = part_is_damaged(p) ? HEALTH_IMPAIRED : HEALTH_OK;
}

static void view_peer(const struct node *n, const struct peer_view *p, struct node_peer_view *m)
{
    struct raft_peer_status told;
    struct part *mine = n->main->part;
    bool heard = mine && raft_peer_status(part_raft(mine), m->id, &told) && told.heard_at;

    if (heard && p->alive) m->health = told.impaired ? HEALTH_IMPAIRED : HEALTH_OK;
    m->alive = p->alive;
    m->role = p->status.role;
    m->pid = p->status.pid;
    m->term = p->status.term;
    m->commit = p->status.commit;
    m->applied = p->status.applied;
    m->boot = p->boot;
    m->redis_port = p->status.redis_port;
    m->other_value_max = p->other_value_max;
}

node_id node_live_leader(const struct node *n, const struct partition *h)
{
    const struct core *map = map_newest(node_map(n));
    const struct core_part *p = map ? core_part(map, h->id) : NULL;

    if (!p || !core_part_traits(map, p)->has_leader) return partition_leader(h);
    return live_leader(n->peers, n->self.config.self, p, h);
}

void node_view(const struct node *n, struct node_view *out)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(n->peers, peers, NODE_MEMBERS_MAX);

    parts_hold(n->host.parts, n->main);
    struct part *p = n->main->part;
    *out = (struct node_view){.self = n->self.config.self,
                              .leader = node_live_leader(n, n->main),
                              .boot = n->self.identity.boot,
                              .started_at = n->started_at};
    mem_copy(out->cluster_id, n->self.config.cluster_id, 16);
    bool here = p && out->leader == n->self.config.self;
    out->unready_reason = n->cluster ? cluster_unready_reason(n->cluster) : NULL;
    out->serving = !out->unready_reason && out->leader &&
                   (here ? raft_lease_holds(part_raft(p), env_mono(n->self.env))
                         : peers_is_connected(n->peers, out->leader));
    for (u32 i = 0; i < n->self.config.member_count; i++) {
        struct node_peer_view *m = &out->members[out->member_count++];
        *m = (struct node_peer_view){.id = n->self.config.members[i].id};
        if (m->id == n->self.config.self) view_self(n, m);
        for (u32 j = 0; j < count; j++)
            if (peers[j].id == m->id) view_peer(n, &peers[j], m);
    }
}

bool node_is_forming(const struct node *n)
{
    return n->cluster && cluster_is_forming(n->cluster);
}
