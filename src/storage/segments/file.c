/* See file.h. The header, little-endian, at position 0 of the plain form:
 *
 *    0 magic:u8[8]   8 format:u32 = 1   12 replica:u32   16 part:u64   24 number:u64
 *   32 zero:u32     36 crc32c:u32 over bytes 0..35
 *
 * An encrypted file has the header of security/crypt/file.h before that. */
#include "storage/segments/file.h"

#include "base/crc.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"

#include <inttypes.h>
#include <stdio.h>

enum { FORMAT = 1, CRC_AT = 36 };
#define WRITEBACK_BYTES (512 * KIB)
#define BUFFER_BYTES    (256 * KIB)

static const u8 magic[8] = {'Q', 'S', 'E', 'G', 'M', 'E', 'N', 'T'};

/* ---- the index ---- */

void segment_file_done(struct segment_file *f)
{
    mem_free(f->extents);
    *f = (struct segment_file){0};
}

void segment_file_copy(struct segment_file *to, const struct segment_file *from)
{
    *to = *from;
    to->extents = mem_copy_of(from->extents, from->count * sizeof *from->extents);
    to->cap = from->count;
}

static struct segment_extent *extent_for(struct segment_file *f, const struct segment_batch *b,
                                         u32 extent_bytes)
{
    struct segment_extent *last = f->count ? &f->extents[f->count - 1] : NULL;

    if (last && last->bytes < extent_bytes && b->end - last->first <= UINT32_MAX) return last;
    f->extents = mem_grow(f->extents, f->count, &f->cap, sizeof *f->extents);
    f->extents[f->count] = (struct segment_extent){
        .first = b->first,
        .timestamp_max = b->timestamp_max,
        .position = (u32)(SEGMENT_HEADER_BYTES + f->bytes),
    };
    return &f->extents[f->count++];
}

void segment_file_index(struct segment_file *f, const struct segment_batch *b, u32 extent_bytes)
{
    size_t bytes = b->head.len + b->body.len;

    assert(bytes > 0);
    assert(f->bytes + bytes <= SEGMENT_FILE_BYTES_MAX);
    assert(b->first < b->end && b->end - b->first <= UINT32_MAX);
    assert(b->first >= f->end);
    if (!f->count) {
        f->first = b->first;
        f->timestamp_max = b->timestamp_max;
    }
    struct segment_extent *x = extent_for(f, b, extent_bytes);
    x->span = (u32)(b->end - x->first);
    x->bytes += (u32)bytes;
    if (b->head.len) x->crc = crc32c_more(x->crc, b->head.at, b->head.len);
    if (b->body.len) x->crc = crc32c_more(x->crc, b->body.at, b->body.len);
    if (b->timestamp_max > x->timestamp_max) x->timestamp_max = b->timestamp_max;
    if (b->timestamp_max > f->timestamp_max) f->timestamp_max = b->timestamp_max;
    f->end = b->end;
    f->bytes += bytes;
}

u32 segment_file_find(const struct segment_file *f, u64 offset)
{
    u32 at;

    LOWER_BOUND(at, f->count, segment_extent_end(&f->extents[at]) <= offset);
    return at;
}

/* ---- names ---- */

void segment_path(struct segment_name name, char out[SEGMENT_PATH_BYTES])
{
    snprintf(out, SEGMENT_PATH_BYTES, SEGMENTS_DIR "/%" PRIu64 "-%" PRIu64 ".%s", name.part,
             name.number, name.is_staged ? "in" : "seg");
}

/* At most 18 digits, so that no counter can overflow after it. NULL: there is no such number. */
static const char *parse_number(const char *text, u64 *out)
{
    size_t digits = strspn(text, "0123456789");

    if (digits == 0 || digits > 18 || text[0] == '0') return NULL;
    *out = 0;
    for (size_t i = 0; i < digits; i++) *out = *out * 10 + (u64)(text[i] - '0');
    return text + digits;
}

bool segment_name_parse(const char *base_name, struct segment_name *out)
{
    struct segment_name name;
    const char *rest = parse_number(base_name, &name.part);

    rest = rest && *rest == '-' ? parse_number(rest + 1, &name.number) : NULL;
    if (!rest) return false;
    name.is_staged = strcmp(rest, ".in") == 0;
    if (!name.is_staged && strcmp(rest, ".seg") != 0) return false;
    *out = name;
    return true;
}

/* ---- reading ---- */

bool segment_error_is_damage(err e)
{
    return e == ERR_CHECKSUM || e == ERR_CORRUPT || e == ERR_NOT_FOUND || e == ERR_IO ||
           e == ERR_WRONG_KEY;
}

static err read_key(struct segment_reader *r, const struct keys *keys)
{
    u8 start[CRYPT_FILE_HEADER];
    size_t got;

    err e = r->env->ops->file_pread(r->env, r->file, 0, start, sizeof start, &got);
    if (e) return e;
    switch (crypt_file_of(keys, start, got, &r->crypt)) {
    case CRYPT_FILE_LOCKED: return ERR_WRONG_KEY;
    case CRYPT_FILE_BROKEN: return ERR_CORRUPT;
    default: return OK;
    }
}

static err check_header(struct segment_reader *r, struct segment_name name)
{
    u8 h[SEGMENT_HEADER_BYTES];

    err e = segment_reader_read_at(r, 0, h, sizeof h);
    if (e) return e;
    bool is_good = mem_equal(h, magic, sizeof magic) && get_u32(h + CRC_AT) == crc32c(h, CRC_AT) &&
                   get_u32(h + 8) == FORMAT && get_u64(h + 16) == name.part &&
                   get_u64(h + 24) == name.number;
    return is_good ? OK : ERR_CORRUPT;
}

err segment_reader_open(struct segment_reader *r, const struct segment_disk *disk,
                        struct segment_name name)
{
    char path[SEGMENT_PATH_BYTES];

    *r = (struct segment_reader){.env = disk->env};
    segment_path(name, path);
    err e = r->env->ops->file_open(r->env, path, FILE_READ_ONLY, &r->file);
    if (!e) e = read_key(r, disk->keys);
    if (!e) e = check_header(r, name);
    if (e) segment_reader_close(r);
    return e;
}

err segment_reader_read_at(struct segment_reader *r, u64 position, u8 *to, size_t bytes)
{
    u64 at = crypt_file_offset(&r->crypt) + position;
    size_t got;

    err e = r->env->ops->file_pread(r->env, r->file, at, to, bytes, &got);
    if (e) return e;
    if (got < bytes) return ERR_CORRUPT;
    crypt_file_turn(&r->crypt, position, to, to, bytes);
    return OK;
}

err segment_reader_read(struct segment_reader *r, const struct segment_extent *extents, u32 count,
                        u8 *to)
{
    u64 from = extents[0].position;
    u64 until = (u64)extents[count - 1].position + extents[count - 1].bytes;

    err e = segment_reader_read_at(r, from, to, until - from);
    for (const struct segment_extent *x = extents; x < extents + count && !e; x++)
        if (crc32c(to + (x->position - from), x->bytes) != x->crc) e = ERR_CHECKSUM;
    return e;
}

void segment_reader_close(struct segment_reader *r)
{
    if (r->file) r->env->ops->file_close(r->env, r->file);
    r->file = NULL;
    cipher_forget(r->crypt.key, sizeof r->crypt.key);
}

/* ---- writing ---- */

void segment_writer_init(struct segment_writer *w, const struct segment_disk *disk,
                         struct segment_name name, u32 replica)
{
    u8 header[CRYPT_FILE_HEADER];

    *w = (struct segment_writer){.disk = disk, .name = name, .replica = replica};
    w->index.number = name.number;
    if (!disk->keys) return;
    crypt_file_new(disk->keys, &w->crypt, header);
    mem_copy(w->crypt_header, header, sizeof w->crypt_header);
    w->index.key_id = w->crypt.key_id;
}

static void writer_close(struct segment_writer *w)
{
    if (w->file) w->disk->env->ops->file_close(w->disk->env, w->file);
    w->file = NULL;
}

void segment_writer_done(struct segment_writer *w)
{
    writer_close(w);
    segment_file_done(&w->index);
    buf_done(&w->unwritten);
    cipher_forget(w->crypt.key, sizeof w->crypt.key);
}

static err write_plain(struct segment_writer *w, u64 position, str bytes)
{
    struct env *env = w->disk->env;

    if (!w->crypt.cipher) return env->ops->file_pwrite(env, w->file, position, bytes.at, bytes.len);
    u8 *sealed = mem_alloc(bytes.len);
    crypt_file_turn(&w->crypt, position, bytes.at, sealed, bytes.len);
    err e = env->ops->file_pwrite(env, w->file, CRYPT_FILE_HEADER + position, sealed, bytes.len);
    mem_free(sealed);
    return e;
}

static err write_header(struct segment_writer *w)
{
    struct env *env = w->disk->env;
    u8 h[SEGMENT_HEADER_BYTES] = {0};

    if (w->crypt.cipher) {
        u8 outer[CRYPT_FILE_HEADER] = {0};
        mem_copy(outer, w->crypt_header, sizeof w->crypt_header);
        err e = env->ops->file_pwrite(env, w->file, 0, outer, sizeof outer);
        if (e) return e;
    }
    mem_copy(h, magic, sizeof magic);
    put_u32(h + 8, FORMAT);
    put_u32(h + 12, w->replica);
    put_u64(h + 16, w->name.part);
    put_u64(h + 24, w->name.number);
    put_u32(h + CRC_AT, crc32c(h, CRC_AT));
    return write_plain(w, 0, str_from(h, sizeof h));
}

/* A node without topics has no directory for segments. Its name is made durable with the name of
 * each new file, because no writer knows whether another one has got that far. */
static err writer_open(struct segment_writer *w)
{
    struct env *env = w->disk->env;
    char path[SEGMENT_PATH_BYTES];
    err e = OK;

    if (!w->file) {
        segment_path(w->name, path);
        if (!w->has_header) e = env->ops->dir_make(env, SEGMENTS_DIR);
        if (!e) e = env->ops->file_open(env, path, w->has_header ? 0 : FILE_CREATE, &w->file);
    }
    if (!e && !w->has_header) e = write_header(w);
    if (!e) w->has_header = true;
    return e;
}

err segment_writer_write_at(struct segment_writer *w, u64 position, str bytes)
{
    assert(position >= SEGMENT_HEADER_BYTES);
    err e = writer_open(w);
    if (!e) e = write_plain(w, position, bytes);
    if (e) return e;
    /* Or a checkpoint's sync would write all at once, and the log's writes would wait behind it. */
    struct env *env = w->disk->env;
    w->dirty_bytes += bytes.len;
    if (w->dirty_bytes < WRITEBACK_BYTES || !env->ops->file_start_writeback) return OK;
    env->ops->file_start_writeback(env, w->file);
    w->dirty_bytes = 0;
    return OK;
}

static err writer_flush(struct segment_writer *w)
{
    if (!w->unwritten.len) return OK;
    u64 position = SEGMENT_HEADER_BYTES + w->index.bytes - w->unwritten.len;
    err e = segment_writer_write_at(w, position, buf_str(&w->unwritten));
    if (!e) buf_clear(&w->unwritten);
    return e;
}

err segment_writer_add(struct segment_writer *w, const struct segment_batch *b)
{
    if (w->index.bytes + b->head.len + b->body.len > SEGMENT_FILE_BYTES_MAX) return ERR_TOO_BIG;
    err e = w->unwritten.len >= BUFFER_BYTES ? writer_flush(w) : OK;
    if (e) return e;
    segment_file_index(&w->index, b, w->disk->extent_bytes);
    buf_append_str(&w->unwritten, b->head);
    buf_append_str(&w->unwritten, b->body);
    return OK;
}

/* A failed sync may have dropped the pages, and a second one would then succeed. So not even a lack
 * of space may be taken as a reason to try again. */
err segment_writer_sync(struct segment_writer *w)
{
    struct env *env = w->disk->env;

    err e = writer_flush(w);
    if (!e) e = writer_open(w);
    if (e) return e;
    if (env->ops->file_sync(env, w->file)) return ERR_IO;
    writer_close(w);
    if (w->has_durable_name || MUTANT(segment_name_not_synced)) return OK;
    e = env->ops->dir_sync(env, SEGMENTS_DIR);
    if (!e) e = env->ops->dir_sync(env, "");
    w->has_durable_name = !e;
    return e;
}
