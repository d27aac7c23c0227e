/* See row_table.h. */
#include "storage/store/store_internal.h"

#define BATCH_BYTES (256 * KIB)

static bool note(struct row_table *t, err e)
{
    if (!t->failed) t->failed = e;
    return !e;
}

bool row_table_get(struct row_table *t, str key, str *value)
{
    bool found;

    return note(t, store_get(t->store, t->keyspace, key, value, &found)) && found;
}

void row_table_put(struct row_table *t, str key, str value)
{
    store_put(t->store, t->keyspace, key, value, STR(""));
}

void row_table_delete(struct row_table *t, str key) { store_delete(t->store, t->keyspace, key); }

static struct buf end_of(struct row_range range)
{
    struct buf end = {0};

    buf_append(&end, range.from.at, range.prefix_len);
    while (end.len && ++buf_bytes(&end)[end.len - 1] == 0) buf_truncate(&end, end.len - 1);
    return end;
}

struct row_cursor row_cursor_open(struct row_table *t, struct row_range range)
{
    struct row_cursor c = {.table = t, .to = end_of(range), .rows = range.rows, .has_more = true};

    buf_append_str(&c.from, range.from);
    return c;
}

static bool copy_row(void *context, str key, str value)
{
    struct buf *batch = context;

    buf_append_u32(batch, (u32)key.len);
    buf_append_u32(batch, (u32)value.len);
    buf_append_str(batch, key);
    buf_append_str(batch, value);
    return batch->len < BATCH_BYTES;
}

static void read_batch(struct row_cursor *c)
{
    struct buf next = {0};

    buf_clear(&c->batch);
    c->taken = 0;
    note(c->table,
         store_scan_keys(c->table->store, c->table->keyspace, buf_str(&c->from), buf_str(&c->to),
                         c->rows | STORE_EXACT, copy_row, &c->batch, &next, &c->has_more));
    buf_done(&c->from);
    c->from = next;
}

bool row_cursor_next(struct row_cursor *c)
{
    if (c->taken == c->batch.len && c->has_more) read_batch(c);
    if (c->taken == c->batch.len || c->table->failed) return false;
    const u8 *row = buf_bytes(&c->batch) + c->taken;
    c->key = str_from(row + 8, get_u32(row));
    c->value = str_from(row + 8 + c->key.len, get_u32(row + 4));
    c->taken += 8 + c->key.len + c->value.len;
    return true;
}

void row_cursor_close(struct row_cursor *c)
{
    buf_done(&c->from);
    buf_done(&c->to);
    buf_done(&c->batch);
}

u64 row_table_fetch(const struct row_table *t, str key)
{
    return store_fetch(t->store, t->keyspace, key);
}

u64 row_table_fetch_range(const struct row_table *t, struct row_range range)
{
    const struct keyspace *ks = store_keyspace(t->store, t->keyspace);
    struct store_extents bounds = {0};

    if (!ks || ks->complete) return 0;
    struct buf end = end_of(range);
    store_extents_add_keys(&bounds, t->keyspace, range.from, buf_str(&end));
    /* A scan looks at one row more than it returns. */
    u64 ticket = fetches_read_range(t->store, bounds.at[0].range, range.rows + 1);
    extents_done(&bounds);
    buf_done(&end);
    return ticket;
}
