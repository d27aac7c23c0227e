#include "server/node/degraded_scan.h"

#include "model/core/topics.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/peers/degraded.h"

/* The age of the oldest entry that a replica lacks. The gap prevents flapping. */
enum { OUT_OF_SYNC_MS = 2000, IN_SYNC_AGAIN_MS = 500 };
enum { PARTS_PER_PAUSE_MS = 100 };

bool follower_is_behind(const struct node *n, const struct partition *h, u32 replica, node_id node)
{
    const struct raft *r = part_raft(h->part);
    struct raft_peer_status s;

    if (!raft_peer_status(r, replica, &s) || MUTANT(lagging_replica_in_sync)) return false;
    bool was_listed = degraded_is_reported(n->peers, n->self.config.self, h->id, node);
    bool is_before_tail = s.next <= raft_first(r).index;
    u64 lag_ms = node_replica_lag_ms(h->part, s.match, n->self.now);
    return s.impaired || is_before_tail ||
           lag_ms > (was_listed ? IN_SYNC_AGAIN_MS : OUT_OF_SYNC_MS);
}

static void add_lagging(struct node *n, struct partition *h, struct buf *rows)
{
    parts_hold(n->host.parts, h);
    const struct raft_config *config = raft_config(part_raft(h->part));

    for (const struct raft_member *m = config->members; m < config->members + config->count; m++)
        if (follower_is_behind(n, h, m->id, m->node)) degraded_add(rows, h->id, m->node);
}

void degraded_scan_turn(struct node *n)
{
    node_id self = n->self.config.self;
    struct buf rows = {0};
    u32 count = n->host.replicas.count;

    if (!n->cluster || n->self.now < n->next_degraded_scan) return;
    n->next_degraded_scan = n->self.now + DEGRADED_SEND_EVERY;
    const struct core *map = map_newest(&n->map);
    for (u32 i = 0; i < count; i++) {
        const struct core_part *p = core_part(map, n->host.replicas.rows[i].part);
        struct partition *h = p ? parts_way(n->host.parts, p->id) : NULL;
        if (!h || !partition_replica(h)) continue;
        node_id leader = partition_leader(h);
        if (leader == self) {
            /* Only Kafka's protocol has in-sync replicas. */
            const struct core_keyspace *k = core_keyspace(map, p->keyspace);
            if (core_is_topic(k) || k == core_coordinator(map)) add_lagging(n, h, &rows);
        } else if (!leader && core_part_leader_node(p) == self) {
            degraded_add(&rows, h->id, DEGRADED_NO_LEADER);
            /* Clients wait for the end of the election, but the scans must not crowd it out. */
            nanos pause = count / PARTS_PER_PAUSE_MS * NANOS_MS;
            n->next_degraded_scan = n->self.now + u64_min(pause, DEGRADED_SEND_EVERY);
        }
    }
    degraded_publish(n->peers, &rows);
}
