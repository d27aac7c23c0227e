/* From a spec to YAML in block style. */
#include "base/base64.h"
#include "cli/spec/spec.h"

#include <ctype.h>

/* ---- Scalars ---- */

/* YAML forbids some characters, and takes others for line ends or a byte order mark. */
static bool is_text(str s)
{
    for (size_t at = 0; at < s.len;) {
        str rest = str_from(s.at + at, s.len - at);
        u8 byte = rest.at[0];
        u32 len = byte < 0x80 ? 1 : str_utf8(rest);
        bool is_control = byte < ' ' ? byte != '\n' && byte != '\r' && byte != '\t' : byte == 0x7f;
        if (!len || is_control || (byte == 0xc2 && rest.at[1] < 0xa0) ||
            str_begins(rest, STR("\xe2\x80\xa8")) || str_begins(rest, STR("\xe2\x80\xa9")) ||
            str_begins(rest, STR("\xef\xbb\xbf")) || str_begins(rest, STR("\xef\xbf\xbe")) ||
            str_begins(rest, STR("\xef\xbf\xbf")))
            return false;
        at += len;
    }
    return true;
}

static bool is_plain(str s)
{
    for (size_t i = 0; i < s.len; i++)
        if (!isalnum(s.at[i]) && !(i && s.at[i] && strchr("_.-+/:", s.at[i]))) return false;
    return s.len && s.at[s.len - 1] != ':' && !str_is_word(s, "null");
}

static void put_scalar(struct buf *out, str s)
{
    static const char special[] = "\"\\\n\r\t", escaped[] = "\"\\nrt";

    if (is_plain(s)) {
        buf_append_str(out, s);
    } else if (is_text(s)) {
        buf_append_u8(out, '"');
        for (size_t i = 0; i < s.len; i++) {
            const char *at = strchr(special, s.at[i]);
            if (at) buf_append_u8(out, '\\');
            buf_append_u8(out, at ? (u8)escaped[at - special] : s.at[i]);
        }
        buf_append_u8(out, '"');
    } else {
        buf_append_text(out, "!!binary \"");
        base64_append(out, s, BASE64_PADDED);
        buf_append_u8(out, '"');
    }
}

static void indent(struct buf *out, u32 depth) { buf_printf(out, "%*s", (int)(2 * depth), ""); }

static bool fits_literal_block(str s)
{
    return s.len > 1 && s.at[0] > ' ' && memchr(s.at, '\n', s.len) && !memchr(s.at, '\r', s.len) &&
           !mem_equal(s.at + s.len - 2, "\n\n", 2) && is_text(s);
}

static void put_literal_block(struct buf *out, str s, u32 depth)
{
    bool ends_line = s.at[s.len - 1] == '\n';

    buf_append_text(out, ends_line ? "|\n" : "|-\n");
    for (size_t i = 0; i < s.len - ends_line; i++) {
        if (s.at[i] != '\n' && (!i || s.at[i - 1] == '\n')) indent(out, depth);
        buf_append_u8(out, s.at[i]);
    }
}

/* ---- Objects ---- */

static void put_key(struct buf *out, str name, u32 depth)
{
    indent(out, depth);
    put_scalar(out, name);
    buf_append_u8(out, ':');
}

/* Ends the line of a key. Returns how many fields it has written: several are a list. */
static u32 put_value(struct buf *out, const struct spec_object *o, u32 first, u32 depth)
{
    const struct spec_field *f = &o->fields[first];
    u32 count = 1;

    while (first + count < o->field_count && str_equal(f[count].name, f->name)) count++;
    buf_append_text(out, count > 1 ? " [" : " ");
    for (u32 i = 0; i < count; i++) {
        if (i) buf_append_text(out, ", ");
        if (count == 1 && fits_literal_block(f->value))
            put_literal_block(out, f->value, depth + 1);
        else
            put_scalar(out, f[i].value);
    }
    buf_append_text(out, count > 1 ? "]\n" : "\n");
    return count;
}

static void put_fields(struct buf *out, const struct spec_object *o, u32 depth)
{
    for (u32 i = 0; i < o->field_count;) {
        if (o->fields[i].is_hidden) {
            i++;
            continue;
        }
        put_key(out, o->fields[i].name, depth);
        i += put_value(out, o, i, depth);
    }
}

/* Returns where the members begin, for close_mapping. */
static size_t open_mapping(struct buf *out, str name, u32 depth)
{
    put_key(out, name, depth);
    buf_append_u8(out, '\n');
    return out->len;
}

static void close_mapping(struct buf *out, size_t start)
{
    if (out->len > start) return;
    buf_truncate(out, start - 1);
    buf_append_text(out, " {}\n");
}

static bool has_only_shorthand(const struct spec_object *o)
{
    const char *name = spec_kinds[o->id.kind].shorthand;

    for (u32 i = 0; name && i < o->field_count; i++)
        if (!spec_field_is(&o->fields[i], name)) return false;
    return name && o->field_count && o->id.kind != SPEC_USER;
}

static void put_object(struct buf *out, const struct spec_object *o, str name, u32 depth)
{
    if (has_only_shorthand(o)) {
        put_key(out, name, depth);
        (void)put_value(out, o, 0, depth);
        return;
    }
    size_t start = open_mapping(out, name, depth);
    put_fields(out, o, depth + 1);
    close_mapping(out, start);
    if (!o->facts.password_count) return;
    indent(out, depth + 1);
    buf_append_text(out, "# has a password, which stays unless password-file is given\n");
}

static void put_section(struct buf *out, const struct spec *s, enum spec_kind kind, str keyspace,
                        u32 depth)
{
    const struct spec_object *single = spec_find(s, (struct spec_id){kind, keyspace, STR("")});
    str section = str_of(spec_kinds[kind].section);
    size_t line = out->len;

    if (single) put_object(out, single, section, depth);
    if (spec_kinds[kind].is_single) return;
    size_t start = open_mapping(out, section, depth);
    for (const struct spec_object *o = NULL; (o = spec_next_in(s, kind, keyspace, o));)
        if (!o->facts.is_implicit) put_object(out, o, o->id.name, depth + 1);
    if (out->len == start && spec_is_nested(kind))
        buf_truncate(out, line);
    else
        close_mapping(out, start);
}

static void put_keyspaces(struct buf *out, const struct spec *s, enum spec_kind kind)
{
    size_t section = open_mapping(out, str_of(spec_kinds[kind].section), 0);

    SPEC_EACH (k, s, kind) {
        size_t start = open_mapping(out, k->id.name, 1);
        put_fields(out, k, 2);
        for (enum spec_kind nested = SPEC_FUNCTION; nested < SPEC_KINDS; nested++)
            put_section(out, s, nested, k->id.name, 2);
        close_mapping(out, start);
        if (k->facts.unread)
            buf_append_text(out, "    # incomplete: some definitions could not be listed\n");
    }
    close_mapping(out, section);
}

void spec_write(const struct spec *s, struct buf *out)
{
    buf_printf(out, "version: %d\n", SPEC_VERSION);
    for (enum spec_kind kind = SPEC_SETTINGS; !spec_is_nested(kind); kind++) {
        if (!(s->sections & BIT(kind))) continue;
        if (spec_is_keyspace(kind))
            put_keyspaces(out, s, kind);
        else
            put_section(out, s, kind, STR(""), 0);
    }
}
