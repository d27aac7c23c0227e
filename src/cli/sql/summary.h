/* Statements that the nodes compute. SQLite offers no aggregates to a virtual table, so the text of
 * a statement that SQLite has accepted is matched against this form:
 *
 *     SELECT function(column | *) [AS name], ... FROM index [WHERE column op integer AND ...]
 *
 * The nodes compute with doubles, in another order than SQLite. Their result is used only if all
 * values are integers and no partial sum can have been rounded. */
#pragma once

#include "cli/sql/index_table.h"

#define SQL_AGGREGATES_MAX 16

enum sql_function { SQL_COUNT, SQL_SUM, SQL_MIN, SQL_MAX, SQL_AVG, SQL_TOTAL, SQL_FUNCTIONS };

struct sql_summary_plan { /* zero is empty */
    struct sql_aggregate {
        enum sql_function function;
        const struct search_field *field; /* NUMERIC; NULL: count(*) */
    } aggregates[SQL_AGGREGATES_MAX];
    u32 count;
    struct buf query; /* matches exactly the rows of WHERE */
};

/* False: the statement has another form. The caller frees out->query in both cases. */
bool sql_summary_parse(str text, const struct sql_index *x, struct sql_summary_plan *out);

/* Fills the result's only row. False: SQLite has to run the statement, or the client has an error. */
bool sql_summarize(str text, const struct sql_index *x, struct sql_client *client,
                   struct sql_value row[SQL_AGGREGATES_MAX]);
