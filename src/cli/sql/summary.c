/* See summary.h. Each page of FT.AGGREGATE with SCAN has one group, or none. */
#include "cli/sql/summary.h"

#include "base/mutant.h"

#include <math.h>

#define PAGE_DOCUMENTS 32768

enum { COUNT, SUM, MIN, MAX, HAS_FRACTION, REDUCERS }; /* count() has only the first */

struct partial {
    i64 count, sum, min, max;
    double bound; /* of the magnitude of any partial sum, in any order */
};

/* ---- The request ---- */

static void move_word(struct sql_batch *b, struct buf *word)
{
    sql_batch_add(b, buf_str(word));
    buf_done(word);
}

/* Column 2n says whether aggregate n has a value, and column 2n + 1 whether that has a fraction. */
static void add_applies(struct sql_batch *b, const struct sql_aggregate *a, u32 n)
{
    struct buf word = {0};
    str f = a->field->name;

    for (u32 i = 0; i < (a->function == SQL_COUNT ? 1 : 2); i++) {
        if (i)
            buf_printf(&word, "case(exists(@%.*s),ceil(@%.*s)-floor(@%.*s),0)", STR_ARG(f),
                       STR_ARG(f), STR_ARG(f));
        else
            buf_printf(&word, "exists(@%.*s)", STR_ARG(f));
        sql_batch_add_text(b, "APPLY");
        move_word(b, &word);
        sql_batch_add_text(b, "AS");
        sql_batch_add_number(b, 2 * n + i);
    }
}

static u32 reducers_of(const struct sql_aggregate *a)
{
    return a->function == SQL_COUNT ? 1 : REDUCERS;
}

static void add_reducers(struct sql_batch *b, const struct sql_aggregate *a, u32 n)
{
    static const char *const names[REDUCERS] = {"SUM", "SUM", "MIN", "MAX", "MAX"};

    for (u32 i = 0; i < reducers_of(a); i++) {
        struct buf word = {0};
        sql_batch_add_text(b, "REDUCE");
        sql_batch_add_text(b, a->field ? names[i] : "COUNT");
        sql_batch_add_number(b, a->field != NULL);
        if (a->field && (i == COUNT || i == HAS_FRACTION)) {
            sql_batch_add_number(b, 2 * n + (i == HAS_FRACTION));
        } else if (a->field) {
            buf_printf(&word, "@%.*s", STR_ARG(a->field->name));
            move_word(b, &word);
        }
        sql_batch_add_text(b, "AS");
        sql_batch_add_number(b, REDUCERS * n + i);
    }
}

static void request_page(struct sql_batch *b, const struct sql_index *x,
                         const struct sql_summary_plan *plan, str cursor)
{
    sql_index_begin_request(x, "FT.AGGREGATE", buf_str(&plan->query), cursor, PAGE_DOCUMENTS, b);
    for (u32 n = 0; n < plan->count; n++)
        if (plan->aggregates[n].field) add_applies(b, &plan->aggregates[n], n);
    sql_batch_add_text(b, "GROUPBY");
    sql_batch_add_number(b, 0);
    for (u32 n = 0; n < plan->count; n++) add_reducers(b, &plan->aggregates[n], n);
}

/* ---- The replies ---- */

/* False: the result could differ from SQLite's, whose sum() adds integers and avg() doubles. */
static bool merge(struct partial *p, const struct sql_aggregate *a, struct resp_reply *r)
{
    i64 page[REDUCERS] = {0};
    bool are_integers = true, adds = a->function != SQL_MIN && a->function != SQL_MAX;

    for (u32 i = 0; i < reducers_of(a); i++) {
        resp_reply_skip(r); /* the name */
        bool is_integer = !resp_reply_null(r) && str_to_i64(resp_reply_string(r), &page[i]);
        if (i == COUNT && !is_integer) return false;
        are_integers &= is_integer || (i == SUM && !adds);
    }
    if (!page[COUNT]) return true;
    double bound = fmax(fabs((double)page[MIN]), fabs((double)page[MAX]));
    if (adds) {
        bound *= (double)page[COUNT];
        p->bound += bound;
    }
    if (!are_integers || page[HAS_FRACTION] || (bound >= 0x1p53 && !MUTANT(sql_sum_is_rounded)) ||
        p->bound >= (a->function == SQL_SUM ? 0x1p62 : 0x1p53))
        return false;
    if (!p->count || page[MIN] < p->min) p->min = page[MIN];
    if (!p->count || page[MAX] > p->max) p->max = page[MAX];
    return !__builtin_add_overflow(p->count, page[COUNT], &p->count) &&
           !(adds && __builtin_add_overflow(p->sum, page[SUM], &p->sum));
}

static bool merge_page(struct resp_reply r, const struct sql_summary_plan *plan,
                       struct partial *partials, struct buf *cursor)
{
    if (!sql_index_take_cursor(&r, cursor)) return false;
    bool has_group = resp_reply_array(&r) == 2;
    resp_reply_skip(&r); /* the number of groups */
    if (has_group) (void)resp_reply_array(&r);
    for (u32 n = 0; n < plan->count && has_group; n++)
        if (!merge(&partials[n], &plan->aggregates[n], &r)) return false;
    return !r.is_bad;
}

static struct sql_value value_of(const struct partial *p, enum sql_function function)
{
    if (function == SQL_COUNT) return sql_integer(p->count);
    if (function == SQL_TOTAL) return sql_real((double)p->sum);
    if (!p->count) return (struct sql_value){0};
    if (function == SQL_AVG) return sql_real((double)p->sum / (double)p->count);
    return sql_integer(function == SQL_SUM ? p->sum : function == SQL_MIN ? p->min : p->max);
}

/* A refusal, as of an older node or for a user without FT.AGGREGATE, leaves the work to SQLite. */
static bool is_refusal(struct resp_reply r)
{
    return resp_reply_is_error(r, "ERR") || resp_reply_is_error(r, "NOPERM") ||
           resp_reply_is_error(r, "TOOBIG");
}

bool sql_summarize(str text, const struct sql_index *x, struct sql_client *client,
                   struct sql_value row[SQL_AGGREGATES_MAX])
{
    struct partial partials[SQL_AGGREGATES_MAX] = {0};
    struct sql_summary_plan plan = {0};
    struct sql_batch page = {0};
    struct buf cursor = {0};
    bool ok = sql_summary_parse(text, x, &plan);

    buf_append_u8(&cursor, '0');
    while (ok) {
        request_page(&page, x, &plan, buf_str(&cursor));
        ok = sql_client_read(client, &page);
        if (!ok) break;
        struct resp_reply reply = sql_batch_reply(&page, 0);
        if (resp_reply_is_error(reply, "") && !is_refusal(reply)) sql_client_reject(client, reply);
        ok = merge_page(reply, &plan, partials, &cursor);
        if (str_equal(buf_str(&cursor), STR("0"))) break;
    }
    for (u32 n = 0; n < plan.count && ok; n++)
        row[n] = value_of(&partials[n], plan.aggregates[n].function);
    buf_done(&cursor);
    buf_done(&plan.query);
    sql_batch_done(&page);
    return ok;
}
