/* Finds a request's signature, and checks what needs no secret. See signature.h. */
#include "wire/http/date.h"
#include "wire/s3/signature.h"
#include "wire/s3/text.h"

#define ALGORITHM       "AWS4-HMAC-SHA256"
#define SKEW_MAX_S      900
#define URL_LASTS_MAX_S 604800
#define DATE_BYTES      8

/* KEY-ID/DATE/REGION/s3/aws4_request */
static bool read_scope(str text, struct s3_credential *c)
{
    c->key_id = s3_take_until(&text, '/');
    c->scope = text;
    str date = s3_take_until(&text, '/');
    s3_take_until(&text, '/');
    return c->key_id.len && c->scope.len <= S3_SCOPE_BYTES_MAX && date.len == DATE_BYTES &&
           str_begins(c->time, date) && str_equal(text, STR("s3/aws4_request"));
}

static bool is_listed(str names, str name)
{
    while (names.len)
        if (str_equal(s3_take_until(&names, ';'), name)) return true;
    return false;
}

/* Otherwise whoever has a presigned PUT could add x-amz-copy-source, and read with the signer's rights. */
static enum s3_error check_signed_headers(const struct s3_request *r, const struct s3_credential *c)
{
    for (u32 i = 0; i < r->headers.count; i++) {
        str name = r->headers.at[i].name;
        /* A header's signature covers this value in any case. In a URL it can only add a check. */
        if (str_equal(name, STR("x-amz-content-sha256"))) continue;
        if (str_begins(name, STR("x-amz-")) && !is_listed(c->signed_headers, name))
            return S3_UNSIGNED_HEADER;
    }
    return is_listed(c->signed_headers, STR("host")) ? S3_OK : S3_UNSIGNED_HEADER;
}

static bool is_recent(i64 signed_at, i64 now_s)
{
    return signed_at >= now_s - SKEW_MAX_S && signed_at <= now_s + SKEW_MAX_S;
}

/* s3cmd writes the zone as +0000, which no HTTP date has. */
static bool parse_v2_date(str text, i64 *out)
{
    str before_zone = s3_take_until(&text, '+');
    struct buf date = {0};

    if (text.len && !str_equal(text, STR("0000"))) return false;
    buf_append_str(&date, before_zone);
    if (text.len) buf_append_text(&date, "GMT");
    bool is_valid = http_parse_date(buf_str(&date), out);
    buf_done(&date);
    return is_valid;
}

/* x-amz-date is signed among the x-amz headers, and then Date is not. */
static enum s3_error parse_v2_header(const struct s3_request *r, str text, i64 now_s,
                                     struct s3_credential *c)
{
    str date = s3_field(r->headers, "x-amz-date");
    i64 signed_at;

    c->signing = S3_V2_HEADER;
    c->key_id = s3_take_until(&text, ':');
    c->signature = text;
    if (!date.at) c->time = date = s3_field(r->headers, "date");
    if (!c->key_id.len || !c->signature.len || !parse_v2_date(date, &signed_at))
        return S3_BAD_AUTHORIZATION;
    return is_recent(signed_at, now_s) ? S3_OK : S3_CLOCK_SKEW;
}

static enum s3_error parse_header(const struct s3_request *r, str text, i64 now_s,
                                  struct s3_credential *c)
{
    str scope = {0};
    i64 signed_at;

    if (s3_take_prefix(&text, "AWS ")) return parse_v2_header(r, text, now_s, c);
    if (!s3_take_prefix(&text, ALGORITHM " ")) return S3_UNKNOWN_SIGNATURE;
    while (text.len) {
        str value = s3_trim(s3_take_until(&text, ','));
        str *field = s3_take_prefix(&value, "Credential=")      ? &scope
                     : s3_take_prefix(&value, "SignedHeaders=") ? &c->signed_headers
                     : s3_take_prefix(&value, "Signature=")     ? &c->signature
                                                                : NULL;
        if (!field || field->at) return S3_BAD_AUTHORIZATION;
        *field = value;
    }
    c->time = s3_field(r->headers, "x-amz-date");
    if (!c->signature.len || !s3_read_amz_date(c->time, &signed_at) || !read_scope(scope, c))
        return S3_BAD_AUTHORIZATION;
    if (!s3_field(r->headers, "x-amz-content-sha256").len) return S3_BAD_PAYLOAD_HASH;
    return is_recent(signed_at, now_s) ? check_signed_headers(r, c) : S3_CLOCK_SKEW;
}

static enum s3_error parse_v4_url(const struct s3_request *r, i64 now_s, struct s3_credential *c)
{
    i64 signed_at;
    u64 lasts_s;

    c->time = s3_field(r->query, "X-Amz-Date");
    c->signature = s3_field(r->query, "X-Amz-Signature");
    c->signed_headers = s3_field(r->query, "X-Amz-SignedHeaders");
    if (!str_equal(s3_field(r->query, "X-Amz-Algorithm"), STR(ALGORITHM)) || !c->signature.len ||
        !s3_read_amz_date(c->time, &signed_at) ||
        !read_scope(s3_field(r->query, "X-Amz-Credential"), c) ||
        !s3_read_decimal(s3_field(r->query, "X-Amz-Expires"), &lasts_s) ||
        lasts_s > URL_LASTS_MAX_S)
        return S3_BAD_PRESIGNATURE;
    if (signed_at > now_s + SKEW_MAX_S) return S3_CLOCK_SKEW;
    if (signed_at + (i64)lasts_s < now_s) return S3_EXPIRED;
    return check_signed_headers(r, c);
}

static enum s3_error parse_v2_url(const struct s3_request *r, i64 now_s, struct s3_credential *c)
{
    u64 expires_at;

    c->key_id = s3_field(r->query, "AWSAccessKeyId");
    c->signature = s3_field(r->query, "Signature");
    c->time = s3_field(r->query, "Expires");
    if (!c->key_id.len || !c->signature.len || !s3_read_decimal(c->time, &expires_at))
        return S3_BAD_PRESIGNATURE;
    return (i64)expires_at < now_s ? S3_EXPIRED : S3_OK;
}

enum s3_error s3_credential_parse(const struct s3_request *r, i64 now_s, struct s3_credential *out)
{
    str header = s3_field(r->headers, "authorization");
    bool is_v4_url = s3_field(r->query, "X-Amz-Algorithm").at ||
                     s3_field(r->query, "X-Amz-Signature").at;
    bool is_v2_url = s3_field(r->query, "AWSAccessKeyId").at || s3_field(r->query, "Signature").at;

    *out = (struct s3_credential){.signing = header.at   ? S3_V4_HEADER
                                             : is_v4_url ? S3_V4_URL
                                             : is_v2_url ? S3_V2_URL
                                                         : S3_UNSIGNED};
    if ((header.at != NULL) + is_v4_url + is_v2_url > 1) return S3_TWO_SIGNATURES;
    switch (out->signing) {
    case S3_V4_HEADER: return parse_header(r, header, now_s, out);
    case S3_V4_URL: return parse_v4_url(r, now_s, out);
    case S3_V2_URL: return parse_v2_url(r, now_s, out);
    default: return S3_OK;
    }
}

enum s3_error s3_credential_of_form(struct http_field_list fields, struct s3_credential *out)
{
    str algorithm = s3_field(fields, "x-amz-algorithm");

    *out = (struct s3_credential){.policy = s3_field(fields, "policy")};
    if (algorithm.at) {
        out->signing = S3_V4_FORM;
        out->time = s3_field(fields, "x-amz-date");
        out->signature = s3_field(fields, "x-amz-signature");
        if (!str_equal(algorithm, STR(ALGORITHM))) return S3_UNKNOWN_SIGNATURE;
        if (!read_scope(s3_field(fields, "x-amz-credential"), out)) return S3_BAD_PRESIGNATURE;
    } else {
        out->key_id = s3_field(fields, "awsaccesskeyid");
        out->signature = s3_field(fields, "signature");
        if (!out->key_id.at) return S3_OK;
        out->signing = S3_V2_FORM;
    }
    return out->signature.len && out->policy.len ? S3_OK : S3_BAD_PRESIGNATURE;
}
