/* The part of the state that lies in the checkpoint record: revisions, counts and alarms. */
#include "base/mutant.h"
#include "model/mvcc/mvcc_internal.h"

#define STATE_FORMAT         1
#define STATE_FORMAT_OUTAGES 2 /* level 4 */
#define RESTORING            2 /* as the byte is_loading */

static void append_alarm(struct mvcc_alarm alarm, struct buf *out)
{
    buf_append_u64(out, alarm.member);
    buf_append_u8(out, alarm.type);
}

void mvcc_state_encode(const struct mvcc_state *state, struct buf *out)
{
    const struct mvcc_retention *retention = &state->retention;

    buf_append_u8(out, state->skips_outages ? STATE_FORMAT_OUTAGES : STATE_FORMAT);
    if (state->skips_outages) buf_append_u64(out, state->outages_us);
    buf_append_u64(out, state->clock);
    buf_append_u64(out, state->ahead_us);
    buf_append_u64(out, state->revision);
    buf_append_u64(out, state->compacted);
    buf_append_u64(out, state->sweep.revision);
    buf_append_u32(out, state->sweep.sub);
    buf_append_u64(out, state->keys);
    buf_append_u64(out, state->changes);
    buf_append_u64(out, state->bytes);
    buf_append_u64(out, state->leases_restarted_us);
    buf_append_u64(out, state->loaded);
    buf_append_u32(out, state->load_sub);
    buf_append_u64(out, state->loss_term);
    buf_append_u8(out, state->in_use);
    buf_append_u8(out, state->is_restoring ? RESTORING : state->is_loading);
    buf_append_u8(out, state->has_lost_rows);
    buf_append_u64(out, retention->window_us);
    buf_append_u64(out, retention->revisions);
    buf_append_u64(out, retention->epoch);
    buf_append_u8(out, (u8)retention->sample_count);
    for (u32 i = 0; i < retention->sample_count; i++) {
        buf_append_u64(out, retention->samples[i].time_us);
        buf_append_u64(out, retention->samples[i].revision);
    }
    for (u32 i = 0; i < state->alarm_count; i++) append_alarm(state->alarms[i], out);
}

err mvcc_state_decode(str bytes, struct mvcc_state *out)
{
    struct mvcc_retention *retention = &out->retention;
    struct reader r = reader_of(bytes);

    *out = (struct mvcc_state){.revision = 1};
    if (!bytes.len) return OK;
    u8 format = reader_u8(&r);
    if (format != STATE_FORMAT && format != STATE_FORMAT_OUTAGES) return ERR_UNSUPPORTED;
    out->skips_outages = format == STATE_FORMAT_OUTAGES;
    if (out->skips_outages) out->outages_us = reader_u64(&r);
    out->clock = reader_u64(&r);
    out->ahead_us = reader_u64(&r);
    out->revision = reader_u64(&r);
    if (MUTANT(etcd_revision_not_restored) && out->revision > 1) out->revision--;
    out->compacted = reader_u64(&r);
    out->sweep.revision = reader_u64(&r);
    out->sweep.sub = reader_u32(&r);
    out->keys = reader_u64(&r);
    out->changes = reader_u64(&r);
    out->bytes = reader_u64(&r);
    out->leases_restarted_us = reader_u64(&r);
    out->loaded = reader_u64(&r);
    out->load_sub = reader_u32(&r);
    out->loss_term = reader_u64(&r);
    out->in_use = mvcc_read_below(&r, 2);
    u8 loading = mvcc_read_below(&r, RESTORING + 1);
    out->is_loading = loading != 0;
    out->is_restoring = loading == RESTORING;
    out->has_lost_rows = mvcc_read_below(&r, 2);
    retention->window_us = reader_u64(&r);
    retention->revisions = reader_u64(&r);
    retention->epoch = reader_u64(&r);
    u32 samples = mvcc_read_below(&r, MVCC_SAMPLES_MAX + 1);
    for (; !r.bad && retention->sample_count < samples; retention->sample_count++) {
        retention->samples[retention->sample_count].time_us = reader_u64(&r);
        retention->samples[retention->sample_count].revision = reader_u64(&r);
    }
    while (out->alarm_count < MVCC_ALARMS_MAX &&
           mvcc_alarm_next(&r, &out->alarms[out->alarm_count]))
        out->alarm_count++;
    return reader_end(&r);
}

bool mvcc_has_alarm(const struct mvcc *m, enum mvcc_alarm_type type)
{
    for (u32 i = 0; i < m->state.alarm_count; i++)
        if (m->state.alarms[i].type == type) return true;
    return false;
}

enum mvcc_status mvcc_alarm_set(struct mvcc *m, struct mvcc_alarm alarm, bool activate,
                                struct buf *out)
{
    struct mvcc_state *state = &m->state;
    u32 at = 0;

    while (at < state->alarm_count &&
           (state->alarms[at].member != alarm.member || state->alarms[at].type != alarm.type))
        at++;
    bool is_active = at < state->alarm_count;
    if (activate && !is_active) {
        if (state->alarm_count == MVCC_ALARMS_MAX) return MVCC_TOO_MANY_ALARMS;
        state->alarms[state->alarm_count++] = alarm;
    }
    if (!activate && is_active) mem_remove(state->alarms, at, &state->alarm_count, sizeof alarm);
    if (activate || is_active) append_alarm(alarm, out);
    return MVCC_OK;
}

void mvcc_summary_append(const struct mvcc *m, struct buf *out)
{
    buf_append_u64(out, m->state.compacted);
    buf_append_u64(out, m->state.sweep.revision);
    buf_append_u64(out, m->state.bytes);
    buf_append_u64(out, m->state.keys);
    buf_append_u64(out, m->leases.count);
    buf_append_u64(out, m->state.changes);
    buf_append_u8(out, m->state.in_use);
    buf_append_u8(out, m->state.is_restoring);
    for (u32 i = 0; i < m->state.alarm_count; i++) append_alarm(m->state.alarms[i], out);
}

void mvcc_recount(struct mvcc *m)
{
    struct mvcc_state *state = &m->state;
    struct mvcc_cursor c;
    struct mvcc_key_row row;

    state->keys = state->changes = state->bytes = 0;
    for (enum mvcc_table table = 0; table < MVCC_TABLES; table++) {
        for (mvcc_cursor_open(&c, m, table, STR(""), STR("")); mvcc_cursor_next(&c);) {
            if (table == MVCC_TABLE_LEASES && str_equal(c.key, MVCC_ANCHOR_KEY)) continue;
            state->bytes += c.key.len + c.value.len;
            state->changes += table == MVCC_TABLE_CHANGES;
            if (table == MVCC_TABLE_KEYS && mvcc_key_parse(m, c.value, &row))
                state->keys += mvcc_key_is_live(&row);
        }
        mvcc_cursor_close(&c);
    }
}
