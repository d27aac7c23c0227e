#include "security/jwt/jwt.h"

#include "base/assert.h"
#include "base/base64.h"
#include "base/mem.h"
#include "security/jwt/key_set.h"
#include "wire/json/json.h"

#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sodium.h>
#include <stdio.h>

#define TOKEN_BYTES_MAX 8192
#define SIGNATURE_MAX   1024 /* RSA with 8192 bits */
#define COORDINATE      P256_BYTES

struct jwt {
    struct key_set keys;
    str audience, issuer, user; /* owned, with a NUL behind them; empty: not asked for */
};

/* ---- the keys ---- */

static str copy_text(const char *text)
{
    if (!text) text = "";
    return str_from(mem_copy_of(text, strlen(text) + 1), strlen(text));
}

struct jwt *jwt_new(str key, const struct jwt_claims *claims, char *problem, size_t size)
{
    struct jwt *j = mem_zalloc(sizeof *j);
    const char *why = key_set_parse(key, &j->keys);

    j->audience = copy_text(claims->audience);
    j->issuer = copy_text(claims->issuer);
    j->user = copy_text(claims->user ? claims->user : "sub");
    if (!why) return j;
    snprintf(problem, size, "%s", why);
    jwt_free(j);
    return NULL;
}

void jwt_free(struct jwt *j)
{
    if (!j) return;
    key_set_done(&j->keys);
    str_free(&j->audience);
    str_free(&j->issuer);
    str_free(&j->user);
    mem_free(j);
}

bool jwt_take_keys(struct jwt *j, struct jwt *from)
{
    if (from->keys.is_raw_secret && !j->keys.is_raw_secret) return false;
    key_set_done(&j->keys);
    j->keys = from->keys;
    from->keys = (struct key_set){0};
    return true;
}

struct jwt_keys jwt_keys(const struct jwt *j)
{
    return (struct jwt_keys){.count = j->keys.count,
                             .skipped = j->keys.skipped,
                             .are_secrets = j->keys.keys[0].algorithm == KEY_HS256,
                             .is_raw_secret = j->keys.is_raw_secret};
}

/* ---- a signature ---- */

static bool is_hmac(const struct token_key *k, str text, const u8 *signature, size_t bytes)
{
    u8 right[EVP_MAX_MD_SIZE];
    unsigned count = 0;

    if (!HMAC(EVP_sha256(), k->secret.at, (int)k->secret.len, text.at, text.len, right, &count))
        return false;
    return bytes == count && sodium_memcmp(right, signature, count) == 0;
}

/* OpenSSL reads two numbers as ASN.1, a token has them side by side (RFC 7518, 3.4). */
static int as_asn1(const u8 *signature, size_t bytes, u8 **out)
{
    if (bytes != (size_t)2 * COORDINATE) return 0;
    ECDSA_SIG *s = ECDSA_SIG_new();
    ECDSA_SIG_set0(s, BN_bin2bn(signature, COORDINATE, NULL),
                   BN_bin2bn(signature + COORDINATE, COORDINATE, NULL));
    int len = i2d_ECDSA_SIG(s, out);
    ECDSA_SIG_free(s);
    return len;
}

static bool is_signed(const struct token_key *k, str text, const u8 *signature, size_t bytes)
{
    if (k->algorithm == KEY_HS256) return is_hmac(k, text, signature, bytes);
    u8 *asn1 = NULL;
    if (k->algorithm == KEY_ES256) {
        int len = as_asn1(signature, bytes, &asn1);
        if (len <= 0) return false;
        signature = asn1;
        bytes = (size_t)len;
    }
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool ok = EVP_DigestVerifyInit(c, NULL, EVP_sha256(), NULL, k->public_key) == 1 &&
              EVP_DigestVerify(c, signature, bytes, text.at, text.len) == 1;
    EVP_MD_CTX_free(c);
    OPENSSL_free(asn1);
    return ok;
}

/* ---- a token ---- */

/* The part up to the next point, or the end. */
static str next_part(str *token)
{
    const u8 *dot = token->len ? memchr(token->at, '.', token->len) : NULL;
    size_t len = dot ? (size_t)(dot - token->at) : token->len;
    str part = str_from(token->at, len);

    *token = str_from(token->at + len + (dot != NULL), token->len - len - (dot != NULL));
    return part;
}

/* The token's part as JSON, which lives in `room`. */
static bool read_object(str part, u8 room[TOKEN_BYTES_MAX], struct json *out)
{
    size_t bytes;

    *out = (struct json){0};
    return base64_read(part, BASE64_URL, room, TOKEN_BYTES_MAX, &bytes) &&
           json_parse(out, str_from(room, bytes)) == OK && out->items[0].type == JSON_OBJECT;
}

/* `aud` is a text, or several. A token that has one must name this service (RFC 7519, 4.1.3). */
static bool is_for(const struct json *claims, str audience)
{
    u32 aud = json_get(claims, 0, "aud");

    if (!aud) return !audience.len;
    if (!audience.len) audience = STR(JWT_AUDIENCE_DEFAULT);
    if (str_equal(json_str(claims, aud), audience)) return true;
    if (claims->items[aud].type != JSON_ARRAY) return false;
    for (u32 i = json_each(claims, aud, 0); i; i = json_each(claims, aud, i))
        if (str_equal(json_str(claims, i), audience)) return true;
    return false;
}

/* Seconds since 1970; a fraction is left out. What is none is `otherwise`. */
static u64 time_of(const struct json *claims, const char *name, u64 otherwise)
{
    str text = json_get_str(claims, 0, name);
    const u8 *dot = text.len ? memchr(text.at, '.', text.len) : NULL;
    i64 seconds;

    if (dot) text.len = (size_t)(dot - text.at);
    return str_to_i64(text, &seconds) && seconds >= 0 ? (u64)seconds : otherwise;
}

static enum jwt_fault read_claims(const struct jwt *j, const struct json *c, u64 now,
                                  char user[JWT_USER_BYTES])
{
    str name = json_get_str(c, 0, (const char *)j->user.at);

    if (now >= time_of(c, "exp", 0)) return JWT_EXPIRED;
    if (json_get(c, 0, "nbf") && now < time_of(c, "nbf", UINT64_MAX)) return JWT_NOT_YET;
    if (!is_for(c, j->audience)) return JWT_OTHER_AIM;
    if (j->issuer.len && !str_equal(json_get_str(c, 0, "iss"), j->issuer)) return JWT_OTHER_AIM;
    if (!name.len || name.len >= JWT_USER_BYTES || memchr(name.at, 0, name.len)) return JWT_NOBODY;
    snprintf(user, JWT_USER_BYTES, "%.*s", STR_ARG(name));
    return JWT_GOOD;
}

/* Tries each key that has the header's algorithm, and its `kid` if both have one. */
static enum jwt_fault check_signature(const struct key_set *s, const struct json *header, str text,
                                      str signature)
{
    str algorithm = json_get_str(header, 0, "alg"), id = json_get_str(header, 0, "kid");
    enum jwt_fault fault = JWT_OTHER_ALGORITHM;

    if (json_get(header, 0, "crit")) return fault; /* of extensions there is none here */
    for (const struct token_key *k = s->keys; k < s->keys + s->count; k++) {
        if (!str_equal(algorithm, str_of(key_algorithm_name(k->algorithm)))) continue;
        if (id.len && k->id.len && !str_equal(id, k->id)) {
            if (fault != JWT_FORGED) fault = JWT_UNKNOWN_KEY;
            continue;
        }
        if (is_signed(k, text, signature.at, signature.len)) return JWT_GOOD;
        fault = JWT_FORGED;
    }
    return fault;
}

enum jwt_fault jwt_check(const struct jwt *j, str token, u64 now_us, char user[JWT_USER_BYTES])
{
    u8 room[TOKEN_BYTES_MAX], signature[SIGNATURE_MAX];
    str rest = token;
    size_t bytes;

    user[0] = 0;
    if (token.len > TOKEN_BYTES_MAX) return JWT_MALFORMED;
    str head = next_part(&rest), body = next_part(&rest), sign = next_part(&rest);
    if (!head.len || !body.len || rest.len ||
        !base64_read(sign, BASE64_URL, signature, sizeof signature, &bytes))
        return JWT_MALFORMED;

    struct json header, claims;
    str text = str_from(token.at, head.len + 1 + body.len);
    enum jwt_fault f = read_object(head, room, &header)
                           ? check_signature(&j->keys, &header, text, str_from(signature, bytes))
                           : JWT_OTHER_ALGORITHM;
    json_done(&header);
    if (f != JWT_GOOD) return f;

    f = read_object(body, room, &claims) ? read_claims(j, &claims, now_us / 1000000, user)
                                         : JWT_MALFORMED;
    json_done(&claims);
    return f;
}

u64 jwt_expiry_us(str token)
{
    u8 room[TOKEN_BYTES_MAX];
    struct json claims;

    next_part(&token);
    u64 seconds = read_object(next_part(&token), room, &claims) ? time_of(&claims, "exp", 0) : 0;
    json_done(&claims);
    return u64_min(seconds, INT64_MAX / 1000000) * 1000000;
}

const char *jwt_fault_text(enum jwt_fault f)
{
    static const char *const texts[] = {
        [JWT_GOOD] = "the token is valid",
        [JWT_MALFORMED] = "the token is not a JSON Web Token",
        [JWT_OTHER_ALGORITHM] = "the token's algorithm does not match this cluster's key",
        [JWT_UNKNOWN_KEY] = "the token's `kid` names no key of --jwt-key-file",
        [JWT_FORGED] = "the token was signed by another key",
        [JWT_EXPIRED] = "the token has expired, or has no `exp`",
        [JWT_NOT_YET] = "the token is not valid yet",
        [JWT_OTHER_AIM] = "the token's `aud` is not --jwt-audience, or its `iss` not --jwt-issuer",
        [JWT_NOBODY] = "the token names no user",
    };
    return texts[f];
}
