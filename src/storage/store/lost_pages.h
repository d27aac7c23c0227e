/* Values that have lost pages or their head row, at a start with damage. No row may be dirty.
 * The calls block. */
#pragma once

#include "storage/store/store.h"

/* If the value's pages have fewer than `bytes`, adds its head row and its pages to `incomplete`. */
MUST_USE err store_check_pages(struct store *s, u32 keyspace, const struct store_life *life,
                               u64 bytes, struct store_extents *incomplete);
/* Adds a head row that depends on another lost row. */
void store_add_head(const struct store *s, u32 keyspace, str key, struct store_extents *out);
/* Adds the range of a value's pages. */
void store_add_pages(const struct store *s, u32 keyspace, const struct store_life *life,
                     struct store_extents *out);
/* Adds the store's pages outside `referenced`, which this call sorts, to `incomplete`. */
MUST_USE err store_find_orphaned_pages(struct store *s, struct store_extents *referenced,
                                       struct store_extents *incomplete);
/* In one atomic and durable step. In a store with gaps (gaps.h), the deleted rows become gaps. */
MUST_USE err store_delete_incomplete(struct store *s, struct store_extents *incomplete);
