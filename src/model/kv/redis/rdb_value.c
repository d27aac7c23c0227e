/* See rdb_value.h. */
#include "model/kv/redis/rdb_value.h"

#include "model/kv/redis/packed.h"
#include "model/kv/redis/rdb_json.h"
#include "model/kv/zset.h"

#include <math.h>
#include <stdlib.h>

#define STEP_BYTES 1024 /* of strings, compressed or not */

err rdb_value_string(struct rdb_value *v, u32 place, str *out)
{
    *out = rdb_read_string(&v->r, &v->room[place], v->bytes_max);
    if (v->r.bad) return ERR_MALFORMED;
    return v->charge ? v->charge(v->context, 1 + out->len / STEP_BYTES) : OK;
}

static bool read_score_text(str text, u8 score[ZSET_SCORE_BYTES])
{
    char digits[128], *end;

    if (!text.len || text.len >= sizeof digits) return false;
    memcpy(digits, text.at, text.len);
    digits[text.len] = 0;
    double number = strtod(digits, &end);
    zset_put_score(number, score);
    return end == digits + text.len && !isnan(number);
}

/* RDB_ZSET has infinities as lengths that no text has. */
static err read_old_score(struct rdb_value *v, u8 score[ZSET_SCORE_BYTES])
{
    u8 len = reader_u8(&v->r);

    if (len < 253) return read_score_text(reader_str(&v->r, len), score) ? OK : ERR_MALFORMED;
    zset_put_score(len == 254 ? INFINITY : -INFINITY, score);
    return len == 253 ? ERR_MALFORMED : OK; /* not a number */
}

/* ---- forms: a count, then texts ---- */

static err read_texts(struct rdb_value *v, u32 texts_each)
{
    str texts[TYPE_TEXTS_MAX];
    err e = OK;

    for (u64 left = rdb_read_len(&v->r); left && !e && !v->r.bad; left--) {
        for (u32 i = 0; i < texts_each && !e; i++) e = rdb_value_string(v, i, &texts[i]);
        if (!e) e = v->each(v->context, texts, texts_each);
    }
    return e;
}

static err read_scored(struct rdb_value *v, bool as_texts)
{
    u8 score[ZSET_SCORE_BYTES];
    str texts[2];
    err e = OK;

    for (u64 left = rdb_read_len(&v->r); left && !e && !v->r.bad; left--) {
        e = rdb_value_string(v, 0, &texts[0]);
        if (!e && as_texts) e = read_old_score(v, score);
        texts[1] = as_texts ? str_from(score, sizeof score) : reader_str(&v->r, ZSET_SCORE_BYTES);
        if (!e) e = v->r.bad ? ERR_MALFORMED : v->each(v->context, texts, 2);
    }
    return e;
}

/* A field, its value, and unless it is 0 the time it ends at. */
static err tell_field(struct rdb_value *v, str field, str value, u64 end_ms)
{
    u8 time[8] = {0};
    str texts[] = {field, value, str_from(time, sizeof time)};
    u64 end_us;

    if (__builtin_mul_overflow(end_ms, 1000, &end_us)) return ERR_MALFORMED;
    put_u64(time, end_us);
    return v->each(v->context, texts, end_ms ? 3 : 2);
}

/* Without a least time, times are absolute. */
static err read_timed(struct rdb_value *v, bool has_least)
{
    u64 first_end_ms = has_least ? reader_u64(&v->r) : 1, end_ms;
    str field, value;
    err e = OK;

    for (u64 left = rdb_read_len(&v->r); left && !e && !v->r.bad; left--) {
        u64 later = rdb_read_len(&v->r);
        e = rdb_value_string(v, 0, &field);
        if (!e) e = rdb_value_string(v, 1, &value);
        if (e) return e;
        if (__builtin_add_overflow(first_end_ms, later - 1, &end_ms) && later) return ERR_MALFORMED;
        e = tell_field(v, field, value, later ? end_ms : 0);
    }
    return e;
}

static err read_valkey_timed(struct rdb_value *v)
{
    str field, value;
    err e = OK;

    for (u64 left = rdb_read_len(&v->r); left && !e && !v->r.bad; left--) {
        e = rdb_value_string(v, 0, &field);
        if (!e) e = rdb_value_string(v, 1, &value);
        u64 end_ms = reader_u64(&v->r);
        if (!e)
            e = v->r.bad ? ERR_MALFORMED
                         : tell_field(v, field, value, end_ms == UINT64_MAX ? 0 : end_ms);
    }
    return e;
}

/* ---- forms: packed ---- */

static err read_packed(struct rdb_value *v, str bytes, enum packed_kind kind, u32 texts_each,
                       bool scored)
{
    struct packed p;
    struct packed_text t[2];
    u8 score[ZSET_SCORE_BYTES];
    str texts[2];
    err e = packed_open(&p, kind, bytes) ? OK : ERR_MALFORMED;

    while (!e && packed_next(&p, &t[0])) {
        if (texts_each > 1 && !packed_next(&p, &t[1])) return ERR_MALFORMED;
        texts[0] = t[0].text;
        texts[1] = texts_each > 1 ? t[1].text : STR("");
        if (scored && !read_score_text(texts[1], score)) return ERR_MALFORMED;
        if (scored) texts[1] = str_from(score, sizeof score);
        e = v->each(v->context, texts, texts_each);
    }
    return e ? e : p.r.bad ? ERR_MALFORMED : OK;
}

static err read_one_packed(struct rdb_value *v, enum packed_kind kind, u32 texts_each, bool scored)
{
    str bytes;
    err e = rdb_value_string(v, 0, &bytes);

    return e ? e : read_packed(v, bytes, kind, texts_each, scored);
}

static err read_packed_timed(struct rdb_value *v, bool has_least)
{
    struct packed p;
    struct packed_text field, value, time;
    str bytes;
    i64 end_ms;

    if (has_least) reader_u64(&v->r);
    err e = rdb_value_string(v, 0, &bytes);
    if (!e && !packed_open(&p, PACKED_LISTPACK, bytes)) e = ERR_MALFORMED;
    while (!e && packed_next(&p, &field)) {
        if (!packed_next(&p, &value) || !packed_next(&p, &time) ||
            !str_to_i64(time.text, &end_ms) || end_ms < 0)
            return ERR_MALFORMED;
        e = tell_field(v, field.text, value.text, (u64)end_ms);
    }
    return e ? e : p.r.bad ? ERR_MALFORMED : OK;
}

static err read_nodes(struct rdb_value *v, bool with_kinds)
{
    str bytes;
    err e = OK;

    for (u64 left = rdb_read_len(&v->r); left && !e && !v->r.bad; left--) {
        u64 node = with_kinds ? rdb_read_len(&v->r) : RDB_NODE_PACKED;
        e = rdb_value_string(v, 0, &bytes);
        if (e) return e;
        if (node == RDB_NODE_PLAIN)
            e = v->each(v->context, &bytes, 1);
        else if (node == RDB_NODE_PACKED)
            e = read_packed(v, bytes, with_kinds ? PACKED_LISTPACK : PACKED_ZIPLIST, 1, false);
        else
            e = ERR_MALFORMED;
    }
    return e;
}

/* ---- all types ---- */

u8 rdb_head_type(u8 type)
{
    static const u8 types[RDB_TYPES] = {
        [RDB_STRING] = HEAD_TYPE_STRING,
        [RDB_LIST] = HEAD_TYPE_LIST,
        [RDB_SET] = HEAD_TYPE_SET,
        [RDB_ZSET] = HEAD_TYPE_ZSET,
        [RDB_HASH] = HEAD_TYPE_HASH,
        [RDB_ZSET_2] = HEAD_TYPE_ZSET,
        [RDB_MODULE] = HEAD_TYPE_JSON, /* the only module type that is read */
        [RDB_HASH_ZIPMAP] = HEAD_TYPE_HASH,
        [RDB_LIST_ZIPLIST] = HEAD_TYPE_LIST,
        [RDB_SET_INTSET] = HEAD_TYPE_SET,
        [RDB_ZSET_ZIPLIST] = HEAD_TYPE_ZSET,
        [RDB_HASH_ZIPLIST] = HEAD_TYPE_HASH,
        [RDB_LIST_NODES] = HEAD_TYPE_LIST,
        [RDB_STREAM] = HEAD_TYPE_STREAM,
        [RDB_HASH_LISTPACK] = HEAD_TYPE_HASH,
        [RDB_ZSET_LISTPACK] = HEAD_TYPE_ZSET,
        [RDB_LIST_NODES_2] = HEAD_TYPE_LIST,
        [RDB_STREAM_2] = HEAD_TYPE_STREAM,
        [RDB_SET_LISTPACK] = HEAD_TYPE_SET,
        [RDB_STREAM_3] = HEAD_TYPE_STREAM,
        [RDB_STREAM_4] = HEAD_TYPE_STREAM,
        [RDB_STREAM_5] = HEAD_TYPE_STREAM,
        [RDB_HASH_TIMED_RC] = HEAD_TYPE_HASH,
        [RDB_HASH_LISTPACK_TIMED_RC] = HEAD_TYPE_HASH,
        [RDB_HASH_TIMED] = HEAD_TYPE_HASH,
        [RDB_HASH_LISTPACK_TIMED] = HEAD_TYPE_HASH,
        [RDB_VALKEY_HASH_TIMED] = HEAD_TYPE_HASH,
    };

    return type < ARRAY_LEN(types) ? types[type] : 0;
}

static err read_elements(struct rdb_value *v, u8 type)
{
    switch (type) {
    case RDB_STRING:;
        str value;
        err e = rdb_value_string(v, 0, &value);
        return e ? e : v->each(v->context, &value, 1);
    case RDB_MODULE: return rdb_json_each(v);
    case RDB_LIST:
    case RDB_SET: return read_texts(v, 1);
    case RDB_HASH: return read_texts(v, 2);
    case RDB_ZSET: return read_scored(v, true);
    case RDB_ZSET_2: return read_scored(v, false);
    case RDB_HASH_TIMED: return read_timed(v, true);
    case RDB_HASH_TIMED_RC: return read_timed(v, false);
    case RDB_HASH_LISTPACK_TIMED: return read_packed_timed(v, true);
    case RDB_HASH_LISTPACK_TIMED_RC: return read_packed_timed(v, false);
    case RDB_VALKEY_HASH_TIMED: return read_valkey_timed(v);
    case RDB_HASH_ZIPMAP: return read_one_packed(v, PACKED_ZIPMAP, 2, false);
    case RDB_LIST_ZIPLIST: return read_one_packed(v, PACKED_ZIPLIST, 1, false);
    case RDB_SET_INTSET: return read_one_packed(v, PACKED_INTSET, 1, false);
    case RDB_SET_LISTPACK: return read_one_packed(v, PACKED_LISTPACK, 1, false);
    case RDB_ZSET_ZIPLIST: return read_one_packed(v, PACKED_ZIPLIST, 2, true);
    case RDB_HASH_ZIPLIST: return read_one_packed(v, PACKED_ZIPLIST, 2, false);
    case RDB_HASH_LISTPACK: return read_one_packed(v, PACKED_LISTPACK, 2, false);
    case RDB_ZSET_LISTPACK: return read_one_packed(v, PACKED_LISTPACK, 2, true);
    case RDB_LIST_NODES: return read_nodes(v, false);
    case RDB_LIST_NODES_2: return read_nodes(v, true);
    case RDB_STREAM:
    case RDB_STREAM_2:
    case RDB_STREAM_3:
    case RDB_STREAM_4:
    case RDB_STREAM_5: return rdb_stream_each(v, type);
    default: return ERR_MALFORMED;
    }
}

err rdb_value_each(struct rdb_value *v, u8 type)
{
    err e = read_elements(v, type);

    return e ? e : v->r.bad ? ERR_MALFORMED : OK;
}

void rdb_value_done(struct rdb_value *v)
{
    for (u32 i = 0; i < TYPE_TEXTS_MAX; i++) buf_done(&v->room[i]);
    buf_done(&v->fields);
    buf_done(&v->names);
    buf_done(&v->pending);
}
