/* See stash.h. */
#include "storage/store/stash.h"

#include "storage/store/store_internal.h"

#define CHUNK_BYTES (64 * KIB)

enum { LOCAL_STATE = 0xf0, LOCAL_RECORD, LOCAL_CHUNK, LOCAL_STASH_END };

/* A neighbour's split can give the store a checkpoint, which outdates the stash. */
enum store_stash_state store_stash_state(const struct store *s)
{
    return s->stash == STASH_HOLDS_ROWS && s->durable.count ? STASH_NONE : s->stash;
}

/* A store with an unreadable state row counts as having no stash. */
void stash_load(struct store *s)
{
    struct buf row = {0};
    bool found = false;

    err e = store_local_get(s, LOCAL_STATE, STR(""), &row, &found);
    s->stash = !e && found && row.len == 1 ? buf_bytes(&row)[0] : STASH_NONE;
    buf_done(&row);
}

void store_stash_drop(struct store *s)
{
    struct buf from = {0}, to = {0};

    if (s->stash == STASH_NONE) return;
    store_local_key(s->options.part, LOCAL_STATE, STR(""), &from);
    store_local_key(s->options.part, LOCAL_STASH_END, STR(""), &to);
    extents_add(&s->dropped_ranges, buf_str(&from), buf_str(&to), false);
    s->stash = STASH_NONE;
    buf_done(&from);
    buf_done(&to);
}

err store_stash_each_record(struct store *s, store_local_fn fn, void *context)
{
    return store_local_each(s, LOCAL_RECORD, fn, context);
}

/* ---- Both directions are an install ---- */

struct stash_writer {
    struct store_install *install;
    struct buf key;
    u64 row_count;
    bool has_state;
    bool lacks_chunk, has_last_chunk;
    err error;
};

static void add_row(struct stash_writer *w, u8 kind, str sub, str value)
{
    if (w->error) return;
    struct store *s = w->install->store;
    buf_clear(&w->key);
    store_local_key(s->options.part, kind, sub, &w->key);
    w->error = s->kvs->ops->stage_add(w->install->stage, buf_str(&w->key), value);
}

static void add_numbered_row(struct stash_writer *w, u8 kind, str value)
{
    u8 number[8];

    put_u64be(number, w->row_count++);
    add_row(w, kind, str_from(number, sizeof number), value);
}

static void add_state(struct stash_writer *w, u8 state)
{
    add_row(w, LOCAL_STATE, STR(""), str_from(&state, 1));
    w->has_state = true;
}

static struct stash_writer *writer_new(struct store *s)
{
    struct stash_writer *w = mem_zalloc(sizeof *w);

    w->error = store_install_new(s, &w->install);
    return w;
}

static err writer_finish(struct stash_writer *w)
{
    struct store_install *install = w->install;
    err e = w->error;

    buf_done(&w->key);
    mem_free(w);
    if (e) {
        store_install_abort(install);
        return e;
    }
    install->job.run(&install->job);
    return store_install_done(install);
}

/* ---- Into the stash ---- */

struct stash_writer *store_stash_begin(struct store *s)
{
    struct stash_writer *w = writer_new(s);

    if (store_lost_state(s)) { /* half of a checkpoint record must not return */
        s->broken = OK;
        if (!s->durable.count) extents_whole_block(&s->options, &s->durable);
        w->error = local_rows_delete(s, LOCAL_EXTENTS, LOCAL_MARKER);
    }
    store_install_prepare(w->install); /* of no rows, so the stash claims no keys */
    if (!w->error) w->error = w->install->begun;
    add_state(w, STASH_HOLDS_ROWS);
    return w;
}

void store_stash_add_record(struct stash_writer *w, str record)
{
    add_numbered_row(w, LOCAL_RECORD, record);
}

err store_stash_commit(struct stash_writer *w)
{
    struct store_snapshot *snapshot = store_snapshot_new(w->install->store);
    struct buf cursor = {0}, chunk = {0};

    for (bool is_last = false; !is_last && !w->error; buf_clear(&chunk)) {
        w->error = store_snapshot_chunk(snapshot, &cursor, CHUNK_BYTES, &chunk, &is_last);
        if (chunk.len) add_numbered_row(w, LOCAL_CHUNK, buf_str(&chunk));
    }
    add_numbered_row(w, LOCAL_CHUNK, STR(""));
    store_snapshot_free(snapshot);
    buf_done(&cursor);
    buf_done(&chunk);
    return writer_finish(w);
}

/* ---- Out of the stash ---- */

static void copy_record(void *writer, str sub, str value)
{
    add_row(writer, LOCAL_RECORD, sub, value);
}

static void check_chunk(void *writer, str sub, str chunk)
{
    struct stash_writer *w = writer;
    u64 number = sub.len == sizeof number ? get_u64be(sub.at) : 0;

    w->lacks_chunk |= w->row_count && number != w->row_count;
    w->row_count = number + 1;
    w->has_last_chunk = !chunk.len;
}

static void add_gap_of_all_keys(struct stash_writer *w)
{
    struct buf row = {0};

    gap_append((struct kvs_range){STR(""), STR("\xff")}, &row);
    add_row(w, LOCAL_GAPS, STR(""), buf_str(&row));
    buf_done(&row);
}

/* The records sort after all other local rows, and before the users' rows. */
static void copy_records_once(struct stash_writer *w)
{
    if (!w->error && !w->install->stage) w->error = ERR_CORRUPT; /* the marker is missing */
    if (w->error || w->has_state) return;
    if (w->lacks_chunk) add_gap_of_all_keys(w);
    add_state(w, STASH_ROWS_RETURNED);
    err e = store_stash_each_record(w->install->store, copy_record, w);
    if (e) w->error = e;
}

static void return_chunk(void *writer, str sub, str chunk)
{
    struct stash_writer *w = writer;

    for (struct reader r = reader_of(chunk); reader_left(&r) && !w->error;) {
        size_t start = chunk.len - reader_left(&r);
        u32 key_bytes = reader_u32(&r), value_bytes = reader_u32(&r);
        str key = reader_str(&r, key_bytes);
        reader_str(&r, value_bytes);
        u8 kind = 0;
        if (!store_snapshot_local(key, &kind, &sub)) copy_records_once(w);
        if (r.bad || (!w->install->stage && kind > LOCAL_MARKER)) w->error = ERR_CORRUPT;
        if (kind >= LOCAL_STATE) continue; /* of an outdated stash */
        if (kind == LOCAL_GAPS && w->lacks_chunk) continue;
        str row = str_from(chunk.at + start, chunk.len - reader_left(&r) - start);
        if (!w->error) w->error = store_install_chunk(w->install, row);
    }
}

err store_unstash(struct store *s)
{
    struct stash_writer *w = writer_new(s);
    err e = store_local_each(s, LOCAL_CHUNK, check_chunk, w);

    w->lacks_chunk |= !w->has_last_chunk;
    if (!e) e = store_local_each(s, LOCAL_CHUNK, return_chunk, w);
    if (e) w->error = e;
    copy_records_once(w);
    if (!w->error && store_install_victims(w->install)->count) w->error = ERR_STALE;
    if (!w->error) store_install_prepare(w->install);
    return writer_finish(w);
}
