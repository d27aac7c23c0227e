/* Transactions that stop after their votes. A trial then aborts. The call of a session commits by a
 * DECIDE that also stores the client's reply, so a repeat finds either both or neither
 * (replica/machine/call_decision.h). */
#include "server/txn/txn_internal.h"

#include "replica/machine/call_decision.h"

static_assert(CALL_DECISION_COMMITTED == TXN_COMMITTED);

struct txn_deferred {
    struct txn *txn; /* the outermost one, which owns this */
    struct txn_locks locks;
    struct buf key;
    struct gateway_request req;
    struct gateway *gateway; /* of the DECIDE under way; NULL: none is */
    struct txn_mark mark;
    struct buf reply, messages, stored_reply;
    struct outcome outcome; /* of the DECIDE */
};

bool txn_is_deferred(const struct txn_spec *spec) { return spec->is_trial || spec->call.seq; }

void txn_defer(struct txn *t)
{
    struct txn_deferred *d = t->deferred = mem_zalloc(sizeof *d);

    d->txn = t;
    buf_append_str(&d->key, t->spec.call.key);
    t->spec.call.key = buf_str(&d->key);
    t->locks = &d->locks;
}

void txn_inherit(struct txn *inner, const struct txn *outer)
{
    inner->started = outer->started;
    inner->spec.lock_owner = outer->spec.lock_owner;
    if (inner->spec.lock_owner) lock_owner_ref(inner->spec.lock_owner);
    if (!outer->deferred || inner->spec.only_reads) return;
    inner->deferred = outer->deferred;
    inner->locks = &outer->deferred->locks;
}

const struct txn_call *txn_call_of(const struct txn *t)
{
    const struct txn_deferred *d = t->deferred;

    return d && t->locks == &d->locks && d->txn->spec.call.seq ? &d->txn->spec.call : NULL;
}

void txn_deferred_free(struct txn *t)
{
    struct txn_deferred *d = t->deferred;

    /* An inner transaction is freed after the outer one that it has ended, so `d` may be gone. */
    if (!txn_is_deferred(&t->spec)) return;
    if (d->gateway)
        gateway_cancel(d->gateway, &d->req); /* recovery ends the transaction */
    else
        txn_unlock(t->txns, &d->locks);
    txn_locks_done(&d->locks);
    buf_done(&d->key);
    buf_done(&d->reply);
    buf_done(&d->messages);
    buf_done(&d->stored_reply);
    mem_free(d);
}

/* ---- the call of a session ---- */

static void end(struct txn_deferred *d, const struct txn_result *r)
{
    txn_note_marks(d->txn, &(struct txn_result){.marks = &d->mark, .mark_count = 1});
    txn_report(d->txn, r);
}

static void end_as_first(struct txn_deferred *d)
{
    struct txn_locks *l = &d->locks;

    if (l->count && l->others.len)
        farewell(d->txn->txns, d->mark.part,
                 &(struct decided){l->id, l->hlc, .others = buf_str(&l->others)}, true);
    l->count = 0;
    end(d, &(struct txn_result){.end = TXN_RECORDED,
                                .replies = buf_str(&d->reply),
                                .messages = buf_str(&d->messages)});
}

/* The session has answered in place of the state machine, or the DECIDE has failed. */
static void end_as_told(struct txn_deferred *d)
{
    if (d->outcome.kind)
        end(d, &(struct txn_result){.end = TXN_FAILED, .outcome = d->outcome});
    else
        end(d, &(struct txn_result){.end = TXN_RECORDED, .replies = buf_str(&d->stored_reply)});
}

static void on_recovered(void *context, u8 outcome)
{
    struct txn_deferred *d = context;

    if (outcome == TXN_COMMITTED) {
        end_as_first(d);
        return;
    }
    if (outcome != TXN_ABORTED) d->locks.count = 0; /* recovery ends the transaction */
    end_as_told(d);
}

static void on_decided(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct txn_deferred *d = CONTAINER_OF(req, struct txn_deferred, req);
    const struct txn_call *call = &d->txn->spec.call;
    bool has_run = !reply->outcome.kind && reply->bytes.len == 1; /* a stored reply is longer */

    d->gateway = NULL;
    d->mark.hlc = reply->hlc;
    d->mark.index = reply->index;
    d->outcome = reply->outcome;
    d->outcome.name = STR("");
    buf_append_str(&d->stored_reply, reply->bytes);
    bool may_have_run = req->in_log_maybe || reply->outcome.kind == OUTCOME_UNKNOWN;
    if (has_run && (!d->locks.count || reply->bytes.at[0] == TXN_COMMITTED))
        end_as_first(d);
    else if (has_run || reply->outcome.kind == OUTCOME_MOVED)
        end(d, &(struct txn_result){.end = TXN_AGAIN});
    else if (d->locks.count && may_have_run && !MUTANT(resent_call_aborts_participants))
        errand_abort(d->txn->txns, &d->locks.id, call->keyspace, call->key, on_recovered, d);
    else {
        d->outcome = reply->outcome; /* with its name, which lasts for this call */
        end_as_told(d);
    }
}

static bool has_key_moved(const struct gateway_request *req)
{
    const struct txn_deferred *d = CONTAINER_OF(req, struct txn_deferred, req);

    return txn_part_is_gone(d->txn->txns, d->mark.part) ||
           !routes_covers(d->txn->txns->routes, d->mark.part, buf_str(&d->key));
}

static struct rcbuf *decide_entry(const struct txn_deferred *d)
{
    const struct txn_call *call = &d->txn->spec.call;
    const struct txn_locks *l = &d->locks;
    struct decided decided = {0};
    struct buf body = {0};

    if (l->count) decided = (struct decided){l->id, l->hlc, .others = buf_str(&l->others)};
    txn_put_decide(&decided, &body);
    /* One byte more than a session keeps marks the reply as not kept. */
    str reply = str_from(buf_bytes(&d->reply),
                         size_min(d->reply.len, SESSION_RESULT_BYTES_MAX + 1));
    call_decision_append(call->key, reply, &body);
    u64 after = MUTANT(call_across_partitions_ignores_after) ? 0 : call->after;
    struct rcbuf *entry = entry_make(&(struct entry){.op = ENTRY_DECIDE,
                                                     .flags = d->txn->spec.entry_flags,
                                                     .session = call->session,
                                                     .seq = call->seq,
                                                     .acked = call->acked,
                                                     .after = after,
                                                     .body = buf_str(&body)});
    buf_done(&body);
    return entry;
}

bool txn_record_call(struct txn *t, const struct txn_result *r)
{
    struct txn_deferred *d = t->deferred;
    const struct txn_call *call = &t->spec.call;

    if (!call->seq || !call->put_reply || !call->put_reply(t->spec.context, r, &d->reply))
        return false;
    if (r->end != TXN_DONE) txn_unlock(t->txns, &d->locks);
    buf_append_str(&d->messages, r->messages);
    struct partition *h = txn_route(t->txns, call->keyspace, call->key, &d->mark.part);
    if (!h || (d->locks.count && d->locks.parts[0] != d->mark.part)) {
        txn_report(t, &(struct txn_result){.end = h ? TXN_AGAIN : TXN_NO_PLACE});
        return true;
    }
    d->gateway = h->gateway;
    d->req = (struct gateway_request){.kind = GATEWAY_WRITE,
                                      .entry = decide_entry(d),
                                      .done = on_decided,
                                      .trace = t->spec.trace,
                                      .moved = has_key_moved};
    gateway_submit(d->gateway, &d->req);
    return true;
}
