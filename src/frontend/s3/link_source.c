/* The source's side of a cache in another cluster: the changed names, and pages of listings. The
 * source records only that a cache exists, and never waits for a cache. */
#include "base/base64.h"
#include "frontend/s3/cache.h"

#include "base/hex.h"
#include "model/core/buckets.h"

#define LIST_REQUEST_BYTES_MAX (32 * KIB)

static struct cache_source identity_of(const struct s3_call *call)
{
    const struct core *map = objects_map(call->co);

    return map ? (struct cache_source){core_cluster(map)->uuid, call->bucket}
               : (struct cache_source){0};
}

static bool has_residency(const struct s3_call *call)
{
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map ? core_keyspace(map, call->bucket) : NULL;

    return k && k->settings[CORE_RESIDENCY];
}

/* A 404 for the bucket would pass for one of the object. */
enum s3_error s3_check_link_source(struct s3_call *call, enum s3_error found)
{
    str expected = s3_header(call, CACHE_SOURCE_HEADER);
    struct buf actual = {0};

    if (!expected.at || (found && found != S3_NO_BUCKET)) return found;
    if (!found && has_residency(call)) return S3_RESIDENCY;
    struct cache_source source = identity_of(call);
    cache_source_append_text(&source, &actual);
    bool is_source = !found && str_equal(expected, buf_str(&actual)) &&
                     !core_bucket_link(objects_map(call->co), call->bucket);
    buf_done(&actual);
    return is_source ? S3_OK : S3_NOT_THE_SOURCE;
}

void s3_add_record(struct s3_call *call)
{
    struct buf text = {0};

    base64_append(&text, call->answer.reply.record, BASE64_PADDED);
    s3_add_field(call, STR(CACHE_RECORD_HEADER), buf_str(&text));
    buf_done(&text);
}

void s3_report_pending_change(struct s3_call *call)
{
    struct bucket_request list = {.op = BUCKET_LIST_CHANGES, .name = call->request.key};
    struct bucket_answer answer = {0};
    u8 after[sizeof(u64)];

    if (!hex_read(s3_header(call, CACHE_AFTER_HEADER), after, sizeof after)) return;
    list.number = get_u64be(after);
    bool is_pending = bucket_ask(call->co, call->bucket, &list, &answer) != BUCKET_OK;
    struct reader names = reader_of(answer.reply.list);
    for (str name; !is_pending && cache_name_next(&names, &name);)
        is_pending = str_equal(name, list.name);
    bucket_answer_done(&answer);
    if (!is_pending) return;
    s3_add_field(call, STR(CACHE_PENDING_HEADER), STR("1"));
    call->common_fields = call->field_count; /* also for a 404 */
}

/* A cache that missed the changes of some names would keep their objects for ever. */
static enum s3_error read_request(struct s3_call *call, size_t bytes_max, str *out)
{
    if (has_residency(call)) return S3_RESIDENCY;
    if (s3_may_see_all(call)) return s3_read_document(call, bytes_max, out, NULL);
    call->error_detail = STR("The user of a link needs s3.list for all names.");
    return S3_ACCESS_DENIED;
}

static enum s3_error respond(struct s3_call *call)
{
    enum s3_error error;

    s3_add_field(call, STR("Content-Type"), STR("application/octet-stream"));
    error = s3_begin_response(call, 200, call->body.len);
    return error ? error : s3_write(call, buf_str(&call->body), true);
}

enum s3_error s3_link_list(struct s3_call *call)
{
    struct bucket_request given;
    str body;
    enum s3_error error = read_request(call, LIST_REQUEST_BYTES_MAX, &body);

    if (error) return error;
    if (!bucket_request_decode(body, &given) || given.op != BUCKET_LIST ||
        (given.number != BUCKET_OBJECTS && given.number != BUCKET_UPLOADS))
        return S3_BAD_ARGUMENT;
    error = s3_ask(call, (struct bucket_request){.op = BUCKET_LIST,
                                                 .name = given.name,
                                                 .number = given.number,
                                                 .limit = given.limit,
                                                 .prefix = given.prefix,
                                                 .delimiter = given.delimiter});
    if (error) return error;
    bucket_reply_append(&call->answer.reply, &call->body);
    return respond(call);
}

/* ---- LinkChanges ---- */

static enum bucket_status ask_changes(struct s3_call *call, str from, u64 after)
{
    struct bucket_request list = {.op = BUCKET_LIST_CHANGES, .name = from, .number = after};
    struct bucket_request watch = {.op = BUCKET_WATCH, .name = from};
    enum bucket_status status = bucket_ask(call->co, call->bucket, &list, &call->answer);

    if (status != BUCKET_NOT_WATCHED) return status;
    status = bucket_ask(call->co, call->bucket, &watch, NULL);
    return status ? BUCKET_UNAVAILABLE : bucket_ask(call->co, call->bucket, &list, &call->answer);
}

/* Each partition is read after the request has arrived, so the reply has every earlier change. */
static enum s3_error gather(struct s3_call *call, str given, struct buf *cursor, struct buf *names,
                            bool *is_lost)
{
    const struct bucket_reply *reply = &call->answer.reply;
    struct reader positions = reader_of(given);

    for (str from = STR("");; from = s3_keep(call, reply->next)) {
        enum bucket_status status = ask_changes(call, from, cache_position_at(&positions, from));
        if (status && status != BUCKET_CHANGES_LOST) return s3_error_of(status);
        *is_lost |= status || names->len + reply->list.len > CACHE_NAMES_BYTES_MAX;
        if (!*is_lost) buf_append_str(names, reply->list);
        cache_position_append((struct cache_position){from, reply->number}, cursor);
        if (cursor->len > CACHE_CURSOR_BYTES_MAX) return S3_TOO_LARGE;
        if (!reply->has_more) return S3_OK;
    }
}

enum s3_error s3_link_changes(struct s3_call *call)
{
    struct cache_changes changes = {.source = identity_of(call)};
    struct buf cursor = {0}, names = {0};
    str given;
    enum s3_error error = read_request(call, CACHE_CURSOR_BYTES_MAX, &given);

    if (!error) error = s3_error_of(bucket_record_cache(call->co, call->bucket));
    if (!error) error = gather(call, given, &cursor, &names, &changes.is_lost);
    changes.cursor = buf_str(&cursor);
    changes.names = changes.is_lost ? STR("") : buf_str(&names);
    if (!error) cache_changes_append(&changes, &call->body);
    buf_done(&cursor);
    buf_done(&names);
    return error ? error : respond(call);
}
