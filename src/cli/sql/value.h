/* The values of SQL, and rows of them. */
#pragma once

#include "base/arena.h"
#include "base/str.h"

enum sql_type { SQL_NULL, SQL_INTEGER, SQL_REAL, SQL_TEXT, SQL_BLOB };

struct sql_value { /* zero is NULL */
    enum sql_type type;
    union {
        i64 integer;
        double real;
        str bytes; /* borrowed */
    };
};

static inline struct sql_value sql_integer(i64 n)
{
    return (struct sql_value){.type = SQL_INTEGER, .integer = n};
}
static inline struct sql_value sql_real(double x)
{
    return (struct sql_value){.type = SQL_REAL, .real = x};
}
static inline bool sql_is_number(struct sql_value v)
{
    return v.type == SQL_INTEGER || v.type == SQL_REAL;
}
static inline bool sql_is_string(struct sql_value v)
{
    return v.type == SQL_TEXT || v.type == SQL_BLOB;
}

/* UTF-8 without NUL. SQLite's string functions are undefined on other bytes. */
bool sql_is_text(str bytes);
/* TEXT if the bytes are text, else a BLOB. */
struct sql_value sql_string(str bytes);
/* What a NUMERIC column stores for this text: an integer where that is exact, else a real. NULL if
 * an index does not take the text for a number. */
struct sql_value sql_number(str text);

struct sql_rows { /* zero, with `width` set, is empty */
    u32 width, count, cap;
    struct sql_value *values;
    struct mem_arena strings;
};

/* A new row of NULLs. The pointer is valid until the next call. */
struct sql_value *sql_rows_add(struct sql_rows *rows);
static inline const struct sql_value *sql_rows_at(const struct sql_rows *rows, u32 index)
{
    return rows->values + (size_t)index * rows->width;
}
void sql_rows_clear(struct sql_rows *rows);
void sql_rows_done(struct sql_rows *rows);

/* A copy in the arena, with a NUL after its last byte. */
str sql_copy(struct mem_arena *arena, str bytes);
