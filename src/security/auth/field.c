/* See field.h. */
#include "security/auth/field.h"

#include "base/hex.h"
#include "base/percent.h"

bool auth_field_read(str *text, struct buf *out)
{
    while (text->len && text->at[0] != ':' && text->at[0] != '*') {
        u8 byte = text->at[0];
        size_t taken = byte == '%' ? 3 : 1;

        if (byte == '%' && !percent_read_escape(*text, 0, &byte)) return false;
        buf_append_u8(out, byte);
        *text = str_from(text->at + taken, text->len - taken);
    }
    return true;
}

bool auth_field_skip(str *text, u8 separator)
{
    if (!text->len || text->at[0] != separator) return false;
    *text = str_from(text->at + 1, text->len - 1);
    return true;
}

void auth_field_print(str field, struct buf *out)
{
    for (size_t i = 0; i < field.len; i++) {
        u8 byte = field.at[i];

        if (byte > ' ' && byte < 127 && !strchr("%:*()\"'\\", byte)) {
            buf_append_u8(out, byte);
        } else {
            buf_append_u8(out, '%');
            hex_append(out, &byte, 1);
        }
    }
}

str auth_field_take(str *text)
{
    const u8 *colon = text->len ? memchr(text->at, ':', text->len) : NULL;
    str field = str_from(text->at, colon ? (size_t)(colon - text->at) : text->len);

    *text = colon ? str_from(colon, text->len - field.len) : (str){0};
    return field;
}
