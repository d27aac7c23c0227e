/* Which keys a replicated write changes. The command table knows the keys of our own commands. For
 * any other command the source is asked; if it names none, every key counts as changed.
 * See import.h. */
#include "cli/import/import.h"

#include "model/kv/redis/command.h"
#include "wire/resp/resp.h"

void import_note_dirty(struct import *m, u8 db, str key)
{
    if (m->tracks_dirty) import_keys_add(&m->dirty, db, key);
    /* RENAME and its like carry a held deadline to another key. */
    if (m->near_until_ms) import_keys_add(&m->near, db, key);
}

/* A key of a write that is not replayed. Its value is copied instead. */
static void copy_later(struct import *m, u8 db, str key)
{
    import_note_dirty(m, db, key);
    import_set_aside(m, db, key, KEY_BY_VALUE);
}

/* ---- commands that the table lacks ---- */

static enum loader_verdict take_keys(void *context, const struct loader_request *r, str reply)
{
    struct import *m = context;
    i64 count = 0;
    str key;

    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    if (!resp_take_number(reply, '*', &count, &reply) || count <= 0) m->all_dirty = true;
    for (; count > 0 && import_take_value(&reply, &key); count--) copy_later(m, (u8)r->tag, key);
    return LOADER_DONE;
}

static bool ask_for_keys(struct import_feed *f, u8 db, const str *words, u32 count)
{
    struct import *m = f->import;
    struct loader *l = &f->getkeys;
    str *request = mem_zalloc_array(count + 2, sizeof *request);

    if (!l->ring) {
        import_open_source(m, &f->source, l);
        l->take = take_keys;
        l->context = m;
    }
    request[0] = STR("COMMAND");
    request[1] = STR("GETKEYS");
    mem_copy(request + 2, words, count * sizeof *words);
    bool ok = loader_put_words(l, request, count + 2, db) || import_fail(m, "%s", l->problem);
    mem_free(request);
    return ok;
}

bool import_note_writes_end(struct import_feed *f)
{
    return loader_drain(&f->getkeys) || import_fail(f->import, "%s", f->getkeys.problem);
}

/* ---- commands with two databases ---- */

static bool keeps_number(const struct import *m, u64 there)
{
    u8 here;

    return import_db(m, there, &here) && here == there;
}

/* It is replayed only if both databases hold this master's keys and nothing else. */
static bool note_swap(struct import *m, const str *words)
{
    i64 a, b;
    u8 db;

    if (!str_to_i64(words[1], &a) || !str_to_i64(words[2], &b) || a == b) return false;
    if (!import_db(m, (u64)a, &db) && !import_db(m, (u64)b, &db)) return false;
    m->all_dirty = true;
    if (keeps_number(m, (u64)a) && keeps_number(m, (u64)b) && !m->before.count &&
        m->feed_count == 1)
        return true;
    if (!m->o.is_server) import_note_loss(m, KEY_REFUSED, "SWAPDB %ld %ld", a, b);
    return false;
}

/* Of MOVE key db, and of COPY key to DB db. False: the command names no other database. */
static bool find_destination(const str *words, u32 count, i64 *db, str *key)
{
    if (count < 3) return false;
    *key = words[1];
    if (str_is_word(words[0], "move")) return str_to_i64(words[2], db);
    if (!str_is_word(words[0], "copy")) return false;
    *key = words[2];
    for (u32 i = 3; i + 1 < count; i++)
        if (str_is_word(words[i], "db")) return str_to_i64(words[i + 1], db);
    return false;
}

/* A key that the source has. */
static void note_key(struct import *m, u8 db, str key)
{
    import_note_dirty(m, db, key);
    if (!import_protects(m, db, key)) import_note_replaced(m, db, key);
}

/* A call with a key that is set aside is not sent, so setting words[1] aside stops the replay. */
static void note_destination(struct import *m, u64 from, const str *words, u64 to, str key)
{
    u8 from_here, to_here;
    bool has_from = import_db(m, from, &from_here), has_to = import_db(m, to, &to_here);

    if (has_to) note_key(m, to_here, key);
    if (has_from && keeps_number(m, to) && !import_keys_find(&m->aside, from_here, words[1]) &&
        !import_keys_find(&m->aside, to_here, key))
        return;
    if (has_from) copy_later(m, from_here, words[1]);
    if (has_to) copy_later(m, to_here, key);
}

/* ---- any write ---- */

bool import_is_delete(str name) { return str_is_word(name, "del") || str_is_word(name, "unlink"); }

static const struct redis_command *find_command(const str *words, u32 count)
{
    return str_is_word(words[0], "restore-asking") ? command_find(&kv_commands, STR("restore"))
                                                   : command_of(&kv_commands, words, count);
}

/* Of the key that `k` has just given, which is number `index`. The source may lack such a key. */
static bool is_only_read(const struct redis_command *c, const struct key_walk *k, u32 index)
{
    const char *access = k->spec ? k->spec->access : c->keys.access;

    for (const char *bar; index && (bar = strchr(access, '|')); index--) access = bar + 1;
    return str_begins(str_of(access), STR("RO"));
}

static u32 note_keys(struct import *m, u8 db, const str *words, u32 count)
{
    const struct redis_command *c = find_command(words, count);
    u32 keys = 0;

    if (!c) return 0;
    struct key_walk k = command_keys(c, words, count);
    for (u32 at; command_next_key(&k, &at); keys++) {
        import_note_dirty(m, db, words[at]);
        if (!import_is_own(m, db, words[at]) || import_protects(m, db, words[at]) ||
            import_is_delete(words[0]))
            continue;
        if (!is_only_read(c, &k, keys))
            import_note_replaced(m, db, words[at]);
        else if (!m->o.is_server) /* the command would read a value that the source never had */
            import_set_aside(m, db, words[at], KEY_IN_THE_WAY);
    }
    return keys;
}

static void note_log_conflict(struct import *m, u64 there, str key)
{
    u8 db;

    if (import_db(m, there, &db) && import_is_own(m, db, key) &&
        !import_keys_find(&m->aside, db, key))
        import_keys_add(&m->log_conflicts, db, key);
}

void import_note_log_conflicts(struct import *m, u64 there, const str *words, u32 count)
{
    const struct redis_command *c = find_command(words, count);
    i64 to;
    str key;

    if (!c || import_kind_of(words[0]) == WORDS_NOTHING || import_is_delete(words[0])) return;
    if (find_destination(words, count, &to, &key)) {
        note_log_conflict(m, (u64)to, key);
        return;
    }
    struct key_walk k = command_keys(c, words, count);
    for (u32 at, index = 0; command_next_key(&k, &at); index++)
        if (!is_only_read(c, &k, index)) note_log_conflict(m, there, words[at]);
}

bool import_note_write(struct import_feed *f, u64 there, const str *words, u32 count, bool *replay)
{
    struct import *m = f->import;
    enum words_kind kind = import_kind_of(words[0]);
    u8 db;
    i64 to;
    str key;

    import_note_hello(m, words, count);
    *replay = kind != WORDS_NOTHING && import_db(m, there, &db);
    if (kind == WORDS_NOTHING) return true;
    m->changes++;
    import_note_index_write(m, words, count);
    if (kind == WORDS_EMPTY || kind == WORDS_LIBRARY) {
        *replay |= !str_is_word(words[0], "flushdb");
        return true;
    }
    if (count == 3 && str_is_word(words[0], "swapdb")) {
        *replay = note_swap(m, words);
        return true;
    }
    if (find_destination(words, count, &to, &key)) { /* that key is not one of this database */
        if (*replay) note_key(m, db, words[1]);
        note_destination(m, there, words, (u64)to, key);
        return true;
    }
    u32 keys = *replay ? note_keys(m, db, words, count) : 0;
    if (!*replay) return true;
    /* Redis 6.2 can replicate a script instead of its effects, and a script may write any key. */
    m->all_dirty |= str_is_word(words[0], "eval") || str_is_word(words[0], "evalsha");
    return keys || kind == WORDS_APART || !m->o.is_server || ask_for_keys(f, db, words, count);
}
