/* Passwords. Slow on purpose: 19 MiB and two passes of argon2id (OWASP's figures for servers), so that who has
 * stolen the hashes pays that for each guess. A hash is a string of the usual form,
 *
 *     $argon2id$v=19$m=19456,t=2,p=1$<salt>$<hash>     both in base64 without padding
 *
 * or "#" and 64 hex digits, SHA-256 as in an ACL file of Redis, or bcrypt (bcrypt.h). */
#include "base/base64.h"
#include "security/auth/auth.h"
#include "base/assert.h"
#include "security/auth/bcrypt.h"

#include <sodium.h>

#define PASSES       2
#define MEMORY_BYTES (19456 * KIB)
#define HASH_BYTES   32

static const char prefix[] = "$argon2id$v=19$m=19456,t=2,p=1$";

void auth_hash_password(str password, const u8 salt[AUTH_SALT_BYTES], struct buf *out)
{
    u8 hash[HASH_BYTES];

    assert(password.len <= AUTH_PASSWORD_BYTES_MAX);
    if (sodium_init() < 0) panic("auth: cannot initialize libsodium");
    if (crypto_pwhash(hash, sizeof hash, (const char *)password.at, password.len, salt, PASSES,
                      MEMORY_BYTES, crypto_pwhash_ALG_ARGON2ID13))
        panic("auth: no memory to hash a password");
    buf_append_text(out, prefix);
    base64_append(out, str_from(salt, AUTH_SALT_BYTES), BASE64_UNPADDED);
    buf_append_u8(out, '$');
    base64_append(out, str_from(hash, sizeof hash), BASE64_UNPADDED);
}

static bool is_sha256(str password, str hex)
{
    u8 hash[crypto_hash_sha256_BYTES];
    char text[2 * sizeof hash + 1];

    crypto_hash_sha256(hash, password.at, password.len);
    sodium_bin2hex(text, sizeof text, hash, sizeof hash);
    return hex.len == sizeof text - 1 && sodium_memcmp(text, hex.at, hex.len) == 0;
}

bool auth_is_password(str hash, str password)
{
    char text[crypto_pwhash_STRBYTES] = {0};

    if (sodium_init() < 0) panic("auth: cannot initialize libsodium");
    if (password.len > AUTH_PASSWORD_BYTES_MAX || !auth_is_hash(hash)) return false;
    if (hash.at[0] == '#') return is_sha256(password, str_from(hash.at + 1, hash.len - 1));
    if (auth_is_bcrypt(hash)) return auth_bcrypt_matches(hash, password);
    memcpy(text, hash.at, hash.len);
    return crypto_pwhash_str_verify(text, (const char *)password.at, password.len) == 0;
}

str auth_find_hash(str hashes, str password)
{
    while (hashes.len) {
        str hash = str_next_word(&hashes);
        if (auth_is_password(hash, password)) return hash;
    }
    return (str){0};
}

/* Only our own figures: others would let a hash ask for any amount of memory. */
bool auth_is_hash(str hash)
{
    size_t len = sizeof prefix - 1;

    if (auth_is_bcrypt(hash)) return true;
    if (hash.len == 65 && hash.at[0] == '#') {
        for (size_t i = 1; i < hash.len; i++)
            if (!(hash.at[i] >= '0' && hash.at[i] <= '9') &&
                !(hash.at[i] >= 'a' && hash.at[i] <= 'f'))
                return false;
        return true;
    }
    if (hash.len != len + 22 + 1 + 43 || memcmp(hash.at, prefix, len)) return false;
    for (size_t i = len; i < hash.len; i++)
        if (i == len + 22 ? hash.at[i] != '$' : base64_digit(hash.at[i], BASE64_UNPADDED) < 0)
            return false;
    return true;
}

void auth_proof(const u8 key[AUTH_PROOF_BYTES], str hashes, str password, u8 out[AUTH_PROOF_BYTES])
{
    crypto_generichash_state state;

    crypto_generichash_init(&state, key, AUTH_PROOF_BYTES, AUTH_PROOF_BYTES);
    crypto_generichash_update(&state, (const u8 *)&hashes.len, sizeof hashes.len);
    crypto_generichash_update(&state, hashes.at, hashes.len);
    crypto_generichash_update(&state, password.at, password.len);
    crypto_generichash_final(&state, out, AUTH_PROOF_BYTES);
}

void auth_wipe(void *secret, size_t bytes) { sodium_memzero(secret, bytes); }
