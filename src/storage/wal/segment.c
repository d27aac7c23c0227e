/* The files of the log: a row of segments, one of them the head where units are placed, always one
 * more made ahead. One piece of work on files runs at a time. */
#include "storage/wal/wal_internal.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"

#include <stdio.h>

#define PAUSE_MAX (10 * NANOS_MS)

/* --- names --- */

static void name_in(char *out, const char *dir, const char *prefix, u64 seq)
{
    int n = snprintf(out, WAL_NAME_BYTES, "%s/%s%016llx", dir, prefix, (unsigned long long)seq);

    assert(n > 0 && n < WAL_NAME_BYTES);
}

void wal_name_segment(char *out, const char *dir, u64 seq)
{
    name_in(out, dir, "", seq);
}
void wal_name_spare(char *out, const char *dir, u64 seq)
{
    name_in(out, dir, "spare-", seq);
}

void wal_name_new(char *out, const char *dir)
{
    int n = snprintf(out, WAL_NAME_BYTES, "%s/new.tmp", dir);

    assert(n > 0 && n < WAL_NAME_BYTES);
}

bool wal_name_parse(const char *name, u64 *seq, bool *spare)
{
    *spare = strncmp(name, "spare-", 6) == 0;
    if (*spare) name += 6;
    if (strlen(name) != 16) return false;
    u64 n = 0;
    for (; *name; name++) {
        if (*name >= '0' && *name <= '9')
            n = n << 4 | (u64)(*name - '0');
        else if (*name >= 'a' && *name <= 'f')
            n = n << 4 | (u64)(*name - 'a' + 10);
        else
            return false;
    }
    *seq = n;
    return n > 0;
}

u64 wal_salt_of(const struct wal *w, u64 seq)
{
    return hash_mix(w->config.salt, seq);
}

/* --- the row --- */

struct wal_segment *wal_segment_push(struct wal *w, u64 seq, u64 start_lsn, u64 bytes)
{
    struct wal_segments *s = &w->segments;
    struct wal_segment *g = mem_zalloc(sizeof *g);

    if (s->count) {
        assert(seq == s->at[s->count - 1]->seq + 1);
        assert(start_lsn == wal_segment_limit(s->at[s->count - 1]));
    }
    s->at = mem_grow(s->at, s->count, &s->cap, sizeof *s->at);
    g->seq = seq;
    g->start_lsn = g->end_lsn = start_lsn;
    g->bytes = bytes;
    s->at[s->count++] = g;
    return g;
}

/* One segment beyond the head is always wanted. */
static void want_next(struct wal *w)
{
    struct wal_segments *s = &w->segments;

    while (s->count < s->head + 2) {
        const struct wal_segment *last = s->at[s->count - 1];
        wal_segment_push(w, last->seq + 1, wal_segment_limit(last), w->config.segment_bytes);
    }
}

struct wal_segment *wal_segments_advance(struct wal *w)
{
    struct wal_segments *s = &w->segments;

    s->head++;
    assert(s->head < s->count);
    want_next(w);
    return s->at[s->head];
}

static void segment_free(struct wal *w, struct wal_segment *g)
{
    if (g->file) w->env->ops->file_close(w->env, g->file);
    mem_free(g->uses);
    mem_free(g);
}

void wal_segments_free(struct wal *w)
{
    struct wal_segments *s = &w->segments;

    for (u32 i = 0; i < s->count; i++) segment_free(w, s->at[i]);
    mem_free(s->at);
    if (w->job.file) w->env->ops->file_close(w->env, w->job.file);
}

/* Nothing was written behind the head. */
err wal_segments_drop_small(struct wal *w)
{
    struct wal_segments *s = &w->segments;
    u32 keep = s->head + 1;
    char path[WAL_NAME_BYTES];

    while (keep < s->count && s->at[keep]->bytes >= w->config.segment_bytes) keep++;
    if (keep >= s->count) return OK;
    for (; s->count > keep; s->count--) { /* the last one first: the row has no gaps */
        wal_name_segment(path, w->config.dir, s->at[s->count - 1]->seq);
        err e = w->env->ops->file_unlink(w->env, path);
        if (e) return e;
        segment_free(w, s->at[s->count - 1]);
    }
    s->ready = s->count;
    return w->env->ops->dir_sync(w->env, w->config.dir);
}

/* --- work --- */

static void plan_make(struct wal *w)
{
    struct wal_segments *s = &w->segments;
    struct wal_segment *g = s->at[s->ready];
    struct wal_job *j = &w->job;

    j->kind = WAL_JOB_MAKE;
    j->renamed = false;
    j->zeroed = 0;
    j->zeros_max = WAL_ZEROS_PER_RUN;
    j->from_spare = s->spare_count > 0;
    if (j->from_spare) j->spare_seq = s->spares[--s->spare_count];
    j->header = (struct wal_file_header){
        .reactor = w->config.reactor,
        .seq = g->seq,
        .start_lsn = g->start_lsn,
        .salt = wal_salt_of(w, g->seq),
        .bytes = g->bytes,
    };
    memcpy(j->header.uuid, w->uuid, sizeof w->uuid);
    j->file = NULL;
}

static void plan_retire(struct wal *w)
{
    struct wal_segments *s = &w->segments;
    struct wal_segment *g = s->at[0];
    struct wal_job *j = &w->job;

    assert(s->head > 0);
    j->kind = WAL_JOB_RETIRE;
    j->renamed = j->from_spare = false;
    j->retire_seq = g->seq;
    u32 spares_max = s->retained ? WAL_SPARES_RETAINED : WAL_SPARES_MAX;
    j->keep = s->spare_count < spares_max && g->bytes == w->config.segment_bytes;
    j->file = g->file;
    g->file = NULL;

    mem_free(g->uses);
    mem_free(g);
    s->count--;
    s->head--;
    s->ready--;
    if (s->retained) s->retained--;
    memmove(s->at, s->at + 1, s->count * sizeof *s->at);
}

/* A file system that refuses to overwrite a file in place gains by a spare only when it is gone. */
static void plan_drop(struct wal *w)
{
    struct wal_segments *s = &w->segments;
    struct wal_job *j = &w->job;

    j->kind = WAL_JOB_RETIRE;
    j->renamed = j->keep = false;
    j->from_spare = true;
    j->spare_seq = s->spares[--s->spare_count];
    j->file = NULL;
}

static void start(struct wal *w, nanos now)
{
    w->job.started_at = now;
    w->job.running = true;
    w->job.job.result = OK;
    env_job_submit(w->env, &w->job.job);
}

void wal_segments_note_space(struct wal *w)
{
    bool full = w->segments.full || w->units.starving;

    if (full == w->stats.full) return;
    w->stats.full = full;
    w->stats.times_full += full;
    env_log(w->env, full ? LOG_ERROR : LOG_INFO, "wal: %s dir=%s",
            !full               ? "space again, writes resume"
            : w->units.starving ? "no space to overwrite existing log files (copy on write, or a "
                                  "quota), writes are refused"
                                : "no space for the next segment, writes are refused",
            w->config.dir);
}

static void become_full(struct wal *w, nanos now)
{
    w->segments.full = true;
    w->segments.retry_at = now + WAL_RETRY_FULL;
    wal_segments_note_space(w);
}

/* Is there anything to do for the files? */
static bool plan(struct wal *w, nanos now)
{
    struct wal_segments *s = &w->segments;
    bool lacking = wal_segments_lacking(s);

    if (w->job.unfinished) return now >= s->retry_at;
    if (wal_units_are_starved(w) && s->spare_count > 0) {
        plan_drop(w);
    } else if (lacking && s->spare_count > 0) {
        plan_make(w);
    } else if (s->growth != WAL_GROWS && s->spare_count > 0) {
        plan_drop(w);
    } else if (wal_reclaim_may_retire(w) && wal_witness_lets_go(w, s->at[1]->start_lsn)) {
        plan_retire(w);
    } else if (lacking && (s->holders || (s->growth == WAL_RECYCLES && s->ready >= 2))) {
        become_full(w, now);
        return false;
    } else if (lacking && (!s->full || now >= s->retry_at)) {
        plan_make(w);
    } else {
        return false;
    }
    return true;
}

void wal_segments_maintain(struct wal *w, nanos now)
{
    if (!w->failed && !w->job.running && plan(w, now)) start(w, now);
}

static void take_made(struct wal *w)
{
    struct wal_segments *s = &w->segments;
    struct wal_job *j = &w->job;
    struct wal_segment *g = s->at[s->ready];

    assert(g->seq == j->header.seq);
    g->file = j->file;
    g->salt = j->header.salt;
    j->file = NULL;
    s->ready++;
    s->full = false;
    wal_segments_note_space(w);
    if (j->from_spare) w->stats.recycled++;
}

/* Log writes share the disk with the zeros of a new file. So the zeros leave the disk alone for as
 * long as they have just used it, unless the log will soon need the file. */
static nanos pause_of_zeros(const struct wal *w, nanos now)
{
    const struct wal_segments *s = &w->segments;
    const struct wal_segment *head = s->at[s->head];

    if (s->full || s->ready <= s->head || head->end_lsn - head->start_lsn > head->bytes / 2) return 0;
    return u64_min(now - w->job.started_at, PAUSE_MAX);
}

/* A file that was not made is made anew some time; all else has to be done to its end. */
static err job_done(struct wal *w, nanos now)
{
    struct wal_segments *s = &w->segments;
    struct wal_job *j = &w->job;
    bool makes = j->kind == WAL_JOB_MAKE;

    if (wal_job_has_paused(j)) {
        j->unfinished = true;
        s->retry_at = now + pause_of_zeros(w, now);
        return OK;
    }
    j->unfinished = j->job.result == ERR_NO_SPACE && (!makes || j->renamed);
    if (j->job.result == ERR_NO_SPACE) {
        s->retry_at = now + WAL_RETRY_FULL;
        if (makes) become_full(w, now);
        return OK;
    }
    if (j->job.result) return j->job.result;
    if (makes)
        take_made(w);
    else if (j->keep)
        s->spares[s->spare_count++] = j->retire_seq;
    else
        wal_units_hasten(w, now);
    return OK;
}

err wal_segments_job_done(struct wal *w, nanos now)
{
    w->job.running = false;
    return job_done(w, now);
}

err wal_segments_make_now(struct wal *w, nanos now)
{
    struct wal_segments *s = &w->segments;

    want_next(w);
    while (wal_segments_lacking(s)) {
        plan_make(w);
        w->job.zeros_max = UINT64_MAX;
        w->job.job.result = OK;
        wal_job_run(&w->job.job);
        err e = job_done(w, now);
        if (e) return e;
        if (s->full) return OK;
    }
    return OK;
}
