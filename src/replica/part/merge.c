/* Two neighbours become one (docs/design/cluster.md). The right freezes at an index F of its own log: behind it nothing
 * of its state changes. The left's log decides: where its MERGE entry is applied, on each replica, the local right is brought to F,
 * its rows are in the store, and the left takes them over in place. The left's log also decides to give up (CANCEL), so that no
 * two replicas see it differently.
 *
 * Bodies: FREEZE left:u64; UNFREEZE nothing; MERGE and MERGE_CANCEL right:u64 | index:u64 | term:u64 */
#include "replica/part/part_internal.h"

#include <stdio.h>

#define CUT_WAITS    (10 * NANOS_SEC)
#define REFREEZE_WAIT (250 * NANOS_MS) /* writes wait so long for a withdrawn FREEZE to come again */
#define NOT_MERGEABLE "it is not the right neighbour, the merge was given up, a flush is under way, or their databases were swapped apart"

bool merge_is_frozen(const struct part *p) { return p->merge.frozen_at.index != 0; }

bool part_is_frozen(const struct part *p) { return merge_is_frozen(p) || p->merge.absorbed; }

struct log_pos part_frozen_at(const struct part *p) { return p->merge.frozen_at; }

bool part_has_merged(const struct part *p, u64 right) { return p->merge.merged == right; }

bool part_has_applied_own_term(const struct part *p) { return p->apply.applied_term == raft_term(p->raft); }

/* Without a leader, a replica cannot know that the merge in its log is committed. */
bool part_waits_for_right(const struct part *p)
{
    return p->merge.waits || (!raft_leader(p->raft) && log_has_ahead(p, ENTRY_MERGE));
}

u64 part_lost_right(const struct part *p) { return p->merge.waits ? p->merge.lost_right : 0; }

bool part_cannot_replay(const struct part *p) { return p->apply.target && merge_took_rows(p); }

void part_ask_for_snapshot(struct part *p)
{
    part_finish_turn(p);
    struct raft_event ev = {.kind = RAFT_NEEDS_SNAPSHOT};

    p->now = env_mono(p->env);
    if (raft_is_leader(p->raft))
        part_resign(p);
    else if (!p->failed)
        p->failed = log_step(p, &ev);
}

/* ---- proposing: a state that is behind refuses nothing, the log decides ---- */

/* Whoever asked before has been replaced by a later controller. */
static void wait_for(struct part *p, const struct part_waiter *from)
{
    struct part_waiter before = p->merge.waiter;

    p->merge.waiter = *from;
    p->merge.planned = 0;
    part_answer(p, &before, PART_LOST, 0, str_from("", 0));
}

static void settle(struct part *p, enum part_status status, u64 index, str reply)
{
    struct part_waiter to = p->merge.waiter;

    p->merge.waiter = (struct part_waiter){0};
    p->merge.planned = 0;
    part_answer(p, &to, status, index, reply);
}

void merge_propose(struct part *p, u8 op, str body, u64 asked, const struct part_waiter *from)
{
    static const struct part_waiter nobody;
    /* Another group would get the rows, and never learn of the loss. */
    bool precedes_loss = op != ENTRY_MERGE && !merge_is_frozen(p) && ticks_may_owe_loss(p);

    if (op != ENTRY_SPLIT && !p->machine->ops->sharding) {
        part_answer(p, from, PART_REFUSED, 0, STR("this partition is not merged"));
    } else if (precedes_loss || !ticks_operation_ok(p, op, body, &nobody)) {
        part_answer(p, from, raft_is_leader(p->raft) ? PART_OVERLOADED : PART_NOT_LEADER, 0, str_from("", 0));
    } else {
        wait_for(p, from);
        p->merge.asked = asked;
        p->merge.asked_split = op == ENTRY_SPLIT;
        if (op == ENTRY_MERGE) p->merge.logged = raft_last(p->raft).index;
    }
}

void merge_on_became_leader(struct part *p)
{
    if (p->merge.planned) settle(p, PART_LOST, 0, str_from("", 0));
    p->merge.logged = log_has_ahead(p, ENTRY_MERGE) ? raft_last(p->raft).index : 0;
}

bool merge_holds_stamps(const struct part *p)
{
    return UNLIKELY(p->merge.logged > p->apply.applied || p->merge.planned ||
                    p->now < p->merge.refreeze_until);
}

void merge_refuse(struct part *p, u64 asked, str why)
{
    if (p->merge.asked == asked) settle(p, PART_REFUSED, 0, why);
}

void merge_put_off(struct part *p, u64 asked, enum part_status *status)
{
    *status = PART_OVERLOADED;
    if (p->merge.asked == asked) settle(p, PART_OVERLOADED, 0, STR(PART_HAS_OPEN_TXNS));
}

/* A merge waits for no learner, which is an observer then. One that lacks the frozen right gets a snapshot of the left. */
#define MERGING_ROLES (RAFT_VOTER | RAFT_OUTGOING | (MUTANT(merge_waits_for_observer) ? RAFT_LEARNER : 0))

/* Has every other member with one of these roles its log up to there? */
static bool others_have(const struct part *p, u8 roles, u64 index)
{
    const struct raft_config *c = raft_config(p->raft);
    struct raft_peer_status s;

    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].id != p->options.replica && c->members[i].roles & roles &&
            (!raft_peer_status(p->raft, c->members[i].id, &s) || s.match < index))
            return false;
    return true;
}

bool part_has_lagging_voter(const struct part *p)
{
    const struct raft_config *c = raft_config(p->raft);
    struct raft_peer_status s;

    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].id != p->options.replica && c->members[i].roles & MERGING_ROLES &&
            (!raft_peer_status(p->raft, c->members[i].id, &s) || s.catches_up || s.state == 2 ||
             p->now >= s.heard_at + PART_SILENT_AFTER))
            return true;
    return false;
}

void part_freeze(struct part *right, u64 left, const struct part_waiter *from)
{
    part_finish_turn(right);
    struct buf body = {0};

    /* Who is silent now would be waited for, and nothing is written meanwhile. One that was asked for before, perhaps of another leader, freezes
     * it anyway. */
    if (raft_is_leader(right->raft) && !merge_is_frozen(right) && part_has_lagging_voter(right) &&
        !log_has_ahead(right, ENTRY_FREEZE)) {
        part_answer(right, from, PART_REFUSED, 0, STR(PART_HAS_SILENT_REPLICA));
        return;
    }
    right->merge.refreeze_until = 0;
    buf_append_u64(&body, left);
    merge_propose(right, ENTRY_FREEZE, buf_str(&body), 0, from);
    buf_done(&body);
}

err part_final_decode(str reply, struct log_pos *out)
{
    struct reader r = reader_of(reply);

    out->index = reader_u64(&r);
    out->term = reader_u64(&r);
    return reader_end(&r);
}

void part_unfreeze(struct part *right, const struct part_waiter *from)
{
    part_finish_turn(right);
    ticks_operation(right, ENTRY_UNFREEZE, str_from("", 0), from);
}

bool merge_freeze_is_pending(const struct part *p)
{
    for (u64 i = raft_last(p->raft).index; i > p->apply.applied; i--) {
        const struct raft_entry *e = raft_entry_at(p->raft, i);
        if (e->kind != RAFT_COMMAND) continue;
        u8 op = entry_op(rcbuf_str(e->data));
        if (op == ENTRY_FREEZE || op == ENTRY_UNFREEZE) return op == ENTRY_FREEZE;
    }
    return false;
}

/* Writes are held until the freeze is requested again, so that a stream of long entries cannot
 * put it off for ever. */
bool merge_withdraw_freeze(struct part *p)
{
    static const struct part_waiter nobody;

    if (!ticks_operation_ok(p, ENTRY_UNFREEZE, str_from("", 0), &nobody)) return false;
    p->merge.logged = raft_last(p->raft).index;
    return true;
}

static void put_body(const struct part_merge *m, struct buf *out)
{
    buf_append_u64(out, m->right);
    buf_append_u64(out, m->final.index);
    buf_append_u64(out, m->final.term);
}

static bool get_body(str body, struct part_merge *m)
{
    struct reader r = reader_of(body);

    m->right = reader_u64(&r);
    m->final.index = reader_u64(&r);
    m->final.term = reader_u64(&r);
    return reader_end(&r) == OK && m->right && m->final.index;
}

static bool is_merged(const struct part *p, const struct part_merge *m)
{
    return p->merge.merged == m->right && p->merge.merged_final >= m->final.index;
}

static bool is_cancelled(const struct part *p, const struct part_merge *m)
{
    if (MUTANT(merge_done_though_given_up)) return false;
    return p->merge.cancelled == m->right && p->merge.cancelled_final >= m->final.index;
}

static struct part *local_right(struct part *p, u64 id)
{
    return p->host.replica ? p->host.replica(p->host.context, id) : NULL;
}

void part_merge(struct part *left, const struct part_merge *m, const struct part_waiter *from)
{
    part_finish_turn(left);
    wait_for(left, from);
    left->merge.planned = m->right;
    left->merge.planned_final = m->final;
    left->merge.logged = raft_last(left->raft).index;
}

/* A MERGE that the two states refuse must stay out of the log: the right is unfrozen afterwards,
 * and a replica that came to the entry later would wait for ever for the right to stand at F. So
 * the leader holds writes until it has applied its log, and then compares the states itself. */
static void propose_planned(struct part *p)
{
    struct part_merge m = {.right = p->merge.planned, .final = p->merge.planned_final};
    struct part_waiter from = p->merge.waiter;
    struct buf body = {0};

    if (!raft_is_leader(p->raft)) {
        settle(p, PART_NOT_LEADER, 0, str_from("", 0));
        return;
    }
    if (p->apply.applied < p->merge.logged || !part_gathered(p)) return;
    const struct part *right = is_merged(p, &m) ? NULL : local_right(p, m.right);
    if (right && p->machine->ops->sharding && !p->machine->ops->sharding->can_merge(p->machine, right->machine)) {
        settle(p, PART_REFUSED, 0, STR(NOT_MERGEABLE));
        return;
    }
    p->merge.waiter = (struct part_waiter){0};
    p->merge.planned = 0;
    put_body(&m, &body);
    merge_propose(p, ENTRY_MERGE, buf_str(&body), m.right, &from);
    buf_done(&body);
}

void part_merge_cancel(struct part *left, const struct part_merge *m, const struct part_waiter *from)
{
    part_finish_turn(left);
    struct buf body = {0};

    put_body(m, &body);
    ticks_operation(left, ENTRY_MERGE_CANCEL, buf_str(&body), from);
    buf_done(&body);
}

/* ---- applying: the right's side ---- */

err merge_apply_freeze(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                       enum part_status *status)
{
    struct reader r = reader_of(e->body);
    u64 left = reader_u64(&r);
    struct raft_config members;

    if (reader_end(&r) || !left) return ERR_MALFORMED;
    if (merge_is_frozen(p) && p->merge.left == left) return OK; /* asked again */
    raft_config_at(p->raft, at.index, &members);
    if (merge_is_frozen(p) || raft_config_is_joint(&members)) {
        *status = PART_REFUSED;
        buf_append_text(reply, merge_is_frozen(p) ? "it is merged into another" : "its members are changing");
        settle(p, PART_REFUSED, 0, buf_str(reply));
        return OK;
    }
    if (!machine_drain(p->machine, true)) {
        merge_put_off(p, 0, status);
        return OK;
    }
    p->merge.frozen_at = at;
    p->merge.left = left;
    p->checkpoint.wanted = true;       /* the left needs its rows in the store */
    p->checkpoint.at_least = at.index; /* also if an earlier checkpoint is still running */
    return OK;
}

err merge_apply_unfreeze(struct part *p, struct buf *reply, enum part_status *status)
{
    if (p->merge.absorbed) {
        *status = PART_REFUSED;
        buf_append_text(reply, "it was merged");
        return OK;
    }
    if (p->merge.logged > p->apply.applied) p->merge.refreeze_until = p->now + REFREEZE_WAIT;
    settle(p, PART_LOST, 0, str_from("", 0));
    p->merge.frozen_at = (struct log_pos){0, 0};
    p->merge.left = 0;
    return OK;
}

/* ---- applying: the left's side ---- */

static bool has_logged(const struct part *right, struct log_pos final)
{
    return raft_durable(right->raft) >= final.index && raft_term_at(right->raft, final.index) == final.term;
}

/* The local right, at exactly its end and with all of its rows in the store. The merge was decided, so what the right's log holds
 * up to F is committed, whether its own leader has said so or not. */
static bool is_at_its_end(struct part *right, struct log_pos final)
{
    if (right->preempt.turn) return false;
    if (right->merge.absorbed || right->shipping.in.committing) return false;
    if (right->apply.applied < final.index) {
        if (has_logged(right, final)) right->apply.target = u64_max(right->apply.target, final.index);
        return false;
    }
    if (right->merge.frozen_at.index != final.index || right->merge.frozen_at.term != final.term) return false;
    if (right->checkpoint.running || !store_is_quiet(right->store) ||
        right->checkpoint.marker.index < final.index) {
        right->checkpoint.wanted = true;
        return false;
    }
    return true;
}

static bool can_take_rows(struct part *p)
{
    if (store_can_take_rows(p->store) && !p->checkpoint.running && !p->split.child) return true;
    p->checkpoint.wanted = true;
    return false;
}

bool merge_is_ready(struct part *p, const struct entry *e)
{
    struct part_merge m;

    p->merge.waits = false;
    if (!get_body(e->body, &m) || is_merged(p, &m) || is_cancelled(p, &m) || merge_is_frozen(p)) return true;
    struct part *right = local_right(p, m.right);
    if (right && can_take_rows(p) && is_at_its_end(right, m.final)) return true;
    if (right && p->host.wake && !MUTANT(merge_leaves_the_right_asleep)) p->host.wake(p->host.context, m.right);
    if (right && MUTANT(merge_before_the_right_has_ended)) return can_take_rows(p) && !right->checkpoint.running;
    p->merge.waits = true;
    bool is_lost = !right || (right->apply.applied < m.final.index && !has_logged(right, m.final));
    p->merge.lost_right = is_lost ? m.right : 0;
    return false;
}

err merge_apply(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                enum part_status *status)
{
    struct part_merge m;
    struct part *right;

    if (!get_body(e->body, &m)) return ERR_MALFORMED;
    if (is_merged(p, &m)) return OK;
    bool refused = is_cancelled(p, &m) || merge_is_frozen(p);
    if (!refused) {
        right = local_right(p, m.right);
        refused = !p->machine->ops->sharding->can_merge(p->machine, right->machine);
    }
    if (refused) {
        *status = PART_REFUSED;
        buf_append_text(reply, NOT_MERGEABLE);
        merge_refuse(p, m.right, buf_str(reply));
        return OK;
    }
    u64 ahead_us = machine_ahead_us(p->machine);
    p->machine->ops->sharding->merge(p->machine, right->machine, at.index, e->apply_ver);
    if (!MUTANT(merge_forgets_sessions))
        session_unite(p->sessions, right->sessions, machine_ahead_us(p->machine) - ahead_us,
                      machine_ahead_us(p->machine) - machine_ahead_us(right->machine));
    right->merge.absorbed = true;
    store_drop_local(p->store, m.right);
    p->merge.merged = m.right;
    p->merge.merged_final = m.final.index;
    p->merge.at = at.index;
    p->merge.since = p->now;
    p->merge.right = m.right;
    p->checkpoint.wanted = true;
    p->checkpoint.at_least = u64_max(p->checkpoint.at_least, at.index);
    return OK;
}

err merge_apply_cancel(struct part *p, const struct entry *e, struct buf *reply, enum part_status *status)
{
    struct part_merge m;

    if (!get_body(e->body, &m)) return ERR_MALFORMED;
    if (is_merged(p, &m)) {
        *status = PART_REFUSED;
        buf_append_text(reply, "it is merged already");
        return OK;
    }
    p->merge.cancelled = m.right;
    p->merge.cancelled_final = m.final.index;
    return OK;
}

bool merge_took_rows(const struct part *p)
{
    return part_is_empty(p) && part_shares_block(p) && !MUTANT(merged_partition_comes_back);
}

/* ---- until it is durable, and behind that ---- */

void merge_release(struct part *p, u64 right)
{
    struct part *r = local_right(p, right);

    if (r) store_give_up(r->store);
    if (p->host.gone) p->host.gone(p->host.context, right);
}

void merge_on_checkpoint(struct part *p, u64 index)
{
    u64 right = p->merge.right;
    char line[96];

    if (!right || index < p->merge.at) return;
    p->merge.right = 0;
    snprintf(line, sizeof line, "merged part=%llu right=%llu index=%llu", (unsigned long long)p->options.id,
             (unsigned long long)right, (unsigned long long)p->merge.at);
    p->host.log(p->host.context, LOG_INFO, line);
    merge_release(p, right);
}

/* Behind a split or a merge the log must not begin before it: who joins later has no right neighbour to take in, and may have the
 * child beside it, whose rows the entries of before would read and write. Members that have not come so far are given
 * time to take the entry rather than a snapshot. */
u64 merge_log_floor(const struct part *p)
{
    if (p->merge.at == 0 || p->checkpoint.marker.index < p->merge.at) return 0;
    if (!raft_is_leader(p->raft) || p->now >= p->merge.since + CUT_WAITS) return p->merge.at;
    return others_have(p, MERGING_ROLES | RAFT_LEARNER, p->merge.at) ? p->merge.at : 0;
}

/* Who joined now would be sent it, and has no right neighbour to take in: it would wait for ever, as a voter and even as the leader.
 * Another leader than the one that carried it out may not have cut its log yet. */
bool merge_is_in_log(const struct part *p)
{
    return p->merge.at && raft_first(p->raft).index < p->merge.at && !MUTANT(joins_before_the_log_is_cut);
}

bool merge_holds_snapshots(const struct part *p)
{
    return p->merge.waits || p->checkpoint.marker.index < p->merge.at;
}

/* Has what was asked for been applied? The right of a merge may be the child of a split before. */
static bool was_done(const struct part *p)
{
    if (p->merge.asked_split) return p->merge.split_done == p->merge.asked;
    return p->merge.merged == p->merge.asked || (MUTANT(merge_done_by_its_split) && p->merge.split_done == p->merge.asked);
}

/* What freeze and merge are answered for. */
void merge_turn(struct part *p)
{
    if (p->merge.looks_back && part_gathered(p)) { /* the node died between the checkpoint and `gone` */
        p->merge.looks_back = false;
        struct part *right = p->merge.merged && !p->merge.right ? local_right(p, p->merge.merged) : NULL;
        if (right && part_is_empty(right)) merge_release(p, p->merge.merged);
    }
    if (p->merge.at && raft_first(p->raft).index < p->merge.at && merge_log_floor(p)) checkpoint_compact(p);
    if (p->merge.planned) propose_planned(p);
    if (p->merge.planned || !p->merge.waiter.number) return;
    if (!raft_is_leader(p->raft)) {
        settle(p, PART_LOST, 0, str_from("", 0));
    } else if (!p->merge.asked && merge_is_frozen(p)) {
        struct log_pos at = p->merge.frozen_at;
        struct buf reply = {0};
        if (p->checkpoint.marker.index < at.index || !store_is_quiet(p->store) || !others_have(p, MERGING_ROLES, at.index) ||
            raft_durable(p->raft) < at.index || log_has_ahead(p, ENTRY_UNFREEZE))
            return;
        buf_append_u64(&reply, at.index);
        buf_append_u64(&reply, at.term);
        settle(p, PART_DONE, at.index, buf_str(&reply));
        buf_done(&reply);
    } else if (p->merge.asked && was_done(p) && raft_first(p->raft).index >= p->merge.at && !p->merge.right && !p->split.child) {
        settle(p, PART_DONE, p->merge.at, str_from("", 0));
    }
}

/* ---- in the marker ---- */

bool merge_has_state(const struct part *p)
{
    return p->merge.frozen_at.index || p->merge.cancelled || p->merge.merged || p->merge.at;
}

void merge_encode(const struct part *p, struct buf *out)
{
    buf_append_u64(out, p->merge.frozen_at.index);
    buf_append_u64(out, p->merge.frozen_at.term);
    buf_append_u64(out, p->merge.left);
    buf_append_u64(out, p->merge.cancelled);
    buf_append_u64(out, p->merge.cancelled_final);
    buf_append_u64(out, p->merge.merged);
    buf_append_u64(out, p->merge.merged_final);
    buf_append_u64(out, p->merge.at);
}

void merge_decode(struct part *p, struct reader *r)
{
    struct part_waiter waiter = p->merge.waiter;

    memset(&p->merge, 0, sizeof p->merge);
    p->merge.waiter = waiter;
    p->merge.looks_back = true;
    if (!r) return;
    p->merge.frozen_at.index = reader_u64(r);
    p->merge.frozen_at.term = reader_u64(r);
    p->merge.left = reader_u64(r);
    p->merge.cancelled = reader_u64(r);
    p->merge.cancelled_final = reader_u64(r);
    p->merge.merged = reader_u64(r);
    p->merge.merged_final = reader_u64(r);
    p->merge.at = reader_u64(r);
}
