/* Which postings a query has to read. Each condition maps to ranges of terms. Of an AND, the side
 * with fewer postings is enough; a NOT can match any document. */
#pragma once

#include "model/search/query.h"

#define PLAN_UNBOUNDED UINT32_MAX /* as a count: all documents */

struct term_range { /* the terms that begin with anything from `low` to `high` */
    struct search_term low, high;
    bool is_exact; /* only the term `low`, which equals `high` */
};

struct plan { /* the caller sets the first three members */
    const struct search_schema *schema;
    const struct search_query *query;
    /* Returns the number of the range's postings, or an estimate that is 0 only for no posting. */
    u64 (*visit)(struct plan *p, const struct term_range *range);
    u64 count;
    struct plan_estimate *estimates;
};

/* Visits the ranges of all conditions, and returns the postings of the best choice. */
u64 plan_estimate(struct plan *p);
/* After a bounded estimate: visits the ranges of that choice. */
void plan_visit_chosen(struct plan *p);
void plan_visit_stale(struct plan *p, u64 now_us);
void plan_done(struct plan *p);
