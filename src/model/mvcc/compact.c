/* Compaction. A Compact only moves the compaction revision. Sweep entries then remove the rows, the
 * same ones on every replica. The keyspace's retention settings compact automatically. */
#include "base/mutant.h"
#include "model/mvcc/mvcc_internal.h"
#include "model/mvcc/recovery.h"

#define RECLAIM_BYTES_MIN (16 * MIB)
#define STEPS             10 /* automatic compaction moves in tenths of what it keeps */

/* The readers of watches get this long for the changes that a compaction has overtaken. */
#define SWEEP_DELAY_US 250000
#define HOLD_US        2000000 /* at least, after each piece of a range that holds its revision */

/* A sweep that is already due is not put off again, so frequent compactions cannot starve it. */
static void move_compacted(struct mvcc *m, u64 revision)
{
    if (!mvcc_sweep_is_due(m)) m->sweep_after_us = mvcc_time_us(m) + SWEEP_DELAY_US;
    m->state.compacted = u64_max(m->state.compacted, revision);
}

enum mvcc_status mvcc_compact(struct mvcc *m, u64 revision)
{
    if (revision > m->state.revision) return MVCC_FUTURE_REVISION;
    /* A first compaction at 0 succeeds, and does nothing. */
    if (m->state.compacted && revision <= m->state.compacted) return MVCC_COMPACTED;
    move_compacted(m, revision);
    return MVCC_OK;
}

void mvcc_reclaim(struct mvcc *m)
{
    struct mvcc_position_key room;
    str end = mvcc_position_key(m->state.sweep, &room);

    for (u32 table = 0; table < MVCC_TABLES; table++)
        store_reclaim(m->store, m->options.keyspace_first + table,
                      table >= MVCC_TABLE_CHANGES ? end : STR(""));
    m->swept_bytes = 0;
}

/* The sweep stays strictly below the compaction revision. A watch may start there, and needs that
 * revision's deletes. */
void mvcc_sweep(struct mvcc *m, u32 count)
{
    struct mvcc_position end = {m->state.compacted, 0};
    struct mvcc_position_key from, to;
    struct mvcc_cursor c;
    struct mvcc_change change;
    u64 bytes = m->state.bytes;

    if (!mvcc_sweep_is_due(m)) return;
    if (MUTANT(etcd_sweep_includes_compaction_revision)) end.revision++;
    m->sweep_writes = m->sweep_changes ? m->state.changes - m->sweep_changes : 0;
    mvcc_cursor_open(&c, m, MVCC_TABLE_CHANGES, mvcc_position_key(m->state.sweep, &from),
                     mvcc_position_key(end, &to));
    mvcc_cursor_expect(&c, (u64)count + 1);
    while (mvcc_cursor_next(&c) && mvcc_change_parse(m, &c, &change)) {
        if (!count--) {
            end = change.self.at;
            break;
        }
        mvcc_history_sweep(m, &change);
    }
    mvcc_cursor_close(&c);
    m->state.sweep = end;
    m->sweep_changes = mvcc_sweep_is_due(m) ? m->state.changes : 0;
    m->swept_bytes += bytes - m->state.bytes;
    /* The engine rewrites at most the live rows, so this costs at most one write per dead byte. */
    if (!mvcc_sweep_is_due(m) && m->swept_bytes >= u64_max(RECLAIM_BYTES_MIN, m->state.bytes))
        mvcc_reclaim(m);
}

/* No put can raise the revision while space is short. The last delete would then never lie below the
 * compaction revision, and the values that it deleted would stay. */
void mvcc_release(struct mvcc *m, struct mvcc_position start, u32 count)
{
    struct mvcc_position_key from, to;
    struct mvcc_cursor c;
    struct mvcc_change change;

    if (mvcc_sweep_is_due(m) || start.revision != m->state.compacted) return;
    m->released = (struct mvcc_position){start.revision + 1, 0};
    mvcc_cursor_open(&c, m, MVCC_TABLE_CHANGES, mvcc_position_key(start, &from),
                     mvcc_position_key(m->released, &to));
    while (mvcc_cursor_next(&c) && mvcc_change_parse(m, &c, &change)) {
        if (!count--) {
            m->released = change.self.at;
            break;
        }
        mvcc_history_release(m, change);
    }
    mvcc_cursor_close(&c);
}

/* Clients may have cached revisions that the loss took back. No such number is used again, and a
 * watch that resumes at one is cancelled. */
void mvcc_revision_jump(struct mvcc *m, u64 loss_term)
{
    if (loss_term <= m->state.loss_term) return;
    m->state.loss_term = loss_term;
    m->state.revision += MVCC_REVISION_JUMP;
    m->state.compacted = m->state.revision;
}

void mvcc_recover(struct machine *m, u64 term, u64 time_us)
{
    struct mvcc *mvcc = CONTAINER_OF(m, struct mvcc, base);

    mvcc_revision_jump(mvcc, term);
    mvcc->state.compacted = mvcc->state.revision = u64_max(mvcc->state.revision, time_us);
}

/* ---- Readers that a compaction has overtaken ---- */

/* The sweep removes nothing that a later change needs. A reader from before a revision jump must
 * not pass the jump, so a compaction that is far ahead counts at once. */
bool mvcc_is_unswept(const struct mvcc *m, u64 revision)
{
    struct mvcc_position sweep = m->state.sweep;

    return revision >= sweep.revision + (sweep.sub > 0) && revision > m->state.loaded &&
           revision + MVCC_REVISION_JUMP / 2 > m->state.compacted;
}

enum mvcc_status mvcc_hold_revision(struct mvcc *m, u64 revision, u64 time_us)
{
    enum mvcc_status status = mvcc_check_revision(m, revision);

    if (status && !(status == MVCC_COMPACTED && mvcc_is_unswept(m, revision))) return status;
    if (!revision) revision = m->state.revision;
    u64 period = time_us / HOLD_US;
    struct mvcc_range_hold *hold = &m->range_holds[period % 2];
    if (hold->period != period || revision < hold->revision)
        *hold = (struct mvcc_range_hold){revision, period};
    return MVCC_OK;
}

/* The sweep follows the oldest range at a distance, so overlapping ranges cannot starve it. Each
 * revision has a change, but for the first ones and for jumps, so a sweep takes a part of the way. */
u32 mvcc_sweep_allowance(const struct mvcc *m, u64 time_us)
{
    u64 held = UINT64_MAX;

    if (mvcc_export_is_running(m, time_us)) return 0;
    for (const struct mvcc_range_hold *h = m->range_holds; h < m->range_holds + 2; h++)
        if (h->revision && time_us / HOLD_US - h->period < 2) held = u64_min(held, h->revision);
    if (held >= m->state.compacted) return UINT32_MAX;
    return (u32)u64_min((held - u64_min(held, m->state.sweep.revision)) / 4, UINT32_MAX);
}

/* ---- Retention ---- */

static u32 expired_samples(const struct mvcc_retention *r, u64 time_us)
{
    u32 count = 0;

    while (count < r->sample_count && r->samples[count].time_us + r->window_us <= time_us) count++;
    return count;
}

/* With both settings, what either of them keeps is kept. */
static u64 retention_target(const struct mvcc_state *state, u64 time_us)
{
    const struct mvcc_retention *r = &state->retention;
    u64 target = state->revision - u64_min(state->revision, r->revisions);
    u32 expired = expired_samples(r, time_us);

    if (r->window_us) return expired ? u64_min(target, r->samples[expired - 1].revision) : 0;
    return r->revisions && target > state->compacted + r->revisions / STEPS ? target : 0;
}

static bool sample_is_due(const struct mvcc_state *state, u64 time_us)
{
    const struct mvcc_retention *r = &state->retention;

    if (!r->window_us) return false;
    if (!r->sample_count) return true;
    const struct mvcc_sample *last = &r->samples[r->sample_count - 1];
    return state->revision > last->revision && time_us >= last->time_us + r->window_us / STEPS;
}

bool mvcc_retention_is_due(const struct mvcc *m, u64 time_us)
{
    return retention_target(&m->state, time_us) > m->state.compacted ||
           sample_is_due(&m->state, time_us);
}

void mvcc_retention_run(struct mvcc *m)
{
    struct mvcc_state *state = &m->state;
    struct mvcc_retention *r = &state->retention;
    u64 time_us = mvcc_time_us(m);

    move_compacted(m, retention_target(state, time_us));
    while (expired_samples(r, time_us) > 1)
        mem_remove(r->samples, 0, &r->sample_count, sizeof r->samples[0]);
    if (!sample_is_due(state, time_us)) return;
    /* It is full only after the window was made longer. A lost sample delays a compaction. */
    if (r->sample_count == MVCC_SAMPLES_MAX) r->sample_count--;
    r->samples[r->sample_count++] = (struct mvcc_sample){time_us, state->revision};
}
