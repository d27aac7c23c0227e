/* A table as a source of rows. virtual_table.c presents it to SQLite. */
#pragma once

#include "cli/sql/client.h"
#include "cli/sql/filter.h"

enum sql_column_flags {
    SQL_PRIMARY = BIT(0),  /* part of the primary key, which every row must have */
    SQL_HIDDEN = BIT(1),   /* left out of `SELECT *` */
    SQL_ARGUMENT = BIT(2), /* hidden, set by `FROM table(argument)`, and first in a filter */
    SQL_LOOKUP = BIT(3),   /* an equality on it needs no scan */
};

struct sql_column {
    const char *name, *type;
    u32 flags;
    u32 operators; /* a bit for each sql_operator that the table can push down */
};

struct sql_scan {
    /* Adds the next rows, possibly none, or sets `is_done`, or both. The rows may borrow from the
     * scan until the next call. False: the client has the error. */
    bool (*next)(struct sql_scan *scan, struct sql_rows *rows);
    void (*close)(struct sql_scan *scan);
    bool is_done;
};

struct sql_table {
    const char *name;
    const struct sql_column *columns;
    u32 column_count;
    /* The filter outlives the scan. A column that the filter does not use may stay NULL, unless it
     * is primary. */
    struct sql_scan *(*scan)(const struct sql_table *table, struct sql_client *client,
                             const struct sql_filter *filter);
};
