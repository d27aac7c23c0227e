/* Answers of partitions, from here and from other nodes: what they mean for a request. */
#include "server/gateway/gateway_internal.h"

#include "server/gateway/hidden.h"

#define RETRY_AFTER    (20 * NANOS_MS)
#define STALE_PATIENCE (500 * NANOS_MS)

bool gateway_is_moved(const struct gateway_request *r)
{
    return r->entry && r->moved && r->moved(r);
}

/* Not done here and never will be: its entry goes back to who knows where it belongs now. */
void gateway_give_back(struct gateway *g, struct gateway_request *r)
{
    static const struct session_id none;
    struct rcbuf *entry = rcbuf_from(rcbuf_str(r->entry));
    struct gateway_reply reply = {
        .outcome = {.kind = OUTCOME_MOVED}, .failed = true, .moved = entry};

    struct entry e;

    err bad = entry_decode(rcbuf_str(entry), &e);
    assert(!bad);
    if (r->owned_session)
        entry_set_session(entry->data, &none, 0, 0, 0, 0);
    else
        entry_set_session(entry->data, &e.session, e.seq, e.first_hlc, e.acked, r->told_after);
    gateway_complete(g, r, &reply);
    rcbuf_unref(entry);
}

/* WAIT is asked in slices, so that no leader keeps a waiter whose client is gone. */
static bool wait_is_over(struct gateway *g, struct gateway_request *r, u64 have)
{
    if (r->kind != GATEWAY_WAIT) return true;
    r->have = (u32)have;
    return have >= r->replicas || g->now + NANOS_MS >= r->deadline;
}

/* Its replica is too far behind. The leader may be in reach, but is not waited for as long as for others' sake. */
static void ask_leader_instead(struct gateway *g, struct gateway_request *r, struct outcome stale)
{
    r->stale = stale;
    r->stale.name = STR(""); /* borrowed from the answer, which is gone by then */
    if (g->target) gateway_hasten(g, r, g->now + STALE_PATIENCE); /* else one is being elected */
    r->to_leader = true;
    gateway_wait_again(g, r);
}

/* The leader is in reach, and a long read needs more than STALE_PATIENCE. */
static bool restore_deadline(struct gateway *g, struct gateway_request *r)
{
    if (!r->stale.kind || r->deadline == r->own_deadline) return false;
    r->stale = (struct outcome){0};
    r->deadline = u64_max(r->deadline, r->own_deadline);
    gateway_wait_longer(g, r);
    return true;
}

/* A replica of level 1 says: -STALE the state of the replica that was asked is 70 ms old, ... */
static u64 age_in_words(str words)
{
    size_t from = sizeof "-STALE the state of the replica that was asked is " - 1, to = from;
    i64 ms;

    while (to < words.len && words.at[to] != ' ') to++;
    return to > from && str_to_i64(str_from(words.at + from, to - from), &ms) ? (u64)ms
                                                                              : OUTCOME_AGE_UNKNOWN;
}

/* What the partition says is no reply of the machine. A leader of level 1 words it as Redis does, and its words are taken
 * for the reply: only what is needed here is read out of them. */
static struct outcome told_of(const struct part_answer *a, const struct gateway_request *r)
{
    struct outcome o = {0};
    i64 have = 0;

    if ((a->status == PART_TOLD || a->status == PART_STALE || a->status == PART_BUSY) &&
        outcome_decode(a->reply, &o) == OK)
        return o;
    if (a->status == PART_TOLD)
        return (struct outcome){.kind = OUTCOME_UNKNOWN}; /* a newer program's */
    if (a->status == PART_STALE)
        return (struct outcome){
            .kind = OUTCOME_STALE, .number = age_in_words(a->reply), .bound = r->level.ms};
    if (r->kind != GATEWAY_WAIT || a->status != PART_DONE || a->reply.len <= 3)
        return (struct outcome){0};
    str_to_i64(str_from(a->reply.at + 1, a->reply.len - 3), &have);
    return (struct outcome){.kind = OUTCOME_COUNT, .number = (u64)have};
}

/* ---- what follows from an answer ---- */

enum move {
    ASK_AGAIN,
    ANSWER,
    REFUSE_TOKEN,
    REFUSE_FULL,
    REFUSE_BUSY,
    REFUSE_LIMIT,
    REFUSE_MEMORY,
    REFUSE_HIDDEN,
    TIME_OUT,
    GIVE_BACK,
    ASK_LEADER
};

static bool is_transaction(const struct gateway_request *r)
{
    return entry_op(rcbuf_str(r->entry)) == ENTRY_EXEC;
}

/* A leader tells a blocking command's first try that nothing is there without logging it. Once the
 * try was sent again as a plain write, that one may take an element, and only its reply counts. */
static bool is_outdated(const struct gateway_request *r, const struct gateway_reply *reply)
{
    return r->in_log_maybe && r->index == GATEWAY_WOULD_BLOCK && reply->outcome.kind == OUTCOME_OK;
}

/* The request may have come after the drop was acknowledged: server/cluster/fence.h. */
bool gateway_used_stale_map(struct gateway *g, const struct gateway_request *r)
{
    return UNLIKELY(gateway_hidden_epoch(g)) && !g->only && r->kind <= GATEWAY_VERSIONS &&
           r->serial <= g->outside.stale_serial;
}

/* "Not done" ends a request only if no earlier send of it may be in a log; else the leader is asked again, until it is known or
 * the time is up. */
static enum move move_of(struct gateway *g, struct gateway_request *r, const struct part_answer *a,
                         node_id from, const struct gateway_reply *reply)
{
    bool certain = !gateway_is_write(r) || !r->in_log_maybe;

    switch (a->status) {
    case PART_TOLD:
        if (reply->outcome.kind == OUTCOME_WALK_LONG && restore_deadline(g, r)) return ASK_AGAIN;
        /* fall through */
    case PART_DONE:
        if (gateway_used_stale_map(g, r)) return REFUSE_HIDDEN;
        if (is_outdated(r, reply) || gateway_order_overtakes(r)) return ASK_AGAIN;
        if (gateway_order_is_ahead(r, a->hlc, from == g->target)) return REFUSE_TOKEN;
        return wait_is_over(g, r, reply->outcome.number) ? ANSWER : ASK_AGAIN;
    case PART_WOKEN: return ANSWER;
    case PART_OVERLOADED: return r->kind == GATEWAY_BLOCK ? REFUSE_LIMIT : ASK_AGAIN;
    case PART_STALE: return r->at ? ASK_LEADER : ASK_AGAIN;
    case PART_DISK_FULL: return certain || MUTANT(full_disk_after_doubt) ? REFUSE_FULL : ASK_AGAIN;
    case PART_BUSY: return certain ? REFUSE_BUSY : ASK_AGAIN;
    case PART_NO_MEMORY: return certain ? REFUSE_MEMORY : ASK_AGAIN;
    case PART_EXPIRED:
        if (r->limit == LIMIT_PARTITION_QUERIES && restore_deadline(g, r)) return ASK_AGAIN;
        return certain && r->kind != GATEWAY_WAIT && r->kind != GATEWAY_BLOCK
                   ? TIME_OUT
                   : ASK_AGAIN; /* a WAIT's slice ends, not it, and so it is with a BLOCK */
    case PART_WRONG_PLACE:
    case PART_NOT_LEADER: return certain && gateway_is_moved(r) ? GIVE_BACK : ASK_AGAIN;
    default: return ASK_AGAIN;
    }
}

/* Not done by that replica, or lost with it. */
static void ask_again(struct gateway *g, struct gateway_request *r, enum part_status status)
{
    bool near = r->at;

    if (status == PART_LOST) r->in_log_maybe = true;
    r->to_leader |= near && status != PART_WRONG_PLACE;
    gateway_wait_again(g, r);
    if (r->kind == GATEWAY_BLOCK) {
        if (status != PART_EXPIRED) gateway_note_refused_block(g);
        return;
    }
    if (status != PART_DONE && !(near && status == PART_NOT_LEADER))
        g->retry_at = g->now + RETRY_AFTER;
}

/* A replica answers a read that the leader has taken over. The connection's later requests have not
 * waited for this answer, and a refusal says nothing about the leader's attempt. */
static bool is_superseded(const struct gateway *g, const struct gateway_request *r,
                          const struct part_answer *a, node_id from)
{
    if (LIKELY(from != r->silent_replica) || from == g->target) return false;
    if (MUTANT(late_replica_answers_for_leader)) return false;
    if (a->status != PART_DONE) return r->state == REQUEST_SENT;
    return r->order && r->order->submitted != r->ordinal && !level_is_orderless(r->level);
}

/* A wait for a locked key says nothing about the partition's speed, and must leave the pace's room
 * to other clients, among them the holder. */
static void await_lock(struct gateway *g, struct gateway_slot *s)
{
    if (MUTANT(lock_waiter_is_paced)) return;
    gateway_pace_end(g, s->req, gateway_request_bytes(s->req), PACE_NO_MATTER);
    s->awaits_lock = true;
    if (s->req->progress) s->req->progress(s->req, NULL);
}

/* The leader returns a write that waits for a locked key before the write's number stops the ring. */
static bool waits_anew(struct gateway *g, struct gateway_request *r, const struct outcome *why)
{
    if (!gateway_is_write(r) || limit_find(why->name) != LIMIT_PARTITION_KEY_LOCKS ||
        r->state != REQUEST_SENT || !gateway_renumber(g, r))
        return false;
    gateway_wait_again(g, r);
    r->limit = LIMIT_PARTITION_KEY_LOCKS;
    g->look_again = true;
    return true;
}

static void settle(struct gateway *g, const struct part_answer *a, node_id from)
{
    u64 number = a->to.number, index = a->index;
    enum part_status status = a->status == PART_TOLD ? PART_DONE : a->status;
    struct gateway_slot *s = gateway_slot_of(g, number);
    if (!s && a->status == PART_WOKEN)
        gateway_unblock(g, from, number); /* its client is gone, or had enough */
    if (!s) return;                       /* answered already, by the first of two sends */

    struct gateway_request *r = s->req;
    if (status == PART_SPREAD) {
        struct gateway_reply news = {.index = index, .hlc = a->hlc, .bytes = a->reply};
        if (r && r->progress) r->progress(r, &news);
        return;
    }
    if (status == PART_AT_WORK) {
        if (r && limit_find(a->reply) == LIMIT_PARTITION_KEY_LOCKS)
            await_lock(g, s);
        else if (r)
            gateway_wait_longer(g, r);
        return;
    }
    if (!r) {
        if (status != PART_LOST) gateway_slot_release(g, number);
        return;
    }
    if (is_superseded(g, r, a, from)) return;
    struct cost cost;
    struct gateway_reply reply = {.outcome = told_of(a, r), .index = index, .hlc = a->hlc};
    if (!reply.outcome.kind) reply.bytes = a->reply;
    if (a->cost && r->wants_cost) {
        cost = *a->cost;
        cost.hlc = a->hlc;
        if (from != g->self->config.self) cost.trips++;
        reply.cost = &cost;
    }
    if (r->kind == GATEWAY_TRACK) { /* keeper.c asks again */
        reply.failed = status != PART_TRACKED;
        gateway_complete(g, r, &reply);
        return;
    }
    bool limited = status == PART_OVERLOADED ||
                   status == PART_EXPIRED; /* the reply may name a limit */
    r->limit = limited ? limit_find(a->reply) : LIMIT_NONE;
    if (status == PART_EXPIRED && !r->limit && s->awaits_lock) r->limit = LIMIT_PARTITION_KEY_LOCKS;
    switch (move_of(g, r, a, from, &reply)) {
    case ANSWER:
        gateway_order_note_seen(r, a->hlc);
        gateway_complete(g, r, &reply);
        break;
    case REFUSE_TOKEN:
        /* Else it is a replica's that was given up meanwhile. */
        if (from == g->target)
            gateway_refuse(g, r, (struct outcome){.kind = OUTCOME_TOKEN_UNKNOWN});
        break;
    case REFUSE_FULL: gateway_refuse(g, r, (struct outcome){.kind = OUTCOME_DISK_FULL}); break;
    case REFUSE_BUSY:
        if (waits_anew(g, r, &reply.outcome)) break;
        reply.outcome.number = is_transaction(r);
        gateway_refuse(g, r, reply.outcome);
        break;
    case REFUSE_MEMORY:
        gateway_refuse(g, r,
                       (struct outcome){.kind = OUTCOME_NO_MEMORY, .number = is_transaction(r)});
        break;
    case REFUSE_LIMIT:
        gateway_refuse_at_limit(g, r, r->limit ? r->limit : LIMIT_PARTITION_WAITS);
        break;
    case REFUSE_HIDDEN:
        gateway_refuse(
            g, r,
            (struct outcome){.kind = gateway_is_write(r) ? OUTCOME_UNKNOWN : OUTCOME_NO_QUORUM});
        break;
    case TIME_OUT: gateway_time_out(g, r, true); break;
    case GIVE_BACK: gateway_give_back(g, r); break;
    case ASK_LEADER: ask_leader_instead(g, r, reply.outcome); break;
    case ASK_AGAIN:
        if (r->state == REQUEST_SENT) ask_again(g, r, status);
        break;
    }
}

/* Who asked that node. */
static struct gateway *asker(struct gateway *g, node_id at)
{
    return UNLIKELY(g->engine) ? g->engine->ops->route_to(g->engine, at) : g;
}

bool gateway_waits_for(struct gateway *g, const struct part_waiter *w)
{
    g = asker(g, g->self->config.self);
    if (!g) return false;
    struct gateway_slot *s = w->boot == g->boot ? gateway_slot_of(g, w->number) : NULL;
    return s && s->req;
}

void gateway_on_answer(struct gateway *g, const struct part_answer *a)
{
    g = asker(g, g->self->config.self);
    if (g && a->to.boot == g->boot) settle(g, a, g->self->config.self);
}

err gateway_on_reply(struct gateway *g, node_id from, const struct frame *f, str body)
{
    struct forward_reply fr;
    struct cost cost;

    err e = forward_reply_decode(body, &fr);
    if (!e && fr.cost.len) e = cost_decode(fr.cost, &cost);
    if (e) return e;
    g = asker(g, from);
    if (!g) return OK;
    if (g->only) {
        /* it leads nothing and follows nobody */
    } else if (!g->partition->part && fr.status == PART_NOT_LEADER) {
        g->partition->leader_hint = fr.leader == from ? 0 : fr.leader;
        g->probe++;
    } else if (!g->partition->part && (fr.status == PART_DONE || fr.status == PART_TOLD)) {
        const struct gateway_slot *s = gateway_slot_of(g, f->req);
        bool any_replica_answers = !s || (s->req && (s->req->at || s->req->silent_replica == from));
        if (!any_replica_answers) g->partition->leader_hint = from;
    }
    struct part_answer a = {.to = {.number = f->req},
                            .status = fr.status,
                            .index = fr.index,
                            .hlc = fr.hlc,
                            .cost = fr.cost.len ? &cost : NULL,
                            .reply = fr.reply};
    settle(g, &a, from);
    return OK;
}
