#include "wire/s3/operation.h"

#include "wire/s3/text.h"

/* Any operation may have these. The x-amz parameters are checked as headers. */
#define COMMON_PARAMETERS                                                                          \
    "x-id x-amz-* X-Amz-* AWSAccessKeyId Expires Signature content-md5 content-type Content-MD5 "  \
    "Content-Type Cache-Control"
#define COMMON_HEADERS                                                                             \
    "algorithm api-version credential date expires signature signedheaders user-agent "            \
    "content-sha256 security-token "                                                               \
    "decoded-content-length trailer sdk-checksum-algorithm checksum-*"
/* These ask for what is so anyway: one owner, one storage class, no charges and no locks. */
#define HEADERS_WITHOUT_EFFECT                                                                     \
    "acl=private acl=bucket-owner-full-control acl=bucket-owner-read object-ownership "            \
    "expected-bucket-owner=quorate source-expected-bucket-owner=quorate request-payer mfa "        \
    "bypass-governance-retention object-lock-legal-hold=OFF bucket-object-lock-enabled=false "     \
    "bucket-object-lock-enabled=False server-side-encryption-bucket-key-enabled "                  \
    "transition-default-minimum-object-size storage-class=STANDARD storage-class=STANDARD_IA "     \
    "storage-class=REDUCED_REDUNDANCY storage-class=ONEZONE_IA storage-class=GLACIER_IR "          \
    "storage-class=INTELLIGENT_TIERING"
#define OWNER_CONDITIONS "expected-bucket-owner source-expected-bucket-owner"
#define OBJECT_SUBRESOURCES                                                                        \
    "acl annotation attributes legal-hold restore retention select tagging torrent uploadId "      \
    "uploads"

enum resource { SERVICE, BUCKET, OBJECT };

static const struct row {
    const char *name, *method;
    enum resource resource;
    const char *selectors, *parameters, *headers;
} rows[] = {
#define OPERATION(id, ...) {__VA_ARGS__},
#include "wire/s3/operations.def"
#undef OPERATION
};

const char *s3_operation_name(enum s3_operation operation) { return rows[operation].name; }

static bool matches(str pattern, struct http_field field)
{
    str name = s3_take_until(&pattern, '=');

    if (name.len && name.at[name.len - 1] == '*')
        return str_begins(field.name, str_from(name.at, name.len - 1));
    return name.len && str_equal(name, field.name) &&
           (!pattern.len || str_equal(pattern, field.value));
}

static bool allows(const char *patterns, struct http_field field)
{
    for (str rest = str_of(patterns); rest.len;)
        if (matches(s3_take_until(&rest, ' '), field)) return true;
    return false;
}

static bool has_selector(const struct s3_request *r, str selector)
{
    struct http_field_list fields = str_begins(selector, STR("x-amz-")) ? r->amz : r->query;

    for (u32 i = 0; i < fields.count; i++)
        if (matches(selector, fields.at[i])) return true;
    return false;
}

static bool selects(const struct row *row, const struct s3_request *r)
{
    enum resource resource = r->key.len ? OBJECT : r->bucket.len ? BUCKET : SERVICE;

    if (row->resource != resource || !str_equal(r->method, str_of(row->method))) return false;
    for (str rest = str_of(row->selectors); rest.len;)
        if (!has_selector(r, s3_take_until(&rest, ' '))) return false;
    return true;
}

/* Browsers and caches add parameters of their own to the URL of an object. */
static bool ignores(const struct row *row, struct http_field parameter)
{
    return (row == &rows[S3_GET_OBJECT] || row == &rows[S3_HEAD_OBJECT]) &&
           !allows(OBJECT_SUBRESOURCES, parameter);
}

static bool is_read(const struct row *row)
{
    return !strcmp(row->method, "GET") || !strcmp(row->method, "HEAD");
}

/* No header can make a read change data, but a reader's key or expected owner asks for protection. */
static bool accepts_header(const struct row *row, struct http_field header)
{
    if (allows(row->headers, header) || allows(COMMON_HEADERS, header) ||
        allows(HEADERS_WITHOUT_EFFECT, header))
        return true;
    return is_read(row) && !allows("server-side-encryption* " OWNER_CONDITIONS, header);
}

/* The headers are sorted, so a valid request for KMS is refused before its key's id. */
static enum s3_error refusal_of(const struct row *row, struct http_field header)
{
    if (allows(OWNER_CONDITIONS, header)) return S3_WRONG_OWNER;
    if (allows("server-side-encryption-aws-kms-key-id", header) ||
        (allows("server-side-encryption", header) &&
         (is_read(row) || !str_begins(header.value, STR("aws:")))))
        return S3_BAD_ARGUMENT;
    return S3_UNKNOWN_HEADER;
}

enum s3_error s3_operation_of(const struct s3_request *r, enum s3_operation *out, str *refused)
{
    const struct row *row = rows;

    *refused = r->query.count ? r->query.at[0].name : r->method;
    while (!selects(row, r))
        if (++row == rows + S3_OPERATIONS) return S3_UNKNOWN_OPERATION;
    for (u32 i = 0; i < r->query.count; i++) {
        struct http_field f = r->query.at[i];
        *refused = f.name;
        if (!allows(row->selectors, f) && !allows(row->parameters, f) &&
            !allows(COMMON_PARAMETERS, f) && !ignores(row, f))
            return S3_UNKNOWN_OPERATION;
    }
    for (u32 i = 0; i < r->amz.count; i++) {
        struct http_field f = r->amz.at[i];
        *refused = f.name;
        s3_take_prefix(&f.name, "x-amz-");
        if (!accepts_header(row, f)) return refusal_of(row, f);
    }
    *out = (enum s3_operation)(row - rows);
    return S3_OK;
}
