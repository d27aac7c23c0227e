/* Observers are added, moved and removed as their keyspace's settings say (regions.h). Voters come
 * first: while a partition's voters can be improved, its observers give way. */
#include "model/core/planner_internal.h"
#include "wire/remedy/remedy.h"

/* A lost heartbeat between regions must not restart a long copy. */
#define SILENT_OBSERVER_MS 10000

static unsigned long long id_of(const struct seen_part *s) { return s->part->id; }

/* ---- Voters ---- */

bool planner_is_misplaced(const struct planner *p, const struct seen_part *s,
                          const struct core_member *m)
{
    const struct core_node *n = planner_node(p, m->node)->node;

    if (m->role != CORE_OBSERVER) return !core_may_hold_voter(s->keyspace, n);
    return core_observers_missing(p->core, s->part, n, m->replica) <= 0;
}

bool planner_is_preferred(const struct seen_part *s, const struct seen_node *n)
{
    return core_prefers_leader_on(s->keyspace, n->node);
}

bool planner_lacks_preferred(const struct planner *p, const struct seen_part *s, u32 without)
{
    if (!s->keyspace->texts[CORE_LEADERS].len) return false;
    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        if (m->role == CORE_VOTER && m->replica != without &&
            planner_is_preferred(s, planner_node(p, m->node)))
            return false;
    }
    return true;
}

bool planner_loses_preferred(const struct planner *p, const struct seen_part *s,
                             const struct core_member *from, const struct seen_node *to)
{
    return planner_lacks_preferred(p, s, from->replica) && !planner_lacks_preferred(p, s, 0) &&
           !planner_is_preferred(s, to);
}

bool planner_takes_voter(const struct seen_part *s, const struct seen_node *n)
{
    return n->placeable && planner_has_room(n, s) && core_may_hold_voter(s->keyspace, n->node);
}

static bool needs_new_voter(const struct planner *p, const struct seen_part *s)
{
    u32 staying = 0;

    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        staying += m->role == CORE_VOTER && !planner_node(p, m->node)->leaving &&
                   !planner_is_lost(p, s, m) && !planner_is_misplaced(p, s, m);
    }
    return staying < s->wanted;
}

static bool has_voter_on(const struct planner *p, const struct seen_part *s, u32 node)
{
    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        if (m->node == node && m->role == CORE_VOTER && !planner_is_lost(p, s, m)) return true;
    }
    return false;
}

bool planner_voters_wait(const struct planner *p, const struct seen_part *s)
{
    if (!needs_new_voter(p, s)) return false;
    for (u32 i = 0; i < p->node_count; i++)
        if (planner_takes_voter(s, &p->nodes[i]) && !has_voter_on(p, s, p->nodes[i].node->id))
            return true;
    return false;
}

/* ---- Observers ---- */

const char *planner_why_observer_yields(const struct planner *p, const struct seen_part *s,
                                        const struct seen_node *to)
{
    i32 missing = core_observers_missing(p->core, s->part, to->node, s->part->op.in);

    if (!core_may_hold(s->keyspace, to->node) || missing + (s->part->op.out != 0) <= 0)
        return "the keyspace's settings have changed";
    if (to->silent_ms > SILENT_OBSERVER_MS) return "the node is silent";
    if (to->full) return "the node's disk is full";
    return planner_voters_wait(p, s) ? "the partition needs a new voter first" : NULL;
}

/* The node is the only one that could take the voter that leaders= asks for. */
static bool is_needed_for_leader(const struct planner *p, const struct seen_part *s,
                                 const struct seen_node *n)
{
    if (!planner_lacks_preferred(p, s, 0) || !planner_is_preferred(s, n)) return false;
    for (const struct seen_node *other = p->nodes; other < p->nodes + p->node_count; other++)
        if (other != n && planner_is_preferred(s, other) && planner_takes_voter(s, other) &&
            !core_part_member_on(s->part, other->node->id))
            return false;
    return planner_takes_voter(s, n);
}

/* The emptiest node for an observer in place of replica `out` (0: none). `*exists`: there is one,
 * whatever the throttle says. */
static struct seen_node *find_place(struct planner *p, const struct seen_part *s, u32 out,
                                    bool *exists)
{
    struct seen_node *best = NULL;

    *exists = false;
    for (struct seen_node *n = p->nodes; n < p->nodes + p->node_count; n++) {
        if (!n->placeable || !planner_has_room(n, s) || core_part_member_on(s->part, n->node->id) ||
            core_observers_missing(p->core, s->part, n->node, out) <= 0 ||
            is_needed_for_leader(p, s, n))
            continue;
        *exists = true;
        if (planner_has_slot(p, n) && (!best || n->load < best->load)) best = n;
    }
    return planner_leader_has_slot(p, s) ? best : NULL;
}

static void remove_observer(struct planner *p, struct seen_part *s, const struct core_member *m,
                            const char *why)
{
    struct seen_node *n = planner_node(p, m->node);

    plan_add(p, s, CORE_PLAN_REMOVE, CORE_WHY_OBSERVER,
             "the observer of partition %llu on node %u is removed: %s", id_of(s), m->node, why)
        ->replica = m->replica;
    n->load -= u64_min(n->load, s->weight);
}

/* A successor catches up first, so that the datacentre keeps a replica. */
static void drain_observer(struct planner *p, struct seen_part *s, const struct core_member *m,
                           bool voters_wait)
{
    bool exists;
    struct seen_node *to = find_place(p, s, m->replica, &exists);

    if (!exists || voters_wait) {
        remove_observer(p, s, m, "the node is being drained");
    } else if (to) {
        struct core_plan_step *step = plan_add(
            p, s, CORE_PLAN_MOVE, CORE_WHY_DRAIN,
            "node %u is being drained: its observer of partition %llu goes to node %u", m->node,
            id_of(s), to->node->id);
        plan_move(p, s, step, to, m);
    }
}

static void look_at_observer(struct planner *p, struct seen_part *s, const struct core_member *m,
                             bool voters_wait)
{
    const struct seen_node *n = planner_node(p, m->node);

    if (n->gone || planner_is_lost(p, s, m))
        remove_observer(p, s, m, "the node or its disk is gone");
    else if (planner_is_misplaced(p, s, m))
        remove_observer(p, s, m, "the keyspace's settings do not ask for it");
    else if (n->leaving)
        drain_observer(p, s, m, voters_wait);
    else if ((voters_wait && planner_takes_voter(s, n) && planner_has_no_spare(p, s, 0)) ||
             is_needed_for_leader(p, s, n))
        remove_observer(p, s, m, "the node is needed for a voter");
}

static void add_observer(struct planner *p, struct seen_part *s, u32 have, u32 wanted)
{
    bool exists;
    struct seen_node *to = find_place(p, s, 0, &exists);

    if (to) {
        struct core_plan_step *step = plan_add(
            p, s, CORE_PLAN_MOVE, CORE_WHY_OBSERVER,
            "partition %llu has %u of %u observers: node %u gets one", id_of(s), have, wanted,
            to->node->id);
        step->other = CORE_AS_OBSERVER;
        plan_move(p, s, step, to, NULL);
    } else if (!exists) {
        plan_block(p, REMEDY_PLAN_NO_NODE_FOR_OBSERVER, id_of(s), have, wanted);
    }
}

void plan_observers(struct planner *p)
{
    for (struct seen_part *s = p->parts; s < p->parts + p->part_count && !planner_is_full(p); s++) {
        u32 have = core_part_observers(s->part), wanted = core_observers_wanted(s->keyspace);
        if (s->taken || (!have && !wanted) || !planner_quorum_holds(p, s, 0, 0)) continue;
        bool voters_wait = planner_voters_wait(p, s);
        for (u32 i = 0; i < s->part->member_count && !s->taken; i++)
            if (s->part->members[i].role == CORE_OBSERVER)
                look_at_observer(p, s, &s->part->members[i], voters_wait);
        if (!s->taken && !voters_wait && have < wanted) add_observer(p, s, have, wanted);
    }
}
