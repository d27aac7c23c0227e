#include "cli/backup/lost_objects.h"

#include "base/escape.h"
#include "base/hash128.h"
#include "cli/backup/target.h"
#include "model/bucket/backup.h"

#include <stdlib.h>

enum { ID_BYTES = sizeof(struct object_id) };
_Static_assert(sizeof(struct hash128) == ID_BYTES, "a set holds both");

struct removal {
    const struct buf *lost; /* sorted ids of blobs */
    struct buf related;     /* the other blobs of their objects, and the hashes of those names */
    struct backup_writer *out;
};

static int by_bytes(const void *a, const void *b) { return memcmp(a, b, ID_BYTES); }

static void sort_set(struct buf *set)
{
    if (set->len) qsort(buf_bytes(set), set->len / ID_BYTES, ID_BYTES, by_bytes);
}

static bool set_has(const struct buf *set, const void *id)
{
    return set->len && bsearch(id, buf_bytes(set), set->len / ID_BYTES, ID_BYTES, by_bytes);
}

static bool has_lost_part(const struct removal *x, str parts)
{
    struct part_record part;

    for (struct reader r = reader_of(parts); part_record_next(&r, &part);)
        if (set_has(x->lost, &part.blob)) return true;
    return false;
}

static bool note_related(struct removal *x, const struct backup_row *row)
{
    struct part_record part;

    if (row->db != BUCKET_PART_LISTS || !has_lost_part(x, row->value)) return true;
    struct hash128 name = hash128(row->key.at, row->key.len);
    buf_append(&x->related, &name, ID_BYTES);
    for (struct reader r = reader_of(row->value); part_record_next(&r, &part);)
        buf_append(&x->related, &part.blob, ID_BYTES);
    return true;
}

static bool put_missing(struct removal *x, const char *what, str name)
{
    struct buf text = {0};

    buf_append_text(&text, what);
    escape_word(&text, name);
    bool ok = backup_writer_put_missing(x->out, buf_str(&text));
    buf_done(&text);
    return ok;
}

static bool copy_row(struct removal *x, const struct backup_row *row)
{
    struct object_record object;
    struct object_id id;
    str name = bucket_key_name(row->key, &id);
    struct hash128 hash = hash128(name.at, name.len);

    if (row->db == BUCKET_BLOBS && (set_has(x->lost, &id) || set_has(&x->related, &id)))
        return true;
    if (row->db == BUCKET_PART_LISTS && has_lost_part(x, row->value)) return true;
    if (row->db == BUCKET_UPLOAD_PARTS && has_lost_part(x, row->value))
        return put_missing(x, "a part of an open upload of ", name);
    if (row->db == BUCKET_OBJECTS && object_record_decode(row->value, &object) &&
        (set_has(&x->related, &hash) || set_has(x->lost, &object.version)))
        return put_missing(x, "object ", name);
    return backup_writer_put(x->out, row);
}

static bool each_row(const struct backup_blobs *b, const char *file, struct removal *x,
                     bool (*handle)(struct removal *x, const struct backup_row *row))
{
    struct backup_reader r;
    struct backup_row row;
    bool ok = backup_reader_open(&r, b->dir, str_of(file), b->keys);

    while (ok && backup_reader_next(&r, &row)) ok = handle(x, &row);
    if (r.problem[0]) mem_copy(x->out->problem, r.problem, sizeof r.problem);
    backup_reader_close(&r);
    return !x->out->problem[0];
}

bool lost_objects_remove(struct backup_blobs *b, const struct backup_group *g,
                         struct backup_writer *out)
{
    struct removal x = {.lost = &b->lost, .out = out};
    char file[64], path[BACKUP_PATH_MAX];

    (void)snprintf(file, sizeof file, "group-%lu.rows", g->id);
    sort_set(&b->lost);
    bool ok = backup_writer_open(out, b->dir, "intact", g->id, (u32)g->keyspace, b->cut->stamp,
                                 b->keys) &&
              each_row(b, file, &x, note_related);
    sort_set(&x.related);
    ok = ok && each_row(b, file, &x, copy_row) && backup_writer_end(out);
    buf_done(&x.related);
    for (u32 i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof path, "%s/%s-%lu.rows", b->dir, i ? "base" : "group", g->id);
        target_remove(path);
    }
    return backup_writer_close(out) && ok;
}
