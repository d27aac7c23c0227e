/* AWS Signature Version 4. See signature.h. */
#include "wire/s3/signature.h"

#include "base/hex.h"
#include "base/percent.h"
#include "wire/s3/text.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>

/* `out` may be the key. */
static void hmac(str key, str text, u8 out[S3_SIGNATURE_BYTES])
{
    u8 mac[S3_SIGNATURE_BYTES];

    if (!HMAC(EVP_sha256(), key.at, (int)key.len, text.at, text.len, mac, NULL))
        panic("OpenSSL cannot compute an HMAC");
    mem_copy(out, mac, sizeof mac);
    OPENSSL_cleanse(mac, sizeof mac);
}

/* ---- The canonical request ---- */

static str encoded(str text, struct mem_arena *arena, struct buf *scratch)
{
    buf_clear(scratch);
    percent_append(scratch, text, PERCENT_UNRESERVED);
    u8 *copy = mem_arena_alloc(arena, scratch->len + 1);
    mem_copy(copy, buf_bytes(scratch), scratch->len);
    return str_from(copy, scratch->len);
}

/* The order is that of the encoded names. */
static void put_query(const struct s3_request *r, struct buf *out)
{
    struct http_field pairs[S3_PARAMETERS_MAX];
    struct mem_arena arena = {0};
    struct buf scratch = {0};
    u32 count = 0;

    for (u32 i = 0; i < r->query.count; i++)
        if (!str_equal(r->query.at[i].name, STR("X-Amz-Signature")))
            pairs[count++] = (struct http_field){encoded(r->query.at[i].name, &arena, &scratch),
                                                 r->query.at[i].value};
    s3_sort_fields(pairs, count);
    for (u32 i = 0; i < count; i++) {
        if (i) buf_append_u8(out, '&');
        buf_append_str(out, pairs[i].name);
        buf_append_u8(out, '=');
        percent_append(out, pairs[i].value, PERCENT_UNRESERVED);
    }
    buf_done(&scratch);
    mem_arena_done(&arena);
}

/* A run of blanks and tabs counts as one blank. */
static void put_header(struct http_field header, struct buf *out)
{
    buf_append_str(out, header.name);
    buf_append_u8(out, ':');
    for (size_t i = 0; i < header.value.len; i++) {
        u8 c = header.value.at[i] == '\t' ? ' ' : header.value.at[i];
        if (c != ' ' || buf_bytes(out)[out->len - 1] != ' ') buf_append_u8(out, c);
    }
    buf_append_u8(out, '\n');
}

/* Both lists ascend. False: a signed header is missing, or the names are out of order. */
static bool put_headers(struct http_field_list headers, str names, struct buf *out)
{
    for (u32 at = 0; names.len; at++) {
        str name = s3_take_until(&names, ';');
        while (at < headers.count && !str_equal(headers.at[at].name, name)) at++;
        if (at == headers.count) return false;
        put_header(headers.at[at], out);
    }
    return true;
}

static bool hash_request(const struct s3_request *r, const struct s3_credential *c,
                         struct s3_digest *out)
{
    str payload = c->signing == S3_V4_HEADER ? s3_field(r->headers, "x-amz-content-sha256")
                                             : s3_field(r->query, "X-Amz-Content-Sha256");
    struct buf text = {0};

    buf_append_str(&text, r->method);
    buf_append_u8(&text, '\n');
    percent_append(&text, r->path, PERCENT_PATH);
    buf_append_u8(&text, '\n');
    put_query(r, &text);
    buf_append_u8(&text, '\n');
    bool has_headers = put_headers(r->headers, c->signed_headers, &text);
    buf_append_u8(&text, '\n');
    buf_append_str(&text, c->signed_headers);
    buf_append_u8(&text, '\n');
    buf_append_str(&text, payload.at ? payload : STR("UNSIGNED-PAYLOAD"));
    *out = s3_digest_of(S3_SHA256, buf_str(&text));
    buf_done(&text);
    return has_headers;
}

/* ---- Signatures ---- */

static void derive_key(str secret, str scope, u8 out[S3_SIGNATURE_BYTES])
{
    struct buf first = {0};

    buf_reserve(&first, 4 + secret.len); /* so that no copy of the secret is left behind */
    buf_append_text(&first, "AWS4");
    buf_append_str(&first, secret);
    hmac(buf_str(&first), s3_take_until(&scope, '/'), out);
    while (scope.len) hmac(str_from(out, S3_SIGNATURE_BYTES), s3_take_until(&scope, '/'), out);
    OPENSSL_cleanse(buf_bytes(&first), first.len);
    buf_done(&first);
}

enum signed_part { REQUEST, CHUNK, TRAILER };

/* The signature becomes s->previous. */
static void sign(struct s3_signer *s, enum signed_part part, const struct s3_digest *digest)
{
    static const char *const suffixes[] = {"", "-PAYLOAD", "-TRAILER"};
    static const char hash_of_nothing[] =
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    struct buf text = {0};

    buf_printf(&text, "AWS4-HMAC-SHA256%s\n%s\n", suffixes[part], s->time_and_scope);
    if (part != REQUEST) {
        hex_append(&text, s->previous, sizeof s->previous);
        buf_append_u8(&text, '\n');
    }
    if (part == CHUNK) buf_printf(&text, "%s\n", hash_of_nothing);
    hex_append(&text, digest->bytes, s3_digest_str(digest).len);
    hmac(str_from(s->key, sizeof s->key), buf_str(&text), s->previous);
    buf_done(&text);
}

static bool is_latest(const struct s3_signer *s, str signature)
{
    u8 given[S3_SIGNATURE_BYTES];

    return hex_read(signature, given, sizeof given) &&
           !CRYPTO_memcmp(given, s->previous, sizeof given);
}

static bool verify(struct s3_signer *s, enum signed_part part, const struct s3_digest *digest,
                   str signature)
{
    sign(s, part, digest);
    return is_latest(s, signature);
}

static void signer_init(struct s3_signer *s, const struct s3_credential *c, str secret)
{
    (void)snprintf(s->time_and_scope, sizeof s->time_and_scope, "%.*s\n%.*s", STR_ARG(c->time),
                   STR_ARG(c->scope));
    derive_key(secret, c->scope, s->key);
}

void s3_authorization_append(const struct s3_request *r, const struct s3_key *key, struct buf *out)
{
    struct s3_credential c = {S3_V4_HEADER, .time = s3_field(r->headers, "x-amz-date")};
    struct buf scope = {0}, names = {0};
    struct s3_digest digest;
    struct s3_signer signer;

    buf_printf(&scope, "%.8s/%.*s/s3/aws4_request", (const char *)c.time.at, STR_ARG(key->region));
    for (u32 i = 0; i < r->headers.count; i++)
        buf_printf(&names, "%s%.*s", i ? ";" : "", STR_ARG(r->headers.at[i].name));
    c.scope = buf_str(&scope);
    c.signed_headers = buf_str(&names);
    signer_init(&signer, &c, key->secret);
    hash_request(r, &c, &digest);
    sign(&signer, REQUEST, &digest);
    buf_printf(out, "AWS4-HMAC-SHA256 Credential=%.*s/%.*s, SignedHeaders=%.*s, Signature=",
               STR_ARG(key->id), STR_ARG(c.scope), STR_ARG(c.signed_headers));
    hex_append(out, signer.previous, sizeof signer.previous);
    buf_done(&scope);
    buf_done(&names);
}

void s3_presigned_target_append(const struct s3_request *r, str secret, struct buf *out)
{
    struct s3_credential c = {S3_V4_URL, .time = s3_field(r->query, "X-Amz-Date"),
                              .scope = s3_field(r->query, "X-Amz-Credential"),
                              .signed_headers = s3_field(r->query, "X-Amz-SignedHeaders")};
    struct s3_digest digest;
    struct s3_signer signer;

    c.key_id = s3_take_until(&c.scope, '/');
    signer_init(&signer, &c, secret);
    hash_request(r, &c, &digest);
    sign(&signer, REQUEST, &digest);
    percent_append(out, r->path, PERCENT_PATH);
    buf_append_u8(out, '?');
    put_query(r, out);
    buf_append_text(out, "&X-Amz-Signature=");
    hex_append(out, signer.previous, sizeof signer.previous);
}

enum s3_error s3_signature_verify(const struct s3_request *r, const struct s3_credential *c,
                                  str secret, struct s3_signer *out)
{
    struct s3_digest request;

    assert(c->signing != S3_UNSIGNED);
    *out = (struct s3_signer){0};
    if (c->signing == S3_V2_HEADER || c->signing == S3_V2_URL || c->signing == S3_V2_FORM)
        return s3_signature_v2_matches(r, c, secret) ? S3_OK : S3_WRONG_SIGNATURE;
    signer_init(out, c, secret);
    if (c->signing == S3_V4_FORM) {
        hmac(str_from(out->key, sizeof out->key), c->policy, out->previous);
        return is_latest(out, c->signature) ? S3_OK : S3_WRONG_SIGNATURE;
    }
    return hash_request(r, c, &request) && verify(out, REQUEST, &request, c->signature)
               ? S3_OK
               : S3_WRONG_SIGNATURE;
}

bool s3_signer_verify_chunk(struct s3_signer *s, const struct s3_digest *chunk, str signature)
{
    return verify(s, CHUNK, chunk, signature);
}

bool s3_signer_verify_trailer(struct s3_signer *s, const struct s3_digest *trailer, str signature)
{
    return verify(s, TRAILER, trailer, signature);
}
