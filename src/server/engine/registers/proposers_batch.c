/* Requests of one register that run together: a batch goes through rounds (paxos/proposer.c) until it is chosen, and is answered. */
#include "server/engine/registers/proposers_internal.h"

#include "runtime/env/owners.h"

#define BATCH_MAX          64
#define SHARED_BATCH_BYTES (2 * MIB)
#define SESSION_MAX_US     (31 * 24 * 3600 * 1000000ULL)
#define LOOK_AGAIN         (50 * NANOS_MS) /* whether enough members are in reach */

/* ---- answers ---- */

void asked_free(struct asked *a)
{
    if (a->link.next) list_remove(&a->link); /* else it was held */
    rcbuf_unref(a->entry);
    buf_done(&a->reply);
    mem_free(a);
}

void asked_leave_order(struct asked *a)
{
    struct gateway_order *o = a->turn.order;
    struct turn *next;

    turn_end(&a->turn);
    while ((next = turn_next(o))) {
        struct asked *held = CONTAINER_OF(next, struct asked, turn);
        if (held->key) held->key->held--;
        if (!held->client->deadline)
            held->deadline = turn_deadline(o, held->deadline,
                                           proposers_self(a->all)->config.request_timeout);
        asked_begin(held);
    }
}

/* The client hears of it, once. */
void asked_answer(struct asked *a, const struct gateway_reply *reply)
{
    struct gateway_request *r = a->client;
    void (*chosen)(void *, bool) = a->chosen;

    a->chosen = NULL;
    if (chosen) chosen(a->context, !reply->failed && !reply->outcome.kind);
    if (!r) return;
    a->client = NULL;
    turn_note_reply(a->turn.order, reply, proposers_self(a->all)->now);
    asked_leave_order(a);
    r->state = 0;
    r->asked = NULL;
    r->done(r, reply);
}

void asked_refuse(struct asked *a, enum outcome_kind kind)
{
    asked_answer(a, &(struct gateway_reply){.outcome = {.kind = kind}, .failed = true});
}

static struct cost cost_of(const struct keyed *k, bool is_write)
{
    const struct proposer *p = &k->proposer;
    struct cost c = {.served_by = proposers_self(k->all)->config.self,
                     .trips = (u16)p->trips,
                     .flushes = (u16)(p->trips - !is_write),
                     .copies_of = (u8)__builtin_popcount(p->old)};
    u32 having = is_write ? p->agreed : p->same;

    for (u32 i = 0; i < ARRAY_LEN(k->all->members.nodes); i++)
        if (having & BIT(i) && c.node_count < COST_NODES_MAX)
            c.nodes[c.node_count++] = k->all->members.nodes[i];
    c.copies = c.node_count;
    return c;
}

/* Of each its kind:u8 (an outcome; 0: a reply), len:u32 and the reply, in the order of the batch. */
static void answer_batch(struct keyed *k)
{
    const struct buf *replies = k->proposer.replies;
    struct reader r = reader_of(replies ? buf_str(replies) : STR(""));
    struct list over;

    list_init(&over);
    list_splice(&over, &k->batch);
    k->batch_count = 0;
    LIST_EACH_SAFE(l, &over)
    {
        struct asked *a = CONTAINER_OF(l, struct asked, link);
        u8 kind = replies ? reader_u8(&r) : OUTCOME_REPLY_LOST;
        struct gateway_reply reply = {.outcome = {.kind = (enum outcome_kind)kind},
                                      .bytes = reader_str(&r, reader_u32(&r))};
        bool is_write = a->client && a->client->kind == GATEWAY_WRITE;
        struct cost cost;
        if (a->client && a->client->wants_cost) {
            cost = cost_of(k, is_write);
            reply.cost = &cost;
        }
        if (is_write && a->client->order) a->client->order->least_copies = k->all->set.majority;
        asked_answer(a, &reply);
    }
    LIST_EACH_SAFE(l, &over) asked_free(CONTAINER_OF(l, struct asked, link));
}

void keyed_refuse_batch(struct keyed *k, enum outcome_kind kind)
{
    struct list over;

    list_init(&over);
    list_splice(&over, &k->batch);
    k->batch_count = 0;
    for (struct list *l; (l = list_first(&over));) {
        struct asked *a = CONTAINER_OF(l, struct asked, link);
        asked_refuse(a, kind);
        asked_free(a);
    }
}

/* ---- a batch runs ---- */

/* A client's own session lives until a time that its id names: frontend/redis/commands/session.c. */
static u64 session_end(const struct entry *e) { return get_u64(e->session.bytes); }

static bool has_room(const struct register_state *s, const struct entry *e)
{
    return s->done_count < DONE_SESSIONS_MAX || register_done_of(s, e->session.bytes);
}

/* True: the state is another one now. */
static bool run_one(struct proposers *p, struct asked *a, u64 now_us, struct buf *reply)
{
    static const struct session_id none;
    struct register_state *s = p->state;
    const struct done *ran = NULL;
    struct entry e;

    err bad = entry_decode(rcbuf_str(a->entry), &e);
    assert(!bad);
    a->outcome = OUTCOME_REPLY;
    if (!a->turn.changes || mem_equal(e.session.bytes, none.bytes, sizeof none.bytes))
        return runner_run(p->runner, s, now_us, &e, reply);
    if (session_end(&e) > s->time_us + SESSION_MAX_US) { /* of another keyspace */
        a->outcome = OUTCOME_SESSION_UNKNOWN;
        return false;
    }
    switch (register_may_run(s, e.session.bytes, e.seq, session_end(&e), &ran)) {
    case REGISTER_TOO_LATE: /* of earlier calls nothing is kept: one that was overtaken may never have run */
        a->outcome = s->time_us > session_end(&e) ? OUTCOME_SESSION_UNKNOWN : OUTCOME_FORGOTTEN;
        return false;
    case REGISTER_HAS_RUN:
        if (!ran->is_kept) a->outcome = OUTCOME_SESSION_NOT_KEPT;
        buf_append_str(reply, ran->reply);
        return false;
    case REGISTER_RUNS: break;
    }
    if (!has_room(s, &e)) {
        a->outcome = OUTCOME_SESSIONS_FULL;
        return false;
    }
    (void)runner_run(p->runner, s, now_us, &e, reply);
    /* Also of what did nothing: a copy of it may be on its way elsewhere, and would do something later. */
    struct done d = {
        .number = e.seq, .until_us = session_end(&e), .is_kept = true, .reply = buf_str(reply)};
    mem_copy(d.origin, e.session.bytes, sizeof d.origin);
    return register_note_done(s, &d);
}

/* Nobody asked: what its members have is agreed on again, and what has ended is gone. */
static bool run_nothing(struct register_state *s, u64 now_us, str known)
{
    if (s->is_there && s->end_us && s->end_us < now_us) {
        s->is_there = false;
        s->end_us = 0;
    }
    return known.len != 0;
}

static enum proposer_does run_batch(struct keyed *k)
{
    struct proposers *p = k->all;
    struct proposer *by = &k->proposer;
    struct buf state = {0}, *replies = &p->replies;
    u64 now_us = proposers_time_us(p);
    bool changes = false;

    err bad = register_decode(buf_str(&by->state), p->state);
    assert(!bad); /* a proposer made it */
    enum register_stamped stamped = REGISTER_STAMPED;
    if (by->ballot.time)
        stamped = register_stamp(p->state, by, now_us);
    else
        p->state->time_us = u64_max(p->state->time_us, now_us);
    if (stamped != REGISTER_STAMPED) {
        keyed_refuse_batch(k, by->may_have_run ? OUTCOME_UNKNOWN : OUTCOME_SESSIONS_FULL);
        proposer_give_up(by);
        return PROPOSER_RESTS;
    }
    buf_clear(replies);
    LIST_EACH(l, &k->batch)
    {
        struct asked *a = CONTAINER_OF(l, struct asked, link);
        /* The state borrows the reply of a write until it is encoded. */
        struct buf *reply = a->turn.changes ? &a->reply : &p->reply;
        buf_clear(reply);
        changes |= a->chosen ? run_nothing(p->state, now_us, buf_str(&by->state))
                             : run_one(p, a, now_us, reply);
        buf_append_u8(replies, a->outcome);
        buf_append_u32(replies, (u32)reply->len);
        buf_append_str(replies, buf_str(reply));
    }
    if (changes) register_encode(p->state, &state);
    enum proposer_does does = proposer_ran(by, buf_str(&state), buf_str(replies), proposers_now(p));
    buf_done(&state);
    if (replies->cap > SCRATCH_BYTES_MAX) {
        buf_done(replies);
        buf_done(&p->reply);
    }
    return does;
}

/* ---- rounds ---- */

void keyed_on_said(struct keyed *k, node_id node, u32 round, str bytes, struct paxos_now now)
{
    const struct proposer_members *m = &k->all->members;
    struct paxos_said said;
    u32 member = 0;

    while (member < ARRAY_LEN(m->nodes) && m->nodes[member] != node) member++;
    bool is_member = member < ARRAY_LEN(m->nodes);
    if (is_member && !register_said_decode(bytes, &said) && register_is_state(said.state))
        keyed_go_on(k, proposer_on_said(&k->proposer, member, round, &said, now));
    else if (round == k->proposer.round) /* its disk is full, or it has too much to do */
        keyed_go_on(k, keyed_miss(k, member));
}

static void on_said(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct sent *s = CONTAINER_OF(req, struct sent, req);
    bool is_heard = !reply->failed && !reply->outcome.kind;

    list_remove(&s->link);
    keyed_on_said(s->key, s->node, s->round, is_heard ? reply->bytes : STR(""),
                  proposers_now(s->key->all));
    keyed_release(s->key);
    mem_free(s);
}

enum proposer_does keyed_miss(struct keyed *k, u32 member)
{
    struct proposer *by = &k->proposer;

    if (by->phase == PHASE_IDLE || !(by->to & BIT(member))) return PROPOSER_RESTS;
    return proposer_on_said(by, member, by->round, &(struct paxos_said){0}, proposers_now(k->all));
}

u32 proposers_in_reach(const struct proposers *p, u32 members)
{
    u32 near = 0;

    for (u32 i = 0; members >> i; i++) {
        struct set_member *at = members & BIT(i) ? replica_set_find(&p->set, p->members.nodes[i])
                                                 : NULL;
        if (at && replica_set_is_in_reach(&p->set, at)) near |= BIT(i);
    }
    return near;
}

void keyed_send(struct keyed *k, node_id node)
{
    struct proposers *p = k->all;
    const struct proposer *by = &k->proposer;
    struct gateway *g = replica_set_route(&p->set, node);

    if (!g) return; /* the members have changed, so the proposer begins again */
    struct sent *s = mem_alloc(sizeof *s);
    *s = (struct sent){.key = k, .node = node, .round = by->round};
    s->req = (struct gateway_request){.kind = by->ask.kind == PAXOS_READ ? GATEWAY_READ
                                                                         : GATEWAY_WRITE,
                                      .entry = register_entry(str_from(k->name, k->len), &by->ask),
                                      .deadline = proposers_self(p)->now + ASK_TIME,
                                      .done = on_said};
    k->under_way++;
    list_push(&p->sent, &s->link);
    gateway_submit(g, &s->req);
}

static enum proposer_does send(struct keyed *k)
{
    struct proposers *p = k->all;
    struct proposer *by = &k->proposer;
    enum proposer_does does = PROPOSER_RESTS;
    u32 in_reach;

    if (!reads_add(k, &in_reach)) {
        in_reach = proposers_in_reach(p, by->to);
        /* On the small side of a cut nobody is asked again and again. */
        if (!proposer_may_succeed(by, in_reach)) {
            proposer_put_off(by, proposers_self(p)->now + LOOK_AGAIN);
            return PROPOSER_RESTS;
        }
        for (u32 i = 0; in_reach >> i; i++)
            if (in_reach & BIT(i)) keyed_send(k, p->members.nodes[i]);
    }
    u32 away = by->to & ~in_reach;
    for (u32 i = 0; away >> i && does == PROPOSER_RESTS; i++)
        if (away & BIT(i)) does = keyed_miss(k, i);
    return does;
}

/* A batch runs at once, and each of its requests may copy the value. */
static size_t batch_max(const struct keyed *k)
{
    const struct self *self = proposers_self(k->all);

    if (!owners_contend(self->env, self->now)) return BATCH_MAX;
    return size_min(BATCH_MAX, 1 + SHARED_BATCH_BYTES / (k->proposer.state.len + 1));
}

enum proposer_does keyed_begin_batch(struct keyed *k)
{
    bool only_reads = true;

    if (list_is_empty(&k->queue) || !proposers_time_us(k->all)) return PROPOSER_RESTS;
    while (!list_is_empty(&k->queue) && k->batch_count < batch_max(k)) {
        struct asked *a = CONTAINER_OF(list_first(&k->queue), struct asked, link);
        only_reads &= !a->turn.changes;
        list_remove(&a->link);
        list_push(&k->batch, &a->link);
        k->batch_count++;
    }
    return proposer_begin(&k->proposer, only_reads, proposers_now(k->all));
}

void keyed_go_on(struct keyed *k, enum proposer_does does)
{
    struct proposers *p = k->all;

    while (does != PROPOSER_RESTS) {
        if (does == PROPOSER_SENDS) {
            does = send(k);
        } else if (does == PROPOSER_RUNS) {
            does = run_batch(k);
        } else {
            answer_batch(k);
            does = keyed_begin_batch(k);
        }
    }
    if (k->proposer.phase == PHASE_IDLE && list_is_empty(&k->queue)) {
        if (k->is_busy) keyed_rest(k);
    } else if (k->proposer.phase == PHASE_IDLE) {
        /* Its batch was given up: the next one begins with the next turn, or when it is known what time it is. */
        p->next = proposers_time_us(p) ? 0 : u64_min(p->next, proposers_self(p)->now + LOOK_AGAIN);
    } else {
        p->next = u64_min(p->next, k->proposer.until);
    }
}
