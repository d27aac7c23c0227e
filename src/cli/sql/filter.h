/* The conditions of a statement on one table, and their translation for the nodes.
 *
 * Each translation selects a superset of the rows that satisfy the conditions, and SQLite checks
 * every condition again. So a translation may ignore a condition, but must never be stricter. */
#pragma once

#include "base/buf.h"
#include "cli/sql/value.h"

enum sql_operator { SQL_EQ, SQL_GT, SQL_GE, SQL_LT, SQL_LE, SQL_LIKE, SQL_GLOB, SQL_OPERATORS };

#define SQL_RANGE_OPERATORS (BIT(SQL_EQ) | BIT(SQL_GT) | BIT(SQL_GE) | BIT(SQL_LT) | BIT(SQL_LE))

struct sql_condition {
    u32 column;
    enum sql_operator op;
    const struct sql_value *values; /* none is NULL; several only with SQL_EQ, for IN */
    u32 count;                      /* at least 1 */
};

#define SQL_CONDITIONS_MAX 16

struct sql_filter { /* a conjunction */
    struct sql_condition conditions[SQL_CONDITIONS_MAX];
    u32 count;
    u64 used_columns; /* a bit for each; the last bit stands for all further columns */
};

static inline bool sql_filter_uses(const struct sql_filter *f, u32 column)
{
    return f->used_columns >> (column < 63 ? column : 63) & 1;
}

/* An equality of the column with at most `count_max` values that are all strings, or NULL. Numbers
 * do not qualify, because SQL may convert the column: '05' can equal 5. */
const struct sql_condition *sql_filter_strings(const struct sql_filter *f, u32 column,
                                               u32 count_max);

struct sql_bound {
    double number;
    bool is_exclusive;
};
struct sql_range {
    struct sql_bound low, high;
};

/* The bounds of a numeric column, for nodes that compare doubles. False: there is no bound, and
 * *out is the whole range. */
bool sql_filter_range(const struct sql_filter *f, u32 column, struct sql_range *out);
/* As ZRANGE and FT.SEARCH read a bound: `5`, `(5` or `-inf`. */
void sql_put_bound(struct buf *out, struct sql_bound bound);

/* Appends a pattern for SCAN's MATCH, from the longest literal prefix of a LIKE or GLOB. False:
 * there is no such prefix. */
bool sql_filter_put_pattern(const struct sql_filter *f, u32 column, struct buf *out);
