/* See in_sync.h. */
#include "frontend/kafka/records/in_sync.h"

#include "frontend/kafka/brokers.h"
#include "replica/part/status.h"

static struct part *led_replica(struct kafka_frontend *f, u64 part)
{
    const struct partition *h = parts_find(node_parts(f->node), part);

    return h && h->part && raft_is_leader(part_raft(h->part)) ? h->part : NULL;
}

bool kafka_has_in_sync(struct kafka_frontend *f, u64 part, u32 needed)
{
    const struct core *map = kafka_map(f);
    const struct core_part *p = map ? core_part(map, part) : NULL;
    u32 count = 0;

    if (!p || !led_replica(f, part)) return false;
    for (u32 i = 0; i < p->member_count; i++)
        count += kafka_is_in_sync(f, p, f->self->config.self, &p->members[i]);
    return count >= needed;
}

u64 kafka_applied_index(struct kafka_frontend *f, u64 part)
{
    return part_applied(led_replica(f, part));
}

u32 kafka_count_copies(struct kafka_frontend *f, u64 part, u64 index)
{
    const struct core_part *p = core_part(kafka_map(f), part);
    const struct raft *raft = part_raft(led_replica(f, part));
    struct raft_peer_status peer;
    u32 copies = 1; /* the leader has applied the entry */

    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        copies += m->role == CORE_VOTER && m->node != f->self->config.self &&
                  raft_peer_status(raft, m->replica, &peer) && peer.match >= index;
    }
    return copies;
}
