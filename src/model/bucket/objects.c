/* Reads and writes of whole objects. Each handler checks everything before it changes a row. */
#include "base/hex.h"
#include "model/bucket/bucket_internal.h"

static bool get_object(struct bucket_call *call, struct object_record *out)
{
    return bucket_record_get(call, BUCKET_OBJECTS, call->request->name, out);
}

/* A lost log entry may have invalidated an older entry of a cache. Only a deletion still finds such an
 * entry, so no hit renews it, and no fill commits on its lease. */
static bool find_object(struct bucket_call *call, struct object_record *out)
{
    const struct bucket_request *r = call->request;

    if (!get_object(call, out)) return false;
    if (!(r->flags & BUCKET_FOR_CACHE) || r->op == BUCKET_DELETE) return true;
    return out->modified_us > call->m->state.loss_us ||
           (r->op != BUCKET_GET && MUTANT(object_write_revives_lost_entry));
}

/* `record` may borrow from call->record. */
static void put_object(struct bucket_call *call, const struct object_record *record)
{
    struct buf value = {0};

    object_record_append(record, &value);
    bucket_row_put(call, BUCKET_OBJECTS, call->request->name, buf_str(&value));
    buf_done(&call->record);
    call->record = value;
}

enum bucket_status bucket_get(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct object_record object;
    str value;

    if (!find_object(call, &object)) return BUCKET_NO_OBJECT;
    if (r->flags & BUCKET_FOR_CACHE) call->reply.number = call->view.now_us;
    if (object.part_count && r->flags & BUCKET_WITH_PARTS) {
        bucket_row_get(call, BUCKET_PART_LISTS, r->name, &value);
        buf_append_str(&call->list, value);
    } else if (!object.part_count && r->flags & BUCKET_WITH_BLOB) {
        if (!bucket_row_get(call, BUCKET_BODIES, r->name, &value))
            bucket_row_get(call, BUCKET_BLOBS, bucket_key(call, &object.version), &value);
        buf_append_str(&call->blob, value);
    }
    return BUCKET_OK;
}

enum bucket_status bucket_check_condition(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct object_record object;

    if (r->condition == BUCKET_ALWAYS || MUTANT(object_condition_ignored)) return BUCKET_OK;
    bool exists = find_object(call, &object);
    if (r->condition == BUCKET_IF_ABSENT) return exists ? BUCKET_CONDITION_FAILED : BUCKET_OK;
    if (r->condition == BUCKET_UNLESS_ETAG)
        return exists && str_equal(object.etag, r->expected) ? BUCKET_CONDITION_FAILED : BUCKET_OK;
    if (!exists) return BUCKET_NO_OBJECT;
    if (r->condition == BUCKET_IF_PRESENT) return BUCKET_OK;
    str actual = r->condition == BUCKET_IF_ETAG ? object.etag : object_id_str(&object.version);
    if (r->condition == BUCKET_IF_LISTED) {
        object.headers = (str){0};
        buf_clear(&call->key);
        object_record_append(&object, &call->key);
        actual = buf_str(&call->key);
    }
    return str_equal(actual, r->expected) ? BUCKET_OK : BUCKET_CONDITION_FAILED;
}

/* A body in its row has been sent whole by the read that found it. Every other blob may still have
 * readers, and so waits as garbage. */
static void remove_contents(struct bucket_call *call)
{
    str name = call->request->name, value;
    struct object_record old;
    struct part_record part;

    if (!get_object(call, &old)) return;
    if (old.part_count) {
        bucket_row_get(call, BUCKET_PART_LISTS, name, &value);
        str parts = str_copy(value);
        for (struct reader r = reader_of(parts); part_record_next(&r, &part);)
            bucket_blob_kill(call, &part.blob);
        str_free(&parts);
        bucket_row_remove(call, BUCKET_PART_LISTS, name);
    } else if (bucket_row_get(call, BUCKET_BODIES, name, &value)) {
        bucket_row_remove(call, BUCKET_BODIES, name);
    } else if (!MUTANT(replaced_blob_stays_live)) {
        bucket_blob_kill(call, &old.version);
    }
}

void bucket_object_replace(struct bucket_call *call, struct object_record *record)
{
    remove_contents(call);
    record->modified_us = call->view.now_us;
    put_object(call, record);
}

static enum bucket_status put_single_blob(struct bucket_call *call, const struct blob_record *blob)
{
    const struct bucket_request *r = call->request;
    struct object_record record;

    if (!object_record_decode(r->record, &record)) return BUCKET_MALFORMED;
    record.version = r->id;
    record.size = blob->size;
    record.part_count = 0;
    bucket_object_replace(call, &record);
    if (blob->is_inline)
        bucket_row_put(call, BUCKET_BODIES, r->name, r->blob);
    else
        bucket_blob_publish(call);
    return BUCKET_OK;
}

enum bucket_status bucket_put(struct bucket_call *call)
{
    struct blob_record blob;
    enum bucket_status status = bucket_blob_check(call, &blob);

    if (!status) status = bucket_check_condition(call);
    return status ? status : put_single_blob(call, &blob);
}

/* Appends the object's parts to `out`. An object that is one blob becomes a list of one part. */
static void take_parts(struct bucket_call *call, struct object_record *object, struct buf *out)
{
    str name = call->request->name, value;

    if (object->part_count) {
        bucket_row_get(call, BUCKET_PART_LISTS, name, &value);
        buf_append_str(out, value);
        return;
    }
    if (bucket_row_get(call, BUCKET_BODIES, name, &value)) {
        str body = str_copy(value);
        bucket_row_put(call, BUCKET_BLOBS, bucket_key(call, &object->version), body);
        bucket_row_remove(call, BUCKET_BODIES, name);
        str_free(&body);
    }
    object->part_count = 1;
    part_record_append(
        &(struct part_record){.blob = object->version, .number = 1, .size = object->size}, out);
}

/* The ETag has the form of a multipart object's, so that no client takes it for an MD5. */
static void append_part(struct bucket_call *call, struct object_record *object, u64 size)
{
    const struct bucket_request *r = call->request;
    struct buf parts = {0}, etag = {0};

    take_parts(call, object, &parts);
    part_record_append(
        &(struct part_record){.blob = r->id, .number = ++object->part_count, .size = size}, &parts);
    bucket_row_put(call, BUCKET_PART_LISTS, r->name, buf_str(&parts));
    bucket_blob_publish(call);
    hex_append(&etag, &r->id, sizeof r->id);
    buf_printf(&etag, "-%u", object->part_count);
    object->version = r->id;
    object->size += size;
    object->modified_us = call->view.now_us;
    object->etag = buf_str(&etag);
    object->checksum = (struct object_checksum){0};
    put_object(call, object);
    buf_done(&parts);
    buf_done(&etag);
}

enum bucket_status bucket_append(struct bucket_call *call)
{
    struct object_record object;
    struct blob_record blob;
    enum bucket_status status = bucket_blob_check(call, &blob);

    if (!status) status = bucket_check_condition(call);
    if (status) return status;
    if (!get_object(call, &object))
        return call->request->number ? BUCKET_NO_OBJECT : put_single_blob(call, &blob);
    if (object.size != call->request->number) return BUCKET_WRONG_OFFSET;
    if (object.part_count >= OBJECT_PARTS_MAX) return BUCKET_TOO_MANY_PARTS;
    append_part(call, &object, blob.size);
    return BUCKET_OK;
}

enum bucket_status bucket_delete(struct bucket_call *call)
{
    enum bucket_status status = bucket_check_condition(call);

    if (status) return status;
    remove_contents(call);
    bucket_row_remove(call, BUCKET_OBJECTS, call->request->name);
    return BUCKET_OK;
}

enum bucket_status bucket_update(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct object_record object, change;

    if (!object_record_decode(r->record, &change)) return BUCKET_MALFORMED;
    enum bucket_status status = bucket_check_condition(call);
    if (status) return status;
    if (!find_object(call, &object)) return BUCKET_NO_OBJECT;
    if (r->flags & BUCKET_SETS_TAGS) object.tags = change.tags;
    if (r->flags & BUCKET_SETS_HEADERS) {
        object.headers = change.headers;
        object.modified_us = call->view.now_us;
    }
    put_object(call, &object);
    return BUCKET_OK;
}
