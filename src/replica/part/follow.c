/* Reads that any replica may answer, the leader among them: `follower`, `stale:MS`, `sequential`, `session` and `local`
 * (consistency/level.h).
 *
 * One mechanism tells a replica how far it is: a round asks the leader for an index, as ReadIndex does for the leader's own
 * reads (Ongaro 2014 §6.4). All that was acknowledged before the round began, by this replica's clock, is at or below the
 * answer; when so much is applied, the state is that fresh. A `follower` read waits for a round that began after it came; reads
 * that come while one is out share the next, so that the leader answers one question a round trip, however many readers there
 * are. A `stale:MS` read takes the newest round that is applied, and the age of the state is measured from its beginning:
 * by one clock, so no clocks need agree (closed timestamps would need them to). While such reads come, rounds
 * are begun without being asked for, so that the bound holds on for MS when the leader is cut off.
 *
 * `sequential` and `session` reads name a hybrid time that the state must have reached: what their client has seen or written.
 *
 * A `local` read may wait until the state advances (machine_ops.reads.waits), which makes it a long poll. A follower with such
 * reads keeps asking rounds, and the leader announces commits at once to a follower that has asked lately. */
#include "replica/part/part_internal.h"
#include "replica/part/queries.h"

#include <stdio.h>

#define ASK_AGAIN     (60 * NANOS_MS)  /* a question or its answer was lost */
#define ASK_LATER     (10 * NANOS_MS)  /* the leader refused, or nobody knows it */
#define NEAR_PATIENCE (150 * NANOS_MS) /* then the leader itself is to answer */
#define KEEP_FRESH    (10 * NANOS_SEC) /* after the latest stale:MS read */
#define POLL_ROUNDS   (RAFT_ANNOUNCE_TIME / 4) /* between rounds while a long poll waits */
#define APPLY_LAG_MAX (500 * NANOS_MS) /* then the leader serves the long polls */
#define KEEP_MIN      (5 * NANOS_MS)
#define FRESH_ENOUGH  (10 * NANOS_MS) /* a stale:MS read of an older state has the next find a fresher one */

/* ---- how fresh the state is ---- */

static void note_applied(struct part *p)
{
    u32 done = 0;

    while (done < p->follow.mark_count && p->follow.marks[done].index <= p->apply.applied)
        p->follow.fresh_at = p->follow.marks[done++].at;
    if (!done) return;
    p->follow.mark_count -= done;
    memmove(p->follow.marks, p->follow.marks + done, p->follow.mark_count * sizeof p->follow.marks[0]);
}

/* What the leader answered is committed: no need to wait until it says so in an APPEND. */
static void learn_commit(struct part *p)
{
    if (!p->follow.mark_count || raft_is_leader(p->raft)) return;
    const struct fresh_mark *newest = &p->follow.marks[p->follow.mark_count - 1];
    struct raft_event ev = {.kind = RAFT_COMMITTED, .pos = {newest->term, newest->index}};
    if (newest->index > raft_commit(p->raft)) log_step_or_fail(p, &ev);
}

/* A leader under its lease needs to ask nobody. */
static bool leads_now(struct part *p)
{
    nanos now = env_mono(p->env);

    if (!raft_is_leader(p->raft) || !raft_lease_holds(p->raft, now)) return false;
    p->follow.fresh_at = now;
    p->follow.mark_count = 0;
    return true;
}

/* By our clock, which may be slow by its drift. */
static nanos age_since(const struct part *p, nanos fresh_at, nanos now)
{
    if (!fresh_at) return NANOS_NEVER;
    nanos age = now - u64_min(now, fresh_at);
    u32 drift = p->options.raft.drift_ppm;
    return MUTANT(stale_bound_ignores_drift) ? age : age + age / (1000000 - drift) * drift;
}

static nanos age_of_state(const struct part *p, nanos now) { return age_since(p, p->follow.fresh_at, now); }

/* ---- rounds ---- */

static bool keeps_fresh(const struct part *p)
{
    return p->now < p->follow.keep_until;
}

static nanos next_keep(const struct part *p)
{
    return p->follow.began + p->follow.keep_every;
}

static bool wants_round(struct part *p)
{
    for (size_t i = 0; i < p->follow.reads.count; i++) {
        const struct queued *q = fifo_at(&p->follow.reads, i);
        if (q->read_round > p->follow.round) return true;
    }
    if (p->follow.refresh) return true;
    return keeps_fresh(p) && p->now >= next_keep(p);
}

static void send_question(struct part *p, replica_id leader)
{
    struct frame f = {.type = FRAME_READ_INDEX, .req = p->follow.round, .may_overtake = true};

    p->follow.asked = leader;
    p->follow.ask_again_at = p->now + ASK_AGAIN;
    if (members_begin(p, leader, &f)) p->host.peer_end(p->host.context);
}

/* A question that is out is repeated under its number and its beginning; a new one begins when it is answered. */
static void ask(struct part *p)
{
    replica_id leader = raft_leader(p->raft);
    bool again = p->follow.asking && (p->now >= p->follow.ask_again_at || leader != p->follow.asked);

    if (!leader || leader == p->options.replica) return;
    if (again) {
        send_question(p, leader);
    } else if (!p->follow.asking && p->now >= p->follow.ask_again_at && wants_round(p)) {
        p->follow.asking = true;
        p->follow.refresh = false;
        p->follow.round++;
        p->follow.began = env_mono(p->env);
        send_question(p, leader);
    }
}

void follow_on_asked(struct part *p, replica_id from, const struct frame *f)
{
    struct queued q = {.req = {.kind = PART_INDEX,
                               .from = {.number = f->req},
                               .deadline = p->now + ASK_AGAIN,
                               .replicas = from},
                       .target = u64_max(p->apply.applied, p->read.time_index),
                       .ceiling = raft_last(p->raft).index};

    if (p->machine->ops->reads.waits) log_step_or_fail(p, &(struct raft_event){.kind = RAFT_ANNOUNCE, .peer = from});
    if (!raft_is_leader(p->raft) && !MUTANT(follower_gives_index))
        follow_answer_index(p, &q, true);
    else if (MUTANT(index_given_without_lease) || MUTANT(follower_gives_index))
        follow_answer_index(p, &q, false);
    else
        read_admit(p, &q); /* and is confirmed as any read is: by the lease, or a quorum */
}

void follow_answer_index(struct part *p, const struct queued *q, bool refused)
{
    struct frame f = {.type = FRAME_READ_INDEX_REPLY, .req = q->req.from.number, .may_overtake = true};
    struct read_index_reply r = {.refused = refused, .index = p->apply.applied, .term = p->apply.applied_term};
    struct buf *out = members_begin(p, q->req.replicas, &f);

    if (!out) return; /* it asks again */
    read_index_reply_encode(&r, out);
    p->host.peer_end(p->host.context);
}

static void on_answered(struct part *p, u64 index, u64 term)
{
    struct fresh_mark mark = {.at = p->follow.began, .index = index, .term = term};

    if (p->follow.mark_count == ARRAY_LEN(p->follow.marks)) p->follow.mark_count--; /* apply is slow: keep the oldest */
    p->follow.marks[p->follow.mark_count++] = mark;
    for (size_t i = 0; i < p->follow.reads.count; i++) {
        struct queued *q = fifo_at(&p->follow.reads, i);
        bool covered = q->read_round == p->follow.round || (MUTANT(round_counts_for_later_reads) && !q->confirmed);
        if (!covered) continue;
        q->target = index;
        q->confirmed = true;
    }
}

err follow_on_index(struct part *p, replica_id from, const struct frame *f, str body)
{
    struct read_index_reply r;

    err e = read_index_reply_decode(body, &r);
    if (e) return e;
    if (!p->follow.asking || f->req != p->follow.round || from != p->follow.asked) return OK; /* late */
    if (r.refused) {
        p->follow.ask_again_at = u64_min(p->follow.ask_again_at, p->now + ASK_LATER);
        return OK;
    }
    p->follow.asking = false;
    p->follow.ask_again_at = 0;
    on_answered(p, r.index, r.term);
    return OK;
}

/* ---- reads ---- */

void follow_admit(struct part *p, struct part_request *req)
{
    nanos now = env_mono(p->env);

    struct queued *q = submit_queue(p, &p->follow.reads, req);
    if (!q) return;
    q->arrived = now;
    if (req->level.kind != LEVEL_STALE) return;
    p->follow.keep_every = u64_max((nanos)req->level.ms * NANOS_MS / 4, KEEP_MIN);
    p->follow.keep_until = now + KEEP_FRESH;
}

static struct cost cost_of(struct part *p, const struct queued *q)
{
    nanos now = env_mono(p->env), age = age_since(p, q->is_near ? q->fresh_at : p->follow.fresh_at, now);
    struct cost c = part_cost(p, q->req.level, p->apply.applied);

    c.waited_us = part_us(q->arrived, now);
    c.trips = q->confirmed;
    c.stale_us = level_is_linearizable(q->req.level) ? 0 : age == NANOS_NEVER ? COST_UNKNOWN : age / 1000;
    return c;
}

void follow_answer(struct part *p, struct queued *q, enum part_status status, str reply)
{
    struct cost c = {0};

    if (q->req.wants_cost) c = cost_of(p, q);
    submit_unqueue(p, &q->req);
    read_finish(p, q, status, &c, reply);
}

static void answer_stale(struct part *p, struct queued *q)
{
    nanos age = age_of_state(p, env_mono(p->env));
    struct outcome o = {.kind = OUTCOME_STALE, .number = age == NANOS_NEVER ? OUTCOME_AGE_UNKNOWN : age / NANOS_MS, .bound = q->req.level.ms};

    follow_answer(p, q, PART_STALE, part_tell(p, &o));
}

enum verdict { SERVE, WAIT, LEADER, TOO_OLD };

static enum verdict judge(struct part *p, struct queued *q)
{
    nanos now = env_mono(p->env);
    bool late = now >= q->arrived + NEAR_PATIENCE;
    u64 bound = (u64)q->req.level.ms * NANOS_MS;

    switch (q->req.level.kind) {
    case LEVEL_FOLLOWER:
        if (q->confirmed && (q->target <= p->apply.applied || MUTANT(follower_serves_before_applied))) return SERVE;
        if (!q->read_round) q->read_round = p->follow.round + 1;
        return late ? LEADER : WAIT;
    case LEVEL_STALE:
        if (age_of_state(p, now) <= bound || MUTANT(stale_bound_ignored)) return SERVE;
        if (!q->read_round) q->read_round = p->follow.round + 1;
        return late ? TOO_OLD : WAIT;
    case LEVEL_SEQUENTIAL:
    case LEVEL_SESSION:
        if (machine_clock_hlc(p->machine) >= q->req.floor || MUTANT(floor_ignored)) return SERVE;
        return late ? LEADER : WAIT;
    default: return SERVE;
    }
}

static void to_leader_here(struct part *p, struct queued *q)
{
    submit_unqueue(p, &q->req);
    q->target = read_target(p, read_holds_apply(p));
    q->read_round = 0;
    q->confirmed = q->is_near = false;
    q->ceiling = raft_last(p->raft).index;
    read_admit(p, q);
}

/* It may be this one, without a lease for the moment: whoever were told that it is not would ask it again at once. */
void follow_to_leader(struct part *p, struct queued *q)
{
    if (raft_is_leader(p->raft))
        to_leader_here(p, q);
    else
        follow_answer(p, q, PART_NOT_LEADER, str_from("", 0));
}

/* Keys whose time is over by our clock but not by the log's: only the leader may say so, and see to it that they do not come
 * back. The levels `local` and `stale` promise no order, so they hide such keys (ENTRY_HIDES_EXPIRED), and read a feed at the
 * log's time. */
static err serve(struct part *p, struct queued *q, bool *goes_on)
{
    u64 clock_us = machine_time_us(p->machine), common_us = stamp_common_us(p);
    enum read_result result;

    if (!common_us && q->req.level.kind == LEVEL_FOLLOWER && !p->read.walking) { /* what has expired is not known here */
        follow_to_leader(p, q);
        return OK;
    }
    err e = read_state(p, q, u64_max(common_us, clock_us), &result);
    bool is_unordered = q->req.level.kind == LEVEL_LOCAL || q->req.level.kind == LEVEL_STALE;
    if (!e && result == READ_NEEDS_TICK && is_unordered) e = read_state(p, q, clock_us, &result);
    if (e) return e;
    p->stats.reads_near++;
    if (q->req.level.kind == LEVEL_STALE) p->follow.refresh |= age_of_state(p, env_mono(p->env)) > FRESH_ENOUGH;
    switch (result) {
    case READ_DONE: follow_answer(p, q, PART_DONE, buf_str(&p->read.reply)); break;
    case READ_WRONG_PLACE: follow_answer(p, q, PART_WRONG_PLACE, str_from("", 0)); break;
    case READ_PARKED:
        submit_unqueue(p, &q->req);
        files_park_read(p, q);
        break;
    case READ_GOES_ON:
        q->is_near = queries_hold_apply(p);
        q->fresh_at = p->follow.fresh_at;
        if (q->is_near && read_set_aside(p, q)) break;
        p->read.walk_follows = *goes_on = true;
        *(struct queued *)fifo_push_front(&p->follow.reads) = *q;
        break;
    default: follow_to_leader(p, q); break;
    }
    return OK;
}

/* Its time is up. A walk over many keys that was under way is told why. */
static void expire(struct part *p, struct queued *q)
{
    if (follow_holds_apply(p)) {
        p->read.walking = false;
        machine_read_forget(p->machine);
        follow_answer(p, q, PART_TOLD, part_tell(p, &(struct outcome){.kind = OUTCOME_WALK_LONG}));
    } else {
        follow_answer(p, q, PART_EXPIRED, str_from("", 0));
    }
}

/* Of no group any more, not in it yet, or holding what a recovery gave up: its state is no answer to anything. */
static bool is_outside(const struct part *p)
{
    return members_is_silent(p) || part_is_removed(p) || raft_is_abandoned(p->raft) || p->apply.applied == 0;
}

/* A round has named a committed entry long ago, and that entry is still not applied: the disk hangs, for example. */
static bool lags_behind_long_polls(const struct part *p)
{
    if (LIKELY(!p->follow.mark_count) || !p->machine->ops->reads.waits || MUTANT(long_poll_stays_at_hung_disk)) return false;
    return p->now >= p->follow.marks[0].at + APPLY_LAG_MAX;
}

/* A follower with a full or hung disk applies no entries, so a reader that follows its state would never advance. */
static bool is_left_behind(const struct part *p)
{
    if (LIKELY(!p->disk_full && !lags_behind_long_polls(p))) return false;
    return raft_leader(p->raft) && !raft_is_leader(p->raft) && !p->read.walking;
}

static bool is_long_poll(const struct part *p, const struct queued *q)
{
    struct entry e;

    if (LIKELY(!p->machine->ops->reads.waits) || q->req.level.kind != LEVEL_LOCAL) return false;
    return !entry_decode(rcbuf_str(q->req.entry), &e) && p->machine->ops->reads.waits(p->machine, &e);
}

static nanos long_poll_end(const struct queued *q) { return u64_min(q->arrived + NEAR_PATIENCE, q->req.deadline); }

static err look_at(struct part *p, struct queued *q, bool leads, bool *goes_on)
{
    if (p->now >= q->req.deadline) {
        expire(p, q);
        return OK;
    }
    if (is_outside(p) || is_left_behind(p)) {
        follow_answer(p, q, PART_NOT_LEADER, str_from("", 0));
        return OK;
    }
    q->is_long_poll = p->now < long_poll_end(q) && is_long_poll(p, q);
    if (q->is_long_poll) {
        if (!leads && p->now >= p->follow.began + POLL_ROUNDS) p->follow.refresh = true;
        *(struct queued *)fifo_push(&p->follow.reads) = *q;
        return OK;
    }
    if (leads && !follow_holds_apply(p)) {
        to_leader_here(p, q);
        return OK;
    }
    switch (judge(p, q)) {
    case SERVE: return serve(p, q, goes_on);
    case WAIT: *(struct queued *)fifo_push(&p->follow.reads) = *q; break;
    case LEADER: follow_answer(p, q, PART_NOT_LEADER, str_from("", 0)); break;
    case TOO_OLD: answer_stale(p, q); break;
    }
    return OK;
}

bool follow_holds_apply(const struct part *p)
{
    return p->read.walking && p->read.walk_follows;
}

err follow_turn(struct part *p)
{
    bool goes_on = false, waits_for_rows = false;

    if ((!p->follow.reads.count && !keeps_fresh(p)) || !read_may_begin(p)) return OK;
    bool leads = leads_now(p);
    learn_commit(p);
    note_applied(p);
    /* Entries are applied between two long reads. */
    size_t most = follow_holds_apply(p) ? 1 : SIZE_MAX;
    for (size_t n = size_min(p->follow.reads.count, most); n > 0 && !goes_on; n--) {
        struct queued q = *(struct queued *)fifo_first(&p->follow.reads);
        fifo_pop(&p->follow.reads);
        waits_for_rows |= fetch_holds_read(p, &q); /* those behind it keep their order */
        if (waits_for_rows) *(struct queued *)fifo_push(&p->follow.reads) = q;
        err e = waits_for_rows ? OK : look_at(p, &q, leads, &goes_on);
        if (e) return e;
    }
    if (!p->follow.reads.count) p->read.walk_follows = false;
    if (!leads) ask(p);
    return OK;
}

void follow_refuse_all(struct part *p, enum part_status status)
{
    for (struct queued *first; (first = fifo_first(&p->follow.reads));) {
        struct queued q = *first;
        fifo_pop(&p->follow.reads);
        follow_answer(p, &q, status, str_from("", 0));
    }
}

nanos follow_deadline(const struct part *p)
{
    nanos at = NANOS_NEVER;

    for (size_t i = 0; i < p->follow.reads.count; i++) {
        const struct queued *q = fifo_at((struct fifo *)&p->follow.reads, i);
        bool sleeps = q->is_long_poll && long_poll_end(q) > p->now;
        at = u64_min(at, sleeps ? long_poll_end(q) : p->now + 10 * NANOS_MS);
        if (!sleeps) break;
    }
    if (!keeps_fresh(p) || raft_is_leader(p->raft)) return at;
    nanos next = p->follow.asking ? p->follow.ask_again_at : u64_max(next_keep(p), p->follow.ask_again_at);
    bool can_ask = raft_leader(p->raft) && !p->shipping.in.committing;
    return u64_min(at, can_ask ? next : p->now + ASK_LATER);
}
