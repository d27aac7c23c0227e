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

#define SIGNATURE_MAX 1024 /* RSA with 8192 bits */
#define COORDINATE    P256_BYTES

struct jwt {
    struct key_set keys;
    bool is_of_provider;
    str audience, issuer, user, roles; /* owned, with a NUL behind them; empty: not asked for */
};

/* ---- the keys ---- */

static str copy_text(const char *text)
{
    if (!text) text = "";
    return str_from(mem_copy_of(text, strlen(text) + 1), strlen(text));
}

static struct jwt *new_without_keys(const struct jwt_claims *claims)
{
    struct jwt *j = mem_zalloc(sizeof *j);

    j->audience = copy_text(claims->audience);
    j->issuer = copy_text(claims->issuer);
    j->user = copy_text(claims->user ? claims->user : "sub");
    j->roles = copy_text(claims->roles);
    return j;
}

struct jwt *jwt_new_for_provider(const struct jwt_claims *claims)
{
    struct jwt *j = new_without_keys(claims);

    j->is_of_provider = true;
    return j;
}

str jwt_provider(const struct jwt *j) { return j->is_of_provider ? j->issuer : (str){0}; }

struct jwt *jwt_new(str key, const struct jwt_claims *claims, char *problem, size_t size)
{
    struct jwt *j = new_without_keys(claims);
    const char *why = key_set_parse(key, &j->keys);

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
    str_free(&j->roles);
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

const char *jwt_take_published_keys(struct jwt *j, str jwks)
{
    struct key_set keys;
    const char *problem = key_set_parse(jwks, &keys);

    if (problem) return problem;
    if (keys.keys[0].algorithm == KEY_HS256) { /* a set never mixes secrets with public keys */
        key_set_done(&keys);
        return "it is not a JWKS with public keys";
    }
    key_set_done(&j->keys);
    j->keys = keys;
    return NULL;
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
static str next_part(str *token) { return str_cut(token, '.'); }

/* The caller frees `out`, also after a failure. */
static bool read_object(str part, struct json *out)
{
    struct buf text = {0};

    *out = (struct json){0};
    bool ok = base64_decode(part, BASE64_URL, &text) && json_parse(out, buf_str(&text)) == OK &&
              out->items[0].type == JSON_OBJECT;
    buf_done(&text);
    return ok;
}

static bool read_payload(str token, struct json *out)
{
    next_part(&token);
    return read_object(next_part(&token), out);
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
                                      str signature, u64 *signer)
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
        if (is_signed(k, text, signature.at, signature.len)) {
            *signer = k->fingerprint;
            return JWT_GOOD;
        }
        fault = JWT_FORGED;
    }
    return fault;
}

bool jwt_trusts_signer(const struct jwt *j, u64 signer)
{
    for (u32 i = 0; i < j->keys.count; i++)
        if (j->keys.keys[i].fingerprint == signer) return true;
    return false;
}

enum jwt_fault jwt_check(const struct jwt *j, str token, u64 now_us, char user[JWT_USER_BYTES])
{
    u64 signer;

    return jwt_check_signer(j, token, now_us, user, &signer);
}

enum jwt_fault jwt_check_signer(const struct jwt *j, str token, u64 now_us,
                                char user[JWT_USER_BYTES], u64 *signer)
{
    u8 signature[SIGNATURE_MAX];
    str rest = token;
    size_t bytes;

    user[0] = 0;
    if (token.len > JWT_BYTES_MAX) return JWT_MALFORMED;
    str head = next_part(&rest), body = next_part(&rest), sign = next_part(&rest);
    if (!head.len || !body.len || rest.len ||
        !base64_read(sign, BASE64_URL, signature, sizeof signature, &bytes))
        return JWT_MALFORMED;

    struct json header, claims;
    str text = str_from(token.at, head.len + 1 + body.len);
    enum jwt_fault f = read_object(head, &header)
                           ? check_signature(&j->keys, &header, text, str_from(signature, bytes),
                                             signer)
                           : JWT_OTHER_ALGORITHM;
    json_done(&header);
    if (f != JWT_GOOD) return j->is_of_provider ? JWT_FORGED : f;

    f = read_object(body, &claims) ? read_claims(j, &claims, now_us / 1000000, user)
                                   : JWT_MALFORMED;
    json_done(&claims);
    return f;
}

u64 jwt_expiry_us(str token)
{
    struct json claims;

    u64 seconds = read_payload(token, &claims) ? time_of(&claims, "exp", 0) : 0;
    json_done(&claims);
    return u64_min(seconds, INT64_MAX / 1000000) * 1000000;
}

/* "ey" is the base64 of a brace and a quote or a blank. */
bool jwt_has_token_form(str text)
{
    return str_begins(next_part(&text), STR("ey")) && str_begins(next_part(&text), STR("ey")) &&
           next_part(&text).len && !text.len;
}

bool jwt_needs_new_keys(const struct jwt *j, str token)
{
    char user[JWT_USER_BYTES];
    struct json claims;

    if (!j->is_of_provider || jwt_check(j, token, 0, user) != JWT_FORGED) return false;
    bool is_ours = read_payload(token, &claims) &&
                   str_equal(json_get_str(&claims, 0, "iss"), j->issuer);
    json_done(&claims);
    return is_ours;
}

/* A claim's name may be a URL, so the whole text is tried before it counts as a path. */
static u32 find_claim(const struct json *claims, str path)
{
    u32 item = json_get(claims, 0, (const char *)path.at);

    if (item) return item;
    while (path.len) {
        str name = next_part(&path);
        u32 parent = item;
        if (claims->items[parent].type != JSON_OBJECT) return 0;
        item = json_each(claims, parent, 0);
        while (item && !str_equal(json_name(claims, item), name))
            item = json_each(claims, parent, item);
        if (!item) return 0;
    }
    return item;
}

/* The group "not admin" must not select the role `admin`. */
static void append_if_word(str value, struct buf *out)
{
    for (size_t i = 0; i < value.len; i++)
        if (value.at[i] <= ' ') return;
    if (value.len) buf_printf(out, "%.*s ", STR_ARG(value));
}

bool jwt_roles(const struct jwt *j, str token, struct buf *out)
{
    struct json claims = {0};
    u32 claim = j->roles.len && read_payload(token, &claims) ? find_claim(&claims, j->roles) : 0;

    if (claim && claims.items[claim].type == JSON_ARRAY) {
        for (u32 i = json_each(&claims, claim, 0); i; i = json_each(&claims, claim, i))
            append_if_word(json_str(&claims, i), out);
    } else if (claim) {
        append_if_word(json_str(&claims, claim), out);
    }
    json_done(&claims);
    return j->roles.len != 0;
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
