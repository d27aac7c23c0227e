#include "security/jwt/jwk.h"

#include "base/base64.h"

#include <openssl/core_names.h>
#include <openssl/param_build.h>
#include <sodium.h>

#define MEMBER_BYTES_MAX 1025 /* a modulus of 8,192 bits, with a leading zero */

struct member {
    u8 bytes[MEMBER_BYTES_MAX];
    size_t len; /* 0: missing or malformed */
};

static void decode_member(const struct json *j, u32 key, const char *name, struct member *out)
{
    str text = json_get_str(j, key, name);
    struct buf digits = {0};

    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] && text.at[i] != '=') buf_append_u8(&digits, text.at[i]);
    if (!base64_read(buf_str(&digits), BASE64_URL, out->bytes, sizeof out->bytes, &out->len))
        out->len = 0;
    if (digits.len) sodium_memzero(buf_bytes(&digits), digits.len);
    buf_done(&digits);
}

/* Frees the builder. NULL: the parameters are no key. */
static EVP_PKEY *build_key(const char *type, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;

    if (params && context && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *rsa_key(const struct json *j, u32 key)
{
    struct member n, e;

    decode_member(j, key, "n", &n);
    decode_member(j, key, "e", &e);
    if (!n.len || !e.len) return NULL;
    BIGNUM *modulus = BN_bin2bn(n.bytes, (int)n.len, NULL);
    BIGNUM *exponent = BN_bin2bn(e.bytes, (int)e.len, NULL);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus);
    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent);
    EVP_PKEY *made = build_key("RSA", builder);
    BN_free(modulus);
    BN_free(exponent);
    return made;
}

static bool member_is(const struct json *j, u32 key, const char *name, const char *value)
{
    return str_equal(json_get_str(j, key, name), str_of(value));
}

static EVP_PKEY *p256_key(const struct json *j, u32 key)
{
    u8 point[1 + 2 * P256_BYTES] = {4}; /* uncompressed: x, then y */
    struct member x, y;

    decode_member(j, key, "x", &x);
    decode_member(j, key, "y", &y);
    if (!member_is(j, key, "crv", "P-256") || x.len != P256_BYTES || y.len != P256_BYTES)
        return NULL;
    mem_copy(point + 1, x.bytes, P256_BYTES);
    mem_copy(point + 1 + P256_BYTES, y.bytes, P256_BYTES);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
    OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point);
    return build_key("EC", builder);
}

static str secret_of(const struct json *j, u32 key)
{
    struct member k;

    decode_member(j, key, "k", &k);
    str secret = str_copy(str_from(k.bytes, k.len));
    sodium_memzero(&k, sizeof k);
    return secret;
}

/* `use`, `key_ops` and `alg` are optional, and each may rule the key out. */
static bool may_verify(const struct json *j, u32 key, enum key_algorithm a)
{
    u32 operations = json_get(j, key, "key_ops");

    if (json_get(j, key, "use") && !member_is(j, key, "use", "sig")) return false;
    if (json_get(j, key, "alg") && !member_is(j, key, "alg", key_algorithm_name(a))) return false;
    if (!operations) return true;
    for (u32 i = json_each(j, operations, 0); i; i = json_each(j, operations, i))
        if (str_equal(json_str(j, i), STR("verify"))) return true;
    return false;
}

static void add_key(struct key_set *s, const struct json *j, u32 key)
{
    struct token_key k = {.algorithm = KEY_RS256};

    if (member_is(j, key, "kty", "RSA") && may_verify(j, key, KEY_RS256))
        k.public_key = rsa_key(j, key);
    else if (member_is(j, key, "kty", "EC") && may_verify(j, key, KEY_ES256))
        k = (struct token_key){.algorithm = KEY_ES256, .public_key = p256_key(j, key)};
    else if (member_is(j, key, "kty", "oct") && may_verify(j, key, KEY_HS256))
        k = (struct token_key){.algorithm = KEY_HS256, .secret = secret_of(j, key)};
    k.id = str_copy(json_get_str(j, key, "kid"));
    key_set_add(s, k);
}

const char *jwk_add_document(struct key_set *s, const struct json *document)
{
    u32 keys = json_get(document, 0, "keys"), secrets = 0;

    if (!keys) {
        if (!json_get(document, 0, "kty")) return "it is JSON, but not a JWKS: it has no `keys`";
        add_key(s, document, 0);
        return NULL;
    }
    for (u32 i = json_each(document, keys, 0); i; i = json_each(document, keys, i)) {
        secrets += member_is(document, i, "kty", "oct");
        add_key(s, document, i);
    }
    if (secrets && secrets < json_count(document, keys))
        return "it mixes secrets (`oct`) with public keys; a set of public keys must not contain "
               "secrets";
    return NULL;
}
