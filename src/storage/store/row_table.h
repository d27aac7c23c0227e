/* One table of a store by key, for a state machine that reads its rows on demand. The first error
 * stays in `failed`, and the read that met the error finds nothing. The machine returns that error
 * at the end of the request.
 *
 *     struct row_cursor c = row_cursor_open(&table, (struct row_range){from, 1, 256});
 *     while (row_cursor_next(&c)) use(c.key, c.value);
 *     row_cursor_close(&c); */
#pragma once

#include "storage/store/store.h"

/* The rows of this keyspace id are stored as the partition's local rows of STORE_LOCAL_MACHINE, so
 * the table needs no block of ids. A store without a block has this id as `keyspace_first`, and a
 * `keyspace_count` of 0. The table has no pages and no moments, and is never dropped or split. */
#define STORE_LOCAL_TABLE UINT32_MAX
enum { STORE_LOCAL_MACHINE = 3 };

struct row_table {
    struct store *store;
    u32 keyspace;
    err failed;
};

bool row_table_get(struct row_table *t, str key, str *value); /* borrows as store_get does */
void row_table_put(struct row_table *t, str key, str value);
void row_table_delete(struct row_table *t, str key);

/* For the content of a row. Returns is_valid. */
static inline bool row_table_require(struct row_table *t, bool is_valid)
{
    if (!is_valid && !t->failed) t->failed = ERR_CORRUPT;
    return is_valid;
}

struct row_range { /* the keys from `from` on that share its first `prefix_len` bytes */
    str from;
    size_t prefix_len;
    u32 rows; /* that are read at a time */
};

/* A cursor copies rows in batches, so its user may change the rows that it has passed. */
struct row_cursor {
    str key, value; /* valid until the next call */

    struct row_table *table;
    struct buf from, to, batch;
    size_t taken;
    u32 rows;
    bool has_more;
};
struct row_cursor row_cursor_open(struct row_table *t, struct row_range range);
bool row_cursor_next(struct row_cursor *c);
void row_cursor_close(struct row_cursor *c);

/* Both return a ticket of store_fetch. For a range, a worker reads the first `rows` rows into the
 * caches of the storage engine. */
u64 row_table_fetch(const struct row_table *t, str key);
u64 row_table_fetch_range(const struct row_table *t, struct row_range range);
