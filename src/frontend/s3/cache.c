/* What each operation does in a cache. The cache has authorized its own client by then. */
#include "frontend/s3/cache.h"

#include "base/mutant.h"
#include "model/core/buckets.h"
#include "server/node/node.h"

#define LIST_REPLY_BYTES_MAX (2 * MIB)

static const struct core_definition *link_of(const struct s3_call *call)
{
    const struct core *map = objects_map(call->co);

    return map ? core_bucket_link(map, call->bucket) : NULL;
}

/* A drop closes all partitions before it ends, so any of them can tell. */
enum s3_error s3_confirm_link(struct s3_call *call)
{
    struct bucket_request request = {.op = BUCKET_GET, .name = call->request.key};

    if (!request.name.len)
        request = (struct bucket_request){.op = BUCKET_GET_CONFIG,
                                          .number = BUCKET_CONFIG_LIFECYCLE};
    enum bucket_status status = cache_ask(call->co, &call->cache->link, request, NULL);
    if (status == BUCKET_NO_OBJECT || MUTANT(object_request_ignores_drop)) return S3_OK;
    return status == BUCKET_CLOSED ? S3_LINK_CHANGING : s3_error_of(status);
}

/* This node's map may not show the end of a creation or a drop yet. A read confirms the link by its
 * own request for the entry. */
enum s3_error s3_open_cache(struct s3_call *call)
{
    struct object_caches *caches = objects_caches(node_objects(call->frontend->node));
    bool is_read = call->operation == S3_GET_OBJECT || call->operation == S3_HEAD_OBJECT;

    for (u32 tries = 0; link_of(call); tries++) {
        call->cache = object_cache_open(caches, link_of(call));
        enum s3_error error = !call->cache ? S3_LINK_CHANGING
                              : is_read    ? S3_OK
                                           : s3_confirm_link(call);
        if (error != S3_LINK_CHANGING) return error;
        object_cache_close(call->cache);
        call->cache = NULL;
        if (tries || bucket_refresh_map(call->co)) return error;
    }
    return S3_OK;
}

static enum s3_error refuse_drop(struct s3_call *call)
{
    (void)call;
    return S3_BUCKET_HAS_LINK;
}

static enum s3_error refuse_rules(struct s3_call *call)
{
    (void)call;
    return S3_NOT_FOR_CACHE;
}

static enum s3_error refuse_link(struct s3_call *call)
{
    (void)call;
    return S3_NOT_THE_SOURCE;
}

/* Listings, DeleteObjects and forms keep their handlers, which check rights name by name. */
s3_handler *s3_cache_handler(enum s3_operation operation)
{
    switch (operation) {
    case S3_GET_OBJECT:
    case S3_HEAD_OBJECT: return s3_get_cached;
    case S3_GET_OBJECT_ATTRIBUTES:
    case S3_GET_OBJECT_TAGGING:
    case S3_PUT_OBJECT:
    case S3_PUT_OBJECT_TAGGING:
    case S3_DELETE_OBJECT_TAGGING:
    case S3_DELETE_OBJECT:
    case S3_CREATE_UPLOAD:
    case S3_UPLOAD_PART:
    case S3_LIST_PARTS:
    case S3_COMPLETE_UPLOAD:
    case S3_ABORT_UPLOAD: return s3_forward;
    case S3_COPY_OBJECT:
    case S3_UPLOAD_PART_COPY: return s3_copy_in_cache;
    case S3_DELETE_BUCKET: return refuse_drop;
    case S3_PUT_BUCKET_LIFECYCLE: return refuse_rules;
    case S3_LINK_CHANGES:
    case S3_LINK_LIST:
    case S3_LINK_FETCH: return refuse_link;
    default: return NULL;
    }
}

enum s3_error s3_list_at_source(struct s3_call *call, const struct bucket_request *request)
{
    struct object_cache *cache = call->cache;
    struct remote_call remote;
    struct buf body = {0};

    bucket_request_append(request, &body);
    remote_init(&remote, call->co, cache->set, &cache->link);
    cache->set->stats.passed++;
    enum s3_error error = remote_ask(&remote,
                                     &(struct remote_request){.method = STR("POST"),
                                                              .query = STR("quorate-link=list"),
                                                              .body = buf_str(&body)});
    if (!error) error = remote_read_all(&remote, LIST_REPLY_BYTES_MAX);
    bucket_answer_done(&call->answer);
    buf_append_str(&call->answer.bytes, buf_str(&remote.body));
    if (!error && !bucket_reply_decode(buf_str(&call->answer.bytes), &call->answer.reply))
        error = remote_fail_malformed(&remote);
    remote_done(&remote);
    buf_done(&body);
    return error;
}

/* A write whose copy remains is not acknowledged, because its client could still read the old object. */
enum s3_error s3_drop_copy(struct s3_call *call, struct coroutine *co, str name,
                           enum s3_error result)
{
    if (s3_errors[result].status == 503 || MUTANT(object_write_keeps_copy)) return result;
    enum bucket_status status = cache_invalidate(co, &call->cache->link, name);
    return !result && status && status != BUCKET_CLOSED ? S3_UNKNOWN_OUTCOME : result;
}

enum s3_error s3_delete_at_source(struct s3_call *call, struct coroutine *co,
                                  const struct bucket_request *request)
{
    struct object_cache *cache = call->cache;
    struct http_field condition = {STR("if-match"), request->expected};
    struct remote_call remote;

    remote_init(&remote, co, cache->set, &cache->link);
    cache->set->stats.passed++;
    enum s3_error error = remote_ask(
        &remote,
        &(struct remote_request){.method = STR("DELETE"),
                                 .key = request->name,
                                 .fields = {&condition, request->condition != BUCKET_ALWAYS},
                                 .is_write = true});
    remote_done(&remote);
    return s3_drop_copy(call, co, request->name, error);
}
