/* Applying committed entries, in order and exactly once: session first, then the state machine,
 * then the waiter's answer. A turn applies a bounded amount. */
#include "replica/machine/call_decision.h"
#include "replica/machine/parcel.h"
#include "replica/part/files.h"
#include "replica/part/derived.h"

#define APPLY_ENTRIES_PER_TURN                                                                     \
    512 /* under a millisecond: another partition has something to do, too */
#define APPLY_BYTES_PER_TURN (4 * MIB)
#define HINTS_AHEAD          16 /* so many waits for memory overlap */
#define ENTRIES_AHEAD        8  /* of a hint, which reads its entry */
#define ENTRY_HINT_BYTES     384

static void tell(enum outcome_kind kind, struct buf *reply, enum part_status *status)
{
    outcome_encode(&(struct outcome){.kind = kind}, reply);
    *status = PART_TOLD;
}

static err run(struct part *p, const struct entry *e, u64 ver, struct buf *reply,
               enum part_status *status)
{
    switch (e->op) {
    case ENTRY_SESSION_OPEN: {
        if (e->body.len < SESSION_TTL_BYTES) return ERR_MALFORMED;
        struct reader r = reader_of(e->body);
        bool opened = session_open(p->sessions, e, reader_u64(&r));
        tell(opened ? OUTCOME_OK : OUTCOME_SESSIONS_FULL, reply, status);
        track_on_mark(p, &e->session, p->apply.term);
        return OK;
    }
    case ENTRY_SESSION_CLOSE:
        tell(session_close(p->sessions, e) ? OUTCOME_OK : OUTCOME_SESSION_UNKNOWN, reply, status);
        return OK;
    default:
        preempt_begin(p);
        return preempt_end(p, p->machine->ops->apply(p->machine, e, ver, reply));
    }
}

static bool is_session_less(const struct entry *e)
{
    static const struct session_id none;
    return e->op == ENTRY_SESSION_OPEN || e->op == ENTRY_SESSION_CLOSE || e->op == ENTRY_TICK ||
           e->op == ENTRY_EVICT || mem_equal(e->session.bytes, none.bytes, 16);
}

/* Said again by a later leader: nothing changes. */
static err span_apply(struct part *p, const struct entry *e)
{
    struct reader r = reader_of(e->body);
    u16 first = reader_u16(&r), last = reader_u16(&r);

    if (reader_end(&r) || !p->machine->ops->sharding) return ERR_MALFORMED;
    p->machine->ops->sharding->set_slots(p->machine, first, last);
    return OK;
}

static err carry_out(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                     enum part_status *status)
{
    switch (e->op) {
    case ENTRY_SPAN: return span_apply(p, e);
    case ENTRY_SPLIT:
        waits_refuse_all(p, PART_WRONG_PLACE); /* some are the child's, or soon */
        return split_apply(p, e, at, reply, status);
    case ENTRY_FREEZE: return merge_apply_freeze(p, e, at, reply, status);
    case ENTRY_UNFREEZE: return merge_apply_unfreeze(p, reply, status);
    case ENTRY_MERGE: return merge_apply(p, e, at, reply, status);
    case ENTRY_MERGE_CANCEL: return merge_apply_cancel(p, e, reply, status);
    case ENTRY_GO_ON:
    case ENTRY_END: return work_apply_said(e);
    default: return ERR_UNSUPPORTED; /* newer.c */
    }
}

static err apply_operation(struct part *p, const struct entry *e, struct log_pos at,
                           struct buf *reply, enum part_status *status)
{
    err failed = carry_out(p, e, at, reply, status);

    if (!failed && e->op >= ENTRY_SPLIT && e->op <= ENTRY_MERGE_CANCEL)
        track_begin_anew(p); /* keys have come, or gone */
    return failed;
}

/* Some entries wait on this replica alone, for what others have applied already: a checkpoint of ours, or our replica of a
 * neighbour. */
static bool is_ready(struct part *p, const struct raft_entry *re)
{
    struct entry e;

    p->merge.waits = false;
    if (re->kind != RAFT_COMMAND || LIKELY(!entry_is_partitions(entry_op(rcbuf_str(re->data)))))
        return true;
    if (entry_decode(rcbuf_str(re->data), &e)) return true;
    if (e.op <= ENTRY_MERGE_CANCEL && !part_gathered(p)) return false;
    p->split.waits = e.op == ENTRY_SPLIT && !split_is_ready(p);
    if (p->split.waits) return false;
    return e.op != ENTRY_MERGE || merge_is_ready(p, &e);
}

/* The session keeps the client's reply, and the coordinator gets the state machine's. */
static err decide_call(struct part *p, const struct call_decision *d, const struct raft_entry *re,
                       struct buf *reply, enum part_status *status)
{
    const struct span *span = part_span(p);

    if (span && !span_has(span, d->key)) {
        *status = PART_WRONG_PLACE;
        return OK;
    }
    err failed = p->work.why ? work_stop(p, reply)
                             : run(p, &d->entry, re->pos.index, reply, status);
    p->has_txns = machine_oldest_txn(p->machine);
    if (failed || work_begins(p, re)) return failed;
    if (call_decision_is_final(d, buf_str(reply)) && !MUTANT(call_across_partitions_not_kept))
        session_keep(p->sessions, &d->entry, d->reply, 0);
    return OK;
}

/* The reply is kept for whoever asks again. */
static err execute(struct part *p, const struct entry *e, const struct raft_entry *re,
                   struct buf *reply, enum part_status *status)
{
    struct call_decision call;

    if (UNLIKELY(e->op == ENTRY_DECIDE) && call_decision_of(e, &call))
        return decide_call(p, &call, re, reply, status);
    err failed = p->work.why ? work_stop(p, reply) : run(p, e, re->pos.index, reply, status);
    if (UNLIKELY(entry_is_of_txn(e->op))) p->has_txns = machine_oldest_txn(p->machine);
    if (!failed && e->op == ENTRY_COMMAND && p->machine->ops->sessions.has_purged &&
        UNLIKELY(p->machine->ops->sessions.has_purged(p->machine)))
        session_drop_replies(p->sessions);
    if (failed || work_begins(p, re) || is_session_less(e)) return failed;
    u64 large_max = reply->len > SESSION_RESULT_BYTES_MAX ? machine_keeps(p->machine, e) : 0;
    if (UNLIKELY(parcel_is_one(buf_str(reply)))) large_max = reply->len;
    /* A client's call that did nothing comes again under its number. A gateway gives out another one, so a second frame of this must not run. */
    if (machine_put_off(p->machine) && session_is_client(&e->session)) return OK;
    session_keep(p->sessions, e, buf_str(reply), large_max);
    return OK;
}

static bool may_run(struct part *p, const struct entry *e)
{
    return UNLIKELY(p->has_txns) ? machine_may_run(p->machine, e) : machine_covers(p->machine, e);
}

static err apply_command(struct part *p, const struct raft_entry *re, struct buf *reply,
                         enum part_status *status)
{
    struct entry e;
    str known, messages;

    err failed = entry_decode(rcbuf_str(re->data), &e);
    if (failed) return failed;
    e.term = re->pos.term;
    if (UNLIKELY(p->work.entry)) return execute(p, &e, re, reply, status);
    if (entry_is_partitions(e.op)) return apply_operation(p, &e, re->pos, reply, status);
    if (merge_is_frozen(p) && !MUTANT(frozen_partition_writes)) {
        *status =
            PART_WRONG_PLACE; /* and not even the session hears of it: its state is the left's by now, or soon */
        return OK;
    }
    if (is_session_less(&e)) {
        if (may_run(p, &e)) return execute(p, &e, re, reply, status);
        *status = PART_WRONG_PLACE;
        return OK;
    }

    switch (session_judge(p->sessions, &e, &known)) {
    case SESSION_KNOWN:
        p->apply.repeated = true;
        /* A gateway that asks again has not had it; a client that does has, and its messages have left. */
        if (session_is_client(&e.session)) known = parcel_open(known, &messages);
        buf_append_str(reply, known);
        p->stats.duplicates++;
        return OK;
    case SESSION_NOT_KEPT:
        p->apply.repeated = true;
        tell(session_is_client(&e.session) ? OUTCOME_SESSION_NOT_KEPT : OUTCOME_REPLY_LOST, reply,
             status);
        return OK;
    case SESSION_GONE: tell(OUTCOME_SESSION_GONE, reply, status); return OK;
    case SESSION_UNKNOWN: tell(OUTCOME_SESSION_UNKNOWN, reply, status); return OK;
    case SESSION_TOO_LATE: tell(OUTCOME_SESSION_TOO_LATE, reply, status); return OK;
    case SESSION_FORGOTTEN: tell(OUTCOME_FORGOTTEN, reply, status); return OK;
    case SESSION_WINDOW: tell(OUTCOME_SESSION_WINDOW, reply, status); return OK;
    case SESSION_ORDER: *status = PART_OUT_OF_ORDER; return OK;
    case SESSION_RUN: break;
    }
    if (!may_run(p, &e)) { /* what ran before the split was told above */
        *status = PART_WRONG_PLACE;
        return OK;
    }
    return execute(p, &e, re, reply, status);
}

/* Runs a long entry to its end, or as far as the log allows. */
err apply_at_boot(struct part *p, const struct raft_entry *re)
{
    enum part_status status;
    err e;

    if (re->kind != RAFT_COMMAND) return OK;
    p->apply.term = re->pos.term;
    do {
        if (p->work.entry && work_next(p) == WORK_WAITS) p->work.why = MACHINE_TOO_LONG;
        buf_clear(&p->apply.reply);
        e = apply_command(p, re, &p->apply.reply, &status);
    } while (!e && p->work.entry && !work_has_ended(p));
    if (p->work.entry && work_has_ended(p)) work_ends(p);
    feed_clear(&p->feed);
    err unfinished = work_forget(p);
    return e ? e : unfinished;
}

void apply_listen(struct part *p, enum feed_kind kind, bool on)
{
    p->feed.wants = on ? p->feed.wants | BIT(kind) : p->feed.wants & ~BIT(kind);
    p->machine->ops->feed->listen(p->machine, p->feed.wants ? &p->feed : NULL);
}

void part_set_notices(struct part *p, bool on)
{
    bool is_on = feed_wants(&p->feed, FEED_NOTICE);

    if (on != is_on && p->machine->ops->feed) apply_listen(p, FEED_NOTICE, on);
}

/* An entry of an earlier term may have been told by who led then, or not: twice would be worse. */
static void tell_notices(struct part *p, u64 term)
{
    bool is_own = raft_is_leader(p->raft) && term == raft_term(p->raft);

    if (is_own) p->host.notices(p->host.context, p->options.id, &p->feed);
}

static err apply_one(struct part *p, u64 index)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);
    struct buf *reply = &p->apply.reply;

    enum part_status status = PART_DONE;

    assert(re->pos.index == p->apply.applied + 1);
    buf_clear(reply);
    p->apply.repeated = false;
    p->apply.term = re->pos.term;
    if (re->kind == RAFT_COMMAND) {
        err e = apply_command(p, re, reply, &status);
        if (e == ERR_UNSUPPORTED) newer_tell(p, re);
        if (e || (p->work.entry && !work_has_ended(p))) return e;
    }
    p->apply.applied = index;
    p->apply.applied_term = re->pos.term;
    p->stats.applied++;
    if (UNLIKELY(p->evict.set.bytes_max)) evict_on_applied(p, re);
    if (p->observer) {
        str entry = re->data ? rcbuf_str(re->data) : str_from("", 0);
        p->observer(p->observer_context, index, re->pos.term, entry, buf_str(reply));
    }
    cut_on_applied(p, index, re->pos.term);
    if (UNLIKELY(p->track)) track_on_applied(p, index, p->apply.repeated);
    if (UNLIKELY(feed_wants(&p->feed, FEED_NOTICE)) && p->feed.count && p->host.notices)
        tell_notices(p, re->pos.term);
    if (UNLIKELY(p->locked != NULL)) locked_on_applied(p, re);
    submit_answer_pending(p, index, re->pos.term, status, buf_str(reply));
    if (UNLIKELY(p->waits)) waits_on_applied(p);
    if (UNLIKELY(p->feed.count)) feed_clear(&p->feed);
    if (UNLIKELY(p->work.entry)) work_ends(p);
    if (reply->cap > MIB) buf_done(reply);
    return read_run_at(p, index);
}

static void hint(struct part *p, u64 index)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);
    struct entry e;

    if (index + ENTRIES_AHEAD <= p->apply.target) {
        const u8 *later = (const u8 *)raft_entry_at(p->raft, index + ENTRIES_AHEAD)->data;
        for (u32 at = 0; later && at < ENTRY_HINT_BYTES; at += 64) __builtin_prefetch(later + at);
    }
    if (re->kind != RAFT_COMMAND || !p->machine->ops->requests.prefetch) return;
    if (!entry_decode(rcbuf_str(re->data), &e)) p->machine->ops->requests.prefetch(p->machine, &e);
}

/* A piece more of the entry that takes so long. */
static err go_on(struct part *p, bool *more)
{
    enum work_step step = work_next(p);

    if (step == WORK_WAITS) return work_wait(p);
    if (step == WORK_LACKS_MEMORY) return OK;
    p->work.gives_up_at = 0;
    *more = true;
    return apply_one(p, p->apply.applied + 1);
}

/* The leader waits for a follower's log write, which starts at the end of the iteration. Nobody waits for its apply, so that
 * takes the next iteration. */
static bool defers(struct part *p)
{
    bool has_work = p->apply.applied < p->apply.target;

    p->apply.was_deferred = p->log.has_appended && has_work && !p->apply.was_deferred &&
                            !raft_is_leader(p->raft);
    p->log.has_appended = false;
    return p->apply.was_deferred;
}

err apply_turn(struct part *p, bool *more)
{
    if (UNLIKELY(p->work.entry)) return go_on(p, more);
    if (UNLIKELY(p->work.is_given_up)) return OK;
    if (defers(p)) {
        *more = true;
        return OK;
    }
    u64 entries = 0, bytes = 0, unhinted = p->apply.applied + 1,
        suspensions = p->preempt.suspensions;

    if (UNLIKELY(p->apply.applied == 0) && p->apply.target &&
        (!part_gathered(p) || merge_took_rows(p)))
        return OK;
    while (p->apply.applied < p->apply.target && !read_holds_apply(p) && !cut_holds_apply(p) &&
           !track_holds_apply(p) && !ahead_holds_apply(p)) {
        if (store_dirty_bytes(p->store) > p->options.dirty_bytes_max || derived_holds_apply(p) ||
            (UNLIKELY(p->files.segments) && segments_is_full(p->files.segments))) {
            if (!p->apply.stalled) p->stats.apply_stalls++;
            p->apply.stalled = true; /* until the running checkpoint gives memory back */
            break;
        }
        p->apply.stalled = false;
        if (entries == APPLY_ENTRIES_PER_TURN || bytes > APPLY_BYTES_PER_TURN ||
            p->preempt.suspensions != suspensions) {
            *more = true;
            break;
        }
        while (unhinted <= u64_min(p->apply.target, p->apply.applied + HINTS_AHEAD))
            hint(p, unhinted++);
        const struct raft_entry *re = raft_entry_at(p->raft, p->apply.applied + 1);
        if (UNLIKELY(p->past.bound_us) && past_holds_apply(p, re)) break;
        if (UNLIKELY(!is_ready(p, re))) break;
        if (UNLIKELY(p->fetch.entries.count) && fetch_holds_apply(p)) break;
        bytes += re->data ? re->data->len : 0;
        entries++;
        err e = apply_one(p, p->apply.applied + 1);
        if (e) return e;
        if (UNLIKELY(p->work.entry)) {
            *more = true;
            break;
        }
    }
    u64 known = u64_min(p->apply.applied, p->apply.released);
    if (known > p->apply.reported) {
        struct raft_event ev = {.kind = RAFT_APPLIED, .index = known};
        p->apply.reported = known;
        log_step_or_fail(p, &ev);
        stamp_note_applied(p);
        sweep_look(p);
    }
    return OK;
}
