/* Chooses the replicas from which a keyspace continues.
 *
 * Survivors may be on different sides of a split or a merge. So the replicas' spans count, and not the
 * map's: each key continues from the newest replica that has the key. */
#include "base/search.h"
#include "model/core/buckets.h"
#include "model/core/regions.h"
#include "model/core/topics.h"
#include "server/host/host.h"
#include "server/recovery/plan.h"

#include <stdlib.h>

struct candidates {
    const struct reported_replica *const *at;
    u32 count;
};

static u32 first_replica_from(const struct recovery_plan *plan, u32 keyspace, u64 part)
{
    u32 at;

    LOWER_BOUND(at, plan->replica_count,
                plan->replicas[at]->keyspace < keyspace ||
                    (plan->replicas[at]->keyspace == keyspace && plan->replicas[at]->part < part));
    return at;
}

/* The replicas of the partitions from `first` up to `last`. */
static struct candidates candidates_of(const struct recovery_plan *plan, u32 keyspace, u64 first,
                                       u64 last)
{
    u32 from = first_replica_from(plan, keyspace, first);
    u32 count = first_replica_from(plan, keyspace, last + 1) - from;

    return (struct candidates){count ? plan->replicas + from : NULL, count};
}

/* ---- Rows of the new map ---- */

static struct planned_part *add_part(struct recovery_plan *plan, const struct core_part *old)
{
    plan->parts = mem_grow(plan->parts, plan->part_count, &plan->part_cap, sizeof *plan->parts);
    struct planned_part *p = &plan->parts[plan->part_count++];

    *p = (struct planned_part){.row = *old};
    p->row.epoch = p->row.changed = plan->cluster.epoch;
    p->row.next_replica = plan->fresh_replica + 1;
    p->row.op = (struct core_op){0};
    p->row.leader = p->row.member_count = 0;
    /* A restore takes its leader epochs from the map, perhaps before a leader has reported. */
    if (core_is_topic(core_keyspace(plan->old_map, old->keyspace))) p->row.leader_term = plan->term;
    if (!plan_report_of(plan, old->prefer_node)) p->row.prefer_node = 0;
    for (u32 i = 0; i < old->assigned_count; i++)
        if (!plan_report_of(plan, old->assigned[i])) p->row.assigned_count = 0;
    return p;
}

static void add_member(struct planned_part *p, const struct recovery_report *node, u32 replica)
{
    p->row.members[p->row.member_count++] = (struct core_member){.replica = replica,
                                                                 .node = node->node,
                                                                 .incarnation = node->incarnation,
                                                                 .role = CORE_VOTER};
}

static void keep_voters(struct planned_part *p, const struct core_part *old)
{
    p->row.member_count = 0;
    for (u32 i = 0; i < old->member_count; i++)
        if (old->members[i].role == CORE_VOTER)
            p->row.members[p->row.member_count++] = old->members[i];
}

static const struct recovery_report *find_allowed_node(const struct recovery_plan *plan,
                                                       u32 keyspace)
{
    for (u32 i = 0; i < plan->report_count; i++) {
        const struct core_node *n = core_node(plan->old_map, plan->reports[i].node);
        if (n && core_may_hold_voter(core_keyspace(plan->old_map, keyspace), n))
            return &plan->reports[i];
    }
    return NULL;
}

/* An unavailable partition has one member, on a disk that does not exist. */
static void plan_lost(struct recovery_plan *plan, struct planned_part *p,
                      const struct core_part *old)
{
    const struct recovery_report *node = find_allowed_node(plan, old->keyspace);
    struct recovery_report nowhere = {.node = old->members[0].node, .incarnation = {{1}}};

    for (u32 i = 0; i < old->member_count; i++)
        if (!plan_report_of(plan, old->members[i].node)) nowhere.node = old->members[i].node;
    p->state = node && plan->options & RECOVERY_EMPTY_LOST ? PLANNED_EMPTY : PLANNED_UNAVAILABLE;
    add_member(p, p->state == PLANNED_EMPTY ? node : &nowhere, plan->fresh_replica);
}

/* ---- Raft groups ---- */

static bool share_timeline(const struct reported_replica *a, const struct reported_replica *b)
{
    return timeline_equal(a->report->timeline, b->report->timeline);
}

/* Splits and merges pass the clock on, so the clock orders the partitions that have had one key.
 * The terms of separate recoveries are unrelated, so there the longer log wins. */
static bool is_newer(const struct reported_replica *a, const struct reported_replica *b)
{
    if (!b) return true;
    if (a->report->timeline.number != b->report->timeline.number)
        return a->report->timeline.number > b->report->timeline.number;
    if (a->part != b->part) return a->hlc != b->hlc ? a->hlc > b->hlc : a->part > b->part;
    if (share_timeline(a, b) && a->position.term != b->position.term)
        return a->position.term > b->position.term;
    return a->position.index > b->position.index;
}

struct choice { /* the newest of each kind */
    const struct reported_replica *intact, *damaged;
    bool has_diverged; /* the replicas are of several timelines */
};

static void consider(struct choice *c, const struct reported_replica *r)
{
    const struct reported_replica **best = r->is_damaged ? &c->damaged : &c->intact;
    const struct reported_replica *earlier = c->intact ? c->intact : c->damaged;

    if (r->is_quarantined) return;
    c->has_diverged |= earlier && !share_timeline(earlier, r);
    if (is_newer(r, *best)) *best = r;
}

static const struct reported_replica *newest_of(struct choice c)
{
    return c.damaged && is_newer(c.damaged, c.intact) ? c.damaged : c.intact;
}

static const struct reported_replica *source_of(const struct recovery_plan *plan, struct choice c)
{
    return c.intact && !(plan->options & RECOVERY_USE_DAMAGED) ? c.intact : newest_of(c);
}

static struct planned_part *add_group(struct recovery_plan *plan, const struct core_part *old,
                                      struct choice c)
{
    struct planned_part *p = add_part(plan, old);

    p->source = source_of(plan, c);
    p->has_diverged = c.has_diverged;
    if (p->source != newest_of(c)) p->rejected = c.damaged;
    if (p->source)
        add_member(p, p->source->report, p->source->replica);
    else
        plan_lost(plan, p, old);
    return p;
}

static void plan_group(struct recovery_plan *plan, const struct core_part *old)
{
    struct candidates all = candidates_of(plan, old->keyspace, old->id, old->id);
    struct choice c = {0};

    for (u32 i = 0; i < all.count; i++) consider(&c, all.at[i]);
    add_group(plan, old, c);
}

/* ---- Raft groups that split and merge ---- */

struct bound { /* a slot or a key; slot SLOTS: the end of the keyspace */
    u32 slot;
    str key;
};

static int compare_bounds(const void *a, const void *b)
{
    const struct bound *x = a, *y = b;

    return x->slot != y->slot ? (int)x->slot - (int)y->slot : str_compare(x->key, y->key);
}

static bool is_below(struct bound a, struct bound b) { return compare_bounds(&a, &b) < 0; }

static struct bound start_of(const struct span *s)
{
    return s->by_key ? (struct bound){0, s->from} : (struct bound){s->slot_first, STR("")};
}

static struct bound end_of(const struct span *s)
{
    return s->by_key ? (struct bound){s->to.len ? 0 : SLOTS, s->to}
                     : (struct bound){s->slot_last + 1U, STR("")};
}

static struct bound start_of_row(const struct core_part *p)
{
    return start_of(&(struct span){p->is_range, p->slot_first, .from = p->from});
}

/* A newer partition may have inherited store keyspaces that this source has yet to allocate. */
static u32 first_free_store_id(struct candidates all, u64 part)
{
    u32 first, count, end = 0;

    host_place_of(part, &first, &count);
    for (u32 i = 0; i < all.count; i++) {
        for (struct reader in = reader_of(all.at[i]->store_ids); reader_left(&in);) {
            u32 id = reader_u32(&in);
            if (id - first < count) end = (u32)u64_max(end, id + 1);
        }
    }
    return end;
}

/* A partition keeps its start for life, so only the piece at that start keeps the id. */
static void begin_piece(struct recovery_plan *plan, const struct core_part *old, struct choice c,
                        struct bound from)
{
    struct planned_part *p = add_group(plan, old, c);
    struct bound start = p->source ? start_of(&p->source->span) : start_of_row(old);

    if (p->source) p->row.id = p->source->part;
    if (is_below(start, from)) p->row.id = plan->cluster.next_part++;
    p->row.slot_first = (u16)from.slot;
    p->row.from = from.key;
    if (p->row.id < CORE_PART_IDS_END)
        p->store_id_min = first_free_store_id(
            candidates_of(plan, old->keyspace, 0, CORE_PART_IDS_END), p->row.id);
}

/* No replica and no partition of the old map begins or ends inside the interval. */
static void plan_interval(struct recovery_plan *plan, const struct core_keyspace *k,
                          struct candidates all, struct bound from, struct bound to)
{
    const struct core_part *old = k->parts[0]->is_range
                                      ? core_lookup_key(plan->old_map, k->id, from.key)
                                      : core_lookup_slot(plan->old_map, k->id, (u16)from.slot);
    struct choice c = {0};

    for (u32 i = 0; i < all.count; i++) {
        const struct span *s = &all.at[i]->span;
        if (s->by_key == old->is_range && !is_below(from, start_of(s)) && is_below(from, end_of(s)))
            consider(&c, all.at[i]);
    }
    const struct reported_replica *source = source_of(plan, c);
    bool continues = (from.slot || from.key.len) &&
                     plan->parts[plan->part_count - 1].source == source &&
                     (source || is_below(start_of_row(old), from));
    if (!continues) begin_piece(plan, old, c, from);
    plan->parts[plan->part_count - 1].has_diverged |= c.has_diverged;
    plan->parts[plan->part_count - 1].row.slot_last = (u16)(to.slot - 1);
    plan->parts[plan->part_count - 1].row.to = to.key;
}

static void plan_spans(struct recovery_plan *plan, const struct core_keyspace *k)
{
    struct candidates all = candidates_of(plan, k->id, 0, CORE_PART_IDS_END);
    struct bound *bounds = mem_zalloc_array(1 + k->part_count + 2 * (size_t)all.count,
                                            sizeof *bounds);
    u32 count = 0;

    bounds[count++] = (struct bound){SLOTS, STR("")};
    for (u32 i = 0; i < k->part_count; i++) bounds[count++] = start_of_row(k->parts[i]);
    for (u32 i = 0; i < all.count; i++) {
        if (all.at[i]->span.by_key != k->parts[0]->is_range) continue;
        bounds[count++] = start_of(&all.at[i]->span);
        bounds[count++] = end_of(&all.at[i]->span);
    }
    qsort(bounds, count, sizeof *bounds, compare_bounds);
    for (u32 i = 1; i < count; i++)
        if (is_below(bounds[i - 1], bounds[i]))
            plan_interval(plan, k, all, bounds[i - 1], bounds[i]);
    mem_free(bounds);
}

/* ---- Partitions without a leader ---- */

static int compare_members(const void *a, const void *b)
{
    const struct core_member *x = a, *y = b;

    return (x->replica > y->replica) - (x->replica < y->replica);
}

/* Any replica may have the only copy of a write, so all continue, and repair each other. */
static void plan_leaderless(struct recovery_plan *plan, const struct core_part *old)
{
    struct candidates all = candidates_of(plan, old->keyspace, old->id, old->id);
    struct planned_part *p = add_part(plan, old);
    const struct reported_replica *newest = NULL;
    u32 intact = 0;

    for (u32 i = 0; i < all.count; i++)
        if (is_newer(all.at[i], newest)) newest = all.at[i];
    for (u32 i = 0; i < all.count && p->row.member_count < CORE_VOTERS_MAX; i++) {
        /* A survivor that skipped `apply` is still a member. */
        bool is_member = timeline_succeeds(newest->report->timeline, all.at[i]->report->timeline) &&
                         core_replica_node(old, all.at[i]->replica) == all.at[i]->report->node;
        if (!is_member && !share_timeline(all.at[i], newest)) {
            p->has_diverged = true;
            continue;
        }
        add_member(p, all.at[i]->report, all.at[i]->replica);
        intact += !all.at[i]->is_damaged;
    }
    qsort(p->row.members, p->row.member_count, sizeof *p->row.members, compare_members);
    p->accepts_damage = intact < p->row.member_count && intact <= p->row.member_count / 2;
    if (!p->row.member_count) plan_lost(plan, p, old);
}

/* Adds the survivor's voter of the group in `map`, unless the node or the position has a member. */
static void add_chunk_member(struct planned_part *p, const struct core *map,
                             const struct recovery_report *node)
{
    const struct core_part *group = map ? core_part(map, p->row.id) : NULL;

    for (u32 i = 0; group && group->keyspace == p->row.keyspace && i < group->member_count; i++) {
        const struct core_member *m = &group->members[i];
        bool is_wanted = m->role == CORE_VOTER && m->node == node->node &&
                         p->row.member_count < ARRAY_LEN(p->row.members) &&
                         mem_equal(&node->incarnation, &m->incarnation, sizeof m->incarnation);
        for (u32 j = 0; j < p->row.member_count; j++)
            is_wanted &= p->row.members[j].node != m->node &&
                         p->row.members[j].position != m->position;
        if (is_wanted) p->row.members[p->row.member_count++] = *m;
    }
}

/* False: the survivor's directory is older than its membership, and so has no fragments. */
static bool knows_membership(const struct core *own_map, const struct core_part *group, u32 node)
{
    const struct core_part *own = own_map ? core_part(own_map, group->id) : NULL;

    for (u32 i = 0; own && i < own->member_count; i++)
        if (core_replica_node(group, own->members[i].replica) == node) return true;
    return !own;
}

/* A position that has moved to a lost node, or after its new node's snapshot, returns to the survivor
 * that had the position before.
 *
 * Without its lost members, a group takes writes at once. A group with fewer members than data
 * fragments keeps the lost members, which the planner replaces. */
static void plan_chunk_group(struct recovery_plan *plan, const struct core_keyspace *pool,
                             const struct core_part *old)
{
    struct planned_part *p = add_part(plan, old);

    for (u32 i = 0; i < plan->report_count; i++)
        if (knows_membership(plan->own_maps[i], old, plan->reports[i].node))
            add_chunk_member(p, plan->old_map, &plan->reports[i]);
    for (u32 i = 0; i < plan->report_count; i++)
        add_chunk_member(p, plan->own_maps[i], &plan->reports[i]);
    for (u32 i = 0; i < plan->report_count; i++)
        add_chunk_member(p, plan->old_map, &plan->reports[i]);
    qsort(p->row.members, p->row.member_count, sizeof *p->row.members, compare_members);
    if (p->row.member_count >= core_code_of(pool).data) return;
    if (core_code_of(pool).data == 1) plan_lost(plan, p, old);
    if (p->state == PLANNED_EMPTY) return;
    p->state = PLANNED_UNAVAILABLE;
    keep_voters(p, old);
}

void recovery_plan_keyspace(struct recovery_plan *plan, const struct core_keyspace *k)
{
    if (k->id != CORE_KEYSPACE && core_keyspace_can_split(k)) {
        plan_spans(plan, k);
        return;
    }
    for (u32 i = 0; i < k->part_count; i++) {
        const struct core_part *old = k->parts[i];
        if (k->id == CORE_KEYSPACE)
            add_member(add_part(plan, old), plan->map_source, plan->fresh_replica);
        else if (old->is_chunk_group)
            plan_chunk_group(plan, k, old);
        else if (core_engine_traits(k)->self_governed)
            keep_voters(add_part(plan, old), old);
        else if (core_engine_traits(k)->has_leader)
            plan_group(plan, old);
        else
            plan_leaderless(plan, old);
    }
}
