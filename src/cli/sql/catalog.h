/* Finds the indexes of a keyspace, and lists all tables in the table `columns`. */
#pragma once

#include "cli/sql/index_table.h"

extern const struct sql_table sql_columns_table;

/* The table for an index or an alias. The name of an index may differ in case, as in SQL. NULL:
 * there is none, or the client has an error. The caller frees the result. */
struct sql_index *sql_catalog_find(struct sql_client *client, str table_name);

/* Definitions have no history, so pages of one snapshot could come from two definitions. False:
 * the index has changed since sql_catalog_find, or the client has another error. */
bool sql_catalog_confirm(struct sql_client *client, const struct sql_index *x);
