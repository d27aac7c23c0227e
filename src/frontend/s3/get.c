/* Reading an object: GetObject, HeadObject, GetObjectAttributes and GetObjectTagging. */
#include "frontend/s3/cache.h"

#include "server/objects/reader.h"

#define ATTRIBUTE_PARTS_MAX 1000

static enum s3_error get_record(struct s3_call *call, u8 flags, struct object_record *out)
{
    enum s3_error error = s3_ask(call, (struct bucket_request){.op = BUCKET_GET, .flags = flags});

    return error ? error : s3_answered_record(call, out);
}

static void add_last_modified(struct s3_call *call, const struct object_record *object)
{
    struct buf text = {0};

    s3_http_time_append(s3_seconds(object->modified_us), &text);
    s3_add_field(call, STR("Last-Modified"), buf_str(&text));
    buf_done(&text);
}

/* The names of stored headers are those that may be replaced, in another letter case. */
static str replacement_of(const struct s3_call *call, str name)
{
    for (u32 i = 0; i < call->request.query.count; i++) {
        struct http_field f = call->request.query.at[i];
        if (s3_take_prefix(&f.name, "response-") && str_equal_word(f.name, name)) return f.value;
    }
    return (str){0};
}

/* Only a signed request may replace them. Otherwise anybody could serve a public object as HTML. */
static enum s3_error add_stored_headers(struct s3_call *call, const struct object_record *object)
{
    struct http_fields stored = {object->headers};
    struct http_field f;

    if (!http_fields_get(stored, "content-type").at &&
        !replacement_of(call, STR("content-type")).at)
        s3_add_field(call, STR("Content-Type"), STR("binary/octet-stream"));
    while (http_fields_next(&stored, &f))
        if (!replacement_of(call, f.name).at) s3_add_field(call, f.name, f.value);
    for (u32 i = 0; i < call->request.query.count; i++) {
        f = call->request.query.at[i];
        if (!s3_take_prefix(&f.name, "response-")) continue;
        if (!call->is_signed || !http_is_field_value(f.value)) return S3_BAD_ARGUMENT;
        s3_add_field(call, f.name, f.value);
    }
    return S3_OK;
}

struct selection {
    struct s3_range range;
    struct object_checksum checksum; /* of exactly that range; none if there is none */
};

static enum s3_error select_part(struct s3_call *call, const struct object_record *object,
                                 str number_text, struct selection *out)
{
    struct reader parts = reader_of(call->answer.reply.list);
    struct part_record part = {.size = object->size, .checksum = object->checksum};
    u64 number, first = 0;

    if (s3_header(call, "range").at) return S3_RANGE_AND_PART;
    if (!s3_read_decimal(number_text, &number) || !number) return S3_BAD_ARGUMENT;
    if (number > u64_max(object->part_count, 1)) return S3_BAD_PART_NUMBER;
    for (u64 i = 1; part_record_next(&parts, &part) && i < number; i++) first += part.size;
    if (object->part_count) s3_add_fieldf(call, "x-amz-mp-parts-count", "%u", object->part_count);
    *out = (struct selection){{first, part.size, part.size > 0}, part.checksum};
    return S3_OK;
}

/* If-Range makes a Range depend on the version that the client has begun with. */
static enum s3_error select_range(struct s3_call *call, const struct object_record *object,
                                  struct selection *out)
{
    str range = s3_header(call, "range"), if_range = s3_header(call, "if-range");

    if (if_range.at && !str_equal(s3_unquote(if_range), object->etag)) range = (str){0};
    enum s3_error error = s3_range_of(range, object->size, &out->range);
    if (error) {
        call->field_count = call->common_fields;
        s3_add_fieldf(call, "Content-Range", "bytes */%llu", (unsigned long long)object->size);
        call->common_fields = call->field_count;
    }
    out->checksum = error || out->range.is_partial ? (struct object_checksum){0} : object->checksum;
    return error;
}

static void add_description(struct s3_call *call, const struct object_record *object,
                            const struct selection *s)
{
    struct s3_tags tags;

    s3_add_field(call, STR("Accept-Ranges"), STR("bytes"));
    if (s->range.is_partial)
        s3_add_fieldf(call, "Content-Range", "bytes %llu-%llu/%llu",
                      (unsigned long long)s->range.first,
                      (unsigned long long)(s->range.first + s->range.bytes - 1),
                      (unsigned long long)object->size);
    if (call->is_signed && !s3_tags_parse(object->tags, &call->arena, &tags) && tags.count)
        s3_add_fieldf(call, "x-amz-tagging-count", "%u", tags.count);
    if (!str_is_word(s3_amz(call, "x-amz-checksum-mode"), "enabled") || !s->checksum.digest.len)
        return;
    s3_add_checksum(call, s->checksum, object->part_count);
    if (object->checksum.algorithm)
        s3_add_field(call, STR("x-amz-checksum-type"), s3_checksum_type(object->checksum));
}

struct download {
    struct s3_buffers buffers;
    struct object_reader reader;
    str unsent;
};

static size_t shrink_download(struct s3_buffers *buffers)
{
    struct download *d = CONTAINER_OF(buffers, struct download, buffers);

    object_reader_shrink(&d->reader, d->unsent.len);
    d->unsent = (str){0};
    return 0;
}

/* The first piece is read before the head is sent, so that an unreadable object gets an error. */
static enum s3_error send_bytes(struct s3_call *call, struct s3_range range)
{
    struct download d = {.buffers.shrink = shrink_download};
    enum s3_error error = S3_OK;

    object_reader_init(&d.reader, call->co, call->bucket, call->request.key, &call->answer.reply,
                       range.first, range.bytes);
    call->buffers = &d.buffers;
    if (range.bytes && !d.reader.blob.is_inline)
        error = s3_reserve(call, object_reader_memory(range.bytes));
    if (!error && d.reader.left) error = s3_error_of(object_reader_next(&d.reader, &d.unsent));
    if (!error) error = s3_begin_response(call, range.is_partial ? 206 : 200, range.bytes);
    while (!error && !(error = s3_write_rest(call, &d.unsent)) && d.reader.left) {
        s3_yield(call);
        error = s3_error_of(object_reader_next(&d.reader, &d.unsent));
    }
    call->buffers = NULL;
    object_reader_done(&d.reader);
    return error ? error : s3_write(call, STR(""), true);
}

enum s3_error s3_describe_object(struct s3_call *call, const struct object_record *object,
                                 struct s3_range *out)
{
    struct s3_conditions conditions = {
        s3_header(call, "if-match"), s3_header(call, "if-none-match"),
        s3_header(call, "if-modified-since"), s3_header(call, "if-unmodified-since")};
    str part_number = s3_parameter(call, "partNumber");
    struct selection s;

    enum s3_error error = add_stored_headers(call, object);
    if (error) return error;
    s3_add_etag(call, object->etag);
    add_last_modified(call, object);
    error = s3_conditions_check(&conditions, object->etag, s3_seconds(object->modified_us));
    if (error) return error;
    error = part_number.at ? select_part(call, object, part_number, &s)
                           : select_range(call, object, &s);
    if (error) return error;
    add_description(call, object, &s);
    *out = s.range;
    return S3_OK;
}

enum s3_error s3_send_object(struct s3_call *call, const struct object_record *object)
{
    struct s3_range range = {0};
    enum s3_error error = s3_describe_object(call, object, &range);

    if (error) return error == S3_NOT_MODIFIED ? s3_respond(call, 304) : error;
    return call->operation == S3_HEAD_OBJECT
               ? s3_begin_response(call, range.is_partial ? 206 : 200, range.bytes)
               : send_bytes(call, range);
}

enum s3_error s3_get_object(struct s3_call *call)
{
    u8 flags = call->operation != S3_HEAD_OBJECT     ? BUCKET_WITH_BLOB | BUCKET_WITH_PARTS
               : s3_parameter(call, "partNumber").at ? BUCKET_WITH_PARTS
                                                     : 0;
    struct object_record object;
    enum s3_error error = get_record(call, flags, &object);

    if ((!error || error == S3_NO_KEY) && call->operation == S3_LINK_FETCH)
        s3_report_pending_change(call);
    if (!error && call->operation == S3_LINK_FETCH) s3_add_record(call);
    if (!error && call->operation != S3_LINK_FETCH) s3_add_expiration(call, &object);
    return error ? error : s3_send_object(call, &object);
}

/* ---- Attributes and tags ---- */

static bool wants(const struct s3_call *call, const char *attribute)
{
    for (str all = s3_amz(call, "x-amz-object-attributes"); all.len;)
        if (str_is_word(s3_trim(s3_take_until(&all, ',')), attribute)) return true;
    return false;
}

static void put_parts(struct s3_call *call, const struct object_record *object, u64 after, u64 most)
{
    struct reader parts = reader_of(call->answer.reply.list);
    struct buf *out = &call->body;
    struct part_record part;
    u64 count = 0, last = 0;

    buf_append_text(out, "<ObjectParts>");
    s3_xml_put_number(out, "PartsCount", object->part_count);
    while (part_record_next(&parts, &part) && (part.number <= after || ++count <= most)) {
        if (part.number <= after) continue;
        buf_append_text(out, "<Part>");
        s3_xml_put_number(out, "PartNumber", last = part.number);
        s3_xml_put_number(out, "Size", part.size);
        s3_xml_put_checksum(out, part.checksum, 0);
        buf_append_text(out, "</Part>");
    }
    s3_xml_put_number(out, "PartNumberMarker", after);
    s3_xml_put_number(out, "NextPartNumberMarker", last);
    s3_xml_put_number(out, "MaxParts", most);
    s3_xml_put_bool(out, "IsTruncated", count > most);
    buf_append_text(out, "</ObjectParts>");
}

enum s3_error s3_get_attributes(struct s3_call *call)
{
    struct buf *out = &call->body;
    struct object_record object;
    u64 after, most;

    if (!s3_amz(call, "x-amz-object-attributes").len ||
        !s3_optional_number(s3_amz(call, "x-amz-part-number-marker"), 0, &after) ||
        !s3_optional_number(s3_amz(call, "x-amz-max-parts"), ATTRIBUTE_PARTS_MAX, &most))
        return S3_BAD_ARGUMENT;
    enum s3_error error = get_record(call, BUCKET_WITH_PARTS, &object);
    if (error) return error;
    add_last_modified(call, &object);
    s3_xml_begin(out, "GetObjectAttributesResponse");
    if (wants(call, "etag")) s3_xml_put(out, "ETag", object.etag);
    if (wants(call, "checksum") && object.checksum.algorithm) {
        buf_append_text(out, "<Checksum>");
        s3_xml_put_checksum(out, object.checksum, 0);
        s3_xml_put(out, "ChecksumType", s3_checksum_type(object.checksum));
        buf_append_text(out, "</Checksum>");
    }
    if (wants(call, "objectparts") && object.part_count)
        put_parts(call, &object, after,
                  most ? u64_min(most, ATTRIBUTE_PARTS_MAX) : ATTRIBUTE_PARTS_MAX);
    if (wants(call, "storageclass")) s3_xml_put(out, "StorageClass", STR("STANDARD"));
    if (wants(call, "objectsize")) s3_xml_put_number(out, "ObjectSize", object.size);
    return s3_respond_xml(call, "GetObjectAttributesResponse");
}

enum s3_error s3_get_tagging(struct s3_call *call)
{
    struct buf *out = &call->body;
    struct object_record object;
    struct s3_tags tags;
    enum s3_error error = get_record(call, 0, &object);

    if (!error) error = s3_tags_parse(object.tags, &call->arena, &tags);
    if (error) return error;
    s3_xml_begin(out, "Tagging");
    buf_append_text(out, "<TagSet>");
    for (u32 i = 0; i < tags.count; i++) {
        buf_append_text(out, "<Tag>");
        s3_xml_put(out, "Key", tags.at[i].name);
        s3_xml_put(out, "Value", tags.at[i].value);
        buf_append_text(out, "</Tag>");
    }
    buf_append_text(out, "</TagSet>");
    return s3_respond_xml(call, "Tagging");
}
