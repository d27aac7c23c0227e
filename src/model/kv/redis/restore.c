/* RESTORE: what DUMP gave, here, on a Redis or on a Valkey (rdb_value.h). A value that breaks off leaves the key as it
 * was. */
#include "model/kv/redis/rdb_foreign.h"
#include "model/kv/images.h"
#include "model/kv/redis/rdb_value.h"

#include "model/kv/redis/call.h"
#include "base/crc.h"
#include "base/mutant.h"
#include "model/kv/cache.h"

struct restore {
    struct kv_call *c;
    struct value x;
    struct rdb_value v;
};

static err charge(void *context, u64 steps)
{
    struct restore *r = context;

    return kv_charge(r->c, steps) ? OK : ERR_TOO_BIG;
}

/* What expired on its way here is left out. Otherwise no payload has one element twice; what else a stream has is no
 * element of its count. */
static err add_element(void *context, const str *texts, u32 count)
{
    struct restore *r = context;
    struct value *x = &r->x;
    u32 before = x->head.count;
    bool is_stream = x->head.type == HEAD_TYPE_STREAM;

    if (count == 3 && !is_stream && get_u64(texts[2].at) <= r->c->view->now_us) return OK;
    err e = type_of(x->head.type)->add(x, texts, count);
    return e || is_stream || x->head.count == before + 1 ? e : ERR_MALFORMED;
}

static bool may_be_empty(u8 type)
{
    return (type >= RDB_HASH_TIMED_RC && type <= RDB_HASH_LISTPACK_TIMED) ||
           type == RDB_VALKEY_HASH_TIMED || rdb_head_type(type) == HEAD_TYPE_STREAM;
}

static err restore_string(struct restore *r, u64 expire_us)
{
    struct kv_call *c = r->c;
    str value;
    err e = rdb_value_string(&r->v, 0, &value);

    if (!e) e = reader_end(&r->v.r);
    if (!e) view_put(c->view, c->db, c->argv[1], NULL, value, head_flags_of(value), expire_us);
    return e;
}

static err put_document(void *context, const str *texts, u32 count)
{
    struct restore *r = context;
    struct kv_call *c = r->c;

    (void)count;
    if (reader_end(&r->v.r) || texts[0].len > r->v.bytes_max) return ERR_MALFORMED;
    view_put_value(c->view, c->db, c->argv[1], NULL, &r->x.head, texts[0], (str){0});
    return OK;
}

static err restore_document(struct restore *r, u64 expire_us)
{
    r->x.head = (struct kv_head){.type = HEAD_TYPE_JSON, .expire_us = expire_us};
    r->v.each = put_document;
    return rdb_value_each(&r->v, RDB_MODULE);
}

/* The key has nothing yet. */
static err restore_value(struct restore *r, u8 type, u64 expire_us)
{
    struct kv_call *c = r->c;
    u8 head_type = rdb_head_type(type);

    if (!head_type) return ERR_MALFORMED;
    if (head_type == HEAD_TYPE_STRING) return restore_string(r, expire_us);
    if (head_type == HEAD_TYPE_JSON) return restore_document(r, expire_us);
    err e = value_open(&r->x, c->view, c->db, c->argv[1], NULL, head_type);
    if (e) return e;
    e = rdb_value_each(&r->v, type);
    if (!e) e = reader_end(&r->v.r);
    if (!e && !r->x.head.count && !may_be_empty(type)) e = ERR_MALFORMED;
    r->x.head.expire_us = expire_us;
    u32 count = r->x.head.count;
    if (!e) e = value_save(&r->x);
    value_close(&r->x);
    if (!e && count) view_event(c->view, c->db, c->argv[1], count);
    return e;
}

/* ---- the command ---- */

/* A type that came after Redis 7.0 is accepted with any version. Other types need a known version,
 * and under apply rules 1 that of Redis 7.0 at most. *type: enum rdb_type. */
static bool payload_is_whole(str payload, bool old_rules, u8 *type)
{
    if (payload.len < 1 + RDB_FOOTER_BYTES) return false;
    size_t body = payload.len - RDB_FOOTER_BYTES;
    u16 version = get_u16(payload.at + body);
    *type = rdb_type_read(payload.at[0], version);
    if (old_rules && rdb_type_needs_level_3(*type)) *type = RDB_TYPES;
    bool is_known = (old_rules ? version <= RDB_VERSION : rdb_version_is_known(version)) ||
                    (rdb_head_type(*type) && *type >= RDB_SET_LISTPACK);
    return is_known && get_u64(payload.at + body + 2) == crc64_jones(payload.at, body + 2);
}

struct restore_options {
    bool replace, absolute;
    i64 idle_s, count; /* as it was used; negative: not told */
};

static bool get_options(struct kv_call *c, struct restore_options *o)
{
    bool idle = false, freq = false;
    i64 number;

    *o = (struct restore_options){.idle_s = -1, .count = -1};
    for (u32 i = 4; i < c->argc; i++) {
        bool has_more = i + 1 < c->argc;
        if (str_is_word(c->argv[i], "replace")) {
            o->replace = true;
        } else if (str_is_word(c->argv[i], "absttl")) {
            o->absolute = true;
        } else if (str_is_word(c->argv[i], "idletime") && has_more && !freq) {
            if (!kv_get_i64(c, c->argv[++i], &number)) return false;
            idle = true;
            o->idle_s = number;
            if (number >= 0) continue;
            resp_error(&c->w, "ERR Invalid IDLETIME value, must be >= 0");
            return false;
        } else if (str_is_word(c->argv[i], "freq") && has_more && !idle) {
            if (!kv_get_i64(c, c->argv[++i], &number)) return false;
            freq = true;
            o->count = number;
            if (number >= 0 && number <= 255) continue;
            resp_error(&c->w, "ERR Invalid FREQ value, must be >= 0 and <= 255");
            return false;
        } else {
            kv_reply_syntax_error(c);
            return false;
        }
    }
    return true;
}

/* 0: never. */
static bool get_end(struct kv_call *c, bool absolute, u64 *expire_us)
{
    i64 ms;

    if (!kv_get_i64(c, c->argv[2], &ms)) return false;
    if (ms < 0) {
        resp_error(&c->w, "ERR Invalid TTL value, must be >= 0");
        return false;
    }
    *expire_us = ms ? expire_from_ms(ms) : 0;
    if (ms && !absolute && __builtin_add_overflow(*expire_us, c->view->now_us, expire_us))
        *expire_us = UINT64_MAX;
    return true;
}

/* Of idle times and counts only that is kept which the keyspace's policy minds. */
static void restore_use(struct kv_call *c, const struct restore_options *o)
{
    const struct cache *cache = kv_cache_settings(c->machine->kv);
    bool counts = cache && cache_counts_uses(cache->policy);
    u64 idle_us = (u64)(o->idle_s < 0 ? 0 : o->idle_s);

    if (!cache || (counts ? o->count : o->idle_s) < 0) return;
    if (__builtin_mul_overflow(idle_us, (u64)1000000, &idle_us)) idle_us = UINT64_MAX;
    kv_set_use(c->view, c->db, c->argv[1], idle_us, (u8)o->count);
}

static void restore(struct kv_call *c, const struct restore_options *o, const struct kv_row *old,
                    u8 type, u64 expire_us)
{
    str payload = c->argv[3];
    struct restore r = {.c = c};
    u64 mark = view_mark(c->view);

    r.v = (struct rdb_value){
        .r = reader_of(str_from(payload.at + 1, payload.len - 1 - RDB_FOOTER_BYTES)),
        .bytes_max = kv_options(c->machine->kv)->value_bytes_max,
        .each = add_element,
        .charge = charge,
        .context = &r,
        .keeps_digits = c->view->has_rules_3,
    };
    struct image_replacement *replacement = old && c->machine->kv->images
                                                ? images_begin_replace(c->view, c->db, c->argv[1],
                                                                       old)
                                                : NULL;
    if (old) view_remove(c->view, c->db, c->argv[1], old);
    err e = restore_value(&r, type, expire_us);
    if (replacement) images_end_replace(c->view, replacement, c->argv[1], !e);
    rdb_value_done(&r.v);
    if (e == ERR_MALFORMED) {
        if (!MUTANT(restore_leaves_half_a_value)) view_back(c->view, mark);
        resp_error(&c->w, "ERR Bad data format");
        return;
    }
    if (!kv_ok(c, e)) return;
    struct kv_row row;
    if (expire_us && expire_us <= c->view->now_us)
        (void)view_find(c->view, c->db, c->argv[1], &row);
    restore_use(c, o);
    kv_reply_ok(c);
}

/* The payload is whole. */
static bool refuse_foreign(struct kv_call *c, str payload)
{
    char name[RDB_FOREIGN_NAME_MAX];
    size_t body = payload.len - RDB_FOOTER_BYTES;

    if (c->view->old_rules || !rdb_foreign_name(payload.at[0], get_u16(payload.at + body),
                                                str_from(payload.at + 1, body - 1), name))
        return false;
    resp_errorf(&c->w, "ERR Bad data format: %s is not supported", name);
    return true;
}

void cmd_restore(struct kv_call *c)
{
    struct restore_options o;
    struct kv_row old;
    u64 expire_us;
    u8 type;

    if (!get_options(c, &o)) return;
    bool found = view_find(c->view, c->db, c->argv[1], &old);
    if (found && !o.replace) {
        resp_error(&c->w, "BUSYKEY Target key name already exists.");
        return;
    }
    if (!get_end(c, o.absolute, &expire_us)) return;
    if (!payload_is_whole(c->argv[3], c->view->old_rules, &type))
        resp_error(&c->w, "ERR DUMP payload version or checksum are wrong");
    else if (!refuse_foreign(c, c->argv[3]))
        restore(c, &o, found ? &old : NULL, type, expire_us);
}
