/* See tail.h. A file that is recycled during the read fails the check of its units. */
#include "storage/wal/tail.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/search.h"
#include "security/crypt/keys.h"
#include "storage/wal/wal_internal.h"

#define PIECE_BYTES (2 * MIB)

struct tail_read {
    struct wal_tail tail;
    struct env *env;
    struct keys *keys; /* a copy, or NULL */
    str parts;         /* owned */
    char path[WAL_NAME_BYTES];
    u64 salt, offset;
    u64 end;   /* of what may be read in this file */
    u64 until; /* of the request */
};

struct wal_cursor wal_durable_cursor(const struct wal *w)
{
    return (struct wal_cursor){get_u64(w->uuid), w->units.durable};
}

void wal_retain_from(struct wal *w, u64 lsn, u64 bytes_max)
{
    w->segments.archive_from = lsn;
    w->segments.archive_bytes_max = bytes_max;
}

void wal_tail_frame_append(const struct wal_tail_frame *f, struct buf *out)
{
    u8 head[25];

    put_u64(head, f->part);
    put_u64(head + 8, f->index);
    put_u32(head + 16, f->term);
    head[20] = f->kind;
    put_u32(head + 21, (u32)f->data.len);
    buf_append(out, head, sizeof head);
    buf_append_str(out, f->data);
}

bool wal_tail_frame_next(struct reader *r, struct wal_tail_frame *out)
{
    if (!reader_left(r)) return false;
    out->part = reader_u64(r);
    out->index = reader_u64(r);
    out->term = reader_u32(r);
    out->kind = reader_u8(r);
    out->data = reader_str(r, reader_u32(r));
    return !r->bad;
}

static bool is_wanted(const struct tail_read *r, u64 part)
{
    u32 count = (u32)(r->parts.len / sizeof(u64)), at;

    LOWER_BOUND(at, count, get_u64(r->parts.at + at * sizeof(u64)) < part);
    return at < count && get_u64(r->parts.at + at * sizeof(u64)) == part;
}

static void keep_frames(struct tail_read *r, const u8 *unit, u32 len)
{
    struct wal_frame f;
    str payload;

    for (u32 at = wal_unit_start(unit); wal_frame_next(unit, len, &at, &f, &payload);) {
        if ((f.type != WAL_ENTRY && f.type != WAL_SNAP_DONE) || !is_wanted(r, f.part)) continue;
        wal_tail_frame_append(&(struct wal_tail_frame){f.part, f.index, f.term,
                                                       f.type == WAL_ENTRY ? f.flags : 0, payload},
                              &r->tail.frames);
    }
}

/* *cut_bytes: the size of the unit in which the piece ends, or 0. */
static err take_units(struct tail_read *r, u8 *piece, u64 bytes, u64 *cut_bytes)
{
    u64 *lsn = &r->tail.next.lsn;

    *cut_bytes = 0;
    for (u64 at = 0; at < bytes;) {
        struct wal_place place = {*lsn, r->salt};
        struct wal_unit_header h;
        u8 *unit = piece + at;

        if (!wal_unit_is_trace(unit, bytes - at, place)) return ERR_CORRUPT;
        u64 unit_bytes = round_up(wal_unit_len(unit), WAL_BLOCK);
        if (unit_bytes > bytes - at) {
            *cut_bytes = unit_bytes;
            return unit_bytes <= r->end - *lsn ? OK : ERR_CORRUPT;
        }
        if (wal_unit_check(unit, bytes - at, place, &h)) return ERR_CORRUPT;
        err e = h.is_sealed ? wal_unit_unseal(r->keys, unit, &h) : OK;
        if (e) return e;
        keep_frames(r, unit, h.len);
        at += unit_bytes;
        *lsn += unit_bytes;
    }
    return OK;
}

static err read_units(struct tail_read *r, struct file *f, u64 bytes, u64 *cut_bytes)
{
    u8 *piece = mem_alloc_aligned(WAL_BLOCK, bytes);
    size_t got = 0;

    err e = r->env->ops->file_pread(r->env, f, r->offset, piece, bytes, &got);
    if (!e) e = got == bytes ? take_units(r, piece, bytes, cut_bytes) : ERR_CORRUPT;
    mem_free(piece);
    return e;
}

/* The log writes past the page cache, so a read-ahead could keep blocks from before a write. */
static void read_piece(struct env_job *job)
{
    struct tail_read *r = CONTAINER_OF(job, struct tail_read, tail.job);
    struct wal_tail *t = &r->tail;
    u64 from = t->next.lsn, cut_bytes = 0;
    struct file *f;

    if (t->is_last) return;
    err e = r->env->ops->file_open(r->env, r->path, FILE_READ_ONLY | FILE_DIRECT, &f);
    if (!e) {
        u64 bytes = u64_min(u64_min(r->end, r->until) - from, PIECE_BYTES);
        e = read_units(r, f, round_up(bytes, WAL_BLOCK), &cut_bytes);
        if (!e && t->next.lsn == from) e = read_units(r, f, cut_bytes, &cut_bytes);
        r->env->ops->file_close(r->env, f);
    }
    if (e) {
        t->next.lsn = r->end;
        t->has_skipped = true;
    }
    t->is_last = t->next.lsn >= r->until;
}

struct wal_tail *wal_tail_new(const struct wal *w, struct wal_cursor from, u64 until, str parts)
{
    const struct wal_segments *row = &w->segments;
    struct tail_read *r = mem_zalloc(sizeof *r);
    struct wal_tail *t = &r->tail;
    u32 at = 0;

    t->job = (struct env_job){.run = read_piece};
    list_init(&t->job.link);
    t->next = wal_durable_cursor(w);
    t->has_skipped = from.log != t->next.log || from.lsn < row->at[0]->start_lsn ||
                     from.lsn > t->next.lsn || from.lsn % WAL_BLOCK;
    t->next.lsn = t->has_skipped ? 0 : from.lsn;
    while (at < row->head && t->next.lsn >= row->at[at]->end_lsn) at++;

    const struct wal_segment *s = row->at[at];
    t->next.lsn = u64_max(t->next.lsn, s->start_lsn);
    r->until = u64_min(until, w->units.durable);
    r->end = u64_min(s->end_lsn, w->units.durable);
    t->is_last = t->next.lsn >= r->until || t->next.lsn >= r->end;
    r->env = w->env;
    r->keys = w->config.keys ? keys_copy(w->config.keys) : NULL;
    r->parts = str_copy(parts);
    r->salt = s->salt;
    r->offset = wal_segment_offset(s, t->next.lsn);
    wal_name_segment(r->path, w->config.dir, s->seq);
    return t;
}

void wal_tail_free(struct wal_tail *t)
{
    struct tail_read *r = CONTAINER_OF(t, struct tail_read, tail);

    keys_free(r->keys);
    str_free(&r->parts);
    buf_done(&t->frames);
    mem_free(r);
}
