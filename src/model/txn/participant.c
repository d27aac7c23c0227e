/* See participant.h. */
#include "model/txn/participant.h"

#include "base/assert.h"
#include "base/mutant.h"

/* Timestamps between partitions tell the cluster's time. This log's may be ahead of that. */
static u64 to_cluster_time(const struct txn_participant *pt, u64 stamp)
{
    return stamp - u64_min(stamp, hlc_from_us(pt->ahead_us));
}

static u64 to_log_time(const struct txn_participant *pt, u64 hlc)
{
    return hlc + hlc_from_us(pt->ahead_us);
}

/* ---- lock conflicts ---- */

const struct kv_prepared *txn_holder_for(const struct kv_txns *t, const struct txn_prepare *p,
                                         str key, bool writes)
{
    return kv_lock_holder_but(t, key, writes || p->flags & TXN_LOCKS_ALL,
                              p->flags & TXN_IS_HEIR ? &p->heir_of : NULL);
}

/* Wait-die: a transaction that holds locks waits only for strictly younger ones, so waits form no
 * cycle. */
bool txn_prepare_waits(const struct txn_model *model, const struct kv_txns *t, str body)
{
    struct txn_prepare p;
    bool meets = false, may = true;

    if (txn_prepare_decode(body, &p)) return false;
    if (kv_prepared_find(t, &p.id)) return false; /* sent again: it would wait for itself */
    /* Each of these locks the first partition before any other, so they form no cycle either. */
    if (p.flags & TXN_WHOLE) return kv_whole_holder(t) != NULL;
    struct txn_keys keys = txn_keys_of(model, p.exec);
    for (u32 i = 0; i < keys.count && may; i++) {
        const struct kv_prepared *holder = txn_holder_for(t, &p, keys.at[i].name,
                                                          keys.at[i].writes);
        if (!holder) continue;
        meets = true;
        may = p.flags & TXN_MAY_WAIT || p.started < holder->started || MUTANT(younger_waits);
    }
    txn_keys_done(&keys);
    return meets && may;
}

/* A PREPARE that inherits locks has its keys already, and yields to no other. */
bool txn_priority_of(const struct machine *m, const struct entry *e, struct machine_txn *out)
{
    struct txn_prepare p;

    (void)m;
    if (e->op != ENTRY_PREPARE || txn_prepare_decode(e->body, &p) || p.flags & TXN_IS_HEIR)
        return false;
    *out = (struct machine_txn){.started = p.started, .may_wait = p.flags & TXN_MAY_WAIT};
    return true;
}

/* ---- PREPARE ---- */

static bool any_exists(const struct txn_participant *pt, const struct txn_keys *keys)
{
    for (u32 i = 0; i < keys->count && pt->model->exists; i++)
        if (pt->model->exists(pt->context, &keys->at[i])) return true;
    return false;
}

/* The vote as far as it is known before the commands run. *holder is set with TXN_LOCKED. */
static u8 admit(const struct txn_participant *pt, const struct txn_prepare *p,
                const struct txn_keys *keys, const struct kv_prepared **holder)
{
    struct kv_txns *t = *pt->table;

    if (kv_txn_is_never(t, &p->id)) return TXN_NEVER;
    if (kv_whole_holder(t)) return TXN_LATER;
    if (p->flags & TXN_WHOLE) return kv_txns_drain(t, pt->clock, false) ? TXN_YES : TXN_LATER;
    if (t && pt->clock < t->drain_until && !MUTANT(drain_ignored)) return TXN_LATER;
    if (t && t->bytes + p->exec.len > KV_PREPARED_BYTES_MAX && t->prepared_count) return TXN_FULL;
    if (p->flags & TXN_IS_HEIR && !kv_prepared_find(t, &p->heir_of)) return TXN_WATCHED;
    for (u32 i = 0; i < keys->count; i++) {
        *holder = txn_holder_for(t, p, keys->at[i].name, keys->at[i].writes);
        if (*holder) return TXN_LOCKED;
    }
    return p->flags & TXN_ALL_NEW && any_exists(pt, keys) ? TXN_EXISTS : TXN_YES;
}

/* The commit need not check the watches again: their keys are locked, too. */
static str without_watches(str exec, struct buf *room)
{
    struct reader r = reader_of(exec);

    for (u32 watches = reader_u32(&r); watches && !r.bad; watches--) {
        reader_str(&r, 1 + 1 + 8);
        reader_str(&r, reader_u32(&r));
    }
    buf_append_u32(room, 0);
    buf_append_str(room, reader_str(&r, reader_left(&r)));
    return buf_str(room);
}

static void keep(const struct txn_participant *pt, const struct entry *e,
                 const struct txn_prepare *p, const struct txn_keys *keys)
{
    struct kv_txns *t = kv_txns_of(pt->table);
    struct buf room = {0};
    struct kv_prepared as = {.id = p->id,
                             .started = p->started,
                             .ver = pt->ver,
                             .hlc = to_cluster_time(pt, pt->clock),
                             .now_us = hlc_us(pt->clock) - pt->ahead_us,
                             .seed = e->seed,
                             .flags = e->flags |
                                      (e->apply_ver < ENTRY_APPLY_VER_2 ? 0 : KV_PREPARED_RULES_2) |
                                      (e->apply_ver < ENTRY_APPLY_VER_3 ? 0 : KV_PREPARED_RULES_3) |
                                      (p->flags & TXN_WHOLE ? KV_PREPARED_WHOLE : 0),
                             .anchor = p->anchor,
                             .anchor_key = p->anchor_key,
                             .others = p->others,
                             .body = without_watches(p->exec, &room)};
    struct kv_prepared *held = kv_prepared_add(t, &as);

    for (u32 i = 0; i < keys->count; i++) {
        const struct txn_key *k = &keys->at[i];
        kv_prepared_hold(t, held, k->db, k->name, k->writes || p->flags & TXN_LOCKS_ALL);
    }
    if (p->flags & TXN_IS_HEIR) kv_prepared_release(t, kv_prepared_find(t, &p->heir_of));
    buf_done(&room);
}

static err prepare(const struct txn_participant *pt, const struct entry *e, struct buf *out)
{
    struct txn_prepare p;
    const struct kv_prepared *holder = NULL;
    size_t at = out->len;

    err failed = txn_prepare_decode(e->body, &p);
    if (failed) return failed;
    struct txn_keys keys = txn_keys_of(pt->model, p.exec);
    u8 vote = admit(pt, &p, &keys, &holder);
    buf_append_u8(out, vote);
    if (holder) {
        buf_append_u64(out, holder->started);
        buf_append(out, holder->id.bytes, KV_TXID_BYTES);
    } else if (vote == TXN_YES) {
        buf_append_u64(out, to_cluster_time(pt, pt->clock));
        failed = pt->model->try_run(pt->context, &p, &keys, out, &vote);
        if (!failed && vote == TXN_YES) keep(pt, e, &p, &keys);
        buf_bytes(out)[at] = vote;
    }
    txn_keys_done(&keys);
    return failed;
}

/* ---- outcomes ---- */

static err commit(const struct txn_participant *pt, struct kv_prepared *p, u64 hlc)
{
    err e = pt->model->commit(pt->context, p, hlc);

    if (!e) kv_prepared_release(*pt->table, p);
    return e;
}

static err answer(struct buf *out, u8 outcome)
{
    buf_append_u8(out, outcome);
    return OK;
}

static err answer_with(struct buf *out, u8 outcome, u64 hlc)
{
    buf_append_u8(out, outcome);
    buf_append_u64(out, hlc);
    return OK;
}

/* The transaction commits if it is still prepared here: an abort would have released it. */
static err decide(const struct txn_participant *pt, const struct kv_txid *id, u64 hlc, str others,
                  struct buf *out)
{
    struct kv_txns *t = *pt->table;
    struct kv_prepared *p = kv_prepared_find(t, id);

    if (!p) return answer(out, kv_decision_find(t, id) ? TXN_COMMITTED : TXN_ABORTED);
    err e = commit(pt, p, hlc);
    if (e) return e;
    struct kv_decision d = {.id = *id, .ver = pt->ver, .hlc = hlc, .others = others};
    if (others.len) kv_decision_add(t, &d);
    return answer(out, TXN_COMMITTED);
}

static err resolve(const struct txn_participant *pt, str body, struct buf *out)
{
    struct kv_txns *t = *pt->table;
    struct reader r = reader_of(body);
    struct txn_resolve x;
    err e = OK;

    while (!e && txn_next_resolve(&r, &x)) {
        struct kv_prepared *p = kv_prepared_find(t, &x.id);
        struct kv_decision *d = kv_decision_find(t, &x.id);
        if (x.outcome == TXN_NOTE && d) kv_txn_never(t, &x.id, to_log_time(pt, d->hlc), true);
        if ((x.outcome == TXN_FORGET || x.outcome == TXN_NOTE) && d) kv_decision_forget(t, d);
        if (x.outcome == TXN_COMMITTED && p) e = commit(pt, p, x.hlc);
        if (x.outcome == TXN_ABORTED && p) kv_prepared_release(t, p);
    }
    if (e) return e;
    return r.bad ? ERR_MALFORMED : answer(out, TXN_FORGET);
}

/* Aborts a transaction that is not decided yet. If the other participants' votes decide it, it is
 * aborted only with `ends`. */
static err recover(const struct txn_participant *pt, const struct kv_txid *id, bool ends, u64 hlc,
                   struct buf *out)
{
    struct kv_txns *t = kv_txns_of(pt->table);
    struct kv_prepared *p = kv_prepared_find(t, id);
    const struct kv_decision *d = kv_decision_find(t, id);
    const struct kv_never *noted = kv_txn_committed(t, id);

    if (d) return answer_with(out, TXN_COMMITTED, d->hlc);
    if (noted) return answer_with(out, TXN_COMMITTED, to_cluster_time(pt, noted->hlc));
    if (p && p->others.len && !ends && !MUTANT(push_aborts_staged)) {
        (void)answer_with(out, TXN_STAGED, p->hlc);
        buf_append_str(out, p->others);
        return OK;
    }
    if (p) kv_prepared_release(t, p);
    kv_txn_never(t, id, hlc, false);
    return answer(out, TXN_ABORTED);
}

/* A merge can put two participants into one partition. The primary's PREPARE then says nothing
 * about the other participant, so the question is about the other's key. */
static err prevent(const struct txn_participant *pt, const struct kv_txid *id, str key, u64 hlc,
                   struct buf *out)
{
    struct kv_txns *t = kv_txns_of(pt->table);
    const struct kv_prepared *p = kv_prepared_find(t, id);

    if (p && (key.len ? kv_prepared_holds(p, key) : !p->others.len))
        return answer_with(out, TXN_PREPARED, p->hlc);
    kv_txn_never(t, id, hlc, false);
    return answer(out, TXN_ABORTED);
}

bool txn_covers(const struct span *span, u8 op, str body)
{
    struct reader r = reader_of(body);
    struct txn_resolve x;
    bool ours = true;

    if (op == ENTRY_RESOLVE)
        while (ours && txn_next_resolve(&r, &x)) ours = !x.key.len || span_has(span, x.key);
    size_t head = KV_TXID_BYTES + (op == ENTRY_RECOVER);
    if ((op == ENTRY_RECOVER || op == ENTRY_PREVENT) && body.len > head)
        ours = span_has(span, str_from(body.at + head, body.len - head));
    return ours;
}

err txn_participant_apply(const struct txn_participant *pt, const struct entry *e, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct kv_txid id;

    assert(entry_is_of_txn(e->op));
    if (e->op == ENTRY_PREPARE) return prepare(pt, e, out);
    if (e->op == ENTRY_RESOLVE) return resolve(pt, e->body, out);
    if (!txn_read_id(&r, &id)) return ERR_MALFORMED;
    if (e->op == ENTRY_DECIDE) {
        u64 hlc = reader_u64(&r);
        return r.bad ? ERR_MALFORMED : decide(pt, &id, hlc, reader_str(&r, reader_left(&r)), out);
    }
    if (e->op == ENTRY_PREVENT)
        return prevent(pt, &id, reader_str(&r, reader_left(&r)), e->hlc, out);
    return recover(pt, &id, reader_u8(&r), e->hlc, out);
}
