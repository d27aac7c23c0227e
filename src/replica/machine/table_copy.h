/* A sorted copy of a table's rows, mostly for a machine's `check` hook. A scan fills the copy. Point
 * reads of the store would change which rows are cached, and so the course of a simulation. */
#pragma once

#include "base/buf.h"

struct copied_row {
    str key, value;
    bool is_claimed;
};

struct table_copy { /* zero: empty */
    struct copied_row *rows;
    u32 count, cap;
    u32 unclaimed;
};

bool table_copy_add(void *table, str key, str value); /* in ascending order; a store_visit_fn */
void table_copy_done(struct table_copy *t);
bool table_copy_has(const struct table_copy *t, str key);

/* Follows a reference, and returns the value. Asserts that the row exists, and that no other
 * reference has claimed the row. A row that stays unclaimed is an orphan. */
str table_copy_claim(struct table_copy *t, str key);
