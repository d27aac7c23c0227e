/* The candidates of a query in a table. See table.h. */
#include "model/search/plan.h"
#include "model/search/table.h"

#define FIND_COST 512 /* in bytes scanned */

struct table_search {
    struct plan plan;
    struct search_table *table;
    struct doc_meter *meter;
    struct search_documents *out; /* NULL: postings are only counted */
};

static void add(struct table_search *s, struct search_document *d)
{
    if (!d || d->is_deleted || d->seen_by == s->table->queries) return;
    d->seen_by = s->table->queries;
    search_documents_add(s->out, d);
}

static u64 visit(struct plan *plan, const struct term_range *range)
{
    struct table_search *s = CONTAINER_OF(plan, struct table_search, plan);
    struct posting low = posting_of(&range->low), high = posting_of(&range->high);
    struct tree_cursor at;
    str posting;

    if (!doc_spend(s->meter, FIND_COST)) return 0;
    low.len += range->is_exact; /* the zero after the term */
    high.len += range->is_exact;
    while (high.bytes[high.len - 1] == UINT8_MAX) high.len--; /* ends at the kind */
    high.bytes[high.len - 1]++;
    posting_find(s->table, &high, &at);
    u64 end = at.rank;
    posting_find(s->table, &low, &at);
    u64 count = end - u64_min(end, at.rank);
    while (s->out && at.rank < end && doc_spend(s->meter, 32)) {
        err e = tree_next_key(&at, &posting);
        assert(!e);
        add(s, s->table->slots[get_u32be(posting.at + posting.len - 4)].document);
    }
    return count;
}

static void begin_query(struct search_table *x)
{
    if (++x->queries) return;
    for (u32 i = 0; i < x->slot_count; i++) /* the counter has wrapped */
        if (x->slots[i].document) x->slots[i].document->seen_by = 0;
    x->queries = 1;
}

void search_table_candidates(struct search_table *x, const struct search_schema *s,
                             const struct search_query *q, u64 now_us, struct doc_meter *meter,
                             struct search_documents *out)
{
    const struct search_term is_long = {FIELD_IS_LONG, TERM_VALUE, STR("")};
    struct table_search search = {
        .plan = {.schema = s, .query = q, .visit = visit}, .table = x, .meter = meter};

    begin_query(x);
    bool takes_all = plan_estimate(&search.plan) > x->by_key.count;
    search.out = out;
    for (u32 i = 0; takes_all && i < x->slot_count && doc_spend(meter, 16); i++)
        add(&search, x->slots[i].document);
    if (!takes_all) {
        plan_visit_chosen(&search.plan);
        plan_visit_stale(&search.plan, now_us);
        (void)visit(&search.plan, &(struct term_range){is_long, is_long, true});
    }
    plan_done(&search.plan);
}

u64 search_table_next_stale(struct search_table *x, u64 now_us)
{
    struct posting after = {{FIELD_STALE_AT, TERM_VALUE}, 2 + 8};
    struct tree_cursor at;
    str posting;

    put_u64be(after.bytes + 2, now_us + 1);
    posting_find(x, &after, &at);
    if (at.rank == x->tree.count) return UINT64_MAX;
    err e = tree_next_key(&at, &posting);
    assert(!e);
    return get_u64be(posting.at + 2);
}
