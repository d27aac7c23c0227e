/* A key encrypted with a master key, so that it may lie anywhere: docs/formats/keys-file.md. */
#pragma once

#include "security/crypt/keys.h"

#define WRAPPED_KEY_BYTES                                                                          \
    (2 * MASTER_NAME_BYTES + CIPHER_NONCE_BYTES + CIPHER_TAG_BYTES + CIPHER_KEY_BYTES)

void key_wrap(struct cipher *c, const u8 master[CIPHER_KEY_BYTES], const u8 key[CIPHER_KEY_BYTES],
              u8 out[WRAPPED_KEY_BYTES]);
/* For the simulator, whose runs must repeat. No two keys may get the same nonce. */
void key_wrap_with_nonce(struct cipher *c, const u8 master[CIPHER_KEY_BYTES],
                         const u8 key[CIPHER_KEY_BYTES], const u8 nonce[CIPHER_NONCE_BYTES],
                         u8 out[WRAPPED_KEY_BYTES]);
/* ERR_WRONG_KEY: by another master key. ERR_CORRUPT. */
MUST_USE err key_unwrap(struct cipher *c, const u8 master[CIPHER_KEY_BYTES],
                        const u8 from[WRAPPED_KEY_BYTES], u8 key[CIPHER_KEY_BYTES]);
