/* Rows of a kvs in order, and never fewer than there are: what cannot be read is an error, whatever
 * the engine's own iterators make of it. Two of them go side by side: KVS_ALL misses nothing, and
 * KVS_LIVE tells which of its rows are deleted. */
#pragma once

#include "base/meter.h"
#include "storage/store/kvs.h"

struct kvs_walk {
    struct kvs *kvs;
    struct kvs_iter *live, *all;
    bool is_dead;
    err failed;
    struct meter *meter;
    struct kvs_read_ahead *ahead; /* NULL: the caller's thread moves the iterators */
};

/* A point read through a meter, which may be NULL. snapshot NULL: the latest state. */
MUST_USE err kvs_get(struct kvs *k, struct meter *meter, struct kvs_snapshot *s, str key,
                     struct buf *out, bool *found);

/* At the first row of [from, end). snapshot NULL: the latest state. */
void kvs_walk_begin(struct kvs_walk *w, struct kvs *k, struct kvs_snapshot *s, str from, str end);
/* The same through a meter. If the meter uses workers, they read the rows ahead in batches. */
void kvs_walk_begin_metered(struct kvs_walk *w, struct kvs *k, struct meter *meter,
                            struct kvs_snapshot *s, str from, str end);
bool kvs_walk_valid(const struct kvs_walk *w); /* false: the end, or an error */
void kvs_walk_next(struct kvs_walk *w);
/* The row here was deleted with a range. There may be millions of them: count them as work. */
bool kvs_walk_is_dead(const struct kvs_walk *w);
str kvs_walk_key(const struct kvs_walk *w); /* both borrowed until the next move */
str kvs_walk_value(const struct kvs_walk *w);
MUST_USE err kvs_walk_end(
    struct kvs_walk *w); /* the error met on the way; only if it is OK, what was seen is all */
