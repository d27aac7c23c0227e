#include "base/escape.h"

#include "base/hex.h"

static struct escaped escape_as(str prefix, u8 code, u8 taken)
{
    struct escaped e = {.bytes = (u8)(prefix.len + 2), .taken = taken};

    mem_copy(e.text, prefix.at, prefix.len);
    hex_write(&code, 1, e.text + prefix.len);
    return e;
}

struct escaped escape_first(str s)
{
    u8 first = s.at[0], len = (u8)str_utf8(s);
    struct escaped e = {.bytes = len, .taken = len};

    if (!len) return escape_as(STR("\\x"), first, 1);
    if (first < ' ' || first == 0x7f) return escape_as(STR("\\u00"), first, 1);
    if (first == 0xc2 && s.at[1] < 0xa0) return escape_as(STR("\\u00"), s.at[1], 2);
    mem_copy(e.text, s.at, len);
    return e;
}

static str behind(str s, size_t bytes) { return str_from(s.at + bytes, s.len - bytes); }

void escape_append(struct buf *out, str s)
{
    while (s.len) {
        struct escaped e = escape_first(s);
        buf_append(out, e.text, e.bytes);
        s = behind(s, e.taken);
    }
}

void escape_quote(struct buf *out, str s, size_t max)
{
    size_t start = out->len;

    buf_append_u8(out, '"');
    while (s.len && out->len - start < max) {
        struct escaped e = escape_first(s);
        if (s.at[0] == '"' || s.at[0] == '\\') buf_append_u8(out, '\\');
        buf_append(out, e.text, e.bytes);
        s = behind(s, e.taken);
    }
    buf_append_text(out, s.len ? "...\"" : "\"");
}

static bool is_plain_word(str s)
{
    if (!s.len) return false;
    while (s.len) {
        struct escaped e = escape_first(s);
        if (e.bytes != e.taken || strchr(" \"\\", s.at[0])) return false;
        s = behind(s, e.taken);
    }
    return true;
}

void escape_word(struct buf *out, str s)
{
    if (is_plain_word(s))
        buf_append_str(out, s);
    else
        escape_quote(out, s, SIZE_MAX);
}

static bool has_code(str s, str prefix, u8 *code)
{
    return str_begins(s, prefix) && s.len >= prefix.len + 2 &&
           hex_read(str_from(s.at + prefix.len, 2), code, 1);
}

void escape_unquote(struct buf *out, str s)
{
    while (s.len) {
        size_t taken = 1;
        u8 byte = s.at[0], code;
        if (has_code(s, STR("\\x"), &code)) {
            byte = code;
            taken = 4;
        } else if (has_code(s, STR("\\u00"), &code) && code < 0xa0) {
            if (code >= 0x80) buf_append_u8(out, 0xc2);
            byte = code;
            taken = 6;
        } else if (str_begins(s, STR("\\\"")) || str_begins(s, STR("\\\\"))) {
            byte = s.at[1];
            taken = 2;
        }
        buf_append_u8(out, byte);
        s = behind(s, taken);
    }
}
