/* Reads one part's entries back from the files while the log is in use. A job reads a piece of a
 * file; the event loop checks and decrypts its units. A file that was recycled in between fails
 * that check, so the reader needs no lock.
 *
 * An index can be in the log several times, because truncated entries stay in their files. Only the
 * part's current run is read: its consecutive entries since the last truncation (reclaim.c). */
#include "storage/wal/wal_internal.h"

#include "base/mem.h"
#include "base/mutant.h"

struct wal_reader {
    struct env_job job;
    struct env *env;
    u64 part;
    struct wal_run run;     /* as it was at the last seek */
    u64 index;              /* of the next entry to hand over */
    struct wal_place place; /* of the next unit */
    u64 unit_bytes;         /* of that unit, if the last piece ended inside it; else 0 */

    char path[WAL_NAME_BYTES];
    u64 offset, left; /* of the piece in its file; durable bytes from there on */
    u8 *piece;
    size_t piece_bytes;
};

static void read_piece(struct env_job *job)
{
    struct wal_reader *r = CONTAINER_OF(job, struct wal_reader, job);
    const struct env_ops *ops = r->env->ops;
    struct file *f;
    size_t got = 0;

    job->result = ops->file_open(r->env, r->path, FILE_READ_ONLY, &f);
    if (job->result) return;
    job->result = ops->file_pread(r->env, f, r->offset, r->piece, r->piece_bytes, &got);
    if (!job->result && got < r->piece_bytes) job->result = ERR_CORRUPT;
    ops->file_close(r->env, f);
}

struct wal_reader *wal_reader_new(u64 part)
{
    struct wal_reader *r = mem_zalloc(sizeof *r);

    r->part = part;
    return r;
}

void wal_reader_free(struct wal_reader *r)
{
    if (!r) return;
    mem_free(r->piece);
    mem_free(r);
}

/* The segment with the first unit at or behind `lsn`; NULL: there is none, or `lsn` was recycled. */
static const struct wal_segment *segment_from(const struct wal *w, u64 lsn)
{
    const struct wal_segments *row = &w->segments;

    if (lsn < row->at[0]->start_lsn) return NULL;
    for (u32 i = 0; i <= row->head; i++)
        if (lsn < row->at[i]->end_lsn) return row->at[i];
    return NULL;
}

static bool seek(struct wal *w, struct wal_reader *r, u64 index)
{
    struct wal_run run = wal_reclaim_run(w, r->part);

    if (index < run.first || index > run.last) return false;
    if (index == r->index && run.lsn == r->run.lsn) return true;
    const struct wal_segment *s = wal_reclaim_find(w, r->part, index);
    if (!s) return false;
    r->run = run;
    r->index = index;
    r->place.lsn = s->start_lsn;
    r->unit_bytes = 0;
    return true;
}

struct env_job *wal_reader_begin(struct wal *w, struct wal_reader *r, u64 index)
{
    const struct wal_segment *s = seek(w, r, index) ? segment_from(w, r->place.lsn) : NULL;

    if (!s) return NULL;
    r->place = (struct wal_place){u64_max(r->place.lsn, s->start_lsn), s->salt};
    u64 end = u64_min(s->end_lsn, w->units.durable);
    if (end <= r->place.lsn) return NULL;

    r->env = w->env;
    wal_name_segment(r->path, w->config.dir, s->seq);
    r->offset = wal_segment_offset(s, r->place.lsn);
    r->left = end - r->place.lsn;
    r->piece_bytes = u64_min(r->left, u64_max(2 * w->config.unit_bytes_max, r->unit_bytes));
    r->piece = mem_alloc(r->piece_bytes);
    r->job = (struct env_job){.run = read_piece, .is_read = true};
    list_init(&r->job.link);
    return &r->job;
}

static err hand_over(struct wal_reader *r, const u8 *unit, u32 len, wal_replay_fn on_entry,
                     void *context)
{
    struct wal_replayed e = {.lsn = r->place.lsn + round_up(len, WAL_BLOCK)};

    for (u32 at = wal_unit_start(unit); wal_frame_next(unit, len, &at, &e.frame, &e.payload);) {
        if (e.frame.type != WAL_ENTRY || e.frame.part != r->part) continue;
        if (r->place.lsn + at < r->run.lsn && !MUTANT(wal_reads_truncated_entries)) continue;
        if (e.frame.index < r->index) continue;
        if (e.frame.index > r->index) return ERR_STALE; /* its file is gone */
        on_entry(context, &e);
        r->index++;
    }
    return OK;
}

static err take_units(struct wal *w, struct wal_reader *r, wal_replay_fn on_entry, void *context)
{
    for (u64 at = 0; at < r->piece_bytes;) {
        u8 *unit = r->piece + at;
        u64 room = r->piece_bytes - at;
        struct wal_unit_header h;

        if (!wal_unit_is_trace(unit, room, r->place)) return ERR_CORRUPT;
        r->unit_bytes = round_up(wal_unit_len(unit), WAL_BLOCK);
        if (r->unit_bytes > room) return r->unit_bytes <= r->left - at ? OK : ERR_CORRUPT;
        if (wal_unit_check(unit, room, r->place, &h)) return ERR_CORRUPT;
        err e = h.is_sealed ? wal_unit_unseal(w->config.keys, unit, &h) : OK;
        if (!e) e = hand_over(r, unit, h.len, on_entry, context);
        if (e) return e;
        at += r->unit_bytes;
        r->place.lsn += r->unit_bytes;
        r->unit_bytes = 0;
    }
    return OK;
}

err wal_reader_end(struct wal *w, struct wal_reader *r, wal_replay_fn on_entry, void *context)
{
    err e = r->job.result;

    if (!e && wal_reclaim_run(w, r->part).lsn == r->run.lsn)
        e = take_units(w, r, on_entry, context);
    mem_free(r->piece);
    r->piece = NULL;
    return e;
}
