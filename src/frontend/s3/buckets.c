/* Listing, creating and deleting buckets. */
#include "frontend/s3/s3_internal.h"

#include "model/core/buckets.h"

#include <stdlib.h>

#define REGION "us-east-1"

static int by_name(const void *a, const void *b)
{
    const struct core_keyspace *const *x = a, *const *y = b;

    return str_compare(core_str(&(*x)->name), core_str(&(*y)->name));
}

static void put_buckets(struct s3_call *call, const struct core *map, u64 most)
{
    str prefix = s3_parameter(call, "prefix"), after = s3_parameter(call, "continuation-token");
    u32 count, shown = 0;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    const struct core_keyspace **buckets = mem_zalloc_array(count, sizeof(void *));
    struct buf *out = &call->body;

    for (u32 i = 0; i < count; i++) {
        str name = core_str(&all[i]->name);
        if (core_is_bucket(all[i]) && !all[i]->hidden && str_begins(name, prefix) &&
            str_compare(name, after) > 0 && s3_may_enter(call, name))
            buckets[shown++] = all[i];
    }
    qsort((void *)buckets, shown, sizeof(void *), by_name);
    buf_append_text(out, "<Buckets>");
    for (u32 i = 0; i < u64_min(shown, most); i++) {
        buf_append_text(out, "<Bucket>");
        s3_xml_put(out, "Name", core_str(&buckets[i]->name));
        s3_xml_put_time(out, "CreationDate", s3_seconds(buckets[i]->created_us));
        if (call->request.query.count) s3_xml_put(out, "BucketRegion", STR(REGION));
        buf_append_text(out, "</Bucket>");
    }
    buf_append_text(out, "</Buckets>");
    if (shown > most) s3_xml_put(out, "ContinuationToken", core_str(&buckets[most - 1]->name));
    if (prefix.at) s3_xml_put(out, "Prefix", prefix);
    mem_free((void *)buckets);
}

enum s3_error s3_list_buckets(struct s3_call *call)
{
    u64 most;

    if (!call->is_signed) return S3_UNSIGNED_REQUEST;
    if (!s3_optional_number(s3_parameter(call, "max-buckets"), CORE_KEYSPACES_MAX, &most) || !most)
        return S3_BAD_ARGUMENT;
    if (bucket_refresh_map(call->co)) return S3_NOT_READY;
    s3_xml_begin(&call->body, "ListAllMyBucketsResult");
    s3_xml_put_owner(&call->body, "Owner");
    put_buckets(call, objects_map(call->co), most);
    return s3_respond_xml(call, "ListAllMyBucketsResult");
}

/* Clients ask about a bucket before any other request, so any right in the bucket is enough. */
enum s3_error s3_find_own_bucket(struct s3_call *call)
{
    str name = call->request.bucket;
    enum s3_error error = s3_may_enter(call, name) ? S3_OK
                                                   : s3_authorize(call, S3_MAY_LIST, name, STR(""));

    return error ? error : s3_find_bucket(call, name, &call->bucket);
}

enum s3_error s3_head_bucket(struct s3_call *call)
{
    enum s3_error error = s3_find_own_bucket(call);

    s3_add_field(call, STR("x-amz-bucket-region"), STR(REGION));
    return error ? error : s3_respond(call, 200);
}

enum s3_error s3_get_location(struct s3_call *call)
{
    enum s3_error error = s3_find_own_bucket(call);
    const struct core *map = objects_map(call->co);

    if (map) /* `quorate backup` refuses a target in the same cluster */
        s3_add_field(call, STR("x-quorate-cluster"),
                     s3_hex(call, str_from(&core_cluster(map)->uuid, sizeof(struct core_uuid))));
    s3_xml_begin(&call->body, "LocationConstraint");
    return error ? error : s3_respond_xml(call, "LocationConstraint");
}

/* Any region is accepted, as in signatures. */
static enum s3_error read_configuration(struct s3_call *call, str *tags)
{
    const struct s3_element *root;
    str text;
    enum s3_error error = s3_read_document(call, S3_INPUT_BYTES, &text, NULL);

    if (error || !text.len) return error;
    error = s3_xml_parse(text, &call->arena, &root);
    if (error || !s3_xml_is(root, "CreateBucketConfiguration")) return S3_BAD_XML;
    const struct s3_element *given = s3_xml_child(root, "Tags");
    S3_EACH_CHILD(e, root)
    {
        if (!s3_xml_is(e, "LocationConstraint") && e != given) return S3_UNKNOWN_OPERATION;
    }
    return given ? s3_read_initial_tags(call, given, tags) : S3_OK;
}

static enum s3_error error_of_creation(struct s3_call *call, enum core_status answer)
{
    switch (answer) {
    case CORE_OK: return S3_OK;
    case CORE_LIMIT: return S3_TOO_MANY_BUCKETS;
    case CORE_EXISTS: {
        enum s3_error error = s3_find_bucket(call, call->request.bucket, &call->bucket);
        return !error ? S3_BUCKET_EXISTS : error == S3_NO_BUCKET ? S3_NAME_TAKEN : error;
    }
    default: return S3_TOO_FEW_NODES;
    }
}

/* rclone creates the bucket before each upload. A user who may only write must hear that it exists. */
enum s3_error s3_create_bucket(struct s3_call *call)
{
    str name = call->request.bucket, tags = {0};
    enum core_status answer;

    if (s3_may_enter(call, name) && !s3_find_bucket(call, name, &call->bucket))
        return S3_BUCKET_EXISTS;
    enum s3_error error = s3_authorize(call, S3_MAY_MANAGE, name, STR(""));
    if (!error) error = read_configuration(call, &tags);
    if (!error) error = s3_error_of(bucket_create(call->co, name, &answer));
    if (!error) error = error_of_creation(call, answer);
    if (!error && tags.len) error = s3_store_initial_tags(call, tags);
    s3_add_fieldf(call, "Location", "/%.*s", STR_ARG(name));
    return error ? error : s3_respond(call, 200);
}

enum s3_error s3_delete_bucket(struct s3_call *call)
{
    enum s3_error error = s3_error_of(bucket_delete_if_empty(call->co, call->bucket));

    return error ? error : s3_respond(call, 204);
}
