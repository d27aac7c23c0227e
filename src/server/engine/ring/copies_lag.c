/* How far the other replicas of an eventual partition are behind this node's.
 *
 * This node knows a replica's clock only as of its last report. So it keeps a sample of its own clock
 * until the replica has reported all of it, and counts as lag only what a later report still lacks,
 * or what a replica that is out of reach has not confirmed.
 *
 * No lag is no proof, because a fresh sample may contain an old backlog. So after a start or a lag, a
 * replica is in sync only when it has reported a later sample. */
#include "server/engine/ring/copies_internal.h"

#include "replica/part/status.h"
#include "model/ring/ring.h"

#define SAMPLE_EVERY  NANOS_SEC
#define REPORT_AFTER  (2 * NANOS_SEC) /* a healthy replica has the sample by then */
#define OVERDUE_AFTER (5 * NANOS_SEC) /* a replica that has sent no report by then lags too */
/* A write may just miss one sample, and is part of the next one. */
#define IN_SYNC_AGE_MAX (2 * (OVERDUE_AFTER + SAMPLE_EVERY))

static const struct machine *own_ring(const struct copies *c, struct ring_stats *stats)
{
    struct part *part = c->set.front->partition->part;
    return part && ring_machine_stats(part_machine(part), stats) ? part_machine(part) : NULL;
}

/* `replay_index` may belong to an earlier replica on this node, whose log was longer. */
static bool is_replaying(const struct copies *c)
{
    const struct part *part = c->set.front->partition->part;

    return !c->replay_index || part_applied(part) < u64_min(c->replay_index, part_last_index(part));
}

static bool is_lagging(const struct copies *c, const struct copy *at)
{
    return !dots_covers(&at->said, &at->sample) &&
           (!replica_set_is_in_reach(&c->set, &at->member) ||
            at->said_at >= at->sampled_at + REPORT_AFTER ||
            c->set.front->self->now >= at->sampled_at + OVERDUE_AFTER);
}

void lag_turn(struct copies *c, nanos now)
{
    struct ring_stats stats;

    if (now < c->lag_at) return;
    const struct machine *own = own_ring(c, &stats);
    if (own && !c->replay_index) c->replay_index = part_last_index(c->set.front->partition->part);
    if (!own || is_replaying(c)) return;
    c->lag_at = now + SAMPLE_EVERY;
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.is_member || !at->exchange) continue;
        if (is_lagging(c, at)) at->behind_at = now;
        if (dots_covers(&at->said, &at->sample)) {
            at->confirmed_at = at->sampled_at;
            ring_machine_clock(own, &at->sample);
            at->sampled_at = now;
        } else if (now >= at->sampled_at + REPORT_AFTER) {
            exchange_soon(at->exchange);
        }
    }
}

static struct gateway_lag lag_of(const struct copies *c, const struct copy *at,
                                 const struct machine *own, const struct ring_stats *stats)
{
    struct gateway_lag lag = {
        .node = at->member.node, .is_learner = !at->member.in_old, .resyncs = at->member.lacks};
    struct dots missing = {0};
    nanos confirmed_at = dots_covers(&at->said, &at->sample) ? at->sampled_at : at->confirmed_at;

    ring_machine_clock(own, &missing);
    lag.has_all = !is_replaying(c) && dots_covers(&at->said, &missing);
    lag.is_in_sync = lag.has_all || (confirmed_at > at->behind_at && !is_lagging(c, at));
    dots_remove(&missing, &at->said);
    if (is_lagging(c, at)) lag.changes = at->said_at ? dots_count(&missing) : stats->indexed;
    lag.age = lag.changes ? c->set.front->self->now - at->sampled_at : 0;
    dots_done(&missing);
    return lag;
}

u32 copies_lags(const struct engine *e, struct gateway_lag *out, u32 max)
{
    const struct copies *c = copies_from(e);
    struct ring_stats stats;
    const struct machine *own = own_ring(c, &stats);
    u32 count = 0;

    for (u32 i = 0; own && i < c->set.count && count < max; i++)
        if (c->all[i].member.is_member && c->all[i].exchange)
            out[count++] = lag_of(c, &c->all[i], own, &stats);
    return count;
}

bool copies_has_recent_weak_write(const struct engine *e, nanos known_for)
{
    const struct copies *c = e ? copies_from(e) : NULL;

    if (known_for < IN_SYNC_AGE_MAX) return true;
    return c && c->weak_write_at && c->set.front->self->now < c->weak_write_at + IN_SYNC_AGE_MAX;
}
