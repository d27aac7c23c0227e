/* Access to the five tables. Scans use STORE_EXACT, because the number of tombstones in memory
 * differs between replicas and no result may depend on it. */
#include "model/mvcc/mvcc_internal.h"

#define BATCH_ROWS_MIN 32
#define BATCH_ROWS_MAX 2048
#define BATCH_BYTES    (128 * KIB)

bool mvcc_table_get(struct mvcc *m, enum mvcc_table table, str key, str *value)
{
    bool found = false;

    if (m->failed) return false;
    m->failed = store_get(m->store, m->options.keyspace_first + table, key, value, &found);
    return found && !m->failed;
}

void mvcc_table_put(struct mvcc *m, enum mvcc_table table, str key, str head, str body)
{
    store_put(m->store, m->options.keyspace_first + table, key, head, body);
}

void mvcc_table_delete(struct mvcc *m, enum mvcc_table table, str key)
{
    store_delete(m->store, m->options.keyspace_first + table, key);
}

void mvcc_cursor_open(struct mvcc_cursor *c, struct mvcc *m, enum mvcc_table table, str from,
                      str to)
{
    *c = (struct mvcc_cursor){
        .m = m, .table = table, .to = to, .batch_rows = BATCH_ROWS_MIN, .has_more = true};
    buf_append_str(&c->from, from);
}

void mvcc_cursor_open_span(struct mvcc_cursor *c, struct mvcc *m, struct mvcc_span span)
{
    if (span.end.len) {
        str to = str_equal(span.end, STR("\0")) ? STR("") : span.end;
        mvcc_cursor_open(c, m, MVCC_TABLE_KEYS, span.key, to);
        return;
    }
    /* One key needs no scan and no copy: batch_rows 0 marks this case. */
    *c = (struct mvcc_cursor){.m = m, .table = MVCC_TABLE_KEYS, .key = span.key, .has_more = true};
}

void mvcc_cursor_expect(struct mvcc_cursor *c, u64 rows)
{
    assert(c->batch_rows && rows);
    c->batch_rows = (u32)u64_min(rows, BATCH_ROWS_MAX);
}

static bool copy_row(void *context, str key, str value)
{
    struct buf *batch = context;

    mvcc_append_bytes(batch, key);
    mvcc_append_bytes(batch, value);
    return batch->len < BATCH_BYTES;
}

static void read_batch(struct mvcc_cursor *c)
{
    struct mvcc *m = c->m;
    struct buf next = {0};

    buf_clear(&c->batch);
    m->failed = store_scan_keys(m->store, m->options.keyspace_first + c->table, buf_str(&c->from),
                                c->to, c->batch_rows | STORE_EXACT, copy_row, &c->batch, &next,
                                &c->has_more);
    buf_done(&c->from);
    c->from = next;
    c->rows = reader_of(buf_str(&c->batch));
    c->batch_rows = (u32)u64_min(c->batch_rows * 4ULL, BATCH_ROWS_MAX);
}

bool mvcc_cursor_next(struct mvcc_cursor *c)
{
    if (c->rows.at == c->rows.end) {
        if (!c->has_more || c->m->failed) return false;
        if (!c->batch_rows) {
            c->has_more = false;
            return mvcc_table_get(c->m, c->table, c->key, &c->value);
        }
        read_batch(c);
        if (!c->batch.len) return false;
    }
    c->key = mvcc_read_bytes(&c->rows);
    c->value = mvcc_read_bytes(&c->rows);
    return !c->m->failed;
}

void mvcc_cursor_close(struct mvcc_cursor *c)
{
    buf_done(&c->from);
    buf_done(&c->batch);
}
