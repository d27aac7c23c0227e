/* Names the rows that a request will read, so that workers bring cold ones into memory first
 * (store_fetch). A key row says where its value lies and how long it is, so the scans here read
 * no value. This has no effect on any result. */
#include "model/mvcc/mvcc_internal.h"

#define ROWS_MAX 512 /* of one request */

struct fetch {
    struct mvcc *m;
    u64 ticket, bytes;
    u32 rows;
    u32 reply_bytes_max; /* rows beyond the reply would only evict those that it needs */
};

/* `bytes` counts stored rows, which are longer than the rows of a reply. */
static bool has_room(const struct fetch *f)
{
    return f->rows < ROWS_MAX && f->bytes < 2 * (u64)f->reply_bytes_max;
}

static u64 fetch_row(struct fetch *f, enum mvcc_table table, str key)
{
    u64 ticket = store_fetch(f->m->store, f->m->options.keyspace_first + table, key);

    f->ticket = u64_max(f->ticket, ticket);
    return ticket;
}

static void fetch_position(struct fetch *f, enum mvcc_table table, struct mvcc_position at)
{
    struct mvcc_position_key room;

    fetch_row(f, table, mvcc_position_key(at, &room));
}

static void fetch_values(struct fetch *f, struct mvcc_span span, u64 limit)
{
    struct mvcc_cursor c;
    struct mvcc_key_row row;

    if (!span.end.len && fetch_row(f, MVCC_TABLE_KEYS, span.key)) return;
    mvcc_cursor_open_span(&c, f->m, span);
    for (u64 found = 0; (!limit || found < limit) && has_room(f) && mvcc_cursor_next(&c);
         f->rows++) {
        if (mvcc_key_row_decode(c.value, &row) || !mvcc_key_is_live(&row)) continue;
        struct mvcc_link link = mvcc_link_at(row.links, 0);
        fetch_position(f, link.flags & MVCC_HAS_VALUE_ROW ? MVCC_TABLE_VALUES : MVCC_TABLE_CHANGES,
                       link.at);
        f->bytes += row.change_bytes;
        found++;
    }
    mvcc_cursor_close(&c);
}

static void fetch_span(struct fetch *f, struct mvcc_span span, bool with_values, u64 limit)
{
    if (with_values)
        fetch_values(f, span, limit);
    else if (!span.end.len)
        fetch_row(f, MVCC_TABLE_KEYS, span.key);
}

static void fetch_range(struct fetch *f, const struct mvcc_range *range)
{
    fetch_span(f, range->span, !(range->flags & (MVCC_KEYS_ONLY | MVCC_COUNT_ONLY)), range->limit);
}

/* The ELSE branch of a compare-and-set seldom runs, so only its key rows are fetched. */
static void fetch_txn(struct fetch *f, const struct mvcc_request *request)
{
    struct reader items = reader_of(request->txn.items);
    struct mvcc_item item;
    bool is_likely = true;

    while (has_room(f) && mvcc_item_next(&items, &item)) {
        if (item.kind == MVCC_ELSE && request->is_write) is_likely = false;
        if (item.kind == MVCC_COMPARE)
            fetch_span(f, item.compare.span, item.compare.target == MVCC_VALUE, 0);
        if (item.kind == MVCC_RANGE && is_likely) fetch_range(f, &item.range);
        if (item.kind == MVCC_RANGE && !is_likely) fetch_span(f, item.range.span, false, 0);
        if (item.kind == MVCC_PUT)
            fetch_span(f, (struct mvcc_span){.key = item.put.key},
                       item.put.flags & (MVCC_PREVIOUS | MVCC_KEEP_VALUE), 0);
        if (item.kind == MVCC_DELETE)
            fetch_span(f, item.del.span, item.del.flags & MVCC_PREVIOUS, 0);
    }
}

static void fetch_events(struct fetch *f, const struct mvcc_changes *changes)
{
    struct mvcc_position_key from;
    struct mvcc_cursor c;
    struct mvcc_change change;
    bool is_filtered = changes->span.key.len || changes->span.end.len;

    if (!changes->from || changes->from > f->m->state.revision) return;
    if (changes->from < f->m->state.sweep.revision) return; /* it is compacted */
    mvcc_cursor_open(&c, f->m, MVCC_TABLE_CHANGES,
                     mvcc_position_key(mvcc_changes_start(f->m, changes), &from), STR(""));
    for (; has_room(f) && mvcc_cursor_next(&c) && !mvcc_change_decode(c.key, c.value, &change);
         f->rows++) {
        if (is_filtered && !mvcc_span_contains(changes->span, change.row.key)) continue;
        f->bytes += c.value.len;
        if (change.self.flags & MVCC_HAS_VALUE_ROW) {
            fetch_position(f, MVCC_TABLE_VALUES, change.self.at);
            /* The row does not tell the length of its value. */
            f->bytes += u64_max(change.previous_bytes, 16 * KIB);
        }
        if (!(changes->flags & MVCC_PREVIOUS) || !change.links.len) continue;
        struct mvcc_link link = mvcc_link_at(change.links, 0);
        if (link.flags & MVCC_IS_DELETE) continue;
        fetch_position(f, MVCC_TABLE_CHANGES, link.at);
        if (link.flags & MVCC_HAS_VALUE_ROW) fetch_position(f, MVCC_TABLE_VALUES, link.at);
        f->bytes += change.previous_bytes;
    }
    mvcc_cursor_close(&c);
}

u64 mvcc_fetch(struct mvcc *m, const struct mvcc_request *request)
{
    struct fetch f = {.m = m, .reply_bytes_max = MVCC_PIECE_BYTES};

    if (request->kind == MVCC_RANGE_PIECE) f.reply_bytes_max = request->piece.budget.bytes_max;
    if (request->kind == MVCC_CHANGES) f.reply_bytes_max = request->changes.budget.bytes_max;
    if (request->kind == MVCC_TXN) fetch_txn(&f, request);
    if (request->kind == MVCC_RANGE_PIECE) fetch_range(&f, &request->piece.range);
    if (request->kind == MVCC_CHANGES) fetch_events(&f, &request->changes);
    if (request->kind == MVCC_EXPORT)
        fetch_values(&f, (struct mvcc_span){request->export.resume, STR("\0")}, 0);
    if (request->kind == MVCC_HASH)
        fetch_values(&f, (struct mvcc_span){request->hash.resume, STR("\0")}, 0);
    m->failed = OK; /* the request itself will meet the failure */
    return f.ticket;
}
