/* See index_definition.h. A member that this file does not know may change which documents match,
 * so it fails the definition. */
#include "cli/import/index_definition.h"

#include "model/search/schema.h"
#include "wire/resp/resp.h"

/* ---- Replies ---- */

str index_info_elements(str array)
{
    i64 count;
    str rest;

    return resp_take_number(array, '*', &count, &rest) ? rest : STR("");
}

bool index_info_next(str *rest, str *value)
{
    size_t len = rest->len ? resp_value_length(*rest) : 0;

    if (!len) return false;
    *value = str_from(rest->at, len);
    *rest = str_from(rest->at + len, rest->len - len);
    return true;
}

static str text_of(str value)
{
    str whole, text;

    if (!value.len) return STR("");
    if (value.at[0] == '+' || value.at[0] == ':') return str_from(value.at + 1, value.len - 3);
    return resp_take_bulk(&value, &whole, &text) ? text : STR("");
}

str index_info_member(str info, const char *name)
{
    str rest = index_info_elements(info), key, value;

    while (index_info_next(&rest, &key) && index_info_next(&rest, &value))
        if (str_equal(text_of(key), str_of(name))) return value;
    return STR("");
}

str index_info_text(str info, const char *name) { return text_of(index_info_member(info, name)); }

/* ---- Words ---- */

static void put_word(struct buf *out, str word) { words_encode(&word, 1, out); }

static void put_option(struct buf *out, const char *option, str value)
{
    put_word(out, str_of(option));
    put_word(out, value);
}

static void put_elements(struct buf *out, str array)
{
    for (str rest = index_info_elements(array), value; index_info_next(&rest, &value);)
        put_word(out, text_of(value));
}

static void put_list(struct buf *out, const char *option, str array)
{
    u8 digits[RESP_I64_TEXT];
    i64 count;
    str rest;

    if (!resp_take_number(array, '*', &count, &rest) || count < 0) return;
    put_option(out, option, str_from(digits, resp_format_i64(count, digits)));
    put_elements(out, array);
}

/* ---- Which keys are documents ---- */

static const struct {
    const char *member;
    const char *option;        /* NULL: the member has no effect on results */
    const char *default_value; /* some versions report it although the option was not given */
} rule_members[] = {
    {"key_type", "ON", ""},
    {"filter", "FILTER", ""},
    {"default_language", "LANGUAGE", "english"},
    {"language_field", "LANGUAGE_FIELD", "__language"},
    {"default_score", "SCORE", "1"},
    {"score_field", "SCORE_FIELD", "__score"},
    {"payload_field", "PAYLOAD_FIELD", "__payload"},
    {"indexes_all", NULL, ""},
};

static bool put_rule_member(str name, str value, struct buf *out, struct problem *error)
{
    if (str_equal(name, STR("prefixes"))) {
        put_list(out, "PREFIX", value);
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(rule_members); i++) {
        if (!str_equal(name, str_of(rule_members[i].member))) continue;
        if (rule_members[i].option &&
            !str_equal(text_of(value), str_of(rule_members[i].default_value)))
            put_option(out, rule_members[i].option, text_of(value));
        return true;
    }
    return problem_set(error, "ERR the option '%.*s' is not supported", SHOWN(name));
}

/* ---- Fields ---- */

static bool is_among(str word, const char *const *names, u32 count)
{
    for (u32 i = 0; i < count; i++)
        if (str_is_word(word, names[i])) return true;
    return false;
}

/* `rest` follows the type. WEIGHT and SEPARATOR have a value, and flags have none. */
static bool put_field_options(str name, str rest, struct buf *out, struct problem *error)
{
    for (str value; index_info_next(&rest, &value);) {
        str word = text_of(value);
        bool has_value = str_is_word(word, "weight") || str_is_word(word, "separator");
        if (has_value && index_info_next(&rest, &value)) {
            if (!text_of(value).len) continue; /* the tags of a JSON document have no separator */
            put_word(out, word);
            put_word(out, text_of(value));
        } else if (is_among(word, search_field_flag_names, FIELD_FLAGS)) {
            put_word(out, word);
        } else {
            return problem_set(error, "ERR the option '%.*s' of field '%.*s' is not supported",
                               SHOWN(word), SHOWN(name));
        }
    }
    return true;
}

static bool take_member(str *rest, const char *name, str *text)
{
    str key, value;

    if (!index_info_next(rest, &key) || !str_is_word(text_of(key), name) ||
        !index_info_next(rest, &value))
        return false;
    *text = text_of(value);
    return true;
}

static bool put_field(str attribute, struct buf *out, struct problem *error)
{
    str rest = index_info_elements(attribute), identifier, name, type;

    if (!take_member(&rest, "identifier", &identifier) || !take_member(&rest, "attribute", &name) ||
        !take_member(&rest, "type", &type))
        return problem_set(error, "ERR FT.INFO describes a field in an unknown format");
    if (!is_among(type, search_field_type_names, FIELD_TYPES))
        return problem_set(error, "ERR the type %.*s of field '%.*s' is not supported", SHOWN(type),
                           SHOWN(name));
    put_word(out, identifier);
    if (!str_equal(name, identifier)) put_option(out, "AS", name);
    put_word(out, type);
    return put_field_options(name, rest, out, error);
}

/* ---- Definitions ---- */

static bool is_valid(const struct buf *definition, struct problem *error)
{
    struct search_schema *schema = search_schema_new(buf_str(definition), error);
    bool has_parsed = schema != NULL;

    search_schema_unref(schema);
    return has_parsed;
}

bool index_definition_rebuild(str info, struct buf *out, struct problem *error)
{
    str rule = index_info_elements(index_info_member(info, "index_definition"));
    str attributes = index_info_elements(index_info_member(info, "attributes")), name, value;

    if (!rule.len || !attributes.len)
        return problem_set(error, "ERR FT.INFO describes the index in an unknown format");
    while (index_info_next(&rule, &name) && index_info_next(&rule, &value))
        if (!put_rule_member(text_of(name), value, out, error)) return false;
    put_elements(out, index_info_member(info, "index_options"));
    put_list(out, "STOPWORDS", index_info_member(info, "stopwords_list"));
    put_word(out, STR("SCHEMA"));
    while (index_info_next(&attributes, &value))
        if (!put_field(value, out, error)) return false;
    return is_valid(out, error);
}

bool index_definition_read(str info, struct buf *out, struct problem *error)
{
    str original = index_info_member(info, "definition");

    if (!original.len) return index_definition_rebuild(info, out, error);
    put_elements(out, original);
    return is_valid(out, error);
}
