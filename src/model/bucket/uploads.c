/* Multipart uploads. Completing or aborting one is a single entry. */
#include "model/bucket/bucket_internal.h"

#define CHOICE_BYTES 18 /* of an item in the list of a COMPLETE: blob id, number */

static bool get_upload(struct bucket_call *call, struct object_record *out)
{
    return bucket_record_get(call, BUCKET_UPLOADS, bucket_key(call, &call->request->upload), out);
}

enum bucket_status bucket_get_upload(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct object_record upload;

    if (!get_upload(call, &upload)) return BUCKET_NO_UPLOAD;
    if (r->limit && r->number < OBJECT_PARTS_MAX)
        bucket_list_upload_parts(call, (u16)r->number, r->limit, &call->list);
    return BUCKET_OK;
}

enum bucket_status bucket_create_upload(struct bucket_call *call)
{
    struct object_record upload;

    if (!object_record_decode(call->request->record, &upload)) return BUCKET_MALFORMED;
    upload.version = call->request->upload;
    upload.modified_us = call->view.now_us;
    object_record_append(&upload, &call->value);
    bucket_row_put(call, BUCKET_UPLOADS, bucket_key(call, &upload.version), buf_str(&call->value));
    return BUCKET_OK;
}

enum bucket_status bucket_put_part(struct bucket_call *call)
{
    struct reader given = reader_of(call->request->list);
    struct object_record upload;
    struct part_record part, old;
    struct blob_record blob;
    str value;

    if (!part_record_next(&given, &part) || !part.number || part.number > OBJECT_PARTS_MAX)
        return BUCKET_MALFORMED;
    enum bucket_status status = bucket_blob_check(call, &blob);
    if (status) return status;
    if (!get_upload(call, &upload)) return BUCKET_NO_UPLOAD;
    bucket_row_get(call, BUCKET_UPLOAD_PARTS, bucket_part_key(call, part.number), &value);
    struct reader stored = reader_of(value);
    if (part_record_next(&stored, &old) && !MUTANT(replaced_part_stays_live))
        bucket_blob_kill(call, &old.blob);
    bucket_blob_publish(call);
    part.blob = call->request->id;
    part.size = blob.size;
    part.modified_us = call->view.now_us;
    part_record_append(&part, &call->value);
    bucket_row_put(call, BUCKET_UPLOAD_PARTS, bucket_part_key(call, part.number),
                   buf_str(&call->value));
    buf_clear(&call->record);
    call->reply.number = part.modified_us;
    return BUCKET_OK;
}

/* Removes the first choice if it names this part. */
static bool take_choice(str *choices, const struct part_record *part)
{
    if (choices->len < CHOICE_BYTES || !str_begins(*choices, object_id_str(&part->blob)) ||
        get_u16(choices->at + sizeof part->blob) != part->number)
        return false;
    *choices = str_from(choices->at + CHOICE_BYTES, choices->len - CHOICE_BYTES);
    return true;
}

/* The blobs of the parts that are not chosen die. */
static void remove_upload(struct bucket_call *call, str parts, str choices)
{
    struct part_record part;

    for (struct reader r = reader_of(parts); part_record_next(&r, &part);) {
        if (!take_choice(&choices, &part)) bucket_blob_kill(call, &part.blob);
        bucket_row_remove(call, BUCKET_UPLOAD_PARTS, bucket_part_key(call, part.number));
    }
    bucket_row_remove(call, BUCKET_UPLOADS, bucket_key(call, &call->request->upload));
}

/* False: a choice names no part. */
static bool choose_parts(str parts, str choices, struct object_record *object, struct buf *out)
{
    struct part_record part;

    object->size = object->part_count = 0;
    for (struct reader r = reader_of(parts); part_record_next(&r, &part);) {
        if (!take_choice(&choices, &part)) continue;
        object->size += part.size;
        object->part_count++;
        part_record_append(&part, out);
    }
    return object->part_count && !choices.len;
}

enum bucket_status bucket_complete(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct object_record object, upload;
    struct buf parts = {0};

    if (!object_record_decode(r->record, &object)) return BUCKET_MALFORMED;
    if (!get_upload(call, &upload)) return BUCKET_NO_UPLOAD;
    enum bucket_status status = bucket_check_condition(call);
    if (status) return status;
    bucket_list_upload_parts(call, 0, OBJECT_PARTS_MAX, &parts);
    if (choose_parts(buf_str(&parts), r->list, &object, &call->value)) {
        remove_upload(call, buf_str(&parts), r->list);
        object.version = r->upload;
        bucket_object_replace(call, &object);
        bucket_row_put(call, BUCKET_PART_LISTS, r->name, buf_str(&call->value));
    } else {
        status = BUCKET_PARTS_CHANGED;
    }
    buf_done(&parts);
    return status;
}

enum bucket_status bucket_abort(struct bucket_call *call)
{
    struct object_record upload;

    if (!get_upload(call, &upload)) return BUCKET_NO_UPLOAD;
    bucket_list_upload_parts(call, 0, OBJECT_PARTS_MAX, &call->value);
    remove_upload(call, buf_str(&call->value), (str){0});
    return BUCKET_OK;
}
