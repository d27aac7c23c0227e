/* Requests on their way into the log: queued in order, stamped and proposed in one batch per turn
 * while this replica is leader with a quorum in reach, and answered when applied. A request still
 * queued can be refused for certain; once proposed, only its application or the loss of leadership
 * ends it. */
#include "replica/part/sweep.h"
#include "replica/part/queries.h"
#include "replica/part/flow.h"
#include "replica/part/key_locks.h"

#define PROPOSALS_PER_BATCH 1024
#define LARGE_BYTES_FREE    MIB /* of replies: nobody looks whose they are */

void part_answer(struct part *p, const struct part_waiter *to, enum part_status status, u64 index,
                 str reply)
{
    part_answer_cost(p, to, status, index, NULL, reply);
}

struct part_answer part_answer_of(struct part *p, const struct part_waiter *to,
                                  enum part_status status, u64 index, const struct cost *cost,
                                  str reply)
{
    return (struct part_answer){.part = p->options.id,
                                .to = *to,
                                .status = status,
                                .leader = p->raft ? part_leader(p) : 0,
                                .index = index,
                                .hlc = machine_clock_hlc(p->machine),
                                .cost = cost,
                                .reply = reply};
}

void part_give(struct part *p, const struct part_answer *a)
{
    if (!a->to.number) return;
    p->stats.answered++;
    if (UNLIKELY(p->tracing != NULL)) tracing_on_answer(p, a);
    p->host.answer(p->host.context, a);
}

void part_answer_cost(struct part *p, const struct part_waiter *to, enum part_status status,
                      u64 index, const struct cost *cost, str reply)
{
    struct part_answer a = part_answer_of(p, to, status, index, cost, reply);
    part_give(p, &a);
}

str part_tell(struct part *p, const struct outcome *o)
{
    buf_clear(&p->told);
    outcome_encode(o, &p->told);
    return buf_str(&p->told);
}

struct cost part_cost(const struct part *p, struct level level, u64 index)
{
    return (struct cost){
        .level = level, .served_by = p->options.self, .term = raft_term(p->raft), .index = index};
}

u32 part_us(nanos from, nanos to)
{
    return to > from ? (u32)u64_min((to - from) / 1000, UINT32_MAX) : 0;
}

static u64 request_bytes(const struct part_request *r)
{
    return sizeof(struct queued) + (r->entry ? r->entry->len : 0);
}

bool submit_is_near(const struct part_request *r)
{
    return r->kind == PART_READ && !level_is_leaders(r->level) && !r->after;
}

void submit_refuse_as_full(struct part *p, struct part_request *req)
{
    struct part_waiter from = req->from;

    rcbuf_unref(req->entry);
    p->stats.queue_refused++;
    if (req->kind == PART_WRITE) waits_on_pop_done(p, &from, req->index);
    part_answer(p, &from, PART_OVERLOADED, 0, STR("partition.submit-queue"));
}

struct queued *submit_queue(struct part *p, struct fifo *queue, struct part_request *req)
{
    if (p->submit.queue_bytes + request_bytes(req) > p->options.queue_bytes_max) {
        submit_refuse_as_full(p, req);
        return NULL;
    }
    struct queued *q = fifo_push(queue);
    q->req = *req;
    p->submit.queue_bytes += request_bytes(req);
    p->stats.queue_bytes = p->submit.queue_bytes;
    return q;
}

void submit_unqueue(struct part *p, const struct part_request *req)
{
    p->submit.queue_bytes -= request_bytes(req);
    p->stats.queue_bytes = p->submit.queue_bytes;
}

void submit_count(struct part *p, const struct part_request *req)
{
    p->submit.queue_bytes += request_bytes(req);
    p->stats.queue_bytes = p->submit.queue_bytes;
}

void submit_put_back(struct part *p, const struct queued *q)
{
    *(struct queued *)fifo_push_front(&p->submit.queue) = *q;
}

/* Doors limit what clients send. What nodes make of it, news of a write or the values of a transaction, may be much longer. */
static bool refuses_length(struct part *p, struct part_request *req)
{
    struct outcome why = {.kind = OUTCOME_OVERLOADED, .name = STR("client.request-bytes")};
    u64 most = p->options.entry_bytes_max;

    if (LIKELY(req->kind != PART_WRITE || !most || req->entry->len <= most)) return false;
    rcbuf_unref(req->entry);
    part_answer(p, &req->from, PART_BUSY, 0, part_tell(p, &why));
    return true;
}

static bool is_try(const struct part_request *req)
{
    return req->index == PART_WOULD_BLOCK && req->kind == PART_WRITE;
}

/* Since it came, a transaction that held its keys may have woken clients that came earlier. */
static bool may_overtake(const struct part *p, const struct queued *q)
{
    return UNLIKELY(p->waits != NULL) && is_try(&q->req);
}

void part_submit(struct part *p, struct part_request *req)
{
    if (UNLIKELY(p->preempt.defers))
        preempt_defer_request(p, req);
    else
        submit_request(p, req);
}

void submit_request(struct part *p, struct part_request *req)
{
    if (UNLIKELY(req->kind == PART_VERSIONS) && key_locks_answer(p, req)) return;
    if (UNLIKELY(p->work.entry) && work_answers(p, req)) return;
    if (refuses_length(p, req)) return;
    if (UNLIKELY(p->read.aside.count)) queries_on_request(p, req);
    if (submit_is_near(req)) {
        follow_admit(p, req);
        return;
    }
    if (req->kind == PART_BLOCK) {
        waits_admit(p, req);
        return;
    }
    if (req->kind == PART_UNBLOCK) {
        waits_remove(p, &req->from);
        return;
    }
    if (req->kind == PART_TRACK) {
        track_admit(p, req);
        return;
    }
    struct outcome told;
    if (UNLIKELY(is_try(req)) && waits_answer_try(p, req, &told)) {
        rcbuf_unref(req->entry);
        part_answer(p, &req->from, PART_TOLD, 0, part_tell(p, &told));
        return;
    }
    if (UNLIKELY(p->waits) && req->kind == PART_WRITE) waits_on_pop(p, &req->from, req->index);
    if (req->kind == PART_WRITE)
        entry_set_flag(req->entry->data, ENTRY_NO_MEMORY | ENTRY_NO_SPACE,
                       false); /* an earlier leader's word */
    struct queued *q = submit_queue(p, &p->submit.queue, req);
    if (q) q->arrived = req->wants_cost ? env_mono(p->env) : 0;
}

static void queue_pop(struct part *p)
{
    struct queued *q = fifo_first(&p->submit.queue);
    submit_unqueue(p, &q->req);
    fifo_pop(&p->submit.queue);
}

/* Its reply may be the only copy of what it takes, and is kept for whoever asks again. Is there room for that? */
static bool can_keep_reply(struct part *p, const struct queued *q)
{
    struct entry e;

    if (LIKELY(session_large_bytes(p->sessions) < LARGE_BYTES_FREE) ||
        entry_decode(rcbuf_str(q->req.entry), &e))
        return true;
    u64 large_max = machine_keeps(p->machine, &e);
    return !large_max || session_has_room(p->sessions, &e, large_max);
}

/* What has run out of time says which limit kept it waiting, if one did. */
static str reason_of(const struct part *p, const struct queued *q, enum part_status status)
{
    if (status == PART_OVERLOADED) return STR("partition.kept-replies");
    if (status != PART_EXPIRED) return STR("");
    return p->submit.held_by ? str_of(p->submit.held_by) : queries_limit_of(q);
}

static void refuse_with(struct part *p, struct queued *q, enum part_status status, str reason)
{
    struct part_waiter from = q->req.from;
    struct rcbuf *entry = q->req.entry;
    u64 woken_by = q->req.kind == PART_WRITE ? q->req.index : 0;

    if (status == PART_EXPIRED) status = work_late(p, &reason);
    queue_pop(p);
    rcbuf_unref(entry);
    waits_on_pop_done(p, &from, woken_by);
    part_answer(p, &from, status, 0, reason);
}

static void refuse(struct part *p, struct queued *q, enum part_status status)
{
    refuse_with(p, q, status, reason_of(p, q, status));
}

void submit_refuse_all(struct part *p, enum part_status status)
{
    while (p->submit.queue.count) refuse(p, fifo_first(&p->submit.queue), status);
    for (struct pending *n; (n = fifo_first(&p->submit.pending));) {
        struct pending lost = *n;
        fifo_pop(&p->submit.pending);
        bool behind_its_end = merge_is_frozen(p) && lost.index > p->merge.frozen_at.index;
        part_answer(p, &lost.waiter, behind_its_end ? status : PART_LOST, 0, str_from("", 0));
    }
    reads_refuse_all(p, status);
    follow_refuse_all(p, status);
    waits_refuse_all(p, status);
    locked_refuse_all(p, status);
    work_refuse_killers(p, status);
}

void submit_on_became_leader(struct part *p)
{
    p->ticks.index = p->ticks.us = 0;
    sweep_on_became_leader(p);
    evict_on_became_leader(p);
    past_on_became_leader(p);
    merge_on_became_leader(p);
    stamp_on_became_leader(p);
    track_begin_anew(p);
}

static void remember(struct part *p, const struct pending *who, u64 index, u64 term)
{
    const struct part_waiter *w = &who->waiter;
    struct pending *last = p->submit.pending.count
                               ? fifo_at(&p->submit.pending, p->submit.pending.count - 1)
                               : NULL;
    assert(!last || last->index < index);
    if (!w->number) return;
    if (MUTANT(reply_before_commit))
        part_answer(p, w, PART_TOLD, index, part_tell(p, &(struct outcome){.kind = OUTCOME_OK}));
    struct pending *n = fifo_push(&p->submit.pending);
    *n = *who;
    n->index = index;
    n->term = term;
    n->proposed_at = who->wants_cost ? env_mono(p->env) : 0;
}

/* Propose a batch. ERR_FULL: none was taken, the requests stay queued. */
err submit_propose(struct part *p, struct raft_proposal *batch, const struct pending *who,
                   u32 count)
{
    u64 first = raft_last(p->raft).index + 1, term = raft_term(p->raft);
    struct raft_event ev = {.kind = RAFT_PROPOSE,
                            .proposals = batch,
                            .count = count,
                            .makes_room = work_is_under_way(p)};

    if (UNLIKELY(p->tracing != NULL)) tracing_on_propose(p, who, count, first);
    err e = log_step(p, &ev);
    if (e && p->tracing) tracing_on_propose(p, who, count, 0);
    if (e) return e;
    p->stats.proposed += count;
    for (u32 i = 0; i < count; i++) {
        remember(p, &who[i], first + i, term);
        locked_on_proposed(p, batch[i].data, first + i);
        if (UNLIKELY(p->load_sample != NULL)) load_sample_note_encoded(p, batch[i].data);
        rcbuf_unref(batch[i].data); /* Raft holds its own */
    }
    return OK;
}

/* The writes at the front have to wait for a limit of this partition or of the log. */
static void held_by(struct part *p, const char *limit, u64 *count)
{
    p->submit.held_by = limit;
    *count += 1;
}

static void note_full_raft(struct part *p, size_t bytes)
{
    const struct raft_options *o = &p->options.raft;

    p->checkpoint.wanted = raft_tail_bytes(p->raft) + bytes > o->tail_bytes_max;
    p->checkpoint.wanted_bytes = p->checkpoint.wanted ? bytes : 0;
    if (p->checkpoint.wanted)
        held_by(p, "raft.tail-bytes", &p->stats.tail_full);
    else
        held_by(p, "raft.uncommitted-bytes", &p->stats.uncommitted_full);
}

/* Writes at the front of the queue that can go together, with the reads between them admitted at
 * their place. Returns how many writes were proposed. */
static err propose_some(struct part *p, bool *progress)
{
    struct raft_proposal batch[PROPOSALS_PER_BATCH];
    struct pending who[PROPOSALS_PER_BATCH];
    u32 count = 0;
    size_t bytes = 0, room = wal_room(p->wal);
    u64 tail = raft_tail_bytes(p->raft), tail_max = p->options.raft.tail_bytes_max;
    u64 together = u64_min(
        8 * MIB,
        tail_max - u64_min(tail, tail_max)); /* more would wait for room that there never is */
    bool prepares = false, lacks_space = space_is_short(p);
    u64 time_us = stamp_time_us(p), growth = 0;
    bool has_window = flow_may_apply(p);

    if (has_window) together = u64_min(together, flow_batch_bytes(p));
    for (size_t i = 0; i < p->submit.queue.count && count < PROPOSALS_PER_BATCH; i++) {
        struct queued *q = fifo_at(&p->submit.queue, i);
        if (q->req.kind != PART_WRITE) break;
        if (p->now >= q->req.deadline || !can_keep_reply(p, q)) break;
        if (i && (prepares || locked_refuses(p, q) || locked_would_hold(p, q))) break;
        if (i && may_overtake(p, q)) break;
        if (UNLIKELY(lacks_space) && !space_admits(p, q->req.entry)) break;
        if (UNLIKELY(p->past.bound_us) && i && past_refuses(p, q->req.entry)) break;
        prepares = entry_op(rcbuf_str(q->req.entry)) == ENTRY_PREPARE;
        bytes += q->req.entry->len + 128;
        if (bytes > room && !count && !wal_stats(p->wal)->full)
            held_by(p, "wal.backlog-bytes", &p->stats.wal_short);
        if (bytes > room || (count && bytes > together)) break;
        if (UNLIKELY(p->evict.set.bytes_max) && count && bytes > p->evict.room) break;
        growth += q->req.entry->len;
        batch[count] = (struct raft_proposal){.kind = RAFT_COMMAND, .data = q->req.entry};
        who[count++] = (struct pending){.waiter = q->req.from,
                                        .woken_by = q->req.index,
                                        .tracks = q->req.tracks,
                                        .connection = q->req.connection,
                                        .lacked_space = lacks_space,
                                        .wants_cost = q->req.wants_cost,
                                        .queued_at = q->arrived};
    }
    if (!count) return OK;
    if (has_window && !flow_may_propose(p, growth + (u64)count * WAL_FRAME_OVERHEAD)) {
        p->submit.held_by = "wal.window-bytes";
        return OK;
    }
    for (u32 i = 0; i < count; i++) stamp_entry(p, batch[i].data, time_us, p->now);
    err e = submit_propose(p, batch, who, count);
    if (e && has_window) flow_on_refused(p);
    if (e == ERR_FULL) note_full_raft(p, bytes);
    if (e) return e == ERR_FULL || e == ERR_STALE ? OK : e;
    for (u32 i = 0; i < count; i++) queue_pop(p);
    evict_on_proposed(p, growth);
    p->submit.held_by = NULL;
    *progress = true;
    return OK;
}

/* On full disks a write that frees space may use the log's reserve. Followers may be unable to commit
 * such writes, so a replica with followers proposes one at a time. */
static bool propose_to_free_space(struct part *p, struct queued *q)
{
    bool must_wait = p->sweep.tick > p->apply.applied && !p->options.raft.is_alone;

    if (must_wait || !space_admits_to_reserve(p, q->req.entry)) return false;
    struct raft_proposal proposal = {.kind = RAFT_COMMAND, .data = q->req.entry};
    struct pending who = {.waiter = q->req.from,
                          .connection = q->req.connection,
                          .lacked_space = true,
                          .wants_cost = q->req.wants_cost,
                          .queued_at = q->arrived};
    stamp_entry(p, q->req.entry, stamp_time_us(p), p->now);
    if (submit_propose(p, &proposal, &who, 1)) return false;
    p->sweep.tick = raft_last(p->raft).index;
    queue_pop(p);
    return true;
}

/* May writes enter the log now? Without a quorum in reach they would only become UNKNOWN. */
static bool accepts_writes(struct part *p) { return raft_lease_holds(p->raft, env_mono(p->env)); }

static void admit_read(struct part *p, struct queued *q, bool has_backlog)
{
    struct queued moved = *q;

    moved.target = read_target(p, has_backlog);
    if (q->req.after && p->submit.pending.count && !MUTANT(read_overtakes_own_write)) {
        struct pending *last = fifo_at(&p->submit.pending, p->submit.pending.count - 1);
        moved.target = u64_max(moved.target, last->index);
    }
    /* The versions of a lock must include the writes that were proposed before it was taken. */
    if (UNLIKELY(p->key_locks != NULL) && key_locks_is_acquire(q) && !MUTANT(lock_overtakes_writes))
        moved.target = raft_last(p->raft).index;
    moved.ceiling = u64_max(moved.target, raft_last(p->raft).index);
    queue_pop(p);
    read_admit(p, &moved);
}

/* It would have to wait behind it in the log, and could not be refused there. What is at work itself, sent again to a new leader, has
 * its answer when that ends, however long it takes. */
static void wait_for_work(struct part *p)
{
    bool busy = part_is_busy(p);

    for (size_t left = p->submit.queue.count; left; left--) {
        struct queued q = *(struct queued *)fifo_first(&p->submit.queue);
        if ((busy || p->now >= q.req.deadline) && !work_is_of(p, &q)) {
            refuse(p, fifo_first(&p->submit.queue), PART_EXPIRED);
        } else {
            fifo_pop(&p->submit.queue);
            *(struct queued *)fifo_push(&p->submit.queue) = q;
        }
    }
}

err submit_turn(struct part *p, bool *more)
{
    u64 proposed_before = p->stats.proposed;
    bool leader = raft_is_leader(p->raft);
    bool accepts = leader && accepts_writes(p) && ticks_may_stamp(p);
    bool has_backlog = p->read.ready.count && read_holds_apply(p);

    stamp_turn(p, accepts);
    if (UNLIKELY(p->locked || p->key_locks)) locked_turn(p);
    if (accepts && (ticks_wait_for_span(p) || !ticks_note_loss(p))) accepts = false;
    if (!accepts || !p->submit.queue.count) p->submit.held_by = NULL;
    if (p->apply.stalled) p->submit.held_by = "partition.dirty-bytes";

    while (p->submit.queue.count) {
        struct queued *q = fifo_first(&p->submit.queue);
        struct outcome told;
        const char *no;
        if (!leader) {
            refuse(p, q, PART_NOT_LEADER);
        } else if (merge_is_frozen(p) && !MUTANT(frozen_partition_writes)) {
            refuse(p, q, PART_WRONG_PLACE);
        } else if (UNLIKELY(work_is_under_way(p))) {
            wait_for_work(p);
            break;
        } else if (p->now >= q->req.deadline) {
            refuse(p, q, PART_EXPIRED);
        } else if (UNLIKELY((no = locked_refuses(p, q)) != NULL)) {
            refuse_with(p, q, PART_DONE, str_of(no));
        } else if (fetch_holds_read(p, q)) {
            break;
        } else if (locked_hold(p, q)) {
            queue_pop(p);
        } else if (q->req.kind != PART_WRITE) {
            admit_read(p, q, has_backlog);
        } else if (may_overtake(p, q) && waits_answer_try(p, &q->req, &told)) {
            refuse_with(p, q, PART_TOLD, part_tell(p, &told));
        } else if (raft_is_read_only(p->raft)) {
            if (!accepts || !propose_to_free_space(p, q)) refuse(p, q, PART_DISK_FULL);
        } else if (space_is_short(p) && !space_admits(p, q->req.entry)) {
            told = space_refusal(p);
            bool is_told = told.bound || told.kind != OUTCOME_DISK_FULL;
            refuse_with(p, q, is_told ? PART_BUSY : PART_DISK_FULL,
                        is_told ? part_tell(p, &told) : STR(""));
        } else if (UNLIKELY(p->past.bound_us) && past_refuses(p, q->req.entry)) {
            refuse_with(p, q, PART_BUSY, past_unsafe(p));
        } else if (!can_keep_reply(p, q)) {
            p->stats.replies_full++;
            refuse(p, q, PART_OVERLOADED);
        } else {
            bool progress = false;
            if (!accepts || p->apply.stalled) break;
            if (UNLIKELY(checkpoint_tail_exceeds(p, 2))) {
                p->checkpoint.wanted = true;
                held_by(p, "memory.log-tails", &p->stats.tail_full);
                break;
            }
            if (UNLIKELY(p->pressure.delays) && p->checkpoint.running) {
                held_by(p, "memory.tables", &p->stats.apply_stalls);
                break;
            }
            enum evict_verdict room = UNLIKELY(p->evict.set.bytes_max) ? evict_make_room(p, q)
                                                                       : EVICT_ROOM;
            if (room == EVICT_FULL) {
                refuse(p, q, PART_NO_MEMORY);
                continue;
            }
            if (room == EVICT_WAIT) {
                held_by(p, "keyspace.maxmemory", &p->stats.memory_waits);
                break;
            }
            err e = propose_some(p, &progress);
            if (e) return e;
            if (!progress) break; /* a limit: the queue waits, its deadlines run */
            if (p->submit.queue.count &&
                p->stats.proposed - proposed_before >= PROPOSALS_PER_BATCH) {
                *more = true;
                break;
            }
        }
    }
    if (accepts && !p->disk_full && !raft_is_read_only(p->raft) && !work_is_under_way(p)) {
        sweep_turn(p);
        if (p->failed) return p->failed;
        evict_turn(p);
        past_turn(p);
    } else {
        if (accepts && !work_is_under_way(p)) sweep_for_space(p);
        sweep_rest(p);
        evict_rest(p);
        past_rest(p);
    }
    return OK;
}

/* Who has it on disk when it is answered: at least a majority. */
static struct cost write_cost(struct part *p, const struct pending *n)
{
    struct cost c = part_cost(p, (struct level){LEVEL_LEASE, 0}, n->index);
    const struct raft_config *members = raft_config(p->raft);

    c.queued_us = part_us(n->queued_at, n->proposed_at);
    c.replicated_us = part_us(n->proposed_at, env_mono(p->env));
    c.trips = raft_config_count(members, RAFT_VOTER) > 1;
    for (u32 i = 0; i < members->count && c.node_count < COST_NODES_MAX; i++) {
        const struct raft_member *m = &members->members[i];
        struct raft_peer_status s;
        bool has = m->id == p->options.replica
                       ? p->ahead.is_on || raft_durable(p->raft) >= n->index
                       : raft_peer_status(p->raft, m->id, &s) && s.match >= n->index;
        if (has) c.nodes[c.node_count++] = m->node;
    }
    c.in_memory = raft_counts_memory(p->raft);
    c.flushes = c.in_memory ? 0 : c.node_count;
    return c;
}

static void answer_done(struct part *p, const struct pending *n, enum part_status status, str reply)
{
    struct cost c;

    if (UNLIKELY(n->lacked_space) && status == PART_DONE && space_has_stopped(p, reply)) {
        struct outcome refusal = space_refusal(p);
        status = PART_TOLD;
        reply = part_tell(p, &refusal);
    }
    if (UNLIKELY(n->wants_cost)) c = write_cost(p, n);
    struct part_answer a = part_answer_of(p, &n->waiter, status, n->index,
                                          n->wants_cost ? &c : NULL, reply);
    if (UNLIKELY(p->track != NULL) && track_holds_write(p, &a)) return;
    if (LIKELY(!p->options.has_siblings) || !ahead_holds_write(p, &a)) part_give(p, &a);
}

void submit_answer_pending(struct part *p, u64 index, u64 term, enum part_status status, str reply)
{
    struct pending *n;

    while ((n = fifo_first(&p->submit.pending)) && n->index <= index) {
        struct pending done = *n;
        fifo_pop(&p->submit.pending);
        if (UNLIKELY(done.woken_by)) waits_on_pop_done(p, &done.waiter, done.woken_by);
        if (done.index == index && done.term == term) {
            answer_done(p, &done, status, reply);
        } else {
            part_answer(p, &done.waiter, PART_LOST, 0, str_from("", 0));
        }
    }
}

/* Not leader any more: what was proposed may or may not commit, nobody here can tell. */
void submit_on_leadership_end(struct part *p)
{
    struct pending *n;

    if (raft_is_leader(p->raft)) return;
    locked_refuse_all(p, PART_NOT_LEADER);
    while ((n = fifo_first(&p->submit.pending))) {
        struct pending lost = *n;
        fifo_pop(&p->submit.pending);
        part_answer(p, &lost.waiter,
                    MUTANT(lost_leadership_means_failed) ? PART_NOT_LEADER : PART_LOST, 0,
                    str_from("", 0));
    }
}
