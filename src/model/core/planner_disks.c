/* What the planner knows of disks: where a replica fits, and which members must leave a disk. */
#include "model/core/planner_internal.h"

#include "base/search.h"

/* A missing copy is worse than a large disk above CORE_DISK_FULL_PERCENT. */
#define CRAMPED_FREE_BYTES ((u64)8 * 1024 * MIB)

static bool goes_to_chunk_disk(const struct seen_node *n, const struct seen_part *s)
{
    return s->part->is_chunk_group && n->fact && n->fact->chunk_disk_bytes;
}

static u64 bytes_of(const struct seen_part *s) { return s->fact ? s->fact->bytes : 0; }

bool planner_has_room(const struct seen_node *n, const struct seen_part *s)
{
    const struct core_node_fact *f = n->fact;

    if (!f || (n->refuses_chunks && s->part->is_chunk_group)) return false;
    bool is_separate = goes_to_chunk_disk(n, s);
    u64 size = is_separate ? f->chunk_disk_bytes : f->disk_bytes;
    u64 used = is_separate ? f->chunk_disk_used : f->disk_used;
    used += n->arriving[is_separate] + bytes_of(s);
    return !size || used <= size / 100 * CORE_DISK_FULL_PERCENT ||
           (s->is_cramped && used + CRAMPED_FREE_BYTES <= size);
}

void planner_reserve_room(struct seen_node *n, const struct seen_part *s)
{
    n->arriving[goes_to_chunk_disk(n, s)] += bytes_of(s);
}

const struct core_displaced *planner_displaced(const struct planner *p, const struct seen_part *s,
                                               const struct core_member *m)
{
    if (!s->part->is_chunk_group || MUTANT(failed_chunk_disk_not_replaced)) return NULL;
    const struct core_node_fact *f = planner_node(p, m->node)->fact;
    u32 count = f ? f->displaced_count : 0, at;

    LOWER_BOUND(at, count, f->displaced[at].part < s->part->id);
    for (; at < count && f->displaced[at].part == s->part->id; at++)
        if (f->displaced[at].replica == m->replica) return &f->displaced[at];
    return NULL;
}

/* A displaced member may go to another disk of its own node. */
bool planner_is_spare(const struct planner *p, const struct seen_part *s, u32 out,
                      const struct seen_node *n)
{
    if (!planner_takes_voter(s, n)) return false;
    if (!core_part_lives_on(p->core, s->part, n->node->id)) return true;
    const struct core_member *m = core_part_member(s->part, out);
    return m && m->node == n->node->id && planner_displaced(p, s, m);
}
