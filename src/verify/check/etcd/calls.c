/* Holds each reply against the model and against real time. */
#include "verify/check/etcd/check_internal.h"

static i64 compacted(const struct etcd_checker *c, u32 group, nanos at)
{
    return timeline_highest(&c->compactions, group, at);
}

static bool is_linearizable(const struct etcd_record *r)
{
    return r->wrote || (!r->step.serializable && !r->may_be_stale);
}

/* The oldest revision that the request may have run at. */
static i64 oldest_allowed(const struct etcd_checker *c, const struct etcd_record *r)
{
    i64 revision = 0;

    if (is_linearizable(r))
        revision = timeline_highest(&c->told, ALL_ENDPOINTS, r->invoked);
    else if (r->step.serializable && r->returned - r->invoked < c->options->floor_wait)
        revision = timeline_highest(&c->told, r->endpoint / ETCD_BOOTS_PER_NODE, r->invoked);
    return revision ? revision : 1;
}

bool etcd_check_reply(struct etcd_checker *c, const struct etcd_record *r,
                      const struct etcd_trial *t)
{
    bool is_compacted = t->oldest_read && is_linearizable(r) &&
                        t->oldest_read < compacted(c, COMPACT_CERTAIN, r->invoked);

    if (t->is_fenced)
        etcd_check_fail(c, r, "a request passed a fence whose token does not own the lock");
    else if (t->result != ETCD_RESULT_OK)
        etcd_check_fail(c, r, "a request succeeded with a missing key or a future revision");
    else if (is_compacted)
        etcd_check_fail(c, r, "a request read revision %lld after its compaction",
                        (long long)t->oldest_read);
    else if (!str_equal(r->reply, buf_str(&t->reply)) || r->wrote != (t->next.change_count > 0))
        etcd_check_fail(c, r, "a reply differs from the model's: %.*s",
                        STR_ARG(buf_str(&t->reply)));
    else
        return true;
    return false;
}

static bool has_nested_txn(struct etcd_steps steps)
{
    for (u32 i = 0; i < steps.count; i++)
        if (steps.items[i].kind == ETCD_STEP_TXN) return true;
    return false;
}

/* replay.c has checked the writes. */
static void check_success(struct etcd_checker *c, const struct etcd_record *r)
{
    struct etcd_trial t;

    c->coverage[ETCD_COVERED_NESTED_TXNS] += has_nested_txn(r->step.success) ||
                                             has_nested_txn(r->step.failure);
    c->coverage[ETCD_COVERED_OLD_READS] += r->step.revision && r->step.revision < r->revision;
    c->coverage[ETCD_COVERED_SERIALIZABLE_READS] += r->step.serializable;
    if (r->wrote) return;
    if (r->revision < oldest_allowed(c, r)) {
        etcd_check_fail(c, r, "a read is behind revision %lld, which %s had told before",
                        (long long)oldest_allowed(c, r),
                        is_linearizable(r) ? "an endpoint" : "its endpoint");
        return;
    }
    etcd_model_try(&c->model, r->revision, r, &t);
    (void)etcd_check_reply(c, r, &t);
    etcd_trial_done(&t);
}

static bool justifies_error(struct etcd_checker *c, const struct etcd_record *r,
                            const struct etcd_trial *t, i64 revision)
{
    struct reader leases = reader_of(buf_str(&t->leases));

    if (r->result == ETCD_RESULT_FENCED) return t->is_fenced;
    if (r->result == ETCD_RESULT_FUTURE) return t->newest_read > revision;
    if (r->result == ETCD_RESULT_COMPACTED)
        return t->oldest_read && t->oldest_read < compacted(c, COMPACT_POSSIBLE, r->returned);
    if (r->result == ETCD_RESULT_NO_KEY) return t->result != ETCD_RESULT_OK;
    while (reader_left(&leases))
        if (etcd_check_lease_may_be_missing(c, (i64)reader_u64(&leases), r)) return true;
    return false;
}

/* An error has no revision. The states that it may have met end before the first write that was
 * invoked after the error returned. */
static i64 newest_allowed(const struct etcd_checker *c, const struct etcd_record *r)
{
    const struct etcd_history *h = c->history;
    i64 newest = c->model.revision;

    for (u32 i = h->record_count; i > 0 && h->records[i - 1]->invoked > r->returned; i--)
        if (h->records[i - 1]->wrote && h->records[i - 1]->revision <= newest)
            newest = h->records[i - 1]->revision - 1;
    return newest;
}

static void check_error(struct etcd_checker *c, const struct etcd_record *r)
{
    i64 oldest = oldest_allowed(c, r), newest = newest_allowed(c, r);
    bool is_justified = false;

    c->coverage[ETCD_COVERED_COMPACTED_READS] += r->result == ETCD_RESULT_COMPACTED;
    c->coverage[ETCD_COVERED_FENCED_WRITES] += r->result == ETCD_RESULT_FENCED;
    for (i64 revision = oldest; revision <= newest && !is_justified; revision++) {
        struct etcd_trial t;
        etcd_model_try(&c->model, revision, r, &t);
        is_justified = justifies_error(c, r, &t, revision);
        etcd_trial_done(&t);
    }
    if (!is_justified)
        etcd_check_fail(c, r, "no revision from %lld to %lld justifies an error", (long long)oldest,
                        (long long)newest);
}

static void check_compact(struct etcd_checker *c, const struct etcd_record *r)
{
    i64 revision = r->compact_revision;

    if (r->result == ETCD_RESULT_OK) {
        c->coverage[ETCD_COVERED_COMPACTIONS]++;
        if (revision <= compacted(c, COMPACT_CERTAIN, r->invoked) || revision > r->revision)
            etcd_check_fail(c, r, "Compact accepted a compacted or future revision");
    } else if (r->result == ETCD_RESULT_COMPACTED
                   ? revision > compacted(c, COMPACT_POSSIBLE, r->returned)
                   : revision <= oldest_allowed(c, r)) {
        etcd_check_fail(c, r, "Compact refused a valid revision");
    }
}

/* Ownership is a function of the revision, so this check implies mutual exclusion. */
static void check_lock(struct etcd_checker *c, const struct etcd_record *r)
{
    c->coverage[ETCD_COVERED_LOCKS]++;
    for (i64 revision = oldest_allowed(c, r); revision <= r->revision; revision++) {
        const struct etcd_kv *owner = etcd_state_lock_owner(&c->model.states[revision], r->lock);
        if (owner && owner->lease == r->lease) return;
    }
    etcd_check_fail(c, r, "Lock returned, but the caller's key was never the oldest");
}

static void check_unlock(struct etcd_checker *c, const struct etcd_record *r)
{
    if (r->revision < oldest_allowed(c, r) ||
        etcd_state_find(&c->model.states[r->revision], r->step.span.key))
        etcd_check_fail(c, r, "Unlock returned, but its key remains or its revision is old");
}

void etcd_check_call(struct etcd_checker *c, const struct etcd_record *r)
{
    bool is_ok = r->result == ETCD_RESULT_OK;

    if (r->result == ETCD_RESULT_UNKNOWN || r->result == ETCD_RESULT_REFUSED) return;
    if (r->method == ETCD_METHOD_KV) (is_ok ? check_success : check_error)(c, r);
    if (r->method == ETCD_METHOD_COMPACT) check_compact(c, r);
    if (r->method == ETCD_METHOD_LOCK && is_ok) check_lock(c, r);
    if (r->method == ETCD_METHOD_UNLOCK && is_ok) check_unlock(c, r);
}
