/* See indexes.h. An index takes each changed key as it is in the store now. So it needs to know
 * nothing of commands, and a change that was rolled back does no harm. */
#include "model/search/indexes.h"

#include "base/mutant.h"
#include "model/kv/changed.h"
#include "model/kv/hash.h"

#define SLICE_WORK    (512 * KIB) /* in bytes scanned */
#define DOCUMENT_WORK MIB         /* a document that takes more is read by each query */
#define KEY_COST      256
#define BUILD_ROWS    64
#define REPORT_BYTES  (16 * KIB) /* the budget hears of changes of this size */

/* ---- States and memory ---- */

static void report(struct search_indexes *x, struct local_index *l, u64 bytes)
{
    atomic_fetch_add(&x->budget->bytes, bytes - l->reported); /* modulo 2^64 */
    l->reported = bytes;
}

static void count_state(struct search_indexes *x, enum local_state state, u64 by)
{
    if (state == INDEX_BUILDING) atomic_fetch_add(&x->budget->building, by);
    if (state == INDEX_OVER_LIMIT) atomic_fetch_add(&x->budget->over_limit, by);
}

static void set_state(struct search_indexes *x, struct local_index *l, enum local_state state)
{
    count_state(x, l->state, UINT64_MAX);
    count_state(x, state, 1);
    l->state = state;
}

static void empty(struct search_indexes *x, struct local_index *l, enum local_state state)
{
    search_index_free(l->index);
    search_cache_clear(&l->cache);
    report(x, l, 0);
    l->index = state == INDEX_BUILDING ? search_index_new() : NULL;
    l->cursor = 0;
    set_state(x, l, state);
}

static void keep_within_budget(struct search_indexes *x, struct local_index *l)
{
    u64 bytes = search_index_stats(l->index).bytes + l->cache.bytes;
    bool has_grown = bytes > l->reported + REPORT_BYTES;

    if (has_grown || bytes + REPORT_BYTES < l->reported) report(x, l, bytes);
    if (!has_grown || atomic_load(&x->budget->bytes) <= x->budget->bytes_max) return;
    atomic_fetch_add(&x->budget->discarded, 1);
    l->failed_bytes = bytes;
    l->failed_keys = kv_key_count(x->kv);
    empty(x, l, INDEX_OVER_LIMIT);
}

/* Another attempt needs clearly more room, or clearly fewer keys. */
static bool may_fit_now(const struct search_indexes *x, const struct local_index *l)
{
    u64 keys = kv_key_count(x->kv);

    return keys < l->failed_keys - l->failed_keys / 4 ||
           atomic_load(&x->budget->bytes) + 2 * l->failed_bytes < x->budget->bytes_max;
}

/* ---- Definitions ---- */

void local_index_unref(struct local_index *l)
{
    if (--l->refs) return;
    search_index_free(l->index);
    search_cache_clear(&l->cache);
    search_schema_unref(l->schema);
    mem_free(l);
}

static void drop(struct search_indexes *x, u32 at)
{
    struct local_index *l = x->at[at];

    report(x, l, 0);
    set_state(x, l, INDEX_DROPPED);
    local_index_unref(l);
    mem_remove((void *)x->at, at, &x->count, sizeof *x->at);
}

/* A definition that a newer program wrote may not parse here; queries then say why. */
static void add(struct search_indexes *x, str definition)
{
    struct problem error = {0};
    struct search_schema *schema = search_schema_new(definition, &error);

    if (!schema) return;
    struct local_index *l = mem_zalloc(sizeof *l);
    *l = (struct local_index){.refs = 1, .state = INDEX_DROPPED, .schema = schema};
    search_cache_init(&l->cache);
    empty(x, l, INDEX_BUILDING);
    x->at = mem_grow((void *)x->at, x->count, &x->cap, sizeof *x->at);
    x->at[x->count++] = l;
}

void search_indexes_define(struct search_indexes *x, const str *definitions, u32 count)
{
    for (u32 i = x->count; i--;) {
        bool is_wanted = false;
        for (u32 n = 0; n < count; n++)
            is_wanted |= str_equal(definitions[n], x->at[i]->schema->definition);
        if (!is_wanted) drop(x, i);
    }
    for (u32 n = 0; n < count; n++) {
        bool exists = false;
        for (u32 i = 0; i < x->count; i++)
            exists |= str_equal(definitions[n], x->at[i]->schema->definition);
        if (!exists) add(x, definitions[n]);
    }
    kv_track_changes(x->kv, x->count > 0);
}

enum local_state search_indexes_state(const struct search_indexes *x, str definition)
{
    for (u32 i = 0; x && i < x->count; i++)
        if (str_equal(definition, x->at[i]->schema->definition)) return x->at[i]->state;
    return INDEX_DROPPED;
}

struct search_indexes *search_indexes_new(struct kv *kv, struct search_budget *budget)
{
    struct search_indexes *x = mem_zalloc(sizeof *x);

    x->kv = kv;
    x->budget = budget;
    return x;
}

void search_indexes_free(struct search_indexes *x)
{
    if (!x) return;
    search_indexes_define(x, NULL, 0);
    mem_free((void *)x->at);
    buf_done(&x->terms);
    search_scratch_done(&x->scratch);
    mem_free(x);
}

/* ---- Documents ---- */

struct slice { /* of work */
    struct search_indexes *x;
    struct view view;
    struct doc_meter meter;
    struct search_source source;
    u64 work;
    struct local_index *building;
};

static void begin_slice(struct slice *s, struct search_indexes *x)
{
    s->x = x;
    s->work = 0;
    s->source.view = &s->view;
    s->source.meter = &s->meter;
    s->source.is_open = false;
    s->source.matches = (struct doc_matches){0};
    view_begin_read(&s->view, x->kv, 0, 0);
}

static err end_slice(struct slice *s)
{
    struct search_indexes *x = s->x;

    search_source_done(&s->source);
    view_end(&s->view);
    if (x->terms.cap > MIB) buf_done(&x->terms);
    if (x->scratch.text.cap > MIB) buf_done(&x->scratch.text);
    for (u32 i = 0; i < x->count; i++)
        if (x->at[i]->index) keep_within_budget(x, x->at[i]);
    return s->view.failed;
}

/* When a field of the open hash next expires. A due field that is not removed yet hides nothing
 * from the terms, but the hash may have no other. */
static u64 stale_time(struct slice *s)
{
    u64 first_us = 0;

    if (!s->source.is_open || !(s->source.row.head.flags & HEAD_TIMED)) return 0;
    err e = hash_first_end(&s->source.hash, &first_us);
    if (e) s->view.failed = e;
    return first_us;
}

static void put(struct slice *s, struct local_index *l, str key, const struct kv_row *row)
{
    struct search_indexes *x = s->x;

    s->meter = (struct doc_meter){.limit = DOCUMENT_WORK};
    search_source_open(&s->source, key, row);
    enum search_membership m = search_extract(l->schema, &s->source, &x->scratch, &x->terms);
    struct search_document as = {.expire_us = row->head.expire_us, .stale_us = stale_time(s)};
    search_source_close(&s->source);
    x->scratch.is_full = false;
    s->work += s->meter.total;
    if (s->meter.is_stopped) as.stale_us = 1;
    as.is_invalid = m != SEARCH_MEMBER && !s->meter.is_stopped;
    if (m == SEARCH_FILTERED && !as.stale_us)
        search_index_remove(l->index, key);
    else
        search_index_put(l->index, key,
                         as.is_invalid || s->meter.is_stopped ? STR("") : buf_str(&x->terms), &as);
}

static void follow_key(struct slice *s, str key)
{
    struct kv_row row;
    bool is_known = false, found = false;

    s->work += KEY_COST;
    for (u32 i = 0; i < s->x->count && !s->view.failed; i++) {
        struct local_index *l = s->x->at[i];
        if (!l->index || !search_has_prefix_of(l->schema, key)) continue;
        if (!is_known) found = view_find_any(&s->view, 0, key, &row);
        is_known = true;
        if (!MUTANT(query_cache_survives_write)) search_cache_clear(&l->cache);
        if (found && search_source_fits(l->schema, &row))
            put(s, l, key, &row);
        else
            search_index_remove(l->index, key);
    }
}

static void follow(struct slice *s)
{
    struct search_indexes *x = s->x;
    str key;

    if (kv_take_all_changed(x->kv))
        for (u32 i = 0; i < x->count; i++) empty(x, x->at[i], INDEX_BUILDING);
    while (s->work < SLICE_WORK && !s->view.failed && kv_take_changed(x->kv, &key))
        follow_key(s, key);
}

err search_indexes_follow(struct search_indexes *x)
{
    struct slice s;

    if (!kv_has_changed(x->kv)) return OK;
    begin_slice(&s, x);
    follow(&s);
    return end_slice(&s);
}

/* ---- The build: changes are followed meanwhile, so a key may be put twice ---- */

static bool visit_row(void *context, str key, str value)
{
    struct slice *s = context;
    struct kv_row row;

    s->work += KEY_COST;
    if (!search_has_prefix_of(s->building->schema, key)) return true;
    if (!head_decode(value, &row)) s->view.failed = ERR_CORRUPT;
    if (s->view.failed || !search_source_fits(s->building->schema, &row)) return !s->view.failed;
    if (row.head.flags & HEAD_PAGES)
        kv_note_changed(s->x->kv, 0, key); /* a scan cannot read pages */
    else
        put(s, s->building, key, &row);
    return true;
}

static void build(struct slice *s, struct local_index *l)
{
    s->building = l;
    while (l->state == INDEX_BUILDING && s->work < SLICE_WORK && !s->view.failed) {
        err e = kv_scan_db(s->x->kv, 0, l->cursor, BUILD_ROWS, visit_row, s, &l->cursor);
        if (e) s->view.failed = e;
        s->work += KEY_COST;
        if (!l->cursor && !s->view.failed) set_state(s->x, l, INDEX_COMPLETE);
    }
}

err search_indexes_work(struct search_indexes *x, bool *more)
{
    struct slice s;
    bool has_work = kv_has_changed(x->kv);

    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        if (l->state == INDEX_OVER_LIMIT && may_fit_now(x, l)) empty(x, l, INDEX_BUILDING);
        has_work |= l->state == INDEX_BUILDING;
    }
    if (LIKELY(!has_work)) return OK;
    begin_slice(&s, x);
    follow(&s);
    for (u32 i = 0; i < x->count; i++) build(&s, x->at[i]);
    *more = true;
    return end_slice(&s);
}
