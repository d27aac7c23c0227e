/* The positions of consumer groups. A master before Redis 7.2 does not replicate how many entries a
 * group has read. Setting that number spares copying a long stream again. See import.h. */
#include "cli/import/import.h"

#include "wire/resp/resp.h"

/* ---- here ---- */

/* A refusal leaves them different, and then the whole value is copied. */
static enum loader_verdict take_set(void *context, const struct loader_request *r, str reply)
{
    (void)context;
    (void)r;
    return resp_is_transient(reply, LOADER_RETRIES) ? LOADER_AGAIN : LOADER_DONE;
}

static bool set_group(struct import *m, str key, str group, str last, str read)
{
    struct buf command = {0};
    str words[] = {STR("XGROUP"),
                   STR("SETID"),
                   key,
                   group,
                   last,
                   STR("ENTRIESREAD"),
                   read.len ? read : STR("-1")};

    loader_words(&command, words, ARRAY_LEN(words));
    return loader_put(&m->to, &command);
}

/* ---- there ---- */

/* [[name, text, ..., last-delivered-id, text, entries-read, number, ...], ...] */
static bool set_groups(struct import *m, str key, str reply)
{
    i64 groups = 0, fields = 0;
    bool ok = true;

    if (!resp_take_number(reply, '*', &groups, &reply)) return true; /* no stream */
    for (; ok && groups > 0 && resp_take_number(reply, '*', &fields, &reply); groups--) {
        str name = {0}, value = {0}, group = {0}, last = {0}, read = {0};
        for (; fields >= 2 && import_take_value(&reply, &name) && import_take_value(&reply, &value);
             fields -= 2) {
            if (str_equal(name, STR("name"))) group = value;
            if (str_equal(name, STR("last-delivered-id"))) last = value;
            if (str_equal(name, STR("entries-read"))) read = value;
        }
        ok = !last.len || set_group(m, key, group, last, read);
    }
    return ok;
}

static enum loader_verdict take_groups(void *context, const struct loader_request *r, str reply)
{
    const struct import_key *k = (const struct import_key *)(uintptr_t)r->tag;
    struct import *m = context;

    if (resp_is_transient(reply, LOADER_RETRIES)) return import_judge_source_error(m, reply);
    m->to.db = k->db;
    return set_groups(m, str_from(k->bytes, k->len), reply) ? LOADER_DONE : LOADER_FAILED;
}

bool import_set_groups(struct import_feed *f, const struct import_keys *keys)
{
    struct import *m = f->import;
    struct buf command = {0};
    u64 at = 0;
    bool ok = true;

    m->to.take = take_set;
    f->ask.take = take_groups;
    f->ask.context = m;
    for (struct import_key *k; ok && (k = import_keys_next(keys, &at));) {
        str key = str_from(k->bytes, k->len);
        if (!import_keys_find(&m->unreplicated, k->db, key) || !import_owns(f, key) ||
            !import_source_db(f, k->db, &f->ask.db))
            continue;
        loader_words(&command, (str[]){STR("XINFO"), STR("GROUPS"), key}, 3);
        ok = loader_put_tagged(&f->ask, &command, (u64)(uintptr_t)k);
    }
    ok = ok && loader_drain(&f->ask) && loader_drain(&m->to);
    buf_done(&command);
    return ok || import_fail(m, "%s", m->to.problem[0] ? m->to.problem : f->ask.problem);
}
