/* Writing and deleting objects: PutObject with append, tags, DeleteObject and DeleteObjects. */
#include "frontend/s3/cache.h"

#define TAGGING_BYTES_MAX (64 * KIB)
#define DELETE_KEYS_MAX   1000
#define DELETES_AT_ONCE   32
#define WORKERS_MAX       1024 /* of all requests together */

enum s3_error s3_add_written_fields(struct s3_call *call, const struct object_record *given)
{
    struct object_record stored;
    enum s3_error error = s3_answered_record(call, &stored);

    if (error) return error;
    s3_add_etag(call, stored.etag);
    s3_add_checksum(call, given->checksum, 0);
    if (stored.checksum.algorithm)
        s3_add_field(call, STR("x-amz-checksum-type"), s3_checksum_type(stored.checksum));
    s3_add_encryption(call, given);
    s3_add_expiration(call, &stored);
    if (s3_amz(call, "x-amz-write-offset-bytes").at)
        s3_add_fieldf(call, "x-amz-object-size", "%llu", (unsigned long long)stored.size);
    return S3_OK;
}

/* An append keeps the metadata and the tags of its object. */
static bool would_ignore_headers(const struct s3_call *call, u64 offset)
{
    for (u32 i = 0; offset && i < call->request.amz.count; i++) {
        str name = call->request.amz.at[i].name;
        if (str_begins(name, STR("x-amz-meta-")) || str_equal(name, STR("x-amz-tagging")))
            return true;
    }
    return s3_header(call, "content-range").at;
}

enum s3_error s3_put_object(struct s3_call *call)
{
    str offset = s3_amz(call, "x-amz-write-offset-bytes");
    struct object_record record = {0};
    struct s3_destination to = {{.op = offset.at ? BUCKET_APPEND : BUCKET_PUT}, &record, 0};
    struct s3_source source;
    enum s3_algorithm algorithm;

    if (!s3_optional_number(offset, 0, &to.commit.number)) return S3_BAD_ARGUMENT;
    enum s3_error error = s3_read_metadata(call, &record);
    if (!error && would_ignore_headers(call, to.commit.number)) error = S3_UNKNOWN_HEADER;
    if (!error) error = s3_read_write_condition(call, &to.commit);
    if (!error) error = s3_read_algorithm(call, &algorithm);
    if (error) return error;
    error = s3_source_init(&source, call, algorithm || offset.at ? algorithm : S3_CRC64NVME);
    source.bytes_min = to.commit.number > 0; /* an empty append would only use up a part */
    if (!error) error = s3_store(&source, &to);
    if (!error) error = s3_add_written_fields(call, &record);
    s3_source_done(&source);
    return error ? error : s3_respond(call, 200);
}

enum s3_error s3_put_tagging(struct s3_call *call)
{
    bool is_put = call->operation == S3_PUT_OBJECT_TAGGING;
    const struct s3_element *root;
    struct s3_tags tags = {0};
    struct buf encoded = {0};
    str text;
    enum s3_error error = is_put ? s3_read_document(call, TAGGING_BYTES_MAX, &text, &root) : S3_OK;

    if (!error && is_put) error = s3_tags_of_xml(root, &tags);
    if (error) return error;
    s3_tags_encode(&tags, &encoded);
    struct object_record change = {.tags = s3_keep_buf(call, &encoded)};
    error = s3_ask(call, (struct bucket_request){.op = BUCKET_UPDATE,
                                                 .flags = BUCKET_SETS_TAGS,
                                                 .record = s3_encode_record(call, &change)});
    return error ? error : s3_respond(call, is_put ? 200 : 204);
}

enum s3_error s3_delete_object(struct s3_call *call)
{
    struct bucket_request request = {.op = BUCKET_DELETE};
    enum s3_error error = s3_read_write_condition(call, &request);

    if (!error) error = s3_ask(call, request);
    return error ? error : s3_respond(call, 204);
}

/* ---- DeleteObjects: an entry for each key, several at a time ---- */

struct deletion {
    const struct s3_element *element;
    struct bucket_request request;
    enum s3_error error;
};

struct batch {
    struct s3_call *call;
    struct deletion *all;
    u32 count, next;
    struct coroutine *workers[DELETES_AT_ONCE];
    u32 worker_count;
};

static void delete_remaining(struct coroutine *co, struct batch *b)
{
    while (b->next < b->count) {
        struct deletion *d = &b->all[b->next++];
        if (!d->error) d->error = s3_keep_alive(b->call);
        if (d->error) continue;
        d->error = b->call->cache ? s3_delete_at_source(b->call, co, &d->request)
                                  : s3_error_of(bucket_ask(co, b->call->bucket, &d->request, NULL));
    }
}

static void run_worker(struct coroutine *co, void *context)
{
    struct batch *b = context;
    u32 at = 0;

    delete_remaining(co, b);
    while (b->workers[at] != co) at++;
    b->call->frontend->worker_count--;
    b->workers[at] = b->workers[--b->worker_count];
    coroutine_wake(b->call->co);
}

static void delete_all(struct batch *b)
{
    struct s3_frontend *f = b->call->frontend;
    struct coroutine *co = b->call->co;

    while (b->worker_count + 1 < u64_min(b->count, DELETES_AT_ONCE) &&
           f->worker_count < WORKERS_MAX) {
        b->workers[b->worker_count] = coroutine_start(coroutine_set(co), run_worker, b);
        *coroutine_trace(b->workers[b->worker_count++]) = *coroutine_trace(co);
        f->worker_count++;
    }
    delete_remaining(co, b);
    while (b->worker_count)
        if (!coroutine_wait(co, NANOS_NEVER)) coroutine_cancel(b->workers[0]);
}

static struct deletion deletion_of(struct s3_call *call, const struct s3_element *element)
{
    struct deletion d = {
        element, {.op = BUCKET_DELETE, .name = s3_xml_text(element, "Key")}, S3_OK};
    str etag = s3_xml_text(element, "ETag");

    if (etag.len) s3_require_etag(etag, &d.request);
    if (!bucket_is_object_name(d.request.name))
        d.error = d.request.name.len ? S3_KEY_TOO_LONG : S3_BAD_KEY;
    else if (s3_xml_child(element, "Size") || s3_xml_child(element, "LastModifiedTime"))
        d.error = S3_BAD_WRITE_CONDITION;
    else if (!(d.error = s3_check_version_id(s3_xml_text(element, "VersionId"))))
        d.error = s3_authorize(call, S3_MAY_DELETE, call->request.bucket, d.request.name);
    return d;
}

static void put_result(struct buf *out, const struct deletion *d)
{
    str version = s3_xml_text(d->element, "VersionId");

    buf_append_text(out, d->error ? "<Error>" : "<Deleted>");
    s3_xml_put(out, "Key", d->request.name);
    if (version.len) s3_xml_put(out, "VersionId", version);
    if (d->error) {
        s3_xml_put(out, "Code", str_of(s3_errors[d->error].code));
        s3_xml_put(out, "Message", str_of(s3_errors[d->error].message));
    }
    buf_append_text(out, d->error ? "</Error>" : "</Deleted>");
}

enum s3_error s3_delete_objects(struct s3_call *call)
{
    const struct s3_element *root;
    struct batch b = {.call = call};
    str text;
    enum s3_error error = s3_read_document(call, S3_XML_BYTES_MAX, &text, &root);

    if (error) return error;
    S3_EACH_CHILD(e, root) b.count += s3_xml_is(e, "Object");
    if (!s3_xml_is(root, "Delete") || !b.count || b.count > DELETE_KEYS_MAX) return S3_BAD_XML;
    b.all = mem_arena_alloc(&call->arena, b.count * sizeof *b.all);
    u32 filled = 0;
    S3_EACH_CHILD(e, root)
    {
        if (s3_xml_is(e, "Object")) b.all[filled++] = deletion_of(call, e);
    }
    delete_all(&b);
    bool is_quiet = str_is_word(s3_xml_text(root, "Quiet"), "true");
    s3_xml_begin(&call->body, "DeleteResult");
    for (u32 i = 0; i < b.count; i++) {
        if (b.all[i].error || !is_quiet) put_result(&call->body, &b.all[i]);
        s3_pace_list(call, i + 1);
    }
    return s3_respond_xml(call, "DeleteResult");
}
