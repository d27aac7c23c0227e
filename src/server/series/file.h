/* Reads and writes the files of the metric history. Damage costs only the samples in them, and a
 * failed write is tried again later. Writes are not synced, so that they never delay the log. */
#pragma once

#include "runtime/env/env.h"
#include "server/series/history.h"

/* Blocks. Adds all that can be read. */
void series_file_load(struct env *env, struct series_history *h);

struct series_writer {
    struct env *env;
    u64 saved[SERIES_RESOLUTIONS]; /* numbers of samples */
    u64 failures;
    u32 pause;       /* calls of series_writer_save to skip */
    bool is_failing; /* and the log has said so */
    /* The job owns these while it runs. */
    bool is_running;
    struct env_job job;
    struct buf records[SERIES_FILES]; /* each is an offset:u64 and a record */
    u64 saving[SERIES_RESOLUTIONS];
};

/* All samples of `h` count as saved. */
void series_writer_init(struct series_writer *w, struct env *env, const struct series_history *h);
void series_writer_done(struct series_writer *w);
/* Starts a job for the oldest unsaved samples, unless one is running. */
void series_writer_save(struct series_writer *w, const struct series_history *h);
