/* The front table: point reads and writes, and dropped keyspaces.
 *
 *   clean      equal to the kvs; may be evicted
 *   dirty      in the current generation: newer than the kvs, changed in place
 *   frozen     dirty, in the generation a checkpoint is writing, or wrote and store_tidy has not
 *              looked at yet: immutable
 *
 * A change of a frozen row makes a new row in the current generation; the old one stays, detached,
 * until store_tidy frees it.
 */
#include "storage/store/store_internal.h"

#include "base/arena.h"

bool row_is_frozen(const struct store *s, const struct row *r)
{
    if (MUTANT(checkpoint_sees_later_writes)) return false;
    return (r->flags & ROW_DIRTY) && r->generation != s->generation;
}

void store_make_dirty(struct store *s, struct row *r)
{
    assert(!(r->flags & ROW_DIRTY));
    r->flags = (u8)((r->flags & ~ROW_NEW) | ROW_DIRTY);
    r->generation = s->generation;
    generation_push(&s->current, r);
}

void store_row_free(struct store *s, struct row *r)
{
    s->memory -= row_memory(r);
    row_free(s->slabs, r);
}

static struct row *front_row_new(struct store *s, enum row_kind kind, const struct keyspace *ks,
                                 u64 position, str key, str head, str body)
{
    struct row *r = row_new(kind, ks, position, key, head, body);
    s->memory += row_memory(r);
    return r;
}

static void count_values(struct store *s, struct keyspace *ks, i64 change)
{
    ks->values += (u64)change;
    s->stats.rows_resident += (u64)change;
}

static void count_clean(struct store *s, struct keyspace *ks, i64 change)
{
    ks->clean += (u64)change;
    s->clean_rows += (u64)change;
}

static int is_value(const struct row *r) { return r->kind == ROW_VALUE; }

/* The row at this place becomes another row, dirty in the current generation. */
static void replace_row(struct store *s, struct keyspace *ks, struct place at, struct row *with)
{
    struct row *old = table_row(at);
    count_values(s, ks, is_value(with) - is_value(old));
    table_replace(ks, at, with);
    if (!(old->flags & ROW_DIRTY)) {
        count_clean(s, ks, -1);
        store_make_dirty(s, with);
        store_row_free(s, old);
    } else if (old->generation != s->generation) {
        store_make_dirty(s, with);
        old->flags |= ROW_DETACHED;
    } else {
        with->flags |= ROW_DIRTY | (old->flags & ROW_NEW);
        with->generation = s->generation;
        generation_replace(&s->current, old, with);
        store_row_free(s, old);
    }
}

static void note_written(struct store *s, struct keyspace *ks, struct row *r)
{
    count_values(s, ks, 1 - is_value(r));
    r->kind = ROW_VALUE;
    r->flags |= ROW_REFERENCED;
    if (!(r->flags & ROW_DIRTY)) {
        count_clean(s, ks, -1);
        store_make_dirty(s, r);
    }
}

/* Overwrite the value where it lies: the common case of a key written again and again. */
static bool put_in_place(struct store *s, struct keyspace *ks, struct row *r, str head, str body)
{
    if (row_is_frozen(s, r) || !row_write(r, head, body)) return false;
    note_written(s, ks, r);
    return true;
}

static bool has_row(struct store *s, const struct row *r)
{
    buf_clear(&s->key);
    row_key_append(&s->key, r);
    return store_has_key(s, buf_str(&s->key));
}

/* What comes and goes between two checkpoints leaves nothing: a tombstone is for what the kvs has. */
static bool forget_row(struct store *s, struct keyspace *ks, struct place at)
{
    if (!at.found) return ks->complete && ks->zone == ZONE_HEAD;
    if (s->moments.active && !MUTANT(scan_misses_deleted_key))
        return false; /* a scan of a moment must meet the key */
    struct row *r = table_row(at);
    if (!(r->flags & ROW_NEW) || !(r->flags & ROW_DIRTY) || row_is_frozen(s, r)) return false;
    count_values(s, ks, -is_value(r));
    generation_remove(&s->current, r);
    table_remove(ks, at);
    store_row_free(s, r);
    return true;
}

static void count_write(struct store *s, str head, str body)
{
    s->stats.rows_written++;
    s->stats.bytes_written += head.len + body.len;
}

static void write_row(struct store *s, enum row_kind kind, struct keyspace *ks, u64 position,
                      str key, str head, str body)
{
    meter_work(&s->meter, METER_ROW + (head.len + body.len) / 4);
    struct place at = table_locate(ks, position, key);
    count_write(s, head, body);
    if (UNLIKELY(s->moments.active)) moments_keep(s, ks, at, position, key);
    if (at.found && kind == ROW_VALUE && put_in_place(s, ks, table_row(at), head, body)) return;
    if (kind == ROW_TOMBSTONE && forget_row(s, ks, at)) return;
    /* The arguments may lie in the row that is replaced: it is freed after the copy. */
    struct row *r = front_row_new(s, kind, ks, position, key, head, body);
    assert(!s->is_cut || has_row(s, r)); /* else it is another store's row */
    r->flags |= ROW_REFERENCED;
    if (at.found) {
        replace_row(s, ks, at, r);
    } else {
        count_values(s, ks, is_value(r));
        store_make_dirty(s, r);
        if (ks->complete && ks->zone == ZONE_HEAD) r->flags |= ROW_NEW;
        table_insert(ks, at, position, r);
    }
}

void store_put(struct store *s, u32 keyspace, str key, str head, str body)
{
    write_row(s, ROW_VALUE, store_keyspace_ensure(s, keyspace),
              key_position(s->options.by_key, key), key, head, body);
}

void store_delete(struct store *s, u32 keyspace, str key)
{
    write_row(s, ROW_TOMBSTONE, store_keyspace_ensure(s, keyspace),
              key_position(s->options.by_key, key), key, (str){0}, (str){0});
}

/* The head of a stored value as it is in memory. It replaces the first *taken bytes. */
static str head_in_memory(const struct store *s, const struct keyspace *ks, str stored,
                          u8 head[STORE_HEAD_MAX], size_t *taken)
{
    *taken = 0;
    return str_from(
        head, s->heads && ks->zone == ZONE_HEAD ? s->heads->in_memory(stored, head, taken) : 0);
}

struct row *store_cache_row(struct store *s, struct keyspace *ks, struct place at, u64 position,
                            str key, str stored)
{
    u8 head[STORE_HEAD_MAX];
    size_t taken;
    str first = head_in_memory(s, ks, stored, head, &taken);
    struct row *r = front_row_new(s, ROW_VALUE, ks, position, key, first,
                                  str_from(stored.at + taken, stored.len - taken));

    if (s->value.cap > MIB) buf_done(&s->value);
    if (at.found) { /* a mutant's doing */
        replace_row(s, ks, at, r);
        return r;
    }
    table_insert(ks, at, position, r);
    count_clean(s, ks, 1);
    count_values(s, ks, 1);
    s->cached_since_tidy++;
    return r;
}

struct meter *store_meter(struct store *s) { return &s->meter; }

err store_ask_kvs(struct store *s, bool only_cached, bool *found)
{
    str key = stored_key(s->options.part, buf_str(&s->key), &s->stored_key);

    buf_clear(&s->value);
    buf_reserve(&s->value, 1);
    err e = only_cached ? s->kvs->ops->get_cached(s->kvs, key, &s->value, found)
                        : kvs_get(s->kvs, &s->meter, NULL, key, &s->value, found);
    s->stats.kvs_reads += e != ERR_WOULD_BLOCK;
    return e;
}

static bool is_well_above_budget(const struct store *s)
{
    const struct store_budget *b = s->options.budget;

    return b->bytes - s->budgeted + store_memory_bytes(s) > b->bytes_max + b->bytes_max / 16;
}

static str copy_to_overflow(struct store *s, const struct keyspace *ks, str stored)
{
    u8 head[STORE_HEAD_MAX];
    size_t taken;
    str first = head_in_memory(s, ks, stored, head, &taken);
    size_t len = first.len + stored.len - taken;
    u8 *copy = mem_arena_alloc(s->overflow, len + 1);

    mem_copy(copy, first.at, first.len);
    mem_copy(copy + first.len, stored.at + taken, stored.len - taken);
    return str_from(copy, len);
}

/* Ask the kvs; what it has becomes a clean row. Absence is not cached: the filters of the kvs
 * answer it fast enough, and nobody can fill the memory by asking for keys that do not exist. */
static err read_through(struct store *s, struct keyspace *ks, struct place at, u64 position,
                        str key, str *value, bool *found)
{
    buf_clear(&s->key);
    head_key_append(&s->key, ks->id, position, key);
    buf_bytes(&s->key)[0] = ks->zone;
    *found = false;
    if (ks->zone == ZONE_PAGE) s->fetches.warm_probes = 0;
    if (s->fetches.is_probing) {
        if (!fetches_probe(s, ks, at)) return ERR_WOULD_BLOCK;
        at = table_locate(ks, position, key);
        *found = at.found;
        if (at.found) *value = row_value(table_row(at));
        return OK;
    }
    if (fetches_take_absent(&s->fetches, buf_str(&s->key))) return OK;
    err e = store_ask_kvs(s, s->memory_only, found);
    if (UNLIKELY(s->gaps.ranges.count) && !e && !*found && ks->zone == ZONE_HEAD)
        return gaps_note_read(s, buf_str(&s->key), buf_str(&s->key));
    if (e || !*found) return e;
    if (UNLIKELY(s->overflow != NULL) && is_well_above_budget(s))
        *value = copy_to_overflow(s, ks, buf_str(&s->value));
    else
        *value = row_value(store_cache_row(s, ks, at, position, key, buf_str(&s->value)));
    return OK;
}

struct mem_arena *store_overflow_to(struct store *s, struct mem_arena *arena)
{
    struct mem_arena *previous = s->overflow;

    s->overflow = arena;
    return previous;
}

void store_memory_only(struct store *s, bool on) { s->memory_only = on; }

static inline err answer(struct store *s, struct row *r, str *value, bool *found)
{
    s->stats.hits++;
    r->flags |= ROW_REFERENCED;
    *found = r->kind == ROW_VALUE;
    if (*found) *value = row_value(r);
    return OK;
}

static inline err read_row(struct store *s, struct keyspace *ks, u64 position, str key, str *value,
                           bool *found)
{
    meter_work(&s->meter, METER_ROW);
    if (UNLIKELY(s->moments.reader) && moments_get(s, ks, position, key, value, found))
        return s->moments.failed;
    struct place at = table_locate(ks, position, key);
    struct row *r = at.found ? table_row(at) : NULL;
    if (r && r->kind == ROW_TOMBSTONE && MUTANT(get_ignores_tombstone)) {
        return read_through(s, ks, at, position, key, value, found);
    } else if (LIKELY(r)) {
        return answer(s, r, value, found);
    }
    s->stats.misses++;
    if (ks->complete) return OK;
    return read_through(s, ks, at, position, key, value, found);
}

err store_get(struct store *s, u32 keyspace, str key, str *value, bool *found)
{
    if (prefetch_is_pending(&s->prefetch)) prefetch_advance(s);
    struct keyspace *ks = store_keyspace(s, keyspace);
    *found = false;
    if (UNLIKELY(!ks)) {
        if (store_is_dropped(s, keyspace)) return OK;
        ks = store_keyspace_ensure(s, keyspace);
    }
    return read_row(s, ks, key_position(s->options.by_key, key), key, value, found);
}

/* ---- pages ---- */

/* A page as its table names it: position, and what follows it in the encoded key. */
struct page_name {
    u64 position;
    str key;
};

static void encode_life(struct store *s, u32 keyspace, const struct store_life *life)
{
    struct named_life *last = &s->named;

    buf_clear(&s->page);
    life_key_append(&s->page, s->options.by_key, keyspace, life);
    *last = (struct named_life){keyspace, life->n, life->ver, last->key};
    buf_clear(&last->key);
    buf_append_str(&last->key, life->key);
}

/* What the encoded keys of the life's pages begin with. It is kept from call to call. */
static inline str name_life(struct store *s, u32 keyspace, const struct store_life *life)
{
    const struct named_life *last = &s->named;

    if (UNLIKELY(!s->page.len || last->keyspace != keyspace || last->ver != life->ver ||
                 last->n != life->n || !str_equal(buf_str(&last->key), life->key)))
        encode_life(s, keyspace, life);
    return buf_str(&s->page);
}

/* Of a page of the life that was named last. The number lies behind the live bytes of s->page. */
static struct page_name name_page(struct store *s, u64 page)
{
    size_t life_len = s->page.len;

    assert(page < PAGES_MAX);
    page_number_append(&s->page, page);
    str encoded = buf_str(&s->page);
    buf_truncate(&s->page, life_len);
    return (struct page_name){get_u64be(encoded.at + 5), str_from(encoded.at + HEAD_PREFIX_BYTES,
                                                                  encoded.len - HEAD_PREFIX_BYTES)};
}

static void write_page(struct store *s, enum row_kind kind, struct keyspace *ks, u64 page, str head,
                       str body)
{
    struct page_name name = name_page(s, page);

    write_row(s, kind, ks, name.position, name.key, head, body);
}

err store_page_get(struct store *s, u32 keyspace, const struct store_life *life, u64 page,
                   str *value, bool *found)
{
    struct keyspace *ks = store_pages(s, keyspace);
    *found = false;
    if (UNLIKELY(!ks)) {
        if (store_is_dropped(s, keyspace)) return OK;
        ks = store_pages_ensure(s, keyspace);
    }
    str prefix = name_life(s, keyspace, life);
    struct row *r = s->moments.reader ? NULL : recent_find(ks, prefix, page);
    if (r) return answer(s, r, value, found);
    struct page_name name = name_page(s, page);
    return read_row(s, ks, name.position, name.key, value, found);
}

void store_page_put(struct store *s, u32 keyspace, const struct store_life *life, u64 page,
                    str head, str body)
{
    str prefix = name_life(s, keyspace, life);
    struct keyspace *ks = store_pages_ensure(s, keyspace);
    struct row *r = s->moments.active ? NULL : recent_find(ks, prefix, page);
    if (r && put_in_place(s, ks, r, head, body))
        count_write(s, head, body);
    else
        write_page(s, ROW_VALUE, ks, page, head, body);
}

void store_page_edit(struct store *s, u32 keyspace, const struct store_life *life, u64 page,
                     const struct edit *edit)
{
    str prefix = name_life(s, keyspace, life);
    struct keyspace *ks = store_pages_ensure(s, keyspace);
    struct row *r = s->moments.active ? NULL : recent_find(ks, prefix, page);

    if (r && !row_is_frozen(s, r) && row_edit(r, edit)) {
        note_written(s, ks, r);
        count_write(s, row_value(r), (str){0});
        return;
    }
    edit_copy(edit, &s->edited);
    write_page(s, ROW_VALUE, ks, page, buf_str(&s->edited), (str){0});
}

void store_page_delete(struct store *s, u32 keyspace, const struct store_life *life, u64 page)
{
    (void)name_life(s, keyspace, life);
    write_page(s, ROW_TOMBSTONE, store_pages_ensure(s, keyspace), page, (str){0}, (str){0});
}
