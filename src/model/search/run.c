/* A request in one partition: from the cache, from an index, or by a scan. */
#include "model/search/run.h"

#include "base/mutant.h"
#include "model/kv/changed.h"
#include "model/kv/state.h"

#define BYTES_PER_STEP    64
#define SHORT_QUERY_STEPS 1024
#define COUNTED_KEYS_MAX  1000000 /* FT.INFO reads no more keys or stored documents */

static bool charge(struct doc_meter *m, u64 bytes)
{
    const struct run *r = CONTAINER_OF(m, struct run, meter);
    struct view *v = r->view;

    /* The results will be encoded, and then decoded for the merge. */
    v->held_bytes = 3 * (r->results.bytes + r->results.groups.bytes) + r->results.scratch.bytes;
    v->steps += bytes / BYTES_PER_STEP;
    view_work(v, bytes);
    view_rest(v);
    return !v->failed;
}

/* A user with key rules learns nothing about the other keys. */
static struct search_stats stats_of(const struct local_index *l, const struct search_call *call)
{
    struct search_stats s = {.partitions = 1, .building = !l || l->state == INDEX_BUILDING};

    s.over_limit = l && l->state == INDEX_OVER_LIMIT;
    if (!l || !l->table || call->rights.len) return s;
    const struct search_counts *counts = &l->stored.counts;
    s.invalid = counts->invalid;
    s.postings = l->table->is_complete && !counts->long_ones ? l->table->tree.count
                                                             : counts->postings;
    s.bytes = local_index_bytes(l) - l->cache.bytes;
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

static bool is_usable(const struct local_index *l, const struct kv *kv)
{
    return l && !kv_has_all_changed(kv) &&
           (l->state == INDEX_COMPLETE || l->pin ||
            (l->table && MUTANT(query_trusts_partial_index)));
}

/* FT.INFO has to show the progress of a large build, which no scan would do in time. */
static bool estimates_total(const struct search_call *call, const struct local_index *l)
{
    const struct kv *kv = call->view->kv;

    if (call->command != FT_INFO || !l || !l->stored.id) return false;
    if (!is_usable(l, kv) || l->pin) return kv_key_count(kv) > COUNTED_KEYS_MAX;
    return !l->table->is_complete && l->stored.counts.documents > COUNTED_KEYS_MAX;
}

/* The index counts the present documents of all users, and after a split those of both halves. */
static u64 estimate_total(const struct run *r, const struct local_index *l)
{
    return r->call->rights.len || r->is_past || l->is_trimming ? SEARCH_TOTAL_UNKNOWN
                                                               : l->stored.counts.documents;
}

/* Returns an error, or NULL. */
static const char *find_matches(struct run *r, struct search_indexes *x, struct local_index *l)
{
    if (r->request.cursor.kind) return run_page(r, x, is_usable(l, r->view->kv) ? l : NULL);
    if (estimates_total(r->call, l)) {
        r->results.total = estimate_total(r, l);
        return NULL;
    }
    if (is_usable(l, r->view->kv)) {
        r->valid_until_us = UINT64_MAX;
        return run_use_index(r, x, l) ? NULL : "TRYAGAIN the index was replaced during the query";
    }
    run_scan(r);
    if (l && !r->view->failed) atomic_fetch_add(&x->budget->scans, 1);
    return NULL;
}

/* `l` may be NULL. False: an error is replied. *until_us: how long the share may be cached. */
static bool compute(struct search_indexes *x, struct local_index *l, const struct search_call *call,
                    struct search_schema *schema, struct buf *share, u64 *until_us,
                    struct resp_writer *w)
{
    struct run r = {
        .call = call,
        .view = call->view,
        .meter = {.limit = UINT64_MAX, .charge = charge, .work = view_meter(call->view)}};
    struct problem error = {0};

    r.source = (struct search_source){.view = r.view, .meter = &r.meter};
    r.is_past = r.view->kv->past != 0;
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
    const char *failure = find_matches(&r, x, l);
    search_results_encode(&r.results, run_complete_row, &r, share);
    (void)store_overflow_to(r.view->kv->store, NULL);
    if (r.next_cursor.len) search_page_end(share, buf_str(&r.next_cursor));
    if (failure) resp_error(w, failure);
    bool is_good = !failure && (call->visitor || !search_reply_failure(&r.results, w));
    *until_us = r.view->failed || r.view->need_tick || r.view->has_hidden ? 0 : r.valid_until_us;
    if (x) atomic_fetch_add(&x->budget->work, r.meter.total);
    search_source_done(&r.source);
    search_results_done(&r.results);
    search_request_done(&r.request);
    search_scratch_done(&r.scratch);
    search_keys_done(&r.changed);
    mem_arena_done(&r.rows);
    buf_done(&r.terms);
    buf_done(&r.next_cursor);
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
    bool uses_cache = is_usable(l, kv) && !kv->past && !indexes_have_pending(x) && !call->visitor;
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
        is_good = compute(x, l, call, l->schema, share, &until_us, w);
    }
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
    bool is_good = schema && compute(NULL, NULL, call, schema, share, &until_us, w);
    search_schema_unref(schema);
    return is_good;
}

bool search_run(struct search_indexes *x, const struct search_call *call, struct resp_writer *w)
{
    struct local_index *l = x ? indexes_find(x, call->definition) : NULL;
    struct search_stats stats = stats_of(l, call);
    struct buf share = {0};

    if (x) x->owner.has_query = true;
    /* A query that joins the queue loses its work so far, and writes have waited for that work. */
    if (x && x->owner.has_waiting_queries)
        call->view->rest_at = u64_min(call->view->rest_at, SHORT_QUERY_STEPS);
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
