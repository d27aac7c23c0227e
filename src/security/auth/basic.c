#include "security/auth/basic.h"

#include "base/base64.h"

#include <sodium.h>

void auth_basic_print(str name, str password, struct buf *out)
{
    struct buf plain = {0};

    buf_append_str(&plain, name);
    buf_append_u8(&plain, ':');
    buf_append_str(&plain, password);
    if (plain.len > AUTH_BASIC_BYTES_MAX)
        plain.len = AUTH_BASIC_BYTES_MAX; /* no user has such a one */
    buf_append_text(out, "Basic ");
    base64_append(out, buf_str(&plain), BASE64_PADDED);
    sodium_memzero(buf_bytes(&plain), plain.len);
    buf_done(&plain);
}

bool auth_scheme_is(str *text, const char *scheme)
{
    size_t len = strlen(scheme);

    if (text->len <= len || text->at[len] != ' ' || !str_is_word(str_from(text->at, len), scheme))
        return false;
    for (len++; len < text->len && text->at[len] == ' ';) len++;
    *text = str_from(text->at + len, text->len - len);
    return true;
}

bool auth_basic_read(str text, char room[AUTH_BASIC_BYTES_MAX], str *name, str *password)
{
    size_t bytes;

    if (!auth_scheme_is(&text, "basic")) return false;
    if (!base64_read(text, BASE64_PADDED, (u8 *)room, AUTH_BASIC_BYTES_MAX, &bytes)) return false;
    const char *colon = memchr(room, ':', bytes);
    if (!colon) return false;
    *name = str_from(room, (size_t)(colon - room));
    *password = str_from(colon + 1, bytes - name->len - 1);
    return true;
}
