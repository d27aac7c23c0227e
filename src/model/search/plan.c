/* See plan.h. */
#include "model/search/plan.h"

#include "base/mutant.h"
#include "model/search/document.h"

#include <math.h>

/* Beyond these, the cells of geo_cover may miss a part of the circle. */
#define COVERED_RADIUS_MAX   500e3
#define COVERED_LATITUDE_MAX 60

static void visit_term(struct plan *p, struct search_term t, bool is_prefix)
{
    p->count += p->visit(p, &(struct term_range){t, t, !is_prefix});
}

static void visit_orders(struct plan *p, u8 field, u64 low, u64 high)
{
    u8 bounds[2][8];

    put_u64be(bounds[0], low);
    put_u64be(bounds[1], high);
    p->count += p->visit(p, &(struct term_range){{field, TERM_VALUE, str_from(bounds[0], 8)},
                                                 {field, TERM_VALUE, str_from(bounds[1], 8)},
                                                 low == high});
}

static void visit_circle(struct plan *p, const struct query_node *n)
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

static void visit_text(struct plan *p, const struct query_node *n, u8 field)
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

static void visit_condition(struct plan *p, const struct query_node *n)
{
    if (n->kind == QUERY_MISSING)
        visit_term(p, (struct search_term){n->field, TERM_MISSING, STR("")}, false);
    if (n->kind == QUERY_RANGE) visit_orders(p, n->field, n->low, n->high);
    if (n->kind == QUERY_CIRCLE) visit_circle(p, n);
    for (u32 field = 0; n->kind >= QUERY_PHRASE && field < p->schema->field_count; field++)
        if (query_looks_in(p->schema, n, field)) visit_text(p, n, (u8)field);
}

struct plan_estimate {
    u64 count;
    bool is_negated, is_chosen;
};

static u32 left_of(const struct search_query *q, u32 at) { return q->nodes[at - 1].begin - 1; }

u64 plan_estimate(struct plan *p)
{
    const struct search_query *q = p->query;

    if (!p->estimates) p->estimates = mem_zalloc_array(q->count, sizeof *p->estimates);
    struct plan_estimate *e = p->estimates;
    for (u32 i = q->count, negated_from = q->count; i--;) {
        e[i].is_negated = i >= negated_from;
        if (!e[i].is_negated && q->nodes[i].kind == QUERY_NOT) negated_from = q->nodes[i].begin;
    }
    for (u32 i = 0; i < q->count; i++) {
        enum query_kind kind = q->nodes[i].kind;
        if (e[i].is_negated) continue;
        p->count = 0;
        if (kind == QUERY_AND)
            p->count = u64_min(e[left_of(q, i)].count, e[i - 1].count);
        else if (kind == QUERY_OR)
            p->count = e[left_of(q, i)].count + e[i - 1].count;
        else if (kind == QUERY_NOT || kind == QUERY_ALL)
            p->count = PLAN_UNBOUNDED;
        else
            visit_condition(p, &q->nodes[i]);
        e[i].count = u64_min(p->count, PLAN_UNBOUNDED);
    }
    return e[q->count - 1].count;
}

void plan_visit_chosen(struct plan *p)
{
    const struct search_query *q = p->query;
    struct plan_estimate *e = p->estimates;

    e[q->count - 1].is_chosen = true;
    for (u32 i = q->count; i--;) {
        enum query_kind kind = q->nodes[i].kind;
        if (!e[i].is_chosen || !e[i].count) continue;
        if (kind > QUERY_OR) {
            visit_condition(p, &q->nodes[i]);
            continue;
        }
        struct plan_estimate *left = &e[left_of(q, i)], *right = &e[i - 1];
        left->is_chosen = kind == QUERY_OR || left->count <= right->count;
        right->is_chosen = kind == QUERY_OR || !left->is_chosen;
    }
}

void plan_visit_stale(struct plan *p, u64 now_us)
{
    if (!MUTANT(index_misses_expired_field)) visit_orders(p, FIELD_STALE_AT, 0, now_us);
}

void plan_done(struct plan *p) { mem_free(p->estimates); }
