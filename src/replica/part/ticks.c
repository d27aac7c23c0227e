/* Entries that the partition itself writes: TICKs, by which keys expire and stamps tell their time,
 * the first slots, and what split.c and merge.c ask for. */
#include "replica/part/loss.h"
#include "replica/part/part_internal.h"

u64 ticks_under_way(const struct part *p, u64 now_us)
{
    return p->ticks.index > p->apply.applied && p->ticks.us >= now_us ? p->ticks.index : 0;
}

/* An entry of the partition itself. An err: refused by Raft. */
static err propose_entry(struct part *p, struct entry *e, const struct part_waiter *from,
                         u64 *index)
{
    e->apply_ver = stamp_apply_ver(p);
    /* Older replicas stop at an operation of a later level. */
    assert(!p->host.level || entry_op_level(e->op) <= p->host.level(p->host.context));
    struct rcbuf *data = entry_make(e);
    struct raft_proposal proposal = {.kind = RAFT_COMMAND, .data = data};
    struct pending who = {.waiter = *from};
    *index = raft_last(p->raft).index + 1;
    err failed = submit_propose(p, &proposal, &who, 1);
    if (failed) rcbuf_unref(data);
    return failed;
}

static err propose_own(struct part *p, u8 op, u64 hlc, str body, const struct part_waiter *from,
                       u64 *index)
{
    struct entry e = {.op = op, .hlc = hlc, .body = body};
    return propose_entry(p, &e, from, index);
}

u64 ticks_session(struct part *p, u8 op, const struct session_id *id)
{
    static const struct part_waiter nobody;
    static const u8 for_ever[8] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f};
    struct entry e = {.op = op, .session = *id};
    u64 index;

    if (!ticks_may_stamp(p) || ticks_wait_for_span(p)) return 0;
    if (op == ENTRY_SESSION_OPEN) e.body = str_from(for_ever, sizeof for_ever);
    e.hlc = stamp_next(p, stamp_time_us(p));
    return propose_entry(p, &e, &nobody, &index) ? 0 : index;
}

bool ticks_wait_for_span(struct part *p)
{
    static const struct part_waiter nobody;
    struct buf body = {0};
    const struct part_options *o = &p->options;
    const struct machine_ops *ops = p->machine->ops;

    if (LIKELY(!o->slot_last || !ops->sharding || !ops->sharding->is_unbounded(p->machine)))
        return false;
    if (o->slot_first == 0 && o->slot_last == SLOTS - 1) return false;
    if (p->ticks.span_index > p->apply.applied && p->ticks.span_term == raft_term(p->raft))
        return true;
    buf_append_u16(&body, o->slot_first);
    buf_append_u16(&body, o->slot_last);
    err e = propose_own(p, ENTRY_SPAN, stamp_next(p, stamp_time_us(p)), buf_str(&body), &nobody,
                        &p->ticks.span_index);
    p->ticks.span_term = e ? 0 : raft_term(p->raft); /* refused: it is tried again */
    buf_done(&body);
    return true;
}

bool ticks_operation_ok(struct part *p, u8 op, str body, const struct part_waiter *from)
{
    u64 index;

    p->now = env_mono(p->env);
    if (!raft_is_leader(p->raft) || cut_holds_writes(p) || !stamp_is_ready(p) ||
        ticks_wait_for_span(p))
        return false;
    return !propose_own(p, op, stamp_next(p, stamp_time_us(p)), body, from, &index);
}

void ticks_operation(struct part *p, u8 op, str body, const struct part_waiter *from)
{
    if (ticks_operation_ok(p, op, body, from)) return;
    part_answer(p, from, raft_is_leader(p->raft) ? PART_OVERLOADED : PART_NOT_LEADER, 0,
                str_from("", 0));
}

static u64 propose_tick(struct part *p, u64 hlc, str body)
{
    static const struct part_waiter nobody;
    static const u8 no_keys[4];
    u64 index;

    if (body.len == 0) body = str_from(no_keys, 4);
    if (propose_own(p, ENTRY_TICK, hlc, body, &nobody, &index)) return 0;
    p->stats.ticks++;
    return index;
}

static bool has_noted_own_loss(const struct part *p)
{
    return !p->options.accepts_loss || raft_config(p->raft)->count > 1 ||
           (p->ticks.loss_noted_term && p->ticks.loss_index <= p->apply.applied);
}

bool part_has_logged_loss(struct part *p)
{
    return !p->machine->ops->loss.note ||
           (has_noted_own_loss(p) && part_durable(p) >= p->apply.applied);
}

/* A recovery is in the group's configuration, so every leader knows of it. A node that is alone knows of its loss for one start. */
static u64 latest_loss(const struct part *p)
{
    const struct raft_recoveries *recoveries = &raft_config(p->raft)->recoveries;

    if (!has_noted_own_loss(p)) return raft_term(p->raft);
    return recoveries->count ? recoveries->items[recoveries->count - 1].term : 0;
}

static void put_loss_tick(const struct part *p, struct buf *body)
{
    if (latest_loss(p)) p->machine->ops->loss.note(p->machine, latest_loss(p), body);
}

bool ticks_may_owe_loss(const struct part *p)
{
    return p->machine->ops->loss.note && p->ticks.loss_noted_term != raft_term(p->raft) &&
           latest_loss(p);
}

static void note_past_loss(struct part *p)
{
    struct buf body = {0};

    if (p->apply.applied < u64_max(p->ticks.loss_index, p->ticks.past_loss_index)) return;
    p->machine->ops->loss.note_past(p->machine, latest_loss(p), &body);
    if (body.len && ticks_may_stamp(p))
        p->ticks.past_loss_index = propose_tick(p, stamp_next(p, stamp_time_us(p)), buf_str(&body));
    buf_done(&body);
}

/* The leader has applied the entries of earlier terms, so the machine can tell whether the loss matters. */
bool ticks_note_loss(struct part *p)
{
    u64 term = raft_term(p->raft);
    struct buf body = {0};

    if (UNLIKELY(p->ticks.has_past_loss) && p->ticks.loss_noted_term == term) note_past_loss(p);
    if (LIKELY(!p->machine->ops->loss.note || p->ticks.loss_noted_term == term)) return true;
    put_loss_tick(p, &body);
    u64 index = body.len && ticks_may_stamp(p)
                    ? propose_tick(p, stamp_next(p, stamp_time_us(p)), buf_str(&body))
                    : 0;
    bool is_noted = !body.len || index;
    buf_done(&body);
    if (!is_noted) return false;
    p->ticks.loss_noted_term = term;
    p->ticks.loss_index = index;
    p->ticks.has_past_loss = p->machine->ops->loss.note_past && latest_loss(p);
    p->ticks.past_loss_index = 0;
    return true;
}

bool ticks_loss_is_applied(const struct part *p)
{
    struct buf body = {0};

    if (LIKELY(p->ticks.loss_noted_term == raft_term(p->raft)))
        return p->ticks.loss_index <= p->apply.applied || MUTANT(read_precedes_loss_tick);
    if (!ticks_may_owe_loss(p)) return true;
    put_loss_tick(p, &body);
    bool is_applied = !body.len;
    buf_done(&body);
    return is_applied || MUTANT(read_precedes_loss_tick);
}

bool ticks_may_stamp(struct part *p)
{
    return !cut_holds_writes(p) && !merge_holds_stamps(p) && stamp_is_ready(p);
}

u64 ticks_fill(struct part *p)
{
    if (!ticks_may_stamp(p)) return 0;
    return propose_tick(p, stamp_next(p, stamp_time_us(p)), str_from("", 0));
}

bool ticks_tell_ahead(struct part *p, u64 ahead_us)
{
    struct buf body = {0};

    entry_put_ahead(ahead_us, &body);
    u64 index = !ticks_may_stamp(p) ? 0 : propose_tick(p, stamp_last_hlc(p) + 1, buf_str(&body));
    buf_done(&body);
    return index != 0;
}

u64 ticks_propose(struct part *p, u64 now_us, str body)
{
    if (!ticks_may_stamp(p)) return 0;
    u64 index = propose_tick(p, stamp_next(p, u64_max(stamp_time_us(p), now_us)), body);
    if (!index) return 0;
    p->ticks.index = index;
    p->ticks.us = now_us;
    return index;
}

static u64 propose_machines(struct part *p, u8 op, str body)
{
    static const struct part_waiter nobody;
    u64 index;

    return propose_own(p, op, stamp_next(p, stamp_time_us(p)), body, &nobody, &index) ? 0 : index;
}

u64 ticks_evict(struct part *p, str body) { return propose_machines(p, ENTRY_EVICT, body); }

u64 ticks_history(struct part *p, str body)
{
    return ticks_may_stamp(p) && !ticks_wait_for_span(p) ? propose_machines(p, ENTRY_HISTORY, body)
                                                         : 0;
}

u64 ticks_barrier(struct part *p, u64 hlc)
{
    assert(hlc > stamp_last_hlc(p));
    p->stamp.last_hlc = hlc;
    return propose_tick(p, hlc, str_from("", 0));
}
