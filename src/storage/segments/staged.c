#include "storage/segments/staged.h"

#include "base/crc.h"

enum { FOOTER_BYTES = 8, TRAILER_BYTES_MAX = 16 * MIB };

static void append_row(void *context, u8 kind, str sub, str value)
{
    struct buf *out = context;

    buf_append_u8(out, kind);
    buf_append_u32(out, (u32)sub.len);
    buf_append_u32(out, (u32)value.len);
    buf_append_str(out, sub);
    buf_append_str(out, value);
}

void staged_trailer_encode(const struct staged_file *f, struct buf *out)
{
    struct segment_file file = f->file;

    buf_append_u64(out, f->label.base);
    buf_append_u64(out, f->label.from);
    buf_append_u64(out, f->label.next);
    buf_append_u64(out, f->label.removed_to);
    buf_append_u64(out, f->label.layout);
    buf_append_u64(out, f->label.recovery);
    segment_list_each_row(&(struct segment_list){.files = &file, .count = 1}, append_row, out);
}

err staged_trailer_decode(str bytes, struct staged_file *out)
{
    struct reader r = reader_of(bytes);
    struct segment_list list = {0};
    struct staged_label label;
    err e = OK;

    label.base = reader_u64(&r);
    label.from = reader_u64(&r);
    label.next = reader_u64(&r);
    label.removed_to = reader_u64(&r);
    label.layout = reader_u64(&r);
    label.recovery = reader_u64(&r);
    while (!e && !r.bad && reader_left(&r)) {
        u8 kind = reader_u8(&r);
        u32 sub_len = reader_u32(&r), value_len = reader_u32(&r);
        str sub = reader_str(&r, sub_len), value = reader_str(&r, value_len);
        if (!r.bad) e = segment_list_read_row(&list, kind, sub, value);
    }
    if (!e) e = r.bad ? ERR_CORRUPT : segment_list_read_end(&list);
    if (!e && (list.count != 1 || list.files->first < label.from || list.files->end > label.next))
        e = ERR_CORRUPT;
    if (!e) {
        *out = (struct staged_file){.label = label, .file = list.files[0]};
        list.count = 0;
    }
    segment_list_done(&list);
    return e;
}

err staged_file_rename(const struct segment_disk *disk, struct segment_name name)
{
    char from[SEGMENT_PATH_BYTES], to[SEGMENT_PATH_BYTES];

    segment_path(name, from);
    name.is_staged = !name.is_staged;
    segment_path(name, to);
    return disk->env->ops->file_rename(disk->env, from, to);
}

err staged_file_seal(struct segment_writer *w, const struct staged_label *label,
                     struct staged_file *out)
{
    struct staged_file sealed = {.label = *label, .file = w->index};
    struct buf trailer = {0};

    staged_trailer_encode(&sealed, &trailer);
    u32 bytes = (u32)trailer.len, crc = crc32c(buf_bytes(&trailer), bytes);
    buf_append_u32(&trailer, bytes);
    buf_append_u32(&trailer, crc);
    err e = segment_writer_write_at(w, SEGMENT_HEADER_BYTES + w->index.bytes, buf_str(&trailer));
    if (!e) e = segment_writer_sync(w);
    if (!e) e = staged_file_rename(w->disk, w->name);
    buf_done(&trailer);
    if (e) return e;
    *out = sealed;
    w->index = (struct segment_file){0};
    return OK;
}

static err read_trailer(struct segment_reader *r, struct buf *out)
{
    u8 footer[FOOTER_BYTES];
    u64 size;

    err e = r->env->ops->file_size(r->env, r->file, &size);
    if (e) return e;
    size -= u64_min(size, crypt_file_offset(&r->crypt));
    if (size < FOOTER_BYTES) return ERR_CORRUPT;
    e = segment_reader_read_at(r, size - FOOTER_BYTES, footer, FOOTER_BYTES);
    if (e) return e;
    u32 bytes = get_u32(footer);
    if (bytes > u64_min(size - FOOTER_BYTES, TRAILER_BYTES_MAX)) return ERR_CORRUPT;
    e = segment_reader_read_at(r, size - FOOTER_BYTES - bytes, buf_reserve(out, bytes), bytes);
    if (e) return e;
    buf_extend(out, bytes);
    return crc32c(buf_bytes(out), bytes) == get_u32(footer + 4) ? OK : ERR_CHECKSUM;
}

err staged_file_load(const struct segment_disk *disk, struct segment_name name,
                     struct staged_file *out)
{
    struct segment_reader reader = {0};
    struct buf trailer = {0};

    err e = segment_reader_open(&reader, disk, name);
    if (!e) e = read_trailer(&reader, &trailer);
    if (!e) e = staged_trailer_decode(buf_str(&trailer), out);
    if (!e && out->file.number != name.number) {
        segment_file_done(&out->file);
        e = ERR_CORRUPT;
    }
    segment_reader_close(&reader);
    buf_done(&trailer);
    return e;
}
