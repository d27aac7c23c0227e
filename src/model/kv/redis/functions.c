/* FUNCTION and FCALL. Libraries belong to a keyspace, and each of its partitions has them all. */
#include "base/crc.h"
#include "base/meter.h"
#include "model/kv/redis/libraries.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rdb.h"
#include "model/kv/redis/scripts.h"
#include "security/auth/prefix.h"
#include "wire/resp/error_texts.h"

enum { RDB_FUNCTION = 245 }; /* before each library of a dump */

/* ---- FCALL ---- */

static void fcall(struct kv_call *c, bool read_only)
{
    struct library l;
    struct script_function f;
    u32 keys;

    if (!library_find_function(&c->machine->kept, c->argv[1], &l, &f)) {
        resp_error(&c->w, RESP_TEXT_NO_FUNCTION);
        return;
    }
    if (!kv_script_keys(c, "ERR Bad number of keys provided", &keys)) return;
    if (read_only && !(f.flags & SCRIPT_NO_WRITES)) {
        kv_script_refuse_writer(c);
        return;
    }
    kv_script_run(c, &(struct kv_script){.name = f.name,
                                         .sha = &l.sha,
                                         .body = library_body(&l),
                                         .function = f.name,
                                         .keys = keys,
                                         .read_only = f.flags & SCRIPT_NO_WRITES,
                                         .has_flags = true,
                                         .flags = f.flags});
}

void cmd_fcall(struct kv_call *c) { fcall(c, false); }
void cmd_fcall_ro(struct kv_call *c) { fcall(c, true); }

/* ---- changing libraries ---- */

void cmd_function_load(struct kv_call *c)
{
    enum library_clash clash = LIBRARY_MUST_BE_NEW;
    str name;

    for (u32 i = 2; i + 1 < c->argc; i++) {
        if (!str_is_word(c->argv[i], "replace")) {
            resp_errorf(&c->w, "ERR Unknown option given: %.*s", STR_ARG(c->argv[i]));
            return;
        }
        clash = LIBRARY_REPLACES;
    }
    if (library_load(kv_script_engine(c), &c->machine->kept, c->argv[c->argc - 1], clash, &c->w,
                     &name))
        resp_bulk(&c->w, name);
}

void cmd_function_delete(struct kv_call *c)
{
    if (library_remove(&c->machine->kept, c->argv[2]))
        kv_reply_ok(c);
    else
        resp_error(&c->w, "ERR Library not found");
}

static void refuse_count(struct kv_call *c)
{
    resp_errorf(&c->w,
                "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION "
                "HELP.",
                (int)size_min(c->argv[1].len, 128), (const char *)c->argv[1].at);
}

static str text_of(const struct kept *k, str name)
{
    struct library l;

    for (u32 at = 0; library_next(k, &at, &l);)
        if (str_equal(l.name, name)) return l.text;
    return STR("");
}

bool kv_has_library(const struct machine *m, str name)
{
    return text_of(&kv_machine_of(m)->kept, name).len > 0;
}

/* The nodes run the library of model/saga with rights on its keys. False: the error is written. */
static bool may_replace_sagas(struct kv_call *c, str text)
{
    const struct auth_key keys = {STR(SAGA_LIBRARY_KEYS), AUTH_READ | AUTH_WRITE | AUTH_PREFIX};

    if (!c->asker || str_equal(text, text_of(&c->machine->kept, STR(SAGA_LIBRARY_NAME))) ||
        auth_may_see(c->asker, (str){0}, &keys))
        return true;
    resp_error(&c->w, "NOPERM this user may not read and write all keys of the sagas");
    return false;
}

void cmd_function_flush(struct kv_call *c)
{
    if (c->argc > 3) {
        refuse_count(c);
    } else if (c->argc == 3 && !str_is_word(c->argv[2], "sync") &&
               !str_is_word(c->argv[2], "async")) {
        resp_error(&c->w, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    } else if (may_replace_sagas(c, STR(""))) {
        library_remove_all(&c->machine->kept);
        kv_reply_ok(c);
    }
}

/* ---- telling of them ---- */

static void reply_function(struct kv_call *c, const struct script_function *f)
{
    u32 flags = 0;

    resp_map(&c->w, 3);
    resp_bulk_text(&c->w, "name");
    resp_bulk(&c->w, f->name);
    resp_bulk_text(&c->w, "description");
    if (f->is_described)
        resp_bulk(&c->w, f->description);
    else
        resp_null(&c->w);
    resp_bulk_text(&c->w, "flags");
    for (u32 bit = 0; bit < SCRIPT_FLAGS; bit++) flags += (f->flags & BIT(bit)) != 0;
    resp_set(&c->w, flags);
    for (u32 bit = 0; bit < SCRIPT_FLAGS; bit++)
        if (f->flags & BIT(bit)) resp_simple(&c->w, script_flag_name(bit));
}

static void reply_library(struct kv_call *c, struct library *l, bool with_code)
{
    struct script_function f;

    resp_map(&c->w, with_code ? 4 : 3);
    resp_bulk_text(&c->w, "library_name");
    resp_bulk(&c->w, l->name);
    resp_bulk_text(&c->w, "engine");
    resp_bulk_text(&c->w, "LUA");
    resp_bulk_text(&c->w, "functions");
    resp_array(&c->w, l->count);
    while (library_next_function(l, &f)) reply_function(c, &f);
    if (!with_code) return;
    resp_bulk_text(&c->w, "library_code");
    resp_bulk(&c->w, l->text);
}

struct listing {
    str pattern; /* at NULL: all */
    bool with_code;
};

static bool read_listing(struct kv_call *c, struct listing *l)
{
    for (u32 i = 2; i < c->argc; i++) {
        if (!l->with_code && str_is_word(c->argv[i], "withcode")) {
            l->with_code = true;
        } else if (l->pattern.at || !str_is_word(c->argv[i], "libraryname")) {
            resp_errorf(&c->w, "ERR Unknown argument %.*s", STR_ARG(c->argv[i]));
            return false;
        } else if (++i == c->argc) {
            resp_error(&c->w, "ERR library name argument was not given");
            return false;
        } else {
            l->pattern = c->argv[i];
        }
    }
    return true;
}

void cmd_function_list(struct kv_call *c)
{
    const struct kept *k = &c->machine->kept;
    struct listing wanted = {0};
    struct library l;
    u32 count = 0;
    size_t before = c->w.out->len;

    if (!read_listing(c, &wanted)) return;
    for (u32 at = 0; library_next(k, &at, &l);)
        count += !wanted.pattern.at || meter_glob(view_meter(c->view), wanted.pattern, l.name);
    resp_array(&c->w, count);
    for (u32 at = 0; library_next(k, &at, &l);)
        if (!wanted.pattern.at || meter_glob(view_meter(c->view), wanted.pattern, l.name))
            reply_library(c, &l, wanted.with_code);
    (void)kv_reply_fits(c, before);
}

void kv_reply_engines(struct resp_writer *w, const struct kv_script_counts *n)
{
    resp_bulk_text(w, "engines");
    resp_map(w, 1);
    resp_bulk_text(w, "LUA");
    resp_map(w, 2);
    resp_bulk_text(w, "libraries_count");
    resp_integer(w, (i64)n->libraries);
    resp_bulk_text(w, "functions_count");
    resp_integer(w, (i64)n->functions);
}

void cmd_function_stats(struct kv_call *c)
{
    struct kv_script_counts n = kv_count_scripts(&c->machine->base);

    resp_map(&c->w, 2);
    resp_bulk_text(&c->w, "running_script");
    resp_null(&c->w);
    kv_reply_engines(&c->w, &n);
}

void cmd_function_kill(struct kv_call *c)
{
    resp_error(&c->w, "NOTBUSY No scripts in execution right now.");
}

/* ---- DUMP and RESTORE, in the form of Redis ---- */

void cmd_function_dump(struct kv_call *c)
{
    struct buf *out = &c->machine->scratch;
    struct library l;
    size_t before = c->w.out->len;

    buf_clear(out);
    for (u32 at = 0; library_next(&c->machine->kept, &at, &l);) {
        buf_append_u8(out, RDB_FUNCTION);
        rdb_put_string(out, l.text);
    }
    buf_append_u16(out, RDB_VERSION);
    buf_append_u64(out, crc64_jones(buf_bytes(out), out->len));
    resp_bulk(&c->w, buf_str(out));
    (void)kv_reply_fits(c, before);
}

static bool is_intact(str payload, bool old_rules)
{
    if (payload.len < RDB_FOOTER_BYTES) return false;
    const u8 *footer = payload.at + payload.len - RDB_FOOTER_BYTES;
    u16 version = get_u16(footer);
    return (old_rules ? version <= RDB_VERSION : rdb_version_is_known(version)) &&
           get_u64(footer + 2) == crc64_jones(payload.at, payload.len - 8);
}

bool library_dump_replaces(str payload, str text)
{
    if (!is_intact(payload, false) && !is_intact(payload, true)) return false;
    struct reader r = reader_of(str_from(payload.at, payload.len - RDB_FOOTER_BYTES));
    struct buf room = {0};
    bool replaces = false;

    while (!replaces && !r.bad && reader_u8(&r) == RDB_FUNCTION) {
        str dumped = rdb_read_string(&r, &room, MIB);
        replaces = !r.bad && str_equal(library_name_in(dumped), library_name_in(text)) &&
                   !str_equal(dumped, text);
    }
    buf_done(&room);
    return replaces;
}

/* Into `k`, library by library. */
static bool restore(struct kv_call *c, struct kept *k, str libraries, enum library_clash clash)
{
    struct reader r = reader_of(libraries);
    struct buf room = {0};
    bool good = true;
    str name;

    while (good && reader_left(&r)) {
        bool is_library = reader_u8(&r) == RDB_FUNCTION;
        str text = rdb_read_string(&r, &room, MIB);
        good = is_library && !r.bad;
        if (!good) resp_error(&c->w, "ERR given type is not a function");
        good = good && library_load(kv_script_engine(c), k, text, clash, &c->w, &name);
    }
    buf_done(&room);
    return good;
}

/* All or nothing: it is tried on a copy. */
void cmd_function_restore(struct kv_call *c)
{
    str payload = c->argv[2], policy = c->argc > 3 ? c->argv[3] : STR("append"), key, value;
    struct kept *k = &c->machine->kept, trial = {0};
    bool flushes = str_is_word(policy, "flush"), replaces = str_is_word(policy, "replace");

    if (c->argc > 4) {
        refuse_count(c);
        return;
    }
    if (!flushes && !replaces && !str_is_word(policy, "append")) {
        resp_error(&c->w, "ERR Wrong restore policy given, value should be either FLUSH, APPEND or "
                          "REPLACE.");
        return;
    }
    if (!is_intact(payload, c->view->old_rules)) {
        resp_error(&c->w, "ERR DUMP payload version or checksum are wrong");
        return;
    }
    for (u32 at = 0; !flushes && kept_next(k, &at, STR("f"), &key, &value) && key.at[0] == 'f';)
        kept_put(&trial, key, value);
    if (restore(c, &trial, str_from(payload.at, payload.len - RDB_FOOTER_BYTES),
                replaces ? LIBRARY_REPLACES : LIBRARY_IS_RESTORED) &&
        may_replace_sagas(c, text_of(&trial, STR(SAGA_LIBRARY_NAME)))) {
        library_remove_all(k);
        for (u32 at = 0; kept_next(&trial, &at, STR("f"), &key, &value);) kept_put(k, key, value);
        kv_reply_ok(c);
    }
    kept_done(&trial);
}

void cmd_function_help(struct kv_call *c)
{
    static const char *const lines[] = {
        "FUNCTION <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "DELETE <library>",
        "    Remove a library.",
        "DUMP",
        "    All libraries as bytes, for RESTORE.",
        "FLUSH [ASYNC|SYNC]",
        "    Remove all libraries.",
        "KILL",
        "    End the function that runs; nothing of it stays.",
        "LIST [LIBRARYNAME <pattern>] [WITHCODE]",
        "    The libraries and their functions.",
        "LOAD [REPLACE] <code>",
        "    Add a library, or put it in the place of one with the same name.",
        "RESTORE <bytes> [FLUSH|APPEND|REPLACE]",
        "    Add the libraries of a DUMP.",
        "STATS",
        "    How many libraries and functions there are.",
        "HELP",
        "    Print this help."};

    resp_array(&c->w, ARRAY_LEN(lines));
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) resp_simple(&c->w, lines[i]);
}
