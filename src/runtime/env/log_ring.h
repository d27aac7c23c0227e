/* The latest lines of a node's log, for `quorate logs`. Any thread may add and read. */
#pragma once

#include "runtime/env/env.h"

#define LOG_RING_BYTES (256 * KIB) /* the oldest lines make room for a new one */

struct log_line {
    u64 at_us; /* by the wall clock, since 1970 */
    enum log_level level;
    str text;
};

struct log_ring *log_ring_new(void);
void log_ring_free(struct log_ring *r);
void log_ring_add(struct log_ring *r, struct log_line line);

struct log_extract {
    struct buf lines; /* the caller's; for log_extract_next */
    u64 newest;       /* lines are numbered from 1 */
    bool has_gap;     /* lines that were asked for have been overwritten */
};

/* Copies the lines that have a number above `after`, and are not from before `since_us`. */
struct log_extract log_ring_read(struct log_ring *r, u64 after, u64 since_us);
/* `lines` reads an extract's. The text is borrowed from there. False: the end. */
bool log_extract_next(struct reader *lines, struct log_line *out);

const char *log_level_name(enum log_level level);
