/* The groups of one GROUPBY. Their states merge, so each partition reduces its own rows.
 *
 *   encoded group   key_len:u32 | the key's values | for each reducer:
 *                   count:u64 | sum, lost, mean, squares, least, most:f64 | len:u32 | values */
#pragma once

#include "base/hash_table.h"
#include "model/search/request.h"

struct search_groups { /* zero, with `step` set, is empty */
    const struct search_step *step;
    struct hash_table by_key;
    struct search_group **at;
    u32 count, cap;
    size_t bytes;
    bool is_in_order; /* the rows come from an earlier step, and FIRST_VALUE takes the first */
    struct buf scratch;
    struct meter *work; /* that of search_groups_add */
};

/* A row with lists among its keys joins a group for each combination of their elements. Stops
 * beyond bytes_max, or with the meter. */
void search_groups_add(struct search_groups *g, const struct search_value *row, size_t bytes_max,
                       struct doc_meter *meter);
void search_groups_encode(struct search_groups *g, struct buf *out);
void search_groups_merge(struct search_groups *g, struct reader *encoded); /* to its end, or bad */
/* Sets column 0 and the step's output columns, borrowed until the groups are done. */
void search_groups_row(struct search_groups *g, u32 at, struct search_value *row);
void search_groups_done(struct search_groups *g);
