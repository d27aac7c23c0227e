/* See stream_idempotency.h. A record is three rows of the tree of names, where `producer` is
 * len:u32 | bytes:
 *
 *   4 producer, message -> id      5 producer, id, message -> nothing
 *   6 id, producer, message -> nothing */
#include "model/kv/stream_idempotency.h"

#include "model/kv/stream_row_kinds.h"

struct stream_id stream_records_horizon(const struct stream_idempotency *i, u64 now_ms)
{
    u64 duration_ms = (u64)i->duration_s * 1000;

    return (struct stream_id){.ms = now_ms < duration_ms ? 0 : now_ms - duration_ms + 1};
}

/* ---- keys ---- */

static u32 producer_prefix(str producer) { return 1 + 4 + (u32)producer.len; }

static str record_key(struct value *x, u8 kind, const struct stream_record *r)
{
    struct buf *key = &x->tree_key;
    u8 id[STREAM_ID_BYTES];

    stream_put_id(r->id, id);
    buf_clear(key);
    buf_append_u8(key, kind);
    if (kind == BY_AGE) buf_append(key, id, sizeof id);
    buf_append_u32(key, (u32)r->producer.len);
    buf_append_str(key, r->producer);
    if (kind == BY_PRODUCER) buf_append(key, id, sizeof id);
    buf_append_str(key, r->message);
    return buf_str(key);
}

/* The walk is over BY_PRODUCER or BY_AGE, with a prefix of any length. */
static err next_record(struct stream_rows *w, u8 kind, struct stream_record *out)
{
    str key, value, id = {0};
    err e = stream_rows_next(w, 0, &key, &value);

    if (e) return e;
    struct reader r = reader_of(str_from(key.at - w->prefix + 1, key.len + w->prefix - 1));
    if (kind == BY_AGE) id = reader_str(&r, STREAM_ID_BYTES);
    out->producer = reader_str(&r, reader_u32(&r));
    if (kind == BY_PRODUCER) id = reader_str(&r, STREAM_ID_BYTES);
    out->message = reader_str(&r, reader_left(&r));
    if (r.bad) return ERR_CORRUPT;
    out->id = stream_get_id(id.at);
    return OK;
}

static err rows_of_kind(struct value *x, u8 kind, struct stream_rows *w)
{
    return stream_rows_from(x, STREAM_NAMES, stream_row_key(x, kind, 0, STR("")), 1, w);
}

static err rows_of_producer(struct value *x, str producer, struct stream_id from,
                            struct stream_rows *w)
{
    struct stream_record first = {.producer = producer, .message = STR(""), .id = from};

    return stream_rows_from(x, STREAM_NAMES, record_key(x, BY_PRODUCER, &first),
                            producer_prefix(producer), w);
}

/* ---- changes ---- */

/* The record may lie in pages that its removal changes, so its texts are copied first. */
static err remove_record(struct value *x, const struct stream_record *r)
{
    struct buf texts = {0};
    err e = OK;

    buf_append_str(&texts, r->producer);
    buf_append_str(&texts, r->message);
    struct stream_record copy = {
        .producer = str_from(buf_bytes(&texts), r->producer.len),
        .message = str_from(buf_bytes(&texts) + r->producer.len, r->message.len),
        .id = r->id,
    };
    for (u8 kind = BY_MESSAGE; !e && kind <= BY_AGE; kind++)
        e = stream_row_remove(x, STREAM_NAMES, record_key(x, kind, &copy));
    buf_done(&texts);
    return e;
}

err stream_record_find(struct value *x, struct stream_record *r, bool *found)
{
    str id;
    err e = stream_row_get(x, STREAM_NAMES, record_key(x, BY_MESSAGE, r), STREAM_ID_BYTES, &id,
                           found);

    if (!e && *found) r->id = stream_get_id(id.at);
    return e;
}

static err evict(struct value *x, str producer, u32 records_max)
{
    struct stream_rows w;
    struct stream_record oldest;
    err e = rows_of_producer(x, producer, (struct stream_id){0}, &w);

    if (e || w.left <= records_max) return e;
    e = next_record(&w, BY_PRODUCER, &oldest);
    return e ? e : remove_record(x, &oldest);
}

err stream_record_put(struct value *x, const struct stream_record *r, u32 records_max)
{
    struct stream_record old = *r;
    u8 id[STREAM_ID_BYTES];
    bool found = false;
    err e = stream_grow(x);

    if (!e) e = stream_record_find(x, &old, &found);
    if (!e && found) e = remove_record(x, &old);
    stream_put_id(r->id, id);
    for (u8 kind = BY_MESSAGE; !e && kind <= BY_AGE; kind++)
        e = stream_row_put(x, STREAM_NAMES, record_key(x, kind, r),
                           str_from(id, kind == BY_MESSAGE ? sizeof id : 0));
    return e ? e : evict(x, r->producer, records_max);
}

err stream_records_expire(struct value *x, struct stream_id horizon, u32 most)
{
    struct stream_rows w;
    struct stream_record oldest;
    err e = OK;

    for (; most && !e; most--) {
        e = rows_of_kind(x, BY_AGE, &w);
        if (e || !w.left) break;
        e = next_record(&w, BY_AGE, &oldest);
        if (e || stream_compare(oldest.id, horizon) >= 0) break;
        e = remove_record(x, &oldest);
    }
    return e;
}

err stream_records_clear(struct value *x)
{
    err e = OK;

    for (u8 kind = BY_MESSAGE; !e && kind <= BY_AGE; kind++)
        e = stream_rows_remove(x, STREAM_NAMES, stream_row_key(x, kind, 0, STR("")));
    return e;
}

/* ---- walks ---- */

err stream_records(struct value *x, struct stream_rows *w)
{
    return rows_of_kind(x, BY_PRODUCER, w);
}

err stream_next_record(struct stream_rows *w, struct stream_record *out)
{
    return next_record(w, BY_PRODUCER, out);
}

err stream_records_count(struct value *x, struct stream_id horizon, u64 *producers, u64 *records)
{
    struct stream_rows all, live;
    struct stream_record r;
    err e = stream_records(x, &all);

    *producers = *records = 0;
    while (!e && all.left) {
        e = stream_next_record(&all, &r);
        if (!e) e = rows_of_producer(x, r.producer, horizon, &live);
        if (e) break;
        *producers += live.left > 0;
        *records += live.left;
        e = stream_skip_rows(&all, live.cursor.rank + live.left - all.cursor.rank);
    }
    return e;
}
