/* One look at the cluster: who lives, who leaves, who holds how much once everything under way has
 * ended. */
#include "model/core/planner_internal.h"

#include "base/search.h"
#include "model/core/buckets.h"
#include "model/core/reads.h"

#define WEIGHT_LEAST             (4 * MIB) /* of an empty partition: it costs something too */
#define CHUNK_GROUP_WEIGHT_LEAST (64 * KIB)
#define LONG_MOVE_MS             60000

static const struct core_node_fact *node_fact(const struct core_facts *f, u32 node)
{
    u32 low;

    LOWER_BOUND(low, f->node_count, f->nodes[low].node < node);
    return low < f->node_count && f->nodes[low].node == node ? &f->nodes[low] : NULL;
}

struct seen_node *planner_node(const struct planner *p, u32 id)
{
    assert(id < p->core->cluster.next_node);
    return &p->nodes[p->index_of[id]];
}

bool planner_is_lost(const struct planner *p, const struct seen_part *s,
                     const struct core_member *m)
{
    const struct core_displaced *displaced = planner_displaced(p, s, m);

    return core_replica_is_lost(p->core, s->part, m) || (displaced && displaced->has_failed);
}

bool planner_lives(const struct planner *p, const struct seen_part *s, const struct core_member *m)
{
    return planner_node(p, m->node)->alive && !planner_is_lost(p, s, m);
}

static void see_node(struct planner *p, struct seen_node *n, const struct core_node *node, u32 rack)
{
    const struct core_node_fact *f = node_fact(p->facts, node->id);
    u64 replace_after_ms = p->core->cluster.settings[CORE_REPLACE_AFTER_S] * 1000;

    n->node = node;
    n->fact = f;
    n->rack = rack;
    n->alive = f && f->alive && node->state != CORE_REMOVED;
    n->silent_ms = f && !f->alive ? f->silent_ms : 0;
    n->gone = node->state == CORE_REMOVED || (f && !f->alive && f->silent_ms > replace_after_ms);
    if (MUTANT(core_plan_replaces_at_once)) n->gone = !n->alive;
    n->leaving = n->gone || node->state == CORE_DRAINING || node->state == CORE_DRAINED;
    n->evacuates = n->alive && f->evacuates && !n->leaving && !MUTANT(full_disk_not_evacuated);
    n->leaving |= n->evacuates;
    n->full = n->alive && f->full && !MUTANT(core_plan_ignores_full_disks);
    n->wrong_clock = f && f->wrong_clock;
    n->slow_disk = f && f->slow_disk;
    n->refuses_chunks = n->alive && f->refuses_chunks;
    n->placeable = n->alive && node->state == CORE_UP && !f->busy && !n->full && !n->leaving;
}

static bool assignment_holds(const struct planner *p, const struct core_part *part)
{
    for (u32 i = 0; i < part->assigned_count; i++)
        if (!core_find_node(p->core, part->assigned[i]) ||
            planner_node(p, part->assigned[i])->leaving)
            return false;
    return part->assigned_count > 0;
}

/* The facts come in the order of the partitions: one pass for both. */
static void see_part(struct planner *p, struct seen_part *s, const struct core_part *part, u32 *at)
{
    const struct core_facts *f = p->facts;

    while (*at < f->part_count && f->parts[*at].part < part->id) ++*at;
    s->part = part;
    s->keyspace = core_find_keyspace(p->core, part->keyspace);
    s->is_confined = core_is_confined(s->keyspace);
    s->fact = *at < f->part_count && f->parts[*at].part == part->id ? &f->parts[*at] : NULL;
    s->weight = (part->is_chunk_group ? CHUNK_GROUP_WEIGHT_LEAST : WEIGHT_LEAST) +
                (s->fact ? s->fact->bytes : 0);
    s->wanted = core_part_wanted(p->core, part);
    s->is_assigned = assignment_holds(p, part);
    /* Founders begin with the members as they were made: until their group has had a leader, these stay. */
    bool has_begun = part->leader_term != 0 || part->is_chunk_group || MUTANT(founders_are_moved);
    s->taken = part->op.kind != CORE_OP_NONE || !has_begun;
    const struct engine_traits *traits = core_part_traits(p->core, part);
    s->can_split = core_keyspace_can_split(s->keyspace);
    s->is_leaderless = !traits->has_leader;
    s->self_governed = traits->self_governed;
    const struct core_op *op = &part->op;
    u32 goes = op->kind == CORE_OP_NONE ? 0 : op->step == CORE_STEP_UNDO ? op->in : op->out;
    for (u32 i = 0; i < part->member_count; i++) {
        const struct core_member *m = &part->members[i];
        struct seen_node *n = planner_node(p, m->node);
        if (m->role == CORE_VOTER) {
            s->voters++;
            s->live += planner_lives(p, s, m);
        }
        if (m->replica != goes) n->load += s->weight;
        if (m->replica == part->leader) n->leaders++;
    }
}

u64 planner_waits_ms(const struct planner *p, const struct seen_part *s)
{
    const struct core_facts *f = p->facts;
    u32 low;

    LOWER_BOUND(low, f->op_count, f->ops[low].part < s->part->id);
    return low < f->op_count && f->ops[low].part == s->part->id ? f->ops[low].waits_ms : 0;
}

static void count_move(struct seen_node *n, bool is_slow, bool is_long)
{
    n->has_long_move |= is_long;
    n->moving++;
    n->moving_slowly += is_slow;
}

static void see_move(struct planner *p, const struct seen_part *s)
{
    const struct core_op *op = &s->part->op;

    if (op->kind != CORE_OP_MOVE) return;
    p->out->moves_running++;
    /* A group without a quorum moves nothing for now; were it counted, it would keep the places
     * from those whose repair is possible. */
    if ((s->live < s->voters / 2 + 1 && !planner_may_repair(p, s)) || s->self_governed) return;
    struct seen_node *in = planner_node(p, core_part_member(s->part, op->in)->node);
    const struct core_member *leader = core_part_member(s->part, s->part->leader);
    bool is_of_observer = core_part_member(s->part, op->in)->role == CORE_OBSERVER;
    bool is_slow = s->part->is_chunk_group || is_of_observer;
    bool is_long = planner_waits_ms(p, s) > LONG_MOVE_MS;
    count_move(in, is_slow, is_long);
    if (op->out)
        count_move(planner_node(p, core_part_member(s->part, op->out)->node), is_slow, is_long);
    if (leader && leader->replica != op->out)
        count_move(planner_node(p, leader->node), is_of_observer, is_long);
    p->moves++;
    p->slow_moves += is_slow;
    if (op->step == CORE_STEP_UNDO) return;
    planner_reserve_room(in, s);
    if (op->step != CORE_STEP_SWAP && !part_caught_up(s, op->in))
        p->out->bytes_running += s->weight;
}

/* What is to be moved and is not under way, for an estimate. */
static void count_wanted(struct planner *p)
{
    u64 total = 0, surplus = 0;
    u32 count = 0;
    bool can_be_even = true;

    for (u32 i = 0; i < p->part_count; i++) {
        const struct seen_part *s = &p->parts[i];
        can_be_even &= !s->is_confined;
        if (s->taken) continue;
        if (s->voters < s->wanted) p->out->bytes_wanted += (s->wanted - s->voters) * s->weight;
        for (u32 m = 0; m < s->part->member_count; m++)
            if (planner_node(p, s->part->members[m].node)->leaving)
                p->out->bytes_wanted += s->weight;
    }
    for (u32 i = 0; i < p->node_count; i++) {
        if (!p->nodes[i].placeable) continue;
        total += p->nodes[i].load;
        count++;
    }
    p->mean_load = count ? total / count : 0;
    for (u32 i = 0; i < p->node_count; i++) {
        const struct seen_node *n = &p->nodes[i];
        if (n->placeable && n->load > p->mean_load) surplus += n->load - p->mean_load;
    }
    if (can_be_even && surplus > total / 20) p->out->bytes_wanted += surplus;
}

void planner_look(struct planner *p)
{
    const struct core *c = p->core;
    u32 *racks = mem_zalloc_array(c->node_count + 1, sizeof *racks), fact = 0;

    p->rack_count = core_rack_numbers(c, racks);
    p->node_count = c->node_count;
    p->part_count = c->part_count;
    p->nodes = mem_zalloc_array(p->node_count + 1, sizeof *p->nodes);
    p->parts = mem_zalloc_array(p->part_count + 1, sizeof *p->parts);
    p->index_of = mem_zalloc_array((size_t)c->cluster.next_node + 1, sizeof *p->index_of);
    for (u32 i = 0; i < p->node_count; i++) {
        p->index_of[c->nodes[i]->id] = i;
        see_node(p, &p->nodes[i], c->nodes[i], racks[i]);
    }
    for (u32 i = 0; i < p->part_count; i++) see_part(p, &p->parts[i], c->parts[i], &fact);
    for (u32 i = 0; i < p->part_count; i++) see_move(p, &p->parts[i]);
    count_wanted(p);
    mem_free(racks);
}

void planner_done(struct planner *p)
{
    mem_free(p->nodes);
    mem_free(p->parts);
    mem_free(p->index_of);
}

bool part_caught_up(const struct seen_part *s, u32 replica)
{
    if (!s->fact) return false;
    for (u32 i = 0; i < s->fact->caught_up_count; i++)
        if (s->fact->caught_up[i] == replica) return true;
    return false;
}

/* A new member of a chunk group needs enough fragments to decode, and lists that name every chunk. */
static bool can_rebuild_chunks(const struct planner *p, const struct seen_part *s)
{
    struct erasure_code code = core_code_of(core_find_keyspace(p->core, s->part->keyspace));
    u32 remaining = 0, removed = 0;

    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct core_member *m = &s->part->members[i];
        if (m->role != CORE_VOTER) continue;
        remaining += !core_member_is_given_up(p->core, m);
        removed += core_find_node(p->core, m->node)->state == CORE_REMOVED;
    }
    /* Only a forced recovery removes so many. The group's chunks are lost, but new chunks will come. */
    bool is_loss_accepted = s->voters < removed + code.data;
    return (s->live >= code.data || is_loss_accepted) &&
           s->live >= u64_min(core_chunk_list_quorum(code, s->voters), remaining);
}

/* Does a majority of the voters live, before and after `in` (0: nobody) came and `out` went? A
 * change is decided by both, so it needs both. */
bool planner_quorum_holds(const struct planner *p, const struct seen_part *s, u32 in, u32 out)
{
    u32 voters = s->voters, live = s->live;

    if (MUTANT(core_plan_without_quorum)) return true;
    if (s->part->is_chunk_group) return can_rebuild_chunks(p, s);
    if (s->live < s->voters / 2 + 1) return false;
    if (in && core_part_member(s->part, in)->role != CORE_OBSERVER) {
        voters++;
        live += planner_lives(p, s, core_part_member(s->part, in));
    }
    if (out) {
        const struct core_member *m = core_part_member(s->part, out);
        if (m->role == CORE_VOTER) {
            voters--;
            live -= planner_lives(p, s, m);
        }
    }
    return voters > 0 && live >= voters / 2 + 1;
}

/* An eventual partition needs no majority to be copied. But where reads are promised to see every
 * acknowledged write, only an operator can give up those that silent nodes may have. */
bool planner_may_repair(const struct planner *p, const struct seen_part *s)
{
    const struct core_keyspace *k = core_find_keyspace(p->core, s->part->keyspace);

    if (planner_quorum_holds(p, s, 0, 0)) return true;
    if (!s->live || !core_engine_traits(k)->merges_writes) return false;
    for (u32 i = 0; i < s->part->member_count; i++) {
        const struct seen_node *n = planner_node(p, s->part->members[i].node);
        bool is_given_up = core_quorums_overlap(k) ? n->node->state == CORE_REMOVED : n->gone;
        if (!n->alive && !is_given_up) return false;
    }
    return true;
}

u32 planner_rack_mates(const struct planner *p, const struct seen_part *s, u32 without,
                       const struct seen_node *n)
{
    u32 mates = 0;

    for (u32 i = 0; i < s->part->member_count && !MUTANT(repair_ignores_racks); i++) {
        const struct core_member *m = &s->part->members[i];
        const struct seen_node *on = planner_node(p, m->node);
        mates += on->rack == n->rack && m->role != CORE_OBSERVER && m->replica != without &&
                 !on->gone;
    }
    return mates;
}

i32 planner_spread_gain(const struct planner *p, const struct seen_part *s,
                        const struct core_member *m, const struct seen_node *to)
{
    return (i32)planner_rack_mates(p, s, m->replica, planner_node(p, m->node)) -
           (i32)planner_rack_mates(p, s, m->replica, to);
}

bool planner_is_full(const struct planner *p) { return p->out->count >= CORE_PLAN_STEPS_MAX; }

bool planner_has_slot(const struct planner *p, const struct seen_node *n)
{
    const u64 *settings = p->core->cluster.settings;

    if (MUTANT(core_plan_ignores_throttle)) return true;
    u32 here = n->moving - (p->ignores_slow_moves ? n->moving_slowly : 0);
    u32 all = p->moves - (p->ignores_slow_moves ? p->slow_moves : 0);
    return here < settings[CORE_MOVES_PER_NODE] && all < settings[CORE_MOVES_AT_ONCE];
}

bool planner_leader_has_slot(const struct planner *p, const struct seen_part *s)
{
    const struct core_member *leader = core_part_member(s->part, s->part->leader);

    return !leader || planner_has_slot(p, planner_node(p, leader->node));
}

bool planner_has_no_spare(const struct planner *p, const struct seen_part *s, u32 out)
{
    for (u32 i = 0; i < p->node_count; i++)
        if (planner_is_spare(p, s, out, &p->nodes[i])) return false;
    return true;
}
