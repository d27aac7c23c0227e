/* The entries that the leader proposes by itself. One TICK may do several jobs, so that none of
 * them starves another:
 *
 *     flags:u32 (never 0) | changes to sweep:u32 | id:u64 of each lease to expire
 *
 * The leader's choice is a hint. Apply decides again, from the state and the entry's time. */
#include "model/mvcc/mvcc_internal.h"

/* After an outage, the holders of leases get this long to renew them. */
#define GRACE         (3 * NANOS_SEC)
#define EXPIRE_MAX    256
#define SWEEP_MIN     64 /* changes that one entry visits */
#define SWEEP_IDLE    256
#define SWEEP_MAX     1024
#define SWEEP_BACKLOG 100000 /* revisions; beyond it an idle keyspace sweeps at the maximum */

enum tick_flags {
    TICK_MAINTAINS = BIT(0),
    TICK_RESTARTS_LEASES = BIT(1),
    TICK_APPLIES_RETENTION = BIT(2),
    TICK_REWINDS_LEASE_CLOCK = BIT(3), /* level 4 */
    TICK_FLAGS_END = BIT(4),
    TICK_NOTES_LOSS = BIT(8), /* alone, and followed by the term:u64 */
    TICK_RELEASES = BIT(9), /* level 4. Alone, and followed by revision:u64 | sub:u32 | count:u32 */
};

bool mvcc_maintenance_is_possible(const struct mvcc *m)
{
    const struct mvcc_retention *retention = &m->state.retention;

    if (m->leases.count || mvcc_sweep_is_due(m)) return true;
    return (retention->window_us || retention->revisions) && m->state.compacted < m->state.revision;
}

/* Beside writes, a sweep takes only the time that it needs to gain on them: it visits three changes
 * for every two that were written between its last two entries. */
static u32 sweep_size(const struct mvcc *m)
{
    const struct mvcc_state *state = &m->state;

    if (m->sweep_writes)
        return (u32)u64_min(u64_max(m->sweep_writes / 2 * 3, SWEEP_MIN), SWEEP_MAX);
    return state->compacted - state->sweep.revision > SWEEP_BACKLOG ? SWEEP_MAX : SWEEP_IDLE;
}

static void find_release(const struct mvcc *m, struct buf *body)
{
    u64 revision = m->state.compacted;

    if (!revision || mvcc_sweep_is_due(m) || m->released.revision > revision) return;
    buf_append_u32(body, TICK_RELEASES);
    buf_append_u64(body, revision);
    buf_append_u32(body, m->released.revision == revision ? m->released.sub : 0);
    buf_append_u32(body, SWEEP_MAX);
}

static err apply_release(struct mvcc *m, struct reader *r)
{
    struct mvcc_position start = {.revision = reader_u64(r)};

    start.sub = reader_u32(r);
    u32 count = reader_u32(r);
    if (reader_end(r)) return ERR_MALFORMED;
    mvcc_release(m, start, count);
    return OK;
}

/* A replica that leads right after its start cannot tell its downtime from a jump. Either lies in
 * the gap before the leader's first entry. A later jump may be spread over many entries. */
static u32 remedy_for_jump(const struct mvcc *m, const struct machine_look *look)
{
    bool is_one_gap = m->state.skips_outages && look->serving_for < GRACE;

    return is_one_gap ? TICK_REWINDS_LEASE_CLOCK : TICK_RESTARTS_LEASES;
}

void mvcc_maintenance_find(const struct mvcc *m, const struct machine_look *look, struct buf *body)
{
    u64 time_us = look->now_us + m->state.ahead_us;
    u32 flags = 0, sweep = 0;

    if (look->time_jumped && m->leases.count) flags |= remedy_for_jump(m, look);
    if (mvcc_lease_clock_needs_entry(m, time_us)) flags |= TICK_MAINTAINS;
    if (mvcc_retention_is_due(m, time_us)) flags |= TICK_APPLIES_RETENTION;
    if (mvcc_sweep_is_due(m) && time_us >= m->sweep_after_us) sweep = sweep_size(m);
    if (!look->lacks_space && !m->state.alarm_count)
        sweep = (u32)u64_min(sweep, mvcc_sweep_allowance(m, time_us));
    buf_append_u32(body, flags | TICK_MAINTAINS);
    buf_append_u32(body, sweep);
    if (look->serving_for >= GRACE && !m->state.is_loading)
        mvcc_leases_find_due(m, mvcc_lease_clock_at(m, time_us), EXPIRE_MAX, body);
    if (!flags && !sweep && body->len == 8) buf_clear(body);
    if (look->lacks_space && !body->len) find_release(m, body);
}

err mvcc_maintenance_apply(struct mvcc *m, str body)
{
    struct reader r = reader_of(body);
    u32 flags = reader_u32(&r);

    if (!flags) { /* the partition's own */
        entry_tells_ahead(body, &m->state.ahead_us);
        return OK;
    }
    if (flags == TICK_NOTES_LOSS) {
        mvcc_revision_jump(m, reader_u64(&r));
        return reader_end(&r);
    }
    if (flags == TICK_RELEASES) return apply_release(m, &r);
    u32 sweep = reader_u32(&r);
    str ids = reader_str(&r, reader_left(&r) / 8 * 8);
    if (flags >= TICK_FLAGS_END) return ERR_UNSUPPORTED;
    if (reader_end(&r)) return ERR_MALFORMED;
    if (!m->work.is_deleting) {
        if (flags & TICK_RESTARTS_LEASES) mvcc_leases_restart(m);
        if (flags & TICK_REWINDS_LEASE_CLOCK) mvcc_lease_clock_rewind(m);
        if (flags & TICK_APPLIES_RETENTION) mvcc_retention_run(m);
        if (sweep) mvcc_sweep(m, sweep);
    }
    mvcc_leases_expire(m, ids);
    return OK;
}

void mvcc_loss_propose(const struct mvcc *m, u64 term, struct buf *body)
{
    if (term <= m->state.loss_term) return;
    buf_append_u32(body, TICK_NOTES_LOSS);
    buf_append_u64(body, term);
}

/* A HISTORY entry: window_us:u64 | revisions:u64 | epoch:u64 of the map that has these settings. */
void mvcc_retention_propose(const struct mvcc *m, const struct keep_past *set, struct buf *body)
{
    const struct mvcc_retention *retention = &m->state.retention;

    if (set->changed <= retention->epoch) return;
    if (set->window_us == retention->window_us && set->revisions == retention->revisions) return;
    buf_append_u64(body, set->window_us);
    buf_append_u64(body, set->revisions);
    buf_append_u64(body, set->changed);
}

err mvcc_retention_apply(struct mvcc *m, str body)
{
    struct mvcc_retention *retention = &m->state.retention;
    struct reader r = reader_of(body);
    u64 window_us = reader_u64(&r), revisions = reader_u64(&r), epoch = reader_u64(&r);

    if (reader_end(&r)) return ERR_MALFORMED;
    if (epoch <= retention->epoch) return OK;
    retention->window_us = window_us;
    retention->revisions = revisions;
    retention->epoch = epoch;
    if (!window_us) retention->sample_count = 0;
    return OK;
}
