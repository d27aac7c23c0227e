/* See derived.h. */
#include "storage/store/derived_batch.h"
#include "storage/store/store_internal.h"

enum { KEY_PREFIX_BYTES = LOCAL_PREFIX_BYTES + 1, DEAD_ROWS_MAX = 4096 };

void store_set_derived(struct store *s, struct derived_owner *o) { s->derived = o; }

struct derived_owner *store_derived(const struct store *s) { return s->derived; }

static void add_range(struct store_extents *x, u64 part, str prefix)
{
    struct buf lower = {0}, upper = {0};

    store_local_key(part, STORE_LOCAL_DERIVED, prefix, &lower);
    buf_append_str(&upper, buf_str(&lower));
    while (++buf_bytes(&upper)[upper.len - 1] == 0) buf_truncate(&upper, upper.len - 1);
    extents_add(x, buf_str(&lower), buf_str(&upper), true);
    buf_done(&lower);
    buf_done(&upper);
}

void extents_subtract_derived(struct store_extents *x, u64 part)
{
    struct store_extents derived = {0};

    add_range(&derived, part, STR(""));
    extents_subtract(x, derived.at[0].range);
    extents_done(&derived);
}

/* ---- Writing ---- */

static void add_row(struct derived_batch *b, enum row_kind kind, str key, str value)
{
    size_t bytes = size_max(sizeof(struct row), row_bytes(false, key.len, value.len));
    struct row *r = mem_arena_alloc(&b->bytes, bytes);

    row_init(r, kind, key, value);
    r->index = b->count;
    b->rows = mem_grow((void *)b->rows, b->count, &b->cap, sizeof *b->rows);
    b->rows[b->count++] = r;
}

void derived_put(struct derived_batch *b, str key, str value) { add_row(b, ROW_VALUE, key, value); }

void derived_delete(struct derived_batch *b, str key) { add_row(b, ROW_TOMBSTONE, key, STR("")); }

void derived_drop(struct derived_batch *b, str prefix) { add_range(&b->dropped, b->part, prefix); }

void derived_put_for_child(struct derived_batch *b, str value)
{
    buf_append_str(&b->for_child, value);
}

static struct kvs_row whole_row(struct kvs_form *form, const struct kvs_row *row, struct buf *bytes)
{
    const struct row *r = (const struct row *)(const void *)row->key.at;

    store_local_key(CONTAINER_OF(form, struct derived_batch, form)->part, STORE_LOCAL_DERIVED,
                    row_user_key(r), bytes);
    return (struct kvs_row){
        .key = buf_str(bytes), .value = row_value(r), .is_delete = r->kind == ROW_TOMBSTONE};
}

struct derived_batch *derived_batch_new(struct store *s)
{
    struct derived_batch *b = mem_zalloc(sizeof *b);

    b->part = s->options.part;
    b->form.whole = whole_row;
    if (s->derived && s->derived->freeze(s->derived, b)) b->writer = s->derived;
    return b;
}

void derived_batch_free_rows(struct derived_batch *b)
{
    mem_arena_done(&b->bytes);
    mem_free((void *)b->rows);
    b->rows = NULL;
    b->count = b->cap = 0;
}

void derived_batch_free(struct derived_batch *b)
{
    derived_batch_free_rows(b);
    extents_done(&b->dropped);
    buf_done(&b->for_child);
    mem_free(b);
}

/* ---- Reading ---- */

struct derived_source derived_source_of(struct store *s)
{
    return (struct derived_source){s->kvs, s->options.part, NULL, &s->meter};
}

struct derived_source derived_pin(struct store *s, u64 part)
{
    return (struct derived_source){s->kvs, part, s->kvs->ops->snapshot_new(s->kvs), &s->meter};
}

void derived_unpin(struct derived_source *source)
{
    source->kvs->ops->snapshot_free(source->kvs, source->snapshot);
    source->snapshot = NULL;
}

err derived_get(const struct derived_source *source, str key, struct buf *value, bool *found)
{
    struct kvs *k = source->kvs;
    struct buf encoded = {0};

    buf_clear(value);
    store_local_key(source->part, STORE_LOCAL_DERIVED, key, &encoded);
    err e = kvs_get(k, source->meter, source->snapshot, buf_str(&encoded), value, found);
    buf_done(&encoded);
    return e;
}

static str key_at(const struct kvs_walk *w)
{
    str encoded = kvs_walk_key(w);

    return str_from(encoded.at + KEY_PREFIX_BYTES, encoded.len - KEY_PREFIX_BYTES);
}

err derived_scan(const struct derived_source *source, struct buf *from, str to,
                 store_visit_fn visit, void *context)
{
    struct buf lower = {0}, upper = {0};
    struct kvs_walk w;
    u32 dead = 0;

    store_local_key(source->part, STORE_LOCAL_DERIVED, buf_str(from), &lower);
    store_local_key(source->part, STORE_LOCAL_DERIVED, to, &upper);
    kvs_walk_begin_metered(&w, source->kvs, source->meter, source->snapshot, buf_str(&lower),
                           buf_str(&upper));
    for (bool goes_on = true; goes_on && kvs_walk_valid(&w); kvs_walk_next(&w))
        goes_on = kvs_walk_is_dead(&w) ? ++dead < DEAD_ROWS_MAX
                                       : visit(context, key_at(&w), kvs_walk_value(&w));
    buf_clear(from);
    if (kvs_walk_valid(&w)) buf_append_str(from, key_at(&w));
    err e = kvs_walk_end(&w);
    buf_done(&lower);
    buf_done(&upper);
    return e;
}
