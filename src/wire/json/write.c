#include "wire/json/json.h"
#include "wire/json/unicode.h"

#include "base/hex.h"

void json_put(struct buf *out, str s)
{
    buf_append_u8(out, '"');
    for (size_t i = 0; i < s.len; i++) {
        u8 c = s.at[i];
        u32 len = c >= 0x80 ? str_utf8(str_from(s.at + i, s.len - i)) : 1;
        if (len > 1) { /* text stays text */
            buf_append(out, s.at + i, len);
            i += len - 1;
            continue;
        }
        if (c < 0x20 || c >= 0x7f) {
            buf_append_text(out, "\\u00");
            hex_append(out, &c, 1);
            continue;
        }
        if (c == '"' || c == '\\') buf_append_u8(out, '\\');
        buf_append_u8(out, c);
    }
    buf_append_u8(out, '"');
}

void json_put_name(struct buf *out, bool *first, const char *name)
{
    buf_printf(out, "%s\"%s\":", *first ? "" : ",", name);
    *first = false;
}

void json_begin_element(struct buf *out)
{
    buf_append_text(out, buf_bytes(out)[out->len - 1] == '[' ? "{" : ",{");
}

void json_put_text(struct buf *out, bool *first, const char *name, str value)
{
    json_put_name(out, first, name);
    json_put(out, value);
}

void json_put_number(struct buf *out, bool *first, const char *name, u64 value)
{
    json_put_name(out, first, name);
    buf_printf(out, "%llu", (unsigned long long)value);
}

void json_put_bool(struct buf *out, bool *first, const char *name, bool value)
{
    json_put_name(out, first, name);
    buf_append_text(out, value ? "true" : "false");
}

void json_put_unicode(struct buf *out, str text)
{
    buf_append_u8(out, '"');
    while (text.len) {
        u8 c = text.at[0];
        u32 bytes = str_utf8(text);
        if (!bytes)
            buf_append_text(out, "\\ufffd");
        else if (c == '"' || c == '\\')
            buf_printf(out, "\\%c", c);
        else if (c < ' ')
            buf_printf(out, "\\u%04x", c);
        else
            buf_append(out, text.at, bytes);
        bytes += !bytes;
        text = str_from(text.at + bytes, text.len - bytes);
    }
    buf_append_u8(out, '"');
}
