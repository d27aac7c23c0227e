/* See list.h. The rows; numbers in keys are big-endian, those in values little-endian:
 *
 *   STATE   (no key)             format:u8 = 1 | removed_to:u64 | note
 *   FILE    number:u64           format:u8 = 1 | key:u32 | extents:u32 | created_ms:u64 |
 *                                appended_ms:u64
 *   INDEX   number:u64 page:u32  for each of up to 64 extents: first:u64 | span:u32 | bytes:u32 |
 *                                timestamp_max:i64 | crc32c:u32
 *
 * An extent's position is the sum of the header and the extents before it. */
#include "base/mutant.h"
#include "storage/segments/segments_internal.h"

#include <stdlib.h>

enum { FORMAT = 1, FILE_KEY_BYTES = 8, INDEX_KEY_BYTES = 12, EXTENT_BYTES = 28 };

void segment_list_done(struct segment_list *l)
{
    for (u32 i = 0; i < l->count; i++) segment_file_done(&l->files[i]);
    mem_free(l->files);
    buf_done(&l->note);
    *l = (struct segment_list){0};
}

u32 segment_list_find(const struct segment_list *l, u64 offset)
{
    u32 at;

    LOWER_BOUND(at, l->count, l->files[at].end <= offset);
    return at;
}

void segment_list_add(struct segment_list *l, struct segment_file *f)
{
    u32 at = segment_list_find(l, f->first);

    assert(f->count > 0);
    assert(at == l->count || f->end <= l->files[at].first);
    l->files = mem_insert(l->files, at, &l->count, &l->cap, sizeof *l->files);
    l->files[at] = *f;
    *f = (struct segment_file){0};
}

/* ---- decoding ---- */

/* Until segment_list_read_end the files are in the order of their numbers, and `frozen_bytes` holds
 * the number of extents that a file's row has announced. */

static err read_format(struct reader *r)
{
    u8 format = reader_u8(r);

    if (format > FORMAT) return ERR_UNSUPPORTED;
    return format == FORMAT ? OK : ERR_CORRUPT;
}

static err read_state(struct segment_list *l, str sub, struct reader *r)
{
    err e = read_format(r);
    if (e) return e;
    l->removed_to = reader_u64(r);
    if (r->bad || sub.len || reader_left(r) > SEGMENT_NOTE_BYTES_MAX) return ERR_CORRUPT;
    buf_clear(&l->note);
    buf_append_str(&l->note, reader_str(r, reader_left(r)));
    return OK;
}

static err read_file(struct segment_list *l, str sub, struct reader *r)
{
    err e = sub.len == FILE_KEY_BYTES ? read_format(r) : ERR_CORRUPT;
    if (e) return e;
    struct segment_file f = {.number = get_u64be(sub.at)};
    f.key_id = reader_u32(r);
    f.frozen_bytes = reader_u32(r);
    f.created_ms = reader_u64(r);
    f.appended_ms = reader_u64(r);
    u64 before = l->count ? l->files[l->count - 1].number : 0;
    if (reader_end(r) || f.number <= before) return ERR_CORRUPT;
    l->files = mem_grow(l->files, l->count, &l->cap, sizeof *l->files);
    l->files[l->count++] = f;
    return OK;
}

static err read_extent(struct segment_file *f, struct reader *r)
{
    struct segment_extent x = {.position = (u32)(SEGMENT_HEADER_BYTES + f->bytes)};

    x.first = reader_u64(r);
    x.span = reader_u32(r);
    x.bytes = reader_u32(r);
    x.timestamp_max = (i64)reader_u64(r);
    x.crc = reader_u32(r);
    if (MUTANT(segment_index_without_timestamps)) x.timestamp_max = -1;
    if (r->bad || x.first < f->end || !x.span || x.first > UINT64_MAX - x.span) return ERR_CORRUPT;
    if (!x.bytes || f->bytes + x.bytes > SEGMENT_FILE_BYTES_MAX) return ERR_CORRUPT;
    if (!f->count) f->first = x.first;
    if (!f->count || x.timestamp_max > f->timestamp_max) f->timestamp_max = x.timestamp_max;
    f->end = segment_extent_end(&x);
    f->bytes += x.bytes;
    f->extents = mem_grow(f->extents, f->count, &f->cap, sizeof *f->extents);
    f->extents[f->count++] = x;
    return OK;
}

static err read_index(struct segment_list *l, str sub, struct reader *r)
{
    u32 at;
    err e = OK;

    if (sub.len != INDEX_KEY_BYTES) return ERR_CORRUPT;
    u64 number = get_u64be(sub.at), page = get_u32be(sub.at + FILE_KEY_BYTES);
    LOWER_BOUND(at, l->count, l->files[at].number < number);
    if (at == l->count || l->files[at].number != number) return ERR_CORRUPT;
    struct segment_file *f = &l->files[at];
    if (page * PAGE_EXTENTS != f->count) return ERR_CORRUPT;
    if (!reader_left(r) || reader_left(r) > (size_t)PAGE_EXTENTS * EXTENT_BYTES) return ERR_CORRUPT;
    while (reader_left(r) && !e) e = read_extent(f, r);
    return e;
}

err segment_list_read_row(struct segment_list *l, u8 kind, str sub, str value)
{
    struct reader r = reader_of(value);

    switch (kind) {
    case SEGMENT_ROW_STATE: return read_state(l, sub, &r);
    case SEGMENT_ROW_FILE: return read_file(l, sub, &r);
    case SEGMENT_ROW_INDEX: return read_index(l, sub, &r);
    default: return ERR_CORRUPT;
    }
}

static int compare_offsets(const void *a, const void *b)
{
    const struct segment_file *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

err segment_list_read_end(struct segment_list *l)
{
    if (l->count) qsort(l->files, l->count, sizeof *l->files, compare_offsets);
    for (u32 i = 0; i < l->count; i++) {
        struct segment_file *f = &l->files[i];
        if (!f->count || f->count != f->frozen_bytes) return ERR_CORRUPT;
        if (i && l->files[i - 1].end > f->first) return ERR_CORRUPT;
        f->frozen_bytes = 0;
        list_trim_file(f);
    }
    return OK;
}

void list_trim_file(struct segment_file *f)
{
    f->extents = mem_resize_array(f->extents, f->count, sizeof *f->extents);
    f->cap = f->count;
}

/* ---- encoding ---- */

void list_put_state(const struct segment_list *l, segment_row_fn fn, void *context)
{
    struct buf value = {0};

    buf_append_u8(&value, FORMAT);
    buf_append_u64(&value, l->removed_to);
    buf_append_str(&value, buf_str(&l->note));
    fn(context, SEGMENT_ROW_STATE, STR(""), buf_str(&value));
    buf_done(&value);
}

void list_put_file(const struct segment_file *f, segment_row_fn fn, void *context)
{
    u8 key[FILE_KEY_BYTES], value[25] = {FORMAT};

    put_u64be(key, f->number);
    put_u32(value + 1, f->key_id);
    put_u32(value + 5, f->count);
    put_u64(value + 9, f->created_ms);
    put_u64(value + 17, f->appended_ms);
    fn(context, SEGMENT_ROW_FILE, str_from(key, sizeof key), str_from(value, sizeof value));
}

static u32 pages_of(u32 extents) { return (extents + PAGE_EXTENTS - 1) / PAGE_EXTENTS; }

void list_put_index(const struct segment_file *f, u32 from_extent, segment_row_fn fn, void *context)
{
    u8 key[INDEX_KEY_BYTES], value[PAGE_EXTENTS * EXTENT_BYTES];

    put_u64be(key, f->number);
    for (u32 page = from_extent / PAGE_EXTENTS; page < pages_of(f->count); page++) {
        u8 *at = value;
        for (u32 i = page * PAGE_EXTENTS; i < f->count && at < value + sizeof value; i++) {
            const struct segment_extent *x = &f->extents[i];
            put_u64(at, x->first);
            put_u32(at + 8, x->span);
            put_u32(at + 12, x->bytes);
            put_u64(at + 16, (u64)x->timestamp_max);
            put_u32(at + 24, x->crc);
            at += EXTENT_BYTES;
        }
        put_u32be(key + FILE_KEY_BYTES, page);
        fn(context, SEGMENT_ROW_INDEX, str_from(key, sizeof key),
           str_from(value, (size_t)(at - value)));
    }
}

void list_delete_rows(u64 number, u32 extents, segment_row_fn fn, void *context)
{
    u8 key[INDEX_KEY_BYTES];

    put_u64be(key, number);
    fn(context, SEGMENT_ROW_FILE, str_from(key, FILE_KEY_BYTES), (str){0});
    for (u32 page = 0; page < pages_of(extents); page++) {
        put_u32be(key + FILE_KEY_BYTES, page);
        fn(context, SEGMENT_ROW_INDEX, str_from(key, sizeof key), (str){0});
    }
}

static int compare_numbers(const void *a, const void *b)
{
    const struct segment_file *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

void segment_list_each_row(const struct segment_list *l, segment_row_fn fn, void *context)
{
    struct segment_file *files = mem_copy_of(l->files, l->count * sizeof *files); /* shallow */

    qsort(files, l->count, sizeof *files, compare_numbers);
    list_put_state(l, fn, context);
    for (u32 i = 0; i < l->count; i++) list_put_file(&files[i], fn, context);
    for (u32 i = 0; i < l->count; i++) list_put_index(&files[i], 0, fn, context);
    mem_free(files);
}
