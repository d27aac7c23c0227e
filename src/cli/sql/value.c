#include "cli/sql/value.h"

#include "model/search/words.h"

#include <math.h>

bool sql_is_text(str bytes)
{
    for (size_t at = 0, len; at < bytes.len; at += len) {
        u8 first = bytes.at[at];
        len = first < 0x80 ? first != 0 : str_utf8(str_from(bytes.at + at, bytes.len - at));
        if (!len) return false;
    }
    return true;
}

struct sql_value sql_string(str bytes)
{
    return (struct sql_value){.type = sql_is_text(bytes) ? SQL_TEXT : SQL_BLOB, .bytes = bytes};
}

/* Unlike str_to_i64, SQLite accepts a plus and leading zeros. */
static bool parse_integer(str text, i64 *out)
{
    bool is_negative = str_begins(text, STR("-"));
    size_t at = is_negative || str_begins(text, STR("+"));

    for (*out = 0; at < text.len; at++) {
        int digit = text.at[at] - '0';
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(*out, 10, out) ||
            __builtin_add_overflow(*out, is_negative ? -digit : digit, out))
            return false;
    }
    return true;
}

struct sql_value sql_number(str text)
{
    i64 integer;
    double real;

    if (!search_parse_number(text, &real)) return (struct sql_value){0};
    if (parse_integer(text, &integer)) return sql_integer(integer);
    return fabs(real) < 0x1p63 && real == trunc(real) ? sql_integer((i64)real) : sql_real(real);
}

struct sql_value *sql_rows_add(struct sql_rows *rows)
{
    size_t row_bytes = rows->width * sizeof *rows->values;

    rows->values = mem_grow(rows->values, rows->count, &rows->cap, row_bytes);
    return memset(rows->values + (size_t)rows->count++ * rows->width, 0, row_bytes);
}

void sql_rows_clear(struct sql_rows *rows)
{
    rows->count = 0;
    mem_arena_reset(&rows->strings);
}

void sql_rows_done(struct sql_rows *rows)
{
    mem_free(rows->values);
    mem_arena_done(&rows->strings);
    *rows = (struct sql_rows){.width = rows->width};
}

str sql_copy(struct mem_arena *arena, str bytes)
{
    u8 *copy = mem_arena_alloc(arena, bytes.len + 1);

    mem_copy(copy, bytes.at, bytes.len);
    copy[bytes.len] = 0;
    return str_from(copy, bytes.len);
}
