/* See bytes.h. */
#include "wire/json/bytes.h"

#include "base/base64.h"
#include "base/hex.h"
#include "base/utf8.h"

static void put_code_points(struct buf *out, str bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        u8 c = bytes.at[i];
        if (c < ' ' || c > '~') {
            buf_append_text(out, "\\u00");
            hex_append(out, &c, 1);
            continue;
        }
        if (c == '"' || c == '\\') buf_append_u8(out, '\\');
        buf_append_u8(out, c);
    }
}

void json_bytes_put(struct json_bytes *w, str bytes)
{
    if (!w->is_base64 && utf8_is_valid(bytes)) {
        json_put(w->out, bytes);
        return;
    }
    w->has_binary = true;
    buf_append_u8(w->out, '"');
    if (w->is_base64)
        base64_append(w->out, bytes, BASE64_PADDED);
    else
        put_code_points(w->out, bytes);
    buf_append_u8(w->out, '"');
}

void json_put_nested_bytes(struct buf *out, bool *first, const char *name, const void *value,
                           void (*put)(struct json_bytes *w, const void *value))
{
    struct json_bytes w = {.out = out};

    json_put_name(out, first, name);
    put(&w, value);
    if (!w.has_binary) return;
    buf_printf(out, ",\"%s-base64\":", name);
    w.is_base64 = true;
    put(&w, value);
}

static void put_string(struct json_bytes *w, const void *bytes)
{
    json_bytes_put(w, *(const str *)bytes);
}

void json_put_bytes(struct buf *out, bool *first, const char *name, str bytes)
{
    json_put_nested_bytes(out, first, name, &bytes, put_string);
}
