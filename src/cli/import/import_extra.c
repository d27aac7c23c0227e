/* Keys that only the keyspace has. Its own ones (import_before.c) stay. See import.h. */
#include "cli/import/import.h"

struct lookup {
    struct import *import;
    struct buf exists; /* a byte for each key */
};

static enum loader_verdict take_exists(void *context, const struct loader_request *r, str reply)
{
    struct lookup *l = context;

    if (reply.at[0] == '-') return import_judge_source_error(l->import, reply);
    buf_bytes(&l->exists)[r->tag] = str_equal(reply, STR(":1\r\n"));
    return LOADER_DONE;
}

/* Asks the owner of each of these keys, which are [bytes:u32 key]*. */
static bool look_up(struct lookup *l, u8 db, str keys)
{
    struct import *m = l->import;
    bool ok = true;

    buf_clear(&l->exists);
    for (struct reader r = reader_of(keys); reader_left(&r); reader_str(&r, reader_u32(&r)))
        buf_append_u8(&l->exists, 0);
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        struct import_feed *f = &m->feeds[i];
        u64 at = 0;
        if (!import_source_db(f, db, &f->ask.db)) continue;
        f->ask.take = take_exists;
        f->ask.context = l;
        for (struct reader r = reader_of(keys); ok && reader_left(&r); at++) {
            str key = reader_str(&r, reader_u32(&r));
            if (import_owns(f, key))
                ok = loader_put_words(&f->ask, (str[]){STR("EXISTS"), key}, 2, at);
        }
        ok = (ok && loader_drain(&f->ask)) || import_fail(m, "%s", f->ask.problem);
    }
    return ok;
}

bool import_source_has(struct import *m, u8 db, str key, bool *out)
{
    struct lookup l = {.import = m};
    struct buf keys = {0};

    buf_append_u32(&keys, (u32)key.len);
    buf_append_str(&keys, key);
    bool ok = look_up(&l, db, buf_str(&keys));
    *out = ok && buf_bytes(&l.exists)[0];
    buf_done(&keys);
    buf_done(&l.exists);
    return ok;
}

static bool settle_extra(struct import *m, u8 db, str key, struct comparison *c)
{
    if (import_is_own(m, db, key)) return true;
    c->more++;
    if (c->doubtful) import_keys_add(c->doubtful, db, key);
    m->to.take = NULL;
    m->to.db = db;
    return !c->copies || loader_put_words(&m->to, (str[]){STR("DEL"), key}, 2, 0) ||
           import_fail(m, "%s", m->to.problem);
}

/* With `only`, all keys in the slots of that master count as extra. */
static bool find_extra(struct import *m, const struct import_feed *only, u8 db,
                       struct comparison *c)
{
    struct lookup l = {.import = m};
    struct buf cursor = {0}, keys = {0};
    bool ok;

    do {
        u64 at = 0;
        buf_clear(&keys);
        ok = import_scan(&m->to, db, &cursor, &keys) || import_fail(m, "%s", m->to.problem);
        ok = ok && (only || look_up(&l, db, buf_str(&keys)));
        for (struct reader r = reader_of(buf_str(&keys)); ok && reader_left(&r); at++) {
            str key = reader_str(&r, reader_u32(&r));
            if (only ? import_owns(only, key) : !buf_bytes(&l.exists)[at])
                ok = settle_extra(m, db, key, c);
        }
        ok = ok && (loader_drain(&m->to) || import_fail(m, "%s", m->to.problem));
        ok = ok && (only || import_goes_on(m));
    } while (ok && !str_equal(buf_str(&cursor), STR("0")));
    buf_done(&cursor);
    buf_done(&keys);
    buf_done(&l.exists);
    return ok;
}

bool import_compare_more(struct import *m, struct comparison *c)
{
    bool ok = true;

    for (u8 db = 0; ok && db < IMPORT_DATABASES; db++)
        if (import_fills(m, db)) ok = find_extra(m, NULL, db, c);
    return ok;
}

bool import_remove_keys_of(struct import_feed *f, u8 db)
{
    return !import_fills(f->import, db) ||
           find_extra(f->import, f, db, &(struct comparison){.copies = true});
}
