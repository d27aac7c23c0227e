/* A disk without space, as the whole node sees it. The others are told, so that they lead in its place; it takes part again
 * by itself when there is space. */
#include "server/node/space.h"

#include "replica/part/space.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/node/segment_metrics.h"

/* Partitions write only what finds room in the log that there is. */
static void tell_parts(struct node *n, bool full)
{
    if (full == n->space.log_full) return;
    n->space.log_full = full;
    for (u32 i = 0; i < parts_count(n->host.parts); i++)
        if (parts_at(n->host.parts, i)->part) part_on_disk_full(parts_at(n->host.parts, i)->part, full);
    parts_touch_all(n->host.parts);
}

static void tell_others(struct node *n, bool full)
{
    n->space.was_full = full;
    n->next_status_at = 0; /* they hear of it before its groups have other leaders */
    self_event(&n->self, full ? LOG_ERROR : LOG_INFO,
               full
                   ? "disk full: other nodes take over leadership from node %u until there is space"
                   : "disk has space again: node %u resumes normal operation",
               n->self.config.self);
}

/* ---- the disks of a group ---- */

struct peer_views {
    struct peer_view at[NODE_MEMBERS_MAX];
    u32 count;
};

static void list_full_nodes(struct self *self, const struct peer_views *peers)
{
    bool refuses_chunks = self_refuses_chunks(self);
    u32 count = 0;

    if (self_is_full(self)) self->full_nodes.ids[count++] = self->config.self;
    for (const struct peer_view *p = peers->at; p < peers->at + peers->count; p++) {
        if (p->alive && p->status.marks & STATUS_DISK_FULL) self->full_nodes.ids[count++] = p->id;
        refuses_chunks |= p->alive && p->status.marks & STATUS_REFUSES_CHUNKS;
    }
    self->full_nodes.count = count;
    if (!self->full_nodes.since) self->full_nodes.since = self->now;
    if (!count && !refuses_chunks) self->full_nodes.since = 0;
}

static bool is_alive(const struct node *n, const struct peer_views *peers, node_id id)
{
    for (u32 i = 0; i < peers->count; i++)
        if (peers->at[i].id == id) return peers->at[i].alive;
    return id == n->self.config.self;
}

/* The others have deleted much of what this replica still has, and a snapshot of the rest would fit. */
static bool gains_by_catching_up(const struct node *n, const struct partition *h)
{
    const struct usage_report *leader = usage_of_partition(&n->space.usage, h->id);

    return n->self.is_low && leader && leader->bytes + MIB < part_bytes(h->part) / 4 * 3 &&
           leader->bytes < n->space.reclaimer.headroom.present_bytes;
}

/* The map's replica is never spared: the node learns from it what to delete. */
static struct part_space space_of(const struct node *n, const struct peer_views *peers, struct partition *h)
{
    const struct raft_config *c = raft_config(part_raft(h->part));
    u32 quorum = raft_config_count(c, RAFT_VOTER) / 2 + 1, alive = 0, full = 0;
    bool is_exhausted = n->space.reclaimer.headroom.is_exhausted;

    for (const struct raft_member *m = c->members; m < c->members + c->count; m++) {
        if (!(m->roles & RAFT_VOTER)) continue;
        alive += is_alive(n, peers, m->node);
        full += self_knows_full(&n->self, m->node);
    }
    bool has_quorum = alive - full >= quorum;
    return (struct part_space){.has_quota = h->has_quota,
.is_over_quota = h->is_over_quota,
.has_full_voter = full > 0,
.lacks_quorum = alive >= quorum && !has_quorum,
                               .is_exhausted = is_exhausted,
                               .is_spared = is_exhausted && has_quorum && h->id != PART_CORE && !gains_by_catching_up(n, h)};
}

static void judge_groups(struct node *n)
{
    struct peer_views peers;
    bool had_full_nodes = n->self.full_nodes.count;

    peers.count = peers_view(n->peers, peers.at, NODE_MEMBERS_MAX);
    list_full_nodes(&n->self, &peers);
    bool has_news = usage_update(n);
    if (LIKELY(!has_news && !had_full_nodes && !n->self.full_nodes.count)) return;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (!h->part) continue;
        if (gains_by_catching_up(n, h)) reclaimer_lend(&n->space.reclaimer);
        if (part_set_space(h->part, space_of(n, &peers, h))) parts_touch(n->host.parts, h);
    }
    stale_replicas_turn(n, peers.at, peers.count);
}

/* ---- the turn ---- */

void space_begin(struct node *n) { reclaimer_init(&n->space.reclaimer, &n->host); }

void space_turn(struct node *n)
{
    const struct wal_stats *log = wal_stats(n->host.wal);

    tell_parts(n, log->full);
    if (log->full || log->held) self_note_full(&n->self);
    if (reclaimer_turn(&n->space.reclaimer)) judge_groups(n);
    if (self_is_full(&n->self) != n->space.was_full) tell_others(n, self_is_full(&n->self));
}

static void put_node(struct buf *out, node_id id, bool full)
{
    buf_printf(out, "quorate_node_disk_full{node=\"%u\"} %u\n", id, full);
}

void space_metrics(const struct node *n, struct buf *out)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(n->peers, peers, NODE_MEMBERS_MAX);

    buf_append_text(out, "# HELP quorate_node_disk_full 1 for each node that reports a full disk.\n"
                         "# TYPE quorate_node_disk_full gauge\n");
    put_node(out, n->self.config.self, self_is_full(&n->self));
    for (u32 i = 0; i < count; i++) put_node(out, peers[i].id, peers[i].alive && peers[i].status.marks & STATUS_DISK_FULL);
    usage_metrics(n, out);
    segment_metrics(parts_segment_pool(n->host.parts), out);
}
