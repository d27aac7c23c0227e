/* A request with SCAN (cursor.h) in one partition. The index answers for the whole partition if the
 * query has few candidates. Otherwise the partition's keys are read in pages. */
#include "model/search/run.h"

#include "model/kv/history.h"
#include "model/kv/state.h"

/* Writes wait for a page, which therefore needs no list of the keys that changed since its moment. */
#define PAGE_ROWS  4096
#define PAGE_WORK  (32 * MIB)
#define BATCH_ROWS 128

static bool index_may_answer(const struct run *r, const struct local_index *l)
{
    const struct search_request *q = &r->request;

    if (!l) return false;
    bool wants_all = q->query.count == 1 && q->query.nodes[0].kind == QUERY_ALL &&
                     !r->call->rights.len;
    return !(wants_all && l->stored.counts.documents > q->cursor.count);
}

/* False: the results are empty again. */
static bool try_index(struct run *r, struct search_indexes *x, struct local_index *l)
{
    r->candidates_max = r->request.cursor.count;
    if (run_use_index(r, x, l) && !run_is_too_broad(r)) return true;
    search_results_done(&r->results);
    search_results_init(&r->results, &r->request, r->call->bytes_max);
    r->results.meter = &r->meter;
    return false;
}

static bool read_whole(struct run *r, struct search_indexes *x, struct local_index *l)
{
    const struct search_request *q = &r->request;

    if (q->in_keys)
        run_named_keys(r);
    else if (index_may_answer(r, l))
        return try_index(r, x, l);
    else if (kv_key_count(r->view->kv) <= q->cursor.count)
        run_scan(r);
    else
        return false;
    return true;
}

static void continue_in_next_partition(struct run *r)
{
    const struct span *span = &r->view->kv->span;
    struct search_cursor next = {span->by_key ? CURSOR_KEY : CURSOR_POSITION, .key = span->to,
                                 .position = ((u64)span->slot_last + 1) << 48};

    if (span->by_key ? !span->to.len : span->slot_last == SLOTS - 1) next.kind = CURSOR_FIRST;
    search_cursor_encode(&next, &r->next_cursor);
}

struct readable_search {
    struct run *run;
    struct buf *from, *least; /* `least` is empty until a key is found */
};

static void note_key(void *context, str key)
{
    struct readable_search *s = context;
    const struct search_call *call = s->run->call;

    if (str_compare(key, buf_str(s->from)) < 0 || !kv_has_key(call->view->kv, key)) return;
    if (s->least->len && str_compare(key, buf_str(s->least)) >= 0) return;
    if (!call->may_read(call->context, key)) return;
    buf_clear(s->least);
    buf_append_str(s->least, key);
}

static bool note_row(void *context, str key, str value)
{
    struct readable_search *s = context;

    (void)value;
    s->run->view->steps++;
    note_key(s, key);
    return true;
}

/* Finds the first readable key at or after `from`, while writes go on. A key of a past moment has
 * either changed since, or is in the store. False: the partition has no such key. */
static bool find_readable_key(struct run *r, struct buf *from, struct buf *out)
{
    struct readable_search s = {r, from, out};
    struct view *v = r->view;
    bool more = true;

    if (r->is_past) history_each_changed(v, 0, note_key, &s);
    v->scans = r->is_past && !v->failed && v->kv->history->met_damage;
    while (more && !v->failed && (!out->len || str_compare(buf_str(from), buf_str(out)) < 0)) {
        struct buf next = {0};
        v->failed = kv_scan_range(v->kv, 0, buf_str(from), v->kv->span.to, BATCH_ROWS, note_row, &s,
                                  &next, &more);
        buf_done(from);
        *from = next;
        view_rest(v);
    }
    return out->len > 0;
}

/* A cursor must not reveal a key that the user may not read. */
static void read_page(struct run *r, struct search_cursor at)
{
    struct key_walker walker = {.position = at.position};
    bool hides_keys = at.kind == CURSOR_KEY && r->call->rights.len, more = true;
    u64 page_rows = u64_min(at.count, PAGE_ROWS), batch_rows = u64_min(at.count, BATCH_ROWS);
    /* find_readable_key reads the whole history, which would be quadratic over many short gaps. */
    u64 hidden_rows_max = r->is_past ? r->view->kv->history->bytes / KIB : 0;

    r->view->lets_indexes_change = true;
    buf_append_str(&walker.from, at.key);
    for (u64 rows = 0; more; rows += batch_rows) {
        bool is_full = rows >= page_rows || r->meter.total >= PAGE_WORK;
        if (is_full && (!hides_keys || walker.after_readable.len || rows > hidden_rows_max)) break;
        more = run_walk(r, &walker, batch_rows);
    }
    if (more && hides_keys && !walker.after_readable.len)
        more = find_readable_key(r, &walker.from, &walker.after_readable);
    at.position = walker.position;
    at.key = buf_str(hides_keys ? &walker.after_readable : &walker.from);
    if (more)
        search_cursor_encode(&at, &r->next_cursor);
    else
        continue_in_next_partition(r);
    key_walker_done(&walker);
}

static bool is_inside(const struct span *span, const struct search_cursor *at)
{
    u64 slot = at->position >> 48;

    if (span->by_key) return at->kind == CURSOR_KEY && span_has(span, at->key);
    return at->kind == CURSOR_POSITION && slot >= span->slot_first && slot <= span->slot_last;
}

const char *run_page(struct run *r, struct search_indexes *x, struct local_index *l)
{
    const struct span *span = &r->view->kv->span;
    struct search_cursor at = r->request.cursor;

    if (at.kind == CURSOR_ALL) return read_whole(r, x, l) ? NULL : SEARCH_NEEDS_PAGES;
    if (at.kind == CURSOR_FIRST) at.kind = span->by_key ? CURSOR_KEY : CURSOR_POSITION;
    if (!is_inside(span, &at)) return "ERR invalid cursor";
    bool is_at_start = span->by_key ? str_equal(at.key, span->from)
                                    : at.position == (u64)span->slot_first << 48;
    bool uses_index = is_at_start && !at.skips_index && index_may_answer(r, l);
    at.skips_index = true;
    if (!uses_index) {
        read_page(r, at);
        return NULL;
    }
    continue_in_next_partition(r); /* before writes go on, which may change the span */
    if (try_index(r, x, l)) return NULL;
    buf_clear(&r->next_cursor);
    search_cursor_encode(&at, &r->next_cursor);
    return NULL;
}
