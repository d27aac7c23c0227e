/* The third phase of a transaction: the operations of the plan, in order. They see each other's
 * writes and share one revision. A plan that writes cannot fail, but a long delete pauses. */
#include "model/mvcc/mvcc_internal.h"

enum delete_places { AT_DELETED = 9, AT_ROW_COUNT = 17, AT_ROW_BYTES = 21, AT_ROWS = 25 };

bool mvcc_work_pauses(struct mvcc *m, str key)
{
    struct mvcc_work *work = &m->work;

    if (work->rows_left) {
        work->rows_left--;
        return false;
    }
    buf_clear(&work->resume);
    buf_append_str(&work->resume, key);
    work->is_paused = true;
    return true;
}

static bool load_current(struct mvcc *m, str key, const struct mvcc_key_row *row,
                         struct mvcc_version *out)
{
    return mvcc_version_at(m, key, row, UINT64_MAX, out) && mvcc_version_load(m, out);
}

static void run_put(struct mvcc *m, const struct mvcc_put *put, struct buf *out)
{
    struct mvcc_key_row old;
    struct mvcc_version previous;
    bool has_row = mvcc_key_get(m, put->key, &old);
    bool has_previous = has_row && (put->flags & (MVCC_PREVIOUS | MVCC_KEEP_VALUE)) &&
                        load_current(m, put->key, &old, &previous);
    bool returns_previous = has_previous && (put->flags & MVCC_PREVIOUS);
    i64 lease = has_row && (put->flags & MVCC_KEEP_LEASE) ? old.lease : put->lease;
    str value = put->value;

    buf_append_u8(out, MVCC_PUT);
    buf_append_u64(out, m->state.revision + !m->sub);
    buf_append_u32(out, returns_previous);
    buf_append_u32(out, returns_previous
                            ? (u32)(MVCC_ROW_FIXED_BYTES + put->key.len + previous.row.value.len)
                            : 0);
    if (returns_previous) mvcc_row_encode(&previous.row, out);
    if (has_previous && (put->flags & MVCC_KEEP_VALUE)) {
        buf_append_str(&m->kept_value, previous.row.value);
        value = buf_str(&m->kept_value);
    }
    mvcc_history_put(m, has_row ? &old : NULL, put->key, value, lease);
    if (m->kept_value.data) buf_done(&m->kept_value);
}

static void begin_delete(struct mvcc_work *work, struct buf *out)
{
    work->is_deleting = true;
    work->deleted = work->row_count = 0;
    work->result_at = out->len - work->reply_at;
    memset(buf_reserve(out, AT_ROWS), 0, AT_ROWS);
    buf_extend(out, AT_ROWS);
}

static void end_delete(struct mvcc *m, struct buf *out)
{
    struct mvcc_work *work = &m->work;
    size_t at = work->reply_at + work->result_at;
    u8 *result = buf_bytes(out) + at;

    result[0] = MVCC_DELETE;
    put_u64(result + 1, m->state.revision);
    put_u64(result + AT_DELETED, work->deleted);
    put_u32(result + AT_ROW_COUNT, work->row_count);
    put_u32(result + AT_ROW_BYTES, (u32)(out->len - at - AT_ROWS));
    work->is_deleting = false;
}

static void run_delete(struct mvcc *m, const struct mvcc_delete *del, struct buf *out)
{
    struct mvcc_work *work = &m->work;
    struct mvcc_span span = del->span;
    struct mvcc_cursor c;
    struct mvcc_key_row row;
    struct mvcc_version previous;

    if (!work->is_deleting)
        begin_delete(work, out);
    else if (span.end.len)
        span.key = buf_str(&work->resume);
    for (mvcc_cursor_open_span(&c, m, span); mvcc_cursor_next(&c) && !mvcc_work_pauses(m, c.key);) {
        if (!mvcc_key_parse(m, c.value, &row) || !mvcc_key_is_live(&row)) continue;
        if ((del->flags & MVCC_PREVIOUS) && load_current(m, c.key, &row, &previous)) {
            mvcc_row_encode(&previous.row, out);
            work->row_count++;
        }
        mvcc_history_delete(m, &row, c.key);
        work->deleted++;
    }
    mvcc_cursor_close(&c);
    if (!work->is_paused) end_delete(m, out);
}

enum mvcc_status mvcc_txn_run(struct mvcc *m, struct buf *out)
{
    struct mvcc_work *work = &m->work;
    size_t out_max = m->plan.writes ? SIZE_MAX : work->reply_at + MVCC_REPLY_BYTES_MAX;

    for (; work->step < m->plan.count && !m->failed; work->step++) {
        const struct mvcc_step *step = &m->plan.steps[work->step];
        switch (step->item.kind) {
        case MVCC_IF:
            buf_append_u8(out, MVCC_IF);
            buf_append_u64(out, m->state.revision);
            buf_append_u8(out, step->succeeded);
            buf_append_u32(out, step->count);
            break;
        case MVCC_RANGE:
            if (!mvcc_range_run(m, &step->item.range, NULL, out_max, out))
                return MVCC_REPLY_TOO_LARGE;
            break;
        case MVCC_PUT: run_put(m, &step->item.put, out); break;
        default: run_delete(m, &step->item.del, out);
        }
        if (work->is_paused) break;
    }
    return MVCC_OK;
}
