#include "cli/backup/s3_client.h"

#include "base/hex.h"
#include "base/percent.h"
#include "cli/client/backoff.h"
#include "cli/common/progress.h"
#include "cli/common/read_file.h"
#include "runtime/env/env_real.h"
#include "wire/s3/signature.h"
#include "wire/s3/text.h"
#include "wire/s3/xml.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { ANSWER_MS = 120000, PAUSE_MS = 50, PAUSE_MS_MAX = 2000, PARTS_MAX = 10000 };
#define RETRY_TIME (60 * NANOS_SEC)

static struct {
    struct http_place place;
    char host[NODE_HOST_MAX + 8];
    struct s3_key key;
    str token;
    struct buf credentials_file;
    char problem[600];
} s3_here;

static bool fail(const char *format, ...) PRINTF_LIKE(1, 2);
static bool fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(s3_here.problem, sizeof s3_here.problem, format, args);
    va_end(args);
    return false;
}

const char *s3_client_problem(void) { return s3_here.problem; }

/* ---- Configuration ---- */

static const char *variable(const char *name, const char *fallback)
{
    const char *value = getenv(name);

    return value && *value ? value : fallback;
}

/* `name = value` in a [profile] of the shared credentials file. */
static str file_setting(const char *name)
{
    str wanted = str_of(variable("AWS_PROFILE", "default"));
    bool is_in_profile = false;

    for (str rest = buf_str(&s3_here.credentials_file); rest.len;) {
        str line = without_blanks(s3_take_until(&rest, '\n'));
        if (s3_take_prefix(&line, "["))
            is_in_profile = str_equal(s3_take_until(&line, ']'), wanted);
        else if (is_in_profile && str_is_word(s3_trim(s3_take_until(&line, '=')), name))
            return s3_trim(line);
    }
    return STR("");
}

static void read_credentials(void)
{
    char path[600];

    s3_here.key = (struct s3_key){
        str_of(variable("AWS_ACCESS_KEY_ID", "")), str_of(variable("AWS_SECRET_ACCESS_KEY", "")),
        str_of(variable("AWS_REGION", variable("AWS_DEFAULT_REGION", "us-east-1")))};
    s3_here.token = str_of(variable("AWS_SESSION_TOKEN", ""));
    (void)snprintf(path, sizeof path, "%s/.aws/credentials", variable("HOME", ""));
    if (s3_here.key.id.len ||
        !read_file(variable("AWS_SHARED_CREDENTIALS_FILE", path), MIB, &s3_here.credentials_file))
        return;
    s3_here.key.id = file_setting("aws_access_key_id");
    s3_here.key.secret = file_setting("aws_secret_access_key");
    s3_here.token = file_setting("aws_session_token");
}

bool s3_client_configure(const char *endpoint)
{
    str url = str_of(endpoint ? endpoint
                              : variable("AWS_ENDPOINT_URL_S3", variable("AWS_ENDPOINT_URL", "")));
    bool is_tls = s3_take_prefix(&url, "https://");
    char address[sizeof s3_here.host + 8];

    if (!is_tls && !s3_take_prefix(&url, "http://"))
        return fail("an s3:// path needs --endpoint URL or AWS_ENDPOINT_URL, like "
                    "https://s3.example.com");
    str host = s3_take_until(&url, '/');
    (void)snprintf(s3_here.host, sizeof s3_here.host, "%.*s", STR_ARG(host));
    (void)snprintf(address, sizeof address, "%s:%d", s3_here.host, is_tls ? 443 : 80);
    if (url.len || host.len >= sizeof s3_here.host ||
        !(place_parse(s3_here.host, &s3_here.place) || place_parse(address, &s3_here.place)))
        return fail("the endpoint must be a host of at most %d bytes and a port, without a path",
                    NODE_HOST_MAX - 1);
    s3_here.place.tls = is_tls ? PLACE_TLS_OF_S3 : PLACE_TLS_NEVER;
    read_credentials();
    if (!http_is_field_value(s3_here.key.id) || !http_is_field_value(s3_here.token) ||
        !http_is_field_value(s3_here.key.region) || !http_is_field_value(host))
        return fail("the endpoint, the region or the credentials contain a control character");
    return (s3_here.key.id.len && s3_here.key.secret.len) ||
           fail("an s3:// path needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile in "
                "the shared credentials file");
}

/* ---- One request ---- */

struct call {
    const char *method;
    str path, query, body; /* the path has no scheme; the query is encoded */
    struct http_field extra;
    /* What confirms a write: the root element of the answer, or a field of its head. */
    const char *result, *result_field;

    struct http_answer answer;
    struct buf fields;
    struct mem_arena arena;
    const struct s3_element *root; /* NULL: the answer is no XML */
};

static str without_scheme(const char *path) { return str_of(path + strlen(S3_CLIENT_SCHEME)); }

static void call_done(struct call *c)
{
    http_answer_done(&c->answer);
    buf_done(&c->fields);
    mem_arena_done(&c->arena);
}

/* The signature is made from the parsed request, as a server checks it. */
static bool append_signed_fields(struct call *c, str target, struct buf *out)
{
    struct s3_digest hash = s3_digest_of(S3_SHA256, c->body);
    time_t now = (time_t)(env_real_wall_us() / 1000000);
    struct s3_request request;
    struct tm fields;
    char date[20];

    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &fields));
    buf_printf(out, "Host: %s\nx-amz-date: %s\nx-amz-content-sha256: ", s3_here.host, date);
    hex_append(out, hash.bytes, s3_digest_str(&hash).len);
    buf_append_text(out, "\n");
    if (s3_here.token.len) buf_printf(out, "x-amz-security-token: %.*s\n", STR_ARG(s3_here.token));
    if (c->extra.name.len)
        buf_printf(out, "%.*s: %.*s\n", STR_ARG(c->extra.name), STR_ARG(c->extra.value));
    str text = str_copy(buf_str(out));
    enum s3_error error = s3_request_parse(&(struct s3_head){str_of(c->method), target, {text}},
                                           STR(""), &c->arena, &request);
    buf_append_text(out, "Authorization: ");
    if (!error) s3_authorization_append(&request, &s3_here.key, out);
    buf_append_text(out, "\n");
    str_free(&text);
    return !error || fail("%s", s3_errors[error].message);
}

static bool ask_once(struct call *c)
{
    struct buf target = {0}, fields = {0};

    call_done(c);
    buf_append_u8(&target, '/');
    percent_append(&target, c->path, PERCENT_PATH);
    if (c->query.len) buf_printf(&target, "?%.*s", STR_ARG(c->query));
    bool is_valid = append_signed_fields(c, buf_str(&target), &fields);
    buf_append_u8(&target, 0);
    if (is_valid)
        http_ask(&(struct http_request){.place = s3_here.place,
                                        .method = c->method,
                                        .path = (const char *)buf_bytes(&target),
                                        .body = c->body,
                                        .timeout_ms = ANSWER_MS,
                                        .own_fields = {buf_str(&fields)},
                                        .answer_fields = &c->fields},
                 &c->answer);
    bool is_data = str_equal(c->extra.name, STR("Range")) && c->answer.status / 100 == 2;
    str document = without_blanks(buf_str(&c->answer.body)); /* blanks keep a slow answer alive */
    if (is_data || !document.len || s3_xml_parse(document, &c->arena, &c->root)) c->root = NULL;
    buf_done(&target);
    buf_done(&fields);
    return is_valid;
}

static str answer_field(const struct call *c, const char *name)
{
    return http_fields_get((struct http_fields){buf_str(&c->fields)}, name);
}

/* S3 sends the status 200 before a copy or a completion has ended. If the operation then fails, the
 * body has an error or nothing at all. */
static bool is_confirmed(const struct call *c)
{
    if (c->result) return c->root && s3_xml_is(c->root, c->result);
    return !c->result_field || answer_field(c, c->result_field).len;
}

static bool ask(struct call *c)
{
    struct backoff retry = {
        .pause_ms = PAUSE_MS, .pause_ms_max = PAUSE_MS_MAX, .timeout = RETRY_TIME};

    while (ask_once(c)) {
        const struct http_answer *a = &c->answer;
        bool is_error = c->root && s3_xml_is(c->root, "Error");
        bool is_accepted = a->whole && a->status / 100 == 2;
        if (is_accepted && !is_error && is_confirmed(c)) return true;
        if (is_error)
            fail("%s answers %.*s: %.*s", s3_here.host, STR_ARG(s3_xml_text(c->root, "Code")),
                 STR_ARG(s3_xml_text(c->root, "Message")));
        else if (is_accepted)
            fail("%s answers %u without %s", s3_here.host, a->status,
                 c->result ? c->result : c->result_field);
        else if (a->whole)
            fail("%s answers %u", s3_here.host, a->status);
        else
            fail("%s", a->problem);
        bool is_transient = a->whole ? is_accepted || a->status == 429 || a->status == 500 ||
                                           (a->status >= 502 && a->status <= 504)
                                     : !a->refused;
        if (!is_transient || progress_is_stopped() || !backoff_wait(&retry)) break;
    }
    return false;
}

static bool ask_and_forget(struct call c)
{
    bool ok = ask(&c);

    call_done(&c);
    return ok;
}

/* ---- Operations ---- */

/* Content-Range: bytes FIRST-LAST/SIZE */
static bool has_range(const struct call *c, u64 offset, u64 *size)
{
    str rest = answer_field(c, "content-range");
    u64 first;

    s3_take_until(&rest, ' ');
    bool begins_there = s3_read_decimal(s3_take_until(&rest, '-'), &first) && first == offset;
    s3_take_until(&rest, '/');
    return begins_there && s3_read_decimal(rest, size);
}

bool s3_client_read(const char *path, u64 offset, u64 length, struct buf *out, u64 *size)
{
    char range[64];

    (void)snprintf(range, sizeof range, "bytes=%lu-%lu", offset, offset + length - 1);
    struct call c = {"GET", without_scheme(path), .extra = {STR("Range"), str_of(range)}};
    bool ok = ask(&c);
    *size = c.answer.status == 416 ? offset : c.answer.body.len;
    if (ok && !(c.answer.status == 206 ? has_range(&c, offset, size) : !offset))
        ok = fail("%s does not serve ranges", s3_here.host);
    if (ok) buf_append_str(out, buf_str(&c.answer.body));
    ok |= c.answer.status == 416;
    call_done(&c);
    return ok;
}

bool s3_client_put(const char *path, str body)
{
    return ask_and_forget(
        (struct call){"PUT", without_scheme(path), .body = body, .result_field = "ETag"});
}

/* A repeated request may be refused because of its own first attempt. The token tells. */
bool s3_client_claim(const char *path, bool *is_taken)
{
    struct buf token = {0}, found = {0};
    u64 size;

    buf_printf(&token, "%016lx\n", env_real_random());
    struct call c = {"PUT", without_scheme(path), .body = buf_str(&token),
                     .extra = {STR("If-None-Match"), STR("*")}, .result_field = "ETag"};
    bool ok = ask(&c) || c.answer.status == 501;
    *is_taken = c.answer.status == 412 || c.answer.status == 409;
    if (*is_taken && s3_client_read(path, 0, token.len, &found, &size))
        *is_taken = !(ok = str_equal(buf_str(&found), buf_str(&token)));
    call_done(&c);
    buf_done(&token);
    buf_done(&found);
    return ok || *is_taken;
}

bool s3_client_copy(const char *from, const char *to)
{
    struct buf source = {0};

    percent_append(&source, without_scheme(from), PERCENT_PATH);
    bool ok = ask_and_forget((struct call){"PUT", without_scheme(to),
                                           .extra = {STR("x-amz-copy-source"), buf_str(&source)},
                                           .result = "CopyObjectResult"});
    buf_done(&source);
    return ok;
}

bool s3_client_delete(const char *path)
{
    return ask_and_forget((struct call){"DELETE", .path = without_scheme(path)});
}

bool s3_client_list(const char *dir, struct buf *names)
{
    str prefix = without_scheme(dir);
    struct call c = {"GET", .path = s3_take_until(&prefix, '/')};
    struct buf query = {0};

    buf_append_text(&query, "list-type=2&prefix=");
    percent_append(&query, prefix, PERCENT_UNRESERVED);
    buf_append_text(&query, "%2F");
    c.query = buf_str(&query);
    bool ok = ask(&c) && ((c.root && s3_xml_is(c.root, "ListBucketResult")) ||
                          fail("%s sends no listing", s3_here.host));
    for (const struct s3_element *e = ok ? c.root->children : NULL; e; e = e->next) {
        str key = s3_xml_text(e, "Key");
        size_t skipped = prefix.len + 1;
        if (key.len > skipped && str_begins(key, prefix))
            buf_printf(names, "%.*s%c", (int)(key.len - skipped), key.at + skipped, 0);
    }
    call_done(&c);
    buf_done(&query);
    return ok;
}

bool s3_client_is_cluster(const char *path, str cluster)
{
    str rest = without_scheme(path);
    struct call c = {"GET", s3_take_until(&rest, '/'), .query = STR("location")};
    bool is = ask(&c) && cluster.len && str_equal(answer_field(&c, "x-quorate-cluster"), cluster);

    call_done(&c);
    return is;
}

/* ---- Multipart uploads ---- */

static bool begin_upload(struct s3_upload *u, const char *path)
{
    struct call c = {"POST", without_scheme(path), .query = STR("uploads")};
    bool ok = ask(&c);
    str id = ok && c.root ? s3_xml_text(c.root, "UploadId") : STR("");

    if (id.len) buf_append_text(&u->id, "uploadId=");
    percent_append(&u->id, id, PERCENT_UNRESERVED);
    buf_append_text(&u->parts, "<CompleteMultipartUpload>");
    call_done(&c);
    return u->id.len || (ok && fail("%s names no upload", s3_here.host));
}

bool s3_upload_add(struct s3_upload *u, const char *path, str part)
{
    struct buf query = {0};

    if (u->count == PARTS_MAX) return fail("the file is too large for one upload");
    if (!u->id.len && !begin_upload(u, path)) return false;
    buf_printf(&query, "partNumber=%u&%.*s", ++u->count, STR_ARG(buf_str(&u->id)));
    struct call c = {"PUT", without_scheme(path), buf_str(&query), .body = part,
                     .result_field = "ETag"};
    bool ok = ask(&c);
    buf_printf(&u->parts, "<Part><PartNumber>%u</PartNumber>", u->count);
    s3_xml_put(&u->parts, "ETag", answer_field(&c, "etag"));
    buf_append_text(&u->parts, "</Part>");
    call_done(&c);
    buf_done(&query);
    return ok;
}

bool s3_upload_complete(struct s3_upload *u, const char *path)
{
    buf_append_text(&u->parts, "</CompleteMultipartUpload>");
    bool ok = ask_and_forget((struct call){"POST", without_scheme(path), buf_str(&u->id),
                                           .body = buf_str(&u->parts),
                                           .result = "CompleteMultipartUploadResult"});
    if (ok) buf_clear(&u->id);
    return ok;
}

void s3_upload_done(struct s3_upload *u, const char *path)
{
    if (u->id.len) {
        struct call c = {"DELETE", without_scheme(path), .query = buf_str(&u->id)};
        ask_once(&c);
        call_done(&c);
    }
    buf_done(&u->id);
    buf_done(&u->parts);
}
