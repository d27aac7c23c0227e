/* A request in one partition. It first collects candidates, from the index or by a scan; no entry is
 * applied meanwhile. Then it evaluates them beside new writes, on the state at which it began. */
#include "model/search/indexes.h"

#include "base/mutant.h"
#include "base/search.h"
#include "model/kv/changed.h"
#include "model/kv/history.h"
#include "model/kv/state.h"

#include <stdlib.h>

#define BYTES_PER_STEP 64
#define DOCUMENT_COST  256 /* in bytes scanned */
#define DOCUMENT_WORK  (4096 * MIB)
#define SCAN_ROWS      1024
#define KEYS_BYTES_MAX (32 * MIB) /* a scan evaluates what it has when its keys take more */

struct run {
    const struct search_call *call;
    struct view *view;
    struct search_request request;
    struct search_results results;
    struct doc_meter meter;
    struct search_source source;
    struct buf terms;
    struct search_scratch scratch; /* of search_extract */

    str *keys; /* to be read from the store */
    u32 key_count, key_cap;
    struct mem_arena key_bytes;
    struct mem_arena rows; /* of the open document, if the store has no room for them */

    u64 valid_until_us; /* of the share; 0: it is not cached */
};

static bool charge(struct doc_meter *m, u64 bytes)
{
    struct view *v = CONTAINER_OF(m, struct run, meter)->view;

    v->steps += bytes / BYTES_PER_STEP;
    view_rest(v);
    return !v->failed;
}

/* Before each document: the limit is for one. */
static bool goes_on(struct run *r)
{
    r->meter.limit = r->meter.total + DOCUMENT_WORK;
    if (r->call->visitor) r->meter.is_stopped = r->scratch.is_full = false;
    return !r->view->failed && !r->view->need_tick && !r->results.is_too_big &&
           doc_spend(&r->meter, DOCUMENT_COST);
}

static bool has_key(const str *sorted, u32 count, str key)
{
    u32 at;

    LOWER_BOUND(at, count, str_compare(sorted[at], key) < 0);
    return at < count && str_equal(sorted[at], key);
}

static bool is_wanted(const struct run *r, str key)
{
    const struct search_request *q = &r->request;

    if (q->after.at && str_compare(key, q->after) <= 0) return false;
    if (q->in_keys && !has_key(q->in_keys, q->in_key_count, key)) return false;
    return !r->call->rights.len || MUTANT(query_ignores_key_rules) ||
           r->call->may_read(r->call->context, key);
}

/* ---- Rows ---- */

static bool open_document(struct run *r, str key)
{
    struct kv_row row;

    if (r->source.is_open) return true;
    mem_arena_reset(&r->rows);
    if (!view_find(r->view, 0, key, &row) || !search_source_fits(r->request.schema, &row))
        return false;
    (void)doc_spend(&r->meter, 4 * DOCUMENT_COST + row.value.len / 8);
    search_source_open(&r->source, key, &row);
    return r->source.is_open;
}

static struct search_value tags_of(struct run *r, str terms, const struct search_field *f)
{
    struct search_scratch *scratch = &r->results.scratch;
    struct search_term t;

    while (search_next_term(&terms, &t))
        if (t.field == f - r->request.schema->fields && t.kind == TERM_VALUE)
            search_value_encode(search_string(t.bytes), &scratch->text);
    str list = search_scratch_copy(scratch, buf_str(&scratch->text));
    buf_clear(&scratch->text);
    return search_list(list);
}

static struct search_value load(struct run *r, const struct search_column *c, str key, str terms)
{
    struct search_scratch *scratch = &r->results.scratch;
    double number;

    if (c->source == COLUMN_KEY) return search_string(key);
    if (c->source == COLUMN_TERMS) return search_terms_value(r->request.schema, terms, c->field);
    if (c->source == COLUMN_TAGS) return tags_of(r, terms, c->field);
    if (c->source == COLUMN_COMPUTED || !open_document(r, key)) return (struct search_value){0};
    if (c->source == COLUMN_ALL) return search_source_all(&r->source, scratch);
    struct search_value v = search_source_value(&r->source, &c->place, c->is_typed, scratch);
    bool is_numeric = c->is_typed && c->field && c->field->type == FIELD_NUMERIC;
    return is_numeric && search_value_to_number(v, &number) ? search_number(number) : v;
}

static void add_match(struct run *r, str key, str terms)
{
    const struct search_request *q = &r->request;

    (void)doc_spend(&r->meter, 32 * (u64)q->column_count);
    for (u32 i = 0; i < q->column_count; i++)
        r->results.row[i] = q->columns[i].is_late ? (struct search_value){0}
                                                  : load(r, &q->columns[i], key, terms);
    if (!r->call->visitor) {
        search_results_add(&r->results);
        return;
    }
    if (!r->meter.is_stopped && !r->results.scratch.is_full)
        r->call->visitor->visit(r->call->visitor->context, r->results.row);
    search_scratch_reset(&r->results.scratch);
    r->results.scratch.is_full = false;
}

static void complete_row(void *context)
{
    struct run *r = context;
    struct search_value *row = r->results.row;

    search_source_close(&r->source);
    for (u32 i = 0; i < r->request.column_count && goes_on(r); i++)
        if (r->request.columns[i].is_late)
            row[i] = load(r, &r->request.columns[i], row[0].bytes, STR(""));
}

/* ---- Candidates ---- */

static void evaluate_stored(struct run *r, str key)
{
    const struct search_request *q = &r->request;

    r->valid_until_us = 0;
    if (open_document(r, key) &&
        search_extract(q->schema, &r->source, &r->scratch, &r->terms) == SEARCH_MEMBER &&
        search_query_matches(&q->query, q->schema, buf_str(&r->terms), &r->meter))
        add_match(r, key, buf_str(&r->terms));
    search_source_close(&r->source);
}

static bool is_live(struct run *r, const struct search_document *d)
{
    if (MUTANT(query_expires_by_own_clock) && d->expire_us && d->expire_us <= r->view->now_us)
        return false;
    return view_row_is_live(r->view, &(struct kv_head){.expire_us = d->expire_us});
}

static void evaluate_indexed(struct run *r, const struct search_document *d)
{
    const struct search_request *q = &r->request;
    str key = search_document_key(d), terms = search_document_terms(d);
    bool is_stale = d->stale_us && d->stale_us <= r->view->now_us;

    if (!is_stale &&
        (d->is_invalid || !search_query_matches(&q->query, q->schema, terms, &r->meter)))
        return;
    if (!is_wanted(r, key) || has_key(r->keys, r->key_count, key)) return;
    if (is_stale) {
        evaluate_stored(r, key);
    } else if (is_live(r, d)) {
        if (d->expire_us) r->valid_until_us = u64_min(r->valid_until_us, d->expire_us);
        add_match(r, key, terms);
        search_source_close(&r->source);
    }
}

static void add_key(void *context, str key)
{
    struct run *r = context;

    if (!search_has_prefix_of(r->request.schema, key) || !is_wanted(r, key)) return;
    u8 *copy = mem_arena_alloc(&r->key_bytes, key.len + 1);
    mem_copy(copy, key.at, key.len);
    r->keys = mem_grow(r->keys, r->key_count, &r->key_cap, sizeof *r->keys);
    r->keys[r->key_count++] = str_from(copy, key.len);
}

static int compare_keys(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

static void evaluate_keys(struct run *r)
{
    for (u32 i = 0; i < r->key_count && goes_on(r); i++)
        if (!i || !str_equal(r->keys[i - 1], r->keys[i])) evaluate_stored(r, r->keys[i]);
    r->key_count = 0;
    mem_arena_reset(&r->key_bytes);
}

/* A read of the past keeps writes away until its end: long_read.c. */
static void let_writes_go_on(struct run *r) { r->view->scans = r->view->kv->past != 0; }

/* The index is wrong about keys that it has not followed yet, and about those that changed after
 * the moment of the read. Both kinds are read from the store. */
static void use_index(struct run *r, struct local_index *l)
{
    struct search_candidates candidates = {0};
    struct view *v = r->view;

    kv_each_changed(v->kv, add_key, r);
    if (v->kv->past && !MUTANT(past_query_trusts_index)) history_each_changed(v, 0, add_key, r);
    if (r->key_count) {
        qsort(r->keys, r->key_count, sizeof *r->keys, compare_keys);
        r->valid_until_us = 0;
    }
    if (v->failed) return; /* it was cancelled while suspended */
    r->valid_until_us = u64_min(r->valid_until_us, search_index_next_stale(l->index, v->now_us));
    r->meter.limit = UINT64_MAX;
    search_index_candidates(l->index, l->schema, &r->request.query, v->now_us, &r->meter,
                            &candidates);
    v->lets_indexes_change = true;
    let_writes_go_on(r);
    for (u32 i = 0; i < candidates.count && goes_on(r); i++) {
        evaluate_indexed(r, candidates.at[i]);
        search_document_unref(candidates.at[i]);
        candidates.at[i] = NULL;
    }
    search_candidates_done(&candidates);
    evaluate_keys(r);
}

static bool visit_row(void *context, str key, str value)
{
    struct run *r = context;
    struct kv_row row;

    r->view->steps++;
    if (!head_decode(value, &row))
        r->view->failed = ERR_CORRUPT;
    else if (search_source_fits(r->request.schema, &row))
        add_key(r, key);
    return !r->view->failed;
}

static void scan(struct run *r)
{
    u64 cursor = 0;

    r->view->lets_indexes_change = true; /* or scans would keep the index from being built */
    do {
        err e = kv_scan_db(r->view->kv, 0, cursor, SCAN_ROWS, visit_row, r, &cursor);
        if (e) r->view->failed = e;
        if (!cursor) let_writes_go_on(r);
        if (!cursor || mem_arena_used(&r->key_bytes) > KEYS_BYTES_MAX) evaluate_keys(r);
        view_rest(r->view);
    } while (cursor && goes_on(r));
}

/* ---- The request ---- */

static struct local_index *find_index(const struct search_indexes *x, str definition)
{
    for (u32 i = 0; x && i < x->count; i++)
        if (str_equal(x->at[i]->schema->definition, definition)) return x->at[i];
    return NULL;
}

/* A user with key rules learns nothing about the other keys. */
static struct search_stats stats_of(const struct local_index *l, const struct search_call *call)
{
    struct search_stats s = {.partitions = 1, .building = !l || l->state == INDEX_BUILDING};

    s.over_limit = l && l->state == INDEX_OVER_LIMIT;
    if (!l || !l->index || call->rights.len) return s;
    struct search_index_stats of_index = search_index_stats(l->index);
    s.invalid = of_index.invalid;
    s.postings = of_index.postings;
    s.bytes = of_index.bytes;
    s.cache_hits = l->cache.hits;
    return s;
}

static bool add_visited_columns(struct search_request *q, const struct search_visitor *visitor,
                                struct problem *error)
{
    struct search_column c;
    u32 at;

    for (u32 i = 0; visitor && i < visitor->field_count; i++)
        if (!request_describe_column(q, visitor->fields[i], false, &c, error) ||
            !request_add_column(q, c, &at, error))
            return false;
    return true;
}

/* False: an error is replied. *until_us: how long the share may be cached. */
static bool compute(const struct search_call *call, struct search_schema *schema,
                    struct local_index *usable, struct buf *share, u64 *until_us,
                    struct resp_writer *w)
{
    struct run r = {
        .call = call, .view = call->view, .meter = {.limit = UINT64_MAX, .charge = charge}};
    struct problem error = {0};

    r.source = (struct search_source){.view = r.view, .meter = &r.meter};
    r.valid_until_us = usable ? UINT64_MAX : 0;
    if (!search_request_parse(&r.request, call->command, schema, call->args, call->count, &error) ||
        !add_visited_columns(&r.request, call->visitor, &error)) {
        resp_error(w, error.text);
        search_request_done(&r.request);
        return false;
    }
    search_results_init(&r.results, &r.request, call->bytes_max);
    r.results.meter = &r.meter;
    r.view->scans = true;
    (void)store_overflow_to(r.view->kv->store, &r.rows);
    if (usable)
        use_index(&r, usable);
    else
        scan(&r);
    search_results_encode(&r.results, complete_row, &r, share);
    (void)store_overflow_to(r.view->kv->store, NULL);
    bool is_good = call->visitor || !search_reply_failure(&r.results, w);
    *until_us = r.view->failed || r.view->need_tick ? 0 : r.valid_until_us;
    search_source_done(&r.source);
    search_results_done(&r.results);
    search_request_done(&r.request);
    search_scratch_done(&r.scratch);
    mem_arena_done(&r.key_bytes);
    mem_arena_done(&r.rows);
    mem_free(r.keys);
    buf_done(&r.terms);
    return is_good;
}

static void put_identity(const struct search_call *call, struct buf *out)
{
    buf_append_u8(out, (u8)call->command);
    words_encode(&call->rights, !MUTANT(query_cache_ignores_rights), out);
    words_encode(call->args, call->count, out);
}

static bool run_with_index(struct search_indexes *x, struct local_index *l,
                           const struct search_call *call, struct buf *share, struct resp_writer *w)
{
    const struct kv *kv = call->view->kv;
    bool is_usable = (l->state == INDEX_COMPLETE ||
                      (l->index && MUTANT(query_trusts_partial_index))) &&
                     !kv_has_all_changed(kv);
    bool uses_cache = is_usable && !kv->past && !kv_has_changed(kv) && !call->visitor;
    bool is_good = true;
    u64 version = l->cache.version, until_us = 0;
    struct buf identity = {0};
    str cached;

    if (uses_cache) put_identity(call, &identity);
    if (uses_cache &&
        search_cache_find(&l->cache, buf_str(&identity), call->view->now_us, &cached)) {
        atomic_fetch_add(&x->budget->cache_hits, 1);
        buf_append_str(share, cached);
    } else {
        is_good = compute(call, l->schema, is_usable ? l : NULL, share, &until_us, w);
    }
    if (!is_usable && !call->view->failed) atomic_fetch_add(&x->budget->scans, 1);
    if (uses_cache && is_good && until_us)
        search_cache_put(&l->cache, version, buf_str(&identity), buf_str(share), until_us);
    buf_done(&identity);
    return is_good;
}

static bool run_without_index(const struct search_call *call, struct buf *share,
                              struct resp_writer *w)
{
    struct problem error = {0};
    struct search_schema *schema = search_schema_new(call->definition, &error);
    u64 until_us;

    if (!schema) resp_error(w, error.text);
    bool is_good = schema && compute(call, schema, NULL, share, &until_us, w);
    search_schema_unref(schema);
    return is_good;
}

bool search_run(struct search_indexes *x, const struct search_call *call, struct resp_writer *w)
{
    struct local_index *l = find_index(x, call->definition);
    struct search_stats stats = stats_of(l, call);
    struct buf share = {0};

    if (l) l->refs++;
    bool is_good = l ? run_with_index(x, l, call, &share, w) : run_without_index(call, &share, w);
    if (is_good && !call->visitor) {
        search_share_set_stats(buf_bytes(&share), &stats);
        resp_bulk(w, buf_str(&share));
    }
    /* A long read is cancelled once, and begins again on a fiber. */
    if (x && !call->view->failed) atomic_fetch_add(&x->budget->queries, 1);
    if (l) local_index_unref(l);
    buf_done(&share);
    return is_good;
}
