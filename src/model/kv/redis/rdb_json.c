/* See rdb_json.h. */
#include "model/kv/redis/rdb_json.h"

#include "model/document/document.h"

#define TYPE_NAME      UINT64_C(0x45e25238df912c00) /* the nine letters, and version 0 */
#define VERSION        3
#define VERSION_OLDEST 2 /* it has a count of index entries after the text */
#define BYTES_PER_STEP 64

enum { PART_END, PART_UNSIGNED = 2, PART_STRING = 5 };

/* 0: it is another type, or an older version. */
static u64 read_version(struct reader *r)
{
    u64 version = rdb_read_len(r) - TYPE_NAME;

    return !r->bad && version >= VERSION_OLDEST && version <= VERSION ? version : 0;
}

bool rdb_is_json(str module_value)
{
    struct reader r = reader_of(module_value);

    return read_version(&r) != 0;
}

void rdb_put_json(struct buf *out, str document)
{
    rdb_put_len(out, TYPE_NAME + VERSION);
    rdb_put_len(out, PART_STRING);
    rdb_put_string(out, document);
    rdb_put_len(out, PART_END);
}

bool rdb_json_needs_restore(str document, struct buf *out)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    u32 depth;

    buf_clear(out);
    if (doc_parse(document, &meter, out, &depth, &problem) || str_equal(buf_str(out), document))
        return false;
    buf_clear(out);
    buf_append_u8(out, RDB_MODULE);
    rdb_put_json(out, document);
    rdb_put_footer(out, RDB_MODULE);
    return true;
}

struct reading {
    struct doc_meter meter;
    struct rdb_value *value;
};

static bool charge(struct doc_meter *m, u64 bytes)
{
    struct rdb_value *v = CONTAINER_OF(m, struct reading, meter)->value;

    return !v->charge || v->charge(v->context, bytes / BYTES_PER_STEP) == OK;
}

err rdb_json_each(struct rdb_value *v)
{
    struct reading reading = {{.limit = UINT64_MAX, .charge = charge}, v};
    struct buf *canonical = &v->room[1];
    struct doc_problem problem;
    u64 version = read_version(&v->r);
    u32 depth;
    str text;

    if (!version || rdb_read_len(&v->r) != PART_STRING) return ERR_MALFORMED;
    err e = rdb_value_string(v, 0, &text);
    if (e) return e;
    if (version == VERSION_OLDEST && (rdb_read_len(&v->r) != PART_UNSIGNED || rdb_read_len(&v->r)))
        return ERR_MALFORMED;
    if (rdb_read_len(&v->r) != PART_END || v->r.bad) return ERR_MALFORMED;
    buf_clear(canonical);
    e = (v->keeps_digits ? doc_parse_exact : doc_parse)(text, &reading.meter, canonical, &depth,
                                                        &problem);
    text = buf_str(canonical);
    return e ? e : v->each(v->context, &text, 1);
}
