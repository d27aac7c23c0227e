/* When keys end: import.h says why that is held up. At the switch all of them get their own times; those that end much later have got
 * them before, so that few are left for the moment in which nobody writes. */
#include "cli/import/import.h"

#include "runtime/env/env_real.h"
#include "wire/resp/resp.h"

enum { SCANNED = 1000 };

i64 import_time_here(struct import *m, u8 db, str key, i64 ms)
{
    if (ms <= 0) ms = 1; /* long ago */
    ms = import_time_stored(ms);
    if (ms == IMPORT_TIME_MAX_MS) return ms;
    if (!m->holds_times || (m->near_until_ms && (u64)ms > m->near_until_ms)) return ms;
    if (m->near_until_ms) import_keys_add(&m->near, db, key);
    return ms + IMPORT_HELD_MS;
}

/* ---- the times of some keys ---- */

struct times {
    struct import *m;
    struct buf keys; /* [bytes:u32 key]* */
    struct buf ends; /* i64 each, in their order */
    u8 db;
    u64 near_until_ms; /* of a release: earlier deadlines stay held; 0: none does */
};

static enum loader_verdict take_time(void *context, const struct loader_request *r, str reply)
{
    struct times *t = context;
    i64 ms = -2;

    if (reply.at[0] == '-')
        return resp_is_transient(reply, LOADER_RETRIES) ? LOADER_AGAIN : LOADER_FAILED;
    resp_line_integer(reply, &ms);
    put_u64(buf_bytes(&t->ends) + 8 * r->tag, (u64)ms);
    return LOADER_DONE;
}

static bool ask_times(struct times *t)
{
    struct loader *l = &t->m->to;
    struct buf command = {0};
    u64 count = 0;
    bool ok = true;

    l->take = take_time;
    l->context = t;
    l->db = t->db;
    buf_clear(&t->ends);
    for (struct reader r = reader_of(buf_str(&t->keys)); reader_left(&r); count++) {
        reader_str(&r, reader_u32(&r));
        buf_append_u64(&t->ends, 0);
    }
    count = 0;
    for (struct reader r = reader_of(buf_str(&t->keys)); ok && reader_left(&r);) {
        loader_words(&command, (str[]){STR("PEXPIRETIME"), reader_str(&r, reader_u32(&r))}, 2);
        ok = loader_put_tagged(l, &command, count++);
    }
    ok = ok && loader_drain(l);
    buf_done(&command);
    return ok || import_fail(t->m, "%s", l->problem);
}

static bool set_time(struct import *m, str key, i64 ms)
{
    struct buf command = {0};
    char text[24];
    int len = snprintf(text, sizeof text, "%ld", ms);

    loader_words(&command, (str[]){STR("PEXPIREAT"), key, str_from(text, (size_t)len)}, 3);
    return loader_put(&m->to, &command) || import_fail(m, "%s", m->to.problem);
}

/* Of t->keys. */
static bool release(struct times *t)
{
    struct import *m = t->m;
    u64 at = 0, near_until_ms = t->near_until_ms;

    if (!t->keys.len) return true;
    for (struct reader r = reader_of(buf_str(&t->keys)); reader_left(&r);)
        if (!import_release_fields(m, t->db, reader_str(&r, reader_u32(&r)))) return false;
    if (!ask_times(t)) return false;
    m->to.take = NULL;
    for (struct reader r = reader_of(buf_str(&t->keys)); reader_left(&r); at++) {
        str key = reader_str(&r, reader_u32(&r));
        i64 ms = (i64)get_u64(buf_bytes(&t->ends) + 8 * at);
        if (import_time_there(ms) == ms) continue;
        if (!near_until_ms) buf_append_u64(&m->last_ends, (u64)import_time_there(ms));
        if (near_until_ms && (u64)import_time_there(ms) <= near_until_ms)
            import_keys_add(&m->near, t->db, key);
        else if (!set_time(m, key, import_time_there(ms)))
            return false;
    }
    buf_clear(&t->keys);
    return loader_drain(&m->to) || import_fail(m, "%s", m->to.problem);
}

/* A key that the keyspace had before follows the source only if the import has replaced it. */
static bool follows_source(struct import *m, u8 db, str key, bool *out)
{
    *out = !import_is_own(m, db, key);
    return *out || m->o.on_conflict != CONFLICT_REPLACE || import_source_has(m, db, key, out);
}

/* Of t->keys. */
static bool hold(struct times *t)
{
    struct import *m = t->m;
    u64 at = 0;

    if (!ask_times(t)) return false;
    m->to.take = NULL;
    for (struct reader r = reader_of(buf_str(&t->keys)); reader_left(&r); at++) {
        str key = reader_str(&r, reader_u32(&r));
        i64 ms = (i64)get_u64(buf_bytes(&t->ends) + 8 * at);
        bool follows;
        if (ms < 0 || ms >= IMPORT_HELD_MS) continue;
        if (!follows_source(m, t->db, key, &follows)) return false;
        if (follows && !set_time(m, key, ms + IMPORT_HELD_MS)) return false;
    }
    buf_clear(&t->keys);
    return loader_drain(&m->to) || import_fail(m, "%s", m->to.problem);
}

/* ---- all keys ---- */

/* [cursor, [key ...]] */
bool import_take_scan(str reply, struct buf *cursor, struct buf *keys)
{
    i64 two, count;
    str rest, whole, key;

    if (!resp_take_number(reply, '*', &two, &rest) || two != 2 ||
        !resp_take_bulk(&rest, &whole, &key))
        return false;
    buf_clear(cursor);
    buf_append_str(cursor, key);
    if (!resp_take_number(rest, '*', &count, &rest)) return false;
    for (; count > 0; count--) {
        if (!resp_take_bulk(&rest, &whole, &key)) return false;
        buf_append_u32(keys, (u32)key.len);
        buf_append_str(keys, key);
    }
    return true;
}

bool import_scan(struct loader *l, u64 db, struct buf *cursor, struct buf *keys)
{
    struct buf reply = {0};

    l->db = db;
    if (!cursor->len) buf_append_u8(cursor, '0');
    str words[] = {STR("SCAN"), buf_str(cursor), STR("COUNT"), STR("1000")};
    bool ok = loader_ask_words(l, words, ARRAY_LEN(words), &reply);
    if (ok && !import_take_scan(buf_str(&reply), cursor, keys)) {
        snprintf(l->problem, sizeof l->problem, "%s:%u refuses SCAN: %.*s",
                 l->places[l->place].host, l->places[l->place].port,
                 STR_ARG(resp_line(buf_str(&reply))));
        ok = false;
    }
    buf_done(&reply);
    return ok;
}

static bool is_at_end(const struct buf *cursor)
{
    return cursor->len == 1 && buf_bytes(cursor)[0] == '0';
}

static bool change_all(struct import *m, bool (*change)(struct times *), u64 near_until_ms)
{
    struct times t = {.m = m, .near_until_ms = near_until_ms};
    struct buf cursor = {0};
    bool ok = true;

    for (u32 db = 0; ok && db < (m->has_one_db ? 1 : IMPORT_DATABASES); db++) {
        t.db = (u8)db;
        buf_clear(&cursor);
        do {
            ok = import_scan(&m->to, db, &cursor, &t.keys) || import_fail(m, "%s", m->to.problem);
            ok = ok && change(&t);
        } while (ok && !is_at_end(&cursor));
    }
    buf_done(&cursor);
    buf_done(&t.keys);
    buf_done(&t.ends);
    return ok;
}

bool import_hold_times(struct import *m) { return change_all(m, hold, 0); }

bool import_release_times(struct import *m, u64 near_until_ms)
{
    bool ok = change_all(m, release, near_until_ms);

    m->near_until_ms = near_until_ms;
    m->holds_times = near_until_ms > 0;
    return ok;
}

bool import_release_near(struct import *m, u64 near_until_ms)
{
    struct times t = {.m = m, .near_until_ms = near_until_ms};
    struct import_keys near = m->near;
    bool ok = true;

    m->near = (struct import_keys){0};
    for (u32 db = 0; ok && db < IMPORT_DATABASES; db++) {
        u64 at = 0, count = 0;
        t.db = (u8)db;
        for (struct import_key *k; ok && (k = import_keys_next(&near, &at));) {
            if (k->db != db) continue;
            buf_append_u32(&t.keys, k->len);
            buf_append(&t.keys, k->bytes, k->len);
            if (++count % SCANNED == 0) ok = release(&t);
        }
        ok = ok && release(&t);
    }
    import_keys_done(&near);
    m->near_until_ms = near_until_ms;
    m->holds_times = near_until_ms > 0;
    buf_done(&t.keys);
    buf_done(&t.ends);
    return ok;
}

u64 import_count_ended(const struct import *m)
{
    u64 now_ms = env_real_wall_us() / 1000, count = 0;

    for (size_t at = 0; at < m->last_ends.len; at += 8)
        count += get_u64(buf_bytes(&m->last_ends) + at) <= now_ms;
    return count;
}
