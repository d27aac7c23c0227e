/* See percent.h. */
#include "base/percent.h"

#include "base/hex.h"

void percent_append_escape(struct buf *out, u8 byte)
{
    static const char digits[] = "0123456789ABCDEF";

    buf_append(out, (char[]){'%', digits[byte >> 4], digits[byte & 15]}, 3);
}

void percent_append(struct buf *out, str text, const char *kept)
{
    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i], letter = c | 0x20;
        if ((letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') || (c && strchr(kept, c)))
            buf_append_u8(out, c);
        else
            percent_append_escape(out, c);
    }
}

bool percent_read_escape(str text, size_t at, u8 *out)
{
    return at + 2 < text.len && text.at[at] == '%' &&
           hex_read(str_from(text.at + at + 1, 2), out, 1);
}

bool percent_read(str text, enum percent_form form, u8 *room, str *out)
{
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        if (percent_read_escape(text, i, &c))
            i += 2;
        else if (c == '%' && form != PERCENT_LENIENT)
            return false;
        else if (c == '+' && form == PERCENT_FORM)
            c = ' ';
        room[len++] = c;
    }
    *out = str_from(room, len);
    return true;
}

bool percent_decode(str text, enum percent_form form, struct buf *out)
{
    str decoded;

    if (!percent_read(text, form, buf_reserve(out, text.len), &decoded)) return false;
    buf_extend(out, decoded.len);
    return true;
}
