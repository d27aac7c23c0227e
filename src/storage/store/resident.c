/* See resident.h. The load goes through the table in chunks, each read by a fetch job.
 *
 * A row of a chunk is current unless the memtable has its key, provided that no checkpoint was
 * under way between the chunk's start and its end. A chunk is therefore started only between
 * checkpoints, and fetch.c discards it if one has begun since. The table is complete when the load
 * reaches its end with no eviction from the table on the way. */
#include "storage/store/resident.h"

#include "storage/store/store_internal.h"

#define BUDGET_PART 3
#define CHUNK_BYTES (256 * KIB)
#define CHUNK_ROWS  2048 /* deleted ones included */

void store_keep_resident(struct store *s, u32 keyspace)
{
    assert(s->options.by_key);
    s->resident.is_set = true;
    s->resident.keyspace = keyspace;
}

static size_t share_of_budget(const struct store *s)
{
    return s->options.budget->bytes_max / BUDGET_PART;
}

bool resident_is_protected(const struct store *s, const struct keyspace *ks)
{
    const struct store_budget *b = s->options.budget;
    /* The tables of several stores may exceed the budget together. */
    bool is_last = ks->clean == s->clean_rows && b->bytes > b->bytes_max + b->bytes_max / 8;

    return ks->is_resident && ks->row_bytes <= share_of_budget(s) && !is_last && !s->evicts_all;
}

void resident_restart(struct store *s, bool was_evicted)
{
    struct resident_table *t = &s->resident;

    buf_clear(&t->next);
    t->is_interrupted = true;
    t->has_failed = was_evicted;
    t->failed_at = s->stats.checkpoints;
}

/* A table that is too large is not read again and again: it has to shrink first. */
static bool may_load(const struct store *s, const struct keyspace *ks)
{
    const struct resident_table *t = &s->resident;
    const struct store_budget *b = s->options.budget;

    if (t->has_failed)
        return s->stats.checkpoints > t->failed_at && ks->row_bytes < share_of_budget(s) / 4 * 3;
    return ks->row_bytes <= share_of_budget(s) || b->bytes < b->bytes_max / 8 * 7;
}

bool resident_begin_chunk(struct store *s, struct buf *from)
{
    struct resident_table *t = &s->resident;

    if (t->is_reading || s->installing || s->is_cut || store_checkpoint_running(s) ||
        store_is_dropped(s, t->keyspace))
        return false;
    const struct keyspace *ks = store_keyspace_ensure(s, t->keyspace);
    if (ks->complete || !may_load(s, ks)) return false;
    if (!t->next.len) keyspace_start_put(&t->next, ZONE_HEAD, t->keyspace);
    buf_append_str(from, buf_str(&t->next));
    t->is_reading = true;
    t->is_interrupted = t->has_failed = false;
    return true;
}

static void append_field(struct buf *out, str field)
{
    buf_append_u32(out, (u32)field.len);
    buf_append_str(out, field);
}

static str read_field(struct reader *r) { return reader_str(r, reader_u32(r)); }

err resident_read_chunk(struct kvs *kvs, struct buf *from, struct buf *rows)
{
    struct buf end = {0}, next = {0};
    struct kvs_walk w;

    keyspace_end_put(&end, ZONE_HEAD, get_u32be(buf_bytes(from) + 1));
    kvs_walk_begin(&w, kvs, NULL, buf_str(from), buf_str(&end));
    for (u32 i = 0; i < CHUNK_ROWS && rows->len < CHUNK_BYTES && kvs_walk_valid(&w); i++) {
        if (!kvs_walk_is_dead(&w)) {
            append_field(rows, kvs_walk_key(&w));
            append_field(rows, kvs_walk_value(&w));
        }
        kvs_walk_next(&w);
    }
    if (kvs_walk_valid(&w)) buf_append_str(&next, kvs_walk_key(&w));
    err e = kvs_walk_end(&w);
    buf_done(&end);
    buf_done(from);
    *from = next;
    return e;
}

static void insert_rows(struct store *s, struct keyspace *ks, str rows)
{
    for (struct reader r = reader_of(rows); reader_left(&r);) {
        str encoded = read_field(&r), value = read_field(&r);
        str key = str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES);
        u64 position = get_u64be(encoded.at + 5);
        struct place at = table_locate(ks, position, key);
        if (!at.found) store_cache_row(s, ks, at, position, key, value);
    }
}

void resident_end_chunk(struct store *s, err e, bool is_current, str rows, str next)
{
    struct resident_table *t = &s->resident;
    struct keyspace *ks = store_keyspace(s, t->keyspace);

    t->is_reading = false;
    if (e) resident_restart(s, true); /* a request that needs these rows reports the error */
    if (!ks || !is_current || t->is_interrupted || s->installing) return;
    insert_rows(s, ks, rows);
    buf_clear(&t->next);
    buf_append_str(&t->next, next);
    ks->complete = !next.len;
}
