/* Presents a sql_table to SQLite as a read-only virtual table. */
#pragma once

#include "cli/sql/table.h"

struct sqlite3;
struct sqlite3_value;

struct sql_scan_context { /* shared by the tables of one statement */
    struct sql_client *client;
    bool has_collate; /* the statement may contain COLLATE */
    u64 rows_read;
};

/* The table and the context outlive the database. Returns a result code of SQLite. */
int sql_register_table(struct sqlite3 *db, const struct sql_table *table,
                       struct sql_scan_context *context);

/* Borrows from the value. False: SQLite is out of memory. */
bool sql_value_from_sqlite(struct sqlite3_value *value, struct sql_value *out);
