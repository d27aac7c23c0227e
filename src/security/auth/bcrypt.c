/* See bcrypt.h. */
#include "security/auth/bcrypt.h"

#include "base/base64.h"

#include <crypt.h>
#include <sodium.h>

#define COST_MIN           4
#define SALT_AT            7
#define PASSWORD_BYTES_MAX 72 /* bcrypt ignores the rest */

static bool is_digit(u8 c) { return c >= '0' && c <= '9'; }

static bool is_in_alphabet(u8 c)
{
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '/';
}

bool auth_is_bcrypt(str hash)
{
    if (hash.len != AUTH_BCRYPT_BYTES || !str_begins(hash, STR("$2"))) return false;
    if (hash.at[2] != 'a' && hash.at[2] != 'b' && hash.at[2] != 'y') return false;
    if (hash.at[3] != '$' || hash.at[6] != '$') return false;
    if (!is_digit(hash.at[4]) || !is_digit(hash.at[5])) return false;
    for (size_t i = SALT_AT; i < hash.len; i++)
        if (!is_in_alphabet(hash.at[i])) return false;

    int cost = (hash.at[4] - '0') * 10 + hash.at[5] - '0';
    return cost >= COST_MIN && cost <= AUTH_BCRYPT_COST_MAX;
}

bool auth_bcrypt_matches(str hash, str password)
{
    char phrase[PASSWORD_BYTES_MAX + 1] = {0}, setting[AUTH_BCRYPT_BYTES + 1] = {0};

    /* libcrypt would end the password at a zero byte. */
    if (!auth_is_bcrypt(hash) || (password.len && memchr(password.at, 0, password.len)))
        return false;
    mem_copy(phrase, password.at, size_min(password.len, PASSWORD_BYTES_MAX));
    mem_copy(setting, hash.at, hash.len);

    struct crypt_data *work = mem_zalloc(sizeof *work);
    const char *computed = crypt_rn(phrase, setting, work, (int)sizeof *work);
    bool matches = computed && strlen(computed) == hash.len &&
                   sodium_memcmp(computed, hash.at, hash.len) == 0;
    sodium_memzero(phrase, sizeof phrase);
    sodium_memzero(work, sizeof *work);
    mem_free(work);
    return matches;
}

bool auth_bcrypt_from_base64(str text, u8 out[AUTH_BCRYPT_BYTES])
{
    size_t len;

    return base64_read(text, BASE64_PADDED, out, AUTH_BCRYPT_BYTES, &len) &&
           auth_is_bcrypt(str_from(out, len));
}
