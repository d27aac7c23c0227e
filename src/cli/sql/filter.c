#include "cli/sql/filter.h"

#include <math.h>

#define EXACT_MAX        0x1p53 /* a double holds every integer of smaller magnitude */
#define PREFIX_BYTES_MAX 256

static bool all_values(const struct sql_condition *c, bool (*test)(struct sql_value))
{
    for (u32 i = 0; i < c->count; i++)
        if (!test(c->values[i])) return false;
    return true;
}

const struct sql_condition *sql_filter_strings(const struct sql_filter *f, u32 column,
                                               u32 count_max)
{
    for (const struct sql_condition *c = f->conditions; c < f->conditions + f->count; c++)
        if (c->column == column && c->op == SQL_EQ && c->count <= count_max &&
            all_values(c, sql_is_string))
            return c;
    return NULL;
}

/* ---- Ranges ---- */

/* Rounding is monotonic, but it can make two large integers equal. Their bound is inclusive. */
static struct sql_bound bound_of(struct sql_value v, bool is_exclusive)
{
    double number = v.type == SQL_INTEGER ? (double)v.integer : v.real;

    return (struct sql_bound){number, is_exclusive && fabs(number) < EXACT_MAX};
}

static void narrow(struct sql_range *r, const struct sql_condition *c)
{
    struct sql_bound low = bound_of(c->values[0], c->op == SQL_GT || c->op == SQL_LT), high = low;

    for (u32 i = 1; i < c->count; i++) {
        low.number = fmin(low.number, bound_of(c->values[i], false).number);
        high.number = fmax(high.number, bound_of(c->values[i], false).number);
    }
    if (c->op != SQL_LT && c->op != SQL_LE && low.number > r->low.number) r->low = low;
    if (c->op != SQL_GT && c->op != SQL_GE && high.number < r->high.number) r->high = high;
}

bool sql_filter_range(const struct sql_filter *f, u32 column, struct sql_range *out)
{
    bool is_bounded = false;

    *out = (struct sql_range){.low = {.number = -INFINITY}, .high = {.number = INFINITY}};
    for (const struct sql_condition *c = f->conditions; c < f->conditions + f->count; c++) {
        if (c->column != column || !(BIT(c->op) & SQL_RANGE_OPERATORS)) continue;
        if (!all_values(c, sql_is_number)) continue;
        narrow(out, c);
        is_bounded = true;
    }
    return is_bounded;
}

void sql_put_bound(struct buf *out, struct sql_bound bound)
{
    buf_printf(out, "%s%.17g", bound.is_exclusive ? "(" : "", bound.number);
}

/* ---- Patterns ---- */

/* It ends before any byte outside ASCII, which SQLite matches by code point. */
static str literal_prefix(const struct sql_condition *c)
{
    const char *wildcards = c->op == SQL_LIKE ? "%_" : "*?[";
    str pattern = c->values[0].bytes;
    size_t len = 0;

    while (len < size_min(pattern.len, PREFIX_BYTES_MAX) && pattern.at[len] &&
           pattern.at[len] < 0x80 && !strchr(wildcards, pattern.at[len]))
        len++;
    return str_from(pattern.at, len);
}

bool sql_filter_put_pattern(const struct sql_filter *f, u32 column, struct buf *out)
{
    str prefix = {0};
    bool ignores_case = false;

    for (const struct sql_condition *c = f->conditions; c < f->conditions + f->count; c++) {
        if (c->column != column || (c->op != SQL_LIKE && c->op != SQL_GLOB)) continue;
        if (c->values[0].type != SQL_TEXT || literal_prefix(c).len <= prefix.len) continue;
        prefix = literal_prefix(c);
        ignores_case = c->op == SQL_LIKE;
    }
    for (size_t i = 0; i < prefix.len; i++) {
        int c = prefix.at[i], lower = c | 0x20;
        if (ignores_case && lower >= 'a' && lower <= 'z')
            buf_printf(out, "[%c%c]", lower, lower ^ 0x20);
        else
            buf_printf(out, "%s%c", strchr("*?[]\\", c) ? "\\" : "", c);
    }
    if (prefix.len) buf_append_u8(out, '*');
    return prefix.len > 0;
}
