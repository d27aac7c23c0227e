/* Bytes that are written once and then read from the start. Up to SQL_SPOOL_MEMORY_BYTES stay in
 * memory. More go to a file in TMPDIR, which has no name. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"

#include <stdio.h>

#define SQL_SPOOL_MEMORY_BYTES MIB

struct sql_spool { /* zero is empty */
    u64 bytes_max; /* 0: no limit */
    u64 bytes, bytes_read;
    struct buf memory;
    FILE *file; /* has all bytes, once it exists */
};

bool sql_spool_write(struct sql_spool *s, str bytes, struct problem *error);
/* Ends the writing. Only now is it certain that the file has all bytes. */
bool sql_spool_seal(struct sql_spool *s, struct problem *error);

static inline u64 sql_spool_unread(const struct sql_spool *s) { return s->bytes - s->bytes_read; }
/* Replaces *out with the next `bytes`, or with the rest if that is shorter. */
bool sql_spool_read(struct sql_spool *s, size_t bytes, struct buf *out, struct problem *error);
void sql_spool_done(struct sql_spool *s);
