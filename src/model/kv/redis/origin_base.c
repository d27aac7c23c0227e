/* See origin_base.h. */
#include "model/kv/redis/origin_base.h"

#include "model/document/document.h"
#include "model/kv/hash.h"

static err put_hash(struct view *v, str key, const struct kv_row *row, struct buf *out)
{
    struct hash_walk walk;
    struct hash_field f;
    struct value x;
    bool has_more = true;

    err e = value_open(&x, v, 0, key, row, HEAD_TYPE_HASH);
    if (!e) e = hash_walk_at(&x, 0, &walk);
    buf_append_u8(out, '{');
    for (u64 count = 0; !e && !(e = hash_next(&walk, &f, &has_more)) && has_more; count++) {
        if (count) buf_append_u8(out, ',');
        doc_put_string(f.field, out);
        buf_append_u8(out, ':');
        doc_put_string(f.value, out);
    }
    buf_append_u8(out, '}');
    value_close(&x);
    return e;
}

err origin_put_body(struct view *v, str key, const struct kv_row *row, struct buf *out)
{
    if (row->head.type == HEAD_TYPE_HASH) return put_hash(v, key, row, out);
    buf_append_str(out, row->value);
    return OK;
}

/* The limit on the size bounds the work, so it is not charged to the client's command. */
static void put_body_uncharged(struct view *v, str key, const struct kv_row *row, struct buf *out)
{
    u64 steps = v->steps, steps_max = v->steps_max;

    v->steps_max = UINT64_MAX;
    err e = origin_put_body(v, key, row, out);
    if (!v->failed) v->failed = e;
    v->steps = steps;
    v->steps_max = steps_max;
}

enum origin_base_kind origin_read_base(struct view *v, str key, struct buf *body)
{
    struct origin_pending pending;
    struct kv_row row;
    str text;

    if (origin_find_pending(v, key, &pending))
        return pending.is_delete ? ORIGIN_BASE_NONE : ORIGIN_BASE_UNKNOWN;
    if (!view_find(v, 0, key, &row))
        return origin_find_entry(v, key, &text) == ORIGIN_ENTRY_ABSENT ? ORIGIN_BASE_ABSENT
                                                                       : ORIGIN_BASE_NONE;
    if (row.head.type != v->kv->origin->settings.type) return ORIGIN_BASE_NONE;
    if (head_value_bytes(&row) > ORIGIN_VALUE_BYTES_MAX) return ORIGIN_BASE_TOO_LARGE;
    put_body_uncharged(v, key, &row, body);
    return ORIGIN_BASE_VALUE;
}

void origin_put_base(struct view *v, str key, const struct origin_base *base)
{
    struct buf text = {0};

    buf_append_u64(&text, base->series);
    buf_append_u8(&text, (u8)base->kind);
    buf_append_u32(&text, (u32)base->fields.len);
    buf_append_str(&text, base->fields);
    buf_append_str(&text, base->body);
    origin_put_entry(v, key, ORIGIN_ENTRY_BASE, buf_str(&text), 0);
    buf_done(&text);
}

bool origin_find_base(struct view *v, str key, struct origin_base *out)
{
    str text;

    if (origin_find_entry(v, key, &text) != ORIGIN_ENTRY_BASE) return false;
    struct reader r = reader_of(text);
    out->series = reader_u64(&r);
    out->kind = (enum origin_base_kind)reader_u8(&r);
    out->fields = reader_str(&r, reader_u32(&r));
    out->body = reader_str(&r, reader_left(&r));
    return !r.bad && out->kind <= ORIGIN_BASE_VALUE;
}
