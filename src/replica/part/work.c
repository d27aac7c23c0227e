/* Entries that take longer than a turn: the machine rests in the middle of one, and until its end nothing else is asked
 * of it. Beyond the machine's own budget it may go on only as the log says, so that all replicas agree on where an entry ended
 * that was stopped:
 *
 *   GO_ON   the entry at this index may take so many steps in all
 *   END     it has taken them all and is not at its end: nothing of it stays
 *
 * The leader writes them when the entry stands at its last step. They are looked for ahead of what is applied; in their
 * turn they do nothing. Everybody else waits: what is in the log is answered later, and its gateway is told so; what is not
 * is refused when its time is up. */
#include "replica/part/part_internal.h"

#define TELL_EVERY      (500 * NANOS_MS)
#define RECALL_PATIENCE (3 * NANOS_SEC)

bool work_is_under_way(const struct part *p) { return p->work.entry != NULL; }

bool work_begins(struct part *p, const struct raft_entry *re)
{
    struct machine_work w;

    if (LIKELY(!p->machine->ops->long_entries) ||
        !p->machine->ops->long_entries->works(p->machine, &w))
        return false;
    if (p->work.entry) return true;
    p->work.entry = rcbuf_ref(re->data);
    p->work.scanned = re->pos.index;
    p->work.since = p->work.told_at = p->now;
    p->work.dirty_before = store_dirty_bytes(p->store);
    p->work.asked = p->work.descheduled = 0;
    p->stats.long_entries++;
    return true;
}

bool work_has_ended(const struct part *p)
{
    struct machine_work w;
    return !p->machine->ops->long_entries->works(p->machine, &w);
}

bool work_is_final(const struct part *p)
{
    struct machine_work w = {0};
    return p->work.entry && p->machine->ops->long_entries->works(p->machine, &w) && w.is_final;
}

/* ---- what the log says ---- */

struct said {
    u64 index, steps;
    u8 why;
    bool settled;
};

static bool read_said(const struct entry *e, struct said *s)
{
    struct reader r = reader_of(e->body);

    *s = (struct said){.index = reader_u64(&r), .steps = reader_u64(&r)};
    if (e->op == ENTRY_END) {
        s->why = reader_u8(&r);
        s->settled = reader_u8(&r);
    }
    return !reader_end(&r) &&
           (e->op == ENTRY_GO_ON || (s->why >= MACHINE_KILLED && s->why <= MACHINE_TOO_LONG));
}

err work_apply_said(const struct entry *e)
{
    struct said s;
    return read_said(e, &s) ? OK : ERR_MALFORMED;
}

/* Is this entry about the one at work? One that is not of the length that was allowed by then is void: its leader had lost the
 * log's end. */
static bool is_about(const struct part *p, u64 index, struct entry *e, struct said *s)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);

    if (re->kind != RAFT_COMMAND) return false;
    u8 op = entry_op(rcbuf_str(re->data));
    if (LIKELY(op != ENTRY_GO_ON && op != ENTRY_END)) return false;
    return !entry_decode(rcbuf_str(re->data), e) && read_said(e, s) &&
           s->index == p->apply.applied + 1;
}

/* Allow what it may do by now; true: it has to end, at once or behind its last step. */
static bool look_ahead(struct part *p, struct machine_work *w)
{
    struct entry e;
    struct said s;

    for (; !p->work.why && p->work.scanned < p->apply.target; p->work.scanned++) {
        if (!is_about(p, p->work.scanned + 1, &e, &s)) continue;
        if (e.op == ENTRY_GO_ON)
            w->steps_max = u64_max(w->steps_max, s.steps);
        else if (s.steps == w->steps_max)
            p->work.why = s.why, p->work.exactly = s.settled;
    }
    p->machine->ops->long_entries->allow(p->machine, w->steps_max);
    p->machine->ops->long_entries->works(p->machine, w);
    return p->work.why && (w->waits || !p->work.exactly);
}

/* ---- what the leader says ---- */

static bool is_too_big(const struct part *p, const struct machine_work *w)
{
    u64 dirty = store_dirty_bytes(p->store);
    return dirty + w->kept_bytes > p->work.dirty_before + p->options.dirty_bytes_max ||
           work_memory_refuses(p->machine->work_budget, &p->work.memory);
}

/* MACHINE_FORGET: it may go on. */
static enum machine_stop why_it_ends(const struct part *p, const struct machine_work *w)
{
    if (is_too_big(p, w)) return MACHINE_TOO_BIG;
    if (p->options.entry_time_max &&
        p->now > p->work.since + p->work.descheduled + p->options.entry_time_max)
        return MACHINE_TOO_LONG;
    return p->work.killers.count || p->work.killed ? MACHINE_KILLED : MACHINE_FORGET;
}

/* A merge commits the right's log only up to its FREEZE, so no entry before a FREEZE may depend
 * on a GO_ON or END behind it: the FREEZE is withdrawn first. If the log has an unread GO_ON or END
 * for this entry, an earlier leader may have reported the freeze as done, so this one waits. */
static bool clear_freeze(struct part *p)
{
    struct entry e;
    struct said s;

    if (LIKELY(!merge_freeze_is_pending(p))) return true;
    for (u64 i = p->work.scanned + 1; i <= raft_last(p->raft).index; i++)
        if (is_about(p, i, &e, &s)) return false;
    return merge_withdraw_freeze(p);
}

static void say(struct part *p, const struct machine_work *w)
{
    static const struct part_waiter nobody;
    struct buf body = {0};
    u64 term = raft_term(p->raft);

    if (!raft_is_leader(p->raft)) return;
    if (p->host.level && p->host.level(p->host.context) < 2) return; /* not known again yet */
    if (p->work.asked > p->work.scanned && p->work.asked_term == term)
        return; /* it is on its way */
    if (!clear_freeze(p)) return;
    enum machine_stop ends = why_it_ends(p, w);
    u64 last = raft_last(p->raft).index;
    buf_append_u64(&body, p->apply.applied + 1);
    buf_append_u64(&body, ends ? w->steps_max : w->steps_max + w->slice);
    if (ends) {
        buf_append_u8(&body, (u8)ends);
        buf_append_u8(&body, w->settled);
    }
    if (ticks_operation_ok(p, ends ? ENTRY_END : ENTRY_GO_ON, buf_str(&body), &nobody)) {
        p->work.asked = last + 1;
        p->work.asked_term = term;
    }
    buf_done(&body);
}

enum work_step work_next(struct part *p)
{
    struct work_budget *budget = p->machine->work_budget;
    struct machine_work w;

    p->machine->ops->long_entries->works(p->machine, &w);
    if (look_ahead(p, &w)) return WORK_STOPS;
    machine_count_work(p->machine, &p->work.memory, w.kept_bytes + w.heap_bytes);
    if (!w.waits)
        return w.is_final || work_memory_may_grow(budget, &p->work.memory) ? WORK_GOES_ON
                                                                           : WORK_LACKS_MEMORY;
    /* The leader of this entry may itself wait behind an entry that waits here. */
    if (!raft_is_leader(p->raft)) work_memory_let_others_grow(budget, &p->work.memory);
    if (!p->work.why) say(p, &w);
    return WORK_WAITS;
}

/* ---- its end ---- */

static void forget(struct part *p)
{
    machine_count_work(p->machine, &p->work.memory, 0);
    rcbuf_unref(p->work.entry);
    p->work.entry = NULL;
    p->work.why = 0;
    p->work.killed = false;
}

err work_stop(struct part *p, struct buf *reply)
{
    enum machine_stop why = (enum machine_stop)p->work.why;

    preempt_begin(p);
    return preempt_end(p, p->machine->ops->long_entries->stop(p->machine, why, reply));
}

/* Who wanted it to end asks once more if it came to its end by itself: nothing is at work any more. */
void work_ends(struct part *p)
{
    bool killed = p->work.why == MACHINE_KILLED;
    struct fifo killers = p->work.killers;

    forget(p);
    fifo_init(&p->work.killers, sizeof(struct part_request));
    for (struct part_request *k; (k = fifo_first(&killers));) {
        struct part_request req = *k;
        fifo_pop(&killers);
        if (!killed) {
            part_submit(p, &req);
            continue;
        }
        part_answer(p, &req.from, PART_TOLD, 0,
                    part_tell(p, &(struct outcome){.kind = OUTCOME_OK}));
        rcbuf_unref(req.entry);
    }
    fifo_done(&killers);
    waits_look_again(p);
}

err work_forget(struct part *p)
{
    struct buf unwanted = {0};

    if (LIKELY(!p->work.entry)) return OK;
    const struct machine_long_entries_ops *ops = p->machine->ops->long_entries;
    /* A cancelled turn may have run the entry to its end. */
    bool works = ops->works(p->machine, &(struct machine_work){0});
    err e = works ? ops->stop(p->machine, MACHINE_FORGET, &unwanted) : OK;
    buf_done(&unwanted);
    forget(p);
    return e;
}

/* The entry's stack cannot change threads, and its GO_ON may never come: the replica may be removed,
 * or need a snapshot. So a recalled follower undoes the entry, and applies it again after its move. */
err work_wait(struct part *p)
{
    if (LIKELY(!p->read.no_more) || raft_is_leader(p->raft)) return OK;
    if (!p->work.gives_up_at) p->work.gives_up_at = p->now + RECALL_PATIENCE;
    if (p->now < p->work.gives_up_at) return OK;
    p->work.is_given_up = true;
    return work_forget(p) ? ERR_START_AGAIN : OK;
}

void work_refuse_killers(struct part *p, enum part_status status)
{
    for (struct part_request *k; (k = fifo_first(&p->work.killers));) {
        struct part_request req = *k;
        fifo_pop(&p->work.killers);
        part_answer(p, &req.from, status, 0, str_from("", 0));
        rcbuf_unref(req.entry);
    }
}

void work_drop_killers(struct part *p)
{
    struct fifo *killers = &p->work.killers;

    for (; killers->count; fifo_pop(killers))
        rcbuf_unref(((struct part_request *)fifo_first(killers))->entry);
    fifo_done(killers);
}

/* ---- who waits meanwhile ---- */

bool work_answers(struct part *p, struct part_request *req)
{
    const struct machine_ops *ops = p->machine->ops;
    struct entry e;
    bool kills;
    u64 ms = (env_mono(p->env) - p->work.since) / NANOS_MS;

    if (req->kind != PART_READ || !raft_is_leader(p->raft)) return false;
    buf_clear(&p->work.reply);
    if (entry_decode(rcbuf_str(req->entry), &e) ||
        !ops->long_entries->ask(p->machine, &e, ms, &p->work.reply, &kills))
        return false;
    if (kills) {
        *(struct part_request *)fifo_push(&p->work.killers) = *req;
        return true;
    }
    part_answer(p, &req->from, PART_DONE, 0, buf_str(&p->work.reply));
    rcbuf_unref(req->entry);
    return true;
}

const char *part_is_busy(const struct part *p)
{
    struct machine_work w;

    if (LIKELY(!p->work.entry) || !p->host.busy_after) return NULL;
    if (env_mono(p->env) - p->work.since < p->host.busy_after(p->host.context)) return NULL;
    return p->machine->ops->long_entries->works(p->machine, &w) ? w.what : NULL;
}

enum part_status work_late(struct part *p, str *reply)
{
    struct machine_work w;

    if (LIKELY(!p->work.entry)) return PART_EXPIRED;
    p->machine->ops->long_entries->works(p->machine, &w);
    *reply = part_tell(p, &(struct outcome){.kind = OUTCOME_BUSY, .name = str_of(w.what)});
    return PART_BUSY;
}

bool work_is_of(const struct part *p, const struct queued *q)
{
    struct entry a, b;

    return q->req.kind == PART_WRITE && !entry_decode(rcbuf_str(p->work.entry), &a) &&
           !entry_decode(rcbuf_str(q->req.entry), &b) && b.seq && a.seq == b.seq &&
           mem_equal(a.session.bytes, b.session.bytes, sizeof a.session.bytes);
}

/* What is in the log will be answered, however long this takes. */
static void tell_those_in_the_log(struct part *p)
{
    if (p->now < p->work.told_at + TELL_EVERY) return;
    p->work.told_at = p->now;
    for (size_t i = 0; i < p->submit.pending.count; i++) {
        const struct pending *n = fifo_at(&p->submit.pending, i);
        part_answer(p, &n->waiter, PART_AT_WORK, 0, str_from("", 0));
    }
    for (size_t i = 0; i < p->submit.queue.count; i++) { /* sent again, to a new leader */
        struct queued *q = fifo_at(&p->submit.queue, i);
        if (!work_is_of(p, q)) continue;
        q->req.deadline = u64_max(q->req.deadline, p->now + 2 * TELL_EVERY);
        part_answer(p, &q->req.from, PART_AT_WORK, 0, str_from("", 0));
    }
}

/* It can end only where the log has allowed it to come, which it had reached before its leader or the node changed. */
static void tell_killers(struct part *p)
{
    const struct part_request *first = fifo_first(&p->work.killers);
    str reply = {0};

    if (LIKELY(!first) || p->now < first->deadline) return;
    enum part_status busy = work_late(p, &reply);
    part_answer(p, &first->from, busy, 0, reply);
    rcbuf_unref(first->entry);
    fifo_pop(&p->work.killers);
    p->work.killed = true;
}

void work_turn(struct part *p)
{
    if (raft_is_leader(p->raft)) {
        tell_those_in_the_log(p);
        tell_killers(p);
        return;
    }
    work_refuse_killers(p, PART_NOT_LEADER);
    p->work.killed = false;
}
