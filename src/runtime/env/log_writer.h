/* Writes log lines on a thread of its own, so that a busy disk or a full pipe stops no event loop.
 *
 * A caller normally waits for its line, which then precedes the caller's replies and survives a
 * kill. All callers together wait at most LOG_WAIT_PER_SECOND. Any thread may call. */
#pragma once

#include "base/str.h"

#define LOG_WAIT_PER_SECOND (50 * NANOS_MS)
#define LOG_FLUSH_TIMEOUT   (5 * NANOS_SEC)
#define LOG_QUEUE_BYTES     (4 * MIB)

struct log_writer;

struct log_writer *log_writer_new(int fd);
/* Flushes. A writer that is stuck stays until the process ends. Accepts NULL. */
void log_writer_free(struct log_writer *w);

/* `line` ends with its only newline. The line is dropped if LOG_QUEUE_BYTES are waiting. */
void log_writer_add(struct log_writer *w, str line);
/* The lines that were dropped since the last call. Returns 0 until the queue has room again. */
u64 log_writer_take_dropped(struct log_writer *w);
bool log_writer_flush(struct log_writer *w); /* false: LOG_FLUSH_TIMEOUT has passed */
