/* A scan that reads key by key. The keys are those of an equality on column 0, or else come from
 * SCAN. The first pages of many keys are requested in one pipeline, and a large collection then
 * continues page by page.
 *
 * A key gives no rows if it has another type, or if the user's key rules forbid reading it. */
#pragma once

#include "cli/sql/table.h"

#define SQL_KEY_COLUMN    0
#define SQL_KEY_OPERATORS (BIT(SQL_EQ) | BIT(SQL_LIKE) | BIT(SQL_GLOB))

struct sql_key_read { /* the progress through one key */
    const struct sql_table *table;
    const struct sql_filter *filter;
    str key;
    u32 page_size;

    /* The reader's members, which are zero for the first page. */
    bool has_more;
    u64 offset;
    char cursor[48];
};

struct sql_key_reader {
    /* Adds the requests for the next page: the same number for every key of a scan, and at most
     * SQL_BATCH_KEPT_MIN. */
    void (*request)(const struct sql_key_read *read, struct sql_batch *batch);
    /* Adds the rows of the replies, none of which is an error. */
    void (*decode)(struct sql_key_read *read, struct resp_reply *replies, struct sql_rows *rows);
    bool has_one_row; /* for each key of the scan's type */
};

/* `type` is the TYPE option of SCAN, or empty. */
struct sql_scan *sql_key_scan_new(const struct sql_key_reader *reader, str type,
                                  const struct sql_table *table, struct sql_client *client,
                                  const struct sql_filter *filter);

/* A new row that has its key. */
struct sql_value *sql_key_add_row(const struct sql_key_read *read, struct sql_rows *rows);
/* False: the text is too long to be a cursor. */
bool sql_key_set_cursor(struct sql_key_read *read, str cursor);
