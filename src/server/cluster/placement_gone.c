/* Replicas and partitions that are gone from the map: what of them is deleted here, and when. */
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/cluster/cluster_internal.h"

#define ANSWERS_WAIT (2 * NANOS_SEC)
#define ANSWERS_LOOK (100 * NANOS_MS)
#define GONE_WAITS   (15 * NANOS_SEC)

/* The map is gone through again then, although it is the same. */
void placement_look_again(struct cluster *c, nanos at)
{
    c->placement.look_again_at = u64_min(c->placement.look_again_at, at);
}

/* Rows from before there was a map name none, nor do those that splits make of them. */
u32 placement_keyspace_of(const struct replica_row *row)
{
    bool is_founding = !row->keyspace && row->machine != REPLICA_CORE;
    return is_founding && !MUTANT(founders_without_keyspace) ? CORE_KEYSPACE_DEFAULT
                                                             : row->keyspace;
}

void placement_retire(struct cluster *c, struct partition *h)
{
    struct replica_row *row = replicas_find(c->replicas, h->id);

    if (h->retiring) return;
    if (row && !row->deleting) {
        row->deleting = !MUTANT(deletion_not_noted);
        c->replicas->dirty = true;
    }
    h->is_noted_to_retire = c->placement.has_noted_to_retire = true;
}

/* The catalog names a deletion before it begins. One write serves all: a drop may have thousands. */
void placement_retire_noted(struct cluster *c)
{
    if (!c->placement.has_noted_to_retire) return;
    c->placement.has_noted_to_retire = false;
    bool is_saved = placement_save_catalog(c); /* if not, a later pass notes them again */
    for (u32 i = 0; i < parts_count(c->parts); i++) {
        struct partition *h = parts_at(c->parts, i);
        if (!h->is_noted_to_retire) continue;
        h->is_noted_to_retire = false;
        if (!is_saved) continue;
        const struct replica_row *row = replicas_find(c->replicas, h->id);
        env_log(c->env, LOG_INFO, "partition %llu: replica %u is no longer a member and is deleted",
                (unsigned long long)h->id, row ? row->replica : 0);
        if (h->id == PART_CORE) map_keep(c->map);
        parts_retire(c->parts, h);
    }
}

void placement_forget_erased(struct cluster *c)
{
    u32 count = parts_take_erased(c->parts) ? parts_count(c->parts) : 0; /* mostly none */

    for (u32 i = 0; i < count; i++) {
        struct partition *h = parts_at(c->parts, i);
        if (!h->erased) continue;
        h->erased = false;
        replicas_remove(c->replicas, h->id);
        c->placement.map = NULL; /* it may be wanted here again: look anew */
    }
    placement_save_catalog(c);
}

/* ---- partitions that are gone ---- */

/* The lowest id of an upper half of a split that is under way; UINT64_MAX: there is none. */
static u64 first_child_of_split(const struct core *map)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);
    u64 first = UINT64_MAX;

    for (u32 i = 0; i < count; i++)
        if (parts[i]->op.kind == CORE_OP_SPLIT) first = u64_min(first, parts[i]->op.other);
    return first;
}

/* The upper half of a split has its number before it is in the map. */
static bool is_child_of_split(const struct core *map, u64 id)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        if (parts[i]->op.kind == CORE_OP_SPLIT && parts[i]->op.other == id) return true;
    return false;
}

static bool any_waits_for_right(const struct cluster *c)
{
    for (u32 i = 0; i < parts_count(c->parts); i++) {
        const struct partition *h = parts_at(c->parts, i);
        /* A right without its FREEZE is of no use, and may be in the way of the left's snapshot. */
        if (h->part && part_waits_for_right(h->part) && !part_lost_right(h->part)) return true;
    }
    return false;
}

/* A partition is gone and its keyspace is not: its left neighbour has taken it in, or will on this
 * node, and then says so. Its rows are not to be deleted. A blank one was let go of, and the
 * catalog had not heard of that when the node stopped. But the left may be here no more, or have
 * come by a snapshot: after some time nobody wants it. */
static bool was_merged_away(struct cluster *c, const struct core *map, struct partition *h)
{
    const struct replica_row *row = replicas_find(c->replicas, h->id);

    if (!row || !core_keyspace(map, placement_keyspace_of(row))) return false;
    if (part_is_blank(h->part)) {
        h->was_merged = true;
        parts_touch(c->parts, h);
        return true;
    }
    if (!h->gone_at || any_waits_for_right(c)) h->gone_at = c->now;
    placement_look_again(c, c->now + GONE_WAITS);
    return c->now < h->gone_at + GONE_WAITS;
}

/* Requests are on their way to it: most are refused for certain, and go where the map says by
 * now. */
static bool awaits_answers(struct cluster *c, struct partition *h)
{
    if (!h->gateway || gateway_is_idle(h->gateway)) return false;
    if (!h->gone_at) h->gone_at = c->now;
    placement_look_again(c, c->now + ANSWERS_LOOK);
    return c->now < h->gone_at + ANSWERS_WAIT;
}

/* Its rows prove what others said. So the cluster may hide a ledger, and its operator alone deletes it: cluster_forget_replica. */
static bool is_kept(struct cluster *c, struct partition *h)
{
    const struct replica_row *row = replicas_find(c->replicas, h->id);

    if (row && row->is_quarantined && !row->deleting) return true;
    if (!row || !replica_traits(row->machine)->self_governed || row->deleting) return false;
    if (!h->gone_at)
        self_event(
            c->self, LOG_WARN,
            "the keyspace of ledger partition %lu was dropped: its rows stay on this node until "
            "quorate ledger forget %lu",
            h->id, h->id);
    if (!h->gone_at) h->gone_at = c->now;
    return true;
}

err cluster_forget_replica(struct cluster *c, u64 part)
{
    const struct replica_row *row = replicas_find(c->replicas, part);
    struct partition *h = parts_find(c->parts, part);

    if (!h || !h->part || !row ||
        !(row->is_quarantined || replica_traits(row->machine)->self_governed))
        return ERR_NOT_FOUND;
    /* After a start the map may be older than the ledger, and lack it for that reason. */
    const struct core *map = map_newest(c->map);
    bool is_known = core_cluster(map) && core_has_given_part_id(core_cluster(map), part);
    if ((!is_known && !MUTANT(ledger_forgotten_by_old_map)) || core_part(map, part))
        return ERR_STALE;
    placement_retire(c, h);
    placement_retire_noted(c);
    return OK;
}

void placement_forget_gone(struct cluster *c, const struct core *map)
{
    u64 first_child = first_child_of_split(map);

    for (u32 i = 0; i < parts_count(c->parts); i++) {
        struct partition *h = parts_at(c->parts, i);
        if (!core_has_given_part_id(core_cluster(map), h->id) || core_part(map, h->id)) continue;
        if (h->id >= first_child && is_child_of_split(map, h->id)) continue;
        if (h->part && (is_kept(c, h) || was_merged_away(c, map, h))) {
            continue;
        } else if (h->part) {
            placement_retire(c, h);
        } else if (!h->store && !replicas_find(c->replicas, h->id) && !awaits_answers(c, h)) {
            parts_forget(c->parts, h);
            i--;
        }
    }
}
