/* Function libraries: loading them, and comparing those of the source with the keyspace's.
 * See import.h. */
#include "cli/import/import.h"

#include "wire/resp/resp.h"

#include <errno.h>

#define BEFORE_FILE "before-libraries"

struct library {
    str name, code;
};

/* A walk over a reply of FUNCTION LIST WITHCODE. An error reply has no libraries. */
static str library_walk(const struct buf *reply)
{
    str rest;
    i64 count;

    return resp_take_number(buf_str(reply), '*', &count, &rest) ? rest : STR("");
}

static bool next_library(str *walk, struct library *out)
{
    str name, value;
    i64 fields;

    if (!walk->len || !resp_take_number(*walk, '*', &fields, walk)) return false;
    *out = (struct library){STR(""), STR("")};
    for (; fields >= 2 && import_take_value(walk, &name) && import_take_value(walk, &value);
         fields -= 2) {
        if (str_equal(name, STR("library_name"))) out->name = value;
        if (str_equal(name, STR("library_code"))) out->code = value;
    }
    return true;
}

static bool list(struct import *m, struct loader *l, struct buf *reply)
{
    l->db = 0;
    if (!loader_ask_words(l, (str[]){STR("FUNCTION"), STR("LIST"), STR("WITHCODE")}, 3, reply))
        return import_fail(m, "%s", l->problem);
    if (l == &m->to) m->may_not_list_libraries = str_begins(buf_str(reply), STR("-NOPERM"));
    return true;
}

static bool has_code(const struct buf *reply, str code)
{
    struct library library;

    for (str walk = library_walk(reply); next_library(&walk, &library);)
        if (str_equal(library.code, code)) return true;
    return false;
}

/* The first line of a library is `#!engine name=NAME`. */
static str name_in(str code)
{
    const u8 *end = code.len ? memchr(code.at, '\n', code.len) : NULL;
    str line = str_from(code.at, end ? (size_t)(end - code.at) : code.len);

    for (str rest = line; rest.len;) {
        str word = str_next_word(&rest);
        if (str_begins(word, STR("name="))) return str_from(word.at + 5, word.len - 5);
    }
    return line;
}

bool import_note_libraries(struct import *m)
{
    struct buf reply = {0};
    struct library library;

    if (m->goes_on && keys_read(m->o.dir, BEFORE_FILE, &m->libraries_before)) return true;
    bool ok = list(m, &m->to, &reply);
    for (str walk = library_walk(&reply); ok && next_library(&walk, &library);)
        import_keys_add(&m->libraries_before, 0, library.name);
    buf_done(&reply);
    return ok && (keys_write(m->o.dir, BEFORE_FILE, &m->libraries_before) ||
                  import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno)));
}

/* One that the keyspace refuses is set aside under its name. */
static bool change(struct import *m, str name, const str *words, u32 count)
{
    struct buf reply = {0};

    m->to.db = 0;
    bool ok = loader_ask_words(&m->to, words, count, &reply) || import_fail(m, "%s", m->to.problem);
    if (ok && buf_bytes(&reply)[0] == '-') {
        snprintf(m->why, sizeof m->why, "%.*s", STR_ARG(resp_line(buf_str(&reply))));
        import_set_aside(m, IMPORT_DB_LIBRARY, name,
                         str_begins(buf_str(&reply), STR("-ERR")) ? KEY_UNSUPPORTED : KEY_REFUSED);
    }
    buf_done(&reply);
    return ok;
}

bool import_load_library(struct import *m, str code)
{
    return change(m, name_in(code), (str[]){STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), code}, 4);
}

bool import_check_library(struct import *m, str code)
{
    struct buf here = {0};
    bool ok = list(m, &m->to, &here);

    if (ok && !has_code(&here, code) &&
        !import_keys_find(&m->aside, IMPORT_DB_LIBRARY, name_in(code)))
        import_set_aside(m, IMPORT_DB_LIBRARY, name_in(code), KEY_DIFFERENT);
    buf_done(&here);
    return ok;
}

/* ---- of a server ---- */

/* Appends one master's libraries to `all`. A server without the command has none to list. */
static bool list_master(struct import_feed *f, struct buf *all, bool *has_functions)
{
    struct buf reply = {0};
    bool ok = list(f->import, &f->ask, &reply);

    if (ok && !str_begins(buf_str(&reply), STR("-ERR unknown command"))) {
        *has_functions = true;
        buf_append_str(all, library_walk(&reply));
        ok = buf_bytes(&reply)[0] != '-' ||
             import_fail(f->import, "the source's functions cannot be compared: %.*s",
                         STR_ARG(resp_line(buf_str(&reply))));
    }
    buf_done(&reply);
    return ok;
}

static void forget_verdicts(struct import *m)
{
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));)
        if (k->db == IMPORT_DB_LIBRARY) k->mark = KEY_BY_VALUE;
}

static bool remove_extra(struct import *m, str there, const struct buf *here)
{
    struct import_keys names = {0};
    struct library library;
    bool ok = true;

    while (next_library(&there, &library)) import_keys_add(&names, 0, library.name);
    for (str walk = library_walk(here); ok && next_library(&walk, &library);) {
        if (import_keys_find(&names, 0, library.name) ||
            import_keys_find(&m->libraries_before, 0, library.name))
            continue;
        if (m->o.verify)
            import_tell(m, "import: only in the target: function library %.*s",
                        STR_ARG(library.name));
        else
            ok = change(m, library.name, (str[]){STR("FUNCTION"), STR("DELETE"), library.name}, 3);
    }
    import_keys_done(&names);
    return ok;
}

bool import_flush_libraries(struct import *m)
{
    struct buf here = {0};
    bool ok = list(m, &m->to, &here) && remove_extra(m, STR(""), &here);

    buf_done(&here);
    return ok;
}

/* Loading comes twice: a function may have moved from one library to another. */
static bool load_missing(struct import *m, str there, struct buf *here)
{
    struct library library;
    bool ok = true, has_loaded = true;

    for (u32 round = 0; ok && has_loaded && round < 2; round++) {
        has_loaded = false;
        if (round) forget_verdicts(m);
        for (str walk = there; ok && next_library(&walk, &library);) {
            if (has_code(here, library.code)) continue;
            has_loaded = true;
            ok = import_load_library(m, library.code);
        }
        if (ok && has_loaded) ok = list(m, &m->to, here);
    }
    return ok;
}

bool import_compare_libraries(struct import *m)
{
    struct buf there = {0}, here = {0};
    struct library library;
    bool ok = true, has_functions = false;

    m->libraries_changed = false;
    for (u32 i = 0; ok && i < m->feed_count; i++)
        ok = list_master(&m->feeds[i], &there, &has_functions);
    if (ok && has_functions) {
        forget_verdicts(m);
        ok = list(m, &m->to, &here) && remove_extra(m, buf_str(&there), &here) &&
             (m->o.verify || load_missing(m, buf_str(&there), &here));
    }
    /* Two masters may have different code under one name. */
    for (str walk = buf_str(&there); ok && next_library(&walk, &library);) {
        const struct import_key *k = import_keys_find(&m->aside, IMPORT_DB_LIBRARY, library.name);
        if (!has_code(&here, library.code) && (!k || k->mark == KEY_BY_VALUE))
            import_set_aside(m, IMPORT_DB_LIBRARY, library.name, KEY_DIFFERENT);
    }
    buf_done(&there);
    buf_done(&here);
    return ok;
}
