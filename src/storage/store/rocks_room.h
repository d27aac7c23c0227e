/* What lets a store survive an ingest whose last steps find no space: rocks_room.c. */
#pragma once

#include "storage/store/rocks_internal.h"

bool room_to_open(const struct rocks *r);

/* Call after each open: a compaction may fail, and RocksDB recover, before the first ingest. */
void room_note_manifest(struct rocks *r);

/* May an ingest begin? Its files are written; what follows is small, and must not fail. ERR_NO_SPACE: nothing was touched, try again
 * later. ERR_START_AGAIN: not before the database was opened anew. */
MUST_USE err room_before_ingest(struct rocks *r);

/* What it means that the ingest failed, and what the next start has to know of it. Frees text. */
MUST_USE err room_after_failure(struct rocks *r, char *text);

/* The database cannot be opened, as a file is missing. Is that left of an ingest that failed? Then it is taken back: try again. */
bool room_take_back(struct rocks *r, const char *text);
