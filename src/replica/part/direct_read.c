/* Lease reads that are answered inside the call, without a queue. The result is the one that read.c
 * would give to a read admitted now. Whatever needs more than the lease and the applied state is
 * declined, and takes the ordinary path. */
#include "replica/part/part_internal.h"

static bool is_plain(const struct part *p)
{
    if (p->preempt.defers) return false;
    if (p->failed || p->work.entry || p->read.walking || p->read.no_more) return false;
    if (p->has_txns || locked_is_in_use(p) || p->track || p->options.has_siblings) return false;
    return p->machine->ops->reads.direct && !merge_is_frozen(p) && !read_has_read_much(p) &&
           ticks_loss_is_applied(p);
}

static bool holds_lease(const struct part *p, nanos now)
{
    if (MUTANT(direct_read_by_an_earlier_clock)) now = p->now;
    return raft_lease_holds(p->raft, now) ||
           (MUTANT(read_without_lease) && raft_is_leader(p->raft));
}

/* All reads of one iteration run at one time of the log. 0: the time is not known yet. */
static u64 time_us(struct part *p, nanos now)
{
    if (p->read.direct_at != now) {
        p->read.direct_at = now;
        p->read.direct_us = stamp_is_ready(p) ? stamp_time_us(p) : 0;
    }
    return p->read.direct_us;
}

bool part_read_direct(struct part *p, const struct entry *e, nanos now, struct buf *out)
{
    size_t from = out->len;

    if (!is_plain(p) || !holds_lease(p, now) || !machine_covers(p->machine, e)) return false;
    u64 now_us = time_us(p, now);
    u64 seed = prng_next(&p->submit.seeds);
    if (!now_us || !p->machine->ops->reads.direct(p->machine, e, now_us, seed, out)) return false;
    p->read.bytes += out->len - from;
    p->stats.reads_lease++;
    if (UNLIKELY(p->load_sample != NULL)) load_sample_note(p, e);
    return true;
}
