/* See txn.h. From the first PREPARE to the answer of a transaction that this node drives. What comes behind it: errands.c. */
#include "server/txn/txn_internal.h"

#include "base/bytes.h"
#include "base/fiber.h"
#include "replica/machine/parcel.h"
#include "server/txn/lock_owner.h"

#include <stdio.h>

#define READ_TRIES 3 /* then it locks what it reads */
#define SLEEP_MIN  NANOS_MS
#define SLEEP_BITS 5 /* up to so many times double */
#define REMEMBERED                                                                                 \
    (300 * NANOS_SEC) /* an anchor knows for twice as long what others have committed */

/* ---- what it is made of ---- */

struct txn *txn_new(struct txns *ts, const struct txn_spec *spec)
{
    struct txn *t = mem_zalloc(sizeof *t);

    t->txns = ts;
    t->spec = *spec;
    t->started = ts->started = u64_max(ts->started + 1, ts->calls.time_us(ts->calls.context));
    if (!t->spec.deadline) t->spec.deadline = ts->self->now + TXN_SECONDS;
    if (spec->acquires_locks) t->spec.deadline = lock_owner_wait_deadline(spec->lock_owner);
    if (spec->lock_owner) lock_owner_ref(spec->lock_owner);
    if (txn_is_deferred(spec)) txn_defer(t);
    list_init(&t->asleep);
    list_push(&ts->all, &t->link);
    return t;
}

static void add(struct buf *to, u32 keyspace, str bytes)
{
    buf_append_u32(to, keyspace);
    buf_append_u32(to, (u32)bytes.len);
    buf_append_str(to, bytes);
}

static void note_keyspace(struct txn *t, u32 keyspace)
{
    if (!t->keyspace) t->keyspace = keyspace;
    t->spans_keyspaces |= keyspace != t->keyspace;
}

void txn_add_watch(struct txn *t, u32 keyspace, str watch)
{
    note_keyspace(t, keyspace);
    add(&t->watches, keyspace, watch);
}

void txn_add_command(struct txn *t, u32 keyspace, str command)
{
    note_keyspace(t, keyspace);
    add(&t->commands, keyspace, command);
    t->command_count++;
}

void txn_forget_members(struct txn *t)
{
    lock_owner_end_wait(t, false);
    for (u32 i = 0; i < t->member_count; i++) {
        if (t->members[i].is_under_way) gateway_cancel(t->members[i].gateway, &t->members[i].req);
        buf_done(&t->members[i].own_key);
        buf_done(&t->members[i].watches);
        buf_done(&t->members[i].commands);
        buf_done(&t->members[i].keys);
        buf_done(&t->members[i].replies);
    }
    work_memory_count(t->txns->calls.work, &t->memory, 0);
    mem_free(t->members);
    mem_free(t->places);
    t->members = NULL;
    t->places = NULL;
    t->member_count = t->member_cap = t->unanswered = 0;
}

static void txn_free(struct txn *t)
{
    txn_forget_members(t);
    if (t->spec.strategy) t->spec.strategy->free(t);
    txn_deferred_free(t);
    lock_owner_unref(t->spec.lock_owner);
    list_remove(&t->link);
    list_remove(&t->asleep);
    buf_done(&t->watches);
    buf_done(&t->commands);
    buf_done(&t->joined.replies);
    buf_done(&t->joined.messages);
    mem_free(t->marks);
    mem_free(t);
}

static void put_watches(const struct member *m, struct buf *out)
{
    struct reader r = reader_of(buf_str(&m->watches));

    while (reader_left(&r)) {
        const u8 *from = r.at;
        reader_str(&r, 1 + 1 + 8);
        reader_str(&r, reader_u32(&r));
        add(out, m->keyspace, str_from(from, (size_t)(r.at - from)));
    }
}

static void add_mark(struct txn *t, struct txn_mark mark)
{
    t->marks = mem_grow(t->marks, t->mark_count, &t->mark_cap, sizeof *t->marks);
    t->marks[t->mark_count++] = mark;
}

void txn_note_marks(struct txn *t, const struct txn_result *inner)
{
    for (u32 i = 0; i < inner->mark_count; i++) add_mark(t, inner->marks[i]);
}

void txn_report(struct txn *t, const struct txn_result *as)
{
    struct txn_result r = *as;
    struct buf watches = {0};

    for (u32 i = 0; i < t->member_count; i++) {
        add_mark(t, t->members[i].mark);
        if (t->spec.tells_watches) put_watches(&t->members[i], &watches);
    }
    r.marks = t->marks;
    r.mark_count = t->mark_count;
    r.watches = buf_str(&watches);
    t->spec.done(t->spec.context, &r);
    buf_done(&watches);
    txn_free(t);
}

void txn_end(struct txn *t, const struct txn_result *r)
{
    if (!txn_record_call(t, r)) txn_report(t, r);
}

static void end_plainly(struct txn *t, enum txn_end how)
{
    txn_end(t, &(struct txn_result){.end = how});
}

static void end_denied(struct txn *t, const struct member *by, str error)
{
    if (t->spec.strategy && t->spec.strategy->retry_refused(t, error)) return;
    txn_end(t,
            &(struct txn_result){.end = TXN_DENIED, .refused_by = by->keyspace, .replies = error});
}

static void end_failed(struct txn *t, struct outcome why)
{
    txn_end(t, &(struct txn_result){.end = TXN_FAILED, .outcome = why});
}

/* ---- replies ---- */

void txn_take_messages(struct reader *from, u32 up_to, u32 command, struct buf *out)
{
    struct reader r = *from;
    struct parcel_message m;

    while (parcel_next(&r, &m) && m.command <= up_to) {
        m.command = command;
        parcel_put(out, &m);
        *from = r;
    }
}

/* In the order of the commands. */
static void join_replies(struct txn *t)
{
    for (u32 i = 0; i < t->member_count; i++) {
        struct member *m = &t->members[i];
        str own;
        m->next = reader_of(m->model->replies_of(parcel_open(buf_str(&m->replies), &own)));
        m->messages = reader_of(own);
    }
    for (u32 i = 0; i < t->command_count && !t->joined.is_malformed; i++) {
        struct member *m = &t->members[t->places[i]];
        struct reader *r = &m->next;
        txn_take_messages(&m->messages, m->joined++, i, &t->joined.messages);
        size_t bytes = m->model->reply_length(str_from(r->at, reader_left(r)));
        t->joined.is_malformed = !bytes;
        buf_append_str(&t->joined.replies, reader_str(r, bytes));
        meter_work(&t->meter, METER_STEP + bytes);
    }
}

static void end_joined(struct txn *t)
{
    if (t->joined.is_malformed)
        end_failed(t, (struct outcome){.kind = OUTCOME_REPLY_LOST});
    else
        txn_end(t, &(struct txn_result){.end = TXN_DONE,
                                        .replies = buf_str(&t->joined.replies),
                                        .messages = buf_str(&t->joined.messages)});
}

void txn_end_done(struct txn *t) { txn_in_slices(t, t->commands.len, join_replies, end_joined); }

/* ---- the decision ---- */

static void put_others(const struct txn *t, struct buf *out)
{
    for (u32 i = 1; i < t->member_count; i++) {
        buf_append_u32(out, t->members[i].keyspace);
        buf_append_u32(out, (u32)t->members[i].key.len);
        buf_append_str(out, t->members[i].key);
    }
}

static void let_go(struct txn *t)
{
    for (u32 i = 0; i < t->member_count; i++) {
        const struct member *m = &t->members[i];
        if (m->was_asked && (m->vote == TXN_YES || !m->vote))
            errand_resolve(t->txns, m->part, &t->id, TXN_ABORTED, 0);
    }
}

u64 txns_backoffs(const struct txns *ts) { return ts->backoffs; }

void txn_try_again(struct txn *t, nanos later)
{
    txn_forget_members(t);
    t->wake_at = t->txns->self->now + later;
    list_push(&t->txns->sleeping, &t->asleep);
}

void txn_sleep_and_try_again(struct txn *t)
{
    nanos longest = SLEEP_MIN << u64_min(t->tries, SLEEP_BITS);
    t->txns->backoffs++;
    txn_try_again(t, SLEEP_MIN + env_random(t->txns->self->env) % longest);
}

/* An heir holds keys, so it may not wait for others, and what it would write comes from their values. */
static void begin_anew(struct txn *t)
{
    if (t->is_heir)
        end_plainly(t, TXN_CHANGED);
    else if (t->contested)
        txn_try_again(t, 0);
    else
        txn_sleep_and_try_again(t);
}

static bool is_unknown(enum outcome_kind kind)
{
    return kind == OUTCOME_UNKNOWN || kind == OUTCOME_FORGOTTEN || kind == OUTCOME_REPLY_LOST;
}

/* The others are written to `others`, which the result borrows. */
static struct decided decision_of(const struct txn *t, struct buf *others)
{
    struct decided d = {.id = t->id};

    put_others(t, others);
    d.others = buf_str(others);
    for (u32 i = 0; i < t->member_count; i++) d.hlc = u64_max(d.hlc, t->members[i].prepared);
    return d;
}

static void on_decided(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct member *m = CONTAINER_OF(req, struct member, req);
    struct txn *t = m->txn;

    txn_note_answer(m, reply);
    if (is_unknown(reply->outcome.kind)) { /* whoever meets its locks will know */
        end_failed(t, (struct outcome){.kind = OUTCOME_UNKNOWN});
    } else if (reply->failed || reply->bytes.len != 1 || reply->bytes.at[0] != TXN_COMMITTED) {
        let_go(t);
        begin_anew(t);
    } else {
        struct buf others = {0};
        struct decided d = decision_of(t, &others);
        if (others.len && t->spec.awaits_commit) d.waiting = t;
        if (others.len) farewell(t->txns, m->part, &d, true);
        buf_done(&others);
        if (!d.waiting) txn_end_done(t);
    }
}

static void keep_locks(struct txn *t)
{
    struct txn_locks *l = t->locks;

    l->id = t->id;
    buf_clear(&l->others);
    l->hlc = decision_of(t, &l->others).hlc;
    l->count = t->member_count;
    l->parts = mem_resize_array(l->parts, l->count, sizeof *l->parts);
    for (u32 i = 0; i < l->count; i++) l->parts[i] = t->members[i].part;
}

void txn_unlock(struct txns *ts, struct txn_locks *locks)
{
    for (u32 i = 0; i < locks->count; i++)
        errand_resolve(ts, locks->parts[i], &locks->id, TXN_ABORTED, 0);
    locks->count = 0;
}

void txn_locks_done(struct txn_locks *locks)
{
    mem_free(locks->parts);
    buf_done(&locks->others);
}

/* All have said yes. Where the anchor knows the others it has happened by that, and the decision is written behind the answer. */
static void decide(struct txn *t)
{
    struct member *anchor = &t->members[0];
    struct buf others = {0}, body = {0};

    if (t->locks) {
        keep_locks(t);
        txn_end_done(t);
        return;
    }
    struct decided d = decision_of(t, &others);
    if (others.len && !t->has_safe_anchor) {
        errand_decide(t->txns, &d, anchor->keyspace, anchor->key);
        txn_end_done(t);
    } else if (!txn_has_all(t)) {
        txn_give_up(t);
    } else {
        txn_put_decide(&d, &body);
        txn_ask(anchor, ENTRY_DECIDE, buf_str(&body), on_decided);
    }
    buf_done(&others);
    buf_done(&body);
}

/* ---- the votes ---- */

/* It is aborted. The first who tells more than "later" is heard. */
static void end_aborted(struct txn *t)
{
    const struct member *worst = NULL;

    for (u32 i = 0; i < t->member_count && !worst; i++) {
        const struct member *m = &t->members[i];
        if (m->vote == TXN_WATCHED || m->vote == TXN_EXISTS || m->vote == TXN_REFUSED) worst = m;
        if (m->vote == TXN_LOCKED) t->contested = m->part;
    }
    let_go(t);
    if (worst && worst->vote == TXN_REFUSED) {
        end_denied(t, worst, buf_str(&worst->replies));
        return;
    }
    if (worst) {
        end_plainly(t, worst->vote == TXN_WATCHED ? TXN_CHANGED : TXN_NOT_NEW);
        return;
    }
    for (u32 i = 0; i < t->member_count; i++) {
        struct outcome o = t->members[i].failure;
        if (t->members[i].vote || !o.kind || o.kind == OUTCOME_MOVED) continue;
        if (is_unknown(o.kind)) o = (struct outcome){.kind = OUTCOME_NO_QUORUM};
        if (o.kind == OUTCOME_NO_QUORUM && t->members[i].part == t->queued_at)
            end_plainly(t, TXN_BLOCKED);
        else
            end_failed(t, o);
        return;
    }
    begin_anew(t);
}

/* Is there one who has said yes, perhaps, and nobody who has not? Then others may find that all are prepared, and commit. */
static bool may_be_committed(const struct txn *t)
{
    bool lost = false;

    for (u32 i = 0; i < t->member_count; i++) {
        const struct member *m = &t->members[i];
        if (m->vote == TXN_YES) continue;
        if (m->vote || !m->was_asked || !is_unknown(m->failure.kind)) return false;
        lost = true;
    }
    return lost;
}

static void on_aborted(void *context, u8 outcome)
{
    struct txn *t = context;
    bool is_known = t->txns->self->now <
                    t->spec.deadline + REMEMBERED; /* else this node has slept */

    if (outcome == TXN_ABORTED && is_known) {
        end_aborted(t);
        return;
    }
    bool is_done = outcome && outcome != TXN_ABORTED;
    end_failed(t, (struct outcome){.kind = is_done ? OUTCOME_REPLY_LOST : OUTCOME_UNKNOWN});
}

/* Not all have said yes. */
void txn_give_up(struct txn *t)
{
    const struct member *anchor = &t->members[0];

    if (may_be_committed(t) && !MUTANT(lost_vote_is_a_no))
        errand_abort(t->txns, &t->id, anchor->keyspace, anchor->key, on_aborted, t);
    else
        end_aborted(t);
}

static void ask_votes(struct txn *t);

static void on_vote(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct member *m = CONTAINER_OF(req, struct member, req);
    struct txn *t = m->txn;
    str bytes = reply->bytes;

    txn_note_answer(m, reply);
    struct reader r = reader_of(bytes);
    m->vote = reply->failed || reply->outcome.kind ? 0 : reader_u8(&r);
    if (m->vote == TXN_YES || m->vote == TXN_REFUSED) {
        m->prepared = reader_u64(&r);
        buf_append_str(&m->replies, reader_str(&r, reader_left(&r)));
    }
    if (MUTANT(lost_vote_is_a_yes) && !m->vote) m->vote = TXN_YES;
    if (--t->unanswered) return;
    bool is_late = t->txns->self->now >= t->spec.deadline;
    u32 yes = 0;
    for (u32 i = 0; i < t->member_count; i++) yes += t->members[i].vote == TXN_YES;
    if (yes == t->member_count)
        decide(t);
    else if (is_late || m->vote != TXN_YES || t->asked_all || !txn_has_all(t))
        txn_give_up(t);
    else
        ask_votes(t);
}

/* An heir that extends the locks in `t->locks` may add partitions, where it inherits nothing. */
static bool inherits_in(const struct txn *t, u64 part)
{
    const struct txn_locks *l = t->locks;

    if (!l || !mem_equal(l->id.bytes, t->heir_of.bytes, KV_TXID_BYTES)) return true;
    for (u32 i = 0; i < l->count; i++)
        if (l->parts[i] == part) return true;
    return false;
}

static void ask_vote(struct member *m, u8 flags)
{
    const struct txn *t = m->txn;
    struct buf body = {0}, exec = {0}, others = {0};

    txn_put_exec(m, &exec);
    if (m == t->members && !t->locks && !t->has_safe_anchor) put_others(t, &others);
    bool is_heir = t->is_heir && (m->watch_count || m->command_count); /* not a bare anchor */
    is_heir = is_heir && inherits_in(t, m->part);
    struct txn_prepare p = {.id = t->id,
                            .started = t->started,
                            .flags = flags | (t->spec.all_new ? TXN_ALL_NEW : 0) |
                                     (t->spec.all_right ? TXN_ALL_RIGHT : 0) |
                                     (t->locks ? TXN_LOCKS_ALL : 0) | (is_heir ? TXN_IS_HEIR : 0) |
                                     (t->is_weighed ? TXN_IS_WEIGHED : 0) |
                                     (t->spec.is_whole ? TXN_WHOLE : 0),
                            .anchor = t->members[0].keyspace,
                            .anchor_key = t->members[0].key,
                            .others = buf_str(&others),
                            .heir_of = t->heir_of,
                            .exec = buf_str(&exec)};
    txn_prepare_encode(&p, &body);
    txn_ask(m, ENTRY_PREPARE, buf_str(&body), on_vote);
    buf_done(&others);
    buf_done(&body);
    buf_done(&exec);
}

/* Those not asked yet. */
static void ask_votes(struct txn *t)
{
    t->asked_all = true;
    for (u32 i = 0; i < t->member_count; i++) {
        if (t->members[i].vote) continue;
        t->unanswered++;
        ask_vote(&t->members[i], 0);
    }
}

/* Whole values of a command whose keys lie apart may be more than an entry takes, or a frame. */
static bool is_too_long(const struct txn *t)
{
    size_t most = node_frame_bytes_max(&t->txns->self->config);

    for (u32 i = 0; i < t->member_count; i++)
        if (t->members[i].watches.len + t->members[i].commands.len > most) return true;
    return false;
}

/* Where others had its keys it waits for them first, before it holds anything. All flushes of a keyspace queue at its first
 * partition. */
static void prepare(struct txn *t)
{
    u64 first = t->spec.is_whole ? t->members[0].part : t->contested;

    t->queued_at = t->contested;
    t->contested = 0;
    for (u32 i = 0; i < t->member_count; i++) {
        if (t->members[i].part != first) continue;
        t->unanswered = 1;
        ask_vote(&t->members[i], TXN_MAY_WAIT);
        return;
    }
    ask_votes(t);
}

/* ---- all in one partition, after all ---- */

static void on_plain(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct member *m = CONTAINER_OF(req, struct member, req);
    struct txn *t = m->txn;
    str bytes = reply->bytes, messages = {0};

    txn_note_answer(m, reply);
    if (!reply->failed && !reply->outcome.kind) bytes = parcel_open(bytes, &messages);
    if (reply->outcome.kind == OUTCOME_MOVED) {
        txn_sleep_and_try_again(t);
    } else if (reply->failed || reply->outcome.kind) {
        txn_end(t, &(struct txn_result){.end = TXN_FAILED, .outcome = reply->outcome});
    } else if (m->model->vote_of(bytes) == TXN_REFUSED) {
        end_denied(t, m, bytes);
    } else if (m->model->vote_of(bytes) == TXN_WATCHED) {
        end_plainly(t, TXN_CHANGED);
    } else {
        buf_append_str(&m->replies, reply->bytes);
        txn_end_done(t);
    }
}

static void exec_plainly(struct txn *t)
{
    struct buf exec = {0};

    txn_put_exec(&t->members[0], &exec);
    txn_ask(&t->members[0], ENTRY_EXEC, buf_str(&exec), on_plain);
    buf_done(&exec);
}

/* ---- tries ---- */

static void name_try(struct txn *t)
{
    const struct self *s = t->txns->self;

    put_u32(t->id.bytes, s->config.self);
    put_u32(t->id.bytes + 4, s->identity.boot);
    mem_copy(t->id.bytes + 8, s->identity.incarnation, 8);
    put_u64(t->id.bytes + 16, ++t->txns->number);
}

void txn_dispatch(struct txn *t, enum spread how)
{
    bool alone = t->member_count == 1 && !t->spec.all_new && !t->spec.all_right && !t->locks &&
                 !t->is_heir;

    if (how != TOGETHER) {
        end_plainly(t, how == APART ? TXN_SPREAD : TXN_NO_PLACE);
    } else if (t->spec.acquires_locks) {
        txn_acquire_locks(t);
    } else if (t->spec.past) {
        txn_read_past(t);
    } else if (!t->command_count) {
        txn_check_watches(t);
    } else if (alone && !t->spec.tells_watches) {
        exec_plainly(t);
    } else if (t->by_db) {
        txn_read_all(t);
    } else if (is_too_long(t)) {
        end_plainly(t, TXN_TOO_BIG);
    } else {
        prepare(t);
    }
}

static void begin_try(struct txn *t)
{
    const struct core_keyspace *confined = t->spans_keyspaces ? txn_leaves_residency(t) : NULL;

    if (UNLIKELY(confined)) {
        end_failed(t,
                   (struct outcome){.kind = OUTCOME_RESIDENCY, .name = core_str(&confined->name)});
        return;
    }
    t->tries++;
    t->asked_all = false;
    name_try(t);
    t->by_db = t->spec.only_reads && !t->spec.past && !(t->traits & TXN_FINDS_KEYS) &&
               (t->tries <= READ_TRIES || t->spec.tells_watches);
    if (t->spec.strategy)
        t->spec.strategy->attempt(t);
    else
        txn_place_then(t, txn_dispatch);
}

static void tell_nobody(void *context, const struct txn_result *r) { (void)context, (void)r; }

void txn_leave(struct txn *t)
{
    t->spec.call.put_reply = NULL;
    t->spec.on_lock_wait = NULL;
    if (t->has_begun)
        t->spec.done = tell_nobody;
    else
        txn_free(t);
}

void txn_begin(struct txn *t)
{
    t->has_begun = true;
    t->wake_at = 0; /* in the next turn: `done` is never called in here */
    list_push(&t->txns->sleeping, &t->asleep);
}

/* ---- all of them ---- */

struct txns *txns_new(struct self *self, const struct map *map, struct parts *parts,
                      const struct txns_calls *calls)
{
    struct txns *ts = mem_zalloc(sizeof *ts);

    ts->self = self;
    ts->parts = parts;
    ts->calls = *calls;
    ts->routes = routes_new(map, parts);
    ts->routes->reaches_hidden = true; /* for outcomes; members.c starts nothing there */
    sliced_init(&ts->slices, self->env, FIBER_STACK);
    list_init(&ts->sleeping);
    list_init(&ts->all);
    list_init(&ts->letters);
    list_init(&ts->questions);
    list_init(&ts->farewells);
    list_init(&ts->watched);
    list_init(&ts->lock_owners);
    list_init(&ts->active_owners);
    return ts;
}

void txns_free(struct txns *ts)
{
    if (!ts) return;
    sliced_done(&ts->slices);
    LIST_EACH_SAFE(l, &ts->all) txn_free(CONTAINER_OF(l, struct txn, link));
    lock_owners_free(ts);
    errands_free(ts);
    rescue_free(ts);
    routes_release(ts->recent);
    routes_free(ts->routes);
    mem_free(ts);
}

void txns_turn(struct txns *ts)
{
    nanos now = ts->self->now;

    LIST_EACH_SAFE(l, &ts->sleeping)
    {
        struct txn *t = CONTAINER_OF(l, struct txn, asleep);
        if (now < t->wake_at) continue;
        list_remove(&t->asleep);
        if (now >= t->spec.deadline)
            end_plainly(t, TXN_BLOCKED);
        else
            begin_try(t);
    }
    rescue_turn(ts);
    lock_owners_turn(ts);
    if (UNLIKELY(!list_is_empty(&ts->letters))) errands_turn(ts);
}

nanos txns_deadline(const struct txns *ts)
{
    nanos at = u64_min(rescue_deadline(ts), errands_deadline(ts));

    at = u64_min(at, lock_owners_deadline(ts));
    LIST_EACH(l, &ts->sleeping) at = u64_min(at, CONTAINER_OF(l, struct txn, asleep)->wake_at);
    return at;
}
