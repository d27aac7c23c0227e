/* The objects that Redis commands describe: libraries and definitions. */
#include "cli/spec/fetch.h"

#include "cli/import/index_definition.h"
#include "model/kv/redis/libraries.h"
#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <ctype.h>

/* ---- Replies ---- */

static bool next_text(str *rest, str *out)
{
    str whole;

    return rest->len && resp_take_bulk(rest, &whole, out);
}

static str reply_of(const struct spec_client *c) { return call_reply(c->call); }

/* ---- Libraries and indexes ---- */

static enum spec_outcome fetch_functions(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace,
                                             WORDS(STR("FUNCTION"), STR("LIST"), STR("WITHCODE")));

    if (outcome) return outcome;
    for (str rest = index_info_elements(reply_of(c)), library; index_info_next(&rest, &library);) {
        str name = index_info_text(library, "library_name");
        struct spec_object *o = spec_fetched(out, SPEC_FUNCTION, keyspace, name);
        (void)spec_add_field(out, o, STR("code"), index_info_text(library, "library_code"));
        /* `quorate saga define` loads this library. */
        o->facts.is_implicit = str_equal(name, STR(SAGA_LIBRARY_NAME));
    }
    return SPEC_OK;
}

static bool is_one_word(str word)
{
    for (size_t i = 0; i < word.len; i++)
        if (isspace(word.at[i])) return false;
    return word.len;
}

static void take_definition(struct spec *out, struct spec_object *o, str words)
{
    struct buf line = {0};
    bool fits_line = true;
    str word;

    for (str rest = words; next_text(&rest, &word);) {
        fits_line &= is_one_word(word);
        if (line.len) buf_append_u8(&line, ' ');
        buf_append_str(&line, word);
    }
    if (fits_line) (void)spec_add_field(out, o, STR("definition"), buf_str(&line));
    while (!fits_line && next_text(&words, &word))
        (void)spec_add_field(out, o, STR("definition"), word);
    buf_done(&line);
}

static enum spec_outcome fetch_indexes(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace, WORDS(STR("FT._LIST")));

    if (outcome) return outcome;
    str names = spec_keep(&out->arena, index_info_elements(reply_of(c)));
    for (str name; next_text(&names, &name);) {
        if ((outcome = spec_command(c, keyspace, WORDS(STR("FT.INFO"), name)))) break;
        struct spec_object *o = spec_fetched(out, SPEC_INDEX, keyspace, name);
        take_definition(out, o, index_info_elements(index_info_member(reply_of(c), "definition")));
        if (str_equal(index_info_text(reply_of(c), "indexing"), STR("1")))
            o->facts.pending = STR("building");
        if ((outcome = spec_command(c, keyspace, WORDS(STR("FT.ALIASLIST"), name)))) break;
        for (str rest = index_info_elements(reply_of(c)), alias; next_text(&rest, &alias);)
            (void)spec_add_field(out, spec_fetched(out, SPEC_ALIAS, keyspace, alias), STR("index"),
                                 name);
    }
    return outcome;
}

/* ---- Objects with options ---- */

static void take_option(struct spec *out, struct spec_object *o, str option)
{
    const u8 *equals = memchr(option.at, '=', option.len);
    size_t len = equals ? (size_t)(equals - option.at) : option.len;
    u8 name[SPEC_NAME_BYTES_MAX];

    if (!equals || len > sizeof name) return;
    for (size_t i = 0; i < len; i++) name[i] = (u8)tolower(option.at[i]);
    struct spec_field added = *spec_add_field(out, o, str_from(name, len),
                                              str_from(equals + 1, option.len - len - 1));
    u32 last = o->field_count - 1, at = last; /* the items of a list are adjacent */
    while (at && !str_equal(o->fields[at - 1].name, added.name)) at--;
    if (!at) return;
    memmove(&o->fields[at + 1], &o->fields[at], (last - at) * sizeof *o->fields);
    o->fields[at] = added;
}

static void take_status(struct spec *out, struct spec_object *o, str status)
{
    static const char *const settled[] = {"running", "paused", "active", "following", "restored"};
    str state = index_info_text(status, "state"), option;

    for (str rest = index_info_elements(index_info_member(status, "options"));
         next_text(&rest, &option);)
        take_option(out, o, option);
    o->facts.is_incomplete = str_equal(state, STR("incomplete")) ||
                             str_equal(state, STR("dropping"));
    for (u32 i = 0; i < ARRAY_LEN(settled); i++)
        if (str_equal(state, str_of(settled[i]))) return;
    o->facts.pending = spec_keep(&out->arena, state);
}

static enum spec_outcome fetch_consumers(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace, WORDS(STR("Q.CONSUMER"), STR("LIST")));

    if (outcome) return outcome;
    for (str rest = index_info_elements(reply_of(c)), status; index_info_next(&rest, &status);)
        for (enum spec_kind kind = SPEC_TRIGGER; spec_is_consumer(kind); kind++)
            if (str_is_word(index_info_text(status, "type"), spec_kinds[kind].noun))
                take_status(out, spec_fetched(out, kind, keyspace, index_info_text(status, "name")),
                            status);
    return SPEC_OK;
}

static enum spec_outcome fetch_origin(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace, WORDS(STR("Q.ORIGIN"), STR("SHOW")));

    if (!outcome) take_status(out, spec_fetched(out, SPEC_ORIGIN, keyspace, STR("")), reply_of(c));
    bool has_none = cli_redis_error_is(&c->call->redis, RESP_TEXT_NO_ORIGIN) ||
                    cli_redis_error_is(&c->call->redis, RESP_TEXT_FOLLOWS_LINK);
    return has_none ? SPEC_OK : outcome;
}

/* A link with mode=edge is the hub's end of a link that another cluster has created. */
static enum spec_outcome fetch_links(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace, WORDS(STR("Q.LINK"), STR("STATUS")));

    if (outcome) return outcome;
    for (str rest = index_info_elements(reply_of(c)), status; index_info_next(&rest, &status);) {
        if (str_equal(index_info_text(status, "mode"), STR("fence"))) continue; /* only a report */
        struct spec_object *o = spec_fetched(out, SPEC_LINK, index_info_text(status, "into"),
                                             index_info_text(status, "name"));
        take_status(out, o, status);
        o->facts.is_implicit = str_equal(index_info_text(status, "mode"), STR("edge"));
    }
    return SPEC_OK;
}

/* The budget is not printed. Otherwise a printed spec, applied before a restore, would give the
 * restored rows their whole budget again. */
static void take_dataset(struct spec *out, struct spec_object *o, str status)
{
    str option;

    for (str rest = index_info_elements(index_info_member(status, "options"));
         next_text(&rest, &option);)
        if (!str_begins(option, STR("unit-source="))) take_option(out, o, option);
    if (!str_equal(index_info_text(status, "state"), STR("locked"))) {
        o->facts.epsilon = spec_keep(&out->arena, index_info_text(status, "epsilon"));
        o->facts.per_user = spec_keep(&out->arena, index_info_text(status, "per-user"));
    }
    for (enum spec_kind kind = SPEC_INDEX; kind <= SPEC_ALIAS; kind++) {
        struct spec_object *index = spec_find(
            out, (struct spec_id){kind, o->id.keyspace, spec_value(o, "index")});
        if (index) index->facts.dataset = o->id.name;
    }
}

static enum spec_outcome fetch_datasets(struct spec_client *c, str keyspace, struct spec *out)
{
    enum spec_outcome outcome = spec_command(c, keyspace, WORDS(STR("Q.DATASET"), STR("LIST")));

    if (outcome) return outcome;
    for (str rest = index_info_elements(reply_of(c)), status; index_info_next(&rest, &status);)
        take_dataset(out,
                     spec_fetched(out, SPEC_DATASET, keyspace, index_info_text(status, "name")),
                     status);
    return SPEC_OK;
}

enum spec_outcome spec_fetch_nested(struct spec_client *c, enum spec_kind kind, str keyspace,
                                    struct spec *out)
{
    switch (kind) {
    case SPEC_FUNCTION: return fetch_functions(c, keyspace, out);
    case SPEC_INDEX:
    case SPEC_ALIAS: return fetch_indexes(c, keyspace, out);
    case SPEC_ORIGIN: return fetch_origin(c, keyspace, out);
    case SPEC_LINK: return fetch_links(c, keyspace, out);
    case SPEC_DATASET: return fetch_datasets(c, keyspace, out);
    default: return fetch_consumers(c, keyspace, out);
    }
}
