/* The candidates of a query among the stored rows. See stored.h. The search keeps no set of keys: a
 * document with several postings in the chosen ranges counts only at the first of them. */
#include "model/search/stored.h"

#include "base/search.h"
#include "model/search/plan.h"

#include <stdlib.h>

/* In bytes scanned. */
#define SEEK_COST 4096
#define GET_COST  1024
#define ROW_COST  128

#define BATCH_BYTES  (32 * KIB)
#define RANGES_MAX   32768
#define FIRST_COUNT  64
#define ROWS_PER_GET 8 /* a walk over all documents reads so many in the time of one point read */

struct key_range { /* [low, high) */
    struct posting_prefix low, high;
};

struct search {
    const struct stored_search *call;
    struct plan plan;
    struct key_range *ranges;
    u32 count, cap;
    bool is_exact; /* the latest range */
    u8 decisive;   /* a posting with these flags needs no document; 0: each posting does */
    u64 counted, count_max;
    struct buf cursor, batch;
    size_t batch_bytes;
    bool is_over;
    err failed;
};

static bool goes_on(struct search *s, u64 cost)
{
    return !s->failed && !s->is_over && doc_spend(s->call->meter, cost);
}

static struct key_range keys_of(const struct search *s, const struct term_range *terms)
{
    struct key_range r = {posting_prefix_of(s->call->index.id, &terms->low, terms->is_exact),
                          posting_prefix_of(s->call->index.id, &terms->high, terms->is_exact)};

    while (++r.high.bytes[r.high.len - 1] == 0) r.high.len--;
    return r;
}

static int compare_prefixes(const void *a, const void *b)
{
    return str_compare(posting_prefix_str(a), posting_prefix_str(b));
}

static void begin_range(struct search *s, const struct key_range *r)
{
    buf_clear(&s->cursor);
    if (compare_prefixes(&r->low, &r->high) < 0)
        buf_append_str(&s->cursor, posting_prefix_str(&r->low));
}

/* The meter may suspend the query, so no iterator is open while the meter is charged. */
static bool read_batch(struct search *s, const struct key_range *r, store_visit_fn visit)
{
    if (!s->cursor.len || !goes_on(s, SEEK_COST)) return false;
    buf_clear(&s->batch);
    s->batch_bytes = 0;
    s->failed = derived_scan(&s->call->index.source, &s->cursor, posting_prefix_str(&r->high),
                             visit, s);
    return goes_on(s, 4 * s->batch_bytes);
}

/* ---- Choosing ranges ---- */

static bool count_posting(void *context, str key, str value)
{
    struct search *s = context;

    s->batch_bytes += key.len + value.len;
    return ++s->counted < s->count_max && s->batch_bytes < BATCH_BYTES;
}

static u64 count_range(struct plan *plan, const struct term_range *terms)
{
    struct search *s = CONTAINER_OF(plan, struct search, plan);
    struct key_range r = keys_of(s, terms);

    s->counted = 0;
    begin_range(s, &r);
    while (s->counted < s->count_max && read_batch(s, &r, count_posting)) continue;
    return s->counted;
}

static u64 count_as_one(struct plan *plan, const struct term_range *terms)
{
    (void)plan, (void)terms;
    return 1;
}

static u64 add_range(struct plan *plan, const struct term_range *terms)
{
    struct search *s = CONTAINER_OF(plan, struct search, plan);

    if (s->count == RANGES_MAX) return 0;
    s->ranges = mem_grow(s->ranges, s->count, &s->cap, sizeof *s->ranges);
    s->ranges[s->count++] = keys_of(s, terms);
    s->is_exact = terms->is_exact;
    return 0;
}

/* Then the only value of a document's field decides whether the document matches. */
static bool asks_about_one_field(const struct search_query *q)
{
    for (const struct query_node *n = q->nodes; n < q->nodes + q->count; n++)
        if (n->kind != QUERY_OR &&
            (n->kind < QUERY_MISSING || n->text_bits || n->field != q->nodes[0].field))
            return false;
    return true;
}

/* The store has no ranks. All conditions count up to a growing limit, so the most selective one
 * bounds the work. */
static bool has_selective_choice(struct search *s)
{
    u64 most = s->call->index.counts.documents / ROWS_PER_GET + FIRST_COUNT;

    s->plan.visit = count_range;
    for (s->count_max = FIRST_COUNT;; s->count_max = u64_min(4 * s->count_max, most)) {
        if (plan_estimate(&s->plan) < s->count_max) return true;
        if (s->count_max == most) return false;
    }
}

static void merge_ranges(struct search *s)
{
    u32 last = 0;

    if (s->count < 2) return;
    qsort(s->ranges, s->count, sizeof *s->ranges, compare_prefixes);
    for (const struct key_range *r = s->ranges + 1; r < s->ranges + s->count; r++) {
        if (compare_prefixes(&s->ranges[last].high, &r->low) < 0)
            s->ranges[++last] = *r;
        else if (compare_prefixes(&s->ranges[last].high, &r->high) < 0)
            s->ranges[last].high = r->high;
    }
    s->count = last + 1;
}

/* False: reading all documents is cheaper. */
static bool choose_ranges(struct search *s)
{
    const struct stored_search *call = s->call;
    const struct search_query *q = call->query;
    bool is_one_word = q->count == 1 && q->nodes[0].kind == QUERY_WORD;
    bool is_simple = !call->needs_all_terms && asks_about_one_field(q);

    s->plan.visit = count_as_one;
    if (plan_estimate(&s->plan) == PLAN_UNBOUNDED) return false;
    if ((!is_simple || call->index.counts.expiring) && !has_selective_choice(s)) return false;
    s->plan.visit = add_range;
    plan_visit_chosen(&s->plan);
    if (is_simple) s->decisive = POSTING_IS_PLAIN | POSTING_IS_ALONE;
    if (is_one_word && s->count == 1 && !call->needs_all_terms) s->decisive = POSTING_IS_PLAIN;
    if (call->index.counts.stale) plan_visit_stale(&s->plan, call->now_us);
    if (s->count == RANGES_MAX) return false;
    s->is_exact &= s->count == 1;
    merge_ranges(s);
    return true;
}

/* ---- Reading ranges ---- */

static bool is_chosen(const struct search *s, const struct posting_prefix *p)
{
    u32 at;

    LOWER_BOUND(at, s->count, compare_prefixes(&s->ranges[at].low, p) <= 0);
    return at && compare_prefixes(p, &s->ranges[at - 1].high) < 0;
}

static bool is_first_posting(struct search *s, const struct search_document *d, str prefix)
{
    str terms = search_document_terms(d);
    struct search_term t;

    while (!s->is_exact && search_next_term(&terms, &t) && goes_on(s, 16)) {
        struct posting_prefix p = posting_prefix_of(s->call->index.id, &t, true);
        if (str_compare(posting_prefix_str(&p), prefix) < 0 && is_chosen(s, &p)) return false;
    }
    return true;
}

static void take_posting(struct search *s, const struct stored_posting *p)
{
    const struct stored_search *call = s->call;
    bool decides = s->decisive && (p->flags & s->decisive) == s->decisive;
    struct search_document *d = NULL;

    if (call->skips(call->context, p->key)) return;
    if (decides)
        d = search_document_new(p->key, str_from(p->term, 3 + (size_t)p->term[2]),
                                &(struct search_document){0});
    else if (goes_on(s, GET_COST))
        s->failed = stored_get(&call->index, call->schema, p->key, &d);
    if (d && (decides || is_first_posting(s, d, p->prefix)))
        s->is_over = !call->take(call->context, d);
    search_document_unref(d);
}

static bool copy_posting(void *context, str key, str value)
{
    struct search *s = context;

    buf_append_u32(&s->batch, (u32)key.len);
    buf_append_str(&s->batch, key);
    buf_append_u8(&s->batch, value.len ? value.at[0] : 0);
    s->batch_bytes = s->batch.len;
    return s->batch_bytes < BATCH_BYTES;
}

static void read_range(struct search *s, const struct key_range *range)
{
    struct stored_posting p;

    for (begin_range(s, range); read_batch(s, range, copy_posting);)
        for (struct reader r = reader_of(buf_str(&s->batch)); reader_left(&r) && goes_on(s, 0);) {
            str key = reader_str(&r, reader_u32(&r));
            if (stored_decode_posting(s->call->schema, key, reader_str(&r, 1), &p))
                take_posting(s, &p);
            else
                s->failed = ERR_CORRUPT;
        }
}

static void read_all_documents(struct search *s)
{
    const struct stored_search *call = s->call;

    buf_clear(&s->cursor);
    while (goes_on(s, SEEK_COST)) {
        struct search_documents batch = {0};
        s->failed = stored_next_documents(&call->index, call->schema, &s->cursor, &batch);
        for (u32 i = 0; i < batch.count && goes_on(s, ROW_COST + batch.at[i]->terms_len); i++)
            if (!call->skips(call->context, search_document_key(batch.at[i])))
                s->is_over = !call->take(call->context, batch.at[i]);
        search_documents_done(&batch);
        s->is_over |= !s->cursor.len;
    }
}

err stored_search(const struct stored_search *call)
{
    struct search s = {.call = call, .plan = {.schema = call->schema, .query = call->query}};

    if (choose_ranges(&s))
        for (u32 i = 0; i < s.count; i++) read_range(&s, &s.ranges[i]);
    else
        read_all_documents(&s);
    plan_done(&s.plan);
    mem_free(s.ranges);
    buf_done(&s.cursor);
    buf_done(&s.batch);
    return s.failed;
}
