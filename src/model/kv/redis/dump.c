/* DUMP: a value as Redis 7.0 writes it. Which form it has follows from its type and from how Redis would
 * keep it (types.h). Strings are not compressed, which every Redis reads. */
#include "model/kv/redis/packed.h"
#include "model/kv/redis/rdb.h"
#include "model/kv/redis/rdb_json.h"
#include "model/kv/redis/rdb_stream.h"
#include "model/kv/redis/stream_elements.h"
#include "model/kv/redis/types.h"

#include "model/kv/redis/call.h"
#include "model/kv/zset.h"

#include <stdio.h>

#define NODE_BYTES_MAX  8192 /* of a list's listpacks, by default */
#define NODE_BYTES_OVER 8    /* Redis's guess of what an element takes beside its bytes */
#define DUMPED_PER_STEP 4    /* elements */

enum form {
    FORM_TEXTS,    /* a count, then each text */
    FORM_LISTPACK, /* all in one */
    FORM_INTSET,
    FORM_NODES, /* a count, then listpacks */
};

static const struct {
    u8 type;              /* enum head_type */
    const char *encoding; /* NULL: any */
    u8 written;           /* enum rdb_type */
    enum form form;
} forms[] = {
    {HEAD_TYPE_HASH, "listpack", RDB_HASH_LISTPACK, FORM_LISTPACK},
    {HEAD_TYPE_HASH, NULL, RDB_HASH, FORM_TEXTS},
    {HEAD_TYPE_LIST, NULL, RDB_LIST_NODES_2, FORM_NODES},
    {HEAD_TYPE_SET, "intset", RDB_SET_INTSET, FORM_INTSET},
    {HEAD_TYPE_SET, NULL, RDB_SET, FORM_TEXTS},
    {HEAD_TYPE_ZSET, "listpack", RDB_ZSET_LISTPACK, FORM_LISTPACK},
    {HEAD_TYPE_ZSET, NULL, RDB_ZSET_2, FORM_TEXTS},
};

struct dump {
    u8 written;
    enum form form;
    struct buf body;  /* behind the count */
    struct buf pack;  /* being filled */
    u64 count;        /* elements, or nodes */
    u64 first_end_ms; /* RDB_HASH_TIMED */
    size_t bytes_max;
};

static bool choose_form(const struct kv_row *row, struct dump *d)
{
    const char *encoding = type_of(row->head.type)->encoding(row);

    for (u32 i = 0; i < ARRAY_LEN(forms); i++) {
        if (forms[i].type != row->head.type) continue;
        if (forms[i].encoding && strcmp(forms[i].encoding, encoding)) continue;
        d->written = forms[i].written;
        d->form = forms[i].form;
        return true;
    }
    return false;
}

/* ---- elements ---- */

static void put_score_text(struct buf *pack, str score)
{
    double v;
    char text[32];
    size_t len;

    if (!zset_read_score(score, &v)) v = 0;
    if (v >= -0x1p62 && v <= 0x1p62 && v == (double)(i64)v)
        len = (size_t)snprintf(text, sizeof text, "%lld", (long long)v);
    else
        len = (size_t)snprintf(text, sizeof text, "%.17g", v);
    listpack_add(pack, str_from(text, len));
}

static void end_node(struct dump *d)
{
    if (!d->pack.len) return;
    listpack_end(&d->pack);
    rdb_put_len(&d->body, RDB_NODE_PACKED);
    rdb_put_string(&d->body, buf_str(&d->pack));
    buf_clear(&d->pack);
    d->count++;
}

static void put_in_node(struct dump *d, str element)
{
    if (d->pack.len && d->pack.len + 1 + element.len + NODE_BYTES_OVER > NODE_BYTES_MAX)
        end_node(d);
    if (!d->pack.len) listpack_begin(&d->pack);
    listpack_add(&d->pack, element);
}

/* A field's time is the third text. */
static u64 end_ms_of(const str *texts, u32 count)
{
    return count > 2 ? get_u64(texts[2].at) / 1000 : 0;
}

static void put_texts(struct dump *d, const str *texts, u32 count)
{
    u64 end_ms = end_ms_of(texts, count);

    if (d->written == RDB_HASH_TIMED)
        rdb_put_len(&d->body, end_ms ? end_ms - d->first_end_ms + 1 : 0);
    rdb_put_string(&d->body, texts[0]);
    if (d->written == RDB_ZSET_2)
        buf_append_str(&d->body, texts[1]);
    else if (count > 1)
        rdb_put_string(&d->body, texts[1]);
    d->count++;
}

static err put_element(void *context, const str *texts, u32 count)
{
    struct dump *d = context;
    i64 number;

    if (d->body.len + d->pack.len > d->bytes_max) return ERR_FULL;
    if (d->form == FORM_TEXTS) put_texts(d, texts, count);
    if (d->form == FORM_NODES) put_in_node(d, texts[0]);
    if (d->form == FORM_INTSET && str_to_i64(texts[0], &number))
        buf_append_u64(&d->pack, (u64)number);
    if (d->form != FORM_LISTPACK) return OK;
    listpack_add(&d->pack, texts[0]);
    if (d->written == RDB_ZSET_LISTPACK)
        put_score_text(&d->pack, texts[1]);
    else
        listpack_add(&d->pack, texts[1]);
    return OK;
}

static err find_first_end(void *context, const str *texts, u32 count)
{
    u64 *first = context, end_ms = end_ms_of(texts, count);

    if (end_ms && end_ms < *first) *first = end_ms;
    return OK;
}

/* ---- values ---- */

static err put_elements(struct dump *d, struct value *x, const struct value_type *t)
{
    if (x->head.flags & HEAD_TIMED) {
        d->first_end_ms = UINT64_MAX;
        err e = t->each(x, 0, find_first_end, &d->first_end_ms);
        if (e) return e;
        if (d->first_end_ms < UINT64_MAX) {
            d->written = RDB_HASH_TIMED;
            d->form = FORM_TEXTS;
        }
    }
    if (d->form == FORM_LISTPACK) listpack_begin(&d->pack);
    return t->each(x, 0, put_element, d);
}

static void put_value(struct buf *out, struct dump *d)
{
    struct buf numbers = {0};

    buf_append_u8(out, d->written);
    if (d->written == RDB_HASH_TIMED) buf_append_u64(out, d->first_end_ms);
    if (d->form == FORM_NODES) end_node(d);
    if (d->form == FORM_NODES || d->form == FORM_TEXTS) {
        rdb_put_len(out, d->count);
        buf_append_str(out, buf_str(&d->body));
    } else if (d->form == FORM_LISTPACK) {
        listpack_end(&d->pack);
        rdb_put_string(out, buf_str(&d->pack));
    } else {
        intset_put(&numbers, buf_str(&d->pack));
        rdb_put_string(out, buf_str(&numbers));
    }
    buf_done(&numbers);
}

struct dump_stream {
    struct rdb_stream s;
    size_t bytes_max;
};

/* ERR_UNSUPPORTED: the stream has something that RDB_STREAM_2 cannot hold. */
static err put_in_stream(void *context, const str *texts, u32 count)
{
    struct dump_stream *d = context;
    enum stream_element kind = stream_element_of(texts, count);

    if (!d->s.is_latest && (kind == STREAM_ELEMENT_RELEASED || kind == STREAM_ELEMENT_IDEMPOTENCY))
        return ERR_UNSUPPORTED;
    return rdb_stream_bytes(&d->s) > d->bytes_max ? ERR_FULL : rdb_stream_add(&d->s, texts, count);
}

static bool dump_stream(struct kv_call *c, const struct kv_row *row, struct buf *out)
{
    struct dump_stream d = {.bytes_max = kv_reply_bytes_max(c->machine->kv)};
    struct value x;

    if (!kv_charge(c, row->head.count / DUMPED_PER_STEP)) return false;
    if (!kv_ok(c, value_open(&x, c->view, c->db, c->argv[1], row, row->head.type))) return false;
    err e = stream_each(&x, 0, put_in_stream, &d);
    if (e == ERR_UNSUPPORTED) {
        rdb_stream_done(&d.s);
        d.s = (struct rdb_stream){.is_latest = true};
        e = stream_each(&x, 0, put_in_stream, &d);
    }
    value_close(&x);
    bool is_whole = e == ERR_FULL || kv_ok(c, e);
    buf_append_u8(out, d.s.is_latest ? RDB_STREAM_5 : RDB_STREAM_2);
    if (is_whole) rdb_stream_put(&d.s, out);
    rdb_stream_done(&d.s);
    return is_whole;
}

/* False: it is longer than a reply may be, or there is an error to come. */
static bool dump_collection(struct kv_call *c, const struct kv_row *row, struct buf *out)
{
    struct dump d = {.bytes_max = kv_reply_bytes_max(c->machine->kv)};
    struct value x;

    if (!choose_form(row, &d)) return kv_ok(c, ERR_CORRUPT);
    if (!kv_charge(c, row->head.count / DUMPED_PER_STEP)) return false;
    if (!kv_ok(c, value_open(&x, c->view, c->db, c->argv[1], row, row->head.type))) return false;
    err e = put_elements(&d, &x, type_of(row->head.type));
    value_close(&x);
    bool is_whole = e == ERR_FULL || kv_ok(c, e); /* what is too long is refused as a reply */
    if (is_whole) put_value(out, &d);
    buf_done(&d.body);
    buf_done(&d.pack);
    return is_whole;
}

void cmd_dump(struct kv_call *c)
{
    struct kv_row row;
    struct buf *out = &c->machine->scratch;
    size_t before = c->w.out->len;

    if (!view_find(c->view, c->db, c->argv[1], &row)) {
        resp_null(&c->w);
        return;
    }
    buf_clear(out);
    if (row.head.type == HEAD_TYPE_STRING) {
        buf_append_u8(out, RDB_STRING);
        rdb_put_string(out, row.value);
    } else if (row.head.type == HEAD_TYPE_JSON) {
        buf_append_u8(out, RDB_MODULE);
        rdb_put_json(out, row.value);
    } else if (row.head.type == HEAD_TYPE_STREAM) {
        if (!dump_stream(c, &row, out)) return;
    } else if (!dump_collection(c, &row, out)) {
        return;
    }
    rdb_put_footer(out, buf_bytes(out)[0]);
    resp_bulk(&c->w, buf_str(out));
    (void)kv_reply_fits(c, before);
}
