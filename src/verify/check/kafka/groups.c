/* Consumer groups: who owns a log, and the committed offsets. */
#include "verify/check/kafka/check_internal.h"

/* ---- ownership ---- */

static u32 first_log(kafka_log_set logs) { return logs ? (u32)__builtin_ctz(logs) : 0; }

/* The coordinator may not drop the member before this time. */
static nanos safe_until(const struct kafka_checker *k, const struct kafka_ownership *o)
{
    nanos timeout = k->options->member_timeout;

    return timeout > k->options->clock_slack ? o->confirmed + timeout - k->options->clock_slack : 0;
}

static void check_pair(struct kafka_checker *k, const struct kafka_ownership *a,
                       const struct kafka_ownership *b)
{
    nanos from = u64_max(a->from, b->from);
    nanos until = u64_min(u64_min(a->released, safe_until(k, a)),
                          u64_min(b->released, safe_until(k, b)));

    if (a->group != b->group || a->client == b->client || !(a->logs & b->logs)) return;
    if (from < until || (a->is_classic && a->epoch == b->epoch))
        kafka_checker_fail(k, first_log(a->logs & b->logs),
                           "two owners in group %u at %.3f s: client %u in epoch %d and client %u "
                           "in epoch %d",
                           a->group, seconds_of(from), a->client, a->epoch, b->client, b->epoch);
}

static void check_ownerships(struct kafka_checker *k)
{
    const struct kafka_history *h = k->history;

    for (u32 i = 0; i < h->ownerships.count; i++) {
        const struct kafka_ownership *o = &h->ownerships.at[i];
        k->coverage[KAFKA_COVERED_ASSIGNMENTS]++;
        k->coverage[KAFKA_COVERED_EVICTIONS] += o->evicted != NANOS_NEVER;
        if (o->evicted < safe_until(k, o))
            kafka_checker_fail(k, first_log(o->logs),
                               "group %u has dropped client %u by %.3f s, though it was heard at "
                               "%.3f s",
                               o->group, o->client, seconds_of(o->evicted),
                               seconds_of(o->confirmed));
        for (u32 earlier = 0; earlier < i; earlier++) check_pair(k, &h->ownerships.at[earlier], o);
    }
}

/* ---- commits ---- */

/* A new generation of a classic group fences all older ones. With KIP-848 each member has its own
 * epoch, so only a new owner of the log proves that the commit is late. */
static bool is_fenced(const struct kafka_history *h, const struct kafka_sent_commit *c)
{
    for (u32 i = 0; i < h->ownerships.count; i++) {
        const struct kafka_ownership *o = &h->ownerships.at[i];
        if (o->group != c->group || o->from >= c->invoked || o->epoch <= c->epoch) continue;
        if (o->is_classic || (o->client != c->client && o->logs & BIT(c->log))) return true;
    }
    return false;
}

static void check_fencing(struct kafka_checker *k)
{
    for (u32 i = 0; i < k->history->commits.count; i++) {
        const struct kafka_sent_commit *c = &k->history->commits.at[i];
        k->coverage[KAFKA_COVERED_COMMITS] += c->result == KAFKA_COMMIT_STORED;
        if (!is_fenced(k->history, c)) continue;
        k->coverage[KAFKA_COVERED_FENCED_COMMITS] += c->result == KAFKA_COMMIT_REFUSED;
        if (c->result == KAFKA_COMMIT_STORED)
            kafka_checker_fail(
                k, c->log, "group %u accepts a commit of client %u in the old epoch %d at %.3f s",
                c->group, c->client, c->epoch, seconds_of(c->returned));
    }
}

/* By commit: when a client first knew that it was stored. */
static nanos *find_stored_times(const struct kafka_history *h)
{
    nanos *times = mem_zalloc_array(h->commits.count + 1, sizeof *times);

    for (u32 i = 0; i < h->commits.count; i++) {
        const struct kafka_sent_commit *c = &h->commits.at[i];
        times[i] = c->result == KAFKA_COMMIT_STORED ? c->returned : NANOS_NEVER;
    }
    for (u32 i = 0; i < h->commit_reads.count; i++) {
        const struct kafka_commit_read *r = &h->commit_reads.at[i];
        if (r->commit < h->commits.count) times[r->commit] = u64_min(times[r->commit], r->returned);
    }
    return times;
}

static bool may_return(const struct kafka_history *h, const struct kafka_commit_read *r)
{
    if (r->commit == KAFKA_NO_INDEX) return r->offset == -1;
    if (r->commit >= h->commits.count) return false;
    const struct kafka_sent_commit *c = &h->commits.at[r->commit];
    return c->group == r->group && c->log == r->log && c->offset == r->offset &&
           c->result != KAFKA_COMMIT_REFUSED;
}

static void check_commit_read(struct kafka_checker *k, const struct kafka_commit_read *r,
                              const nanos *stored_at)
{
    const struct kafka_history *h = k->history;

    if (!may_return(h, r)) {
        kafka_checker_fail(k, r->log,
                           "group %u has the offset %lld at %.3f s, which was refused or not sent",
                           r->group, (long long)r->offset, seconds_of(r->returned));
        return;
    }
    for (u32 i = 0; r->is_current && i < h->commits.count; i++) {
        const struct kafka_sent_commit *c = &h->commits.at[i];
        if (c->group != r->group || c->log != r->log || stored_at[i] >= r->invoked) continue;
        if (r->commit == KAFKA_NO_INDEX || stored_at[r->commit] < c->invoked)
            kafka_checker_fail(k, r->log, "group %u has lost the commit of %.3f s by %.3f s",
                               r->group, seconds_of(stored_at[i]), seconds_of(r->returned));
    }
}

void kafka_check_groups(struct kafka_checker *k)
{
    nanos *stored_at = find_stored_times(k->history);

    check_ownerships(k);
    check_fencing(k);
    for (u32 i = 0; i < k->history->commit_reads.count; i++)
        check_commit_read(k, &k->history->commit_reads.at[i], stored_at);
    mem_free(stored_at);
}
