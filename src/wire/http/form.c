#include "wire/http/form.h"

#include "base/percent.h"

/* False: an escape is broken. */
static bool decode(str s, char **to, str *out)
{
    if (!percent_read(s, PERCENT_FORM, (u8 *)*to, out)) return false;
    *to += out->len;
    return true;
}

enum http_form_step http_form_next(str *encoded, char **room, struct http_field *out)
{
    while (encoded->len) {
        str pair = str_cut(encoded, '&');
        if (!pair.len) continue;
        str name = str_cut(&pair, '=');
        bool is_sound = decode(name, room, &out->name) && decode(pair, room, &out->value);
        return is_sound ? HTTP_FORM_PAIR : HTTP_FORM_BROKEN;
    }
    return HTTP_FORM_END;
}
