/* Operations on partitions, one at a time each, in steps: docs/formats/core.md draws them. Begun by
 * whoever follows the planner or an operator, moved on by what the group itself reports. Every
 * command names the epoch of the entry it was decided on; on another one nothing happens and the
 * fresh entry is the answer. */
#include "model/core/core_internal.h"

#include "base/mutant.h"
#include "model/core/moves.h"

/* The partition, at the epoch the command was decided on. */
static struct core_part *the_part(struct core_call *call)
{
    struct core_part *p = core_find_part(call->core, call->cmd->part);

    if (!p) {
        core_refuse(call, CORE_NO_SUCH, "there is no partition %llu (any more): read the map again",
                    (unsigned long long)call->cmd->part);
        return NULL;
    }
    if (p->epoch == call->cmd->epoch || MUTANT(core_stale_report_taken)) return p;
    core_refuse_stale(call, p);
    return NULL;
}

static const char *const op_words[CORE_OP_KINDS] = {"nothing", "a move",  "a removal",
                                                    "a split", "a merge", "a merge"};

static bool is_idle(struct core_call *call, const struct core_part *p)
{
    if (p->op.kind == CORE_OP_NONE) return true;
    core_refuse(call, CORE_BUSY, "%s is under way on partition %llu: wait for its end",
                op_words[p->op.kind], (unsigned long long)p->id);
    return false;
}

static void begin(struct core_call *call, struct core_part *p, struct core_op op)
{
    op.step = CORE_STEP_BEGUN;
    op.begun = call->core->cluster.epoch + 1;
    p->op = op;
    core_save_part(call, p);
}

/* ---- members: MOVE and REMOVE ---- */

/* A replica of registers that has lost its promises cannot be refilled, as nobody else knows them: another member takes its place, on its own node.
 * A member of a chunk group changes to another disk of its node in the same way. */
static bool is_made_anew(const struct core_call *call, const struct core_part *p,
                         const struct core_node *n, const struct core_member *leaving)
{
    return call->cmd->other == CORE_HAS_LOST && leaving && leaving->node == n->id &&
           (core_part_traits(call->core, p)->agrees_per_key ||
            (p->is_chunk_group && call->core->cluster.version >= 4));
}

static void begin_move(struct core_call *call, struct core_part *p)
{
    struct core *c = call->core;
    const struct core_node *n = core_find_node(c, call->cmd->node);
    u32 out = call->cmd->replica;
    const struct core_member *leaving = out ? core_part_member(p, out) : NULL;
    bool is_observer = leaving ? leaving->role == CORE_OBSERVER
                               : call->cmd->other == CORE_AS_OBSERVER && c->cluster.version >= 3;
    enum core_role role = is_observer ? CORE_OBSERVER : CORE_LEARNER;

    if (!n || n->state != CORE_UP)
        core_refuse(call, CORE_NO_SUCH, "node %u is not up: choose one that is", call->cmd->node);
    else if (core_part_lives_on(c, p, n->id) && !is_made_anew(call, p, n, leaving) &&
             !MUTANT(core_two_replicas_on_a_node))
        core_refuse(
            call, CORE_UNSAFE,
            "node %u holds a replica of partition %llu already, and two on one node would be "
            "lost together",
            n->id, (unsigned long long)p->id);
    else if (out && (!leaving || leaving->role == CORE_LEARNER))
        core_refuse(call, CORE_NO_SUCH, "partition %llu has no voter number %u",
                    (unsigned long long)p->id, out);
    else if (!out && !is_observer && core_part_voters(p) >= core_part_wanted(c, p))
        core_refuse(call, CORE_UNSAFE,
                    CORE_WORDING(call,
                                 "partition %llu has its %u replicas: name the one that leaves, or "
                                 "set replicas higher",
                                 "partition %llu already has its %u replicas: name the replica to "
                                 "replace, or set replicas higher"),
                    (unsigned long long)p->id, core_part_voters(p));
    else if (p->member_count >= core_part_members_max(p))
        core_refuse(call, CORE_LIMIT, "partition %llu has %u members: remove one first",
                    (unsigned long long)p->id, p->member_count);
    if (call->status || !core_check_destination(call, p, n, role, out)) return;
    u8 position = leaving ? leaving->position : p->is_chunk_group ? core_chunk_free_position(p) : 0;
    struct core_member *in = core_part_add(c, p, n, role);
    in->position = position;
    begin(call, p, (struct core_op){.kind = CORE_OP_MOVE, .in = in->replica, .out = out});
    buf_append_u32(&call->result, in->replica);
}

/* A Raft group may fall short by a single voter, which the planner then adds again. Raft commits the
 * removal, and so all earlier entries, on at least two of the remaining voters. */
static bool may_be_rebuilt(const struct core_call *call, const struct core_part *p)
{
    u32 voters = core_part_voters(p);

    return call->cmd->other == CORE_TO_REBUILD && call->core->cluster.version >= 4 &&
           core_part_traits(call->core, p)->has_leader && p->id != CORE_GROUP && voters >= 3 &&
           voters == core_part_wanted(call->core, p);
}

static void begin_remove(struct core_call *call, struct core_part *p)
{
    const struct core_member *m = core_part_member(p, call->cmd->replica);

    if (!m) {
        core_refuse(call, CORE_NO_SUCH, "partition %llu has no replica number %u",
                    (unsigned long long)p->id, call->cmd->replica);
        return;
    }
    if (m->role != CORE_OBSERVER && core_part_voters(p) <= core_part_wanted(call->core, p) &&
        !may_be_rebuilt(call, p) && !MUTANT(core_removed_below_wanted)) {
        core_refuse(
            call, CORE_UNSAFE,
            "partition %llu has %u replicas and its keyspace keeps %llu: move one instead, or "
            "set replicas lower first",
            (unsigned long long)p->id, core_part_voters(p),
            (unsigned long long)core_part_wanted(call->core, p));
        return;
    }
    begin(call, p, (struct core_op){.kind = CORE_OP_REMOVE, .out = m->replica});
}

/* ---- SPLIT and MERGE ---- */

static bool split_point_is_inside(const struct core_part *p, u16 slot, str key)
{
    if (!p->is_range) return key.len == 0 && slot > p->slot_first && slot <= p->slot_last;
    if (slot || key.len == 0 || key.len > CORE_KEY_BYTES_MAX) return false;
    return str_compare(key, p->from) > 0 && (p->to.len == 0 || str_compare(key, p->to) < 0);
}

static void begin_split(struct core_call *call, struct core_part *p)
{
    struct core *c = call->core;

    if (p->id == CORE_GROUP || p->keyspace == CORE_KEYSPACE)
        core_refuse(call, CORE_UNSAFE,
                    CORE_WORDING(call, "the core is one partition: it is never split",
                                 "the partition of the metadata service (core) cannot be split"));
    else if (!split_point_is_inside(p, call->cmd->slot, call->cmd->key))
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "partition %llu cannot be split there: name a %s behind its first "
                                 "and up to its last",
                                 "partition %llu cannot be split there: name a %s inside the "
                                 "partition, other than its first"),
                    (unsigned long long)p->id, p->is_range ? "key" : "slot");
    else if (c->part_count >= CORE_PARTS_MAX)
        core_refuse(call, CORE_LIMIT, "a cluster has at most %d partitions", CORE_PARTS_MAX);
    else if (call->cmd->node != CORE_NODE_ANY)
        core_check_pin(call, call->cmd->node);
    if (call->status || !core_check_part_ids(call, 1)) return;
    u64 other = c->cluster.next_part++;
    begin(call, p,
          (struct core_op){.kind = CORE_OP_SPLIT,
                           .other = other,
                           .slot = call->cmd->slot,
                           .key = str_copy(call->cmd->key),
                           .upper_prefers = call->cmd->node});
    buf_append_u64(&call->result, other);
}

static bool are_neighbours(const struct core_part *left, const struct core_part *right)
{
    if (left->keyspace != right->keyspace) return false;
    if (left->is_range) return left->to.len && str_equal(left->to, right->from);
    return left->slot_last + 1 == right->slot_first;
}

static bool has_lost_member(const struct core *c, const struct core_part *p)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].role == CORE_VOTER && core_member_is_lost(c, &p->members[i])) return true;
    return false;
}

static void begin_merge(struct core_call *call, struct core_part *p)
{
    struct core_part *right = core_find_part(call->core, call->cmd->other);

    if (!right || !are_neighbours(p, right)) {
        core_refuse(call, CORE_INVALID, "partition %llu is not the right neighbour of %llu",
                    (unsigned long long)call->cmd->other, (unsigned long long)p->id);
        return;
    }
    if (!is_idle(call, right)) return;
    if (!core_parts_share_voters(p, right)) {
        core_refuse(call, CORE_UNSAFE,
                    "partitions %llu and %llu are not on the same nodes: move them together first",
                    (unsigned long long)p->id, (unsigned long long)right->id);
        return;
    }
    /* The merge could not end, and no replica is replaced while it is under way. */
    if (call->core->cluster.version >= 3 &&
        (has_lost_member(call->core, p) || has_lost_member(call->core, right))) {
        core_refuse(
            call, CORE_UNSAFE,
            CORE_WORDING(
                call,
                "partition %llu or %llu has lost a replica with a disk: wait until it is replaced",
                "partition %llu or %llu has a replica on a replaced disk: wait until that replica "
                "is rebuilt"),
            (unsigned long long)p->id, (unsigned long long)right->id);
        return;
    }
    begin(call, p, (struct core_op){.kind = CORE_OP_MERGE, .other = right->id});
    begin(call, right, (struct core_op){.kind = CORE_OP_MERGED, .other = p->id});
    right->op.begun = p->op.begun;
    core_save_part(call, right);
}

void core_do_part_begin(struct core_call *call)
{
    struct core_part *p = the_part(call);

    if (!p || !is_idle(call, p)) return;
    bool cuts = call->cmd->kind != CORE_OP_MOVE && call->cmd->kind != CORE_OP_REMOVE;
    if (cuts && !core_part_traits(call->core, p)->can_split) {
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(
                call,
                "partition %llu is of a keyspace without leaders: its slots stay as they were made",
                "partition %llu belongs to a leaderless keyspace and cannot be split or merged"),
            (unsigned long long)p->id);
        return;
    }
    const struct core_model *model = core_keyspace_model(core_keyspace(call->core, p->keyspace));
    if (cuts && !model->can_split) {
        core_refuse(call, CORE_INVALID,
                    "partitions of a keyspace with model=%s neither split nor merge", model->name);
        return;
    }
    if (cuts && !core_keyspace_can_split(core_find_keyspace(call->core, p->keyspace))) {
        core_refuse(call, CORE_INVALID,
                    "a bucket with a residency does not split, because every node would store the "
                    "object name at the boundary");
        return;
    }
    switch (call->cmd->kind) {
    case CORE_OP_MOVE: begin_move(call, p); break;
    case CORE_OP_REMOVE: begin_remove(call, p); break;
    case CORE_OP_SPLIT: begin_split(call, p); break;
    case CORE_OP_MERGE: begin_merge(call, p); break;
    default: core_refuse(call, CORE_INVALID, "operation %u cannot be begun", call->cmd->kind);
    }
}

/* ---- moving on ---- */

/* Which step may follow which; 0 is the end without an effect. */
static bool may_follow(u8 kind, u8 step, u8 next)
{
    static const u32 after[CORE_OP_KINDS][CORE_STEPS] = {
        [CORE_OP_MOVE] = {[CORE_STEP_BEGUN] = BIT(CORE_STEP_PREPARED) | BIT(CORE_STEP_UNDO),
                          [CORE_STEP_PREPARED] = BIT(CORE_STEP_SWAP) | BIT(CORE_STEP_UNDO)},
        [CORE_OP_SPLIT] = {[CORE_STEP_BEGUN] = BIT(CORE_STEP_PREPARED) | BIT(CORE_STEP_NONE)},
        [CORE_OP_MERGE] = {[CORE_STEP_BEGUN] = BIT(CORE_STEP_PREPARED) | BIT(CORE_STEP_NONE)},
    };
    return next < CORE_STEPS && (after[kind][step] & BIT(next));
}

bool core_move_has_lost_destination(const struct core *c, const struct core_part *p)
{
    if (c->cluster.version < 4 || p->op.kind != CORE_OP_MOVE || p->op.step != CORE_STEP_SWAP ||
        core_part_traits(c, p)->self_governed)
        return false;
    const struct core_member *in = core_part_member(p, p->op.in);
    return core_node(c, in->node)->state == CORE_REMOVED || core_member_is_lost(c, in);
}

/* Where nobody leads, `in` itself says that it has all, and a node that was removed says nothing any more. The old members have what was
 * acknowledged meanwhile, as nothing counted without them. Those of a ledger change by its own word. */
bool core_move_hangs(const struct core *c, const struct core_part *p)
{
    if (p->op.kind != CORE_OP_MOVE || p->op.step != CORE_STEP_SWAP ||
        core_part_traits(c, p)->has_leader)
        return false;
    if (core_part_traits(c, p)->self_governed) return false;
    return core_node(c, core_part_member(p, p->op.in)->node)->state == CORE_REMOVED ||
           core_move_has_lost_destination(c, p);
}

void core_do_part_step(struct core_call *call)
{
    struct core_part *p = the_part(call);
    u8 next = call->cmd->step;

    if (!p) return;
    bool may = may_follow(p->op.kind, p->op.step, next) ||
               (next == CORE_STEP_UNDO && (core_move_hangs(call->core, p) || core_move_has_lost_destination(call->core, p)));
    if (!may) {
        core_refuse(call, CORE_INVALID, "step %u does not follow step %u of %s", next, p->op.step,
                    op_words[p->op.kind]);
        return;
    }
    if (next == CORE_STEP_SWAP) {
        const struct core_member *in = core_part_member(p, p->op.in);
        const struct core_node *n = core_find_node(call->core, in->node);
        if (n->state != CORE_UP) {
            core_refuse(call, CORE_UNSAFE,
                        "node %u is not up any more and must not become a voter of partition %llu: "
                        "undo the move",
                        n->id, (unsigned long long)p->id);
            return;
        }
        /* A ledger's members may have admitted the replica already. */
        if (in->role == CORE_LEARNER && !core_part_traits(call->core, p)->self_governed &&
            !MUTANT(swap_ignores_datacentres) &&
            !core_check_destination(call, p, n, CORE_LEARNER, 0))
            return;
    }
    if (next == CORE_STEP_NONE) {
        struct core_part *right = p->op.kind == CORE_OP_MERGE
                                      ? core_find_part(call->core, p->op.other)
                                      : NULL;
        core_op_clear(p);
        if (right) {
            core_op_clear(right);
            core_save_part(call, right);
        }
    } else {
        p->op.step = next;
    }
    core_save_part(call, p);
}

/* ---- done, says the group ---- */

static void done_move(struct core_call *call, struct core_part *p)
{
    u32 in = p->op.in, out = p->op.out, node = 0;

    if (p->op.step == CORE_STEP_UNDO) {
        out = in;
    } else if (core_part_member(p, in)->role == CORE_LEARNER) {
        core_part_member(p, in)->role = CORE_VOTER;
    }
    core_op_clear(p);
    if (out) {
        node = core_part_member(p, out)->node;
        core_part_remove(call->core, p, out);
    }
    core_save_part(call, p);
    if (node) core_note_drained(call, node);
}

/* A founder that joins the upper half with an empty log may vote only if the map can tell that no
 * earlier disk has voted there. A node that changed since the split began may have had another. */
static void bind_to_disks(const struct core *c, struct core_part *upper, u64 begun)
{
    for (u32 i = 0; i < upper->member_count; i++) {
        struct core_member *m = &upper->members[i];
        const struct core_node *n = core_find_node(c, m->node);
        if (!core_member_has_incarnation(m) && n->changed < begun) m->incarnation = n->incarnation;
    }
}

static void done_split(struct core_call *call, struct core_part *p)
{
    struct core *c = call->core;
    struct core_part *upper = mem_zalloc(sizeof *upper);

    upper->id = p->op.other;
    upper->keyspace = p->keyspace;
    upper->is_range = p->is_range;
    upper->slot_first = p->op.slot;
    upper->slot_last = p->slot_last;
    upper->from = str_copy(p->op.key);
    upper->to = p->to; /* handed over */
    upper->next_replica = p->next_replica +
                          1; /* so that its members never look like founders: it has a past */
    upper->member_count = p->member_count;
    memcpy(upper->members, p->members, sizeof upper->members);
    while (MUTANT(split_loses_observers) &&
           upper->members[upper->member_count - 1].role == CORE_OBSERVER)
        upper->member_count--;
    if (c->cluster.version >= 3) bind_to_disks(c, upper, p->op.begun);
    upper->prefer_node = p->op.upper_prefers ? p->op.upper_prefers : p->prefer_node;
    if (upper->prefer_node == CORE_NODE_ANY) upper->prefer_node = 0;
    p->to = str_copy(p->op.key);
    if (!p->is_range) {
        p->slot_last = (u16)(p->op.slot - 1);
        if (MUTANT(core_split_loses_a_slot)) p->slot_last--;
    }
    core_op_clear(p);
    core_save_part(call, p);
    core_add_part(c, upper);
    core_save_part(call, upper);
}

static void done_merge(struct core_call *call, struct core_part *p)
{
    struct core *c = call->core;
    struct core_part *right = core_find_part(c, p->op.other);

    assert(right->op.kind == CORE_OP_MERGED);
    mem_free((void *)(uintptr_t)p->to.at);
    p->to = str_copy(right->to);
    p->slot_last = right->slot_last;
    core_op_clear(p);
    core_save_part(call, p);
    core_note_gone(call, CORE_PART, right->id);
    core_drop_part(c, right);
}

void core_do_part_done(struct core_call *call)
{
    struct core_part *p = the_part(call);
    u32 node;

    if (!p) return;
    u8 kind = p->op.kind, step = p->op.step;
    if (kind == CORE_OP_MOVE && (step == CORE_STEP_SWAP || step == CORE_STEP_UNDO)) {
        done_move(call, p);
    } else if (kind == CORE_OP_REMOVE) {
        u32 out = p->op.out;
        node = core_part_member(p, out)->node;
        core_op_clear(p);
        core_part_remove(call->core, p, out);
        core_save_part(call, p);
        core_note_drained(call, node);
    } else if (kind == CORE_OP_SPLIT && step == CORE_STEP_PREPARED) {
        done_split(call, p);
    } else if (kind == CORE_OP_MERGE && step == CORE_STEP_PREPARED) {
        done_merge(call, p);
    } else {
        core_refuse(call, CORE_INVALID, "%s at step %u cannot be done yet", op_words[kind], step);
    }
}

/* ---- who leads: fenced by the group's own term, not by the entry's epoch ---- */

void core_do_part_leader(struct core_call *call)
{
    struct core_part *p = core_find_part(call->core, call->cmd->part);
    u64 term = call->cmd->term;

    if (!p) {
        core_refuse(call, CORE_NO_SUCH, "there is no partition %llu (any more)",
                    (unsigned long long)call->cmd->part);
        return;
    }
    if (term < p->leader_term && !MUTANT(core_old_leader_taken)) {
        core_refuse(call, CORE_STALE, "partition %llu had a leader in term %llu, after term %llu",
                    (unsigned long long)p->id, (unsigned long long)p->leader_term,
                    (unsigned long long)term);
        core_part_encode(p, &call->result);
        return;
    }
    if (!core_part_member(p, call->cmd->replica)) {
        core_refuse(call, CORE_NO_SUCH, "partition %llu has no replica number %u",
                    (unsigned long long)p->id, call->cmd->replica);
        core_part_encode(p, &call->result);
        return;
    }
    if (term == p->leader_term && call->cmd->replica == p->leader) return;
    p->leader_term = term;
    p->leader = call->cmd->replica;
    core_save_leader(call, p);
}
