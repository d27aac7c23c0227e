/* What read_committed consumers were given, against what transactional producers were told. A
 * transaction is known to be committed once its commit is acknowledged or any part of it is seen. */
#include "verify/check/kafka/check_internal.h"

struct transactions {
    struct kafka_checker *checker;
    const struct kafka_history *history;
    nanos *committed_at; /* by transaction: when that became known; NANOS_NEVER: it did not */
    i64 *offsets;        /* by record; -1: unknown */
    bool *is_counted;    /* by record, for the coverage */
};

static bool may_have_committed(const struct kafka_sent_transaction *t, nanos now)
{
    return t->commit_sends > t->commit_refusals && t->commit_invoked <= now;
}

static void note_seen(struct transactions *s, u32 log, u32 transaction, nanos now, const char *what)
{
    if (!may_have_committed(&s->history->transactions.at[transaction], now))
        kafka_checker_fail(s->checker, log,
                           "%s of transaction %u is seen at %.3f s, though that is open or aborted",
                           what, transaction, seconds_of(now));
    s->committed_at[transaction] = u64_min(s->committed_at[transaction], now);
}

static void note_deliveries(struct transactions *s, const struct kafka_read *r)
{
    const struct kafka_history *h = s->history;

    for (u32 i = 0; i < r->delivery_count; i++) {
        const struct kafka_delivery *d = &h->deliveries_committed.at[r->first_delivery + i];
        if (d->record >= h->transaction_records.count ||
            h->transaction_records.at[d->record].log != r->log) {
            kafka_checker_fail(s->checker, r->log,
                               "offset %lld has a record that nobody sent there",
                               (long long)d->offset);
            return;
        }
        i64 *offset = &s->offsets[d->record];
        if (*offset >= 0 && *offset != d->offset)
            kafka_checker_fail(s->checker, r->log, "one record is at the offsets %lld and %lld",
                               (long long)*offset, (long long)d->offset);
        *offset = d->offset;
        note_seen(s, r->log, h->transaction_records.at[d->record].transaction, r->returned,
                  "a record");
    }
}

static void note_offset(struct transactions *s, const struct kafka_commit_read *r)
{
    const struct kafka_history *h = s->history;

    if (r->commit == KAFKA_NO_INDEX) return;
    if (r->commit >= h->transactions.count || h->transactions.at[r->commit].offset_log != r->log)
        kafka_checker_fail(s->checker, r->log, "a group has an offset that nobody sent");
    else
        note_seen(s, r->log, r->commit, r->returned, "the offset");
}

/* ---- nothing committed is lost ---- */

static bool may_be_superseded(const struct transactions *s, u32 record, nanos now)
{
    const struct kafka_history *h = s->history;
    const struct kafka_transaction_record *old = &h->transaction_records.at[record];

    for (u32 i = 0; i < h->transaction_records.count && h->logs[old->log].compacts; i++) {
        const struct kafka_transaction_record *r = &h->transaction_records.at[i];
        if (r->log == old->log && r->key == old->key &&
            (s->offsets[i] < 0 || s->offsets[i] > s->offsets[record]) &&
            may_have_committed(&h->transactions.at[r->transaction], now))
            return true;
    }
    return false;
}

static bool delivers(const struct kafka_history *h, const struct kafka_read *r, u32 record)
{
    for (u32 i = 0; i < r->delivery_count; i++)
        if (h->deliveries_committed.at[r->first_delivery + i].record == record) return true;
    return false;
}

static void check_read(struct transactions *s, const struct kafka_read *r)
{
    const struct kafka_history *h = s->history;

    for (u32 i = 0; i < h->transaction_records.count; i++) {
        const struct kafka_transaction_record *sent = &h->transaction_records.at[i];
        if (sent->log != r->log || s->offsets[i] < r->from || s->offsets[i] >= r->next ||
            delivers(h, r, i))
            continue;
        bool is_committed = s->committed_at[sent->transaction] != NANOS_NEVER;
        if (is_committed && !may_be_superseded(s, i, r->returned))
            kafka_checker_fail(
                s->checker, r->log,
                "a fetch at %.3f s skips offset %lld of the committed transaction %u",
                seconds_of(r->returned), (long long)s->offsets[i], sent->transaction);
        s->checker->coverage[is_committed ? KAFKA_COVERED_COMPACTED : KAFKA_COVERED_ABORTED] +=
            !s->is_counted[i];
        s->is_counted[i] = true;
    }
}

/* Only one transactional id commits the offsets of a log, so they are in the order of the list. */
static void check_offset(struct transactions *s, const struct kafka_commit_read *r)
{
    const struct kafka_history *h = s->history;

    for (u32 i = r->commit + 1; i < h->transactions.count && r->is_current; i++) {
        const struct kafka_sent_transaction *t = &h->transactions.at[i];
        if (t->offset_log == r->log && t->is_offset_acked && s->committed_at[i] < r->invoked)
            kafka_checker_fail(s->checker, r->log,
                               "the stable offset at %.3f s lacks the committed transaction %u",
                               seconds_of(r->returned), i);
    }
    s->checker->coverage[KAFKA_COVERED_STABLE_OFFSETS]++;
}

/* ---- fencing ---- */

static void check_fence(struct transactions *s, u32 transaction)
{
    const struct kafka_history *h = s->history;
    const struct kafka_sent_transaction *t = &h->transactions.at[transaction];
    bool is_committed = s->committed_at[transaction] != NANOS_NEVER;

    s->checker->coverage[KAFKA_COVERED_TRANSACTIONS] += is_committed;
    s->checker->coverage[KAFKA_COVERED_REFUSED_TRANSACTIONS] += !is_committed && t->commit_refusals;
    for (u32 i = 0; i < h->producer_starts.count && is_committed; i++) {
        const struct kafka_producer_start *start = &h->producer_starts.at[i];
        if (start->id == t->id && start->invoked > t->producer_since &&
            start->returned < t->commit_invoked)
            kafka_checker_fail(s->checker, t->offset_log,
                               "transaction %u commits after a successor has started at %.3f s",
                               transaction, seconds_of(start->returned));
    }
}

void kafka_check_transactions(struct kafka_checker *k)
{
    const struct kafka_history *h = k->history;
    u32 records = h->transaction_records.count;
    struct transactions s = {k, h, mem_zalloc_array(h->transactions.count + 1, sizeof(nanos)),
                             mem_zalloc_array(records + 1, sizeof(i64)),
                             mem_zalloc_array(records + 1, sizeof(bool))};

    for (u32 i = 0; i < h->transactions.count; i++)
        s.committed_at[i] = h->transactions.at[i].commit_returned;
    for (u32 i = 0; i < records; i++) s.offsets[i] = h->transaction_records.at[i].offset;
    for (u32 i = 0; i < h->reads_committed.count; i++)
        note_deliveries(&s, &h->reads_committed.at[i]);
    for (u32 i = 0; i < h->stable_offsets.count; i++) note_offset(&s, &h->stable_offsets.at[i]);

    for (u32 i = 0; i < h->transactions.count; i++) check_fence(&s, i);
    for (u32 i = 0; i < h->reads_committed.count; i++) check_read(&s, &h->reads_committed.at[i]);
    for (u32 i = 0; i < h->stable_offsets.count; i++) check_offset(&s, &h->stable_offsets.at[i]);
    mem_free(s.committed_at);
    mem_free(s.offsets);
    mem_free(s.is_counted);
}
