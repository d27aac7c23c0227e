/* Members: what is under way goes on; what is lost is made anew; who leaves is emptied; what is too
 * many goes; what shares a rack is parted. */
#include "model/core/planner_internal.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

static unsigned long long id_of(const struct seen_part *s) { return s->part->id; }

/* ---- under way ---- */

static void undo(struct planner *p, struct seen_part *s, const struct seen_node *in)
{
    plan_add(
        p, s, CORE_PLAN_UNDO, CORE_WHY_PROGRESS,
        "node %u, the destination of partition %llu, %s: the move is rolled back and planned again",
        in->node->id, id_of(s), in->alive ? "is leaving" : "is gone");
}

static void go_on(struct planner *p, struct seen_part *s)
{
    const struct core_op *op = &s->part->op;
    const struct core_member *coming = core_part_member(s->part, op->in);
    const struct seen_node *in = planner_node(p, coming->node);
    const struct core_member *out = op->out ? core_part_member(s->part, op->out) : NULL;

    if (in->leaving || in->node->state != CORE_UP || planner_is_lost(p, s, coming)) {
        undo(p, s, in);
        return;
    }
    const char *why = NULL;
    if (coming->role == CORE_OBSERVER)
        why = planner_why_observer_yields(p, s, in);
    else if (!s->self_governed && planner_is_misplaced(p, s, coming))
        why = "the node's datacentre may not hold it any more";
    if (why) {
        plan_add(p, s, CORE_PLAN_UNDO, CORE_WHY_PROGRESS,
                 "the new replica of partition %llu on node %u is given up: %s", id_of(s),
                 in->node->id, why);
        return;
    }
    if (in->refuses_chunks && s->part->is_chunk_group) {
        plan_add(p, s, CORE_PLAN_UNDO, CORE_WHY_PROGRESS,
                 "node %u cannot store fragments: the move of chunk group %llu is rolled back",
                 in->node->id, id_of(s));
        return;
    }
    if (in->full) {
        plan_block(p, REMEDY_PLAN_DESTINATION_FULL, id_of(s), in->node->id);
        return;
    }
    if (op->step != CORE_STEP_PREPARED || s->is_leaderless)
        return; /* where nobody leads, `in` itself says when */
    if (!part_caught_up(s, op->in) && !MUTANT(core_plan_swaps_unready)) return;
    if (!in->alive || !planner_quorum_holds(p, s, op->in, op->out)) {
        plan_block(
            p,
            "partition %llu waits to change its members until a majority of them is up again "
            "(%u of %u voters are): bring their nodes back",
            id_of(s), s->live, s->voters);
        return;
    }
    /* A leader that leaves hands over first: the group is not without one for an election's time.
     */
    if (out && out->replica == s->part->leader && planner_node(p, out->node)->alive &&
        plan_transfer_away(p, s, out, CORE_WHY_PROGRESS, "the leader's replica is about to leave"))
        return;
    plan_add(p, s, CORE_PLAN_SWAP, CORE_WHY_PROGRESS,
             "the new replica of partition %llu on node %u has caught up: it becomes %s%s",
             id_of(s), in->node->id, coming->role == CORE_OBSERVER ? "an observer" : "a voter",
             out ? " in place of the outgoing replica" : "");
}

void plan_progress(struct planner *p)
{
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        u8 step = s->part->op.step;
        if (s->part->op.kind != CORE_OP_MOVE) continue;
        if (step == CORE_STEP_BEGUN || step == CORE_STEP_PREPARED) go_on(p, s);
        if (core_move_hangs(p->core, s->part))
            undo(p, s, planner_node(p, core_part_member(s->part, s->part->op.in)->node));
    }
}

/* ---- where to ---- */

/* The best node for a new voter: one for leaders= if there is none yet, then in the rack with the
 * fewest members, then with the least load. NULL also while the throttle holds back all nodes of the
 * best racks, unless those nodes will be busy for long. */
static struct seen_node *find_place(struct planner *p, const struct seen_part *s, u32 out)
{
    struct seen_node *best = NULL;
    u32 least_cost = UINT32_MAX;
    bool needs_preferred = planner_lacks_preferred(p, s, out);

    for (u32 i = 0; i < p->node_count; i++) {
        struct seen_node *n = &p->nodes[i];
        bool has_slot = planner_has_slot(p, n);
        bool wins_tie = has_slot && (!best || n->load < best->load);
        if ((!least_cost && !wins_tie) || (!has_slot && n->has_long_move)) continue;
        if (!planner_is_spare(p, s, out, n)) continue;
        if (s->is_assigned && !core_part_is_assigned_to(s->part, n->node->id)) continue;
        u32 cost = planner_rack_mates(p, s, out, n);
        if (needs_preferred && !planner_is_preferred(s, n)) cost += CORE_CHUNK_MEMBERS_MAX;
        if (cost > least_cost || (cost == least_cost && !wins_tie)) continue;
        best = has_slot ? n : NULL;
        least_cost = cost;
    }
    return best;
}

/* A node with nothing free any more ends a pass early: nobody could take anything. */
static bool nobody_takes(const struct planner *p)
{
    for (u32 i = 0; i < p->node_count; i++)
        if (p->nodes[i].placeable && planner_has_slot(p, &p->nodes[i])) return false;
    return true;
}

/* For a move that is not urgent. NULL: not now. */
static struct seen_node *place_for_successor(struct planner *p, const struct seen_part *s,
                                             const struct core_member *m)
{
    if (!planner_quorum_holds(p, s, 0, 0) || !planner_leader_has_slot(p, s)) return NULL;
    return planner_has_slot(p, planner_node(p, m->node)) ? find_place(p, s, m->replica) : NULL;
}

/* ---- lost replicas ---- */

static const struct core_member *gone_member(const struct planner *p, const struct seen_part *s)
{
    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        if (m->role == CORE_OBSERVER) continue;
        if (planner_node(p, m->node)->gone || planner_is_lost(p, s, m)) return m;
    }
    return NULL;
}

static void loss_text(const struct planner *p, const struct core_member *lost, char *out,
                      size_t size)
{
    const struct seen_node *n = planner_node(p, lost->node);
    char silent[32];

    duration_text(n->silent_ms, silent, sizeof silent);
    if (n->node->state == CORE_REMOVED)
        snprintf(out, size, "was removed");
    else if (core_member_is_lost(p->core, lost))
        snprintf(out, size, "has a new disk");
    else if (!n->gone)
        snprintf(out, size, "has a failed disk");
    else
        snprintf(out, size, "has been silent for %s, longer than replace-after", silent);
}

static u32 count_removed_voters(const struct planner *p, const struct core_part *part)
{
    u32 count = 0;

    for (const struct core_member *m = part->members; m < part->members + part->member_count; m++)
        count += m->role == CORE_VOTER && planner_node(p, m->node)->node->state == CORE_REMOVED;
    return count;
}

static void repair(struct planner *p, struct seen_part *s)
{
    const struct core_member *lost = gone_member(p, s);

    if (!lost && s->voters >= s->wanted) return;
    if (lost && s->voters > s->wanted) return; /* the surplus pass takes it away */
    if (!planner_may_repair(p, s)) {
        if (lost && s->voters == 1 && core_member_is_lost(p->core, lost))
            plan_block(p, "partition %llu has no replica left to copy", id_of(s));
        else if (s->self_governed && 2 * count_removed_voters(p, s->part) >= s->voters)
            plan_block(p, "partition %llu has too few members left to admit a node", id_of(s));
        else
            plan_block(p, REMEDY_PLAN_REPAIR_NEEDS_QUORUM, id_of(s), s->live, s->voters);
        return;
    }
    u32 out = lost ? lost->replica : 0;
    s->is_cramped = planner_has_no_spare(p, s, out);
    struct seen_node *to = planner_leader_has_slot(p, s) ? find_place(p, s, out) : NULL;
    if (!to) {
        if (!planner_has_no_spare(p, s, out)) return;
        if (s->is_confined)
            plan_block(p, REMEDY_PLAN_NO_SPARE_IN_DATACENTRE, id_of(s),
                       lost ? s->voters - 1 : s->voters, s->wanted);
        else if (s->part->is_chunk_group)
            plan_block(p, REMEDY_PLAN_NO_SPARE_FOR_CHUNKS, id_of(s),
                       lost ? s->voters - 1 : s->voters, s->wanted);
        else
            plan_block(p, REMEDY_PLAN_NO_SPARE, id_of(s), lost ? s->voters - 1 : s->voters,
                       s->wanted);
        return;
    }
    struct core_plan_step *step;
    if (!lost) {
        step = plan_add(p, s, CORE_PLAN_MOVE, CORE_WHY_REPAIR,
                        "partition %llu has %u of %u replicas: node %u gets one", id_of(s),
                        s->voters, s->wanted, to->node->id);
    } else {
        char why[96];
        loss_text(p, lost, why, sizeof why);
        step = plan_add(p, s, CORE_PLAN_MOVE, CORE_WHY_REPAIR,
                        "node %u %s: its replica of partition %llu is rebuilt on node %u",
                        lost->node, why, id_of(s), to->node->id);
    }
    plan_move(p, s, step, to, lost);
}

/* First those that the next loss would stop. */
void plan_repairs(struct planner *p)
{
    for (u32 margin = 0; margin <= CORE_VOTERS_MAX; margin++) {
        for (u32 i = 0; i < p->part_count; i++) {
            struct seen_part *s = &p->parts[i];
            u32 needed = s->voters / 2 + 1, spare = s->live > needed ? s->live - needed : 0;
            if (s->taken || spare != margin) continue;
            if (planner_is_full(p)) return;
            p->ignores_slow_moves = !s->part->is_chunk_group;
            repair(p, s);
            p->ignores_slow_moves = false;
        }
    }
}

/* ---- drains ---- */

static void empty_one(struct planner *p, struct seen_part *s, const struct core_member *m)
{
    if (!planner_quorum_holds(p, s, 0, 0) || !planner_leader_has_slot(p, s)) return;
    if (!planner_has_slot(p, planner_node(p, m->node))) return;
    s->is_cramped = planner_has_no_spare(p, s, m->replica);
    struct seen_node *to = find_place(p, s, m->replica);
    if (!to) {
        if (planner_has_no_spare(p, s, m->replica))
            plan_block(p, REMEDY_PLAN_DRAIN_BLOCKED, m->node, id_of(s));
        return;
    }
    struct core_plan_step *step = plan_add(
        p, s, CORE_PLAN_MOVE, CORE_WHY_DRAIN,
        "node %u is being drained: its replica of partition %llu goes to node %u", m->node,
        id_of(s), to->node->id);
    plan_move(p, s, step, to, m);
}

/* The replica still counts, and stays until its successor has caught up. */
static void evacuate(struct planner *p, struct seen_part *s, const struct core_member *m)
{
    struct seen_node *to = place_for_successor(p, s, m);
    if (!to) return;
    struct core_plan_step *step = plan_add(
        p, s, CORE_PLAN_MOVE, CORE_WHY_FULL,
        "a disk of node %u has taken no writes for longer than replace-after: its replica of "
        "partition %llu goes to node %u",
        m->node, id_of(s), to->node->id);
    plan_move(p, s, step, to, m);
}

static void move_misplaced(struct planner *p, struct seen_part *s, const struct core_member *m)
{
    if (planner_has_no_spare(p, s, m->replica))
        plan_block(p, REMEDY_PLAN_NO_ALLOWED_NODE, id_of(s), m->node);
    struct seen_node *to = place_for_successor(p, s, m);
    if (!to) return;
    struct core_plan_step *step = plan_add(
        p, s, CORE_PLAN_MOVE, CORE_WHY_DATACENTRE,
        "the datacentre of node %u may not hold a voter of partition %llu: it moves to node %u",
        m->node, id_of(s), to->node->id);
    plan_move(p, s, step, to, m);
}

void plan_drains(struct planner *p)
{
    if (nobody_takes(p)) return;
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        if (s->voters > s->wanted) continue;
        for (u32 m = 0; m < s->part->member_count && !s->taken; m++) {
            const struct core_member *voter = &s->part->members[m];
            const struct seen_node *n = planner_node(p, voter->node);
            if (voter->role == CORE_OBSERVER || n->gone) continue;
            if (n->leaving && !n->evacuates)
                empty_one(p, s, voter);
            else if (s->part->is_chunk_group ? planner_displaced(p, s, voter) != NULL
                                             : n->evacuates)
                evacuate(p, s, voter);
            else if (s->is_confined && planner_is_misplaced(p, s, voter))
                move_misplaced(p, s, voter);
        }
    }
}

/* ---- assignments of a topic's partitions ---- */

static bool is_astray(const struct seen_part *s, const struct core_member *m)
{
    return s->is_assigned && !core_part_is_assigned_to(s->part, m->node);
}

static void move_to_assigned(struct planner *p, struct seen_part *s, const struct core_member *m)
{
    struct seen_node *to = place_for_successor(p, s, m);
    if (!to) return;
    struct core_plan_step *step = plan_add(
        p, s, CORE_PLAN_MOVE, CORE_WHY_PIN,
        "partition %llu is assigned to node %u: the replica on node %u moves there", id_of(s),
        to->node->id, m->node);
    plan_move(p, s, step, to, m);
}

void plan_assignments(struct planner *p)
{
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        if (s->voters != s->wanted) continue;
        for (u32 m = 0; m < s->part->member_count && !s->taken; m++)
            if (is_astray(s, &s->part->members[m])) move_to_assigned(p, s, &s->part->members[m]);
    }
}

/* ---- too many ---- */

/* How gladly it is given up: gone, not assigned, silent, leaving, sharing a rack, on the fullest
 * node. */
static u32 gladness(struct planner *p, const struct seen_part *s, const struct core_member *m)
{
    const struct seen_node *n = planner_node(p, m->node);
    bool gone = n->gone || planner_is_lost(p, s, m);
    bool is_wrong = is_astray(s, m) || planner_is_misplaced(p, s, m);
    u32 rank = (gone ? 8u : 0) + (is_wrong ? 4u : 0) + (n->alive ? 0 : 2u) + n->leaving;

    return rank * CORE_CHUNK_MEMBERS_MAX + planner_rack_mates(p, s, m->replica, n);
}

void plan_surplus(struct planner *p)
{
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        const struct core_member *victim = NULL;
        u32 best = 0;
        if (s->taken || s->voters <= s->wanted) continue;
        for (u32 j = 0; j < s->part->member_count; j++) {
            const struct core_member *m = &s->part->members[j];
            if (m->role == CORE_OBSERVER) continue;
            u32 glad = gladness(p, s, m);
            u64 load = planner_node(p, m->node)->load;
            if (victim && glad < best) continue;
            if (victim && glad == best && load <= planner_node(p, victim->node)->load) continue;
            victim = m;
            best = glad;
        }
        if (!planner_quorum_holds(p, s, 0, victim->replica)) {
            plan_block(p, REMEDY_PLAN_REMOVAL_NEEDS_QUORUM, id_of(s), s->live, s->voters);
            continue;
        }
        if (victim->replica == s->part->leader && planner_node(p, victim->node)->alive &&
            plan_transfer_away(p, s, victim, CORE_WHY_SURPLUS,
                               "the leader's replica will be removed"))
            continue;
        struct core_plan_step *step = plan_add(
            p, s, CORE_PLAN_REMOVE, CORE_WHY_SURPLUS,
            "partition %llu has %u replicas and should have %u: the replica on node %u is removed",
            id_of(s), s->voters, s->wanted, victim->node);
        step->replica = victim->replica;
        struct seen_node *n = planner_node(p, victim->node);
        n->load -= u64_min(n->load, s->weight);
    }
}

/* ---- a voter where leaders= asks for the leader ---- */

void plan_preferred_voters(struct planner *p)
{
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        const struct core_member *from = NULL;
        struct seen_node *to = NULL;
        i32 best_gain = INT32_MIN;
        if (s->taken || s->live < s->voters || !planner_lacks_preferred(p, s, 0)) continue;
        for (u32 j = 0; j < s->part->member_count; j++) {
            const struct core_member *m = &s->part->members[j];
            struct seen_node *place = m->role == CORE_VOTER ? place_for_successor(p, s, m) : NULL;
            if (!place || !planner_is_preferred(s, place)) continue;
            i32 gain = planner_spread_gain(p, s, m, place);
            if (gain <= best_gain) continue;
            from = m;
            to = place;
            best_gain = gain;
        }
        if (!from) continue;
        struct core_plan_step *step = plan_add(
            p, s, CORE_PLAN_MOVE, CORE_WHY_DATACENTRE,
            "partition %llu has no voter where leaders= asks for one: the replica on node %u moves "
            "to node %u",
            id_of(s), from->node, to->node->id);
        plan_move(p, s, step, to, from);
    }
}

/* ---- racks ---- */

/* Without this line the planner would seem to rest. */
static void report_blocked_spread(struct planner *p, const struct seen_part *s)
{
    for (const struct seen_node *n = p->nodes; n < p->nodes + p->node_count; n++) {
        if (!n->alive || n->node->state != CORE_UP || planner_takes_voter(s, n)) continue;
        if (!core_may_hold_voter(s->keyspace, n->node) ||
            core_part_lives_on(p->core, s->part, n->node->id))
            continue;
        for (u32 i = 0; i < s->part->member_count; i++) {
            const struct core_member *m = &s->part->members[i];
            if (m->role == CORE_OBSERVER || planner_spread_gain(p, s, m, n) <= 0) continue;
            plan_block(p,
                       "two replicas of partition %llu share a rack, because node %u in another "
                       "rack has no room on its disk",
                       id_of(s), n->node->id);
            return;
        }
    }
}

static void part_racks(struct planner *p, struct seen_part *s)
{
    const struct core_member *from = NULL;
    struct seen_node *to = NULL;

    if (!planner_leader_has_slot(p, s)) return;
    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        const struct seen_node *n = planner_node(p, m->node);
        if (m->role == CORE_OBSERVER || !planner_has_slot(p, n)) continue;
        if (!planner_rack_mates(p, s, m->replica, n)) continue;
        if (from && n->load <= planner_node(p, from->node)->load) continue;
        struct seen_node *place = find_place(p, s, m->replica);
        if (!place || planner_spread_gain(p, s, m, place) <= 0) continue;
        if (planner_loses_preferred(p, s, m, place)) continue;
        from = m;
        to = place;
    }
    if (!from) {
        report_blocked_spread(p, s);
        return;
    }
    if (s->self_governed) { /* a move that nobody approves would hold up the ledger's repairs */
        plan_block(p, REMEDY_PLAN_LEDGER_SHARES_RACK, id_of(s), id_of(s), from->node, to->node->id);
        return;
    }
    struct core_plan_step *step = plan_add(p, s, CORE_PLAN_MOVE, CORE_WHY_RACK,
                                           "two replicas of partition %llu share a rack: the "
                                           "replica on node %u moves to node %u in another rack",
                                           id_of(s), from->node, to->node->id);
    plan_move(p, s, step, to, from);
}

/* Saves the search where each of the cluster's racks has its share. */
static bool is_spread_evenly(const struct planner *p, const struct seen_part *s)
{
    u32 each = s->voters / p->rack_count, with_more = s->voters % p->rack_count, mates = 0;

    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        if (m->role != CORE_OBSERVER)
            mates += planner_rack_mates(p, s, m->replica, planner_node(p, m->node));
    }
    return mates + s->voters <= p->rack_count * each * each + with_more * (2 * each + 1);
}

void plan_racks(struct planner *p)
{
    if (MUTANT(core_plan_ignores_racks) || nobody_takes(p)) return;
    for (u32 i = 0; i < p->part_count && !planner_is_full(p); i++) {
        struct seen_part *s = &p->parts[i];
        if (s->is_assigned) continue;
        if (s->taken || s->live < s->voters || s->voters != s->wanted) continue;
        if (!is_spread_evenly(p, s)) part_racks(p, s);
    }
}
