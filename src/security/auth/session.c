/* See session.h. A token is unpadded base64url of
 *
 *     format:u8 = 1 | secret id:8 | expires:u64 | user made:u64 | length:u8 | user | length:u32 | roles */
#include "security/auth/session.h"

#include "base/base64.h"

#include <sodium.h>

enum { FORMAT = 1, ID_BYTES = 16, SECRET_KEY_BYTES = 20 };

void auth_session_print(const struct auth_session *s, struct buf *token)
{
    struct buf bytes = {0};

    assert(s->user.len <= AUTH_TOKEN_NAME_BYTES_MAX);
    buf_append_u8(&bytes, FORMAT);
    buf_append(&bytes, s->secret_id, sizeof s->secret_id);
    buf_append_u64(&bytes, s->expires_us);
    buf_append_u64(&bytes, s->user_made);
    buf_append_u8(&bytes, (u8)s->user.len);
    buf_append_str(&bytes, s->user);
    buf_append_u32(&bytes, (u32)s->roles.len);
    buf_append_str(&bytes, s->roles);
    base64_append(token, buf_str(&bytes), BASE64_URL);
    buf_done(&bytes);
}

bool auth_session_parse(str token, struct buf *bytes, struct auth_session *out)
{
    struct auth_session s = {0};

    if (!base64_decode(token, BASE64_URL, bytes)) return false;
    struct reader r = reader_of(buf_str(bytes));
    u8 format = reader_u8(&r);
    str secret_id = reader_str(&r, sizeof s.secret_id);
    s.expires_us = reader_u64(&r);
    s.user_made = reader_u64(&r);
    s.user = reader_str(&r, reader_u8(&r));
    s.roles = reader_str(&r, reader_u32(&r));
    if (reader_end(&r) || format != FORMAT || !s.user.len) return false;
    mem_copy(s.secret_id, secret_id.at, secret_id.len);
    *out = s;
    return true;
}

struct auth_session_key auth_session_key(str token, const u8 secret[AUTH_TOKEN_KEY_BYTES])
{
    const str purpose = STR("quorate s3 session");
    struct auth_session_key out = {.id = "ASIA"};
    u8 key[AUTH_TOKEN_KEY_BYTES], mac[ID_BYTES + SECRET_KEY_BYTES];

    if (sodium_init() < 0) panic("auth: cannot initialize libsodium");
    crypto_generichash(key, sizeof key, purpose.at, purpose.len, secret, AUTH_TOKEN_KEY_BYTES);
    crypto_generichash(mac, sizeof mac, token.at, token.len, key, sizeof key);
    sodium_memzero(key, sizeof key);
    sodium_bin2hex(out.id + 4, sizeof out.id - 4, mac, ID_BYTES);
    sodium_bin2hex(out.secret, sizeof out.secret, mac + ID_BYTES, SECRET_KEY_BYTES);
    return out;
}
