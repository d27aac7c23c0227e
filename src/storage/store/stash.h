/* The stash of a damaged store: its readable rows and its owner's log, moved into local rows. The
 * store looks empty and can resync, and a forced recovery can still take the rows back. The next
 * checkpoint or install deletes the stash. All calls block. docs/formats/store.md. */
#pragma once

#include "storage/store/store.h"

enum store_stash_state { STASH_NONE, STASH_HOLDS_ROWS, STASH_ROWS_RETURNED };

enum store_stash_state store_stash_state(const struct store *s);

/* In place of store_erase: begin, add the log's records in order, and commit. The commit is atomic,
 * reports any earlier error, and frees the writer. */
struct stash_writer *store_stash_begin(struct store *s);
void store_stash_add_record(struct stash_writer *w, str record);
MUST_USE err store_stash_commit(struct stash_writer *w);

/* Returns the rows, and keeps the records. ERR_STALE: another store has some of the keys by now.
 * ERR_CORRUPT: the checkpoint record is lost. */
MUST_USE err store_unstash(struct store *s);
MUST_USE err store_stash_each_record(struct store *s, store_local_fn fn, void *context);
/* With the next checkpoint. After store_unstash only this call deletes the records, because an
 * interrupted recovery replays the records again. */
void store_stash_drop(struct store *s);
