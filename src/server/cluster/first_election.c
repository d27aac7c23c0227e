/* A new partition elects its first leader without a timeout: one chosen founder campaigns at once. */
#include "model/core/topics.h"
#include "replica/part/new_group.h"
#include "server/cluster/cluster_internal.h"

/* The placer puts the preferred leader first. It spreads leaders over all topics, but otherwise only
 * within a keyspace, so small keyspaces take turns here. */
static replica_id first_candidate(const struct core *map, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    bool takes_turns = !core_is_topic(k) && !k->texts[CORE_LEADERS].len &&
                       k->part_count < p->member_count;

    return p->members[takes_turns ? k->id % p->member_count : 0].replica;
}

void first_election_begin(struct cluster *c, const struct replica_row *row)
{
    const struct core *map = map_newest(c->map);
    const struct core_part *p = core_part(map, row->part);
    struct partition *h = parts_find(c->parts, row->part);

    if (!p || p->leader_term || !h || !h->part || !core_part_traits(map, p)->has_leader) return;
    part_boot_new_group(h->part, c->started_at, row->replica == first_candidate(map, p));
    part_set_first_term(h->part, core_keyspace(map, p->keyspace)->first_term);
}
