#include "security/auth/access_key.h"

enum { ID_BYTES_MIN = 3, SECRET_BYTES_MIN = 8, FIELD_BYTES_MAX = 128 };

static str take_field(str *text)
{
    const u8 *end = text->len ? memchr(text->at, '$', text->len) : NULL;
    str field = str_from(text->at, end ? (size_t)(end - text->at) : 0);

    if (end) *text = str_from(end + 1, text->len - field.len - 1);
    return field;
}

static bool is_id(str id)
{
    for (size_t i = 0; i < id.len; i++) {
        u8 c = id.at[i], letter = c | 0x20;
        if (!(letter >= 'a' && letter <= 'z') && !(c >= '0' && c <= '9') && c != '-' && c != '_' &&
            c != '.')
            return false;
    }
    return id.len >= ID_BYTES_MIN && id.len <= FIELD_BYTES_MAX;
}

static bool is_secret(str secret)
{
    for (size_t i = 0; i < secret.len; i++)
        if (secret.at[i] <= ' ' || secret.at[i] >= 127) return false;
    return secret.len >= SECRET_BYTES_MIN && secret.len <= FIELD_BYTES_MAX;
}

bool access_key_parse(str word, struct access_key *out)
{
    const str prefix = STR(ACCESS_KEY_PREFIX);
    i64 expires_s;

    if (!str_begins(word, prefix)) return false;
    str rest = str_from(word.at + prefix.len, word.len - prefix.len);
    str id = take_field(&rest), expiry = take_field(&rest);
    if (!is_id(id) || !str_to_i64(expiry, &expires_s) || expires_s < 0 || !is_secret(rest))
        return false;
    *out = (struct access_key){id, rest, (u64)expires_s};
    return true;
}
