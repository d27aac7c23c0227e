#include "cli/backup/s3_operation.h"

#include "base/base64.h"
#include "base/hex.h"
#include "base/percent.h"
#include "cli/backup/aws_config.h"
#include "cli/backup/aws_credentials.h"
#include "cli/common/progress.h"
#include "runtime/env/env_real.h"
#include "wire/s3/signature.h"
#include "wire/s3/text.h"

#include <stdio.h>
#include <time.h>

enum { REDIRECTS_MAX = 5, NAME_BYTES = 264, REGION_BYTES = 64 };

#define EXPIRED_CODES "ExpiredToken TokenRefreshRequired"
#define REVOKED_CODES                                                                              \
    "InvalidToken InvalidTokenId InvalidAccessKeyId SignatureDoesNotMatch Unauthorized"

struct route { /* how to reach a bucket */
    str scheme;
    char bucket[NAME_BYTES], authority[NAME_BYTES], region[REGION_BYTES];
    bool is_virtual_hosted;
};

static struct route configured_route;
static _Thread_local struct route latest_route; /* with the server's corrections */

struct attempt {
    struct route route;
    struct buf url;
    struct aws_credentials credentials;
    u32 redirects;
    bool has_renewed;
};

static bool copy_name(str name, char *out, size_t size)
{
    return name.len && name.len < size && http_is_field_value(name) &&
           snprintf(out, size, "%.*s", STR_ARG(name)) > 0;
}

bool s3_operations_configure(const char *endpoint)
{
    const char *style = aws_variable("QUORATE_S3_ADDRESSING", "path");
    const char *region = aws_variable("AWS_REGION",
                                      aws_variable("AWS_DEFAULT_REGION", "us-east-1"));
    struct route *route = &configured_route;
    struct aws_credentials credentials = {0};
    struct s3_url url;

    if (!endpoint)
        endpoint = aws_variable("AWS_ENDPOINT_URL_S3", aws_variable("AWS_ENDPOINT_URL", ""));
    if (!s3_url_parse(str_of(endpoint), &url))
        return s3_http_fail("an s3:// path needs --endpoint URL or AWS_ENDPOINT_URL, like "
                            "https://s3.example.com");
    if (url.target.len > 1 || !copy_name(url.authority, route->authority, NAME_BYTES))
        return s3_http_fail("the endpoint must be a host and a port, without a path");
    if (!copy_name(str_of(region), route->region, REGION_BYTES))
        return s3_http_fail("the region is too long, or contains a control character");
    route->scheme = url.scheme;
    route->is_virtual_hosted = !strcmp(style, "virtual");
    if (!route->is_virtual_hosted && strcmp(style, "path") != 0)
        return s3_http_fail("QUORATE_S3_ADDRESSING must be path or virtual");
    latest_route = *route;
    bool ok = aws_credentials_get(&credentials);
    aws_credentials_done(&credentials);
    return ok;
}

/* ---- One attempt ---- */

static void set_url(const struct s3_operation *op, struct attempt *a)
{
    str path = op->path;

    buf_clear(&a->url);
    buf_append_str(&a->url, a->route.scheme);
    if (a->route.is_virtual_hosted) {
        percent_append(&a->url, s3_take_until(&path, '/'), PERCENT_UNRESERVED);
        buf_append_u8(&a->url, '.');
    }
    buf_printf(&a->url, "%s/", a->route.authority);
    percent_append(&a->url, path, PERCENT_PATH);
    if (op->query.len) buf_printf(&a->url, "?%.*s", STR_ARG(op->query));
}

static void append_fields(const struct s3_operation *op, str authority, str token, struct buf *out)
{
    struct s3_digest hash = s3_digest_of(S3_SHA256, op->body);
    time_t now = (time_t)(env_real_wall_us() / 1000000);
    struct tm parts;
    char date[20];

    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    buf_printf(out, "Host: %.*s\nx-amz-date: %s\nx-amz-content-sha256: ", STR_ARG(authority), date);
    hex_append(out, hash.bytes, s3_digest_str(&hash).len);
    if (op->result_field) { /* PutObject and UploadPart: Object Lock requires a checksum */
        hash = s3_digest_of(S3_MD5, op->body);
        buf_append_text(out, "\nContent-MD5: ");
        base64_append(out, s3_digest_str(&hash), BASE64_PADDED);
    }
    buf_append_text(out, "\n");
    if (token.len) buf_printf(out, "x-amz-security-token: %.*s\n", STR_ARG(token));
    if (op->extra.name.len)
        buf_printf(out, "%.*s: %.*s\n", STR_ARG(op->extra.name), STR_ARG(op->extra.value));
}

/* The path bypasses s3_request_parse, because other servers allow other bucket names. */
static bool append_signature(const char *method, str target, const struct attempt *a,
                             struct buf *fields)
{
    const struct s3_key key = {a->credentials.id, a->credentials.secret, str_of(a->route.region)};
    struct buf path = {0}, query = {0};
    struct mem_arena arena = {0};
    struct s3_request request;
    str text = str_copy(buf_str(fields));

    bool ok = percent_decode(s3_take_until(&target, '?'), PERCENT_STRICT, &path);
    buf_append_text(&query, "/?");
    buf_append_str(&query, target);
    ok = ok && !s3_request_parse(&(struct s3_head){str_of(method), buf_str(&query), {text}},
                                 STR(""), &arena, &request);
    request.path = buf_str(&path);
    buf_append_text(fields, "Authorization: ");
    if (ok) s3_authorization_append(&request, &key, fields);
    buf_append_text(fields, "\n");
    str_free(&text);
    buf_done(&path);
    buf_done(&query);
    mem_arena_done(&arena);
    return ok || s3_http_fail("cannot sign a request for %.*s", STR_ARG(buf_str(&a->url)));
}

/* S3 sends the status 200 before a copy or a completion has ended. If the operation then fails, the
 * body has an error or nothing at all. */
static bool is_confirmed(const struct s3_operation *op)
{
    if (op->result) return op->answer.root && s3_xml_is(op->answer.root, op->result);
    return !op->result_field || s3_http_field(&op->answer, op->result_field).len;
}

static bool send_once(struct s3_operation *op, struct attempt *a)
{
    struct buf fields = {0};
    struct s3_url url;

    s3_http_response_done(&op->answer);
    if (!s3_url_parse(buf_str(&a->url), &url) ||
        !(str_equal(url.scheme, a->route.scheme) || str_equal(url.scheme, STR("https://"))))
        return s3_http_fail("%s redirects to the invalid or unencrypted address %.*s",
                            configured_route.authority, STR_ARG(buf_str(&a->url)));
    if (!aws_credentials_get(&a->credentials)) return false;
    append_fields(op, url.authority, a->credentials.token, &fields);
    bool wants_data = op->object_bytes_max || str_equal(op->extra.name, STR("Range"));
    bool ok = append_signature(op->method, url.target, a, &fields) &&
              s3_http_send(&(struct s3_http_request){op->method, buf_str(&a->url), buf_str(&fields),
                                                     op->body, wants_data, op->object_bytes_max},
                           &op->answer);
    buf_done(&fields);
    if (!ok || is_confirmed(op)) return ok;
    return s3_http_fail("%.*s answers %u without %s", STR_ARG(url.authority), op->answer.status,
                        op->result ? op->result : op->result_field);
}

/* ---- After a failure ---- */

static bool correct_region(const struct s3_http_response *answer, struct route *route)
{
    str region = s3_http_field(answer, "x-amz-bucket-region");

    if (!region.len && answer->root) region = s3_xml_text(answer->root, "Region");
    return !str_equal(region, str_of(route->region)) &&
           copy_name(region, route->region, REGION_BYTES);
}

/* A PermanentRedirect has no Location. Its Endpoint may begin with the bucket's name. */
static bool correct_endpoint(const struct s3_http_response *answer, struct route *route)
{
    str endpoint = answer->root ? s3_xml_text(answer->root, "Endpoint") : STR(""), rest = endpoint;
    bool has_bucket = s3_take_prefix(&rest, route->bucket) && s3_take_prefix(&rest, ".");

    return copy_name(has_bucket ? rest : endpoint, route->authority, NAME_BYTES);
}

static bool follow_redirect(const struct s3_operation *op, struct attempt *a)
{
    const struct s3_http_response *answer = &op->answer;
    bool is_redirect = answer->status / 100 == 3;

    if (a->redirects == REDIRECTS_MAX || (!is_redirect && answer->status != 400)) return false;
    bool has_new_region = correct_region(answer, &a->route);
    if (answer->location.len) {
        buf_clear(&a->url);
        buf_append_str(&a->url, buf_str(&answer->location));
    } else if (is_redirect && correct_endpoint(answer, &a->route)) {
        set_url(op, a);
    } else if (!has_new_region) {
        return false;
    }
    a->redirects++;
    return true;
}

/* An expired token is worth waiting for: another program may be about to rewrite the file. */
static bool renew_credentials(const struct s3_http_response *answer, struct attempt *a)
{
    if (s3_http_has_code(answer, EXPIRED_CODES))
        return aws_credentials_renew(&a->credentials) || a->credentials.is_renewable;
    if (a->has_renewed || !s3_http_has_code(answer, REVOKED_CODES)) return false;
    a->has_renewed = true;
    return aws_credentials_renew(&a->credentials);
}

bool s3_operation_run(struct s3_operation *op)
{
    struct attempt a = {.route = configured_route};
    struct backoff retry = S3_RETRY;
    str path = op->path;
    bool ok = true;

    if (!copy_name(s3_take_until(&path, '/'), a.route.bucket, NAME_BYTES))
        return s3_http_fail("%s", s3_errors[S3_BAD_BUCKET_NAME].message);
    if (!strcmp(a.route.bucket, latest_route.bucket)) a.route = latest_route;
    retry.pauses_max = op->retries_max;
    set_url(op, &a);
    while (ok && !send_once(op, &a))
        ok = follow_redirect(op, &a) ||
             ((renew_credentials(&op->answer, &a) || op->answer.is_transient) &&
              !progress_is_stopped() && backoff_wait(&retry));
    if (ok) latest_route = a.route;
    aws_credentials_done(&a.credentials);
    buf_done(&a.url);
    return ok;
}
