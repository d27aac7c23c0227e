/* The derived rows of one checkpoint, between derived.c and checkpoint.c. */
#pragma once

#include "base/arena.h"
#include "storage/store/derived.h"

struct row;

struct derived_batch {
    u64 part;
    const struct derived_owner *writer; /* NULL: the batch is complete */
    struct row **rows;                  /* a row's `index` is its place here */
    u32 count, cap;
    struct mem_arena bytes;
    struct store_extents dropped;
    struct buf for_child;
    struct kvs_form form; /* of a kvs_row whose key points to a struct row */
};

struct derived_batch *derived_batch_new(struct store *s); /* freezes the owner's changes */
void derived_batch_free_rows(struct derived_batch *b);
void derived_batch_free(struct derived_batch *b);

/* Takes the derived rows of a partition out of the ranges. */
void extents_subtract_derived(struct store_extents *x, u64 part);
