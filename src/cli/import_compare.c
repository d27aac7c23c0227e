/* Are there the same keys, with the same values and times, on both sides? A value is known by its digest, which this program makes of
 * the source's and the keyspace makes of its own (kv/redis/value_digest.h): values travel once. */
#include "cli/import.h"

#include "env/env_real.h"
#include "kv/redis/rdb_file.h"
#include "kv/redis/rdb_value.h"
#include "kv/redis/value_digest.h"
#include "wire/resp/resp.h"

#include <stdlib.h>

enum { BATCH = 1200 }; /* what a SCAN of 1,000 gives */

struct looked {
    u8 db, type;
    bool there;     /* the source has it */
    bool elsewhere; /* another master of its cluster would know */
    size_t key_at;
    u32 key_len;
    u64 digest, digest_here; /* 0: none */
    i64 end_ms, end_here_ms; /* -1: never; -2: no such key */
    struct buf value;        /* type's bytes of DUMP, where they are needed */
};

struct batch {
    struct import *m;
    struct import_feed *f; /* NULL: of a file */
    struct comparison *c;
    struct buf keys;
    struct looked each[BATCH];
    u32 count;
};

static str key_of(const struct batch *b, const struct looked *k)
{
    return str_from(buf_bytes(&b->keys) + k->key_at, k->key_len);
}

static void add_key(struct batch *b, u8 db, str key)
{
    b->each[b->count++] = (struct looked){
        .db = db, .key_at = b->keys.len, .key_len = (u32)key.len, .end_ms = -2, .end_here_ms = -2};
    buf_append_str(&b->keys, key);
}

static void clear(struct batch *b)
{
    for (u32 i = 0; i < b->count; i++) buf_done(&b->each[i].value);
    b->count = 0;
    buf_clear(&b->keys);
}

static bool put(struct loader *l, const str *words, u32 count, u64 tag)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool ok = loader_put_tagged(l, &command, tag);
    buf_done(&command);
    return ok;
}

/* ---- the source's side ---- */

static bool is_sketch(str value) { return value.len > 16 && memmem(value.at, 12, "HYLL", 4); }

static void take_dump(struct batch *b, struct looked *k, u8 type, str value)
{
    struct value_digest d = value_digest_begin(rdb_head_type(type));
    struct rdb_value v = {
        .r = reader_of(value), .bytes_max = SIZE_MAX / 4, .each = value_digest_add, .context = &d};

    k->there = true;
    k->type = type;
    err e = rdb_value_each(&v, type);
    k->digest = e ? 1 : d.sum; /* nobody's */
    rdb_value_done(&v);
    if (b->c->copies || (type == RDB_STRING && is_sketch(value))) buf_append_str(&k->value, value);
}

static enum loader_verdict take_there(void *context, const struct loader_request *r, str reply)
{
    struct batch *b = context;
    struct looked *k = &b->each[r->tag / 2];
    str whole, payload, value;
    u8 type;

    k->elsewhere |= !memcmp(reply.at, "-MOVED", size_min(reply.len, 6));
    if (k->elsewhere) return LOADER_DONE;
    if (reply.at[0] == '-') return loader_error_passes(reply) ? LOADER_AGAIN : LOADER_FAILED;
    if (r->tag & 1) {
        str_to_i64(str_from(reply.at + 1, reply.len - 1), &k->end_ms);
        return LOADER_DONE;
    }
    if (resp_take_bulk(&reply, &whole, &payload) && import_read_dump(payload, &type, &value))
        take_dump(b, k, type, value);
    return LOADER_DONE;
}

static bool put_there(struct batch *b, u32 i)
{
    struct loader *l = &b->f->ask;
    str key = key_of(b, &b->each[i]);

    return put(l, (str[]){STR("DUMP"), key}, 2, 2 * i) &&
           put(l, (str[]){STR("PEXPIRETIME"), key}, 2, 2 * i + 1);
}

/* ---- this side ---- */

static enum loader_verdict take_here(void *context, const struct loader_request *r, str reply)
{
    struct batch *b = context;
    struct looked *k = &b->each[r->tag / 2];
    char digits[17] = {0};

    if (reply.at[0] == '-') return loader_error_passes(reply) ? LOADER_AGAIN : LOADER_FAILED;
    if (r->tag & 1) {
        str_to_i64(str_from(reply.at + 1, reply.len - 1), &k->end_here_ms);
        k->end_here_ms = import_time_there(k->end_here_ms);
    } else if (reply.len > 18) { /* an array of one text, which ends in the number */
        memcpy(digits, reply.at + reply.len - 18, 16);
        k->digest_here = strtoull(digits, NULL, 16);
    }
    return LOADER_DONE;
}

static bool put_here(struct batch *b, u32 i)
{
    struct loader *l = &b->m->to;
    str key = key_of(b, &b->each[i]);

    l->db = b->each[i].db;
    return put(l, (str[]){STR("OBJECT"), STR("DIGEST"), key}, 3, 2 * i) &&
           put(l, (str[]){STR("PEXPIRETIME"), key}, 2, 2 * i + 1);
}

/* ---- both ---- */

/* At the same time; `db` is the source's. A file's keys are known already. */
static bool ask_both(struct batch *b, u64 db)
{
    struct loader *here = &b->m->to, *there = b->f ? &b->f->ask : NULL;

    here->take = take_here;
    here->context = b;
    if (there) {
        there->take = take_there;
        there->context = b;
        there->db = db;
    }
    for (u32 i = 0; i < b->count; i++) {
        if (there && !put_there(b, i)) return import_fail(b->m, "%s", there->problem);
        if (!put_here(b, i)) return import_fail(b->m, "%s", here->problem);
    }
    if (there && !loader_drain(there)) return import_fail(b->m, "%s", there->problem);
    return loader_drain(here) || import_fail(b->m, "%s", here->problem);
}

/* Redis writes into a sketch what PFCOUNT has counted, which is no part of what it stands for. */
static bool is_same_sketch(struct batch *b, const struct looked *k)
{
    struct rdb_value v = {.r = reader_of(buf_str(&k->value)), .bytes_max = 1 << 20};
    struct buf reply = {0};
    str there, here, whole, rest;
    bool same = false;

    b->m->to.db = k->db;
    if (k->type == RDB_STRING && k->end_ms == k->end_here_ms &&
        rdb_value_string(&v, 0, &there) == OK && is_sketch(there) &&
        import_ask(&b->m->to, (str[]){STR("GET"), key_of(b, k)}, 2, &reply)) {
        rest = buf_str(&reply);
        same = resp_take_bulk(&rest, &whole, &here) && here.len == there.len &&
               mem_equal(here.at, there.at, 8) &&
               mem_equal(here.at + 16, there.at + 16, here.len - 16);
    }
    buf_done(&reply);
    rdb_value_done(&v);
    return same;
}

static bool copy(struct batch *b, const struct looked *k)
{
    struct import *m = b->m;
    struct import_value v = {.db = k->db,
                             .key = key_of(b, k),
                             .value = buf_str(&k->value),
                             .type = k->type,
                             .idle_s = -1,
                             .used = -1};
    struct buf reply = {0};

    if (k->there) {
        if (k->end_ms >= 0) v.expire_ms = import_time_here(m, k->db, v.key, k->end_ms);
        return import_put_value(m, &v, 0);
    }
    m->to.db = k->db;
    bool ok = import_ask(&m->to, (str[]){STR("DEL"), v.key}, 2, &reply) ||
              import_fail(m, "%s", m->to.problem);
    buf_done(&reply);
    return ok;
}

/* A key that expires between the four reads of a comparison is missing from some of them. */
static bool has_expired(const struct looked *k)
{
    i64 now_ms = (i64)(env_real_wall_us() / 1000);

    return k->end_ms != -1 && k->end_ms <= now_ms && k->end_here_ms != -1 &&
           k->end_here_ms <= now_ms;
}

static bool settle(struct batch *b, struct looked *k)
{
    struct import *m = b->m;
    struct comparison *c = b->c;
    str key = key_of(b, k);
    const struct import_key *aside = import_keys_find(&m->aside, k->db, key);

    if (k->elsewhere) return true;
    if (aside && (aside->mark == KEY_SKIPPED || (aside->mark != KEY_BY_VALUE && !c->copies)))
        return true;
    bool same = k->there == (k->digest_here != 0) && k->digest == k->digest_here &&
                k->end_ms == k->end_here_ms;
    if (!same && k->there && k->digest_here && k->value.len) same = is_same_sketch(b, k);
    if (same) {
        c->same += k->there;
        return true;
    }
    if (!c->copies && !c->doubtful && has_expired(k)) return true; /* a verdict: nobody renews it */
    c->other++;
    if (c->copies) {
        if (k->there && !rdb_head_type(k->type)) {
            import_set_aside(m, k->db, key, KEY_OF_MODULE);
            return true;
        }
        return copy(b, k);
    }
    if (c->doubtful)
        import_keys_add(c->doubtful, k->db, key)->changed = true;
    else if (c->other <= 5)
        import_tell(m, "database %u, %.*s: %s", k->db, (int)size_min(key.len, 100), key.at,
                    !k->digest_here               ? "only the source has it"
                    : !k->there                   ? "the source does not have it"
                    : k->digest == k->digest_here ? "it ends at another time"
                                                  : "another value");
    return true;
}

static bool compare_batch(struct batch *b, u64 db)
{
    bool ok = ask_both(b, db);

    for (u32 i = 0; ok && i < b->count; i++) ok = settle(b, &b->each[i]);
    ok = ok && import_end_values(b->m);
    clear(b);
    import_show(b->m, false);
    return ok;
}

/* ---- a file, a server, some keys ---- */

static struct batch *open_batch(struct import *m, struct import_feed *f, struct comparison *c)
{
    struct batch *b = mem_zalloc(sizeof *b);

    b->m = m;
    b->f = f;
    b->c = c;
    return b;
}

static void close_batch(struct batch *b)
{
    clear(b);
    buf_done(&b->keys);
    mem_free(b);
}

bool import_compare_file(struct import *m, str file, struct comparison *c)
{
    struct batch *b = open_batch(m, NULL, c);
    struct rdb_file f;
    struct rdb_record r;
    u8 db;
    bool ok = rdb_file_open(&f, file);

    while (ok && rdb_file_next(&f, &r)) {
        if (r.kind != RDB_RECORD_KEY || !import_db(m, r.db, &db)) continue;
        if (r.expires && r.expire_ms <= (i64)(env_real_wall_us() / 1000) + 1000) continue;
        add_key(b, db, r.key);
        struct looked *k = &b->each[b->count - 1];
        k->end_ms = r.expires ? r.expire_ms : -1;
        take_dump(b, k, r.type, r.value);
        if (b->count == BATCH) ok = compare_batch(b, 0);
    }
    ok = ok && compare_batch(b, 0);
    if (ok && f.problem[0]) ok = import_fail(m, "%s", f.problem);
    rdb_file_done(&f);
    close_batch(b);
    return ok;
}

static bool compare_scanned(struct batch *b, u64 db, u8 here, str keys)
{
    bool ok = true;

    for (struct reader r = reader_of(keys); ok && reader_left(&r);) {
        add_key(b, here, reader_str(&r, reader_u32(&r)));
        if (b->count < BATCH && reader_left(&r)) continue;
        ok = compare_batch(b, db) && import_goes_on(b->m);
    }
    return ok;
}

static bool compare_db(struct batch *b, u64 db, u8 here)
{
    struct buf cursor = {0}, keys = {0};
    bool ok = true;

    do {
        buf_clear(&keys);
        ok = import_scan(&b->f->ask, db, &cursor, &keys) ||
             import_fail(b->m, "%s", b->f->ask.problem);
        ok = ok && compare_scanned(b, db, here, buf_str(&keys));
    } while (ok && !str_equal(buf_str(&cursor), STR("0")));
    buf_done(&cursor);
    buf_done(&keys);
    return ok;
}

/* Lines of INFO keyspace: db0:keys=12,expires=... */
static u64 next_db(str *text)
{
    const u8 *at;

    while ((at = memmem(text->at, text->len, "db", 2))) {
        u64 db = 0;
        const u8 *end = text->at + text->len, *digit = at + 2;
        for (; digit < end && *digit >= '0' && *digit <= '9'; digit++)
            db = 10 * db + (u64)(*digit - '0');
        *text = str_from(digit, (size_t)(end - digit));
        if (digit > at + 2 && digit < end && *digit == ':') return db;
    }
    return UINT64_MAX;
}

bool import_compare_source(struct import_feed *f, struct comparison *c)
{
    struct import *m = f->import;
    struct batch *b = open_batch(f->import, f, c);
    struct buf reply = {0};
    u8 here;
    bool ok = import_ask(&f->ask, (str[]){STR("INFO"), STR("keyspace")}, 2, &reply) ||
              import_fail(m, "%s", f->ask.problem);
    str text = buf_str(&reply);

    for (u64 db = ok ? next_db(&text) : UINT64_MAX; ok && db != UINT64_MAX; db = next_db(&text))
        if (import_db(m, db, &here)) ok = compare_db(b, db, here);
    buf_done(&reply);
    close_batch(b);
    return ok;
}

bool import_compare_keys(struct import_feed *f, struct import_keys *keys, struct comparison *c)
{
    struct batch *b = open_batch(f->import, f, c);
    bool ok = true;

    for (u32 db = 0; ok && db < IMPORT_DATABASES; db++) {
        u64 there = f->import->o.source.db >= 0 ? (u64)f->import->o.source.db : db, at = 0;
        for (struct import_key *k; ok && (k = import_keys_next(keys, &at));) {
            if (k->db != db || !k->changed) continue;
            k->changed = false; /* until it is written to again */
            add_key(b, (u8)db, str_from(k->bytes, k->len));
            if (b->count == BATCH) ok = compare_batch(b, there);
        }
        if (ok && b->count) ok = compare_batch(b, there);
    }
    close_batch(b);
    return ok;
}

/* ---- keys that are only here ---- */

struct asked {
    u32 places[4096]; /* of the keys; 1: it stays */
    bool keeps_moved; /* those of other masters stay; else those that a master has */
    bool bad;
};

static enum loader_verdict take_exists(void *context, const struct loader_request *r, str reply)
{
    struct asked *a = context;

    if (reply.at[0] == '-' && memcmp(reply.at, "-MOVED", 6))
        return loader_error_passes(reply) ? LOADER_AGAIN : LOADER_FAILED;
    bool exists = reply.at[0] == ':' && reply.len > 1 && reply.at[1] == '1';
    a->places[r->tag] |= a->keeps_moved ? reply.at[0] == '-' : exists;
    return LOADER_DONE;
}

static bool ask_who_has(struct import_feed *f, u64 db, str keys, struct asked *a)
{
    struct buf command = {0};
    u64 at = 0;
    bool ok = true;

    f->ask.take = take_exists;
    f->ask.context = a;
    f->ask.db = db;
    for (struct reader r = reader_of(keys); ok && reader_left(&r) && at < ARRAY_LEN(a->places);
         at++) {
        loader_words(&command, (str[]){STR("EXISTS"), reader_str(&r, reader_u32(&r))}, 2);
        ok = loader_put_tagged(&f->ask, &command, at);
    }
    ok = ok && loader_drain(&f->ask);
    buf_done(&command);
    return ok || import_fail(f->import, "%s", f->ask.problem);
}

static bool remove_key(struct import *m, str key)
{
    struct buf command = {0};

    m->to.take = NULL;
    loader_words(&command, (str[]){STR("DEL"), key}, 2);
    return loader_put(&m->to, &command) || import_fail(m, "%s", m->to.problem);
}

static bool settle_more(struct import *m, u8 db, str keys, const struct asked *a,
                        struct comparison *c)
{
    u64 at = 0;
    bool ok = true;

    m->to.db = db;
    for (struct reader r = reader_of(keys); ok && reader_left(&r) && at < ARRAY_LEN(a->places);
         at++) {
        str key = reader_str(&r, reader_u32(&r));
        if (a->places[at] || import_keys_find(&m->before, db, key)) continue;
        c->more++;
        if (c->copies) ok = remove_key(m, key);
    }
    return ok && (loader_drain(&m->to) || import_fail(m, "%s", m->to.problem));
}

/* With `only`, all keys in the slots of that master count as such. */
static bool find_more(struct import *m, const struct import_feed *only, struct comparison *c)
{
    struct buf cursor = {0}, keys = {0};
    bool ok = true;

    for (u32 db = 0; ok && db < (m->o.keyspace ? 1 : IMPORT_DATABASES); db++) {
        u64 there = m->o.source.db >= 0 ? (u64)m->o.source.db : db;
        if (!m->o.keyspace && there != db) continue;
        buf_clear(&cursor);
        do {
            struct asked a = {.keeps_moved = only != NULL};
            buf_clear(&keys);
            ok = import_scan(&m->to, db, &cursor, &keys) || import_fail(m, "%s", m->to.problem);
            for (u32 i = 0; ok && i < m->feed_count; i++)
                if (!only || only == &m->feeds[i])
                    ok = ask_who_has(&m->feeds[i], there, buf_str(&keys), &a);
            ok = ok && settle_more(m, (u8)db, buf_str(&keys), &a, c);
        } while (ok && !str_equal(buf_str(&cursor), STR("0")));
    }
    buf_done(&cursor);
    buf_done(&keys);
    return ok;
}

bool import_compare_more(struct import *m, struct comparison *c) { return find_more(m, NULL, c); }

bool import_remove_keys_of(struct import_feed *f)
{
    return find_more(f->import, f, &(struct comparison){.copies = true});
}
