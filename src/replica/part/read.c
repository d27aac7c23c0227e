/* Linearizable reads. Each is admitted with a target index and answered when exactly that much has
 * been applied (a read behind its connection's own writes sees them and nothing later). The lease
 * is checked in one place per turn, by a clock read after everything the reads came from was
 * received; without a lease the leader confirms itself by a ReadIndex round (Ongaro 2014 §6.4).
 * WAIT's waiters live here too. */
#include "replica/part/part_internal.h"
#include "replica/part/queries.h"
#include "replica/part/read_time.h"

#define BYTES_PER_TURN (4 * MIB) /* of answers, and what the last one has beyond */
#define LONG_BYTES     (64 * KIB)
#define LONG_FOR       NANOS_SEC
#define CLOCKS_APART_US 10000 /* so far a reader of the past may take a log ahead: its moment may be of another node's clock */

bool read_has_read_much(const struct part *p)
{
    return p->read.bytes > BYTES_PER_TURN;
}

/* Long answers may have no room where they go, so behind one it is asked before the next is made. */
static bool is_wanted(struct part *p, const struct queued *q)
{
    if (LIKELY(p->now >= p->read.long_until) || !p->host.wants || p->read.walking) return true;
    return p->host.wants(p->host.context, p->options.id, &q->req.from);
}

void read_admit(struct part *p, const struct queued *q)
{
    struct queued *place = fifo_push(q->req.kind == PART_WAIT ? &p->read.waits : &p->read.ready);
    *place = *q;
}

static struct part_answer answer_of(struct part *p, const struct queued *q, enum part_status status,
                                    const struct cost *cost, str reply)
{
    struct part_answer a = part_answer_of(p, &q->req.from, status, 0, cost, reply);

    a.needs_residency = q->req.needs_residency;
    return a;
}

void read_finish(struct part *p, struct queued *q, enum part_status status, const struct cost *cost, str reply)
{
    struct rcbuf *entry = q->req.entry;
    struct part_answer a = answer_of(p, q, status, q->req.wants_cost ? cost : NULL, reply);
    if (status == PART_DONE) a.hlc = u64_max(a.hlc, q->next_hlc); /* or its session could see an expired key again */
    bool waits = UNLIKELY(p->options.has_siblings) && status == PART_DONE && ahead_holds(p, &a, p->read.saw);
    if (!waits) part_give(p, &a);
    rcbuf_unref(entry);
}

/* Clients elsewhere may still have copies of what it tells: then it is given later. */
static void give(struct part *p, struct queued *q, enum part_status status, const struct cost *cost, str reply)
{
    struct part_answer a = answer_of(p, q, status, cost, reply);
    bool later = UNLIKELY(p->track != NULL) && q->req.kind == PART_READ && track_holds_read(p, &q->req, &a);

    if (later)
        rcbuf_unref(q->req.entry);
    else
        read_finish(p, q, status, cost, reply);
}

static void finish(struct part *p, struct queued *q, enum part_status status, str reply)
{
    if (q->req.kind == PART_INDEX) {
        follow_answer_index(p, q, true);
    } else if (!q->req.wants_cost) {
        give(p, q, status, NULL, reply);
    } else {
        struct cost c = part_cost(p, (struct level){q->confirmed ? LEVEL_QUORUM : LEVEL_LEASE, 0}, p->apply.applied);
        c.waited_us = part_us(q->arrived, env_mono(p->env));
        c.trips = q->confirmed;
        c.flushes = q->ticked;
        give(p, q, status, &c, reply);
    }
}

/* Is this the read that has run in part, and the state the same? Otherwise what it has found is void. */
static bool goes_on(struct part *p, const struct queued *q)
{
    const struct part_waiter *w = &p->read.walker, *from = &q->req.from;
    bool same = p->read.walking && w->node == from->node && w->boot == from->boot &&
                w->number == from->number && p->read.walk_applied == p->apply.applied;

    p->read.walking = false;
    if (!same) machine_read_forget(p->machine);
    return same;
}

/* A walk over many keys is cut into pieces, a turn of the node each. Nothing is applied between them
 * (read_holds_apply), so together they are one read of one state. */
static void pause_walk(struct part *p, const struct queued *q, u64 now_us)
{
    p->read.walking = true;
    p->read.walker = q->req.from;
    p->read.walk_us = now_us;
    p->read.walk_applied = p->apply.applied;
}

void read_forget_walk(struct part *p)
{
    p->read.walking = false;
    machine_read_forget(p->machine);
}

/* A transaction over several partitions has its keys, and may be committed already elsewhere. */
static bool is_locked(struct part *p, struct queued *q, const struct entry *e)
{
    return (q->req.level.kind != LEVEL_LOCAL || e->flags & ENTRY_PAST) && machine_waits(p->machine, e, q->req.kind == PART_VERSIONS ? MACHINE_VERSIONS : MACHINE_ADMITS, &q->since);
}

err read_state(struct part *p, struct queued *q, u64 now_us, enum read_result *result)
{
    struct entry e;
    bool need_tick = false;
    const struct machine_ops *ops = p->machine->ops;
    struct buf *reply = &p->read.reply;

    *result = READ_NOT_WANTED;
    if (!is_wanted(p, q)) return OK;
    if (goes_on(p, q)) now_us = p->read.walk_us;
    err failed = entry_decode(rcbuf_str(q->req.entry), &e);
    if (failed) return failed;
    *result = READ_WRONG_PLACE;
    if ((merge_is_frozen(p) || !machine_covers(p->machine, &e)) && !MUTANT(span_not_checked_on_read)) return OK;
    *result = READ_LOCKED;
    if (UNLIKELY(p->has_txns) && is_locked(p, q, &e)) return OK;
    *result = READ_OUT_OF_ORDER;
    if (q->req.after && !session_has_run(p->sessions, &e.session, q->req.after)) return OK;
    buf_clear(reply);
    if (q->req.level.kind == LEVEL_LOCAL || q->req.level.kind == LEVEL_STALE || q->next_hlc) e.flags |= ENTRY_HIDES_EXPIRED;
    u64 suspensions = p->preempt.suspensions;
    preempt_begin(p);
    if (q->req.kind == PART_VERSIONS)
        failed = ops->reads.versions ? ops->reads.versions(p->machine, &e, now_us, reply) : ERR_UNSUPPORTED;
    else
        failed = ops->read(p->machine, &e, now_us, q->req.from.number, reply, &need_tick);
    failed = preempt_end(p, failed);
    if (p->preempt.suspensions != suspensions) p->read.bytes += BYTES_PER_TURN + 1; /* the inbox is next */
    if (UNLIKELY(failed)) {
        if (failed == ERR_CANCELLED) rcbuf_unref(q->req.entry);
        *result = READ_PARKED;
        return failed == ERR_WOULD_BLOCK && p->files.segments ? OK : failed;
    }
    p->read.saw = ops->reads.saw ? ops->reads.saw(p->machine) : p->apply.applied;
    *result = READ_WRONG_PLACE; /* its words are keys, so that machine_covers cannot say it */
    if (q->req.kind == PART_VERSIONS && !reply->len) return OK;
    *result = need_tick ? READ_NEEDS_TICK : READ_DONE;
    p->read.bytes += reply->len;
    if (UNLIKELY(reply->len > LONG_BYTES)) p->read.long_until = p->now + LONG_FOR;
    if (!ops->long_reads || !ops->long_reads->goes_on(p->machine)) return OK;
    pause_walk(p, q, now_us);
    *result = READ_GOES_ON;
    return OK;
}

/* The read runs again when the log has reached its time. */
static void read_behind_tick(struct part *p, struct queued *q, u64 now_us)
{
    struct entry e;

    err bad = entry_decode(rcbuf_str(q->req.entry), &e);
    assert(!bad); /* it was read just now */
    if (UNLIKELY(e.flags & ENTRY_PAST)) {
        if (part_clock_is_unsafe(p)) {
            finish(p, q, PART_BUSY, past_unsafe(p));
            return;
        }
        if (hlc_us(e.hlc) > now_us + CLOCKS_APART_US) { /* yet to come: it is asked for again */
            finish(p, q, PART_OVERLOADED, str_from("", 0));
            return;
        }
        now_us = u64_max(now_us, hlc_us(e.hlc) + 1); /* all of that microsecond */
    }
    if (read_time_await_tick(p, q, now_us))
        read_admit(p, q);
    else
        finish(p, q, p->disk_full ? PART_DISK_FULL : PART_OVERLOADED, str_from("", 0));
}

/* After an accepted loss, the state may hold what a lost entry had removed, until the machine has applied the TICK of the loss. */
static void read_behind_loss(struct part *p, struct queued *q)
{
    if (!ticks_note_loss(p)) {
        finish(p, q, p->disk_full ? PART_DISK_FULL : PART_OVERLOADED, str_from("", 0));
        return;
    }
    q->target = p->ticks.loss_index;
    q->ceiling = u64_max(q->ceiling, q->target);
    q->read_round = 0;
    *(struct queued *)fifo_push_front(&p->read.ready) = *q;
}

bool read_set_aside(struct part *p, struct queued *q)
{
    if (queries_defer(p, q)) return true;
    q->aside = p->machine->ops->long_reads->set_aside(p->machine);
    if (!q->aside) return false;
    q->now_us = p->read.walk_us;
    p->read.walking = false;
    *(struct queued *)fifo_push(&p->read.aside) = *q;
    return true;
}

/* Beside writes, now or later. Or else at the front, and then nothing is applied before it has ended. */
static void suspend(struct part *p, struct queued *q)
{
    if (read_time_must_be_fixed(p, q) && read_time_fix(p, q)) {
        read_forget_walk(p);
        return;
    }
    if (UNLIKELY(p->track != NULL)) track_note_read(p, &q->req); /* what it has read may change before it ends */
    p->read.walk_follows = false;
    if (!read_set_aside(p, q) && !queries_yield(p, q)) *(struct queued *)fifo_push_front(&p->read.ready) = *q;
    p->read.is_in_burst = !q->has_yielded && read_holds_apply(p);
}

/* Run one read on the applied state and answer it. */
static err run_read(struct part *p, struct queued *q)
{
    u64 now_us = read_time_us(p, q);
    enum read_result result;

    if (UNLIKELY(!ticks_loss_is_applied(p)) && !merge_is_frozen(p)) {
        read_behind_loss(p, q);
        return OK;
    }
    if (q->req.kind == PART_INDEX) {
        if (LIKELY(!p->track) || !track_holds_index(p, q->req.replicas, q->req.from.number))
            follow_answer_index(p, q, merge_is_frozen(p));
        return OK;
    }
    err e = read_state(p, q, now_us, &result);
    if (e) return e;
    switch (result) {
    case READ_DONE:
        finish(p, q, PART_DONE, buf_str(&p->read.reply));
        if (p->read.reply.cap > MIB) buf_done(&p->read.reply);
        break;
    case READ_GOES_ON: suspend(p, q); break;
    case READ_NEEDS_TICK:
        if (!read_time_fix(p, q)) read_behind_tick(p, q, now_us);
        break;
    case READ_WRONG_PLACE: finish(p, q, PART_WRONG_PLACE, str_from("", 0)); break;
    case READ_OUT_OF_ORDER: finish(p, q, PART_OUT_OF_ORDER, str_from("", 0)); break;
    case READ_LOCKED:
        if (read_is_ordered(q))
            finish(p, q, PART_OUT_OF_ORDER, str_from("", 0));
        else
            locked_park(p, q);
        break;
    case READ_PARKED: files_park_read(p, q); break;
    case READ_NOT_WANTED: finish(p, q, PART_OVERLOADED, STR("peer.queue-bytes")); break;
    }
    return OK;
}

static void finish_aside(struct part *p, struct queued *q, enum part_status status, str reply)
{
    p->machine->ops->long_reads->drop(p->machine, q->aside);
    (q->is_near ? follow_answer : finish)(p, q, status, reply);
}

static void expire_aside(struct part *p, struct queued *q)
{
    if (q->query == QUERY_WAITS) {
        queries_release_pipeline(p, q);
        finish_aside(p, q, PART_EXPIRED, queries_limit_of(q));
    } else {
        finish_aside(p, q, PART_TOLD, part_tell(p, &(struct outcome){.kind = OUTCOME_WALK_LONG}));
    }
}

/* Continues each suspended read, on the state that its consistency level allowed when the read began. */
static err run_aside(struct part *p)
{
    const struct machine_ops *ops = p->machine->ops;
    struct buf *reply = &p->read.reply;
    bool need_tick, ended;

    /* The queries of a frozen partition begin again in the merged partition. */
    if (queries_stall_writes(p) || merge_is_frozen(p)) queries_preempt(p);
    bool admits = queries_may_admit(p);
    /* Long reads that hold back entries get the whole turn. */
    bool holds_entries = (p->read.walking || p->read.is_in_burst) && p->apply.applied < p->apply.target;
    bool pauses = queries_hold_apply(p) || holds_entries;
    p->read.is_in_burst = false;
    for (size_t n = p->read.aside.count; n; n--) {
        struct queued q = *(struct queued *)fifo_first(&p->read.aside);
        fifo_pop(&p->read.aside);
        if (p->now >= q.req.deadline) {
            expire_aside(p, &q);
            continue;
        }
        if (q.query == QUERY_WAITS && admits) {
            queries_admit(p, &q);
            admits = false;
            continue;
        }
        if (q.query == QUERY_WAITS || pauses) {
            *(struct queued *)fifo_push(&p->read.aside) = q;
            continue;
        }
        buf_clear(reply);
        preempt_begin(p);
        err e = preempt_end(p, ops->long_reads->resume(p->machine, q.aside, reply, &need_tick, &ended));
        if (e == ERR_CANCELLED) rcbuf_unref(q.req.entry);
        if (e && e != ERR_STALE) return e;
        p->read.saw = p->apply.applied;
        if (e)
            finish_aside(p, &q, PART_NOT_LEADER, str_from("", 0)); /* whoever asked asks again */
        else if (!ended)
            *(struct queued *)fifo_push(&p->read.aside) = q;
        else if (need_tick && q.is_near)
            follow_to_leader(p, &q);
        else if (need_tick && read_is_ordered(&q) && read_is_followed(p, &q))
            finish_aside(p, &q, PART_OUT_OF_ORDER, str_from("", 0));
        else if (need_tick)
            read_behind_tick(p, &q, q.now_us);
        else
            finish_aside(p, &q, PART_DONE, buf_str(reply));
    }
    if (reply->cap > MIB) buf_done(reply);
    return OK;
}

/* The lease is not believed, or there is none. */
static bool needs_round(const struct queued *q, bool lease)
{
    return !lease || (q->req.level.kind == LEVEL_QUORUM && !MUTANT(quorum_read_by_lease));
}

/* What has expired is not known before the time is. */
static bool may_run(struct part *p) { return stamp_is_ready(p) || MUTANT(read_before_time_is_known); }

/* The reads at the front that have reached their target; those behind one that has not keep their
 * order. */
static err run_reached(struct part *p, u64 applied, bool lease)
{
    struct queued *q;

    if (!may_run(p) || !read_may_begin(p)) return OK;
    /* The machine has one unfinished walk. Two queues that took turns would restart each other for ever. */
    if (p->follow.reads.count && follow_holds_apply(p)) return OK;
    while ((q = fifo_first(&p->read.ready)) && q->target <= applied && !read_has_read_much(p)) {
        bool round = needs_round(q, lease);
        if (read_time_is_uncommitted(p, q)) return OK;
        if (round && (!q->read_round || q->read_round > p->read.confirmed_round)) return OK;
        struct queued read = *q;
        fifo_pop(&p->read.ready);
        read.confirmed = round;
        if (round)
            p->stats.reads_index++;
        else
            p->stats.reads_lease++;
        if (UNLIKELY(p->load_sample != NULL) && read.req.kind == PART_READ)
            load_sample_note_encoded(p, read.req.entry);
        err e = run_read(p, &read);
        if (e || p->read.walking) return e;
    }
    return OK;
}

/* A read that waits for its confirmation must not see what comes after its target, such as later writes of
 * its own connection: nothing more is applied before it has run. */
bool read_holds_apply(struct part *p)
{
    const struct queued *q = fifo_first(&p->read.ready);
    if (follow_holds_apply(p)) return true;
    return q && q->target <= p->apply.applied && raft_is_leader(p->raft) && !MUTANT(confirmed_read_runs_late);
}

err read_run_at(struct part *p, u64 applied)
{
    struct queued *q = fifo_first(&p->read.ready);

    if (LIKELY(!q || q->target > applied) || !raft_is_leader(p->raft)) return OK;
    return run_reached(p, applied, raft_lease_holds(p->raft, env_mono(p->env)));
}

static void ask_round(struct part *p)
{
    struct raft_event ev = {.kind = RAFT_READ, .context = ++p->read.next_round};

    for (size_t i = 0; i < p->read.ready.count; i++) {
        struct queued *q = fifo_at(&p->read.ready, i);
        if (!q->read_round) q->read_round = p->read.next_round;
    }
    err e = log_step(p, &ev);
    if (e == ERR_FULL) p->stats.reads_full++;
    if (e) read_on_leadership_end(p);
}

void read_on_confirmed(struct part *p, const struct raft_read_done *done)
{
    if (!done->refused) {
        p->read.confirmed_round = u64_max(p->read.confirmed_round, done->context);
        for (size_t i = 0; i < p->read.ready.count; i++) {
            struct queued *q = fifo_at(&p->read.ready, i);
            if (q->read_round && q->read_round <= done->context)
                q->target = u64_max(q->target, u64_min(done->index, q->ceiling));
        }
        return;
    }
    for (size_t i = 0; i < p->read.ready.count; i++) {
        struct queued *q = fifo_at(&p->read.ready, i);
        if (q->read_round && q->read_round <= done->context) q->read_round = 0; /* ask again */
    }
    p->read.confirmed_round = u64_max(p->read.confirmed_round, done->context);
}

static void refuse_queue(struct part *p, struct fifo *reads, enum part_status status)
{
    while (reads->count) {
        struct queued read = *(struct queued *)fifo_first(reads);
        fifo_pop(reads);
        finish(p, &read, status, str_from("", 0));
    }
}

static void refuse(struct part *p, enum part_status status, bool keeps_near)
{
    struct queued *q;

    if (!follow_holds_apply(p)) read_forget_walk(p);
    p->read.time_index = 0;
    refuse_queue(p, &p->read.ready, status);
    for (size_t n = p->read.aside.count; n; n--) {
        struct queued read = *(struct queued *)fifo_first(&p->read.aside);
        fifo_pop(&p->read.aside);
        if (read.is_near && keeps_near)
            *(struct queued *)fifo_push(&p->read.aside) = read;
        else
            finish_aside(p, &read, status, str_from("", 0));
    }
    refuse_queue(p, &p->read.behind, status);
    while ((q = fifo_first(&p->read.waits))) {
        struct queued wait = *q;
        fifo_pop(&p->read.waits);
        part_answer(p, &wait.req.from, status, 0, str_from("", 0));
    }
}

void reads_refuse_all(struct part *p, enum part_status status) { refuse(p, status, false); }

void read_on_leadership_end(struct part *p)
{
    if (raft_is_leader(p->raft)) return;
    p->read.confirmed_round = p->read.next_round;
    refuse(p, PART_NOT_LEADER, true);
}

static void expire_reads(struct part *p)
{
    size_t n = p->read.ready.count;
    bool has_long_read = p->read.walking;

    for (size_t i = 0; i < n; i++) {
        struct queued q = *(struct queued *)fifo_first(&p->read.ready);
        fifo_pop(&p->read.ready);
        q.was_behind |= has_long_read;
        if (p->now >= q.req.deadline && p->read.walking && i == 0) {
            read_forget_walk(p);
            finish(p, &q, PART_TOLD, part_tell(p, &(struct outcome){.kind = OUTCOME_WALK_LONG}));
        } else if (p->now >= q.req.deadline) {
            str reason = queries_limit_of(&q);
            enum part_status late = work_late(p, &reason);
            finish(p, &q, late, reason);
        } else {
            read_admit(p, &q);
        }
    }
}

void wait_turn(struct part *p)
{
    size_t n = p->read.waits.count;

    for (size_t i = 0; i < n; i++) {
        struct queued q = *(struct queued *)fifo_first(&p->read.waits);
        fifo_pop(&p->read.waits);
        u32 have = q.req.index ? raft_replicas_with(p->raft, q.req.index)
                               : raft_config_count(raft_config(p->raft), RAFT_VOTER) - 1; /* nothing to wait for */
        if (have < q.req.replicas && p->now < q.req.deadline) {
            read_admit(p, &q);
            continue;
        }
        part_answer(p, &q.req.from, PART_TOLD, 0, part_tell(p, &(struct outcome){.kind = OUTCOME_COUNT, .number = have}));
    }
}

/* Of those behind an entry that takes long, some run out of time. */
void read_turn_beside_work(struct part *p)
{
    struct queued *q = fifo_first(&p->read.ready);

    if (!raft_is_leader(p->raft)) {
        read_on_leadership_end(p);
        return;
    }
    wait_turn(p);
    if (q && p->now >= q->req.deadline) expire_reads(p);
}

err read_turn(struct part *p)
{
    if (!raft_is_leader(p->raft)) {
        read_on_leadership_end(p);
        return p->read.aside.count ? run_aside(p) : OK;
    }
    wait_turn(p);
    err e = p->read.aside.count ? run_aside(p) : OK;
    if (e || !p->read.ready.count) return e;

    bool lease = raft_lease_holds(p->raft, env_mono(p->env)) || MUTANT(read_without_lease);
    e = run_reached(p, p->apply.applied, lease);
    if (e) return e;
    struct queued *q = fifo_first(&p->read.ready);
    if (q && p->now >= q->req.deadline) expire_reads(p);
    q = fifo_first(&p->read.ready);
    if (q && may_run(p) && needs_round(q, lease) && p->read.confirmed_round == p->read.next_round) ask_round(p);
    return OK;
}
