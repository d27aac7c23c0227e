/* The keys that verify tokens, parsed from one file. The content decides the format:
 *
 *   PEM      public keys and certificates; other blocks are ignored
 *   JSON     a JWK or a JWK Set (RFC 7517)
 *   DER      one public key or certificate: binary, base64 or hex
 *   other    one HS256 secret, unless the file looks like public material (public_text.h)
 *
 * Each key has exactly one algorithm, which follows from its type. */
#pragma once

#include "base/str.h"

#include <openssl/evp.h>

#define KEY_SET_KEYS_MAX 64
#define SECRET_BYTES_MIN 32
#define P256_BYTES       32 /* of one coordinate, and of one half of a signature */

enum key_algorithm { KEY_HS256, KEY_RS256, KEY_ES256, KEY_ALGORITHMS };
const char *key_algorithm_name(enum key_algorithm a);

struct token_key { /* owns its members */
    enum key_algorithm algorithm;
    EVP_PKEY *public_key; /* NULL for HS256 */
    str secret;
    str id;          /* `kid`; empty: the key has none */
    u64 fingerprint; /* of the key material, and never 0; key_set_add sets it */
};

struct key_set {
    struct token_key keys[KEY_SET_KEYS_MAX];
    u32 count;
    u32 skipped;        /* keys of a type, size or use that is not supported */
    bool is_too_large;  /* a key did not fit */
    bool is_raw_secret; /* the whole file is the secret */
};

/* Returns NULL, or why the text has no usable keys; `out` is empty then. */
const char *key_set_parse(str text, struct key_set *out);
void key_set_done(struct key_set *s);

/* For the parsers of formats. Takes what `key` owns, and counts a weak or empty key as skipped. */
void key_set_add(struct key_set *s, struct token_key key);
/* The algorithm for this type of public key. */
enum key_algorithm key_algorithm_of(const EVP_PKEY *key);
