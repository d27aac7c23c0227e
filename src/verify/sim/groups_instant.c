/* See groups_instant.h. */
#include "verify/sim/groups_instant.h"

#include "base/hash.h"
#include "model/core/core.h"
#include "replica/part/offline.h"
#include "replica/part/preempt.h"
#include "replica/part/status.h"
#include "verify/sim/churn.h"
#include "verify/sim/groups_internal.h"

static bool is_between_entries(struct part *p)
{
    const struct machine *m = part_machine(p);
    struct machine_work work;

    return !part_is_suspended(p) &&
           !(m->ops->long_entries && m->ops->long_entries->works(m, &work));
}

static void note_digest(struct group *g, struct part *p)
{
    if (g->count <= g->inherited || part_applied(p) != g->count || g->is_frozen) return;
    u64 *digest = &g->entries[g->count - 1].digest;
    if (!*digest && is_between_entries(p) && !part_is_damaged(p) && part_digest(p, digest))
        *digest = 0;
}

void groups_note_instant(struct world *w, struct buf *out)
{
    for (u32 i = 0; i < w->groups->count; i++) {
        struct group *g = w->groups->items[i];
        struct group_instant at = {g->part, g->count, g->count, .loss_term = g->loss_term};
        if (g->part == PART_CORE) continue;
        if (g->count > g->inherited) at.applied_term = g->entries[g->count - 1].term;
        for (u32 k = 0; k < g->seat_count; k++) {
            const struct seat *s = g->seats[k];
            if (!s->on || s->part != groups_part(seat_host(s), g->part)) continue;
            at.logged = u64_max(at.logged, raft_last(seat_raft(s)).index);
            note_digest(g, s->part);
        }
        g->digests_until = u64_max(g->digests_until, at.logged);
        buf_append(out, &at, sizeof at);
    }
}

/* NULL: no replica has applied the index yet, or an accepted loss may have taken the entry. */
static const struct logged *source_of(const struct group *g, struct log_pos at)
{
    if (!g || at.index <= g->inherited || at.index > g->count) return NULL;
    return at.term < g->loss_term && at.index > g->lost_behind ? NULL : &g->entries[at.index - 1];
}

void groups_check_archived(struct world *w, const struct wal_tail_frame *f)
{
    const struct logged *source = source_of(groups_known(w->groups, f->part),
                                            (struct log_pos){f->term, f->index});

    if (source &&
        (source->term != f->term || source->entry_hash != hash64(f->data.at, f->data.len)))
        world_violation(w,
                        "archive: entry %lu of partition %lu, of term %u, is not the committed "
                        "one of term %lu",
                        f->index, f->part, f->term, source->term);
}

/* Zero if the group did not exist. */
static struct group_instant find_instant(str instant, u64 part)
{
    struct group_instant at = {0};

    for (size_t i = 0; i < instant.len && at.part != part; i += sizeof at)
        mem_copy(&at, instant.at + i, sizeof at);
    return at.part == part ? at : (struct group_instant){0};
}

u64 groups_loss_between(const struct world *w, u32 keyspace, str earlier, str later)
{
    const struct core *map = churn_map(w);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;

    for (u32 i = 0; k && i < k->part_count; i++) {
        struct group_instant from = find_instant(earlier, k->parts[i]->id);
        struct group_instant to = find_instant(later, k->parts[i]->id);
        if (from.applied && from.loss_term < to.loss_term && to.applied_term >= to.loss_term)
            return to.part;
    }
    return 0;
}

void groups_check_position(struct world *w, str instant, u64 part, u64 index)
{
    struct group_instant at = find_instant(instant, part);

    if (index < at.applied || index > at.logged)
        world_violation(w,
                        "archive: a point ends partition %lu at %lu, but during its hold %lu was "
                        "applied and %lu logged",
                        part, index, at.applied, at.logged);
}

bool groups_check_state(struct world *w, struct part *replica)
{
    const struct logged *source = source_of(groups_known(w->groups, part_id(replica)),
                                            part_offline_position(replica));
    u64 digest;

    if (!source || !source->digest || !is_between_entries(replica)) return false;
    if (part_digest(replica, &digest) || digest != source->digest)
        world_violation(w, "archive: the replay of partition %lu has another state at index %lu",
                        part_id(replica), part_applied(replica));
    return true;
}
