/* The gaps of a store: the ranges of keys in which rows may be lost. A local row lists the gaps
 * until the replica has repaired its state (docs/formats/store.md). All calls block. */
#pragma once

#include "storage/store/store.h"

MUST_USE err store_add_gaps(struct store *s, const struct kvs_loss *loss);
MUST_USE err store_clear_gaps(struct store *s);
bool store_has_gaps(const struct store *s);

/* Since the last reload, a read has found no row in a gap, or a scan has crossed a gap. */
bool store_has_read_gap(const struct store *s);
/* Until the next reload, such a read fails with ERR_CORRUPT. */
void store_guard_gaps(struct store *s);
/* Discards all changes since the last checkpoint. */
MUST_USE err store_reload(struct store *s);
/* Limits the cache during a long series of reads without store_tidy. */
void store_trim(struct store *s);
