/* A request with SCAN (cursor.h) in one partition. The index answers for the whole partition if the
 * query has few candidates. Otherwise the partition's keys are read in pages. */
#include "model/search/run.h"

#include "model/kv/state.h"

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

/* A cursor must not reveal a key that the user may not read. */
static void read_page(struct run *r, struct search_cursor at)
{
    struct key_walker walker = {.position = at.position};
    bool hides_keys = at.kind == CURSOR_KEY && r->call->rights.len, more = true;
    u64 page_rows = u64_min(at.count, PAGE_ROWS), batch_rows = u64_min(at.count, BATCH_ROWS);

    run_let_writes_go_on(r);
    buf_append_str(&walker.from, at.key);
    for (u64 rows = 0; more; rows += batch_rows) {
        bool is_full = rows >= page_rows || r->meter.total >= PAGE_WORK;
        if (is_full && (!hides_keys || walker.after_readable.len)) break;
        more = run_walk(r, &walker, batch_rows);
    }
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
