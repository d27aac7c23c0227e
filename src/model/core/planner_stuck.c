/* Operations that do not go on. A step takes a moment where a majority of the group is up, and the
 * bytes of a replica where one is made; what takes longer is told, with what it waits for. A move
 * that the group has not even begun is undone and planned anew: the next one has another number,
 * and perhaps another place. */
#include "model/core/planner_internal.h"
#include "wire/remedy/remedy.h"

#define STEP_MS     (30 * 1000ull)
#define CATCH_UP_MS (600 * 1000ull)

static bool is_planned(const struct planner *p, u64 part)
{
    for (u32 i = 0; i < p->out->count; i++)
        if (p->out->steps[i].part == part) return true;
    return false;
}

static const char *name_of(const struct core_op *op)
{
    static const char *const names[CORE_OP_KINDS] = {[CORE_OP_MOVE] = "move",
                                                     [CORE_OP_REMOVE] = "removal",
                                                     [CORE_OP_SPLIT] = "split",
                                                     [CORE_OP_MERGE] = "merge"};

    return op->kind == CORE_OP_MOVE && op->step == CORE_STEP_UNDO ? "move rollback"
                                                                  : names[op->kind];
}

static void tell(struct planner *p, struct seen_part *s, u64 waited)
{
    const struct core_op *op = &s->part->op;
    const struct core_member *leader = core_part_member(s->part, s->part->leader);
    unsigned long long id = s->part->id;
    char since[32];

    duration_text(waited, since, sizeof since);
    if (s->self_governed && op->kind == CORE_OP_MOVE && op->out)
        plan_block(p, REMEDY_PLAN_LEDGER_NEEDS_APPROVAL, core_part_member(s->part, op->in)->node,
                   id, core_part_member(s->part, op->out)->node, since,
                   core_part_member(s->part, op->out)->node,
                   core_part_member(s->part, op->in)->node);
    else if (s->live < s->voters / 2 + 1)
        plan_block(p, REMEDY_PLAN_MOVE_NEEDS_QUORUM, id, s->live, s->voters, name_of(op), since);
    else if (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_PREPARED)
        plan_block(p,
                   "the new replica of partition %llu on node %u has not caught up for %s: is that "
                   "node slow, or its disk full?",
                   id, core_part_member(s->part, op->in)->node, since);
    else
        plan_block(p,
                   "the %s of partition %llu has made no progress for %s: see the log of its "
                   "leader, node %u",
                   name_of(op), id, since, leader ? leader->node : 0);
}

static void look_at(struct planner *p, struct seen_part *s)
{
    const struct core_op *op = &s->part->op;
    u64 waited = planner_waits_ms(p, s);
    bool copies = op->kind == CORE_OP_MOVE && op->step == CORE_STEP_PREPARED && !s->self_governed;

    if (op->kind == CORE_OP_NONE || op->kind == CORE_OP_MERGED) return;
    if (waited < (copies ? CATCH_UP_MS : STEP_MS) || is_planned(p, s->part->id)) return;
    if (copies && part_caught_up(s, op->in)) return; /* plan_progress has said what it waits for */
    bool has_begun = op->kind != CORE_OP_MOVE || op->step != CORE_STEP_BEGUN;
    if (has_begun || s->live < s->voters / 2 + 1 || planner_is_full(p)) {
        tell(p, s, waited);
        return;
    }
    plan_add(p, s, CORE_PLAN_UNDO, CORE_WHY_PROGRESS,
             "partition %llu has not started to add its new replica on node %u: the move is rolled "
             "back and planned again",
             (unsigned long long)s->part->id, core_part_member(s->part, op->in)->node);
}

void plan_stuck(struct planner *p)
{
    if (MUTANT(core_plan_waits_for_ever)) return;
    for (u32 i = 0; i < p->part_count && p->facts->op_count; i++) look_at(p, &p->parts[i]);
}
