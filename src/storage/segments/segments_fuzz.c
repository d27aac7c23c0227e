/* Rows, names and files come from a disk. The first byte of the input chooses which it is:
 *
 *   rows   kind:u8 | sub_len:u8 | value_len:u16 | sub | value, repeated. A list that is accepted
 *          must encode to rows that give the same list
 *   name   one that is accepted must be written the same way
 *   edits  position:u16 | bit:u8, repeated, to a good file; bit 0 cuts the file there. A read must
 *          fail, or give the bytes that were written
 *   trailer of a staged file. One that is accepted must be accepted when it is written again */
#include "storage/segments/staged.h"
#include "storage/segments/testing/segments_rig.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_round_trip(const struct segment_list *l)
{
    struct segments_rig_rows rows = {0};
    struct segment_list again;

    segment_list_each_row(l, segments_rig_add_row, &rows);
    err e = segments_rig_read_rows(&rows, &again);
    assert(!e && again.count == l->count && again.removed_to == l->removed_to);
    for (u32 i = 0; i < l->count; i++) {
        const struct segment_file *a = &l->files[i], *b = &again.files[i];
        assert(a->number == b->number && a->count == b->count);
        assert(mem_equal(a->extents, b->extents, a->count * sizeof *a->extents));
        assert(segment_list_find(l, a->first) == i);
        assert(segment_file_find(a, a->end - 1) == a->count - 1);
    }
    segment_list_done(&again);
    segments_rig_clear_rows(&rows);
}

static void fuzz_rows(struct reader *r)
{
    struct segment_list l = {0};
    err e = OK;

    while (!e && reader_left(r) >= 4 && !r->bad) {
        u8 kind = reader_u8(r), sub_len = reader_u8(r);
        u16 value_len = reader_u16(r);
        str sub = reader_str(r, sub_len);
        e = segment_list_read_row(&l, kind, sub, reader_str(r, value_len));
    }
    if (!e) e = segment_list_read_end(&l);
    if (!e) check_round_trip(&l);
    segment_list_done(&l);
}

static void fuzz_name(struct reader *r)
{
    char text[SEGMENT_PATH_BYTES] = {0}, path[SEGMENT_PATH_BYTES];
    struct segment_name name;

    mem_copy(text, r->at, size_min(reader_left(r), sizeof text - 1));
    if (!segment_name_parse(text, &name)) return;
    segment_path(name, path);
    assert(strcmp(path + sizeof SEGMENTS_DIR, text) == 0);
}

static void fuzz_file(struct reader *r)
{
    enum { BATCHES = 4, BYTES = 600 };
    struct segments_rig *rig = segments_rig_new(1, NULL);
    struct segment_run run;
    u8 bytes[BYTES];

    for (u8 n = 0; n < (u8)BATCHES; n++) {
        memset(bytes, n + 1, BYTES);
        segments_append(rig->segments,
                        &(struct segment_batch){n, n + 1u, .body = str_from(bytes, BYTES)}, 0);
    }
    err e = segments_rig_checkpoint(rig);
    assert(!e);
    struct fake_file *f = rig->disk->files[0];
    /* CRC-32C finds every change of up to three bits; each edit flips one. */
    for (u32 edits = 0; edits < 3 && reader_left(r) >= 3 && f->now_bytes; edits++) {
        u64 position = reader_u16(r) % f->now_bytes;
        u8 mask = reader_u8(r);
        f->now[position] ^= (u8)(mask & -mask);
        if (!mask) f->now_bytes = position;
    }
    for (u8 n = 0; n < (u8)BATCHES; n++) {
        e = segments_rig_read(rig, n, 1, &run);
        memset(bytes, n + 1, BYTES);
        assert(e ? e == ERR_CORRUPT && segments_first_damaged(rig->segments)
                 : str_equal(run.batches, str_from(bytes, BYTES)));
    }
    segments_rig_free(rig);
}

static void fuzz_trailer(struct reader *r)
{
    struct staged_file f, again;
    struct buf bytes = {0};

    if (staged_trailer_decode(reader_str(r, reader_left(r)), &f)) return;
    staged_trailer_encode(&f, &bytes);
    err e = staged_trailer_decode(buf_str(&bytes), &again);
    assert(!e && mem_equal(&f.label, &again.label, sizeof f.label));
    assert(f.file.count == again.file.count && f.file.end <= f.label.next);
    segment_file_done(&f.file);
    segment_file_done(&again.file);
    buf_done(&bytes);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static void (*const targets[])(struct reader * r) = {fuzz_rows, fuzz_name, fuzz_file,
                                                         fuzz_trailer};
    struct reader r = reader_of(str_from(data, size));

    targets[reader_u8(&r) % ARRAY_LEN(targets)](&r);
    return 0;
}
