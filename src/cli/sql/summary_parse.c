/* See summary.h. Quotes, comments and all other syntax match nothing here. */
#include "cli/sql/summary.h"

#include <ctype.h>

#define EXACT_MAX ((i64)1 << 53)

static bool is_word_byte(u8 byte) { return isalnum(byte) || byte == '_'; }

/* A word, `<=`, `>=` or one other byte. Empty at the end. */
static str next_token(str *text)
{
    size_t begin = 0;

    while (begin < text->len && isspace(text->at[begin])) begin++;
    size_t end = begin;
    while (end < text->len && is_word_byte(text->at[end])) end++;
    if (end == begin && end < text->len) {
        bool compares = text->at[end] == '<' || text->at[end] == '>';
        end += compares && end + 1 < text->len && text->at[end + 1] == '=' ? 2 : 1;
    }
    str token = str_from(text->at + begin, end - begin);
    *text = str_from(text->at + end, text->len - end);
    return token;
}

static bool take(str *text, const char *token)
{
    str rest = *text;

    if (!str_equal_word(next_token(&rest), str_of(token))) return false;
    *text = rest;
    return true;
}

/* These keywords are values, even if a column has their name. */
static bool is_name(str token)
{
    return token.len && isalpha(token.at[0]) && !str_is_word(token, "null") &&
           !str_is_word(token, "all") && !str_is_word(token, "distinct") &&
           !str_is_word(token, "current_date") && !str_is_word(token, "current_time") &&
           !str_is_word(token, "current_timestamp");
}

static const struct search_field *take_field(str *text, const struct sql_index *x)
{
    str token = next_token(text);

    for (u32 i = 0; i < x->schema->field_count && is_name(token); i++) {
        const struct search_field *f = &x->schema->fields[i];
        str column = str_of(x->table.columns[SQL_FIRST_FIELD_COLUMN + i].name);
        if (f->type == FIELD_NUMERIC && str_equal_word(column, token) && str_equal(column, f->name))
            return f;
    }
    return NULL;
}

static bool take_aggregate(str *text, const struct sql_index *x, struct sql_aggregate *out)
{
    static const char *const names[SQL_FUNCTIONS] = {"count", "sum", "min", "max", "avg", "total"};

    while (out->function < SQL_FUNCTIONS && !take(text, names[out->function])) out->function++;
    if (out->function == SQL_FUNCTIONS || !take(text, "(")) return false;
    if (out->function != SQL_COUNT || !take(text, "*")) {
        out->field = take_field(text, x);
        if (!out->field) return false;
    }
    return take(text, ")") && (!take(text, "as") || is_name(next_token(text)));
}

/* A query looks at all numbers of a JSON array, but the column has only the first. */
static bool take_condition(str *text, const struct sql_index *x, struct buf *query)
{
    static const char *const operators[] = {
        [SQL_EQ] = "=", [SQL_GT] = ">", [SQL_GE] = ">=", [SQL_LT] = "<", [SQL_LE] = "<="};
    const struct search_field *f = take_field(text, x);
    enum sql_operator op = SQL_EQ;
    i64 number;

    if (!f || field_is(f, FIELD_NOINDEX) || x->schema->on_json) return false;
    while (op < ARRAY_LEN(operators) && !take(text, operators[op])) op++;
    bool is_negative = take(text, "-");
    if (op == ARRAY_LEN(operators) || !str_to_i64(next_token(text), &number) || number >= EXACT_MAX)
        return false;
    struct sql_value value = sql_integer(is_negative ? -number : number);
    u32 column = SQL_FIRST_FIELD_COLUMN + (u32)(f - x->schema->fields);
    if (query->len) buf_append_u8(query, ' ');
    sql_index_put_query(x, &(struct sql_filter){{{column, op, &value, 1}}, .count = 1}, query);
    return true;
}

bool sql_summary_parse(str text, const struct sql_index *x, struct sql_summary_plan *out)
{
    if (!take(&text, "select")) return false;
    do {
        if (out->count == SQL_AGGREGATES_MAX ||
            !take_aggregate(&text, x, &out->aggregates[out->count++]))
            return false;
    } while (take(&text, ","));
    if (!take(&text, "from") || !take(&text, x->table.name)) return false;
    for (bool more = take(&text, "where"); more; more = take(&text, "and"))
        if (!take_condition(&text, x, &out->query)) return false;
    if (!out->query.len) buf_append_u8(&out->query, '*');
    (void)take(&text, ";");
    return !next_token(&text).len;
}
