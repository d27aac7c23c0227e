/* See token.h. The text is unpadded base64url of
 *
 *     format:u8 = 1 | key id:8 | user changed:u64 | expires:u64 | name length:u8 | name | MAC:24 */
#include "security/auth/token.h"

#include "base/base64.h"

#include <sodium.h>

#define FORMAT    1
#define BYTES_MAX (18 + AUTH_TOKEN_KEY_ID_BYTES + AUTH_TOKEN_NAME_BYTES_MAX + AUTH_TOKEN_MAC_BYTES)

static void put_claims(const struct auth_token *t, struct buf *out)
{
    buf_append_u8(out, FORMAT);
    buf_append(out, t->key_id, sizeof t->key_id);
    buf_append_u64(out, t->user_changed);
    buf_append_u64(out, t->expires_us);
    buf_append_u8(out, t->name_bytes);
    buf_append(out, t->name, t->name_bytes);
}

static void compute_mac(const struct auth_token *t, const u8 secret[AUTH_TOKEN_KEY_BYTES],
                        str hashes, u8 out[AUTH_TOKEN_MAC_BYTES])
{
    const str purpose = STR("quorate login token");
    u8 key[AUTH_TOKEN_KEY_BYTES];
    struct buf message = {0};

    if (sodium_init() < 0) panic("auth: cannot initialize libsodium");
    crypto_generichash(key, sizeof key, purpose.at, purpose.len, secret, AUTH_TOKEN_KEY_BYTES);
    put_claims(t, &message);
    buf_append_str(&message, hashes);
    crypto_generichash(out, AUTH_TOKEN_MAC_BYTES, buf_bytes(&message), message.len, key,
                       sizeof key);
    sodium_memzero(key, sizeof key);
    buf_done(&message);
}

void auth_token_sign(struct auth_token *t, const u8 secret[AUTH_TOKEN_KEY_BYTES], str hashes)
{
    compute_mac(t, secret, hashes, t->mac);
}

bool auth_token_verify(const struct auth_token *t, const u8 secret[AUTH_TOKEN_KEY_BYTES],
                       str hashes)
{
    u8 mac[AUTH_TOKEN_MAC_BYTES];

    compute_mac(t, secret, hashes, mac);
    return sodium_memcmp(mac, t->mac, sizeof mac) == 0;
}

void auth_token_print(const struct auth_token *t, struct buf *out)
{
    struct buf bytes = {0};

    put_claims(t, &bytes);
    buf_append(&bytes, t->mac, sizeof t->mac);
    base64_append(out, buf_str(&bytes), BASE64_URL);
    buf_done(&bytes);
}

bool auth_token_parse(str text, struct auth_token *out)
{
    u8 bytes[BYTES_MAX];
    size_t len;
    struct auth_token t = {0};

    if (!base64_read(text, BASE64_URL, bytes, sizeof bytes, &len)) return false;
    struct reader r = reader_of(str_from(bytes, len));
    u8 format = reader_u8(&r);
    str key_id = reader_str(&r, sizeof t.key_id);
    t.user_changed = reader_u64(&r);
    t.expires_us = reader_u64(&r);
    t.name_bytes = reader_u8(&r);
    str name = reader_str(&r, t.name_bytes);
    str mac = reader_str(&r, sizeof t.mac);
    if (reader_end(&r) || format != FORMAT || !name.len) return false;

    mem_copy(t.key_id, key_id.at, key_id.len);
    mem_copy(t.name, name.at, name.len);
    mem_copy(t.mac, mac.at, mac.len);
    *out = t;
    return true;
}

bool auth_token_equal(str a, str b)
{
    u64 difference = 0;
    size_t at = 0;

    if (a.len != b.len) return false;
    for (; at + 8 <= a.len; at += 8) difference |= get_u64(a.at + at) ^ get_u64(b.at + at);
    for (; at < a.len; at++) difference |= (u64)(a.at[at] ^ b.at[at]);
    return difference == 0;
}
