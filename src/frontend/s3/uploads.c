/* Multipart uploads, but for their completion. */
#include "frontend/s3/s3_internal.h"

#include "base/hex.h"
#include "server/node/node.h"

#define LISTED_PARTS_MAX 1000

enum s3_error s3_read_upload_id(str text, struct object_id *out)
{
    return hex_read(text, out->bytes, sizeof out->bytes) ? S3_OK : S3_NO_UPLOAD;
}

/* The uploads of a name are listed in the order of their ids, so an id begins with the time. */
static struct object_id new_upload_id(const struct s3_call *call)
{
    u64 ms = node_time_us(call->frontend->node) / 1000;
    struct object_id id;

    objects_random(call->co, &id, sizeof id);
    for (u32 i = 0; i < 6; i++) id.bytes[i] = (u8)(ms >> (40 - 8 * i));
    return id;
}

static enum s3_error read_checksum_choice(struct s3_call *call, struct object_checksum *out)
{
    str type = s3_amz(call, "x-amz-checksum-type");
    enum s3_algorithm algorithm;
    enum s3_error error = s3_read_algorithm(call, &algorithm);
    bool is_full = type.len ? str_is_word(type, "full_object") : algorithm == S3_CRC64NVME;

    *out = (struct object_checksum){.algorithm = (u8)algorithm, .is_composite = !is_full};
    if (type.len && (!algorithm || !(is_full || str_is_word(type, "composite"))))
        return S3_OTHER_ALGORITHM;
    return is_full && !s3_algorithm_combines(algorithm) ? S3_OTHER_ALGORITHM : error;
}

static void put_upload_names(struct s3_call *call, const struct object_id *id)
{
    s3_xml_put(&call->body, "Bucket", call->request.bucket);
    s3_xml_put(&call->body, "Key", call->request.key);
    s3_xml_put(&call->body, "UploadId", s3_hex(call, object_id_str(id)));
}

enum s3_error s3_create_upload(struct s3_call *call)
{
    struct bucket_request request = {.op = BUCKET_CREATE_UPLOAD, .upload = new_upload_id(call)};
    struct object_record upload = {0};
    enum s3_error error = s3_read_metadata(call, &upload);

    if (!error) error = read_checksum_choice(call, &upload.checksum);
    request.record = s3_encode_record(call, &upload);
    if (!error) error = s3_ask(call, request);
    if (error) return error;
    if (upload.checksum.algorithm) {
        struct s3_algorithm_names names = s3_names_of(upload.checksum.algorithm);
        s3_add_field(call, STR("x-amz-checksum-algorithm"), str_of(names.upper));
        s3_add_field(call, STR("x-amz-checksum-type"), s3_checksum_type(upload.checksum));
    }
    s3_add_encryption(call, &upload);
    upload.modified_us = node_time_us(call->frontend->node);
    s3_add_abort_date(call, &upload);
    s3_xml_begin(&call->body, "InitiateMultipartUploadResult");
    put_upload_names(call, &request.upload);
    return s3_respond_xml(call, "InitiateMultipartUploadResult");
}

enum s3_error s3_get_upload(struct s3_call *call, u64 after, u32 parts, struct object_record *out)
{
    struct bucket_request request = {.op = BUCKET_GET_UPLOAD, .number = after, .limit = parts};
    enum s3_error error = s3_read_upload_id(s3_parameter(call, "uploadId"), &request.upload);

    if (!error) error = s3_ask(call, request);
    return error ? error : s3_answered_record(call, out);
}

enum s3_error s3_prepare_part(struct s3_call *call, struct s3_destination *to,
                              enum s3_algorithm *algorithm)
{
    struct object_record upload;
    u64 number;

    if (!s3_read_decimal(s3_parameter(call, "partNumber"), &number) || !number ||
        number > OBJECT_PARTS_MAX)
        return S3_BAD_ARGUMENT;
    enum s3_error error = s3_get_upload(call, 0, 0, &upload);
    if (error) return error;
    *to = (struct s3_destination){{.op = BUCKET_PUT_PART, .upload = upload.version},
                                  .part_number = (u16)number};
    *algorithm = s3_digest_of_checksum(upload.checksum).algorithm;
    s3_add_encryption(call, &upload);
    return S3_OK;
}

enum s3_error s3_upload_part(struct s3_call *call)
{
    struct s3_destination to;
    struct s3_source source;
    enum s3_algorithm algorithm;
    enum s3_error error = s3_prepare_part(call, &to, &algorithm);

    if (error) return error;
    error = s3_source_init(&source, call, algorithm);
    if (!error && algorithm && source.body.checksum.algorithm != algorithm)
        error = S3_OTHER_ALGORITHM;
    if (!error) error = s3_store(&source, &to);
    s3_source_done(&source);
    if (error) return error;
    s3_add_etag(call, s3_hex(call, s3_digest_str(&source.summary.md5)));
    s3_add_checksum(call, s3_checksum_of(&source.summary.checksum), 0);
    return s3_respond(call, 200);
}

static void put_part(struct s3_call *call, const struct part_record *part)
{
    struct buf *out = &call->body;

    buf_append_text(out, "<Part>");
    s3_xml_put_number(out, "PartNumber", part->number);
    s3_xml_put_time(out, "LastModified", s3_seconds(part->modified_us));
    s3_xml_put_etag(out, s3_hex(call, str_from(part->md5, sizeof part->md5)));
    s3_xml_put_number(out, "Size", part->size);
    s3_xml_put_checksum(out, part->checksum, 0);
    buf_append_text(out, "</Part>");
}

enum s3_error s3_list_parts(struct s3_call *call)
{
    struct buf *out = &call->body;
    struct object_record upload;
    struct part_record part;
    u64 after, most, count = 0, last = 0;

    if (!s3_optional_number(s3_parameter(call, "part-number-marker"), 0, &after) ||
        !s3_optional_number(s3_parameter(call, "max-parts"), LISTED_PARTS_MAX, &most))
        return S3_BAD_ARGUMENT;
    most = u64_min(most, LISTED_PARTS_MAX);
    enum s3_error error = s3_get_upload(call, after, (u32)most + 1, &upload);
    if (error) return error;
    s3_add_abort_date(call, &upload);
    s3_xml_begin(out, "ListPartsResult");
    put_upload_names(call, &upload.version);
    for (struct reader r = reader_of(call->answer.reply.list);
         part_record_next(&r, &part) && ++count <= most; last = part.number)
        put_part(call, &part);
    s3_xml_put_number(out, "PartNumberMarker", after);
    s3_xml_put_number(out, "NextPartNumberMarker", last);
    s3_xml_put_number(out, "MaxParts", most);
    s3_xml_put_bool(out, "IsTruncated", count > most);
    s3_xml_put_owner(out, "Initiator");
    s3_xml_put_owner(out, "Owner");
    s3_xml_put(out, "StorageClass", STR("STANDARD"));
    s3_xml_put_algorithm(out, upload.checksum);
    return s3_respond_xml(call, "ListPartsResult");
}

enum s3_error s3_abort_upload(struct s3_call *call)
{
    struct bucket_request request = {.op = BUCKET_ABORT};
    enum s3_error error = s3_read_upload_id(s3_parameter(call, "uploadId"), &request.upload);

    if (!error) error = s3_ask(call, request);
    return error ? error : s3_respond(call, 204);
}
