#include "server/series/file.h"

#include <math.h>

enum {
    PIECE_BYTES = 256 * SERIES_RECORD_BYTES,
    JOB_SAMPLES_MAX = 64, /* of each resolution; the log shares the job's stream */
    PAUSE_AFTER_FAILURE = 30,
};

static const char *const file_names[SERIES_FILES] = {"metrics", "metrics.2"};

static void load_file(struct env *env, u32 file, struct series_history *h)
{
    struct file *f;
    u64 size;

    if (env->ops->file_open(env, file_names[file], FILE_READ_ONLY, &f)) return;
    if (env->ops->file_size(env, f, &size)) size = 0;
    u8 *piece = mem_alloc(PIECE_BYTES);
    for (u64 offset = 0; offset < u64_min(size, SERIES_FILE_BYTES); offset += PIECE_BYTES) {
        size_t got;
        if (!env->ops->file_pread(env, f, offset, piece, PIECE_BYTES, &got))
            series_history_load(h, file, offset, str_from(piece, got));
    }
    mem_free(piece);
    env->ops->file_close(env, f);
}

void series_file_load(struct env *env, struct series_history *h)
{
    u32 files = env->ops->cpu_us ? SERIES_FILES : 1; /* a simulated node has no load to record */

    for (u32 file = 0; file < files; file++) load_file(env, file, h);
}

void series_writer_init(struct series_writer *w, struct env *env, const struct series_history *h)
{
    *w = (struct series_writer){.env = env};
    mem_copy(w->saved, h->newest, sizeof w->saved);
}

void series_writer_done(struct series_writer *w)
{
    for (u32 file = 0; file < SERIES_FILES; file++) buf_done(&w->records[file]);
}

static err write_file(const struct series_writer *w, u32 file)
{
    struct reader records = reader_of(buf_str(&w->records[file]));
    struct env *env = w->env;
    struct file *f;

    if (!reader_left(&records)) return OK;
    err e = env->ops->file_open(env, file_names[file], FILE_CREATE, &f);
    if (e) return e;
    while (reader_left(&records) && !e) {
        u64 offset = reader_u64(&records);
        const u8 *record = reader_take(&records, SERIES_RECORD_BYTES);
        e = env->ops->file_pwrite(env, f, offset, record, SERIES_RECORD_BYTES);
    }
    env->ops->file_close(env, f);
    return e;
}

static void write_records(struct env_job *job)
{
    job->result = OK;
    for (u32 file = 0; file < SERIES_FILES && !job->result; file++)
        job->result = write_file(job->owner, file);
}

static void stage_unsaved(struct series_writer *w, const struct series_history *h,
                          enum series_resolution resolution)
{
    u64 first = u64_max(w->saved[resolution] + 1,
                        series_history_first(h, resolution, SERIES_RING_SAMPLES));

    w->saving[resolution] = u64_min(h->newest[resolution], first + JOB_SAMPLES_MAX - 1);
    for (u64 n = first; n <= w->saving[resolution]; n++) {
        const struct series_sample *s = series_history_at(h, resolution, n);
        for (u32 file = 0; file < SERIES_FILES; file++) {
            u8 record[SERIES_RECORD_BYTES];
            if (file && isnan(s->values[SERIES_LOAD])) break; /* a boot's first, or simulated */
            buf_append_u64(&w->records[file], series_record_encode(s, resolution, file, record));
            buf_append(&w->records[file], record, sizeof record);
        }
    }
}

static void on_written(struct env_job *job)
{
    struct series_writer *w = job->owner;
    w->is_running = false;
    if (job->result && !w->is_failing)
        env_log(w->env, LOG_WARN,
                "the metric history cannot be saved, and stays in memory error=\"%s\"",
                err_text(job->result));
    w->is_failing = job->result != OK;
    if (w->is_failing) {
        w->failures++;
        w->pause = PAUSE_AFTER_FAILURE;
    } else {
        mem_copy(w->saved, w->saving, sizeof w->saved);
    }
}

void series_writer_save(struct series_writer *w, const struct series_history *h)
{
    if (w->is_running) return;
    if (w->pause) {
        w->pause--;
        return;
    }
    for (u32 file = 0; file < SERIES_FILES; file++) buf_clear(&w->records[file]);
    stage_unsaved(w, h, SERIES_FINE);
    stage_unsaved(w, h, SERIES_COARSE);
    w->job = (struct env_job){.run = write_records, .done = on_written, .owner = w};
    w->is_running = true;
    env_job_submit(w->env, &w->job);
}
