/* See scram.h. */
#include "security/auth/scram.h"

#include "base/base64.h"
#include "security/auth/auth.h"

#include <sodium.h>
#include <stdio.h>

const char *scram_hash_name(enum scram_mechanism m)
{
    return m == SCRAM_SHA_256 ? "sha-256" : "sha-512";
}

enum scram_mechanism scram_mechanism_of_hash(str name)
{
    for (enum scram_mechanism m = SCRAM_SHA_256; m < SCRAM_MECHANISMS_END; m++)
        if (str_equal(name, str_of(scram_hash_name(m)))) return m;
    return 0;
}

size_t scram_key_bytes(enum scram_mechanism m)
{
    return m == SCRAM_SHA_256 ? crypto_hash_sha256_BYTES : crypto_hash_sha512_BYTES;
}

/* ---- the stored word ---- */

static str next_field(str *text)
{
    const u8 *end = text->len ? memchr(text->at, '$', text->len) : NULL;
    str field = str_from(text->at, end ? (size_t)(end - text->at) : 0);

    if (end) *text = str_from(end + 1, text->len - field.len - 1);
    return field;
}

static bool read_key(str text, enum scram_mechanism m, u8 *out)
{
    return base64_read_exact(text, BASE64_PADDED, out, scram_key_bytes(m));
}

bool scram_credential_parse(str word, struct scram_credential *out)
{
    const str prefix = STR(SCRAM_WORD_PREFIX);
    struct scram_credential c = {0};
    i64 iterations;

    if (!str_begins(word, prefix)) return false;
    word = str_from(word.at + prefix.len, word.len - prefix.len);
    c.mechanism = scram_mechanism_of_hash(next_field(&word));
    if (!c.mechanism || !str_to_i64(next_field(&word), &iterations)) return false;
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX) return false;
    c.iterations = (u32)iterations;
    if (!base64_read(next_field(&word), BASE64_PADDED, c.salt, sizeof c.salt, &c.salt_bytes))
        return false;
    if (!read_key(next_field(&word), c.mechanism, c.stored_key)) return false;
    if (!read_key(word, c.mechanism, c.server_key)) return false;
    *out = c;
    return true;
}

void scram_credential_print(const struct scram_credential *c, struct buf *out)
{
    buf_printf(out, SCRAM_WORD_PREFIX "%s$%u$", scram_hash_name(c->mechanism), c->iterations);
    base64_append(out, str_from(c->salt, c->salt_bytes), BASE64_PADDED);
    buf_append_u8(out, '$');
    base64_append(out, str_from(c->stored_key, scram_key_bytes(c->mechanism)), BASE64_PADDED);
    buf_append_u8(out, '$');
    base64_append(out, str_from(c->server_key, scram_key_bytes(c->mechanism)), BASE64_PADDED);
}

const struct auth_word *scram_find(const struct auth_set *s, enum scram_mechanism m)
{
    for (u32 i = 0; i < s->count; i++)
        if (s->words[i].kind == AUTH_SCRAM && s->words[i].mechanism == m) return &s->words[i];
    return NULL;
}

/* ---- keys: RFC 5802, section 3 ---- */

static void hash(enum scram_mechanism m, const u8 *key, u8 *out)
{
    if (m == SCRAM_SHA_256)
        crypto_hash_sha256(out, key, crypto_hash_sha256_BYTES);
    else
        crypto_hash_sha512(out, key, crypto_hash_sha512_BYTES);
}

static void hmac(enum scram_mechanism m, str key, str message, u8 *out)
{
    if (m == SCRAM_SHA_256) {
        crypto_auth_hmacsha256_state state;
        crypto_auth_hmacsha256_init(&state, key.at, key.len);
        crypto_auth_hmacsha256_update(&state, message.at, message.len);
        crypto_auth_hmacsha256_final(&state, out);
    } else {
        crypto_auth_hmacsha512_state state;
        crypto_auth_hmacsha512_init(&state, key.at, key.len);
        crypto_auth_hmacsha512_update(&state, message.at, message.len);
        crypto_auth_hmacsha512_final(&state, out);
    }
}

void scram_set_salted_password(struct scram_credential *c, str salted_password)
{
    u8 client_key[SCRAM_KEY_BYTES_MAX];

    hmac(c->mechanism, salted_password, STR("Client Key"), client_key);
    hash(c->mechanism, client_key, c->stored_key);
    hmac(c->mechanism, salted_password, STR("Server Key"), c->server_key);
    auth_wipe(client_key, sizeof client_key);
}

/* PBKDF2 with one block of output. */
void scram_set_password(struct scram_credential *c, str password)
{
    size_t bytes = scram_key_bytes(c->mechanism);
    u8 block[SCRAM_SALT_BYTES_MAX + 4] = {0};
    u8 salted[SCRAM_KEY_BYTES_MAX] = {0};

    mem_copy(block, c->salt, c->salt_bytes);
    block[c->salt_bytes + 3] = 1;
    for (u32 round = 0; round < c->iterations; round++) {
        hmac(c->mechanism, password, str_from(block, round ? bytes : c->salt_bytes + 4), block);
        for (size_t i = 0; i < bytes; i++) salted[i] ^= block[i];
    }
    scram_set_salted_password(c, str_from(salted, bytes));
    auth_wipe(block, sizeof block);
    auth_wipe(salted, sizeof salted);
}

bool scram_proof_is_right(const struct scram_credential *c, str auth_message, const u8 *proof)
{
    size_t bytes = scram_key_bytes(c->mechanism);
    u8 client_key[SCRAM_KEY_BYTES_MAX];
    u8 stored_key[SCRAM_KEY_BYTES_MAX];

    hmac(c->mechanism, str_from(c->stored_key, bytes), auth_message, client_key);
    for (size_t i = 0; i < bytes; i++) client_key[i] ^= proof[i];
    hash(c->mechanism, client_key, stored_key);
    auth_wipe(client_key, sizeof client_key);
    return sodium_memcmp(stored_key, c->stored_key, bytes) == 0;
}

void scram_server_signature(const struct scram_credential *c, str auth_message,
                            u8 out[SCRAM_KEY_BYTES_MAX])
{
    hmac(c->mechanism, str_from(c->server_key, scram_key_bytes(c->mechanism)), auth_message, out);
}

/* ---- decoys ---- */

static const char base36[] = "0123456789abcdefghijklmnopqrstuvwxyz";

struct scram_shape scram_shape_of(const struct scram_credential *c)
{
    struct scram_shape shape = {c->iterations, (u32)c->salt_bytes, c->salt[0]};

    for (size_t i = 0; i < c->salt_bytes; i++)
        if (!memchr(base36, c->salt[i], sizeof base36 - 1)) shape.first_digit = 0;
    return shape;
}

/* The stored key is zero, and nobody knows a preimage of that. */
void scram_decoy(enum scram_mechanism m, struct scram_shape shape, str key, str name,
                 struct scram_credential *out)
{
    u8 salt_key[SCRAM_KEY_BYTES_MAX];
    u8 seed[SCRAM_KEY_BYTES_MAX];
    u8 random[SCRAM_SALT_BYTES_MAX][4];
    char label[64];

    /* A new shape gives a new salt, as a new credential would have. */
    snprintf(label, sizeof label, "quorate scram decoy %u %u %u", shape.iterations,
             shape.salt_bytes, (unsigned)shape.first_digit);
    hmac(m, key, str_of(label), salt_key);
    hmac(m, str_from(salt_key, scram_key_bytes(m)), name, seed);
    auth_wipe(salt_key, sizeof salt_key);
    randombytes_buf_deterministic(random, sizeof random, seed);

    *out = (struct scram_credential){m, shape.iterations, .salt_bytes = shape.salt_bytes};
    for (u32 i = 0; i < shape.salt_bytes; i++)
        out->salt[i] = shape.first_digit ? (u8)base36[get_u32(random[i]) % (sizeof base36 - 1)]
                                         : random[i][0];
    if (shape.first_digit) out->salt[0] = shape.first_digit;
}
