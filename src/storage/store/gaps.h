/* The gaps of a store: the ranges of keys in which rows may be lost. A local row lists the gaps
 * until the replica has repaired its state (docs/formats/store.md). All calls block. */
#pragma once

#include "storage/store/store.h"

MUST_USE err store_add_gaps(struct store *s, const struct kvs_loss *loss);
MUST_USE err store_clear_gaps(struct store *s);
bool store_has_gaps(const struct store *s);
bool store_has_local_gap(const struct store *s, u8 kind, str prefix);
/* The key lies in a gap, and has no row. The call does not count as a read. */
bool store_is_unknown(struct store *s, u32 keyspace, str key);

/* A read has found no head row in a gap, or a scan has crossed a gap. Pages do not count, because
 * lost_pages.h moves their gaps to their head rows. A reload or store_guard_gaps resets the answer. */
bool store_has_read_gap(const struct store *s);
/* For a result that depends on all rows, such as their number. */
MUST_USE err store_read_all_gaps(struct store *s);
/* Until the next reload, such a read fails with ERR_CORRUPT. */
void store_guard_gaps(struct store *s);
/* Precedes reads on which no result depends. True: store_guard_gaps must follow those reads. */
bool store_unguard_gaps(struct store *s);

/* Since the last reload: the entries that a machine has skipped because their keys are unknown. */
void store_count_skipped_write(struct store *s);
u64 store_skipped_writes(const struct store *s);

/* Discards all changes since the last checkpoint. */
MUST_USE err store_reload(struct store *s);
/* Limits the cache during a long series of reads without store_tidy. */
void store_trim(struct store *s);
