/* The path of every request: parse, authenticate, authorize, find the bucket, run the operation. */
#include "frontend/s3/cache.h"

#include "base/percent.h"
#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "model/core/residency.h"
#include "server/cluster/cluster.h"
#include "server/node/node.h"
#include "server/node/traces.h"

enum {
    CHECKS_RIGHTS = BIT(0), /* the handler does, in place of `right` */
    FINDS_BUCKET = BIT(1),  /* likewise */
    READS_BODY = BIT(2),    /* likewise; any other body is verified and ignored */
    IS_AUDITED = BIT(3),
};

static const struct row {
    s3_handler *handle;
    enum s3_right right;
    u8 traits;
} rows[S3_OPERATIONS] = {
    [S3_LIST_BUCKETS] = {s3_list_buckets, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_CREATE_BUCKET] = {s3_create_bucket,
                          .traits = CHECKS_RIGHTS | FINDS_BUCKET | READS_BODY | IS_AUDITED},
    [S3_DELETE_BUCKET] = {s3_delete_bucket, S3_MAY_MANAGE, IS_AUDITED},
    [S3_HEAD_BUCKET] = {s3_head_bucket, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_BUCKET_LOCATION] = {s3_get_location, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_BUCKET_CORS] = {s3_get_config, S3_MAY_MANAGE, 0},
    [S3_PUT_BUCKET_CORS] = {s3_put_config, S3_MAY_MANAGE, READS_BODY | IS_AUDITED},
    [S3_DELETE_BUCKET_CORS] = {s3_delete_config, S3_MAY_MANAGE, IS_AUDITED},
    [S3_GET_BUCKET_LIFECYCLE] = {s3_get_config, S3_MAY_MANAGE, 0},
    [S3_PUT_BUCKET_LIFECYCLE] = {s3_put_config, S3_MAY_MANAGE, READS_BODY | IS_AUDITED},
    [S3_DELETE_BUCKET_LIFECYCLE] = {s3_delete_config, S3_MAY_MANAGE, IS_AUDITED},
    [S3_GET_BUCKET_TAGGING] = {s3_get_config, S3_MAY_MANAGE, 0},
    [S3_PUT_BUCKET_TAGGING] = {s3_put_config, S3_MAY_MANAGE, READS_BODY | IS_AUDITED},
    [S3_DELETE_BUCKET_TAGGING] = {s3_delete_config, S3_MAY_MANAGE, IS_AUDITED},
    [S3_PREFLIGHT_BUCKET] = {s3_preflight, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_PREFLIGHT_OBJECT] = {s3_preflight, .traits = CHECKS_RIGHTS | FINDS_BUCKET},

    [S3_GET_VERSIONING] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_BUCKET_ACL] = {s3_get_acl, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_OBJECT_LOCK] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_POLICY] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_POLICY_STATUS] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_ENCRYPTION] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_NOTIFICATION] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_REPLICATION] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_LOGGING] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_WEBSITE] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_ACCELERATION] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_PAYMENT] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_OWNERSHIP] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_GET_ACCESS_BLOCK] = {s3_get_default, .traits = CHECKS_RIGHTS | FINDS_BUCKET},
    [S3_DELETE_POLICY] = {s3_restore_default, S3_MAY_MANAGE, 0},
    [S3_DELETE_ENCRYPTION] = {s3_restore_default, S3_MAY_MANAGE, 0},
    [S3_DELETE_REPLICATION] = {s3_restore_default, S3_MAY_MANAGE, 0},
    [S3_DELETE_WEBSITE] = {s3_restore_default, S3_MAY_MANAGE, 0},
    [S3_DELETE_ACCESS_BLOCK] = {s3_restore_default, S3_MAY_MANAGE, 0},
    [S3_PUT_BUCKET_ACL] = {s3_put_acl, S3_MAY_MANAGE, READS_BODY},
    [S3_PUT_OBJECT_ACL] = {s3_put_acl, S3_MAY_PUT, READS_BODY},
    [S3_GET_OBJECT_ACL] = {s3_get_acl, S3_MAY_GET, 0},
    [S3_GET_RETENTION] = {s3_get_default, S3_MAY_GET, 0},
    [S3_GET_LEGAL_HOLD] = {s3_get_default, S3_MAY_GET, 0},

    [S3_LIST_OBJECTS] = {s3_list_objects, S3_MAY_LIST, 0},
    [S3_LIST_OBJECTS_V2] = {s3_list_objects_v2, S3_MAY_LIST, 0},
    [S3_LIST_VERSIONS] = {s3_list_versions, S3_MAY_LIST, 0},
    [S3_LIST_UPLOADS] = {s3_list_uploads, S3_MAY_LIST, 0},

    [S3_GET_OBJECT] = {s3_get_object, S3_MAY_GET, 0},
    [S3_HEAD_OBJECT] = {s3_get_object, S3_MAY_GET, 0},
    [S3_GET_OBJECT_ATTRIBUTES] = {s3_get_attributes, S3_MAY_GET, 0},
    [S3_GET_OBJECT_TAGGING] = {s3_get_tagging, S3_MAY_GET, 0},
    [S3_PUT_OBJECT] = {s3_put_object, S3_MAY_PUT, READS_BODY},
    [S3_POST_OBJECT] = {s3_post_object, .traits = CHECKS_RIGHTS | FINDS_BUCKET | READS_BODY},
    [S3_COPY_OBJECT] = {s3_copy_object, S3_MAY_PUT, 0},
    [S3_PUT_OBJECT_TAGGING] = {s3_put_tagging, S3_MAY_PUT, READS_BODY},
    [S3_DELETE_OBJECT_TAGGING] = {s3_put_tagging, S3_MAY_PUT, 0},
    [S3_DELETE_OBJECT] = {s3_delete_object, S3_MAY_DELETE, 0},
    [S3_DELETE_OBJECTS] = {s3_delete_objects, S3_MAY_DELETE, READS_BODY},

    [S3_CREATE_UPLOAD] = {s3_create_upload, S3_MAY_PUT, 0},
    [S3_UPLOAD_PART] = {s3_upload_part, S3_MAY_PUT, READS_BODY},
    [S3_UPLOAD_PART_COPY] = {s3_copy_part, S3_MAY_PUT, 0},
    [S3_LIST_PARTS] = {s3_list_parts, S3_MAY_PUT, 0},
    [S3_COMPLETE_UPLOAD] = {s3_complete_upload, S3_MAY_PUT, READS_BODY},
    [S3_ABORT_UPLOAD] = {s3_abort_upload, S3_MAY_PUT, 0},

    [S3_LINK_CHANGES] = {s3_link_changes, S3_MAY_LIST, READS_BODY},
    [S3_LINK_LIST] = {s3_link_list, S3_MAY_LIST, READS_BODY},
    [S3_LINK_FETCH] = {s3_get_object, S3_MAY_GET, 0},
};

enum s3_error s3_error_of(enum bucket_status status)
{
    switch (status) {
    case BUCKET_OK: return S3_OK;
    case BUCKET_NO_OBJECT: return S3_NO_KEY;
    case BUCKET_NO_UPLOAD: return S3_NO_UPLOAD;
    case BUCKET_NO_BLOB:
    case BUCKET_NOT_PENDING: return S3_LEASE_EXPIRED;
    case BUCKET_CONDITION_FAILED: return S3_PRECONDITION_FAILED;
    case BUCKET_WRONG_OFFSET: return S3_WRONG_OFFSET;
    case BUCKET_TOO_MANY_PARTS: return S3_TOO_MANY_PARTS;
    case BUCKET_PARTS_CHANGED: return S3_CONFLICT;
    case BUCKET_NOT_EMPTY: return S3_BUCKET_NOT_EMPTY;
    case BUCKET_GONE: return S3_NO_BUCKET;
    case BUCKET_CLOSED:
    case BUCKET_NOT_WATCHED:
    case BUCKET_CHANGES_LOST:
    case BUCKET_UNAVAILABLE: return S3_UNAVAILABLE;
    case BUCKET_OVERLOADED: return S3_SLOW_DOWN;
    case BUCKET_OVER_QUOTA: return S3_OVER_QUOTA;
    case BUCKET_DISK_FULL: return S3_DISK_FULL;
    case BUCKET_TOO_FEW_MEMBERS: return S3_TOO_FEW_NODES;
    case BUCKET_BLOB_UNSURE:
    case BUCKET_UNREADABLE: return S3_UNREADABLE;
    case BUCKET_MALFORMED: return S3_BAD_ARGUMENT;
    case BUCKET_UNKNOWN: break;
    }
    return S3_UNKNOWN_OUTCOME;
}

/* Clients take NoSuchBucket for final, so an old map must not say it. */
enum s3_error s3_find_bucket(struct s3_call *call, str name, u32 *out)
{
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map ? core_bucket_named(map, name) : NULL;

    if (!k) {
        if (bucket_refresh_map(call->co)) return S3_NOT_READY;
        k = core_bucket_named(objects_map(call->co), name);
    }
    if (!k) return S3_NO_BUCKET;
    *out = k->id;
    return core_may_serve(objects_map(call->co), k, call->frontend->self->config.self)
               ? S3_OK
               : S3_ELSEWHERE;
}

enum s3_error s3_ask(struct s3_call *call, struct bucket_request request)
{
    if (!request.name.at) request.name = call->request.key;
    return s3_error_of(bucket_ask(call->co, call->bucket, &request, &call->answer));
}

bool s3_has_level(const struct s3_call *call, u32 format_level)
{
    const struct core *map = objects_map(call->co);

    return map && core_cluster(map)->version >= format_level;
}

bool s3_optional_number(str text, u64 fallback, u64 *out)
{
    *out = fallback;
    return !text.at || s3_read_decimal(text, out);
}

enum s3_error s3_recognize(struct s3_call *call, enum s3_operation *out)
{
    str refused;
    enum s3_error error = s3_operation_of(&call->request, out, &refused);

    if (!error) return S3_OK;
    struct buf detail = {0};
    buf_printf(&detail, "%s Refused: ", s3_errors[error].message);
    percent_append(&detail, refused, PERCENT_UNRESERVED);
    call->error_detail = s3_keep_buf(call, &detail);
    return error;
}

static void add_common_fields(struct s3_call *call)
{
    struct buf date = {0};

    s3_http_time_append(s3_now(call), &date);
    s3_add_field(call, STR("Date"), buf_str(&date));
    s3_add_field(call, STR("Server"), STR("Quorate"));
    s3_add_fieldf(call, "x-amz-request-id", "%X-%X-%llX", call->frontend->self->config.self,
                  call->frontend->self->identity.boot,
                  (unsigned long long)++call->frontend->stats.calls);
    call->common_fields = call->field_count;
    buf_done(&date);
}

static bool is_preflight(const struct s3_call *call)
{
    return call->operation == S3_PREFLIGHT_BUCKET || call->operation == S3_PREFLIGHT_OBJECT;
}

/* Without users, any web page could send this request: a browser needs no preflight for a POST. */
static bool is_forgeable_write(const struct s3_call *call)
{
    return s3_header(call, "origin").at && access_is_open(node_access(call->frontend->node)) &&
           !str_equal(call->request.method, STR("GET")) &&
           !str_equal(call->request.method, STR("HEAD"));
}

/* A preflight has the URL of another method's request, with that request's signature. */
static enum s3_error identify(struct s3_call *call)
{
    struct s3_credential credential;
    enum s3_error error = s3_request_parse(
        &call->head, str_of(call->frontend->self->config.s3_domain), &call->arena, &call->request);

    if (!error) error = s3_admit(call);
    if (!error && s3_is_for_sts(&call->request)) return S3_OK;
    if (!error) error = s3_recognize(call, &call->operation);
    if (error) return error;
    call->frontend->stats.requests[call->operation]++;
    if (is_preflight(call)) return S3_OK;
    if (!s3_add_cors_fields(call) && is_forgeable_write(call)) return S3_CORS_REFUSED;
    call->common_fields = call->field_count;
    if (call->operation == S3_POST_OBJECT) return S3_OK;
    error = s3_credential_parse(&call->request, s3_now(call), &credential);
    return error ? error : s3_authenticate(call, &credential, s3_amz(call, S3_SESSION_HEADER));
}

/* The bucket was dropped under the request. Another one may have had its name all that time. */
static enum s3_error confirm_absence(struct s3_call *call)
{
    const struct core *map = objects_map(call->co);

    if (!map || !core_is_gone_for_clients(map, call->bucket))
        return S3_NO_BUCKET; /* a copy's source */
    if (bucket_refresh_map(call->co)) return S3_NOT_READY;
    return core_bucket_named(objects_map(call->co), call->request.bucket) ? S3_UNAVAILABLE
                                                                          : S3_NO_BUCKET;
}

static enum s3_error run(struct s3_call *call, const struct row *row)
{
    const struct s3_request *r = &call->request;
    enum s3_error error = s3_check_version_id(s3_parameter(call, "versionId"));
    str ignored;

    if (!error && !(row->traits & CHECKS_RIGHTS))
        error = s3_authorize(call, row->right, r->bucket, r->key);
    bool has_bucket = !(row->traits & FINDS_BUCKET);
    if (!error && has_bucket)
        error = s3_check_link_source(call, s3_find_bucket(call, r->bucket, &call->bucket));
    if (!error && call->operation != S3_POST_OBJECT && !is_preflight(call))
        error = s3_count_request(call);
    if (!error && has_bucket) error = s3_open_cache(call);
    if (!error && s3_lacks_master_key(call)) error = S3_NEEDS_MASTER_KEY;
    if (!error && !(row->traits & READS_BODY) && call->length)
        error = s3_read_document(call, S3_INPUT_BYTES, &ignored, NULL);
    if (error) return error;
    s3_handler *in_cache = call->cache ? s3_cache_handler(call->operation) : NULL;
    error = in_cache ? in_cache(call) : row->handle(call);
    if (error == S3_NO_BUCKET && call->bucket && !(row->traits & FINDS_BUCKET))
        error = confirm_absence(call);
    if (row->traits & IS_AUDITED && error != S3_ACCESS_DENIED) s3_audit(call, error);
    return error;
}

/* Anybody can send an unsigned request, a preflight or a form. If their contexts counted, strangers
 * could fill the buffer of spans and add spans to any trace. */
static enum s3_error run_traced(struct s3_call *call, struct traces *traces)
{
    bool is_known = call->is_signed || access_is_open(node_access(call->frontend->node));
    struct request_trace *trace = is_known ? traces_begin(traces, s3_header(call, TRACE_HEADER))
                                           : traces_sample(traces);

    if (trace) *coroutine_trace(call->co) = trace->context;
    enum s3_error error = run(call, &rows[call->operation]);
    if (!trace) return error;
    traces_end(traces, &trace,
               &(struct traced_request){.protocol = "s3",
                                        .name = s3_operation_name(call->operation),
                                        .keyspace = call->bucket ? call->request.bucket : (str){0},
                                        .error = str_of(error ? s3_errors[error].code : "")});
    return error;
}

void s3_serve(struct coroutine *co, void *context)
{
    struct s3_call *call = context;

    if (!coroutine_is_cancelled(co)) {
        add_common_fields(call);
        enum s3_error error = identify(call);
        struct traces *traces = node_traces(call->frontend->node);
        if (!error && s3_is_for_sts(&call->request))
            error = s3_serve_sts(call);
        else if (!error)
            error = traces_are_on(traces) ? run_traced(call, traces)
                                          : run(call, &rows[call->operation]);
        if (error) s3_respond_error(call, error);
    }
    s3_call_free(call);
}
