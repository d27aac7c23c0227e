/* Listings of objects and of open uploads. A listing reads one partition after the other, so it is
 * no snapshot. It names every object that exists for its whole duration, once and in order. */
#include "base/base64.h"
#include "base/percent.h"
#include "frontend/s3/cache.h"

#define ENTRIES_MAX 1000

struct listing {
    struct s3_call *call;
    enum bucket_table table;
    str prefix, delimiter;
    bool encodes_names;
    u64 most;
    void (*put)(struct listing *l, const struct bucket_entry *entry,
                const struct object_record *record);

    struct buf from;
    struct buf entries, prefixes; /* XML */
    u64 count;
    bool is_truncated;
    bool groups_here; /* a common prefix is shown only if the user may see a name under it */
    struct buf last_name;
    struct object_id last_id;
};

static void put_name(const struct listing *l, struct buf *out, const char *element, str name)
{
    struct buf encoded = {0};

    if (l->encodes_names) percent_append(&encoded, name, PERCENT_PATH);
    s3_xml_put(out, element, l->encodes_names ? buf_str(&encoded) : name);
    buf_done(&encoded);
}

static enum s3_error begin(struct listing *l, const char *limit)
{
    str encoding = s3_parameter(l->call, "encoding-type");

    l->prefix = s3_parameter(l->call, "prefix");
    l->delimiter = s3_parameter(l->call, "delimiter");
    l->encodes_names = encoding.len;
    if (encoding.len && !str_equal(encoding, STR("url"))) return S3_BAD_ARGUMENT;
    if (!s3_optional_number(s3_parameter(l->call, limit), ENTRIES_MAX, &l->most))
        return S3_BAD_ARGUMENT;
    l->most = u64_min(l->most, ENTRIES_MAX);
    return S3_OK;
}

/* A marker under a common prefix stands for that whole prefix. False: nothing comes after it. */
static bool start_after(struct listing *l, str marker, const struct object_id *id)
{
    str common = bucket_common_prefix(marker, l->prefix, l->delimiter);

    if (common.len) return bucket_key_after_prefix(common, &l->from);
    if (id) bucket_key_append(marker, id, &l->from);
    if (!id) buf_append_str(&l->from, marker);
    if (marker.len) buf_append_u8(&l->from, 1);
    if (str_compare(buf_str(&l->from), l->prefix) >= 0) return true;
    buf_clear(&l->from);
    buf_append_str(&l->from, l->prefix);
    return true;
}

/* Markers name only what the user may see. */
static void take_entry(struct listing *l, struct bucket_entry *entry)
{
    str common = l->groups_here ? bucket_common_prefix(entry->name, l->prefix, l->delimiter)
                                : STR("");
    struct object_record record;

    if (common.len && str_equal(common, buf_str(&l->last_name))) return;
    if (!s3_may_see(l->call, entry->name)) return;
    if (common.len) *entry = (struct bucket_entry){.name = common, .is_prefix = true};
    l->is_truncated = l->count == l->most;
    if (l->is_truncated) return;
    if (entry->is_prefix) {
        buf_append_text(&l->prefixes, "<CommonPrefixes>");
        put_name(l, &l->prefixes, "Prefix", entry->name);
        buf_append_text(&l->prefixes, "</CommonPrefixes>");
    } else if (object_record_decode(entry->record, &record)) {
        l->put(l, entry, &record);
    }
    l->count++;
    buf_clear(&l->last_name);
    buf_append_str(&l->last_name, entry->name);
    l->last_id = entry->id;
}

/* Skips the rest of a common prefix that was listed. False: nothing comes after it. */
static bool continue_at(struct listing *l, str *name)
{
    str common = bucket_common_prefix(buf_str(&l->last_name), l->prefix, l->delimiter);

    if (!common.len || !str_begins(*name, common)) return true;
    buf_clear(&l->from);
    bool has_more = bucket_key_after_prefix(common, &l->from);
    *name = buf_str(&l->from);
    return has_more;
}

static enum s3_error gather(struct listing *l, str marker, const struct object_id *id)
{
    const struct bucket_reply *reply = &l->call->answer.reply;
    struct bucket_request request = {
        .op = BUCKET_LIST, .number = l->table, .prefix = l->prefix, .delimiter = l->delimiter};
    struct bucket_entry entry;
    u64 rounds = 0;

    if (!l->most || !start_after(l, marker, id)) return S3_OK;
    l->groups_here = l->delimiter.len && !s3_may_see_all(l->call);
    if (l->groups_here) request.delimiter = STR("");
    request.name = buf_str(&l->from);
    do {
        request.limit = (u32)u64_max(l->most + 1 - l->count, u64_min(16 * rounds++, ENTRIES_MAX));
        enum s3_error error = l->call->cache ? s3_list_at_source(l->call, &request)
                                             : s3_ask(l->call, request);
        if (!error) error = s3_keep_alive(l->call);
        if (error) return error;
        struct reader entries = reader_of(reply->list);
        for (u32 i = 1; !l->is_truncated && bucket_entry_next(&entries, &entry); i++) {
            take_entry(l, &entry);
            s3_pace_list(l->call, i);
        }
        request.name = reply->next;
    } while (!l->is_truncated && reply->has_more && continue_at(l, &request.name));
    return S3_OK;
}

/* The caller has begun the document, and has written what is particular to it. */
static enum s3_error finish(struct listing *l, enum s3_error error, const char *root)
{
    struct buf *out = &l->call->body;
    bool is_of_uploads = l->table == BUCKET_UPLOADS;

    s3_xml_put(out, is_of_uploads ? "Bucket" : "Name", l->call->request.bucket);
    put_name(l, out, "Prefix", l->prefix);
    if (l->delimiter.len) put_name(l, out, "Delimiter", l->delimiter);
    s3_xml_put_number(out, is_of_uploads ? "MaxUploads" : "MaxKeys", l->most);
    if (l->encodes_names) s3_xml_put(out, "EncodingType", STR("url"));
    s3_xml_put_bool(out, "IsTruncated", l->is_truncated);
    buf_append_str(out, buf_str(&l->entries));
    buf_append_str(out, buf_str(&l->prefixes));
    buf_done(&l->from);
    buf_done(&l->entries);
    buf_done(&l->prefixes);
    buf_done(&l->last_name);
    return error ? error : s3_respond_xml(l->call, root);
}

/* ---- Objects ---- */

static void put_object(struct listing *l, const struct bucket_entry *entry,
                       const struct object_record *record)
{
    enum s3_operation operation = l->call->operation;
    struct buf *out = &l->entries;

    buf_append_text(out, operation == S3_LIST_VERSIONS ? "<Version>" : "<Contents>");
    put_name(l, out, "Key", entry->name);
    if (operation == S3_LIST_VERSIONS)
        buf_append_text(out, "<VersionId>null</VersionId><IsLatest>true</IsLatest>");
    s3_xml_put_time(out, "LastModified", s3_seconds(record->modified_us));
    s3_xml_put_etag(out, record->etag);
    s3_xml_put_algorithm(out, record->checksum);
    s3_xml_put_number(out, "Size", record->size);
    if (operation != S3_LIST_OBJECTS_V2 ||
        str_is_word(s3_parameter(l->call, "fetch-owner"), "true"))
        s3_xml_put_owner(out, "Owner");
    buf_append_text(out, "<StorageClass>STANDARD</StorageClass>");
    buf_append_text(out, operation == S3_LIST_VERSIONS ? "</Version>" : "</Contents>");
}

enum s3_error s3_list_objects(struct s3_call *call)
{
    struct listing l = {call, BUCKET_OBJECTS, .put = put_object};
    str marker = s3_parameter(call, "marker");
    enum s3_error error = begin(&l, "max-keys");

    if (!error) error = gather(&l, marker, NULL);
    s3_xml_begin(&call->body, "ListBucketResult");
    put_name(&l, &call->body, "Marker", marker);
    if (l.is_truncated && l.delimiter.len)
        put_name(&l, &call->body, "NextMarker", buf_str(&l.last_name));
    return finish(&l, error, "ListBucketResult");
}

/* A continuation token is the last name, in base64. */
enum s3_error s3_list_objects_v2(struct s3_call *call)
{
    struct listing l = {call, BUCKET_OBJECTS, .put = put_object};
    str token = s3_parameter(call, "continuation-token"), after = s3_parameter(call, "start-after");
    struct buf text = {0};
    enum s3_error error = token.len && !base64_decode(token, BASE64_PADDED, &text)
                              ? S3_BAD_ARGUMENT
                              : begin(&l, "max-keys");

    if (!error) error = gather(&l, token.len ? buf_str(&text) : after, NULL);
    s3_xml_begin(&call->body, "ListBucketResult");
    s3_xml_put_number(&call->body, "KeyCount", l.count);
    if (token.at) s3_xml_put(&call->body, "ContinuationToken", token);
    if (after.len) put_name(&l, &call->body, "StartAfter", after);
    buf_clear(&text);
    base64_append(&text, buf_str(&l.last_name), BASE64_PADDED);
    if (l.is_truncated) s3_xml_put(&call->body, "NextContinuationToken", buf_str(&text));
    buf_done(&text);
    return finish(&l, error, "ListBucketResult");
}

enum s3_error s3_list_versions(struct s3_call *call)
{
    struct listing l = {call, BUCKET_OBJECTS, .put = put_object};
    str marker = s3_parameter(call, "key-marker");
    str version = s3_parameter(call, "version-id-marker");
    enum s3_error error = s3_check_version_id(version) ? S3_BAD_ARGUMENT : begin(&l, "max-keys");

    if (!error) error = gather(&l, marker, NULL);
    s3_xml_begin(&call->body, "ListVersionsResult");
    put_name(&l, &call->body, "KeyMarker", marker);
    s3_xml_put(&call->body, "VersionIdMarker", version);
    if (l.is_truncated) {
        put_name(&l, &call->body, "NextKeyMarker", buf_str(&l.last_name));
        s3_xml_put(&call->body, "NextVersionIdMarker", STR("null"));
    }
    return finish(&l, error, "ListVersionsResult");
}

/* ---- Uploads ---- */

static void put_upload(struct listing *l, const struct bucket_entry *entry,
                       const struct object_record *record)
{
    struct buf *out = &l->entries;

    buf_append_text(out, "<Upload>");
    put_name(l, out, "Key", entry->name);
    s3_xml_put(out, "UploadId", s3_hex(l->call, object_id_str(&entry->id)));
    s3_xml_put_owner(out, "Initiator");
    s3_xml_put_owner(out, "Owner");
    s3_xml_put_time(out, "Initiated", s3_seconds(record->modified_us));
    s3_xml_put_algorithm(out, record->checksum);
    buf_append_text(out, "<StorageClass>STANDARD</StorageClass></Upload>");
}

enum s3_error s3_list_uploads(struct s3_call *call)
{
    struct listing l = {call, BUCKET_UPLOADS, .put = put_upload};
    str marker = s3_parameter(call, "key-marker"), id_text = s3_parameter(call, "upload-id-marker");
    bool has_id = marker.len && id_text.len;
    struct object_id id;
    enum s3_error error = has_id && s3_read_upload_id(id_text, &id) ? S3_BAD_ARGUMENT
                                                                    : begin(&l, "max-uploads");

    if (!error) error = gather(&l, marker, has_id ? &id : NULL);
    s3_xml_begin(&call->body, "ListMultipartUploadsResult");
    put_name(&l, &call->body, "KeyMarker", marker);
    s3_xml_put(&call->body, "UploadIdMarker", id_text);
    if (l.is_truncated) {
        put_name(&l, &call->body, "NextKeyMarker", buf_str(&l.last_name));
        s3_xml_put(&call->body, "NextUploadIdMarker", s3_hex(call, object_id_str(&l.last_id)));
    }
    return finish(&l, error, "ListMultipartUploadsResult");
}
