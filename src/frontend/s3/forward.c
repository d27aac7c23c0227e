/* Requests that pass through a cache. The source gets a new request with the link's signature: only
 * the listed parameters and headers of the client, and a body that this node has verified. */
#include "base/base64.h"
#include "base/percent.h"
#include "frontend/s3/cache.h"

#include "wire/s3/xml.h"

#define READ_BYTES (256 * KIB)

struct forwarding {
    struct s3_call *call;
    struct remote_call remote;
    struct http_field *fields;
    u32 field_count, field_cap;
    struct buf query;
};

static void begin(struct forwarding *f, struct s3_call *call)
{
    *f = (struct forwarding){.call = call};
    remote_init(&f->remote, call->co, call->cache->set, &call->cache->link);
    call->cache->set->stats.passed++;
}

static enum s3_error end(struct forwarding *f, enum s3_error result)
{
    remote_done(&f->remote);
    mem_free(f->fields);
    buf_done(&f->query);
    return result;
}

static bool is_among(str name, const char *words)
{
    for (str rest = str_of(words); rest.len;)
        if (str_equal_word(name, s3_take_until(&rest, ' '))) return true;
    return false;
}

/* ---- The request ---- */

static void add_field(struct forwarding *f, str name, str value)
{
    f->fields = mem_grow(f->fields, f->field_count, &f->field_cap, sizeof *f->fields);
    f->fields[f->field_count++] = (struct http_field){name, value};
}

/* The others sign or frame the client's request. s3_operation_of has refused all unknown ones. */
static bool keeps_amz(const struct s3_call *call, str name)
{
    s3_take_prefix(&name, "x-amz-");
    if (is_among(name, "algorithm api-version content-sha256 copy-source credential date "
                       "decoded-content-length expires sdk-checksum-algorithm signature "
                       "security-token signedheaders trailer user-agent"))
        return false;
    if (call->operation == S3_POST_OBJECT && is_among(name, "tagging")) return false;
    return call->operation == S3_COMPLETE_UPLOAD || !s3_take_prefix(&name, "checksum-") ||
           !s3_algorithm_named(name);
}

static void copy_fields(struct forwarding *f)
{
    const struct s3_request *r = &f->call->request;

    for (u32 i = 0; i < r->headers.count; i++)
        if (is_among(r->headers.at[i].name,
                     "cache-control content-disposition content-encoding content-language "
                     "content-range content-type expires if-match if-modified-since if-none-match "
                     "if-range if-unmodified-since range"))
            add_field(f, r->headers.at[i].name, r->headers.at[i].value);
    for (u32 i = 0; i < r->amz.count; i++)
        if (keeps_amz(f->call, r->amz.at[i].name))
            add_field(f, r->amz.at[i].name, r->amz.at[i].value);
}

/* The source would take a replaced header for the wish of a signed request. */
static enum s3_error copy_query(struct forwarding *f)
{
    const struct http_field_list query = f->call->request.query;

    for (u32 i = 0; i < query.count; i++) {
        struct http_field p = query.at[i];
        bool replaces_header = str_begins(p.name, STR("response-"));
        if (replaces_header && !f->call->is_signed) return S3_BAD_ARGUMENT;
        if (!replaces_header && !is_among(p.name, "attributes max-parts part-number-marker "
                                                  "partNumber tagging uploadId uploads"))
            continue;
        if (f->query.len) buf_append_u8(&f->query, '&');
        percent_append(&f->query, p.name, PERCENT_UNRESERVED);
        buf_append_u8(&f->query, '=');
        percent_append(&f->query, p.value, PERCENT_UNRESERVED);
    }
    return S3_OK;
}

static bool is_write(const struct s3_call *call)
{
    return !is_among(call->request.method, "GET HEAD");
}

static struct remote_request request_of(const struct forwarding *f)
{
    return (struct remote_request){.method = f->call->request.method,
                                   .key = f->call->request.key,
                                   .query = buf_str(&f->query),
                                   .fields = {f->fields, f->field_count},
                                   .is_write = is_write(f->call)};
}

/* ---- Its body ---- */

static void announce_body(struct forwarding *f, const struct s3_source *body, str checksum_header)
{
    struct s3_call *call = f->call;
    bool is_coded = str_begins(s3_amz(call, "x-amz-content-sha256"), STR("STREAMING-"));
    u64 bytes = is_coded ? body->body.announced_bytes : call->length;
    struct buf text = {0};

    add_field(f, STR("x-amz-content-sha256"),
              checksum_header.len ? STR("STREAMING-UNSIGNED-PAYLOAD-TRAILER")
                                  : STR("STREAMING-UNSIGNED-PAYLOAD"));
    if (checksum_header.len) add_field(f, STR("x-amz-trailer"), checksum_header);
    if (bytes == HTTP_LENGTH_UNKNOWN || call->operation == S3_POST_OBJECT) return;
    buf_printf(&text, "%llu", (unsigned long long)bytes);
    add_field(f, STR("x-amz-decoded-content-length"), s3_keep_buf(call, &text));
}

static enum s3_error send_chunks(struct forwarding *f, struct s3_source *body)
{
    struct buf data = {0}, chunk = {0};
    enum s3_error error = S3_OK;

    while (!error && !body->has_ended) {
        buf_clear(&data);
        buf_clear(&chunk);
        error = s3_source_next(body, READ_BYTES, &data);
        if (error || !data.len) continue;
        buf_printf(&chunk, "%zx\r\n", data.len);
        buf_append_str(&chunk, buf_str(&data));
        buf_append_text(&chunk, "\r\n");
        error = remote_write(&f->remote, buf_str(&chunk));
    }
    buf_done(&data);
    buf_done(&chunk);
    return error;
}

/* The last chunk leaves only after all the client's checksums and signatures have passed. */
static enum s3_error ask_with_body(struct forwarding *f, struct s3_source *body)
{
    struct s3_call *call = f->call;
    enum s3_algorithm algorithm = body->body.checksum.algorithm;
    struct s3_algorithm_names names = s3_names_of((u8)algorithm);
    struct buf last = {0};
    enum s3_error error = body->expected_bytes > S3_INPUT_BYTES
                              ? s3_reserve(call, 4 * REMOTE_MEMORY_BYTES)
                              : S3_OK;

    announce_body(f, body, algorithm ? s3_keep(call, str_of(names.header)) : STR(""));
    struct remote_request request = request_of(f);
    if (!error) error = remote_begin(&f->remote, &request);
    if (!error) error = send_chunks(f, body);
    if (error) return error;
    buf_append_text(&last, "0\r\n");
    if (algorithm) {
        buf_printf(&last, "%s:", names.header);
        base64_append(&last, s3_digest_str(&body->summary.checksum), BASE64_PADDED);
        buf_append_text(&last, "\r\n");
    }
    buf_append_text(&last, "\r\n");
    error = remote_finish(&f->remote, buf_str(&last));
    buf_done(&last);
    return error;
}

static enum s3_error ask(struct forwarding *f)
{
    struct s3_call *call = f->call;
    enum s3_operation op = call->operation;
    struct s3_source body;
    enum s3_error error = copy_query(f);

    if (error) return error;
    copy_fields(f);
    if (op != S3_PUT_OBJECT && op != S3_UPLOAD_PART && op != S3_PUT_OBJECT_TAGGING &&
        op != S3_COMPLETE_UPLOAD) {
        struct remote_request request = request_of(f);
        return remote_ask(&f->remote, &request);
    }
    error = s3_source_init(&body, call, S3_NO_ALGORITHM);
    if (!error) error = ask_with_body(f, &body);
    s3_source_done(&body);
    return error;
}

/* ---- The response ---- */

static void relay_fields(struct forwarding *f, bool has_object)
{
    struct http_fields rest = f->remote.fields;

    for (struct http_field field; http_fields_next(&rest, &field);)
        if (!is_among(field.name, "connection content-length date server transfer-encoding "
                                  "x-amz-request-id") &&
            (has_object || !is_among(field.name, "content-type")) &&
            (f->call->is_signed || !is_among(field.name, "x-amz-expiration x-amz-tagging-count")))
            s3_add_field(f->call, field.name, field.value);
}

static enum s3_error relay_object(struct forwarding *f)
{
    struct s3_call *call = f->call;
    struct remote_call *remote = &f->remote;
    bool is_head = call->operation == S3_HEAD_OBJECT;
    u64 left = remote->length;
    struct buf piece = {0};

    if (is_head ? !s3_read_decimal(http_fields_get(remote->fields, "content-length"), &left)
                : left == HTTP_LENGTH_UNKNOWN)
        return remote_fail_malformed(remote);
    enum s3_error error = !is_head && left > S3_INPUT_BYTES
                              ? s3_reserve(call, 2 * REMOTE_MEMORY_BYTES)
                              : S3_OK;
    relay_fields(f, true);
    if (!error) error = s3_begin_response(call, remote->status, left);
    for (bool is_last = is_head; !error && !is_last; buf_clear(&piece)) {
        error = remote_read(remote, &piece);
        left -= piece.len;
        is_last = !left;
        if (!error) error = s3_write(call, buf_str(&piece), is_last);
    }
    buf_done(&piece);
    return error;
}

/* Text in XML has no '<', so only an element can match. */
static void rename_bucket(struct s3_call *call, const char *before, const char *after)
{
    struct buf old = {0};

    buf_printf(&old, "%s%s%s", before, call->cache->link.source_name, after);
    const u8 *xml = buf_bytes(&call->body);
    const u8 *at = xml ? memmem(xml, call->body.len, buf_bytes(&old), old.len) : NULL;
    if (at)
        buf_splice(&call->body,
                   (struct splice){(size_t)(at - xml) + strlen(before),
                                   strlen(call->cache->link.source_name), call->request.bucket});
    buf_done(&old);
}

static enum s3_error relay_document(struct forwarding *f)
{
    struct s3_call *call = f->call;
    enum s3_error error = remote_read_all(&f->remote, S3_XML_BYTES_MAX);

    if (error) return error;
    relay_fields(f, f->remote.status == 304);
    buf_append_str(&call->body, buf_str(&f->remote.body));
    rename_bucket(call, "<Bucket>", "<");
    rename_bucket(call, "<Location>/", "/");
    return s3_respond(call, f->remote.status);
}

static bool changes_object(enum s3_operation op)
{
    return op == S3_PUT_OBJECT || op == S3_COPY_OBJECT || op == S3_COMPLETE_UPLOAD ||
           op == S3_DELETE_OBJECT || op == S3_PUT_OBJECT_TAGGING || op == S3_DELETE_OBJECT_TAGGING;
}

static enum s3_error ask_and_relay(struct forwarding *f)
{
    struct s3_call *call = f->call;
    enum s3_error error = ask(f);
    str range = http_fields_get(f->remote.fields, "content-range");

    if (changes_object(call->operation))
        error = s3_drop_copy(call, call->co, call->request.key, error);
    if (error == S3_BAD_RANGE && range.at) {
        s3_add_field(call, STR("Content-Range"), range);
        call->common_fields = call->field_count;
    }
    if (error) return error;
    bool reads_object = call->operation == S3_GET_OBJECT || call->operation == S3_HEAD_OBJECT;
    return reads_object && f->remote.status != 304 ? relay_object(f) : relay_document(f);
}

enum s3_error s3_forward(struct s3_call *call)
{
    struct forwarding f;

    begin(&f, call);
    return end(&f, ask_and_relay(&f));
}

enum s3_error s3_forward_copy(struct s3_call *call, str source_name)
{
    struct buf path = {0};
    struct forwarding f;

    begin(&f, call);
    buf_printf(&path, "%s/", call->cache->link.source_name);
    percent_append(&path, source_name, PERCENT_PATH);
    add_field(&f, STR("x-amz-copy-source"), s3_keep_buf(call, &path));
    return end(&f, ask_and_relay(&f));
}

enum s3_error s3_forward_form(struct s3_source *file, str tags, str *etag)
{
    struct s3_call *call = file->call;
    struct forwarding f;

    begin(&f, call);
    copy_fields(&f);
    if (tags.len) add_field(&f, STR("x-amz-tagging"), tags);
    enum s3_error error = ask_with_body(&f, file);
    str stored = http_fields_get(f.remote.fields, "etag");
    if (!error && !stored.len) error = remote_fail_malformed(&f.remote);
    if (!error) *etag = s3_keep(call, s3_unquote(stored));
    error = s3_drop_copy(call, call->co, call->request.key, error);
    if (!error) relay_fields(&f, false);
    return end(&f, error);
}
