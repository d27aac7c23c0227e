#include "security/jwt/key_set.h"

#include "base/assert.h"
#include "base/hash.h"
#include "security/jwt/jwk.h"
#include "security/jwt/public_text.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sodium.h>

#define RSA_BITS_MIN 2048
#define RSA_BITS_MAX 8192

const char *key_algorithm_name(enum key_algorithm a)
{
    static const char *const names[] = {
        [KEY_HS256] = "HS256", [KEY_RS256] = "RS256", [KEY_ES256] = "ES256"};
    return names[a];
}

enum key_algorithm key_algorithm_of(const EVP_PKEY *key)
{
    return key && EVP_PKEY_is_a(key, "EC") ? KEY_ES256 : KEY_RS256;
}

/* With the exponent 1 every message is its own signature. */
static bool is_strong_rsa(const EVP_PKEY *key)
{
    BIGNUM *exponent = NULL;
    bool is_strong = EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_BITS_MIN &&
                     EVP_PKEY_get_bits(key) <= RSA_BITS_MAX &&
                     EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 &&
                     BN_is_odd(exponent) && !BN_is_one(exponent);

    BN_free(exponent);
    return is_strong;
}

static bool is_usable(const struct token_key *k)
{
    if (k->algorithm == KEY_HS256) return k->secret.len >= SECRET_BYTES_MIN;
    if (!k->public_key) return false;
    if (k->algorithm == KEY_RS256) return is_strong_rsa(k->public_key);
    return EVP_PKEY_get_bits(k->public_key) == 8 * P256_BYTES;
}

static void key_done(struct token_key *k)
{
    EVP_PKEY_free(k->public_key);
    if (k->secret.len) sodium_memzero((void *)(uintptr_t)k->secret.at, k->secret.len);
    str_free(&k->secret);
    str_free(&k->id);
}

static u64 fingerprint_of(const struct token_key *k)
{
    if (!k->public_key) return hash64(k->secret.at, k->secret.len) | 1;
    u8 *der = NULL;
    int bytes = i2d_PUBKEY(k->public_key, &der);
    assert(bytes > 0);
    u64 hash = hash64(der, (size_t)bytes);
    OPENSSL_free(der);
    return hash | 1;
}

void key_set_add(struct key_set *s, struct token_key key)
{
    if (!is_usable(&key)) {
        s->skipped++;
    } else if (s->count == KEY_SET_KEYS_MAX) {
        s->is_too_large = true;
    } else {
        key.fingerprint = fingerprint_of(&key);
        s->keys[s->count++] = key;
        return;
    }
    key_done(&key);
}

void key_set_done(struct key_set *s)
{
    for (u32 i = 0; i < s->count; i++) key_done(&s->keys[i]);
    *s = (struct key_set){0};
}

static void add_public_key(struct key_set *s, EVP_PKEY *key)
{
    key_set_add(s, (struct token_key){.algorithm = key_algorithm_of(key), .public_key = key});
}

/* ---- DER and PEM ---- */

/* SubjectPublicKeyInfo or PKCS #1; NULL: neither. */
static EVP_PKEY *der_public_key(str der)
{
    const u8 *at = der.at;
    EVP_PKEY *key = d2i_PUBKEY(NULL, &at, (long)der.len);

    at = der.at;
    return key ? key : d2i_PublicKey(EVP_PKEY_RSA, NULL, &at, (long)der.len);
}

static X509 *der_certificate(str der) { return d2i_X509(NULL, &der.at, (long)der.len); }

static bool add_der(struct key_set *s, str der)
{
    if (!der.len) return false;
    X509 *certificate = der_certificate(der);
    EVP_PKEY *key = certificate ? X509_get_pubkey(certificate) : der_public_key(der);

    X509_free(certificate);
    if (key) add_public_key(s, key);
    return key != NULL;
}

/* The issuers in a certificate chain sign no tokens, so their keys are left out. */
static void add_certificate(struct key_set *s, str der, X509 **previous)
{
    X509 *certificate = der_certificate(der);
    EVP_PKEY *key = certificate ? X509_get0_pubkey(certificate) : NULL;

    if (!key || !*previous || X509_verify(*previous, key) != 1)
        add_public_key(s, key ? X509_get_pubkey(certificate) : NULL);
    X509_free(*previous);
    *previous = certificate;
}

static void add_pem(struct key_set *s, str text)
{
    BIO *in = BIO_new_mem_buf(text.at, (int)text.len);
    X509 *previous = NULL;
    char *label, *header;
    u8 *der;
    long bytes;

    while (PEM_read_bio(in, &label, &header, &der, &bytes) == 1) {
        if (strstr(label, "PUBLIC KEY"))
            add_public_key(s, der_public_key(str_from(der, (size_t)bytes)));
        else if (!strcmp(label, PEM_STRING_X509) || !strcmp(label, PEM_STRING_X509_OLD))
            add_certificate(s, str_from(der, (size_t)bytes), &previous);
        OPENSSL_free(label);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)bytes);
    }
    s->skipped += ERR_GET_REASON(ERR_peek_last_error()) !=
                  PEM_R_NO_START_LINE; /* a damaged block */
    X509_free(previous);
    BIO_free(in);
}

/* ---- a file ---- */

static const char *add_raw_secret(struct key_set *s, str text)
{
    while (text.len && (text.at[text.len - 1] == '\n' || text.at[text.len - 1] == '\r')) text.len--;
    if (text.len < SECRET_BYTES_MIN)
        return "it is neither a JWKS nor a public key, and a secret needs at least 32 bytes";
    key_set_add(s, (struct token_key){.algorithm = KEY_HS256, .secret = str_copy(text)});
    s->is_raw_secret = true;
    return NULL;
}

static const char *add_unmarked(struct key_set *s, str text)
{
    struct buf decoded = {0};
    const char *problem = NULL;

    public_text_decode(text, &decoded);
    if (!add_der(s, text) && !add_der(s, buf_str(&decoded))) {
        if (public_text_is_recognised(text) || public_text_is_recognised(buf_str(&decoded)))
            problem = "it looks like a public key, a key set or a URL, but is not valid PEM or "
                      "JWKS; such text is never used as a secret";
        else
            problem = add_raw_secret(s, text);
    }
    if (decoded.len) sodium_memzero(buf_bytes(&decoded), decoded.len);
    buf_done(&decoded);
    return problem;
}

static const char *add_file(struct key_set *s, str text)
{
    const str mark = STR("\xef\xbb\xbf"), pem = STR("-----BEGIN ");
    str body = str_begins(text, mark) ? str_from(text.at + mark.len, text.len - mark.len) : text;
    struct json j = {0};
    const char *problem = NULL;

    if (json_parse(&j, body) == OK && j.items[0].type >= JSON_ARRAY)
        problem = jwk_add_document(s, &j);
    else if (body.len && memmem(body.at, body.len, pem.at, pem.len))
        add_pem(s, body);
    else
        problem = add_unmarked(s, text);
    if (j.text.len) sodium_memzero(buf_bytes(&j.text), j.text.len);
    json_done(&j);
    return problem;
}

const char *key_set_parse(str text, struct key_set *out)
{
    *out = (struct key_set){0};
    const char *problem = text.len ? add_file(out, text) : "it is empty";

    ERR_clear_error();
    if (!problem && out->is_too_large) problem = "it has more than 64 keys";
    if (!problem && !out->count)
        problem = "it has no public key for RS256 (2,048 to 8,192 bits) or ES256 (P-256)";
    if (problem) key_set_done(out);
    return problem;
}
