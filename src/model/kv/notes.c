/* See notes.h. */
#include "model/kv/notes.h"

#include "model/kv/state.h"
#include "replica/machine/feed.h"

void notes_add(struct view *v, const struct note *n)
{
    struct buf *out = &v->kv->notes;

    if (!feed_wants(v->kv->feed, FEED_NOTICE) && !v->kv->records) return;
    buf_append_u8(out, n->kind);
    buf_append_u8(out, n->db);
    buf_append_u8(out, n->ends);
    buf_append_u8(out, n->is_settled);
    buf_append_u64(out, (u64)n->more);
    buf_append_u32(out, (u32)n->key.len);
    buf_append_str(out, n->key);
}

bool notes_next(struct reader *r, struct note *out)
{
    if (!reader_left(r)) return false;
    out->kind = reader_u8(r);
    out->db = reader_u8(r);
    out->ends = reader_u8(r);
    out->is_settled = reader_u8(r);
    out->more = (i64)reader_u64(r);
    out->key = reader_str(r, reader_u32(r));
    return !r->bad;
}
