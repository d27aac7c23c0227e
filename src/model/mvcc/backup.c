/* Writes the records of backup.h. A backup reads them from a checkpoint of the store. An export
 * reads them like a range, at one revision, so any replica can serve it. */
#include "model/mvcc/backup.h"

#include "model/mvcc/mvcc_internal.h"

#define EXPORT_PIECE_BYTES (64 * KIB) /* the frontend hashes and encodes a piece at once */
#define EXPORT_HOLD_US     (30 * (u64)MICROS_SEC) /* after each piece but the last */

static void append_number_record(u8 type, str key, u64 number, struct buf *out)
{
    u8 value[8];

    put_u64(value, number);
    backup_row_encode(&(struct backup_row){.type = type, .key = key, .value = {value, 8}}, out);
}

static void append_key_record(const struct mvcc_row *row, struct buf *out)
{
    struct buf value = {0};

    buf_append_u64(&value, row->create_revision);
    buf_append_u64(&value, row->mod_revision);
    buf_append_u64(&value, row->version);
    buf_append_u64(&value, (u64)row->lease);
    buf_append_str(&value, row->value);
    backup_row_encode(
        &(struct backup_row){.type = MVCC_RECORD_KEY, .key = row->key, .value = buf_str(&value)},
        out);
    buf_done(&value);
}

/* ---- From a checkpoint ---- */

void mvcc_backup_begin(const struct mvcc *m, struct buf *state, u64 *rows)
{
    buf_append_u32(state, m->options.keyspace_first);
    buf_append_u64(state, m->state.revision);
    *rows = 1 + m->leases.count + m->state.keys;
}

/* A missing row leaves the key out. The partition then finds too few records, and the backup fails. */
static err back_up_key(const struct machine_backup *b, u32 first, str key, str value,
                       struct buf *out, bool *told)
{
    struct mvcc_key_row row;
    struct mvcc_change change = {0};
    struct mvcc_position_key room;
    struct buf stored = {0};

    if (mvcc_key_row_decode(value, &row)) return ERR_CORRUPT;
    if (!mvcc_key_is_live(&row)) return OK;
    struct mvcc_link link = mvcc_link_at(row.links, 0);
    bool is_inline = !(link.flags & MVCC_HAS_VALUE_ROW);
    str position = mvcc_position_key(link.at, &room);
    err e = store_snapshot_get(b->snapshot,
                               first + (is_inline ? MVCC_TABLE_CHANGES : MVCC_TABLE_VALUES),
                               position, &stored, told);
    change.row.value = buf_str(&stored);
    if (!e && *told && is_inline && mvcc_change_decode(position, buf_str(&stored), &change))
        e = ERR_CORRUPT;
    if (!e && *told)
        append_key_record(&(struct mvcc_row){.key = key,
                                             .value = change.row.value,
                                             .create_revision = row.create_revision,
                                             .mod_revision = link.at.revision,
                                             .version = row.version,
                                             .lease = row.lease},
                          out);
    buf_done(&stored);
    return e;
}

err mvcc_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                    struct buf *out, bool *told)
{
    struct reader state = reader_of(b->state);
    u32 first = reader_u32(&state);
    u64 revision = reader_u64(&state);

    *from = 0;
    *told = false;
    if (keyspace == first + MVCC_TABLE_KEYS) return back_up_key(b, first, key, value, out, told);
    if (keyspace != first + MVCC_TABLE_LEASES) return OK;
    if (str_equal(key, MVCC_ANCHOR_KEY))
        append_number_record(MVCC_RECORD_STATE, STR(""), revision, out);
    else if (value.len == MVCC_LEASE_ROW_BYTES)
        append_number_record(MVCC_RECORD_LEASE, key, get_u64(value.at), out);
    else
        return ERR_CORRUPT;
    *told = true;
    return OK;
}

/* ---- As a read ---- */

/* The first piece has all leases. They have no history, and a later read could miss one that a key
 * of this revision names. */
static u32 export_leases(struct mvcc *m, struct buf *out)
{
    append_number_record(MVCC_RECORD_STATE, STR(""), m->state.revision, out);
    for (u32 i = 0; i < m->leases.count; i++) {
        u8 id[MVCC_LEASE_KEY_BYTES];
        put_u64be(id, (u64)m->leases.heap[i]->id);
        append_number_record(MVCC_RECORD_LEASE, str_from(id, sizeof id), m->leases.heap[i]->ttl_s,
                             out);
    }
    return 1 + m->leases.count;
}

/* The hold of this revision, or else the hold that ends first. */
static struct mvcc_export_hold *find_hold(struct mvcc *m, u64 revision)
{
    struct mvcc_export_hold *first = m->export_holds;

    for (u32 i = 0; i < MVCC_EXPORT_HOLDS; i++) {
        struct mvcc_export_hold *hold = &m->export_holds[i];
        if (hold->revision == revision) return hold;
        if (hold->until_us < first->until_us) first = hold;
    }
    return first;
}

bool mvcc_export_is_running(const struct mvcc *m, u64 time_us)
{
    for (u32 i = 0; i < MVCC_EXPORT_HOLDS; i++)
        if (time_us < m->export_holds[i].until_us) return true;
    return false;
}

enum mvcc_status mvcc_export_run(struct mvcc *m, const struct mvcc_export *export, u64 time_us,
                                 struct buf *out)
{
    enum mvcc_status status = mvcc_check_revision(m, export->revision);
    u64 revision = export->revision ? export->revision : m->state.revision;
    size_t at = out->len;
    u32 visited = 0;
    str resume = STR("");
    struct mvcc_cursor c;
    struct mvcc_key_row row;
    struct mvcc_version version;

    struct mvcc_export_hold *hold = find_hold(m, revision);
    bool is_held = hold->revision == revision && m->state.sweep.revision <= revision;
    if (status && !(status == MVCC_COMPACTED && is_held)) return status;
    if (!is_held) *hold = (struct mvcc_export_hold){.revision = revision};
    if (!is_held || !export->revision) hold->exports++;
    hold->until_us = time_us + EXPORT_HOLD_US;

    buf_append_u64(out, revision);
    buf_append_u64(out, 0); /* the number of records, and their bytes */
    u32 count = export->revision ? 0 : export_leases(m, out);
    for (mvcc_cursor_open(&c, m, MVCC_TABLE_KEYS, export->resume, STR("")); mvcc_cursor_next(&c);) {
        if (visited++ == MVCC_PIECE_ROWS || out->len - at >= EXPORT_PIECE_BYTES) {
            resume = c.key;
            break;
        }
        if (!mvcc_key_parse(m, c.value, &row) ||
            !mvcc_version_at(m, c.key, &row, revision, &version) || !mvcc_version_load(m, &version))
            continue;
        append_key_record(&version.row, out);
        count++;
    }
    put_u32(buf_bytes(out) + at + 8, count);
    put_u32(buf_bytes(out) + at + 12, (u32)(out->len - at - 16));
    buf_append_str(out, resume);
    if (!resume.len && !--hold->exports) *hold = (struct mvcc_export_hold){0};
    mvcc_cursor_close(&c);
    return out->len - at <= MVCC_REPLY_BYTES_MAX ? MVCC_OK : MVCC_REPLY_TOO_LARGE;
}
