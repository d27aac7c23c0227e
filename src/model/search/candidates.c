/* Which documents a query has to look at. Each condition maps to ranges of postings. Of an AND, the
 * side with fewer postings is enough; a NOT can match any document. */
#include "model/search/index_internal.h"

#include "base/mutant.h"

#include <math.h>

#define UNBOUNDED UINT32_MAX /* as a count: all documents */
#define FIND_COST 512        /* in bytes scanned */
/* Beyond these, the cells of geo_cover may miss a part of the circle. */
#define COVERED_RADIUS_MAX   500e3
#define COVERED_LATITUDE_MAX 60

struct planner {
    struct search_index *index;
    const struct search_schema *schema;
    struct doc_meter *meter;
    struct search_candidates *out; /* NULL: postings are only counted */
    u64 count;
};

static void add(struct planner *p, struct search_document *d)
{
    struct search_candidates *c = p->out;

    if (!d || d->seen_by == p->index->queries) return;
    d->seen_by = p->index->queries;
    d->refs++;
    c->at = mem_grow((void *)c->at, c->count, &c->cap, sizeof *c->at);
    c->at[c->count++] = d;
}

/* The postings whose terms begin with anything from `low` to `high`. */
static void visit(struct planner *p, struct posting low, struct posting high)
{
    struct tree_cursor at;
    str posting;

    if (!doc_spend(p->meter, FIND_COST)) return;
    while (high.bytes[high.len - 1] == UINT8_MAX) high.len--; /* ends at the kind */
    high.bytes[high.len - 1]++;
    posting_find(p->index, &high, &at);
    u64 end = at.rank;
    posting_find(p->index, &low, &at);
    p->count += end - u64_min(end, at.rank);
    while (p->out && at.rank < end && doc_spend(p->meter, 32)) {
        err e = tree_next_key(&at, &posting);
        assert(!e);
        add(p, p->index->slots[get_u32be(posting.at + posting.len - 4)].document);
    }
}

static void visit_term(struct planner *p, struct search_term t, bool is_prefix)
{
    struct posting posting = posting_of(&t);

    posting.len += !is_prefix; /* the zero after the term */
    visit(p, posting, posting);
}

static void visit_orders(struct planner *p, u8 field, u64 low, u64 high)
{
    u8 bounds[2][8];

    put_u64be(bounds[0], low);
    put_u64be(bounds[1], high);
    visit(p, posting_of(&(struct search_term){field, TERM_VALUE, str_from(bounds[0], 8)}),
          posting_of(&(struct search_term){field, TERM_VALUE, str_from(bounds[1], 8)}));
}

static void visit_circle(struct planner *p, const struct query_node *n)
{
    struct geo_range cells[GEO_CELLS] = {{0, UINT64_MAX}};
    u32 count = 1;

    if (n->radius <= COVERED_RADIUS_MAX && fabs(n->center.latitude) <= COVERED_LATITUDE_MAX)
        count = geo_cover(&(struct geo_shape){.center = n->center, .radius = n->radius + 1}, cells);
    for (u32 i = 0; i < count; i++) visit_orders(p, n->field, cells[i].from, cells[i].to - 1);
}

static str fixed_start(str pattern)
{
    size_t len = 0;

    while (len < pattern.len && pattern.at[len] != '*' && pattern.at[len] != '?' &&
           pattern.at[len] != '\\')
        len++;
    return str_from(pattern.at, len);
}

static str longest_word(str phrase)
{
    str longest = {0};

    for (struct reader r = reader_of(phrase); reader_left(&r);) {
        str word = reader_str(&r, reader_u32(&r));
        if (word.len > longest.len) longest = word;
    }
    return longest;
}

static void visit_text(struct planner *p, const struct query_node *n, u8 field)
{
    str text = n->kind == QUERY_PATTERN  ? fixed_start(n->text)
               : n->kind == QUERY_PHRASE ? longest_word(n->text)
                                         : n->text;

    if (n->kind == QUERY_SUFFIX || n->kind == QUERY_INFIX) text = STR("");
    visit_term(p, (struct search_term){field, TERM_VALUE, text}, n->kind >= QUERY_PREFIX);
    if (!n->stem.at) return;
    visit_term(p, (struct search_term){field, TERM_STEM, n->stem}, false);
    if (!str_equal(n->stem, n->text))
        visit_term(p, (struct search_term){field, TERM_VALUE, n->stem}, false);
}

static void visit_condition(struct planner *p, const struct query_node *n)
{
    if (n->kind == QUERY_MISSING)
        visit_term(p, (struct search_term){n->field, TERM_MISSING, STR("")}, false);
    if (n->kind == QUERY_RANGE) visit_orders(p, n->field, n->low, n->high);
    if (n->kind == QUERY_CIRCLE) visit_circle(p, n);
    for (u32 field = 0; n->kind >= QUERY_PHRASE && field < p->schema->field_count; field++)
        if (query_looks_in(p->schema, n, field)) visit_text(p, n, (u8)field);
}

struct estimate {
    u64 count;
    bool is_chosen;
};

static u32 left_of(const struct search_query *q, u32 at) { return q->nodes[at - 1].begin - 1; }

static void estimate_all(struct planner *p, const struct search_query *q, struct estimate *e)
{
    for (u32 i = 0; i < q->count; i++) {
        enum query_kind kind = q->nodes[i].kind;
        p->count = 0;
        if (kind == QUERY_AND)
            p->count = u64_min(e[left_of(q, i)].count, e[i - 1].count);
        else if (kind == QUERY_OR)
            p->count = e[left_of(q, i)].count + e[i - 1].count;
        else if (kind == QUERY_NOT || kind == QUERY_ALL)
            p->count = UNBOUNDED;
        else
            visit_condition(p, &q->nodes[i]);
        e[i].count = u64_min(p->count, UNBOUNDED);
    }
}

static void collect_chosen(struct planner *p, const struct search_query *q, struct estimate *e)
{
    e[q->count - 1].is_chosen = true;
    for (u32 i = q->count; i--;) {
        enum query_kind kind = q->nodes[i].kind;
        if (!e[i].is_chosen || !e[i].count) continue;
        if (kind > QUERY_OR) {
            visit_condition(p, &q->nodes[i]);
            continue;
        }
        struct estimate *left = &e[left_of(q, i)], *right = &e[i - 1];
        left->is_chosen = kind == QUERY_OR || left->count <= right->count;
        right->is_chosen = kind == QUERY_OR || !left->is_chosen;
    }
}

static void begin_query(struct search_index *x)
{
    if (++x->queries) return;
    for (u32 i = 0; i < x->slot_count; i++) /* the counter has wrapped */
        if (x->slots[i].document) x->slots[i].document->seen_by = 0;
    x->queries = 1;
}

void search_index_candidates(struct search_index *x, const struct search_schema *s,
                             const struct search_query *q, u64 now_us, struct doc_meter *meter,
                             struct search_candidates *out)
{
    struct planner p = {.index = x, .schema = s, .meter = meter};
    struct estimate *estimates = mem_zalloc_array(q->count, sizeof *estimates);

    begin_query(x);
    estimate_all(&p, q, estimates);
    p.out = out;
    if (estimates[q->count - 1].count > x->by_key.count) {
        for (u32 i = 0; i < x->slot_count && doc_spend(meter, 16); i++)
            add(&p, x->slots[i].document);
    } else {
        collect_chosen(&p, q, estimates);
        if (!MUTANT(index_misses_expired_field)) visit_orders(&p, FIELD_STALE_AT, 0, now_us);
    }
    mem_free(estimates);
}

u64 search_index_next_stale(struct search_index *x, u64 now_us)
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

void search_candidates_done(struct search_candidates *c)
{
    for (u32 i = 0; i < c->count; i++)
        if (c->at[i]) search_document_unref(c->at[i]);
    mem_free((void *)c->at);
    *c = (struct search_candidates){0};
}
