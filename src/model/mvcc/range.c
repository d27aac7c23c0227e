/* Reads of a span of keys as of a revision. A deleted key keeps its row until the sweep removes it,
 * so one scan of the keys table finds the keys of any readable revision. */
#include "base/crc.h"
#include "model/mvcc/mvcc_internal.h"

enum result_places {
    AT_COUNT = 9,
    AT_MATCHED = 17,
    AT_ROW_COUNT = 33,
    AT_ROW_BYTES = 37,
    AT_ROWS = 41
};

enum mvcc_status mvcc_check_revision(const struct mvcc *m, u64 revision)
{
    if (revision > m->state.revision) return MVCC_FUTURE_REVISION;
    return revision && revision < m->state.compacted ? MVCC_COMPACTED : MVCC_OK;
}

static bool is_within(u64 revision, i64 least, i64 most)
{
    return (!least || (i64)revision >= least) && (!most || (i64)revision <= most);
}

static bool passes_filters(const struct mvcc_range *range, const struct mvcc_row *row)
{
    return is_within(row->mod_revision, range->mod_min, range->mod_max) &&
           is_within(row->create_revision, range->create_min, range->create_max);
}

static bool version_under(struct mvcc *m, const struct mvcc_cursor *c, u64 revision,
                          struct mvcc_version *out)
{
    struct mvcc_key_row row;

    return mvcc_key_parse(m, c->value, &row) && mvcc_version_at(m, c->key, &row, revision, out);
}

void mvcc_range_result_begin(u64 revision, u64 read_revision, struct buf *out)
{
    buf_append_u8(out, MVCC_RANGE);
    buf_append_u64(out, revision);
    buf_append_u64(out, 0);
    buf_append_u64(out, 0);
    buf_append_u64(out, read_revision);
    buf_append_u64(out, 0);
}

void mvcc_range_result_end(struct buf *out, size_t at, u64 count, u64 matched, u32 rows)
{
    u8 *result = buf_bytes(out) + at;

    put_u64(result + AT_COUNT, count);
    put_u64(result + AT_MATCHED, matched);
    put_u32(result + AT_ROW_COUNT, rows);
    put_u32(result + AT_ROW_BYTES, (u32)(out->len - at - AT_ROWS));
}

bool mvcc_range_run(struct mvcc *m, const struct mvcc_range *range,
                    const struct mvcc_budget *budget, size_t out_max, struct buf *out)
{
    u64 revision = range->revision ? range->revision : m->state.revision;
    u64 visited = 0, count = 0, matched = 0;
    u32 rows = 0;
    size_t at = out->len;
    str resume = STR("");
    struct mvcc_cursor c;
    struct mvcc_version version;

    mvcc_range_result_begin(m->state.revision, revision, out);
    for (mvcc_cursor_open_span(&c, m, range->span); out->len <= out_max && mvcc_cursor_next(&c);) {
        if (budget &&
            (visited++ == budget->rows_max || out->len - at - AT_ROWS >= budget->bytes_max)) {
            resume = c.key;
            break;
        }
        if (!version_under(m, &c, revision, &version)) continue;
        count++;
        if (!passes_filters(range, &version.row)) continue;
        matched++;
        if ((range->flags & MVCC_COUNT_ONLY) || (range->limit && matched > range->limit)) {
            if (range->flags & MVCC_NO_COUNT) break;
            continue;
        }
        if (!(range->flags & MVCC_KEYS_ONLY) && !mvcc_version_load(m, &version)) continue;
        mvcc_row_encode(&version.row, out);
        rows++;
    }
    mvcc_range_result_end(out, at, count, matched, rows);
    mvcc_append_bytes(out, resume);
    mvcc_cursor_close(&c);
    return out->len <= out_max;
}

void mvcc_range_set_count(u8 *result, u64 count)
{
    put_u64(result + AT_COUNT, count);
    put_u64(result + AT_MATCHED, count);
}

enum mvcc_status mvcc_hash_run(struct mvcc *m, const struct mvcc_hash *hash, struct buf *out)
{
    enum mvcc_status status = mvcc_check_revision(m, hash->revision);
    u64 revision = hash->revision ? hash->revision : m->state.revision, bytes = 0;
    u32 sum = hash->hash, visited = 0;
    str resume = STR("");
    struct mvcc_cursor c;
    struct mvcc_version version;

    if (status) return status;
    for (mvcc_cursor_open(&c, m, MVCC_TABLE_KEYS, hash->resume, STR("")); mvcc_cursor_next(&c);) {
        if (visited++ == MVCC_PIECE_ROWS || bytes >= MVCC_PIECE_BYTES) {
            resume = c.key;
            break;
        }
        if (!version_under(m, &c, revision, &version) || !mvcc_version_load(m, &version)) continue;
        buf_clear(&m->scratch);
        mvcc_row_encode(&version.row, &m->scratch);
        sum = crc32c_more(sum, buf_bytes(&m->scratch), m->scratch.len);
        bytes += m->scratch.len;
    }
    buf_append_u64(out, m->state.compacted);
    buf_append_u64(out, revision);
    buf_append_u32(out, sum);
    mvcc_append_bytes(out, resume);
    mvcc_cursor_close(&c);
    return MVCC_OK;
}
