/* See wrap.h.
 *
 *    0 name of the key:u8[8]   8 name of the master key:u8[8]   16 nonce:u8[12]   28 tag:u8[16]   44 the key, encrypted */
#include "security/crypt/wrap.h"

#include "base/mem.h"

enum { MASTER_AT = 8, NONCE_AT = 16, TAG_AT = 28, KEY_AT = 44 };

_Static_assert(KEY_AT + CIPHER_KEY_BYTES == WRAPPED_KEY_BYTES, "the key ends it");

void key_wrap(struct cipher *c, const u8 master[CIPHER_KEY_BYTES], const u8 key[CIPHER_KEY_BYTES],
              u8 out[WRAPPED_KEY_BYTES])
{
    u8 nonce[CIPHER_NONCE_BYTES];

    cipher_random(nonce, sizeof nonce);
    key_wrap_with_nonce(c, master, key, nonce, out);
}

void key_wrap_with_nonce(struct cipher *c, const u8 master[CIPHER_KEY_BYTES],
                         const u8 key[CIPHER_KEY_BYTES], const u8 nonce[CIPHER_NONCE_BYTES],
                         u8 out[WRAPPED_KEY_BYTES])
{
    master_name(key, out);
    master_name(master, out + MASTER_AT);
    mem_copy(out + NONCE_AT, nonce, CIPHER_NONCE_BYTES);
    mem_copy(out + KEY_AT, key, CIPHER_KEY_BYTES);
    cipher_seal(c, master, out + NONCE_AT, out + KEY_AT, CIPHER_KEY_BYTES, out + TAG_AT);
}

err key_unwrap(struct cipher *c, const u8 master[CIPHER_KEY_BYTES],
               const u8 from[WRAPPED_KEY_BYTES], u8 key[CIPHER_KEY_BYTES])
{
    u8 name[MASTER_NAME_BYTES];

    master_name(master, name);
    if (!mem_equal(name, from + MASTER_AT, sizeof name)) return ERR_WRONG_KEY;
    mem_copy(key, from + KEY_AT, CIPHER_KEY_BYTES);
    if (!cipher_unseal(c, master, from + NONCE_AT, key, CIPHER_KEY_BYTES, from + TAG_AT))
        return ERR_CORRUPT;
    master_name(key, name);
    return mem_equal(name, from, sizeof name) ? OK : ERR_CORRUPT;
}
