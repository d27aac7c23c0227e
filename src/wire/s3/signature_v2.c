/* Signature version 2, which boto3 and aws-cli 1 use by default in presigned URLs. */
#include "base/base64.h"
#include "wire/s3/signature.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#define MAC_BYTES 20

/* The signed parameters, of those that operations.def has. The others do not change what is accessed. */
static bool is_subresource(str name)
{
    static const char *const names[] = {"cors",        "delete",         "lifecycle",   "location",
                                        "partNumber",  "tagging",        "uploadId",    "uploads",
                                        "versionId",   "versions",       "accelerate",  "acl",
                                        "logging",     "notification",   "object-lock", "policy",
                                        "replication", "requestPayment", "versioning",  "website"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equal(name, str_of(names[i]))) return true;
    return str_begins(name, STR("response-")) || str_equal(name, STR("quorate-link"));
}

static void put_line(str text, struct buf *out)
{
    buf_append_str(out, text);
    buf_append_u8(out, '\n');
}

static void put_resource(const struct s3_request *r, struct buf *out)
{
    u8 separator = '?';

    if (r->is_virtual_hosted || !r->key.len) buf_printf(out, "/%.*s", STR_ARG(r->bucket));
    if (r->bucket.len) buf_append_str(out, r->key.len ? r->sent_path : STR("/"));
    for (u32 i = 0; i < r->query.count; i++) {
        struct http_field parameter = r->query.at[i];
        if (!is_subresource(parameter.name)) continue;
        buf_append_u8(out, separator);
        buf_append_str(out, parameter.name);
        if (parameter.value.len) buf_append_u8(out, '=');
        buf_append_str(out, parameter.value);
        separator = '&';
    }
}

static void put_request(const struct s3_request *r, str expires, struct buf *out)
{
    put_line(r->method, out);
    put_line(s3_field(r->headers, "content-md5"), out);
    put_line(s3_field(r->headers, "content-type"), out);
    put_line(expires, out);
    for (u32 i = 0; i < r->amz.count; i++) {
        buf_append_str(out, r->amz.at[i].name);
        buf_append_u8(out, ':');
        put_line(r->amz.at[i].value, out);
    }
    put_resource(r, out);
}

bool s3_signature_v2_matches(const struct s3_request *r, const struct s3_credential *c, str secret)
{
    u8 given[MAC_BYTES], wanted[MAC_BYTES];
    struct buf text = {0};

    if (c->signing == S3_V2_FORM)
        buf_append_str(&text, c->policy);
    else
        put_request(r, c->time, &text);
    if (!HMAC(EVP_sha1(), secret.at, (int)secret.len, buf_bytes(&text), text.len, wanted, NULL))
        panic("OpenSSL cannot compute an HMAC");
    buf_done(&text);
    return base64_read_exact(c->signature, BASE64_PADDED, given, sizeof given) &&
           !CRYPTO_memcmp(given, wanted, sizeof given);
}
