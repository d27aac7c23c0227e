/* CopyObject and UploadPartCopy. A blob has one owner, so a copy reads and writes the bytes, except
 * onto the object itself. */
#include "base/percent.h"
#include "frontend/s3/cache.h"

#include "model/core/buckets.h"
#include "model/core/residency.h"
#include "server/objects/reader.h"

struct copy {
    struct s3_source source;
    str bucket_name, name;
    u32 bucket;
    struct bucket_answer answer;
    struct object_record object;
    struct object_reader reader;
};

static enum s3_error parse_source(struct s3_call *call, enum percent_form form, struct copy *c)
{
    str version = s3_amz(call, "x-amz-copy-source"), path = s3_take_until(&version, '?');
    struct buf decoded = {0};
    bool is_valid = percent_decode(path, form, &decoded);

    c->name = s3_keep_buf(call, &decoded);
    s3_take_prefix(&c->name, "/");
    c->bucket_name = s3_take_until(&c->name, '/');
    if (!is_valid || !s3_is_bucket_name(c->bucket_name) || !bucket_is_object_name(c->name) ||
        (version.len && !s3_take_prefix(&version, "versionId=")))
        return S3_BAD_COPY_SOURCE;
    enum s3_error error = s3_check_version_id(version);
    return error ? error : s3_authorize(call, S3_MAY_GET, c->bucket_name, c->name);
}

static bool is_unseen(enum s3_error error)
{
    return error == S3_NO_KEY || error == S3_ACCESS_DENIED;
}

/* A plus sign in the source means a space. If the user sees no such object, it means itself. */
static enum s3_error with_source(struct s3_call *call, struct copy *c,
                                 enum s3_error (*use)(struct s3_call *, struct copy *))
{
    str text = s3_amz(call, "x-amz-copy-source");
    enum s3_error first = parse_source(call, PERCENT_FORM, c);

    if (!first) first = use(call, c);
    if (!is_unseen(first) || !memchr(text.at, '+', text.len)) return first;
    enum s3_error second = parse_source(call, PERCENT_STRICT, c);
    if (!second) second = use(call, c);
    return is_unseen(second) ? first : second;
}

static enum s3_error find_source(struct s3_call *call, struct copy *c)
{
    struct s3_conditions conditions = {s3_amz(call, "x-amz-copy-source-if-match"),
                                       s3_amz(call, "x-amz-copy-source-if-none-match"),
                                       s3_amz(call, "x-amz-copy-source-if-modified-since"),
                                       s3_amz(call, "x-amz-copy-source-if-unmodified-since")};
    enum s3_error error = s3_find_bucket(call, c->bucket_name, &c->bucket);

    if (error) return error;
    if (core_bucket_link(objects_map(call->co), c->bucket)) return S3_NOT_FOR_CACHE;
    const struct core_keyspace *to = core_keyspace(objects_map(call->co), call->bucket);
    if (to && !core_may_flow(core_keyspace(objects_map(call->co), c->bucket), to))
        return S3_RESIDENCY;
    struct bucket_request get = {
        .op = BUCKET_GET, .flags = BUCKET_WITH_BLOB | BUCKET_WITH_PARTS, .name = c->name};
    error = s3_error_of(bucket_ask(call->co, c->bucket, &get, &c->answer));
    if (error) return error;
    if (!object_record_decode(c->answer.reply.record, &c->object)) return S3_UNREADABLE;
    return s3_conditions_check(&conditions, c->object.etag, s3_seconds(c->object.modified_us))
               ? S3_PRECONDITION_FAILED
               : S3_OK;
}

static enum s3_error read_source(struct s3_source *source, size_t wanted, struct buf *raw)
{
    struct object_reader *reader = &CONTAINER_OF(source, struct copy, source)->reader;
    enum s3_error error = s3_keep_alive(source->call);
    str piece = {0};

    (void)wanted;
    /* A cache drops its copy when the status comes, so the status must follow the commit. */
    if (!error && !s3_header(source->call, CACHE_SOURCE_HEADER).at)
        error = s3_show_progress(source->call);
    if (!error && reader->left) error = s3_error_of(object_reader_next(reader, &piece));
    buf_append_str(raw, piece);
    source->has_ended = !reader->left;
    return error;
}

static enum s3_error copy_bytes(struct s3_call *call, struct copy *c, struct s3_range range,
                                enum s3_algorithm algorithm, struct s3_destination *to)
{
    if (range.bytes > S3_BODY_BYTES_MAX) return S3_TOO_LARGE;
    enum s3_error error = s3_source_init_other(&c->source, call, &(struct s3_request){0},
                                               algorithm);
    object_reader_init(&c->reader, call->co, c->bucket, c->name, &c->answer.reply, range.first,
                       range.bytes);
    c->source.read = read_source;
    c->source.expected_bytes = range.bytes;
    c->source.memory_bytes = c->reader.blob.is_inline ? 0 : object_reader_memory(range.bytes);
    if (!error) error = s3_store(&c->source, to);
    object_reader_done(&c->reader);
    s3_source_done(&c->source);
    return error;
}

static enum s3_error respond(struct s3_call *call, const char *root,
                             const struct object_record *result)
{
    s3_xml_begin(&call->body, root);
    s3_xml_put_time(&call->body, "LastModified", s3_seconds(result->modified_us));
    s3_xml_put_etag(&call->body, result->etag);
    s3_xml_put_checksum(&call->body, result->checksum, result->part_count);
    if (call->operation == S3_COPY_OBJECT && result->checksum.algorithm)
        s3_xml_put(&call->body, "ChecksumType", s3_checksum_type(result->checksum));
    return s3_respond_xml(call, root);
}

static enum s3_error forward(struct s3_call *call, struct copy *c)
{
    return str_equal(c->bucket_name, call->request.bucket) ? s3_forward_copy(call, c->name)
                                                           : S3_NOT_FOR_CACHE;
}

enum s3_error s3_copy_in_cache(struct s3_call *call)
{
    return with_source(call, &(struct copy){0}, forward);
}

/* ---- CopyObject ---- */

/* Sets the flag if the directive is REPLACE. */
static bool read_directive(const struct s3_call *call, const char *name, u8 flag, u8 *flags)
{
    str directive = s3_amz(call, name);

    if (str_equal(directive, STR("REPLACE"))) *flags |= flag;
    return !directive.at || *flags & flag || str_equal(directive, STR("COPY"));
}

/* A redirect belongs to one object, and is not copied. */
static str copied_headers(struct s3_call *call, str of_source)
{
    str encryption = s3_amz(call, S3_ENCRYPTION_HEADER);
    str redirect = s3_amz(call, S3_REDIRECT_HEADER);
    struct http_fields rest = {of_source};
    struct buf text = {0};

    for (struct http_field f; http_fields_next(&rest, &f);)
        if (!str_equal(f.name, STR(S3_REDIRECT_HEADER)))
            buf_printf(&text, "%.*s:%.*s\n", STR_ARG(f.name), STR_ARG(f.value));
    if (redirect.at) buf_printf(&text, S3_REDIRECT_HEADER ":%.*s\n", STR_ARG(redirect));
    if (encryption.at && !http_fields_get((struct http_fields){of_source}, S3_ENCRYPTION_HEADER).at)
        buf_printf(&text, S3_ENCRYPTION_HEADER ":%.*s\n", STR_ARG(encryption));
    return s3_keep_buf(call, &text);
}

/* The conditions on the source were checked against this version. */
static enum s3_error update_in_place(struct s3_call *call, const struct copy *c,
                                     struct s3_destination *to)
{
    struct bucket_request *request = &to->commit;

    if (!request->flags) return S3_COPY_ONTO_ITSELF;
    bool has_etag = str_equal(request->expected, c->object.etag);
    if (request->condition == BUCKET_IF_ABSENT ||
        request->condition == (has_etag ? BUCKET_UNLESS_ETAG : BUCKET_IF_ETAG))
        return S3_PRECONDITION_FAILED;
    request->op = BUCKET_UPDATE;
    request->condition = BUCKET_IF_VERSION;
    request->expected = object_id_str(&c->object.version);
    request->record = s3_encode_record(call, to->record);
    enum s3_error error = s3_ask(call, *request);
    return error == S3_PRECONDITION_FAILED ? S3_CONFLICT : error;
}

static enum s3_error copy_object(struct s3_call *call, struct copy *c)
{
    struct object_record record = {0}, result;
    struct s3_destination to = {{.op = BUCKET_PUT}, &record, 0};
    enum s3_algorithm algorithm;
    u8 *flags = &to.commit.flags;

    if (!read_directive(call, "x-amz-metadata-directive", BUCKET_SETS_HEADERS, flags) ||
        !read_directive(call, "x-amz-tagging-directive", BUCKET_SETS_TAGS, flags))
        return S3_BAD_ARGUMENT;
    enum s3_error error = s3_read_metadata(call, &record);
    if (!error) error = s3_read_write_condition(call, &to.commit);
    if (!error) error = s3_read_algorithm(call, &algorithm);
    if (!error) error = with_source(call, c, find_source);
    if (error) return error;
    s3_add_encryption(call, &record);
    if (!(*flags & BUCKET_SETS_HEADERS)) record.headers = copied_headers(call, c->object.headers);
    if (s3_amz(call, S3_ENCRYPTION_HEADER).at || s3_amz(call, S3_REDIRECT_HEADER).at ||
        s3_amz(call, "x-amz-storage-class").at)
        *flags |= BUCKET_SETS_HEADERS;
    if (!(*flags & BUCKET_SETS_TAGS)) record.tags = c->object.tags;
    bool is_in_place = c->bucket == call->bucket && str_equal(c->name, call->request.key) &&
                       !algorithm;
    if (!algorithm) algorithm = s3_digest_of_checksum(c->object.checksum).algorithm;
    if (!algorithm) algorithm = S3_CRC64NVME;
    error = is_in_place
                ? update_in_place(call, c, &to)
                : copy_bytes(call, c, (struct s3_range){.bytes = c->object.size}, algorithm, &to);
    if (!error) error = s3_answered_record(call, &result);
    if (!error) s3_add_expiration(call, &result);
    return error ? error : respond(call, "CopyObjectResult", &result);
}

enum s3_error s3_copy_object(struct s3_call *call)
{
    struct copy c = {0};
    enum s3_error error = copy_object(call, &c);

    bucket_answer_done(&c.answer);
    return error;
}

/* ---- UploadPartCopy ---- */

/* Unlike Range, it must be exact. */
static enum s3_error read_range(const struct s3_call *call, u64 size, struct s3_range *out)
{
    str text = s3_amz(call, "x-amz-copy-source-range");
    u64 last;

    *out = (struct s3_range){.bytes = size};
    if (!text.at) return S3_OK;
    if (!s3_take_prefix(&text, "bytes=") ||
        !s3_read_decimal(s3_take_until(&text, '-'), &out->first) || !s3_read_decimal(text, &last) ||
        last < out->first)
        return S3_BAD_COPY_SOURCE;
    out->bytes = last - out->first + 1;
    return last < size ? S3_OK : S3_BAD_RANGE;
}

enum s3_error s3_copy_part(struct s3_call *call)
{
    struct s3_destination to;
    enum s3_algorithm algorithm;
    struct s3_range range;
    struct copy c = {0};
    enum s3_error error = s3_prepare_part(call, &to, &algorithm);

    if (!error) error = with_source(call, &c, find_source);
    if (!error) error = read_range(call, c.object.size, &range);
    if (!error) error = copy_bytes(call, &c, range, algorithm, &to);
    bucket_answer_done(&c.answer);
    if (error) return error;
    const struct s3_body_summary *summary = &c.source.summary;
    return respond(call, "CopyPartResult",
                   &(struct object_record){.modified_us = call->answer.reply.number,
                                           .etag = s3_hex(call, s3_digest_str(&summary->md5)),
                                           .checksum = s3_checksum_of(&summary->checksum)});
}
