/* See request.h. */
#include "model/mvcc/request.h"

#include "model/mvcc/codec.h"

bool mvcc_span_contains(struct mvcc_span span, str key)
{
    if (!span.end.len) return str_equal(span.key, key);
    if (str_compare(key, span.key) < 0) return false;
    return str_equal(span.end, STR("\0")) || str_compare(key, span.end) < 0;
}

/* ---- Encoding ---- */

static void begin(enum mvcc_kind kind, struct buf *out)
{
    buf_append_u8(out, MVCC_FORMAT);
    buf_append_u8(out, (u8)kind);
}

static void append_span(struct mvcc_span span, struct buf *out)
{
    mvcc_append_bytes(out, span.key);
    mvcc_append_bytes(out, span.end);
}

static void append_budget(struct mvcc_budget budget, struct buf *out)
{
    buf_append_u32(out, budget.bytes_max);
    buf_append_u32(out, budget.rows_max);
}

static void append_range(const struct mvcc_range *range, struct buf *out)
{
    buf_append_u8(out, range->flags);
    append_span(range->span, out);
    buf_append_u64(out, range->revision);
    buf_append_u64(out, range->limit);
    buf_append_u64(out, (u64)range->mod_min);
    buf_append_u64(out, (u64)range->mod_max);
    buf_append_u64(out, (u64)range->create_min);
    buf_append_u64(out, (u64)range->create_max);
}

void mvcc_row_encode(const struct mvcc_row *row, struct buf *out)
{
    u8 *at = buf_reserve(out, MVCC_ROW_FIXED_BYTES + row->key.len + row->value.len);

    put_u64(at, row->create_revision);
    put_u64(at + 8, row->mod_revision);
    put_u64(at + 16, row->version);
    put_u64(at + 24, (u64)row->lease);
    put_u32(at + 32, (u32)row->key.len);
    put_u32(at + 36, (u32)row->value.len);
    buf_extend(out, MVCC_ROW_FIXED_BYTES);
    buf_append_str(out, row->key);
    buf_append_str(out, row->value);
}

void mvcc_encode_txn(const struct mvcc_guard *guard, struct buf *out)
{
    bool has_guard = guard && (guard->lock.len || guard->required.len);

    begin(MVCC_TXN, out);
    buf_append_u8(out, has_guard);
    if (!has_guard) return;
    mvcc_append_bytes(out, guard->lock);
    buf_append_u64(out, guard->token);
    mvcc_append_bytes(out, guard->required);
}

void mvcc_encode_mark(enum mvcc_item_kind mark, struct buf *out)
{
    assert(mark == MVCC_IF || mark == MVCC_THEN || mark == MVCC_ELSE || mark == MVCC_END);
    buf_append_u8(out, (u8)mark);
}

void mvcc_encode_compare(const struct mvcc_compare *compare, struct buf *out)
{
    buf_append_u8(out, MVCC_COMPARE);
    buf_append_u8(out, compare->target);
    buf_append_u8(out, compare->relation);
    append_span(compare->span, out);
    if (compare->target == MVCC_VALUE)
        mvcc_append_bytes(out, compare->value);
    else
        buf_append_u64(out, (u64)compare->number);
}

void mvcc_encode_range(const struct mvcc_range *range, struct buf *out)
{
    buf_append_u8(out, MVCC_RANGE);
    append_range(range, out);
}

void mvcc_encode_put(const struct mvcc_put *put, struct buf *out)
{
    buf_append_u8(out, MVCC_PUT);
    buf_append_u8(out, put->flags);
    buf_append_u64(out, (u64)put->lease);
    mvcc_append_bytes(out, put->key);
    mvcc_append_bytes(out, put->value);
}

void mvcc_encode_delete(const struct mvcc_delete *del, struct buf *out)
{
    buf_append_u8(out, MVCC_DELETE);
    buf_append_u8(out, del->flags);
    append_span(del->span, out);
}

void mvcc_encode_compact(u64 revision, struct buf *out)
{
    begin(MVCC_COMPACT, out);
    buf_append_u64(out, revision);
}

void mvcc_encode_lease_grant(i64 id, i64 ttl_s, struct buf *out)
{
    begin(MVCC_LEASE_GRANT, out);
    buf_append_u64(out, (u64)id);
    buf_append_u64(out, (u64)ttl_s);
}

void mvcc_encode_lease_revoke(i64 id, struct buf *out)
{
    begin(MVCC_LEASE_REVOKE, out);
    buf_append_u64(out, (u64)id);
}

void mvcc_encode_lease_renew(struct buf *out) { begin(MVCC_LEASE_RENEW, out); }

void mvcc_encode_defragment(struct buf *out) { begin(MVCC_DEFRAGMENT, out); }

void mvcc_encode_alarm(struct mvcc_alarm alarm, bool activate, struct buf *out)
{
    begin(MVCC_ALARM, out);
    buf_append_u8(out, activate);
    buf_append_u64(out, alarm.member);
    buf_append_u8(out, alarm.type);
}

void mvcc_encode_load(struct buf *out) { begin(MVCC_LOAD, out); }

void mvcc_encode_load_record(enum mvcc_load_kind kind, const struct mvcc_row *row, struct buf *out)
{
    buf_append_u8(out, (u8)kind);
    mvcc_row_encode(row, out);
}

void mvcc_encode_range_piece(const struct mvcc_range *range, struct mvcc_budget budget,
                             struct buf *out)
{
    begin(MVCC_RANGE_PIECE, out);
    append_range(range, out);
    append_budget(budget, out);
}

void mvcc_encode_changes(const struct mvcc_changes *changes, struct buf *out)
{
    begin(MVCC_CHANGES, out);
    buf_append_u8(out, changes->flags);
    buf_append_u64(out, changes->from);
    buf_append_u64(out, changes->to);
    buf_append_u32(out, changes->sub);
    append_span(changes->span, out);
    append_budget(changes->budget, out);
}

void mvcc_encode_lease_ttl(i64 id, bool with_keys, struct buf *out)
{
    begin(MVCC_LEASE_TTL, out);
    buf_append_u64(out, (u64)id);
    buf_append_u8(out, with_keys);
}

void mvcc_encode_leases(struct buf *out) { begin(MVCC_LEASES, out); }

void mvcc_encode_status(struct buf *out) { begin(MVCC_STATUS, out); }

void mvcc_encode_hash(const struct mvcc_hash *hash, struct buf *out)
{
    begin(MVCC_HASH, out);
    buf_append_u64(out, hash->revision);
    buf_append_u32(out, hash->hash);
    mvcc_append_bytes(out, hash->resume);
}

void mvcc_encode_export(const struct mvcc_export *export, struct buf *out)
{
    begin(MVCC_EXPORT, out);
    buf_append_u64(out, export->revision);
    mvcc_append_bytes(out, export->resume);
}

/* ---- Decoding ---- */

static struct mvcc_span read_span(struct reader *r)
{
    struct mvcc_span span;

    span.key = mvcc_read_bytes(r);
    span.end = mvcc_read_bytes(r);
    return span;
}

static u32 read_limit(struct reader *r, u32 most)
{
    u32 limit = reader_u32(r);

    return limit && limit < most ? limit : most;
}

static void read_budget(struct reader *r, struct mvcc_budget *out)
{
    out->bytes_max = read_limit(r, MVCC_PIECE_BYTES);
    out->rows_max = read_limit(r, MVCC_PIECE_ROWS);
}

static void read_range(struct reader *r, u8 last_flag, struct mvcc_range *out)
{
    out->flags = mvcc_read_below(r, (u8)(last_flag << 1));
    out->span = read_span(r);
    out->revision = reader_u64(r);
    out->limit = reader_u64(r);
    out->mod_min = (i64)reader_u64(r);
    out->mod_max = (i64)reader_u64(r);
    out->create_min = (i64)reader_u64(r);
    out->create_max = (i64)reader_u64(r);
}

static void read_compare(struct reader *r, struct mvcc_compare *out)
{
    out->target = mvcc_read_below(r, MVCC_TARGETS);
    out->relation = mvcc_read_below(r, MVCC_RELATIONS);
    out->span = read_span(r);
    out->value = out->target == MVCC_VALUE ? mvcc_read_bytes(r) : STR("");
    out->number = out->target == MVCC_VALUE ? 0 : (i64)reader_u64(r);
}

bool mvcc_row_next(struct reader *rows, struct mvcc_row *out)
{
    const u8 *at = mvcc_has_more(rows) ? reader_take(rows, MVCC_ROW_FIXED_BYTES) : NULL;

    if (!at) return false;
    out->create_revision = get_u64(at);
    out->mod_revision = get_u64(at + 8);
    out->version = get_u64(at + 16);
    out->lease = (i64)get_u64(at + 24);
    out->key = reader_str(rows, get_u32(at + 32));
    out->value = reader_str(rows, get_u32(at + 36));
    return !rows->bad;
}

bool mvcc_item_next(struct reader *items, struct mvcc_item *out)
{
    if (!mvcc_has_more(items)) return false;
    out->kind = reader_u8(items);
    switch (out->kind) {
    case MVCC_IF:
    case MVCC_THEN:
    case MVCC_ELSE:
    case MVCC_END: break;
    case MVCC_COMPARE: read_compare(items, &out->compare); break;
    case MVCC_RANGE: read_range(items, MVCC_NO_COUNT, &out->range); break;
    case MVCC_PUT:
        out->put.flags = mvcc_read_below(items, MVCC_KEEP_LEASE << 1);
        out->put.lease = (i64)reader_u64(items);
        out->put.key = mvcc_read_bytes(items);
        out->put.value = mvcc_read_bytes(items);
        if (!out->put.key.len) items->bad = true;
        break;
    case MVCC_DELETE:
        out->del.flags = mvcc_read_below(items, MVCC_PREVIOUS << 1);
        out->del.span = read_span(items);
        break;
    default: items->bad = true;
    }
    return !items->bad;
}

static bool is_revision(u64 revision) { return revision >= 1 && revision < MVCC_REVISION_MAX; }

bool mvcc_load_is_valid(u8 kind, const struct mvcc_row *row)
{
    switch (kind) {
    case MVCC_LOAD_KEY:
        return row->key.len && is_revision(row->mod_revision) && row->create_revision &&
               row->create_revision <= row->mod_revision && is_revision(row->version);
    case MVCC_LOAD_DELETE: return row->key.len && is_revision(row->mod_revision);
    case MVCC_LOAD_LEASE: return row->lease && row->version && row->version <= MVCC_TTL_S_MAX;
    case MVCC_LOAD_LEASE_DROP: return row->lease != 0;
    case MVCC_LOAD_REVISION:
    case MVCC_LOAD_FINISH: return row->mod_revision < MVCC_REVISION_MAX;
    default: return false;
    }
}

bool mvcc_load_next(struct reader *records, u8 *kind, struct mvcc_row *out)
{
    if (!mvcc_has_more(records)) return false;
    *kind = reader_u8(records);
    if (!mvcc_row_next(records, out) || !mvcc_load_is_valid(*kind, out)) records->bad = true;
    return !records->bad;
}

/* Checks the grammar of request.h. `section` has the latest mark of each open transaction. */
static bool items_are_valid(str items, bool *is_write)
{
    struct reader r = reader_of(items);
    struct mvcc_item item;
    u8 section[MVCC_DEPTH_MAX + 1];
    u32 depth = 0;

    section[0] = MVCC_THEN;
    do {
        if (!mvcc_item_next(&r, &item)) return false;
        switch (item.kind) {
        case MVCC_COMPARE:
            if (section[depth] != MVCC_IF) return false;
            break;
        case MVCC_THEN:
        case MVCC_ELSE:
            if (!depth || section[depth] != (item.kind == MVCC_THEN ? MVCC_IF : MVCC_THEN))
                return false;
            section[depth] = item.kind;
            break;
        case MVCC_END:
            if (section[depth] != MVCC_ELSE) return false;
            depth--;
            break;
        case MVCC_IF:
            if (section[depth] == MVCC_IF || depth == MVCC_DEPTH_MAX) return false;
            section[++depth] = MVCC_IF;
            break;
        default:
            if (section[depth] == MVCC_IF) return false;
            *is_write |= item.kind != MVCC_RANGE;
        }
    } while (depth);
    return !reader_left(&r);
}

static void read_txn(struct reader *r, struct mvcc_request *out)
{
    out->txn.guard = (struct mvcc_guard){0};
    if (mvcc_read_below(r, 2)) {
        out->txn.guard.lock = mvcc_read_bytes(r);
        out->txn.guard.token = reader_u64(r);
        out->txn.guard.required = mvcc_read_bytes(r);
    }
    out->txn.items = mvcc_read_rest(r);
    out->is_write = false;
    if (!items_are_valid(out->txn.items, &out->is_write)) r->bad = true;
}

static void read_load(struct reader *r, struct mvcc_request *out)
{
    struct mvcc_row row;
    u8 kind;

    out->records = str_from(r->at, reader_left(r));
    while (mvcc_load_next(r, &kind, &row)) continue;
}

static void read_changes(struct reader *r, struct mvcc_changes *out)
{
    out->flags = mvcc_read_below(r, MVCC_UNSWEPT << 1);
    out->from = reader_u64(r);
    out->to = reader_u64(r);
    out->sub = reader_u32(r);
    out->span = read_span(r);
    read_budget(r, &out->budget);
}

err mvcc_request_decode(str body, struct mvcc_request *out)
{
    struct reader r = reader_of(body);
    u8 format = reader_u8(&r);

    out->kind = reader_u8(&r);
    out->is_write = out->kind < MVCC_RANGE_PIECE;
    if (r.bad) return ERR_MALFORMED;
    if (format != MVCC_FORMAT) return ERR_UNSUPPORTED;
    switch (out->kind) {
    case MVCC_TXN: read_txn(&r, out); break;
    case MVCC_COMPACT: out->compact_revision = reader_u64(&r); break;
    case MVCC_LEASE_GRANT:
    case MVCC_LEASE_REVOKE:
    case MVCC_LEASE_TTL:
        out->lease.id = (i64)reader_u64(&r);
        out->lease.ttl_s = out->kind == MVCC_LEASE_GRANT ? (i64)reader_u64(&r) : 0;
        out->lease.with_keys = out->kind == MVCC_LEASE_TTL && mvcc_read_below(&r, 2);
        break;
    case MVCC_LEASE_RENEW: out->renewed = reader_str(&r, reader_left(&r) / 8 * 8); break;
    case MVCC_ALARM:
        out->alarm.activate = mvcc_read_below(&r, 2);
        out->alarm.alarm.member = reader_u64(&r);
        out->alarm.alarm.type = mvcc_read_below(&r, MVCC_ALARM_CORRUPT + 1);
        if (!out->alarm.alarm.type) r.bad = true;
        break;
    case MVCC_LOAD: read_load(&r, out); break;
    case MVCC_RANGE_PIECE:
        read_range(&r, MVCC_HOLDS_REVISION, &out->piece.range);
        read_budget(&r, &out->piece.budget);
        break;
    case MVCC_CHANGES: read_changes(&r, &out->changes); break;
    case MVCC_HASH:
        out->hash.revision = reader_u64(&r);
        out->hash.hash = reader_u32(&r);
        out->hash.resume = mvcc_read_bytes(&r);
        break;
    case MVCC_EXPORT:
        out->export.revision = reader_u64(&r);
        out->export.resume = mvcc_read_bytes(&r);
        break;
    case MVCC_DEFRAGMENT:
    case MVCC_LEASES:
    case MVCC_STATUS: break;
    default: return ERR_UNSUPPORTED;
    }
    return reader_end(&r);
}
