/* Deadlines of hash fields while an append-only file is replayed. A later command of the file may
 * extend or remove a deadline that has long passed, so deadlines are held until the file's end,
 * like those of keys. An import from a server needs none of this: its switch compares every hash.
 * See import.h. */
#include "cli/import/import.h"

#include "model/kv/redis/rdb_value.h"
#include "wire/resp/resp.h"

/* A field's deadline is below 2^46 ms, so IMPORT_HELD_MS does not fit. Deadlines before the year
 * 2286 are held, by about 1,600 years. */
#define HOLD_BELOW_MS 10000000000000
#define HELD_MS       50000000000000

static bool is_timed_hash(u8 type)
{
    return rdb_head_type(type) == HEAD_TYPE_HASH && type >= RDB_HASH_TIMED_RC;
}

static bool holds_fields(const struct import *m) { return m->holds_times && !m->o.is_server; }

/* ---- which keys: by name alone, as MOVE and SWAPDB change their database ---- */

void import_note_timed_value(struct import *m, str key, u8 type)
{
    if (!m->o.is_server && is_timed_hash(type)) import_keys_add(&m->timed_hashes, 0, key);
}

void import_note_timed_write(struct import *m, const str *words, u32 count)
{
    str name = words[0], value;
    u8 type;

    if (count < 3) return;
    if (str_is_word(name, "hpexpireat") || str_is_word(name, "hsetex"))
        import_keys_add(&m->timed_hashes, 0, words[1]);
    if ((str_is_word(name, "restore") || str_is_word(name, "restore-asking")) && count > 3 &&
        import_read_dump(words[3], &type, &value))
        import_note_timed_value(m, words[1], type);
    if ((str_is_word(name, "rename") || str_is_word(name, "renamenx") ||
         str_is_word(name, "copy")) &&
        import_keys_find(&m->timed_hashes, 0, words[1]))
        import_keys_add(&m->timed_hashes, 0, words[2]);
}

/* ---- holding ---- */

i64 import_field_time_here(const struct import *m, i64 ms)
{
    return holds_fields(m) && ms >= 0 && ms < HOLD_BELOW_MS ? ms + HELD_MS : ms;
}

struct held_hash {
    const struct import *import;
    struct buf fields;
    u64 count;
};

static err hold_field(void *context, const str *texts, u32 count)
{
    struct held_hash *h = context;
    i64 ms = count == 3 ? import_field_time_here(h->import, (i64)(get_u64(texts[2].at) / 1000))
                        : -1;

    rdb_put_string(&h->fields, texts[0]);
    rdb_put_string(&h->fields, texts[1]);
    buf_append_u64(&h->fields, (u64)ms);
    h->count++;
    return OK;
}

bool import_hold_fields(const struct import *m, u8 *type, str value, struct buf *out)
{
    struct held_hash h = {.import = m};
    struct rdb_value v = {
        .r = reader_of(value), .bytes_max = SIZE_MAX / 4, .each = hold_field, .context = &h};
    bool is_held = holds_fields(m) && is_timed_hash(*type) && rdb_value_each(&v, *type) == OK;

    if (is_held) {
        *type = RDB_VALKEY_HASH_TIMED;
        rdb_put_len(out, h.count);
        buf_append_str(out, buf_str(&h.fields));
    }
    rdb_value_done(&v);
    buf_done(&h.fields);
    return is_held;
}

/* ---- releasing ---- */

struct release {
    struct buf pairs;     /* a page of HSCAN: [bytes:u32 field bytes:u32 value]* */
    struct buf deadlines; /* i64 for each field */
};

static enum loader_verdict take_deadline(void *context, const struct loader_request *r, str reply)
{
    struct release *page = context;
    i64 count, ms;

    if (reply.at[0] == '-')
        return resp_is_transient(reply, LOADER_RETRIES) ? LOADER_AGAIN : LOADER_FAILED;
    if (resp_take_number(reply, '*', &count, &reply) && resp_take_number(reply, ':', &ms, &reply))
        put_u64(buf_bytes(&page->deadlines) + 8 * r->tag, (u64)ms);
    return LOADER_DONE;
}

static str next_field(struct reader *pairs)
{
    str field = reader_str(pairs, reader_u32(pairs));

    reader_str(pairs, reader_u32(pairs));
    return field;
}

static bool release_page(struct loader *l, str key, struct release *page)
{
    u64 at = 0;
    bool ok = true;

    l->take = take_deadline;
    l->context = page;
    buf_clear(&page->deadlines);
    for (struct reader r = reader_of(buf_str(&page->pairs)); ok && reader_left(&r); at++) {
        str words[] = {STR("HPEXPIRETIME"), key, STR("FIELDS"), STR("1"), next_field(&r)};
        buf_append_u64(&page->deadlines, 0);
        ok = loader_put_words(l, words, ARRAY_LEN(words), at);
    }
    ok = ok && loader_drain(l);
    l->take = NULL;
    at = 0;
    for (struct reader r = reader_of(buf_str(&page->pairs)); ok && reader_left(&r); at++) {
        i64 ms = (i64)get_u64(buf_bytes(&page->deadlines) + 8 * at) - HELD_MS;
        char text[24];
        snprintf(text, sizeof text, "%ld", ms);
        str words[] = {STR("HPEXPIREAT"), key,      str_of(text),
                       STR("FIELDS"),     STR("1"), next_field(&r)};
        if (ms >= 0 && ms < HOLD_BELOW_MS) ok = loader_put_words(l, words, ARRAY_LEN(words), 0);
    }
    return ok && loader_drain(l);
}

bool import_release_fields(struct import *m, u8 db, str key)
{
    struct release page = {0};
    struct buf cursor = {0}, reply = {0};
    bool ok;

    if (!import_keys_find(&m->timed_hashes, 0, key)) return true;
    m->to.db = db;
    buf_append_u8(&cursor, '0');
    do {
        str words[] = {STR("HSCAN"), key, buf_str(&cursor), STR("COUNT"), STR("1000")};
        buf_clear(&page.pairs);
        ok = loader_ask_words(&m->to, words, ARRAY_LEN(words), &reply);
        if (ok && str_begins(buf_str(&reply), STR("-WRONGTYPE"))) break;
        if (ok && !import_take_scan(buf_str(&reply), &cursor, &page.pairs))
            ok = import_fail(m, "the keyspace refuses HSCAN: %.*s",
                             STR_ARG(resp_line(buf_str(&reply))));
        ok = ok && release_page(&m->to, key, &page);
    } while (ok && !str_equal(buf_str(&cursor), STR("0")));
    buf_done(&page.pairs);
    buf_done(&page.deadlines);
    buf_done(&cursor);
    buf_done(&reply);
    return ok || import_fail(m, "%s", m->to.problem);
}
