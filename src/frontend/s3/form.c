/* PostObject: an upload from an HTML form. The form's fields take the place of the request's
 * headers, so the rest is as in PutObject. */
#include "base/percent.h"
#include "frontend/s3/cache.h"

#include "server/node/node.h"
#include "wire/s3/form.h"

struct form_upload {
    struct s3_source source;
    struct s3_form form;
    struct s3_policy_limits limits;
};

static enum s3_error read_file(struct s3_source *source, size_t wanted, struct buf *raw)
{
    const struct s3_form *form = &CONTAINER_OF(source, struct form_upload, source)->form;
    struct s3_call *call = source->call;
    enum s3_error error = s3_await_input(call, wanted, NANOS_NEVER);

    if (error) return error;
    size_t bytes = s3_form_file_bytes(form, buf_str(&call->input), &source->has_ended);
    buf_append(raw, buf_bytes(&call->input), bytes);
    buf_consume(&call->input, bytes);
    return !source->has_ended && call->input_ended ? S3_BAD_FORM : s3_keep_alive(call);
}

static enum s3_error read_fields(struct s3_call *call, struct s3_form *out)
{
    enum s3_error error = s3_await_input(call, S3_FORM_BYTES_MAX, NANOS_NEVER);
    str start = str_from(buf_bytes(&call->input), size_min(call->input.len, S3_FORM_BYTES_MAX));

    if (!error) error = s3_form_parse(s3_header(call, "content-type"), start, &call->arena, out);
    if (!error) buf_consume(&call->input, out->bytes);
    return error;
}

/* A result of more than S3_FORM_BYTES_MAX is incomplete. */
static str expand(struct s3_call *call, const struct s3_form *form, str text)
{
    const str variable = STR("${filename}");
    str file = form->filename;
    struct buf out = {0};

    for (size_t i = 0; i < form->filename.len; i++) /* some browsers send a whole path */
        if (form->filename.at[i] == '/' || form->filename.at[i] == '\\')
            file = str_from(form->filename.at + i + 1, form->filename.len - i - 1);
    while (text.len && out.len <= S3_FORM_BYTES_MAX) {
        bool is_variable = str_begins(text, variable);
        size_t taken = is_variable ? variable.len : 1;
        buf_append_str(&out, is_variable ? file : str_from(text.at, 1));
        text = str_from(text.at + taken, text.len - taken);
    }
    return s3_keep_buf(call, &out);
}

/* The policy applies to the fields with the file's name in them, as at AWS. A policy may also name
 * the variable itself: then only the key is expanded. */
static enum s3_error check_policy(struct s3_call *call, struct form_upload *u)
{
    const struct s3_form sent = u->form;
    struct http_field *fields = mem_arena_alloc(&call->arena,
                                                (sent.fields.count + 1) * sizeof *fields);
    size_t bytes = 0;

    for (u32 i = 0; i < sent.fields.count; i++) {
        fields[i] = (struct http_field){sent.fields.at[i].name,
                                        expand(call, &sent, sent.fields.at[i].value)};
        bytes += fields[i].value.len;
        if (bytes > S3_FORM_BYTES_MAX) return S3_BAD_FORM;
    }
    u->form.fields.at = fields;
    call->request.key = s3_field(u->form.fields, "key");
    enum s3_error error = s3_policy_check(&u->form, call->request.bucket, s3_now(call), &u->limits);
    if (error != S3_POLICY_REFUSES) return error;
    u->form = sent;
    return s3_policy_check(&sent, call->request.bucket, s3_now(call), &u->limits);
}

/* The request becomes the PutObject that the form stands for. */
static enum s3_error adopt_fields(struct s3_call *call, const struct s3_form *form)
{
    struct http_field *amz = mem_arena_alloc(&call->arena, (form->fields.count + 1) * sizeof *amz);
    struct s3_request *r = &call->request;
    enum s3_operation operation;
    u32 count = 0;

    for (u32 i = 0; i < form->fields.count; i++) {
        struct http_field f = form->fields.at[i];
        if (str_equal(f.name, STR("acl"))) f.name = STR("x-amz-acl");
        if (str_begins(f.name, STR("x-amz-"))) amz[count++] = f;
    }
    s3_sort_fields(amz, count);
    r->method = STR("PUT");
    r->headers = form->fields;
    r->amz = (struct http_field_list){amz, count};
    if (!r->key.len) return S3_BAD_FORM;
    enum s3_error error = s3_check_key(r->key);
    if (!error) error = s3_recognize(call, &operation);
    if (error) return error;
    return operation != S3_PUT_OBJECT || s3_amz(call, "x-amz-write-offset-bytes").at
               ? S3_UNKNOWN_HEADER
               : S3_OK;
}

/* A browser posts a form to any host. Without users no signature would keep a foreign page out. */
static enum s3_error authorize(struct s3_call *call, struct form_upload *u)
{
    struct s3_credential credential;
    enum s3_error error = s3_credential_of_form(u->form.fields, &credential);

    if (!error)
        error = s3_authenticate(call, &credential, s3_field(u->form.fields, S3_SESSION_HEADER));
    if (!error && !call->is_signed) error = S3_UNSIGNED_REQUEST;
    if (!error) error = check_policy(call, u);
    if (error == S3_POLICY_REFUSES) call->error_detail = s3_keep(call, str_of(u->limits.refusal));
    if (!error) error = adopt_fields(call, &u->form);
    return error ? error : s3_authorize(call, S3_MAY_PUT, call->request.bucket, call->request.key);
}

static enum s3_error read_tagging(struct s3_call *call, struct object_record *record)
{
    str document = s3_header(call, "tagging");
    const struct s3_element *root;
    struct buf encoded = {0};
    struct s3_tags tags;

    if (!document.len) return S3_OK;
    enum s3_error error = s3_xml_parse(document, &call->arena, &root);
    if (!error) error = s3_tags_of_xml(root, &tags);
    if (error) return error;
    s3_tags_encode(&tags, &encoded);
    record->tags = s3_keep_buf(call, &encoded);
    return S3_OK;
}

static enum s3_error redirect(struct s3_call *call, str target, str etag)
{
    struct buf url = {0};

    buf_append_str(&url, target);
    buf_printf(&url, "%cbucket=%.*s&key=", memchr(target.at, '?', target.len) ? '&' : '?',
               STR_ARG(call->request.bucket));
    percent_append(&url, call->request.key, PERCENT_UNRESERVED);
    buf_printf(&url, "&etag=%%22%.*s%%22", STR_ARG(etag));
    s3_add_field(call, STR("Location"), s3_keep_buf(call, &url));
    return s3_respond(call, 303);
}

static enum s3_error respond(struct s3_call *call, str host, str etag)
{
    str target = s3_header(call, "success_action_redirect");
    str status = s3_header(call, "success_action_status");
    struct buf url = {0};

    if (!target.len) target = s3_header(call, "redirect");
    if (target.len && http_is_field_value(target)) return redirect(call, target, etag);
    bool by_tls = call->http && call->http->stream.is_encrypted;
    buf_printf(&url, "http%s://%.*s/", by_tls ? "s" : "", STR_ARG(host));
    if (!call->request.is_virtual_hosted) buf_printf(&url, "%.*s/", STR_ARG(call->request.bucket));
    percent_append(&url, call->request.key, PERCENT_PATH);
    str location = s3_keep_buf(call, &url);
    s3_add_field(call, STR("Location"), location);
    if (!str_equal(status, STR("201")))
        return s3_respond(call, str_equal(status, STR("200")) ? 200 : 204);
    s3_xml_begin(&call->body, "PostResponse");
    s3_xml_put(&call->body, "Location", location);
    s3_xml_put(&call->body, "Bucket", call->request.bucket);
    s3_xml_put(&call->body, "Key", call->request.key);
    s3_xml_put_etag(&call->body, etag);
    buf_append_text(&call->body, "</PostResponse>");
    return s3_respond(call, 201);
}

enum s3_error s3_post_object(struct s3_call *call)
{
    struct object_record record = {0};
    struct s3_destination to = {{.op = BUCKET_PUT}, &record, 0};
    str host = s3_header(call, "host");
    enum s3_algorithm algorithm;
    struct form_upload u;

    enum s3_error error = read_fields(call, &u.form);
    if (!error) error = authorize(call, &u);
    if (!error) error = s3_find_bucket(call, call->request.bucket, &call->bucket);
    if (!error) error = s3_count_request(call);
    if (!error) error = s3_open_cache(call);
    if (!error) error = s3_read_metadata(call, &record);
    if (!error) error = read_tagging(call, &record);
    if (!error) error = s3_read_write_condition(call, &to.commit);
    if (!error) error = s3_read_algorithm(call, &algorithm);
    if (error) return error;
    error = s3_source_init_other(&u.source, call, &call->request, algorithm);
    u.source.read = read_file;
    u.source.bytes_min = u.limits.bytes_min;
    u.source.bytes_max = u64_min(u.limits.bytes_max, S3_BODY_BYTES_MAX);
    if (!error && call->cache) error = s3_forward_form(&u.source, record.tags, &record.etag);
    if (!error && !call->cache) error = s3_store(&u.source, &to);
    if (!error && !call->cache) error = s3_add_written_fields(call, &record);
    s3_source_done(&u.source);
    return error ? error : respond(call, host, record.etag);
}
