/* From YAML to a spec, through libyaml's events. Each level of the format has a function, so the
 * input cannot deepen the stack. A value is text, whatever type YAML would give it. */
#include "base/base64.h"
#include "cli/spec/spec.h"

#include <ctype.h>
#include <stdio.h>
#include <yaml.h>

enum { FIELDS_MAX = 8192 }; /* of one object, counting each item of a list */

struct spec_reader {
    str text;
    yaml_parser_t parser;
    yaml_event_t event;
    struct buf scalar; /* the event's value, decoded */
    struct spec *spec;
    struct spec_problems *problems;
};

struct key {
    str name; /* in the spec's arena */
    u32 line;
};

static u32 line_of(const struct spec_reader *r) { return (u32)r->event.start_mark.line + 1; }

/* ---- Events ---- */

static u32 line_at_offset(str text, size_t offset)
{
    u32 line = 1;

    for (size_t i = 0; i < offset && i < text.len; i++) line += text.at[i] == '\n';
    return line;
}

static str text_of_line(str text, u32 line)
{
    size_t at = 0, end;

    for (; at < text.len && line > 1; at++) line -= text.at[at] == '\n';
    for (end = at; end < text.len && text.at[end] != '\n';) end++;
    return end > at ? str_from(text.at + at, end - at) : STR("");
}

static bool is_indented_by_tab(str line)
{
    while (str_begins(line, STR(" "))) line = str_from(line.at + 1, line.len - 1);
    return str_begins(line, STR("\t"));
}

/* Text that was copied from a web page looks right, and fails in many ways. */
static void name_no_break_space(str text, struct spec_problem *problem)
{
    str line = text_of_line(text, problem->line);
    size_t len = strlen(problem->text);

    if (memmem(line.at, line.len, "\xc2\xa0", 2))
        (void)snprintf(problem->text + len, sizeof problem->text - len,
                       "; the line has a no-break space, which YAML does not take for a space");
}

static bool fail_syntax(struct spec_reader *r)
{
    const yaml_parser_t *p = &r->parser;
    const char *problem = p->problem ? p->problem : "the file cannot be read";
    u32 line = (u32)p->problem_mark.line + 1;

    if (p->error == YAML_READER_ERROR)
        return spec_fail(r->problems, line_at_offset(r->text, p->problem_offset),
                         "%s; save the file as text in UTF-8", problem);
    if (is_indented_by_tab(text_of_line(r->text, line)))
        return spec_fail(r->problems, line, "this line is indented with a tab; YAML needs spaces");
    if (str_begins(text_of_line(r->text, line), STR("```")))
        return spec_fail(r->problems, line, "this line is a Markdown code fence; remove it");
    if (!p->context) return spec_fail(r->problems, line, "invalid YAML: %s", problem);
    return spec_fail(r->problems, line, "invalid YAML: %s, %s that begins in line %zu", problem,
                     p->context, p->context_mark.line + 1);
}

/* Rules and key patterns may begin with &, * or !, and YAML would silently drop such a word. */
static bool fail_markup(struct spec_reader *r)
{
    return spec_fail(r->problems, line_of(r),
                     "anchors, aliases and tags are not supported; put quotes around a value that "
                     "begins with &, * or !");
}

static bool decode_scalar(struct spec_reader *r)
{
    str value = str_from(r->event.data.scalar.value, r->event.data.scalar.length);
    const char *tag = (const char *)r->event.data.scalar.tag;

    buf_clear(&r->scalar);
    if (r->event.data.scalar.anchor || (tag && strcmp(tag, "tag:yaml.org,2002:binary") != 0))
        return fail_markup(r);
    if (!tag) {
        buf_append_str(&r->scalar, value);
        return true;
    }
    if (!base64_decode(value, BASE64_PADDED, &r->scalar))
        return spec_fail(r->problems, line_of(r), "!!binary needs Base64 on one line");
    return true;
}

static bool advance(struct spec_reader *r)
{
    const yaml_event_t *e = &r->event;

    yaml_event_delete(&r->event);
    if (!yaml_parser_parse(&r->parser, &r->event)) return fail_syntax(r);
    switch (e->type) {
    case YAML_SCALAR_EVENT: return decode_scalar(r);
    case YAML_ALIAS_EVENT: return fail_markup(r);
    case YAML_MAPPING_START_EVENT:
        return !(e->data.mapping_start.anchor || e->data.mapping_start.tag) || fail_markup(r);
    case YAML_SEQUENCE_START_EVENT:
        return !(e->data.sequence_start.anchor || e->data.sequence_start.tag) || fail_markup(r);
    default: return true;
    }
}

static bool is_null(const struct spec_reader *r)
{
    str value = buf_str(&r->scalar);

    return r->event.type == YAML_SCALAR_EVENT && r->event.data.scalar.plain_implicit &&
           (!value.len || str_equal(value, STR("~")) || str_is_word(value, "null"));
}

static bool is_mapping(const struct spec_reader *r)
{
    return r->event.type == YAML_MAPPING_START_EVENT;
}

/* Reads the next key of a mapping, and moves to its value. False: the end, or a problem. */
static bool next_key(struct spec_reader *r, bool ignores_case, struct key *out)
{
    if (r->problems->count || !advance(r) || r->event.type == YAML_MAPPING_END_EVENT) return false;
    str name = buf_str(&r->scalar);
    out->line = line_of(r);
    if (r->event.type != YAML_SCALAR_EVENT || !name.len || name.len > SPEC_NAME_BYTES_MAX)
        return spec_fail(r->problems, out->line, "expected a name of 1 to %d bytes",
                         SPEC_NAME_BYTES_MAX);
    if (r->event.data.scalar.plain_implicit && str_begins(name, STR("\xc2\xa0")))
        return spec_fail(r->problems, out->line, "the indentation is wrong");
    out->name = spec_keep(&r->spec->arena, name);
    u8 *copy = (u8 *)(uintptr_t)out->name.at;
    for (size_t i = 0; ignores_case && i < name.len; i++) copy[i] = (u8)tolower(copy[i]);
    return advance(r);
}

/* ---- Fields ---- */

static bool add_field(struct spec_reader *r, struct spec_object *o, struct key key, str value)
{
    if (o->field_count == FIELDS_MAX)
        return spec_fail(r->problems, key.line, "an object has at most %d values", FIELDS_MAX);
    spec_add_field(r->spec, o, key.name, value)->line = key.line;
    return true;
}

/* What joins the items of a list into one value. NULL: each item is a field. */
static const char *separator_of(str name)
{
    if (str_equal(name, STR("keys")) || str_equal(name, STR("definition")) ||
        str_equal(name, STR("password-file")) || str_equal(name, STR("bounds")) ||
        str_equal(name, STR("groups")))
        return NULL;
    return str_equal(name, STR("rules")) ? " " : ",";
}

static bool read_list(struct spec_reader *r, struct spec_object *o, struct key key)
{
    const char *separator = separator_of(key.name);
    struct buf joined = {0};

    while (!r->problems->count && advance(r) && r->event.type != YAML_SEQUENCE_END_EVENT) {
        if (r->event.type != YAML_SCALAR_EVENT || is_null(r)) {
            (void)spec_fail(r->problems, line_of(r), "each item of %.*s must be a plain value",
                            STR_ARG(key.name));
        } else if (separator) {
            buf_append_text(&joined, joined.len ? separator : "");
            buf_append_str(&joined, buf_str(&r->scalar));
        } else {
            (void)add_field(r, o, (struct key){key.name, line_of(r)}, buf_str(&r->scalar));
        }
    }
    bool ok = !r->problems->count && (!separator || add_field(r, o, key, buf_str(&joined)));
    buf_done(&joined);
    return ok;
}

static bool read_field(struct spec_reader *r, struct spec_object *o, struct key key)
{
    for (u32 i = 0; i < o->field_count; i++)
        if (str_equal(o->fields[i].name, key.name))
            return spec_fail(r->problems, key.line, "%.*s is given twice; see line %u",
                             STR_ARG(key.name), o->fields[i].line);
    if (r->event.type == YAML_SEQUENCE_START_EVENT) return read_list(r, o, key);
    if (is_mapping(r))
        return spec_fail(r->problems, key.line,
                         "%s has no section %.*s; check the spelling and the indentation",
                         spec_label(o->id).text, STR_ARG(key.name));
    if (is_null(r))
        return spec_fail(r->problems, key.line,
                         "%.*s has no value; remove the line for the default, or write \"\"",
                         STR_ARG(key.name));
    return add_field(r, o, key, buf_str(&r->scalar));
}

/* ---- Objects ---- */

static struct spec_object *add_object(struct spec_reader *r, struct spec_id id, u32 line)
{
    const struct spec_object *old = spec_is_keyspace(id.kind) ? spec_find_keyspace(r->spec, id.name)
                                                              : spec_find(r->spec, id);

    if (!old) return spec_add(r->spec, id, line);
    (void)spec_fail(r->problems, line, "%s is given twice; see line %u", spec_label(id).text,
                    old->line);
    return NULL;
}

static bool expect_mapping(struct spec_reader *r, const char *what, u32 line)
{
    return is_mapping(r) ||
           spec_fail(r->problems, line,
                     "%s takes indented lines of the form `name: value`, with a space after the "
                     "colon",
                     what);
}

static bool read_object(struct spec_reader *r, struct spec_id id, u32 line)
{
    const char *shorthand = spec_kinds[id.kind].shorthand;
    struct spec_object *o = add_object(r, id, line);

    if (!o || is_null(r)) return o;
    if (shorthand && !is_mapping(r)) return read_field(r, o, (struct key){str_of(shorthand), line});
    if (!expect_mapping(r, spec_label(id).text, line)) return false;
    for (struct key key = {0}; next_key(r, true, &key);) (void)read_field(r, o, key);
    return !r->problems->count;
}

static bool read_section(struct spec_reader *r, enum spec_kind kind, str keyspace, u32 line)
{
    if (spec_kinds[kind].is_single)
        return read_object(r, (struct spec_id){kind, keyspace, STR("")}, line);
    if (is_null(r)) return true;
    if (!expect_mapping(r, spec_kinds[kind].section, line)) return false;
    for (struct key key = {0}; next_key(r, false, &key);)
        (void)read_object(r, (struct spec_id){kind, keyspace, key.name}, key.line);
    return !r->problems->count;
}

static enum spec_kind section_named(str name)
{
    enum spec_kind kind = SPEC_SETTINGS;

    while (kind < SPEC_KINDS && !str_equal(name, str_of(spec_kinds[kind].section))) kind++;
    return kind;
}

static bool is_first_use(struct spec_reader *r, u32 *seen, enum spec_kind kind, struct key key)
{
    if (*seen & BIT(kind))
        return spec_fail(r->problems, key.line, "%.*s is given twice", STR_ARG(key.name));
    *seen |= BIT(kind);
    return true;
}

static bool read_keyspace(struct spec_reader *r, struct spec_id id, u32 line)
{
    struct spec_object *o = add_object(r, id, line);
    u32 seen = 0;

    if (!o || is_null(r)) return o;
    if (!expect_mapping(r, spec_label(id).text, line)) return false;
    for (struct key key = {0}; next_key(r, true, &key);) {
        enum spec_kind kind = section_named(key.name);
        if (kind == SPEC_KINDS || !spec_is_nested(kind))
            (void)read_field(r, o, key);
        else if (is_first_use(r, &seen, kind, key))
            (void)read_section(r, kind, id.name, key.line);
    }
    return !r->problems->count;
}

static bool read_keyspaces(struct spec_reader *r, enum spec_kind kind, u32 line)
{
    if (is_null(r)) return true;
    if (!expect_mapping(r, spec_kinds[kind].section, line)) return false;
    for (struct key key = {0}; next_key(r, false, &key);)
        (void)read_keyspace(r, (struct spec_id){kind, .name = key.name}, key.line);
    return !r->problems->count;
}

/* ---- The document ---- */

static bool read_version(struct spec_reader *r, u32 line)
{
    i64 version;

    return (r->event.type == YAML_SCALAR_EVENT && str_to_i64(buf_str(&r->scalar), &version) &&
            version == SPEC_VERSION) ||
           spec_fail(r->problems, line, "this program reads only `version: %d`", SPEC_VERSION);
}

static bool read_top(struct spec_reader *r)
{
    bool has_keys = is_mapping(r), has_version = false;

    if (!has_keys && r->event.type != YAML_STREAM_END_EVENT && !is_null(r))
        return spec_fail(r->problems, line_of(r), "expected lines such as `version: 1`");
    for (struct key key = {0}; has_keys && next_key(r, true, &key);) {
        enum spec_kind kind = section_named(key.name);
        if (str_equal(key.name, STR("version")))
            has_version = read_version(r, key.line);
        else if (spec_is_nested(kind))
            return spec_fail(r->problems, key.line,
                             "there is no section %.*s; there are version, settings, kafka, nodes, "
                             "keyspaces, buckets, topics, roles and users",
                             STR_ARG(key.name));
        else if (is_first_use(r, &r->spec->sections, kind, key))
            (void)(spec_is_keyspace(kind) ? read_keyspaces(r, kind, key.line)
                                          : read_section(r, kind, STR(""), key.line));
    }
    if (r->problems->count) return false;
    return has_version ||
           spec_fail(r->problems, 1, "a spec file needs the line `version: %d`", SPEC_VERSION);
}

static bool read_stream(struct spec_reader *r)
{
    while (r->event.type == YAML_NO_EVENT || r->event.type == YAML_STREAM_START_EVENT ||
           r->event.type == YAML_DOCUMENT_START_EVENT)
        if (!advance(r)) return false;
    if (!read_top(r)) return false;
    while (advance(r) && r->event.type != YAML_STREAM_END_EVENT) {
        bool is_marker = r->event.type == YAML_DOCUMENT_START_EVENT ||
                         r->event.type == YAML_DOCUMENT_END_EVENT;
        if (!is_marker && !is_null(r))
            return spec_fail(r->problems, line_of(r),
                             "a spec is one YAML document; remove the `---` before this line");
    }
    return !r->problems->count;
}

bool spec_read(str text, struct spec *out, struct spec_problems *problems)
{
    struct spec_reader r = {.text = text, .spec = out, .problems = problems};

    *out = (struct spec){0};
    if (!yaml_parser_initialize(&r.parser)) panic("spec: no memory for the YAML parser");
    yaml_parser_set_input_string(&r.parser, text.len ? text.at : (const u8 *)"", text.len);
    bool ok = read_stream(&r);
    if (!ok) name_no_break_space(text, &problems->all[0]);
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    buf_done(&r.scalar);
    return ok;
}
