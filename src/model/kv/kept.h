/* Few and seldom changed rows that belong to a whole partition, not to a key of it: the bodies of
 * scripts and functions. They are part of its state, but not of the marker, which is written with
 * every checkpoint: each is a partition-local row (docs/formats/keys.md), written when it changed. */
#pragma once

#include "replica/machine/machine.h"

struct kept_row;
struct kept {
    struct kept_row **rows; /* in the order of their keys */
    u32 count, cap;
    size_t bytes; /* of keys and values */
    u64 changes;  /* by entries: nobody takes them back */
};

void kept_done(struct kept *k); /* and empty again */

bool kept_find(const struct kept *k, str key, str *value);
void kept_put(struct kept *k, str key, str value);
void kept_remove(struct kept *k, str key);

/* Row by row in order, from the first that is not below `key`. False: there are no more. */
bool kept_next(const struct kept *k, u32 *at, str key, str *row_key, str *row_value);

/* Each row of the other one that is not here. */
void kept_unite(struct kept *k, const struct kept *with);

/* The rows whose keys begin with `letter` become those of `from`. */
void kept_replace(struct kept *k, const struct kept *from, u8 letter);

/* For machine_ops.local_rows. */
void kept_each(struct kept *k, enum machine_rows which, machine_row_fn fn, void *context);
void kept_restore(struct kept *k, str key, str value);
u64 kept_digest(const struct kept *k);
