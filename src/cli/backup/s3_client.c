#include "cli/backup/s3_client.h"

#include "base/percent.h"
#include "cli/backup/s3_operation.h"
#include "runtime/env/env_real.h"
#include "wire/s3/text.h"

#include <stdio.h>

enum { ABORT_RETRIES = 4 };

bool s3_client_configure(const char *endpoint) { return s3_operations_configure(endpoint); }
const char *s3_client_problem(void) { return s3_http_problem(); }

static str without_scheme(const char *path) { return str_of(path + strlen(S3_CLIENT_SCHEME)); }

static bool ask_and_forget(struct s3_operation c)
{
    bool ok = s3_operation_run(&c);

    s3_http_response_done(&c.answer);
    return ok;
}

/* ---- Operations ---- */

/* Content-Range: bytes FIRST-LAST/SIZE */
static bool has_range(const struct s3_operation *c, u64 offset, u64 *size)
{
    str rest = s3_http_field(&c->answer, "content-range");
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
    struct s3_operation c = {"GET", without_scheme(path), .extra = {STR("Range"), str_of(range)}};
    bool ok = s3_operation_run(&c);
    *size = c.answer.status == 416 ? offset : c.answer.body.len;
    if (ok && !(c.answer.status == 206 ? has_range(&c, offset, size) : !offset))
        ok = s3_http_fail("the server does not serve ranges");
    if (ok) buf_append_str(out, buf_str(&c.answer.body));
    ok |= c.answer.status == 416;
    s3_http_response_done(&c.answer);
    return ok;
}

bool s3_client_exists(const char *path, bool *out)
{
    struct s3_operation c = {"GET", without_scheme(path),
                             .extra = {STR("Range"), STR("bytes=0-0")}};

    *out = s3_operation_run(&c) || c.answer.status == 416;
    bool ok = *out || c.answer.status == 404;
    s3_http_response_done(&c.answer);
    return ok;
}

bool s3_client_has_size(const char *path, u64 bytes)
{
    struct buf first = {0};
    u64 size;
    bool has = s3_client_read(path, 0, 1, &first, &size) && size == bytes;

    buf_done(&first);
    return has;
}

bool s3_client_put(const char *path, str body)
{
    return ask_and_forget(
        (struct s3_operation){"PUT", without_scheme(path), .body = body, .result_field = "ETag"});
}

/* A repeated request may be refused because of its own first attempt. The token tells. */
bool s3_client_claim(const char *path, bool *is_taken)
{
    struct buf token = {0}, found = {0};
    u64 size;

    buf_printf(&token, "%016lx\n", env_real_random());
    struct s3_operation c = {"PUT", without_scheme(path), .body = buf_str(&token),
                             .extra = {STR("If-None-Match"), STR("*")}, .result_field = "ETag"};
    bool ok = s3_operation_run(&c) || c.answer.status == 501;
    *is_taken = c.answer.status == 412 || s3_http_has_code(&c.answer, "ConditionalRequestConflict");
    if (*is_taken && s3_client_read(path, 0, token.len, &found, &size))
        *is_taken = !(ok = str_equal(buf_str(&found), buf_str(&token)));
    s3_http_response_done(&c.answer);
    buf_done(&token);
    buf_done(&found);
    return ok || *is_taken;
}

bool s3_client_get(const char *path, size_t bytes_max, struct buf *out, struct buf *etag)
{
    struct s3_operation c = {"GET", without_scheme(path), .object_bytes_max = bytes_max};
    bool exists = s3_operation_run(&c), ok = c.answer.status == 404;

    if (exists) {
        buf_append_str(etag, s3_http_field(&c.answer, "etag"));
        ok = etag->len || s3_http_fail("the server sends no ETag");
        buf_done(out);
        *out = c.answer.body;
        c.answer.body = (struct buf){0};
    }
    s3_http_response_done(&c.answer);
    return ok;
}

bool s3_client_replace(const char *path, str etag, str body, bool *has_changed)
{
    struct s3_operation c = {"PUT", without_scheme(path), .body = body,
                             .extra = {STR("If-None-Match"), STR("*")}, .result_field = "ETag"};

    if (etag.len) c.extra = (struct http_field){STR("If-Match"), etag};
    bool ok = s3_operation_run(&c) || (c.answer.status == 501 && s3_client_put(path, body));
    *has_changed = c.answer.status == 412 || s3_http_has_code(&c.answer, "NoSuchKey");
    s3_http_response_done(&c.answer);
    return ok;
}

bool s3_client_copy(const char *from, const char *to)
{
    struct buf source = {0};

    percent_append(&source, without_scheme(from), PERCENT_PATH);
    bool ok = ask_and_forget((struct s3_operation){
        "PUT", without_scheme(to), .extra = {STR("x-amz-copy-source"), buf_str(&source)},
        .result = "CopyObjectResult"});
    buf_done(&source);
    return ok;
}

bool s3_client_delete(const char *path)
{
    return ask_and_forget((struct s3_operation){"DELETE", .path = without_scheme(path)});
}

enum list_mode { FIRST_KEYS, LEVEL_KEYS, LEVEL_PREFIXES };

/* A page of a versioned bucket may have few keys or none, although more keys follow. */
static bool list(const char *dir, enum list_mode mode, struct buf *names)
{
    str prefix = without_scheme(dir), next = {0};
    struct s3_operation c = {"GET", .path = s3_take_until(&prefix, '/')};
    struct buf query = {0};
    u32 count = 0;
    bool ok;

    do {
        buf_clear(&query);
        if (mode != FIRST_KEYS) buf_append_text(&query, "delimiter=%2F&");
        buf_append_text(&query, "list-type=2&prefix=");
        percent_append(&query, prefix, PERCENT_UNRESERVED);
        buf_append_text(&query, next.len ? "%2F&continuation-token=" : "%2F");
        percent_append(&query, next, PERCENT_UNRESERVED);
        c.query = buf_str(&query);
        ok = s3_operation_run(&c) &&
             ((c.answer.root && s3_xml_is(c.answer.root, "ListBucketResult")) ||
              s3_http_fail("the server sends no listing"));
        if (!ok || !c.answer.root) break;
        S3_EACH_CHILD(e, c.answer.root)
        {
            str key = s3_xml_text(e, mode == LEVEL_PREFIXES ? "Prefix" : "Key");
            if (!str_take_prefix(&key, prefix) || !s3_take_prefix(&key, "/") || !key.len) continue;
            if (mode == LEVEL_PREFIXES) key = str_cut(&key, '/');
            buf_printf(names, "%.*s%c", STR_ARG(key), 0);
            count++;
        }
        next = s3_xml_text(c.answer.root, "NextContinuationToken");
    } while (next.len && (mode != FIRST_KEYS || count < 2));
    s3_http_response_done(&c.answer);
    buf_done(&query);
    return ok;
}

bool s3_client_list(const char *dir, struct buf *names) { return list(dir, FIRST_KEYS, names); }

bool s3_client_list_level(const char *dir, bool of_prefixes, struct buf *names)
{
    return list(dir, of_prefixes ? LEVEL_PREFIXES : LEVEL_KEYS, names);
}

bool s3_client_is_cluster(const char *path, str cluster)
{
    str rest = without_scheme(path);
    struct s3_operation c = {"GET", s3_take_until(&rest, '/'), .query = STR("location")};
    bool is = s3_operation_run(&c) && cluster.len &&
              str_equal(s3_http_field(&c.answer, "x-quorate-cluster"), cluster);

    s3_http_response_done(&c.answer);
    return is;
}

/* ---- Multipart uploads ---- */

static bool begin_upload(struct s3_upload *u, const char *path)
{
    struct s3_operation c = {"POST", without_scheme(path), .query = STR("uploads")};
    bool ok = s3_operation_run(&c);
    str id = ok && c.answer.root ? s3_xml_text(c.answer.root, "UploadId") : STR("");

    if (id.len) buf_append_text(&u->id, "uploadId=");
    percent_append(&u->id, id, PERCENT_UNRESERVED);
    buf_append_text(&u->parts, "<CompleteMultipartUpload>");
    s3_http_response_done(&c.answer);
    return u->id.len || (ok && s3_http_fail("the server names no upload"));
}

bool s3_upload_add(struct s3_upload *u, const char *path, str part)
{
    struct buf query = {0};

    assert(u->count < S3_UPLOAD_PARTS_MAX);
    u->bytes += part.len;
    if (!u->id.len && !begin_upload(u, path)) return false;
    buf_printf(&query, "partNumber=%u&%.*s", ++u->count, STR_ARG(buf_str(&u->id)));
    struct s3_operation c = {"PUT", without_scheme(path), buf_str(&query), .body = part,
                             .result_field = "ETag"};
    bool ok = s3_operation_run(&c);
    buf_printf(&u->parts, "<Part><PartNumber>%u</PartNumber>", u->count);
    s3_xml_put(&u->parts, "ETag", s3_http_field(&c.answer, "etag"));
    buf_append_text(&u->parts, "</Part>");
    s3_http_response_done(&c.answer);
    buf_done(&query);
    return ok;
}

/* If the answer to a completion is lost, the next attempt finds the object in place of the upload. */
bool s3_upload_complete(struct s3_upload *u, const char *path)
{
    buf_append_text(&u->parts, "</CompleteMultipartUpload>");
    struct s3_operation c = {"POST", without_scheme(path), buf_str(&u->id),
                             .body = buf_str(&u->parts), .result = "CompleteMultipartUploadResult"};
    bool ok = s3_operation_run(&c);
    if (s3_http_has_code(&c.answer, "NoSuchUpload"))
        ok = s3_client_has_size(path, u->bytes) ||
             s3_http_fail("the server answers NoSuchUpload: the upload was aborted");
    if (ok) buf_clear(&u->id);
    s3_http_response_done(&c.answer);
    return ok;
}

void s3_upload_done(struct s3_upload *u, const char *path)
{
    if (u->id.len) {
        str cause = str_copy(str_of(s3_http_problem()));
        if (!ask_and_forget((struct s3_operation){"DELETE", without_scheme(path), buf_str(&u->id),
                                                  .retries_max = ABORT_RETRIES}))
            (void)fprintf(stderr, "cannot abort the upload of %s: %s\n", path, s3_http_problem());
        if (cause.len) s3_http_fail("%.*s", STR_ARG(cause));
        str_free(&cause);
    }
    buf_done(&u->id);
    buf_done(&u->parts);
    *u = (struct s3_upload){0};
}
