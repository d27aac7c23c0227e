/* See manifest.h. */
#include "model/search/manifest.h"

enum { MANIFEST_FMT = 1 };
enum { IS_COMPLETE = BIT(0), IS_TRIMMING = BIT(1), HAS_CHILDS_KEYS = BIT(2) };

_Static_assert(sizeof(struct search_counts) == 7 * sizeof(u64), "the format has seven counts");

void manifest_encode(const struct manifest *m, struct buf *out)
{
    buf_append_u8(out, MANIFEST_FMT);
    buf_append_u64(out, search_text_fingerprint());
    buf_append_u64(out, m->applied_ver);
    buf_append_u64(out, m->generation);
    buf_append_u64(out, m->parent);
    buf_append_u32(out, m->last_id);
    buf_append_u32(out, (u32)m->pending.len);
    buf_append_str(out, m->pending);
}

void manifest_append_index(const struct manifest_index *index, struct buf *out)
{
    buf_append_u32(out, index->id);
    buf_append_u8(out, (u8)((index->is_complete ? IS_COMPLETE : 0) |
                            (index->is_trimming ? IS_TRIMMING : 0) |
                            (index->has_childs_keys ? HAS_CHILDS_KEYS : 0)));
    buf_append_u64(out, index->epoch);
    buf_append_u64(out, index->cursor);
    buf_append(out, &index->counts, sizeof index->counts);
    buf_append_u32(out, (u32)index->definition.len);
    buf_append_str(out, index->definition);
}

bool manifest_next_index(struct manifest *m, struct manifest_index *out)
{
    struct reader r = reader_of(m->indexes);

    *out = (struct manifest_index){.id = reader_u32(&r)};
    u8 flags = reader_u8(&r);
    out->is_complete = flags & IS_COMPLETE;
    out->is_trimming = flags & IS_TRIMMING;
    out->has_childs_keys = flags & HAS_CHILDS_KEYS;
    out->epoch = reader_u64(&r);
    out->cursor = reader_u64(&r);
    str counts = reader_str(&r, sizeof out->counts);
    mem_copy(&out->counts, counts.at, counts.len);
    out->definition = reader_str(&r, reader_u32(&r));
    if (r.bad || !out->id || out->id > m->last_id) return false;
    m->indexes = reader_str(&r, reader_left(&r));
    return true;
}

bool manifest_decode(str row, struct manifest *out)
{
    struct reader r = reader_of(row);
    struct manifest_index index;

    if (reader_u8(&r) != MANIFEST_FMT || reader_u64(&r) != search_text_fingerprint()) return false;
    out->applied_ver = reader_u64(&r);
    out->generation = reader_u64(&r);
    out->parent = reader_u64(&r);
    out->last_id = reader_u32(&r);
    out->pending = reader_str(&r, reader_u32(&r));
    out->indexes = reader_str(&r, reader_left(&r));

    struct reader keys = reader_of(out->pending);
    struct manifest rest = *out;
    while (reader_left(&keys) && !keys.bad) (void)reader_str(&keys, reader_u32(&keys));
    while (manifest_next_index(&rest, &index)) continue;
    return !r.bad && !keys.bad && !rest.indexes.len;
}
