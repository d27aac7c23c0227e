/* Writes a result as a table, as CSV or as JSON. docs/how-to/sql.md describes the formats. The
 * output is always valid UTF-8. Exact CSV and JSON keep every byte of every value. */
#pragma once

#include "cli/sql/spool.h"
#include "cli/sql/value.h"

enum sql_format {
    SQL_FORMAT_TABLE,
    SQL_FORMAT_CSV,
    SQL_FORMAT_EXACT_CSV,
    SQL_FORMAT_JSON,
    SQL_FORMATS
};

struct sql_summary {       /* only JSON shows it */
    const char *timestamp; /* empty: there was no snapshot */
    u64 requests, rows_read;
};

struct sql_writer {
    enum sql_format format;
    struct sql_spool *out;
    struct problem *error;
    u32 width;
    u64 row_count;
    struct buf line;

    /* A table needs the widths of all its rows before its first line. */
    struct sql_spool cells;
    struct sql_table_column {
        size_t width;
        bool has_numbers, has_strings;
    } * columns;
};

/* Each function that returns false has set *error. The caller calls sql_writer_done in any case. */
bool sql_writer_begin(struct sql_writer *w, enum sql_format format, const str *names, u32 count,
                      struct sql_spool *out, struct problem *error);
bool sql_writer_add_row(struct sql_writer *w, const struct sql_value *row);
bool sql_writer_end(struct sql_writer *w, const struct sql_summary *summary); /* seals `out` */
void sql_writer_done(struct sql_writer *w);
