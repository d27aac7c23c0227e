/* Are there the same keys, with the same values and times, on both sides? A value is known by its
 * digest (import_digest.c), so values travel once. */
#include "cli/import/import.h"

#include "runtime/env/env_real.h"
#include "model/kv/redis/rdb_file.h"
#include "model/kv/redis/rdb_value.h"
#include "wire/resp/resp.h"

#include <stdlib.h>

enum {
    BATCH = 1200, /* what a SCAN of 1,000 gives */
    CLOCK_TRIES = 20,
};

/* A request's tag is the key's index times QUESTIONS, plus one of these. */
enum question { VALUE, DEADLINE, CLOCK_BEFORE, CLOCK_AFTER, QUESTIONS };

struct looked {
    u8 db, type;
    bool there; /* the source has it */
    size_t key_at;
    u32 key_len;
    bool is_foreign; /* such as the value of a module other than JSON */
    struct import_digest digest;
    u64 digest_here;         /* 0: none */
    i64 end_ms, end_here_ms; /* -1: never; -2: no such key */
    i64 clock_ms[2];         /* of a source without PEXPIRETIME, around its PTTL */
    struct buf value;        /* type's bytes of DUMP, where they are needed */
};

struct batch {
    struct import *m;
    struct import_feed *f; /* NULL: of a file, or of keys that no master can have */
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

/* ---- the source's side ---- */

static void take_dump(struct batch *b, struct looked *k, u8 type, str value)
{
    char name[RDB_FOREIGN_NAME_MAX];

    k->is_foreign = rdb_foreign_name(type, RDB_VERSION_LATEST, value, name);
    if (k->is_foreign) import_keys_add(&b->m->foreign_types, 0, str_of(name));
    k->there = true;
    k->type = type;
    k->digest = import_digest_of(type, value);
    if (b->c->copies || k->digest.is_sketch || k->digest.has_variants)
        buf_append_str(&k->value, value);
}

static i64 read_clock_ms(str reply)
{
    i64 count, seconds = 0, us = 0;
    str text;

    if (!resp_take_number(reply, '*', &count, &reply)) return 0;
    if (import_take_value(&reply, &text)) str_to_i64(text, &seconds);
    if (import_take_value(&reply, &text)) str_to_i64(text, &us);
    return seconds * 1000 + us / 1000;
}

static enum loader_verdict take_there(void *context, const struct loader_request *r, str reply)
{
    struct batch *b = context;
    struct looked *k = &b->each[r->tag / QUESTIONS];
    u64 question = r->tag % QUESTIONS;
    str whole, payload, value;
    u8 type;

    if (reply.at[0] == '-') return import_judge_source_error(b->m, reply);
    if (question == DEADLINE)
        resp_line_integer(reply, &k->end_ms);
    else if (question != VALUE)
        k->clock_ms[question - CLOCK_BEFORE] = read_clock_ms(reply);
    else if (resp_take_bulk(&reply, &whole, &payload) && import_read_dump(payload, &type, &value))
        take_dump(b, k, type, value);
    return LOADER_DONE;
}

static bool put_deadline(struct batch *b, u32 i)
{
    struct loader *l = &b->f->ask;
    str key = key_of(b, &b->each[i]);
    u64 tag = QUESTIONS * i;

    if (b->f->has_expiretime)
        return loader_put_words(l, (str[]){STR("PEXPIRETIME"), key}, 2, tag + DEADLINE);
    return loader_put_words(l, (str[]){STR("TIME")}, 1, tag + CLOCK_BEFORE) &&
           loader_put_words(l, (str[]){STR("PTTL"), key}, 2, tag + DEADLINE) &&
           loader_put_words(l, (str[]){STR("TIME")}, 1, tag + CLOCK_AFTER);
}

static bool put_there(struct batch *b, u32 i)
{
    str words[] = {STR("DUMP"), key_of(b, &b->each[i])};

    return loader_put_words(&b->f->ask, words, 2, QUESTIONS * i + VALUE) && put_deadline(b, i);
}

/* A PTTL gives the exact deadline if the source's clock shows the same millisecond before and after
 * it. The few that straddle two are asked again. */
static bool derive_deadlines(struct batch *b)
{
    bool ok = true, is_exact = false;

    for (u32 round = 0; ok && !is_exact && round < CLOCK_TRIES; round++) {
        is_exact = true;
        for (u32 i = 0; ok && i < b->count; i++) {
            const struct looked *k = &b->each[i];
            if (k->end_ms < 0 || k->clock_ms[0] == k->clock_ms[1]) continue;
            is_exact = false;
            ok = put_deadline(b, i);
        }
        ok = ok && loader_drain(&b->f->ask);
    }
    for (u32 i = 0; i < b->count; i++) {
        struct looked *k = &b->each[i];
        if (k->end_ms >= 0) k->end_ms = import_time_stored(k->end_ms);
        if (k->end_ms >= 0) k->end_ms += k->clock_ms[0];
    }
    return ok;
}

/* ---- this side ---- */

static enum loader_verdict take_here(void *context, const struct loader_request *r, str reply)
{
    struct batch *b = context;
    struct looked *k = &b->each[r->tag / QUESTIONS];
    char digits[17] = {0};

    if (reply.at[0] == '-')
        return resp_is_transient(reply, LOADER_RETRIES) ? LOADER_AGAIN : LOADER_FAILED;
    if (r->tag % QUESTIONS == DEADLINE) {
        resp_line_integer(reply, &k->end_here_ms);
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
    return loader_put_words(l, (str[]){STR("OBJECT"), STR("DIGEST"), key}, 3,
                            QUESTIONS * i + VALUE) &&
           loader_put_words(l, (str[]){STR("PEXPIRETIME"), key}, 2, QUESTIONS * i + DEADLINE);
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
    if (there && !(loader_drain(there) && (b->f->has_expiretime || derive_deadlines(b))))
        return import_fail(b->m, "%s", there->problem);
    return loader_drain(here) || import_fail(b->m, "%s", here->problem);
}

static bool ask_here(struct batch *b, const struct looked *k, const str *words, u32 count,
                     struct buf *reply)
{
    b->m->to.db = k->db;
    return loader_ask_words(&b->m->to, words, count, reply) ||
           import_fail(b->m, "%s", b->m->to.problem);
}

static bool has_same_value(struct batch *b, const struct looked *k)
{
    struct buf reply = {0};
    str rest, whole, string;

    if (k->digest.sum == k->digest_here) return true;
    if (k->digest.has_variants)
        return import_matches_variant(k->type, buf_str(&k->value), k->digest_here);
    if (!k->digest.is_sketch || !k->digest_here) return false;
    bool same = ask_here(b, k, (str[]){STR("GET"), key_of(b, k)}, 2, &reply);
    rest = buf_str(&reply);
    same = same && resp_take_bulk(&rest, &whole, &string) &&
           import_matches_sketch(buf_str(&k->value), string);
    buf_done(&reply);
    return same;
}

/* Once deadlines are released, a held one is a difference. */
static bool has_same_deadline(const struct import *m, const struct looked *k)
{
    return k->end_ms == k->end_here_ms ||
           ((m->holds_times || m->o.verify) && k->end_ms == import_time_there(k->end_here_ms));
}

/* A key that expires between the four reads of a comparison is missing from some of them. */
static bool has_expired(const struct import *m, const struct looked *k)
{
    i64 now_ms = (i64)(env_real_wall_us() / 1000);

    return !m->holds_times && k->end_ms != -1 && k->end_ms <= now_ms && k->end_here_ms != -1 &&
           k->end_here_ms <= now_ms;
}

static bool remove_here(struct batch *b, const struct looked *k)
{
    struct buf reply = {0};
    bool ok = ask_here(b, k, (str[]){STR("DEL"), key_of(b, k)}, 2, &reply);

    buf_done(&reply);
    return ok;
}

static bool copy(struct batch *b, const struct looked *k, bool deadline_only)
{
    struct import *m = b->m;
    struct import_value v = {.db = k->db,
                             .key = key_of(b, k),
                             .value = buf_str(&k->value),
                             .type = k->type,
                             .idle_s = -1,
                             .used = -1};

    if (!k->there) return remove_here(b, k);
    if (k->end_ms >= 0) v.expire_ms = import_time_here(m, k->db, v.key, k->end_ms);
    return deadline_only ? import_put_deadline(m, &v) : import_put_value(m, &v, 0);
}

static void name_difference(struct import *m, const struct looked *k, str key, bool same_value)
{
    import_tell(m, "database %u, %.*s: %s", k->db, (int)size_min(key.len, 100), key.at,
                !k->digest_here ? "only the source has it"
                : !k->there     ? "the source does not have it"
                : same_value    ? "the expiry time differs"
                                : "the value differs");
}

static bool settle(struct batch *b, struct looked *k)
{
    struct import *m = b->m;
    struct comparison *c = b->c;
    str key = key_of(b, k);

    if (!k->there || k->end_ms == -2) { /* also if it came or went between the two reads */
        k->there = false;
        k->digest = (struct import_digest){0};
        k->end_ms = -2;
    }
    k->end_ms = import_time_stored(k->end_ms);
    bool is_protected = import_protects(m, k->db, key);
    struct import_key *aside = import_keys_find(&m->aside, k->db, key);
    if (is_protected && !k->there) aside->mark = KEY_SKIPPED;
    if (is_protected || (!k->there && import_is_own(m, k->db, key))) return true;
    import_note_replaced(m, k->db, key);
    if (aside && aside->mark != KEY_BY_VALUE && !m->o.is_server) return true;
    if (aside && c->copies) aside->mark = KEY_BY_VALUE; /* a refusal marks it again */
    if (k->there && (k->is_foreign || !rdb_head_type(k->type))) {
        import_set_aside(m, k->db, key, KEY_UNSUPPORTED);
        if (k->digest_here && c->doubtful && !c->copies) import_keys_add(c->doubtful, k->db, key);
        return !c->copies || !k->digest_here || remove_here(b, k);
    }
    if (m->tracks_dirty && (k->digest.has_groups || k->end_ms >= IMPORT_HELD_MS))
        import_keys_add(&m->unreplicated, k->db, key);
    bool same_value = has_same_value(b, k);
    bool is_named = aside && aside->mark != KEY_BY_VALUE; /* only a copy takes that back */
    if (!is_named &&
        ((same_value && (!k->digest_here || has_same_deadline(m, k))) || has_expired(m, k))) {
        c->same += k->there;
        return true;
    }
    c->other++;
    if (c->doubtful)
        import_keys_add(c->doubtful, k->db, key);
    else if (c->other <= 5)
        name_difference(m, k, key, same_value);
    return !c->copies || copy(b, k, same_value && k->end_ms >= 0);
}

static bool compare_batch(struct batch *b, u64 db)
{
    bool ok = ask_both(b, db);

    for (u32 i = 0; ok && i < b->count; i++) ok = settle(b, &b->each[i]);
    ok = ok && import_end_values(b->m);
    clear(b);
    import_show(b->m, false);
    return ok && import_goes_on(b->m);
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
        if (r.kind == RDB_RECORD_FUNCTIONS) ok = import_check_library(m, r.value);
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
        str key = reader_str(&r, reader_u32(&r));
        if (import_owns(b->f, key)) add_key(b, here, key); /* else no client can reach it there */
        if (b->count == BATCH || !reader_left(&r)) ok = compare_batch(b, db);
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

static bool compare_master(struct import_feed *f, struct comparison *c)
{
    struct batch *b = open_batch(f->import, f, c);
    struct buf reply = {0};
    u64 db, keys;
    u8 here;
    bool ok = import_ask_info(f, "keyspace", &reply);

    for (str info = buf_str(&reply); ok && import_next_database(&info, &db, &keys);)
        if (import_db(f->import, db, &here)) ok = compare_db(b, db, here);
    buf_done(&reply);
    close_batch(b);
    return ok;
}

bool import_count_source(struct import *m, u64 *out)
{
    struct buf reply = {0};
    u64 db, keys;
    u8 here;
    bool ok = true;

    *out = m->left = 0;
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        ok = import_ask_info(&m->feeds[i], "keyspace", &reply);
        for (str info = buf_str(&reply); ok && import_next_database(&info, &db, &keys);) {
            if (import_db(m, db, &here))
                *out += keys;
            else if (import_is_wanted(m, db))
                m->left += keys;
        }
    }
    buf_done(&reply);
    return ok;
}

bool import_compare_all(struct import *m, struct comparison *c)
{
    u64 keys;
    bool ok = import_count_source(m, &keys);

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = compare_master(&m->feeds[i], c);
    return ok && import_compare_more(m, c);
}

/* The master that can have this key, and its database. NULL: there is none. */
static struct import_feed *find_master(struct import *m, const struct import_key *k, u64 *there)
{
    struct import_feed *f = import_owner(m, str_from(k->bytes, k->len));

    return f && import_source_db(f, k->db, there) ? f : NULL;
}

/* Those of `keys` that belong to this master; with NULL, those that belong to none. */
static bool compare_keys_of(struct import *m, struct import_feed *f, const struct import_keys *keys,
                            struct comparison *c)
{
    struct batch *b = open_batch(m, f, c);
    bool ok = true;

    for (u8 db = 0; ok && db < IMPORT_DATABASES; db++) {
        u64 there = 0, at = 0;
        for (struct import_key *k; ok && (k = import_keys_next(keys, &at));) {
            u64 its_db = 0;
            if (k->db != db || find_master(m, k, &its_db) != f) continue;
            there = its_db;
            add_key(b, db, str_from(k->bytes, k->len));
            if (b->count == BATCH) ok = compare_batch(b, there);
        }
        if (ok && b->count) ok = compare_batch(b, there);
    }
    close_batch(b);
    return ok;
}

bool import_compare_keys(struct import *m, const struct import_keys *keys, struct comparison *c)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = compare_keys_of(m, &m->feeds[i], keys, c);
    return ok && compare_keys_of(m, NULL, keys, c);
}
