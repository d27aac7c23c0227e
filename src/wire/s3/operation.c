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

enum s3_error s3_operation_of(const struct s3_request *r, enum s3_operation *out)
{
    const struct row *row = rows;

    while (!selects(row, r))
        if (++row == rows + S3_OPERATIONS) return S3_UNKNOWN_OPERATION;
    for (u32 i = 0; i < r->query.count; i++) {
        struct http_field f = r->query.at[i];
        if (!allows(row->selectors, f) && !allows(row->parameters, f) &&
            !allows(COMMON_PARAMETERS, f) && !ignores(row, f))
            return S3_UNKNOWN_OPERATION;
    }
    for (u32 i = 0; i < r->amz.count; i++) {
        struct http_field f = r->amz.at[i];
        s3_take_prefix(&f.name, "x-amz-");
        if (!allows(row->headers, f) && !allows(COMMON_HEADERS, f)) return S3_UNKNOWN_HEADER;
    }
    *out = (enum s3_operation)(row - rows);
    return S3_OK;
}
