#include "cli/backup/backup_file.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc.h"
#include "base/mem.h"
#include "cli/backup/backup_delta.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/subject_keys.h"
#include "cli/backup/target.h"
#include "model/core/definitions.h"
#include "model/kv/redis/backup_format.h"
#include "replica/machine/backup_missing.h"
#include "server/node/backup_formats.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* file   := magic:8 "QUORBAK1" | fmt:u32 = 1 | keyspace:u32 | group:u64 | stamp:u64 | crc:u32 of
 * these 32 bytes | blocks block  := bytes:u32 | rows:u32 | crc:u32 of bytes, rows and payload |
 * payload row    := type:u8 | db:u8 | expire_us:u64 | key_len:u32 | value_len:u32 | key | value The
 * last block has rows = 0 and the payload rows:u64 | bytes of all rows:u64. */
enum {
    FMT = 1,
    FILE_DELTA = 256, /* a flag in the `fmt` of a file */
    FMT_MAX = 10,     /* of a manifest */
    FIRST_TYPE = 1,   /* the only type of rows under a manifest of format 1 */
    HEADER_BYTES = BACKUP_HEADER_BYTES,
    BLOCK_HEAD = BACKUP_BLOCK_HEAD_BYTES,
    ROW_HEAD = 18,
    BLOCK_BYTES = 256 * 1024,
    BLOCK_BYTES_MAX = 256 << 20,
    MANIFEST_MAX = 64 << 20
};

static void say(char out[BACKUP_PROBLEM_MAX], const char *format, ...) PRINTF_LIKE(2, 3);
static void say(char out[BACKUP_PROBLEM_MAX], const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(out, BACKUP_PROBLEM_MAX, format, args);
    va_end(args);
}

/* ---- writing ---- */

static bool write_all(struct backup_writer *w, const void *bytes, size_t count)
{
    if (!target_write(w->file, str_from(bytes, count))) {
        say(w->problem, "cannot write %s: %s", w->path, target_problem());
        return false;
    }
    w->crc = crc32c_more(w->crc, bytes, count);
    w->bytes += count;
    return true;
}

bool backup_writer_open(struct backup_writer *w, const char *dir, const char *kind, u64 group,
                        u32 keyspace, u64 stamp, const struct backup_keys *keys)
{
    *w = (struct backup_writer){0};
    return backup_writer_begin(w, dir, kind, group, keyspace, stamp, keys);
}

bool backup_writer_begin(struct backup_writer *w, const char *dir, const char *kind, u64 group,
                         u32 keyspace, u64 stamp, const struct backup_keys *keys)
{
    const struct backup_key *key = backup_keys_of(keys, keyspace);
    u8 header[HEADER_BYTES], seal[BACKUP_SEAL_BYTES];

    snprintf(w->path, sizeof w->path, "%s/%s-%lu.rows", dir, kind, group);
    w->file = target_create(w->path);
    if (!w->file) {
        say(w->problem, "cannot create %s: %s", w->path, target_problem());
        return false;
    }
    backup_header_encode((key ? BACKUP_FILE_SEALED : BACKUP_FILE_PLAIN) |
                             (w->delta ? FILE_DELTA : 0),
                         keyspace, group, stamp, header);
    if (key) backup_seal_new(&w->seal, keys, key, str_from(header, sizeof header), seal);
    return write_all(w, header, sizeof header) && (!key || write_all(w, seal, sizeof seal));
}

static bool write_block(struct backup_writer *w, u32 rows, str payload)
{
    struct buf *stored = &w->sealed;
    u8 head[BLOCK_HEAD];

    buf_clear(stored);
    if (w->delta && rows)
        delta_encode(w->delta, payload, stored);
    else
        buf_append_str(stored, payload);
    if (w->seal.cipher) {
        buf_append(stored, (const u8[CIPHER_TAG_BYTES]){0}, CIPHER_TAG_BYTES);
        backup_seal_block(&w->seal, buf_bytes(stored), stored->len);
    }
    backup_block_head_encode(rows, buf_str(stored), head);
    return write_all(w, head, sizeof head) && write_all(w, buf_bytes(stored), stored->len);
}

static bool has_newer_types(str payload)
{
    struct reader r = reader_of(payload);

    while (reader_left(&r)) {
        if (reader_u8(&r) != FIRST_TYPE) return true;
        reader_str(&r, 9);
        u64 len = reader_u32(&r);
        reader_str(&r, len + reader_u32(&r));
    }
    return false;
}

static bool has_feed_state(str payload)
{
    for (struct reader r = reader_of(payload); reader_left(&r) && !r.bad;) {
        u8 type = reader_u8(&r), kind = reader_u8(&r);
        if (type == BACKUP_FEED_STATE || (type == BACKUP_DEFINITION && kind == CORE_CONSUMER))
            return true;
        reader_u64(&r);
        u64 len = reader_u32(&r);
        reader_str(&r, len + reader_u32(&r));
    }
    return false;
}

/* A whole block: does it say of itself what is true? */
static bool take_block(struct backup_writer *w, const u8 *at, u32 bytes, u32 rows)
{
    if (crc32c_more(crc32c(at, 8), at + BLOCK_HEAD, bytes) != get_u32(at + 8)) {
        say(w->problem, "a block for %s arrived damaged", w->path);
        return false;
    }
    w->has_newer_types |= has_newer_types(str_from(at + BLOCK_HEAD, rows ? bytes : 0));
    w->has_feed_state |= has_feed_state(str_from(at + BLOCK_HEAD, rows ? bytes : 0));
    if (rows == 0) {
        w->ended = bytes == 16 && get_u64(at + BLOCK_HEAD) == w->rows &&
                   get_u64(at + BLOCK_HEAD + 8) == w->row_bytes;
        if (!w->ended) say(w->problem, "rows for %s are missing", w->path);
    } else {
        w->rows += rows;
        w->missing += bytes && at[BLOCK_HEAD] == BACKUP_MISSING_ROW;
        w->row_bytes += bytes;
    }
    if (w->problem[0]) return false;
    if (w->divert) return !rows || w->divert(w->context, str_from(at + BLOCK_HEAD, bytes));
    return write_block(w, rows, str_from(at + BLOCK_HEAD, bytes));
}

bool backup_writer_take(struct backup_writer *w, str bytes)
{
    buf_append_str(&w->part, bytes);
    while (w->part.len >= BLOCK_HEAD) {
        const u8 *at = buf_bytes(&w->part);
        u32 payload = get_u32(at);
        if (payload > BLOCK_BYTES_MAX || w->ended) {
            say(w->problem, "the data received for %s is not a valid block", w->path);
            return false;
        }
        if (w->part.len < BLOCK_HEAD + (size_t)payload) break;
        if (!take_block(w, at, payload, get_u32(at + 4))) return false;
        buf_consume(&w->part, BLOCK_HEAD + (size_t)payload);
    }
    return true;
}

static bool put_block(struct backup_writer *w)
{
    u8 head[BLOCK_HEAD];

    backup_block_head_encode(w->put_count, buf_str(&w->put), head);
    bool ok = backup_writer_take(w, str_from(head, sizeof head)) &&
              backup_writer_take(w, buf_str(&w->put));
    buf_clear(&w->put);
    w->put_count = 0;
    return ok;
}

bool backup_writer_put(struct backup_writer *w, const struct backup_row *row)
{
    backup_row_encode(row, &w->put);
    w->put_count++;
    return w->put.len < BLOCK_BYTES || put_block(w);
}

bool backup_writer_put_missing(struct backup_writer *w, str what)
{
    return (!w->put_count || put_block(w)) &&
           backup_writer_put(w, &(struct backup_row){.type = BACKUP_MISSING_ROW, .value = what}) &&
           (!w->put_count || put_block(w));
}

bool backup_writer_end(struct backup_writer *w)
{
    if (w->put_count && !put_block(w)) return false;
    buf_append_u64(&w->put, w->rows);
    buf_append_u64(&w->put, w->row_bytes);
    return put_block(w);
}

bool backup_writer_close(struct backup_writer *w)
{
    bool good = w->problem[0] == 0 && w->ended;

    if (!good && !w->problem[0])
        say(w->problem, "the transfer of rows for %s was interrupted", w->path);
    if (good && !target_commit(w->file)) {
        say(w->problem, "cannot write %s: %s", w->path, target_problem());
        good = false;
    }
    backup_writer_abandon(w); /* a committed file stays */
    return good;
}

void backup_writer_abandon(struct backup_writer *w)
{
    target_close(w->file);
    w->file = NULL;
    delta_encoder_free(w->delta);
    w->delta = NULL;
    buf_done(&w->part);
    buf_done(&w->put);
    buf_done(&w->sealed);
}

bool backup_manifest_write(const char *dir, str manifest, char *problem, size_t size)
{
    struct buf text = {0};

    buf_append_text(&text, "{\"manifest\":");
    buf_append_str(&text, manifest);
    buf_printf(&text, ",\"crc32c\":\"%08x\"}\n", crc32c(manifest.at, manifest.len));
    bool good = target_put_last(dir, "manifest.json", buf_str(&text));
    if (!good) snprintf(problem, size, "cannot write %s/manifest.json: %s", dir, target_problem());
    buf_done(&text);
    return good;
}

/* ---- reading ---- */

static bool damaged(struct backup_reader *r, const char *what)
{
    say(r->problem, "group %lu: %s at byte %lu", r->group,
        target_has_failed(r->file) ? target_problem() : what, r->bytes);
    return false;
}

static bool base_is_damaged(struct backup_reader *r)
{
    const char *why = r->delta->base.problem;

    say(r->problem, "base-%lu.rows: %s", r->group,
        why[0] ? why : "the file does not fit its delta");
    return false;
}

static bool read_all(struct backup_reader *r, void *to, size_t count)
{
    if (target_read(r->file, to, count) != count) return false;
    r->crc = crc32c_more(r->crc, to, count);
    r->bytes += count;
    return true;
}

bool backup_reader_open(struct backup_reader *r, const char *dir, str file,
                        const struct backup_keys *keys)
{
    char path[BACKUP_PATH_MAX];

    *r = (struct backup_reader){0};
    snprintf(path, sizeof path, "%s/%.*s", dir, STR_ARG(file));
    if (memchr(file.at, '/', file.len)) {
        say(r->problem, "the manifest names a file outside the backup: %.*s", STR_ARG(file));
        return false;
    }
    if (!backup_reader_begin(r, target_open(path), path, keys)) return false;
    if (!r->is_delta) return true;
    snprintf(path, sizeof path, "%s/base-%lu.rows", dir, r->group);
    r->delta = mem_zalloc(sizeof *r->delta);
    struct backup_reader *base = &r->delta->base;
    return (backup_reader_begin(base, target_open(path), path, keys) && base->group == r->group &&
            !base->seal.cipher == !r->seal.cipher) ||
           base_is_damaged(r);
}

bool backup_reader_begin(struct backup_reader *r, struct target_file *file, const char *path,
                         const struct backup_keys *keys)
{
    u8 header[HEADER_BYTES], seal[BACKUP_SEAL_BYTES];

    *r = (struct backup_reader){.file = file};
    if (!r->file) {
        say(r->problem, "cannot read %s: %s", path, target_problem());
        return false;
    }
    u32 format = read_all(r, header, sizeof header) ? get_u32(header + 8) & ~(u32)FILE_DELTA : 0;
    if (format < FMT || format > BACKUP_FILE_SNAPSHOT || memcmp(header, BACKUP_MAGIC, 8) != 0 ||
        get_u32(header + 32) != crc32c(header, 32)) {
        say(r->problem, "%s is not a backup file, or its header is damaged", path);
        return false;
    }
    r->keyspace = get_u32(header + 12);
    r->keys = keys;
    r->group = get_u64(header + 16);
    r->stamp = get_u64(header + 24);
    r->is_snapshot = get_u32(header + 8) == BACKUP_FILE_SNAPSHOT;
    r->is_delta = get_u32(header + 8) & FILE_DELTA;
    if (format != BACKUP_FILE_SEALED) return true;
    if (!read_all(r, seal, sizeof seal)) return damaged(r, "the file ends too early");
    r->is_locked = !backup_seal_open(&r->seal, keys, str_from(header, sizeof header), seal);
    return true;
}

/* A block whose checksum is right. False: it was changed by somebody who can make checksums. */
static bool unseal(struct backup_reader *r, u32 *bytes)
{
    if (!r->seal.cipher && !r->is_locked) return true;
    if (*bytes < CIPHER_TAG_BYTES) return false;
    if (!r->is_locked && !backup_unseal_block(&r->seal, buf_bytes(&r->block), *bytes)) return false;
    *bytes -= CIPHER_TAG_BYTES;
    return true;
}

/* `counts`: the caller will not decode and count the rows. */
static bool read_block(struct backup_reader *r, bool counts)
{
    u8 head[BLOCK_HEAD];

    if (r->is_delta && !r->delta) return damaged(r, "a delta has no base");
    if (!read_all(r, head, sizeof head)) return damaged(r, "the file ends too early");
    u32 bytes = get_u32(head), rows = get_u32(head + 4);
    if (bytes > BLOCK_BYTES_MAX) return damaged(r, "a block's length is damaged");
    buf_clear(&r->block);
    if (!read_all(r, buf_reserve(&r->block, bytes), bytes))
        return damaged(r, "the file ends inside a block");
    buf_extend(&r->block, bytes);
    if (crc32c_more(crc32c(head, 8), buf_bytes(&r->block), bytes) != get_u32(head + 8))
        return damaged(r, "a block is damaged (its checksum differs)");
    if (!unseal(r, &bytes))
        return damaged(r, "a block was changed (it fails authentication with its key)");
    r->rows = reader_of(str_from(buf_bytes(&r->block), r->is_locked ? 0 : bytes));
    if (rows && r->delta && !r->is_locked) {
        if (!delta_decode(r->delta, str_from(buf_bytes(&r->block), bytes), BLOCK_BYTES_MAX))
            return base_is_damaged(r);
        r->rows = reader_of(buf_str(&r->delta->rows));
        bytes = (u32)r->delta->rows.len;
    }
    if (rows) {
        r->row_bytes += bytes;
        if (counts) r->row_count += rows;
        return true;
    }
    r->ended = true;
    u64 all = reader_u64(&r->rows), all_bytes = reader_u64(&r->rows);
    if (!r->is_locked && (r->rows.bad || all != r->row_count || all_bytes != r->row_bytes))
        return damaged(r, "rows are missing");
    if (!r->is_snapshot && target_read(r->file, head, 1))
        return damaged(r, "unexpected data after the end");
    if (r->delta && !backup_reader_skip(&r->delta->base)) return base_is_damaged(r);
    return false;
}

bool backup_reader_next_block(struct backup_reader *r, str *rows)
{
    if (r->is_delta || r->ended || r->problem[0] || !read_block(r, true)) return false;
    *rows = reader_str(&r->rows, reader_left(&r->rows));
    return true;
}

bool backup_reader_skip(struct backup_reader *r)
{
    while (!r->ended && !r->problem[0] && read_block(r, true)) continue;
    return !r->problem[0];
}

static bool inspect_row(struct backup_reader *r, const struct backup_row *row)
{
    r->format = backup_format_of(row->type);
    r->item = BACKUP_ITEM_NONE;
    if (row->type == BACKUP_USER || row->type == BACKUP_ROLE) return true;
    if (!r->format) {
        say(r->problem,
            "group %lu has a value of type %u, which this program does not know: use a newer "
            "version",
            r->group, row->type);
        return false;
    }
    if (r->format->inspect(row, buf_str(&r->last), &r->item))
        return damaged(r, "a value is damaged");
    r->key_count += r->item == BACKUP_ITEM_KEY;
    buf_clear(&r->last);
    buf_append_str(&r->last, row->key);
    return true;
}

bool backup_reader_next(struct backup_reader *r, struct backup_row *out)
{
    if (r->is_locked) {
        say(r->problem, "group %lu is encrypted, and its key is missing", r->group);
        return false;
    }
    for (;;) {
        if (r->problem[0] || r->ended) return false;
        if (reader_left(&r->rows) == 0 && !read_block(r, false)) return false;
        if (!backup_row_decode(&r->rows, out)) return damaged(r, "a row is damaged");
        r->row_count++;
        if (out->type == BACKUP_MISSING_ROW) {
            buf_printf(&r->missing, "%.*s\n", STR_ARG(out->value));
            continue;
        }
        if (out->type != BACKUP_SUBJECT_ROW) return inspect_row(r, out);
        err e = subject_row_open(r, out, &r->opened);
        r->shredded += e == ERR_NOT_FOUND;
        if (e == ERR_NOT_FOUND) continue;
        struct reader plain = reader_of(buf_str(&r->opened));
        if (e || !backup_row_decode(&plain, out)) return damaged(r, "a subject's row is damaged");
        return inspect_row(r, out);
    }
}

void backup_reader_close(struct backup_reader *r)
{
    target_close(r->file);
    r->file = NULL;
    buf_done(&r->block);
    buf_done(&r->last);
    buf_done(&r->opened);
    buf_done(&r->missing);
    if (r->delta) delta_decoder_done(r->delta);
    mem_free(r->delta);
    r->delta = NULL;
}

bool backup_manifest_read(const char *dir, struct json *j, u32 *root, char *problem, size_t size)
{
    static const char begin[] = "{\"manifest\":", end[] = ",\"crc32c\":\"";
    char path[BACKUP_PATH_MAX], crc[16];
    struct buf text = {0};
    bool good = false;

    *j = (struct json){0};
    snprintf(path, sizeof path, "%s/manifest.json", dir);
    struct target_file *f = target_open(path);
    for (size_t got = 1; f && got && text.len < MANIFEST_MAX; buf_extend(&text, got))
        got = target_read(f, buf_reserve(&text, BLOCK_BYTES), BLOCK_BYTES);
    bool is_read = f && !target_has_failed(f);
    target_close(f);
    if (!is_read) {
        buf_done(&text);
        snprintf(problem, size, "%s is not a complete backup: cannot read manifest.json: %s", dir,
                 target_problem());
        return false;
    }
    const char *at = (const char *)buf_bytes(&text);
    size_t tail = sizeof end - 1 + 8 + sizeof "\"}\n" - 1;
    if (text.len > sizeof begin - 1 + tail && memcmp(at, begin, sizeof begin - 1) == 0 &&
        memcmp(at + text.len - tail, end, sizeof end - 1) == 0) {
        size_t len = text.len - tail - (sizeof begin - 1);
        snprintf(crc, sizeof crc, "%08x", crc32c(at + sizeof begin - 1, len));
        good = memcmp(crc, at + text.len - tail + sizeof end - 1, 8) == 0 &&
               json_parse(j, buf_str(&text)) == OK;
    }
    buf_done(&text);
    *root = good ? json_get(j, 0, "manifest") : 0;
    u64 format = *root ? json_get_u64(j, *root, "format") : 0;
    if (format < FMT || format > FMT_MAX) {
        snprintf(problem, size, "%s is damaged or has an unknown format", path);
        json_done(j);
        return false;
    }
    return true;
}
