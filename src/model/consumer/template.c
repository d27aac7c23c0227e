/* See template.h. */
#include "model/consumer/template.h"

#include "model/document/document.h"

static str skip(str text, size_t bytes) { return str_from(text.at + bytes, text.len - bytes); }

/* ---- Fields ---- */

str field_name_of(str name) { return str_begins(name, STR(".")) ? skip(name, 1) : name; }

static bool find_member(str *value, str name)
{
    struct buf canonical = {0};
    struct doc_item item;
    bool found = false;

    if (doc_type_of(*value) != DOC_OBJECT) return false;
    doc_escape(name, &canonical);
    for (struct doc_items items = doc_items_of(*value); !found && doc_next_item(&items, &item);)
        found = str_equal(item.name, buf_str(&canonical));
    if (found) *value = item.value;
    buf_done(&canonical);
    return found;
}

static bool put_member(str value, str path, struct buf *out)
{
    for (const u8 *dot = path.at; dot;) {
        dot = memchr(path.at, '.', path.len);
        size_t len = dot ? (size_t)(dot - path.at) : path.len;
        if (!find_member(&value, str_from(path.at, len))) return false;
        if (dot) path = skip(path, len + 1);
    }
    enum doc_type type = doc_type_of(value);
    if (type == DOC_NULL || doc_is_container(value)) return false;
    if (type == DOC_STRING)
        doc_unescape(doc_inside(value), out);
    else
        buf_append_str(out, value);
    return true;
}

static bool put_member_of_text(str text, str path, bool keeps_digits, struct buf *out)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf document = {0};
    u32 depth;
    bool found = !(keeps_digits ? doc_parse_exact : doc_parse)(text, &meter, &document, &depth,
                                                               &problem) &&
                 put_member(buf_str(&document), path, out);

    buf_done(&document);
    return found;
}

static bool put_text(str text, struct buf *out)
{
    if (text.at) buf_append_str(out, text);
    return text.at;
}

static bool put_field(const struct row *row, str name, bool keeps_digits, struct buf *out)
{
    bool is_member = row->type == HEAD_TYPE_SET || row->type == HEAD_TYPE_ZSET;
    str field, value;

    if (is_member && str_equal(name, STR("member"))) return put_text(row->value, out);
    if (is_member && str_equal(name, STR("score"))) return put_text(row->score, out);
    if (row->entry.at && str_equal(name, STR("entry"))) return put_text(row->entry, out);
    name = field_name_of(name);
    if (row->type == HEAD_TYPE_JSON) return put_member(row->value, name, out);
    if (row->type == HEAD_TYPE_STRING)
        return put_member_of_text(row->value, name, keeps_digits, out) ||
               (str_equal(name, STR("value")) && put_text(row->value, out));
    for (str pairs = row->pairs; take_bulk_pair(&pairs, &field, &value);)
        if (str_equal(field, name)) return put_text(value, out);
    return false;
}

bool scope_put_field(const struct scope *scope, str name, struct buf *out)
{
    static const str joined = {(const u8 *)"joined.", 7};
    str key = scope->record->key;

    if (str_equal(name, STR("key"))) return put_text(key, out);
    if (str_equal(name, STR("suffix")))
        return key.at && put_text(skip(key, size_min(key.len, scope->prefix_len)), out);
    if (scope->joined && str_begins(name, joined))
        return put_field(scope->joined, skip(name, joined.len), scope->keeps_digits, out);
    return put_field(scope->row, name, scope->keeps_digits, out);
}

/* ---- Templates ---- */

bool template_is_name_byte(u8 byte)
{
    return (unsigned)((byte | 0x20) - 'a') < 26 || (unsigned)(byte - '0') < 10 || byte == '_';
}

enum part { PART_END, PART_TEXT, PART_FIELD, PART_BAD };

static enum part take_part(str *template, str *out)
{
    str t = *template;
    size_t len = 0;

    if (!t.len) return PART_END;
    if (t.at[0] != '$' || str_begins(t, STR("$$"))) {
        t = skip(t, t.at[0] == '$');
        for (len = 1; len < t.len && t.at[len] != '$';) len++;
        *out = str_from(t.at, len);
        *template = skip(t, len);
        return PART_TEXT;
    }
    bool has_braces = str_begins(t, STR("${"));
    t = skip(t, 1u + has_braces);
    while (len < t.len && (has_braces ? t.at[len] != '}' : template_is_name_byte(t.at[len]))) len++;
    if (!len || (has_braces && len == t.len)) return PART_BAD;
    *out = str_from(t.at, len);
    *template = skip(t, len + has_braces);
    return PART_FIELD;
}

bool template_is_valid(str template)
{
    enum part part = template.len ? PART_TEXT : PART_BAD;

    for (str text; part != PART_END && part != PART_BAD;) part = take_part(&template, &text);
    return part == PART_END;
}

bool template_expand(str template, const struct scope *scope, struct buf *out)
{
    enum part part;

    for (str text; (part = take_part(&template, &text));) {
        if (part == PART_TEXT)
            buf_append_str(out, text);
        else if (part == PART_BAD || !scope_put_field(scope, text, out))
            return false;
    }
    return true;
}

static bool is_source_key(str name)
{
    return str_equal(name, STR("key")) || str_equal(name, STR("suffix"));
}

void template_each_field(str template, void (*fn)(void *context, str field), void *context)
{
    enum part part;

    for (str text; (part = take_part(&template, &text)) && part != PART_BAD;)
        if (part == PART_FIELD && !is_source_key(text)) fn(context, field_name_of(text));
}

bool template_names_source_key(str template)
{
    enum part part;

    for (str text; (part = take_part(&template, &text)) && part != PART_BAD;)
        if (part == PART_FIELD && is_source_key(text)) return true;
    return false;
}

bool template_may_begin_with(str template, str prefix)
{
    for (str text; prefix.len;) {
        enum part part = take_part(&template, &text);
        if (part != PART_TEXT) return part == PART_FIELD;
        size_t len = size_min(text.len, prefix.len);
        if (!mem_equal(text.at, prefix.at, len)) return false;
        prefix = skip(prefix, len);
    }
    return true;
}
