/* Reads in order: the front table merged over the kvs. The iterators live within one call. */
#include "storage/store/store_internal.h"

#include "base/hash.h"

/* A scan looks at this many dead rows (tombstones) per row wanted, and some, before it hands back a
 * cursor with fewer rows than asked for: no turn is long because much was deleted. */
enum { DEAD_PER_ROW = 16, DEAD_MIN = 1024 };

struct merge {
    struct store *store;
    str start;
    str end; /* encoded: rows from there on are behind the end */
    struct table_walk walk;
    struct kvs_walk below;
    bool is_complete; /* the front table is: nothing is below */
    str front, back;  /* encoded keys; empty: that side has ended */
    struct buf key;   /* of the row in front, if it has no such key */
    struct buf local; /* the encoded key of a row of STORE_LOCAL_TABLE at the back */
    u64 dead;         /* deleted rows passed */
};

static u64 position_of(str encoded) { return get_u64be(encoded.at + 5); }

static void merge_look(struct merge *m)
{
    const struct row *r = walk_row(&m->walk);
    str key = {0};
    if (r && !r->is_whole) {
        buf_clear(&m->key);
        row_key_append(&m->key, r);
        key = buf_str(&m->key);
    } else if (r) {
        key = row_key(r);
    }
    m->front = str_compare(key, m->end) < 0 ? key : (str){0};
    m->back = !m->is_complete && kvs_walk_valid(&m->below) ? kvs_walk_key(&m->below) : (str){0};
    if (LIKELY(!m->back.len) || !store_snapshot_local(m->back, &(u8){0}, &key)) return;
    buf_clear(&m->local);
    head_key_append(&m->local, STORE_LOCAL_TABLE, 0, key);
    m->back = buf_str(&m->local);
}

static bool front_is_next(const struct merge *m)
{
    if (!m->front.len) return false;
    return !m->back.len || str_compare(m->front, m->back) <= 0;
}

/* Step over what stands at the smaller key, on both sides if they are the same row. */
static void merge_step(struct merge *m)
{
    int order = !m->front.len ? 1 : !m->back.len ? -1 : str_compare(m->front, m->back);
    m->store->stats.rows_scanned++;
    meter_work(&m->store->meter, METER_ROW);
    if (order <= 0) walk_next(&m->walk);
    if (order >= 0) kvs_walk_next(&m->below);
    merge_look(m);
}

/* A row that has changed since the reader's moment is still in the front table, perhaps as a tombstone. */
static const struct row *front_row(const struct merge *m)
{
    const struct row *old = UNLIKELY(m->store->moments.reader) ? moments_old_row(m->store, m->front) : NULL;

    return old ? old : walk_row(&m->walk);
}

static bool front_is_hidden(const struct merge *m)
{
    const struct row *r = front_row(m);
    return r->kind == ROW_TOMBSTONE || (MUTANT(scan_skips_dirty_rows) && (r->flags & ROW_DIRTY));
}

static bool merge_at_end(const struct merge *m) { return !m->front.len && !m->back.len; }

static bool next_is_dead(const struct merge *m)
{
    if (front_is_next(m)) return front_is_hidden(m);
    return !merge_at_end(m) && kvs_walk_is_dead(&m->below);
}

/* On to the first live row at or after here, but past no more than dead_max deleted ones. */
static void merge_skip_dead(struct merge *m, u64 dead_max)
{
    while (m->dead < dead_max && next_is_dead(m)) {
        m->dead++;
        merge_step(m);
    }
}

/* Encoded rows of [start, end), all of this keyspace. Both are borrowed. */
static void merge_open(struct merge *m, struct store *s, struct keyspace *ks, str start, str end)
{
    *m = (struct merge){.store = s, .start = start, .end = end, .is_complete = ks->complete};
    meter_work(&s->meter, METER_ROW);
    s->open_scans += !MUTANT(tables_change_under_paused_scan);
    walk_seek(&m->walk, ks, start);
    if (!m->is_complete) store_walk_begin(s, &m->below, start, end);
    merge_look(m);
}

/* Positions from first to last. */
struct bounds {
    u8 start[HEAD_PREFIX_BYTES], end[HEAD_PREFIX_BYTES];
};
static void merge_open_positions(struct merge *m, struct bounds *b, struct store *s, u32 keyspace, u64 first,
                                 u64 last)
{
    head_key_put(b->start, keyspace, first);
    head_key_put(b->end, keyspace, last);
    for (size_t i = sizeof b->end; i-- && ++b->end[i] == 0;) {} /* the next; behind the last one comes the next keyspace's */
    merge_open(m, s, store_keyspace_ensure(s, keyspace), str_from(b->start, sizeof b->start), str_from(b->end, sizeof b->end));
}

static str merge_key(const struct merge *m) { return front_is_next(m) ? m->front : m->back; }

static err merge_close(struct merge *m)
{
    err in_gap = gaps_note_read(m->store, m->start, merge_at_end(m) ? m->end : merge_key(m));
    err e = m->is_complete ? OK : kvs_walk_end(&m->below);

    m->store->open_scans -= !MUTANT(tables_change_under_paused_scan);
    buf_done(&m->key);
    buf_done(&m->local);
    return e ? e : in_gap;
}

static str merge_value(const struct merge *m)
{
    return front_is_next(m) ? row_value(front_row(m)) : kvs_walk_value(&m->below);
}

static str user_key_of(str encoded)
{
    return str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES);
}

/* Takes STORE_EXACT out of the count. */
static u64 dead_allowed(u64 *count)
{
    bool is_exact = *count & STORE_EXACT;

    *count &= ~STORE_EXACT;
    return !is_exact && *count < UINT64_MAX / 32 ? *count * DEAD_PER_ROW + DEAD_MIN : UINT64_MAX;
}

err store_scan(struct store *s, u32 keyspace, u64 cursor, u64 count, store_visit_fn visit,
               void *context, u64 *next)
{
    return store_scan_to(s, keyspace, cursor, POSITION_MAX, count, visit, context, next);
}

err store_scan_to(struct store *s, u32 keyspace, u64 cursor, u64 last, u64 count,
                  store_visit_fn visit, void *context, u64 *next)
{
    *next = 0;
    if (store_is_dropped(s, keyspace) || cursor > last) return OK;
    assert(!s->options.by_key);
    struct merge m;
    struct bounds bounds;
    merge_open_positions(&m, &bounds, s, keyspace, cursor, last);
    u64 dead_max = dead_allowed(&count);
    u64 visited = 0;
    u64 position = cursor;
    bool enough = count == 0;
    for (;;) {
        merge_skip_dead(&m, dead_max);
        if (merge_at_end(&m)) break;
        u64 here = position_of(merge_key(&m));
        if (here != position && (enough || m.dead >= dead_max)) {
            *next = here;
            break;
        }
        position = here;
        if (next_is_dead(&m)) { /* the allowance ended within a position */
            merge_step(&m);
            continue;
        }
        if (!visit(context, user_key_of(merge_key(&m)), merge_value(&m))) enough = true;
        enough |= ++visited >= count;
        merge_step(&m);
    }
    return merge_close(&m);
}

err store_first(struct store *s, u32 keyspace, u64 from, u64 last, struct buf *key, bool *found)
{
    struct merge m;
    *found = false;
    if (store_is_dropped(s, keyspace) || from > last) return OK;
    assert(!s->options.by_key);
    struct bounds bounds;
    merge_open_positions(&m, &bounds, s, keyspace, from, last);
    merge_skip_dead(&m, UINT64_MAX);
    *found = !merge_at_end(&m);
    if (*found) buf_append_str(key, user_key_of(merge_key(&m)));
    return merge_close(&m);
}

err store_any(struct store *s, u32 keyspace, u64 from, struct buf *key, bool *found)
{
    *found = false;
    if (store_is_dropped(s, keyspace)) return OK;
    from &= POSITION_MAX;
    err e = store_first(s, keyspace, from, POSITION_MAX, key, found);
    if (e || *found || from == 0) return e;
    return store_first(s, keyspace, 0, POSITION_MAX, key, found);
}

err store_scan_keys(struct store *s, u32 keyspace, str from, str to, u64 count, store_visit_fn visit,
                    void *context, struct buf *next, bool *more)
{
    struct store_extents bounds = {0};
    struct merge m;
    u64 dead_max = dead_allowed(&count), visited = 0;
    bool enough = count == 0;

    assert(s->options.by_key);
    *more = false;
    if (store_is_dropped(s, keyspace) || (to.len && str_compare(from, to) >= 0)) return OK;
    store_extents_add_keys(&bounds, keyspace, from, to);
    merge_open(&m, s, store_keyspace_ensure(s, keyspace), bounds.at[0].range.lower, bounds.at[0].range.upper);
    for (;;) {
        merge_skip_dead(&m, dead_max);
        if (merge_at_end(&m)) break;
        if (enough || m.dead >= dead_max) {
            *more = true;
            buf_append_str(next, user_key_of(merge_key(&m)));
            break;
        }
        if (!visit(context, user_key_of(merge_key(&m)), merge_value(&m))) enough = true;
        enough |= ++visited >= count;
        merge_step(&m);
    }
    err e = merge_close(&m); /* reads the bounds */
    extents_done(&bounds);
    return e;
}

static bool add_row(void *context, str key, str value)
{
    u64 *sum = context;
    *sum += hash_mix(hash64(key.at, key.len), hash64(value.at, value.len));
    return true;
}

err store_digest_keys(struct store *s, u32 keyspace, u64 *out)
{
    struct buf next = {0};
    bool more;

    *out = 0;
    err e = store_scan_keys(s, keyspace, STR(""), STR(""), STORE_EXACT | UINT64_MAX >> 1, add_row, out, &next, &more);
    buf_done(&next);
    return e;
}

/* ---- pages ---- */

/* Lives that were dropped may be in memory and in the kvs still. */
struct gone {
    struct life_set lives; /* in order */
    u32 at;
};

static void gone_init(struct gone *g, const struct life_set *dropped)
{
    g->at = 0;
    life_set_order(dropped, &g->lives);
}

/* Keys come in order. */
static bool gone_has(struct gone *g, str key)
{
    while (g->at < g->lives.count && !key_begins(key, life_at(&g->lives, g->at)) &&
           str_compare(life_at(&g->lives, g->at), key) < 0)
        g->at++;
    return g->at < g->lives.count && key_begins(key, life_at(&g->lives, g->at));
}

/* Those of one range. False: fn has seen enough, or there was an error. */
static bool visit_pages(struct store *s, struct keyspace *ks, struct kvs_range range, struct gone gone[3], store_page_fn fn,
                        void *context, err *error)
{
    struct merge m;
    bool goes_on = true;

    merge_open(&m, s, ks, range.lower, range.upper);
    for (; goes_on && !merge_at_end(&m); merge_step(&m)) {
        str key = merge_key(&m);
        bool is_gone = gone_has(&gone[0], key) || gone_has(&gone[1], key) || gone_has(&gone[2], key);
        if (!is_gone && !next_is_dead(&m)) goes_on = fn(context, key, merge_value(&m));
    }
    *error = merge_close(&m);
    return goes_on && !*error;
}

err store_scan_pages(struct store *s, u32 keyspace, store_page_fn fn, void *context)
{
    static const struct life_set none;
    struct store_extents own = {0};
    struct gone gone[3];
    err e = OK;

    if (store_is_dropped(s, keyspace) || store_has_no_pages(s, keyspace)) return OK;
    gone_init(&gone[0], &s->lives);
    gone_init(&gone[1], s->running ? &s->running->lives : &none);
    gone_init(&gone[2], &s->unswept);
    extents_of_keyspace(s, keyspace, &own); /* other stores may have the rest of it */
    extents_to_pages(&own);
    struct keyspace *ks = store_pages_ensure(s, keyspace);
    for (u32 i = 0; i < own.count; i++)
        if (!visit_pages(s, ks, own.at[i].range, gone, fn, context, &e)) break;
    extents_done(&own);
    for (u32 i = 0; i < ARRAY_LEN(gone); i++) mem_free(gone[i].lives.all);
    return e;
}

/* ---- partition-local rows ---- */

err store_local_get(struct store *s, u8 kind, str sub, struct buf *out, bool *found)
{
    struct buf key = {0};
    if (s->broken) return s->broken;
    store_local_key(s->options.part, kind, sub, &key);
    *found = false;
    err e = s->kvs->ops->get(s->kvs, buf_str(&key), out, found);
    buf_done(&key);
    return e;
}

err store_local_each(struct store *s, u8 kind, store_local_fn fn, void *context)
{
    struct buf prefix = {0}, end = {0};
    struct kvs_walk w;

    assert(kind < UINT8_MAX);
    store_local_key(s->options.part, kind, (str){0}, &prefix);
    store_local_key(s->options.part, (u8)(kind + 1), (str){0}, &end);
    for (kvs_walk_begin(&w, s->kvs, NULL, buf_str(&prefix), buf_str(&end)); kvs_walk_valid(&w); kvs_walk_next(&w)) {
        str key = kvs_walk_key(&w);
        if (!kvs_walk_is_dead(&w)) fn(context, str_from(key.at + prefix.len, key.len - prefix.len), kvs_walk_value(&w));
    }
    err in_gap = gaps_note_read(s, buf_str(&prefix), buf_str(&end)), e = kvs_walk_end(&w);
    buf_done(&prefix);
    buf_done(&end);
    return e ? e : in_gap;
}
