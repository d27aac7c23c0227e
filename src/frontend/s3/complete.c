/* CompleteMultipartUpload. The frontend checks the client's list against the stored parts and
 * computes the digests. The entry then names each part's blob, and fails if one has been replaced. */
#include "base/base64.h"
#include "frontend/s3/s3_internal.h"

#define TRIES_MAX 3

struct completion {
    struct s3_call *call;
    struct object_record object; /* begins as the upload's record */
    struct buf choices;          /* for the entry */
    struct buf md5s, digests;    /* of the chosen parts */
    struct s3_digest checksum;
    u64 latest_size;
};

static enum s3_error check_order(const struct s3_element *root)
{
    u64 number, before = 0;

    if (!s3_xml_is(root, "CompleteMultipartUpload") || !root->children) return S3_BAD_XML;
    S3_EACH_CHILD(e, root)
    {
        if (!s3_xml_is(e, "Part") || !s3_read_decimal(s3_xml_text(e, "PartNumber"), &number))
            return S3_BAD_XML;
        if (number <= before) return number ? S3_BAD_PART_ORDER : S3_BAD_PART;
        before = number;
    }
    return S3_OK;
}

static bool is_base64_of(str text, struct object_checksum checksum)
{
    struct buf bytes = {0};
    bool is = base64_decode(text, BASE64_PADDED, &bytes) &&
              str_equal(buf_str(&bytes), checksum.digest);

    buf_done(&bytes);
    return is;
}

/* A checksum of another algorithm cannot be verified, and so is refused. */
static bool describes(struct s3_call *call, const struct s3_element *listed,
                      const struct part_record *part)
{
    struct s3_algorithm_names names = s3_names_of(part->checksum.algorithm);

    S3_EACH_CHILD(e, listed)
    {
        if (!str_begins(e->name, STR("Checksum")) || !e->text.len) continue;
        if (!s3_xml_is(e, names.element) || !is_base64_of(e->text, part->checksum)) return false;
    }
    return str_equal_word(s3_unquote(s3_xml_text(listed, "ETag")),
                          s3_hex(call, str_from(part->md5, sizeof part->md5)));
}

static void add_part(struct completion *c, const struct part_record *part)
{
    struct s3_digest digest = s3_digest_of_checksum(part->checksum);
    struct object_record *object = &c->object;

    buf_append_str(&c->choices, object_id_str(&part->blob));
    buf_append_u16(&c->choices, part->number);
    buf_append(&c->md5s, part->md5, sizeof part->md5);
    buf_append_str(&c->digests, part->checksum.digest);
    if (object->checksum.algorithm && !object->checksum.is_composite)
        c->checksum = object->part_count ? s3_digest_combine(&c->checksum, &digest, part->size)
                                         : digest;
    object->part_count++;
    object->size += part->size;
    c->latest_size = part->size;
}

static enum s3_error choose_parts(struct completion *c, const struct s3_element *root)
{
    struct reader stored = reader_of(c->call->answer.reply.list);
    u32 size_min = c->call->frontend->self->config.objects.part_bytes;
    u8 algorithm = c->object.checksum.algorithm;
    struct part_record part = {0};
    bool has_small_part = false;
    u64 number = 0;

    S3_EACH_CHILD(listed, root)
    {
        s3_read_decimal(s3_xml_text(listed, "PartNumber"), &number);
        while (part.number < number)
            if (!part_record_next(&stored, &part)) return S3_BAD_PART;
        if (part.number != number || !describes(c->call, listed, &part)) return S3_BAD_PART;
        if (algorithm && part.checksum.algorithm != algorithm) return S3_BAD_PART;
        has_small_part |= c->object.part_count && c->latest_size < size_min;
        add_part(c, &part);
    }
    return has_small_part ? S3_TOO_SMALL : S3_OK;
}

static void finish_digests(struct completion *c)
{
    struct object_record *object = &c->object;
    struct s3_digest md5 = s3_digest_of(S3_MD5, buf_str(&c->md5s));
    struct buf etag = {0};

    buf_printf(&etag, "%.*s-%u", STR_ARG(s3_hex(c->call, s3_digest_str(&md5))), object->part_count);
    object->etag = s3_keep_buf(c->call, &etag);
    if (!object->checksum.algorithm) return;
    if (object->checksum.is_composite)
        c->checksum = s3_digest_of(s3_digest_of_checksum(object->checksum).algorithm,
                                   buf_str(&c->digests));
    object->checksum.digest = s3_digest_str(&c->checksum);
}

/* What the request says of the whole object. */
static enum s3_error check_headers(struct s3_call *call, const struct object_record *object)
{
    struct s3_algorithm_names names = s3_names_of(object->checksum.algorithm);
    str type = s3_amz(call, "x-amz-checksum-type");
    u64 size;

    if (!s3_optional_number(s3_amz(call, "x-amz-mp-object-size"), object->size, &size) ||
        size != object->size)
        return S3_WRONG_OBJECT_SIZE;
    if (type.len && object->checksum.algorithm &&
        !str_equal_word(type, s3_checksum_type(object->checksum)))
        return S3_OTHER_ALGORITHM;
    for (u32 i = 0; i < call->request.amz.count; i++) {
        struct http_field f = call->request.amz.at[i];
        str name = f.name;
        if (!s3_take_prefix(&name, "x-amz-checksum-") || !s3_algorithm_named(name)) continue;
        if (!str_equal(f.name, str_of(names.header))) return S3_OTHER_ALGORITHM;
        if (!is_base64_of(s3_take_until(&f.value, '-'), object->checksum)) return S3_WRONG_CHECKSUM;
    }
    return S3_OK;
}

static enum s3_error try_once(struct s3_call *call, const struct s3_element *root,
                              struct bucket_request request)
{
    struct completion c = {.call = call};
    enum s3_error error = s3_get_upload(call, 0, OBJECT_PARTS_MAX, &c.object);

    if (!error) error = choose_parts(&c, root);
    if (!error) {
        finish_digests(&c);
        error = check_headers(call, &c.object);
    }
    if (!error) {
        request.record = s3_encode_record(call, &c.object);
        request.list = buf_str(&c.choices);
        error = s3_ask(call, request);
    }
    if (!error) s3_add_encryption(call, &c.object);
    buf_done(&c.choices);
    buf_done(&c.md5s);
    buf_done(&c.digests);
    return error;
}

/* A request that comes again after its response was lost finds the object of its upload. */
static enum s3_error find_completed(struct s3_call *call, const struct object_id *upload)
{
    enum s3_error error = s3_ask(call, (struct bucket_request){.op = BUCKET_GET});
    struct object_record object;

    if (!error) error = s3_answered_record(call, &object);
    if (error) return error == S3_NO_KEY ? S3_NO_UPLOAD : error;
    return object.part_count && object_id_equal(&object.version, upload) ? S3_OK : S3_NO_UPLOAD;
}

static enum s3_error respond(struct s3_call *call, const struct object_record *object)
{
    struct buf *out = &call->body;

    s3_add_expiration(call, object);
    s3_xml_begin(out, "CompleteMultipartUploadResult");
    s3_xml_put(out, "Location", call->request.sent_path);
    s3_xml_put(out, "Bucket", call->request.bucket);
    s3_xml_put(out, "Key", call->request.key);
    s3_xml_put_etag(out, object->etag);
    s3_xml_put_checksum(out, object->checksum, object->part_count);
    if (object->checksum.algorithm)
        s3_xml_put(out, "ChecksumType", s3_checksum_type(object->checksum));
    return s3_respond_xml(call, "CompleteMultipartUploadResult");
}

enum s3_error s3_complete_upload(struct s3_call *call)
{
    struct bucket_request request = {.op = BUCKET_COMPLETE};
    const struct s3_element *root;
    struct object_record object;
    str text;
    enum s3_error error = s3_read_upload_id(s3_parameter(call, "uploadId"), &request.upload);

    if (!error) error = s3_read_write_condition(call, &request);
    if (!error) error = s3_read_document(call, S3_XML_BYTES_MAX, &text, &root);
    if (!error) error = check_order(root);
    if (error) return error;
    error = S3_CONFLICT;
    for (u32 tries = 0; error == S3_CONFLICT && tries < TRIES_MAX; tries++)
        error = try_once(call, root, request);
    if (error == S3_NO_UPLOAD) error = find_completed(call, &request.upload);
    if (!error) error = s3_answered_record(call, &object);
    return error ? error : respond(call, &object);
}
