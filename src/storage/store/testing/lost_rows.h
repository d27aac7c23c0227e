/* For tests of machine_ops.loss.recount: a loss of each contiguous range of rows. */
#pragma once

#include "base/testing/test.h"
#include "storage/store/gaps.h"

struct lost_rows { /* zero: the first case, which loses the first row */
    u32 first, last, total;
};

/* Deletes the rows of this case from a store that has just taken a checkpoint. */
static inline void lose_rows(struct kvs *k, struct store *s, struct lost_rows *lost)
{
    struct kvs_iter *i = k->ops->iter_new(k, NULL, KVS_LIVE, STR("\xff"));
    struct buf lower = {0}, upper = {0};

    lost->total = 0;
    for (k->ops->iter_seek(i, STR("")); k->ops->iter_valid(i); k->ops->iter_next(i)) {
        if (lost->total == lost->first) buf_append_str(&lower, k->ops->iter_key(i));
        if (lost->total++ == lost->last) buf_append_str(&upper, k->ops->iter_key(i));
    }
    k->ops->iter_free(i);
    buf_append_u8(&upper, 0);
    struct kvs_range range = {buf_str(&lower), buf_str(&upper)};
    CHECK_OK(k->ops->ingest(k, &range, 1, NULL, 0));
    CHECK_OK(store_add_gaps(s, &(struct kvs_loss){.ranges = &range, .count = 1}));
    CHECK_OK(store_reload(s));
    buf_done(&lower);
    buf_done(&upper);
}

static inline bool lost_rows_next(struct lost_rows *lost)
{
    if (++lost->last == lost->total) lost->last = ++lost->first;
    return lost->first < lost->total;
}
