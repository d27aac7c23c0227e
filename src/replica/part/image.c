/* See image.h. */
#include "replica/part/image.h"

#include "replica/machine/backup.h"
#include "replica/part/transfers.h"

#define ROWS_BYTES    (256 * KIB) /* the event loop reads these */
#define BATCHES_BYTES (2 * MIB)

struct part_image {
    struct store_snapshot *snapshot;
    struct buf cursor;
    bool has_all_rows;
    const struct machine_backup_ops *backup;
    struct buf state; /* for `backup` */

    struct segment_source *source; /* NULL: the machine has no files */
    bool is_reading;
};

static err open_batches(struct part *p, struct part_image *image)
{
    struct segment_user user = transfers_user(p);
    struct segment_list list = {0};

    user.wake = NULL; /* the reader asks again */
    err e = files_read_list(p, &list);
    if (!e) image->source = segment_source_new(&user, &list);
    return e;
}

err part_image_open(struct part *p, u64 index_min, u64 shape_index, struct part_image **out)
{
    u64 keys;

    if (part_is_suspended(p)) return ERR_WOULD_BLOCK;
    if (p->merge.at > shape_index || p->merge.absorbed || raft_hard_state(p->raft)->impaired ||
        store_lost_rows(p->store) || !p->machine->ops->backup)
        return ERR_STALE;
    p->checkpoint.at_least = u64_max(p->checkpoint.at_least, u64_max(index_min, 1));
    if (p->checkpoint.marker.index < u64_max(index_min, 1) || p->checkpoint.running ||
        p->shipping.in.committing)
        return ERR_WOULD_BLOCK;

    struct part_image *image = mem_zalloc(sizeof *image);
    image->snapshot = store_snapshot_new(p->store);
    image->backup = p->machine->ops->backup;
    image->backup->begin(p->machine, &image->state, &keys);
    err e = p->files.segments ? open_batches(p, image) : OK;
    if (e) part_image_free(image);
    *out = e ? NULL : image;
    return e;
}

void part_image_free(struct part_image *image)
{
    if (!image) return;
    store_snapshot_free(image->snapshot);
    segment_source_free(image->source);
    buf_done(&image->cursor);
    buf_done(&image->state);
    mem_free(image);
}

static err append_record(struct part_image *image, str encoded, str value, struct buf *records)
{
    struct machine_backup b = {.state = buf_str(&image->state), .snapshot = image->snapshot};
    u64 from = 0;
    u32 keyspace;
    bool told;
    str key;

    if (!store_snapshot_key(encoded, &keyspace, &key)) return OK;
    return image->backup->row(&b, keyspace, key, value, &from, records, &told);
}

/* The list of segment files is left out, because the reader writes files of its own. */
static err next_rows(struct part_image *image, struct buf *piece, struct buf *records)
{
    struct buf chunk = {0};

    err e = store_snapshot_chunk(image->snapshot, &image->cursor, ROWS_BYTES, &chunk,
                                 &image->has_all_rows);
    buf_append_u8(piece, IMAGE_ROWS);
    for (struct reader in = reader_of(buf_str(&chunk)); !e && reader_left(&in);) {
        const u8 *row = buf_bytes(&chunk) + chunk.len - reader_left(&in);
        u32 key_len = reader_u32(&in), value_len = reader_u32(&in);
        str key = reader_str(&in, key_len), value = reader_str(&in, value_len), sub;
        u8 kind;
        if (store_snapshot_local(key, &kind, &sub) && segment_row_is_local(kind)) continue;
        buf_append(piece, row, 2 * sizeof(u32) + key_len + value_len);
        if (records) e = append_record(image, key, value, records);
    }
    buf_done(&chunk);
    return e;
}

static err next_batches(struct part_image *image, struct buf *piece, bool *is_last)
{
    struct segment_outline outline = segment_source_outline(image->source);
    struct segment_piece read = {.next = outline.first};
    u64 damaged_file;

    if (segment_source_is_busy(image->source)) return ERR_WOULD_BLOCK;
    if (image->is_reading) {
        err e = segment_source_piece(image->source, &read, &damaged_file);
        if (e) return e;
        buf_append_u8(piece, IMAGE_BATCHES);
        buf_append_u64(piece, read.from);
        buf_append_u64(piece, read.next);
        buf_append_u64(piece, read.created_ms);
        buf_append_u64(piece, read.appended_ms);
        buf_append_u8(piece, read.ends_file);
        buf_append_str(piece, read.batches);
    } else {
        buf_append_u8(piece, IMAGE_OUTLINE);
        buf_append(piece, &outline, sizeof outline);
    }
    image->is_reading = true;
    *is_last = read.next >= outline.end;
    if (!*is_last) segment_source_read(image->source, read.next, outline.end, BATCHES_BYTES);
    return OK;
}

err part_image_next(struct part_image *image, struct buf *piece, struct buf *records, bool *is_last)
{
    if (image->has_all_rows) return next_batches(image, piece, is_last);
    err e = next_rows(image, piece, records);
    *is_last = image->has_all_rows && !image->source;
    return e;
}
