/* The matches of a request. The request first collects the candidates that are in memory; no entry is applied
 * meanwhile. All the rest runs beside new writes, on the state at which the request began. */
#include "model/search/run.h"

#include "base/mutant.h"
#include "base/search.h"
#include "model/kv/history.h"
#include "model/kv/state.h"

#define DOCUMENT_COST 256 /* in bytes scanned */
#define DOCUMENT_WORK (4096 * MIB)
#define SCAN_ROWS     1024
#define COPIED_BYTES  (2 * KIB) /* a scan reads a longer row again */

/* Renews the limit of work before each document. */
static bool goes_on(struct run *r)
{
    r->meter.limit = r->meter.total + DOCUMENT_WORK;
    if (r->call->visitor) r->meter.is_stopped = r->scratch.is_full = false;
    return !r->view->failed && !r->view->need_tick && !r->results.is_too_big &&
           !run_is_too_broad(r) && doc_spend(&r->meter, DOCUMENT_COST);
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

static void open_row(struct run *r, str key, const struct kv_row *row)
{
    (void)doc_spend(&r->meter, 4 * DOCUMENT_COST + row->value.len / 8);
    search_source_open(&r->source, key, row);
}

static bool open_document(struct run *r, str key)
{
    struct kv_row row;

    if (r->source.is_open) return true;
    mem_arena_reset(&r->rows);
    if (!view_find(r->view, 0, key, &row) || !search_source_fits(r->request.schema, &row))
        return false;
    open_row(r, key, &row);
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

void run_complete_row(void *run)
{
    struct run *r = run;
    struct search_value *row = r->results.row;

    search_source_close(&r->source);
    for (u32 i = 0; i < r->request.column_count && goes_on(r); i++)
        if (r->request.columns[i].is_late)
            row[i] = load(r, &r->request.columns[i], row[0].bytes, STR(""));
}

/* ---- Candidates ---- */

/* False: the request leaves the open document out. */
static bool extract(struct run *r)
{
    enum search_membership m = search_extract(r->request.schema, &r->source, &r->scratch,
                                              &r->terms);

    return m == SEARCH_MEMBER || (m == SEARCH_INVALID && r->request.cursor.kind);
}

static void evaluate_key(struct run *r, str key)
{
    const struct search_request *q = &r->request;

    r->valid_until_us = 0;
    if (open_document(r, key) && extract(r) &&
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

static bool is_stale(const struct run *r, const struct search_document *d)
{
    return d->stale_us && d->stale_us <= r->view->now_us;
}

static bool may_match(struct run *r, const struct search_document *d)
{
    const struct search_request *q = &r->request;
    str key = search_document_key(d), terms = search_document_terms(d);
    bool takes_invalid = q->cursor.kind && !MUTANT(page_omits_invalid_documents);

    r->candidates++;
    if (!is_stale(r, d) && ((d->is_invalid && !takes_invalid) ||
                            !search_query_matches(&q->query, q->schema, terms, &r->meter)))
        return false;
    return is_wanted(r, key) && !search_keys_has(&r->changed, key);
}

static void evaluate_document(struct run *r, const struct search_document *d)
{
    if (!may_match(r, d)) return;
    if (is_stale(r, d) || d->is_invalid) {
        evaluate_key(r, search_document_key(d));
    } else if (is_live(r, d)) {
        if (d->expire_us) r->valid_until_us = u64_min(r->valid_until_us, d->expire_us);
        add_match(r, search_document_key(d), search_document_terms(d));
        search_source_close(&r->source);
    }
}

/* ---- Keys that are read from the store ---- */

static bool is_covered(const struct run *r, str key)
{
    return search_has_prefix_of(r->request.schema, key) && is_wanted(r, key);
}

static void add_key(const struct run *r, struct search_keys *keys, str key)
{
    if (is_covered(r, key)) search_keys_add(keys, key);
}

static void add_changed(void *run, str key) { add_key(run, &((struct run *)run)->changed, key); }

static void evaluate_keys(struct run *r, const struct search_keys *keys)
{
    for (u32 i = 0; i < keys->count && goes_on(r); i++) evaluate_key(r, keys->at[i]);
}

/* Only point reads notice such damage, and the history tracks only one reader. */
static bool has_damaged_history(const struct run *r)
{
    return r->is_past && kv_history_is_damaged(r->view->kv);
}

void run_let_writes_go_on(struct run *r)
{
    r->view->lets_indexes_change = true;
    r->view->scans = has_damaged_history(r);
}

void run_named_keys(struct run *r)
{
    struct search_keys keys = {0};

    run_let_writes_go_on(r);
    for (u32 i = 0; i < r->request.in_key_count; i++)
        if (kv_has_key(r->view->kv, r->request.in_keys[i]))
            add_key(r, &keys, r->request.in_keys[i]);
    evaluate_keys(r, &keys);
    search_keys_done(&keys);
}

/* ---- By an index ---- */

struct index_read { /* the index at the start of the request */
    struct run *run;
    struct search_table *table, *frozen; /* with this reader, if the table is incomplete */
    u32 table_keys;
    struct stored_index stored, donor; /* id 0: not needed */
    struct donor_pin *pin;
    bool has_foreign_keys;
    bool is_counted; /* the index's count of documents is the request's total */
    u64 matches_max; /* of the stored documents */
};

static bool is_foreign(const struct index_read *x, str key)
{
    return x->has_foreign_keys && !kv_has_key(x->run->view->kv, key);
}

static bool was_in_table(const struct index_read *x, str key)
{
    const struct search_document *d = search_table_find(x->table, key);

    return d && d->number < x->table_keys && !MUTANT(stored_document_not_shadowed);
}

static bool skips_stored(void *context, str key)
{
    const struct index_read *x = context;

    x->run->meter.limit = UINT64_MAX;
    return is_foreign(x, key) || was_in_table(x, key) || search_table_find(x->frozen, key);
}

static bool take_stored(void *context, const struct search_document *d)
{
    struct index_read *x = context;
    u64 before = x->run->results.total;

    if (!goes_on(x->run)) return false;
    evaluate_document(x->run, d);
    x->matches_max -= x->run->results.total - before;
    return x->matches_max && !x->run->view->failed;
}

/* The replica's own index has each key that has changed since the split or merge and still exists. */
static bool take_donated(void *context, const struct search_document *d)
{
    struct index_read *x = context;
    struct run *r = x->run;
    struct search_document *own = NULL;

    if (!goes_on(r) || !may_match(r, d) || !goes_on(r)) return goes_on(r);
    if (x->stored.id)
        r->view->failed = stored_get(&x->stored, r->request.schema, search_document_key(d), &own);
    if (!own) evaluate_key(r, search_document_key(d));
    search_document_unref(own);
    return goes_on(r);
}

static void read_stored(struct index_read *x, const struct stored_index *index,
                        bool (*take)(void *context, const struct search_document *d))
{
    struct run *r = x->run;
    const struct search_request *q = &r->request;
    struct stored_search search = {.index = *index,
                                   .schema = q->schema,
                                   .query = &q->query,
                                   .now_us = r->view->now_us,
                                   .meter = &r->meter,
                                   .skips = skips_stored,
                                   .take = take,
                                   .context = x};

    if (!index->id || !x->matches_max || !goes_on(r)) return;
    for (const struct search_column *c = q->columns; c < q->columns + q->column_count; c++)
        search.needs_all_terms |= c->source == COLUMN_TERMS || c->source == COLUMN_TAGS;
    r->meter.limit = UINT64_MAX;
    err e = stored_search(&search);
    if (e) r->view->failed = e;
}

static struct index_read begin_read(struct run *r, const struct local_index *l)
{
    struct index_read x = {.run = r,
                           .pin = l->pin,
                           .has_foreign_keys = l->is_trimming || l->pin,
                           .matches_max = UINT64_MAX};

    if (l->table->is_complete && !l->pin) {
        r->valid_until_us = u64_min(r->valid_until_us,
                                    search_table_next_stale(l->table, r->view->now_us));
        return x;
    }
    if (l->stored.counts.stale || l->pin) r->valid_until_us = 0;
    x.table = l->table;
    x.table_keys = l->table->slot_count;
    x.table->readers++;
    x.frozen = l->frozen;
    if (x.frozen) x.frozen->readers++;
    if (!(x.frozen ? x.frozen : x.table)->is_complete) x.stored = l->stored;
    if (x.pin) {
        x.pin->refs++;
        x.donor = l->donor;
    }
    return x;
}

static void end_read(struct index_read *x)
{
    if (x->table) x->table->readers--;
    if (x->frozen) x->frozen->readers--;
    donor_pin_unref(x->pin);
}

/* An index is wrong about its pending keys, and about keys that changed after the read's moment. */
static void read_changed(struct index_read *x)
{
    struct run *r = x->run;

    if (r->is_past && !MUTANT(past_query_trusts_index))
        history_each_changed(r->view, 0, add_changed, r);
    if (!r->changed.count) return;
    x->is_counted = false;
    x->matches_max = UINT64_MAX;
    evaluate_keys(r, &r->changed);
}

static void read_tables(struct index_read *x, struct search_table *table)
{
    struct run *r = x->run;
    const struct search_request *q = &r->request;
    struct search_documents found = {0};

    r->meter.limit = UINT64_MAX;
    search_table_candidates(table, q->schema, &q->query, r->view->now_us, &r->meter, &found);
    u32 newest = found.count;
    if (x->frozen)
        search_table_candidates(x->frozen, q->schema, &q->query, r->view->now_us, &r->meter,
                                &found);
    run_let_writes_go_on(r);
    read_changed(x);
    for (u32 i = 0; i < found.count && x->matches_max && goes_on(r); i++) {
        str key = search_document_key(found.at[i]);
        if (!is_foreign(x, key) && (i < newest || !was_in_table(x, key)))
            evaluate_document(r, found.at[i]);
        search_document_unref(found.at[i]);
        found.at[i] = NULL;
    }
    search_documents_done(&found);
}

/* The request wants the number of all documents, which the index knows, and the first keys. */
static bool lists_all(const struct run *r, const struct local_index *l)
{
    const struct search_request *q = &r->request;

    return (q->command == FT_SEARCH || q->command == FT_INFO) && q->query.count == 1 &&
           q->query.nodes[0].kind == QUERY_ALL && !q->steps->key_count && !q->after.at &&
           !q->in_keys && !q->cursor.kind && !r->call->rights.len && !r->call->visitor &&
           !l->stored.counts.expiring && !l->stored.counts.stale && !l->is_trimming && !l->pin;
}

/* The index may be dropped or replaced whenever the request is suspended. The tables stay until
 * run_let_writes_go_on, or while they have readers; the stored rows stay only until a checkpoint. */
bool run_use_index(struct run *r, struct search_indexes *x, struct local_index *l)
{
    struct index_read read = begin_read(r, l);
    struct search_table *table = l->table;
    u64 documents = l->stored.counts.documents, checkpoints = x->checkpoints;

    indexes_each_pending(x, add_changed, r);
    read.is_counted = lists_all(r, l);
    if (read.is_counted)
        read.matches_max = r->request.steps->limit
                               ? r->request.steps->offset + r->request.steps->limit
                               : 0;
    if (read.matches_max || r->changed.count || r->is_past) {
        read_tables(&read, table);
        read_stored(&read, &read.stored, take_stored);
        read_stored(&read, &read.donor, take_donated);
    }
    if (read.is_counted) r->results.total = documents;
    end_read(&read);
    return !read.stored.id || read.stored.id == l->stored.id || checkpoints == x->checkpoints;
}

/* ---- By a scan ---- */

struct scan {
    struct run *run;
    struct key_walker *walker;
    struct buf rows; /* key and row, each with a u32 length; an empty row was not copied */
};

/* The request must not be suspended during the store's scan. The copy saves a point read. */
static void copy_row(struct scan *s, str key, str bytes, const struct kv_head *head)
{
    if (bytes.len > COPIED_BYTES || head->flags & (HEAD_PAGES | HEAD_TIMED | HEAD_PARTIAL))
        bytes.len = 0;
    buf_append_u32(&s->rows, (u32)key.len);
    buf_append_str(&s->rows, key);
    buf_append_u32(&s->rows, (u32)bytes.len);
    buf_append_str(&s->rows, bytes);
}

static void evaluate_rows(struct run *r, str rows)
{
    struct kv_row row;

    for (struct reader in = reader_of(rows); reader_left(&in) && goes_on(r);) {
        str key = reader_str(&in, reader_u32(&in));
        str bytes = reader_str(&in, reader_u32(&in));
        if (bytes.len && !has_damaged_history(r) && head_decode(bytes, &row)) {
            if (!view_row_is_live(r->view, &row.head)) continue;
            open_row(r, key, &row);
        }
        evaluate_key(r, key);
    }
}

static bool visit_row(void *context, str key, str value)
{
    struct scan *s = context;
    struct run *r = s->run;
    struct kv_row row;

    r->view->steps++;
    if (r->call->rights.len && r->view->kv->span.by_key &&
        r->call->may_read(r->call->context, key)) {
        buf_clear(&s->walker->after_readable);
        buf_append_str(&s->walker->after_readable, key);
        buf_append_u8(&s->walker->after_readable, 0);
    }
    if (!head_decode(value, &row))
        r->view->failed = ERR_CORRUPT;
    else if (search_source_fits(r->request.schema, &row) && is_covered(r, key))
        copy_row(s, key, value, &row.head);
    return !r->view->failed;
}

/* Writes change the meaning of a range-partitioned keyspace's cursors, so that scan goes by keys. */
bool run_walk(struct run *r, struct key_walker *walker, u64 rows)
{
    const struct kv *kv = r->view->kv;
    struct scan s = {.run = r, .walker = walker};
    struct buf next = {0};
    bool more = false;

    if (!goes_on(r)) return false;
    err e = kv->span.by_key
                ? kv_scan_range(kv, 0, buf_str(&walker->from), kv->span.to, rows, visit_row, &s,
                                &next, &more)
                : kv_scan_db(kv, 0, walker->position, rows, visit_row, &s, &walker->position);
    if (e) r->view->failed = e;
    buf_done(&walker->from);
    walker->from = next;
    evaluate_rows(r, buf_str(&s.rows));
    buf_done(&s.rows);
    view_rest(r->view);
    return more || walker->position;
}

void key_walker_done(struct key_walker *walker)
{
    buf_done(&walker->from);
    buf_done(&walker->after_readable);
}

void run_scan(struct run *r)
{
    struct key_walker walker = {0};

    run_let_writes_go_on(r);
    buf_append_str(&walker.from, r->view->kv->span.from);
    while (run_walk(r, &walker, SCAN_ROWS)) continue;
    key_walker_done(&walker);
}
