/* See libraries.h. */
#include "model/kv/redis/libraries.h"

#include "base/assert.h"
#include "model/kv/redis/scripts.h"

enum { LIBRARY_FMT = 1 };

/* ---- rows ---- */

static void read_row(str key, str value, struct library *out)
{
    struct reader r = reader_of(value);

    out->name = str_from(key.at + 1, key.len - 1);
    reader_u8(&r);
    const u8 *sha = reader_take(&r, SCRIPT_SHA_TEXT);
    assert(sha); /* library_check has looked at it */
    memcpy(out->sha.text, sha, SCRIPT_SHA_TEXT);
    out->count = reader_u16(&r);
    out->functions = r;
    struct library rest = *out;
    struct script_function f;
    while (library_next_function(&rest, &f))
        ;
    out->text = reader_str(&rest.functions, reader_left(&rest.functions));
}

str library_row_text(str key, str value)
{
    struct library l;

    read_row(key, value, &l);
    return l.text;
}

err library_check(str value)
{
    struct reader r = reader_of(value);

    if (reader_u8(&r) != LIBRARY_FMT && !r.bad) return ERR_UNSUPPORTED;
    reader_take(&r, SCRIPT_SHA_TEXT);
    for (u32 count = reader_u16(&r); count && !r.bad; count--) {
        reader_take(&r, 2);
        u16 name = reader_u16(&r), description = reader_u16(&r);
        reader_take(&r, (size_t)name + description);
    }
    return r.bad ? ERR_CORRUPT : OK;
}

bool library_next(const struct kept *k, u32 *at, struct library *out)
{
    str key, value;

    if (!kept_next(k, at, STR("f"), &key, &value) || key.at[0] != 'f') return false;
    read_row(key, value, out);
    return true;
}

bool library_next_function(struct library *l, struct script_function *out)
{
    struct reader *r = &l->functions;

    if (!l->count) return false;
    l->count--;
    out->flags = reader_u8(r);
    out->is_described = reader_u8(r);
    u16 name = reader_u16(r), description = reader_u16(r);
    out->name = reader_str(r, name);
    out->description = reader_str(r, description);
    return true;
}

bool library_find_function(const struct kept *k, str name, struct library *l,
                           struct script_function *f)
{
    for (u32 at = 0; library_next(k, &at, l);)
        for (struct library rest = *l; library_next_function(&rest, f);)
            if (str_equal_word(f->name, name)) return true;
    return false;
}

static str key_of(str name, struct buf *room)
{
    buf_clear(room);
    buf_append_u8(room, 'f');
    buf_append_str(room, name);
    return buf_str(room);
}

bool library_remove(struct kept *k, str name)
{
    struct buf room = {0};
    str key = key_of(name, &room), value;
    bool has = kept_find(k, key, &value);

    if (has) kept_remove(k, key);
    buf_done(&room);
    return has;
}

void library_remove_all(struct kept *k)
{
    str key, value;

    for (u32 at = 0; kept_next(k, &at, STR("f"), &key, &value) && key.at[0] == 'f';)
        kept_remove(k, key);
}

/* ---- the first line: #!lua name=... ---- */

static str first_line(str text)
{
    const u8 *end = text.len ? memchr(text.at, '\n', text.len) : NULL;
    return str_from(text.at, end ? (size_t)(end - text.at) : text.len);
}

str library_body(const struct library *l)
{
    size_t line = first_line(l->text).len;
    return str_from(l->text.at + line, l->text.len - line);
}

static bool refuse(struct resp_writer *w, const char *text)
{
    resp_error(w, text);
    return false;
}

/* A value may stand in quotes. false: they do not end. */
static bool read_value(str value, str *out)
{
    bool begins = value.len && (value.at[0] == '"' || value.at[0] == '\'');

    *out = value;
    if (!begins) return true;
    if (value.len < 2 || value.at[value.len - 1] != value.at[0]) return false;
    *out = str_from(value.at + 1, value.len - 2);
    return true;
}

/* `line` begins with "#!", and may go on with a blank: then no engine is named. */
static bool read_words(str line, str *engine, str *name, struct resp_writer *w)
{
    str word;

    script_next_word(&line, engine);
    *engine = str_from(engine->at + 2, engine->len - 2);
    while (script_next_word(&line, &word)) {
        if (word.len < 5 || !mem_equal(word.at, "name=", 5)) {
            resp_errorf(w, "ERR Invalid metadata value given: %.*s", STR_ARG(word));
            return false;
        }
        if (name->at)
            return refuse(w, "ERR Invalid metadata value, name argument was given multiple times");
        if (!read_value(str_from(word.at + 5, word.len - 5), name))
            return refuse(w, "ERR Invalid library metadata");
    }
    return name->at || refuse(w, "ERR Library name was not given");
}

static bool read_metadata(str text, str *name, struct resp_writer *w)
{
    str line = first_line(text), engine;

    if (line.len < 2 || !mem_equal(line.at, "#!", 2))
        return refuse(w, "ERR Missing library metadata");
    if (line.len == text.len) return refuse(w, "ERR Invalid library metadata");
    *name = (str){0};
    if (!read_words(line, &engine, name, w)) return false;
    if (!script_is_name(*name))
        return refuse(w, "ERR Library names can only contain letters, numbers, or underscores(_) "
                         "and must be at least one character long");
    if (str_equal_word(engine, STR("lua"))) return true;
    resp_errorf(w, "ERR Engine '%.*s' not found", STR_ARG(engine));
    return false;
}

str library_name_in(str text)
{
    struct buf ignored = {0};
    str name;
    bool is_valid = read_metadata(text, &name, &(struct resp_writer){&ignored, 2});

    buf_done(&ignored);
    return is_valid ? name : STR("");
}

/* ---- loading ---- */

struct found {
    struct buf functions; /* as the row has them */
    u32 count;
};

static void note_function(void *context, const struct script_function *f)
{
    struct found *found = context;
    str description = str_from(f->description.at, size_min(f->description.len, UINT16_MAX));

    found->count++;
    buf_append_u8(&found->functions, (u8)f->flags);
    buf_append_u8(&found->functions, f->is_described);
    buf_append_u16(&found->functions, (u16)f->name.len);
    buf_append_u16(&found->functions, (u16)description.len);
    buf_append_str(&found->functions, f->name);
    buf_append_str(&found->functions, description);
}

static bool names_are_free(const struct kept *k, str library, const struct found *found,
                           struct resp_writer *w)
{
    struct library mine = {.count = found->count,
                           .functions = reader_of(buf_str(&found->functions))};
    struct library other;
    struct script_function f, same;

    while (library_next_function(&mine, &f)) {
        if (!library_find_function(k, f.name, &other, &same) || str_equal(other.name, library))
            continue;
        resp_errorf(w, "ERR Function %.*s already exists", STR_ARG(f.name));
        return false;
    }
    return true;
}

static bool keep(struct kept *k, str name, str text, const struct script_sha *sha,
                 const struct found *found, struct resp_writer *w)
{
    struct buf room = {0}, value = {0};

    buf_append_u8(&value, LIBRARY_FMT);
    buf_append(&value, sha->text, SCRIPT_SHA_TEXT);
    buf_append_u16(&value, (u16)found->count);
    buf_append_str(&value, buf_str(&found->functions));
    buf_append_str(&value, text);
    bool fits = kv_scripts_make_room(k, value.len + name.len + 1);
    if (fits)
        kept_put(k, key_of(name, &room), buf_str(&value));
    else
        kv_scripts_reply_full(w);
    buf_done(&room);
    buf_done(&value);
    return fits;
}

bool library_load(struct script_engine *e, struct kept *k, str text, enum library_clash clash,
                  struct resp_writer *w, str *name)
{
    struct library old;
    struct found found = {0};
    struct script_sha sha;
    bool is_new = true;

    if (!kv_script_is_short(w, text) || !read_metadata(text, name, w)) return false;
    for (u32 at = 0; library_next(k, &at, &old);) is_new &= !str_equal(old.name, *name);
    if (!is_new && clash != LIBRARY_REPLACES) {
        const char *quote = clash == LIBRARY_IS_RESTORED ? "" : "'"; /* as Redis has it */
        resp_errorf(w, "ERR Library %s%.*s%s already exists", quote, STR_ARG(*name), quote);
        return false;
    }
    size_t line = first_line(text).len;
    script_sha_of(text, &sha);
    bool good = script_load_library(e, str_from(text.at + line, text.len - line), &sha,
                                    note_function, &found, w) &&
                names_are_free(k, *name, &found, w) && keep(k, *name, text, &sha, &found, w);
    buf_done(&found.functions);
    return good;
}
