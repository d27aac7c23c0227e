#include "wire/http/form.h"

#include "base/hex.h"

/* False: an escape is broken. */
static bool decode(str s, char **to, str *out)
{
    char *from = *to, *at = from;

    for (size_t i = 0; i < s.len; i++) {
        u8 c = s.at[i];
        if (c == '%') {
            i32 high = i + 2 < s.len ? hex_digit(s.at[i + 1]) : -1;
            i32 low = high >= 0 ? hex_digit(s.at[i + 2]) : -1;
            if (low < 0) return false;
            c = (u8)(high << 4 | low);
            i += 2;
        } else if (c == '+') {
            c = ' ';
        }
        *at++ = (char)c;
    }
    *to = at;
    *out = str_from(from, (size_t)(at - from));
    return true;
}

/* Returns the text before the separator, and leaves the text after it. */
static str take_until(str *text, u8 separator)
{
    str taken = str_from(text->at, 0);

    while (taken.len < text->len && text->at[taken.len] != separator) taken.len++;
    size_t skipped = size_min(taken.len + 1, text->len);
    *text = str_from(text->at + skipped, text->len - skipped);
    return taken;
}

enum http_form_step http_form_next(str *encoded, char **room, struct http_field *out)
{
    while (encoded->len) {
        str pair = take_until(encoded, '&');
        if (!pair.len) continue;
        str name = take_until(&pair, '=');
        bool is_sound = decode(name, room, &out->name) && decode(pair, room, &out->value);
        return is_sound ? HTTP_FORM_PAIR : HTTP_FORM_BROKEN;
    }
    return HTTP_FORM_END;
}
