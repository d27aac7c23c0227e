/* The leader of a group carries out what the map says is under way there, step by step: a learner
 * is added, voters change jointly, a replica goes; each step is told to the core when it is
 * committed. Nothing is remembered: what is to be done next follows from the map and the members
 * there are, so any leader goes on where another stopped.
 *
 * A step that the group refuses is tried again, and told (obstacles.c). One that it will refuse
 * for ever is given up: the number of the new replica counts as given out there, so the map drops
 * it, and the planner's next try has another. */
#include "model/core/moves.h"
#include "server/cluster/cluster_internal.h"
#include "server/gateway/gateway.h"

#define LOOK_EVERY (50 * NANOS_MS)

struct group { /* one look at it */
    struct cluster *cluster;
    const struct core_part *map;
    struct part *part;
    const struct raft_config *config;
};

static bool has(const struct group *g, replica_id id, u8 roles)
{
    const struct raft_member *m = raft_config_find(g->config, id);
    return m && (m->roles & roles);
}

static void tell_core(struct group *g, u8 op, u8 step)
{
    struct core_command cmd = {.op = op, .part = g->map->id, .epoch = g->map->epoch, .step = step};
    changes_propose(g->cluster, &cmd);
}

static const struct core_member *member_of(const struct group *g, replica_id id)
{
    for (u32 i = 0; i < g->map->member_count; i++)
        if (g->map->members[i].replica == id) return &g->map->members[i];
    return NULL;
}

static void give_up(struct group *g, const char *why)
{
    env_log(g->cluster->env, LOG_WARN,
            "partition %llu: replica %u is abandoned, and the move is retried with a new replica "
            "number: %s",
            (unsigned long long)g->map->id, g->map->op.in, why);
    tell_core(g, CORE_PART_STEP, CORE_STEP_UNDO);
}

static void change(struct group *g, const struct raft_config *target)
{
    static const struct part_waiter nobody;
    char why[PART_CHANGE_TEXT_MAX];

    enum raft_change_reason reason = part_change_check(g->part, target, why);
    bool is_new = g->map->op.kind == CORE_OP_MOVE && g->map->op.step == CORE_STEP_BEGUN;
    /* Until this leader has committed in its term, an earlier leader's swap may still commit. */
    bool knows_voters = reason == RAFT_CHANGE_POSSIBLE || reason == RAFT_CHANGE_NO_QUORUM;
    if (knows_voters && core_move_has_lost_destination(map_newest(g->cluster->map), g->map)) {
        give_up(g, "its disk is lost");
    } else if (reason == RAFT_CHANGE_POSSIBLE) {
        part_change_members(g->part, target, &nobody);
        parts_touch(g->cluster->parts, parts_find(g->cluster->parts, g->map->id));
    } else if (reason == RAFT_CHANGE_NUMBER_USED && is_new && !MUTANT(refused_replica_kept)) {
        give_up(g, why);
    } else {
        obstacles_note(g->cluster, g->map, str_of(why));
    }
}

static void put(struct group *g, struct raft_config *target, replica_id id, u8 role)
{
    const struct core_member *m = member_of(g, id);
    struct raft_member r = {.id = id, .node = m->node, .roles = role};

    mem_copy(r.incarnation, m->incarnation.bytes, 16);
    raft_config_put(target, &r);
}

static void add_learner(struct group *g)
{
    struct raft_config target = *g->config;

    if (has(g, g->map->op.in, RAFT_LEARNER | RAFT_VOTER)) {
        tell_core(g, CORE_PART_STEP, CORE_STEP_PREPARED);
        return;
    }
    put(g, &target, g->map->op.in, RAFT_LEARNER);
    change(g, &target);
}

static void swap(struct group *g)
{
    struct raft_config target = *g->config;
    u32 in = g->map->op.in, out = g->map->op.out;
    bool observes = member_of(g, in)->role == CORE_OBSERVER && !MUTANT(observer_promoted);
    u8 role = observes ? RAFT_LEARNER : RAFT_VOTER;

    if (has(g, in, role) && !raft_config_find(g->config, out)) {
        tell_core(g, CORE_PART_DONE, 0);
        return;
    }
    put(g, &target, in, role);
    raft_config_remove(&target, out);
    change(g, &target);
}

static void take_out(struct group *g, replica_id id)
{
    struct raft_config target = *g->config;

    if (!raft_config_find(g->config, id)) {
        tell_core(g, CORE_PART_DONE, 0);
        return;
    }
    raft_config_remove(&target, id);
    change(g, &target);
}

static void step(struct group *g)
{
    const struct core_op *op = &g->map->op;

    if (op->kind == CORE_OP_REMOVE) {
        take_out(g, op->out);
    } else if (op->kind == CORE_OP_SPLIT) {
        carry_split(g->cluster, g->map, g->part);
    } else if (op->kind == CORE_OP_MERGE) {
        carry_merge(g->cluster, g->map, g->part);
    } else if (op->kind == CORE_OP_MOVE) {
        switch (op->step) {
        case CORE_STEP_BEGUN: add_learner(g); break;
        case CORE_STEP_SWAP: swap(g); break;
        case CORE_STEP_UNDO: take_out(g, op->in); break;
        default: break; /* it catches up; the controller says when */
        }
    }
}

/* Where nobody leads, the replica that comes says how far it is; if none does, any that stays. */
static void step_alone(struct group *g, struct partition *h)
{
    const struct core_op *op = &g->map->op;
    bool comes = op->kind == CORE_OP_MOVE && op->step != CORE_STEP_UNDO;
    replica_id own = 0;

    for (u32 i = 0; i < g->map->member_count; i++)
        if (g->map->members[i].node == g->cluster->self->config.self)
            own = g->map->members[i].replica;
    const struct replica_row *row = replicas_find(g->cluster->replicas, g->map->id);
    if (!row || row->replica != own) return; /* one that stands in has yet to make room for it */
    if (!own || (comes ? own != op->in : own == op->in || own == op->out)) return;
    if (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_UNDO)
        tell_core(g, CORE_PART_DONE, 0); /* it never counted */
    else if (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_BEGUN)
        tell_core(g, CORE_PART_STEP, CORE_STEP_PREPARED);
    else if (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_PREPARED &&
             gateway_needs_rebuild(h->gateway))
        give_up(g, "the replica lost acknowledged data");
    else if (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_PREPARED &&
             gateway_has_caught_up(h->gateway, 0))
        tell_core(g, CORE_PART_STEP, CORE_STEP_SWAP);
    else if ((op->kind == CORE_OP_REMOVE || op->step == CORE_STEP_SWAP) &&
             gateway_has_caught_up(h->gateway, g->map->epoch))
        tell_core(g, CORE_PART_DONE, 0);
}

/* Only a leader that the map knows does anything: so the map has always heard of a leader before
 * members come or go. */
static bool is_led_here(const struct group *g)
{
    struct raft *r = part_raft(g->part);

    if (MUTANT(operation_of_an_unknown_leader)) return raft_is_leader(r);
    return raft_is_leader(r) && g->map->leader == raft_leader(r) &&
           g->map->leader_term == raft_term(r);
}

static bool is_settled(const struct group *g)
{
    if (MUTANT(step_told_before_commit)) return !raft_config_is_joint(g->config);
    return !raft_config_is_joint(g->config) &&
           raft_config_index(part_raft(g->part)) <= raft_commit(part_raft(g->part));
}

void group_ops_turn(struct cluster *c)
{
    const struct core *map = map_newest(c->map);

    if (!c->placement.op_count || c->now < c->ops.next_at) return;
    c->ops.next_at = c->now + LOOK_EVERY;
    for (u32 i = 0; i < c->placement.op_count && changes_has_room(c); i++) {
        struct partition *h = parts_find(c->parts, c->placement.ops[i]);
        struct group g = {.cluster = c, .map = core_part(map, c->placement.ops[i])};
        if (!h || !h->part || !g.map || changes_is_busy(c, h->id)) continue;
        if (!core_part_traits(map, g.map)->has_leader) {
            step_alone(&g, h);
            continue;
        }
        g.part = h->part;
        g.config = raft_config(part_raft(h->part));
        if (is_led_here(&g) && is_settled(&g)) step(&g);
    }
}
