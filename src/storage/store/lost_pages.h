/* Values that have lost pages, at a start with damage: no row may be dirty. Both calls block. */
#pragma once

#include "storage/store/store.h"

/* If the value's pages have fewer than `bytes`, adds its head row and its pages to `incomplete`. */
MUST_USE err store_check_pages(struct store *s, u32 keyspace, const struct store_life *life,
                               u64 bytes, struct store_extents *incomplete);
/* Adds a head row that depends on another lost row. */
void store_add_head(const struct store *s, u32 keyspace, str key, struct store_extents *out);
/* In one atomic and durable step. */
MUST_USE err store_delete_incomplete(struct store *s, struct store_extents *incomplete);
