/* The CORS and lifecycle rules of a bucket, which are stored as they were sent, and CORS itself. */
#include "frontend/s3/s3_internal.h"

#include "model/core/buckets.h"
#include "wire/s3/cors.h"
#include "wire/s3/lifecycle.h"

#define CORS_BYTES_MAX      (64 * KIB)
#define LIFECYCLE_BYTES_MAX (256 * KIB)

static bool is_about_cors(const struct s3_call *call) { return s3_parameter(call, "cors").at; }

static struct bucket_request request_for(enum bucket_op op, bool is_cors, str text)
{
    return (struct bucket_request){.op = (u8)op,
                                   .name = STR(""),
                                   .number = is_cors ? BUCKET_CONFIG_CORS : BUCKET_CONFIG_LIFECYCLE,
                                   .record = text};
}

enum s3_error s3_get_config(struct s3_call *call)
{
    enum s3_error error = s3_ask(call,
                                 request_for(BUCKET_GET_CONFIG, is_about_cors(call), STR("")));

    if (error) return error;
    if (!call->answer.reply.record.len) return is_about_cors(call) ? S3_NO_CORS : S3_NO_LIFECYCLE;
    buf_append_str(&call->body, call->answer.reply.record);
    return s3_respond(call, 200);
}

enum s3_error s3_put_config(struct s3_call *call)
{
    bool is_cors = is_about_cors(call);
    const struct s3_element *root;
    str text;
    enum s3_error error = s3_read_document(call, is_cors ? CORS_BYTES_MAX : LIFECYCLE_BYTES_MAX,
                                           &text, &root);

    if (!error) error = is_cors ? s3_cors_check(root) : s3_lifecycle_check(root);
    if (!error) error = s3_ask(call, request_for(BUCKET_SET_CONFIG, is_cors, text));
    return error ? error : s3_respond(call, 200);
}

enum s3_error s3_delete_config(struct s3_call *call)
{
    enum s3_error error = s3_ask(call,
                                 request_for(BUCKET_SET_CONFIG, is_about_cors(call), STR("")));

    return error ? error : s3_respond(call, 204);
}

/* ---- CORS ---- */

static void add_joined(struct s3_call *call, const char *field, const struct s3_element *rule,
                       const char *element)
{
    struct buf text = {0};

    s3_cors_join(rule, element, &text);
    if (text.len) s3_add_field(call, str_of(field), buf_str(&text));
    buf_done(&text);
}

static bool add_fields(struct s3_call *call, const struct s3_cors_request *request)
{
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map ? core_bucket_named(map, call->request.bucket) : NULL;
    const struct s3_element *root, *rule;
    bool is_for_all;

    if (!k || !request->origin.len) return false;
    call->bucket = k->id;
    if (s3_ask(call, request_for(BUCKET_GET_CONFIG, true, STR(""))) ||
        !call->answer.reply.record.len ||
        s3_xml_parse(call->answer.reply.record, &call->arena, &root))
        return false;
    s3_add_field(call, STR("Vary"),
                 STR("Origin, Access-Control-Request-Headers, Access-Control-Request-Method"));
    if (!(rule = s3_cors_match(root, request, &is_for_all))) return false;
    s3_add_field(call, STR("Access-Control-Allow-Origin"), is_for_all ? STR("*") : request->origin);
    if (!is_for_all) s3_add_field(call, STR("Access-Control-Allow-Credentials"), STR("true"));
    if (request->headers.len)
        s3_add_field(call, STR("Access-Control-Allow-Headers"), request->headers);
    add_joined(call, "Access-Control-Allow-Methods", rule, "AllowedMethod");
    add_joined(call, "Access-Control-Expose-Headers", rule, "ExposeHeader");
    add_joined(call, "Access-Control-Max-Age", rule, "MaxAgeSeconds");
    return true;
}

bool s3_add_cors_fields(struct s3_call *call)
{
    return add_fields(call, &(struct s3_cors_request){.origin = s3_header(call, "origin"),
                                                      .method = call->request.method});
}

enum s3_error s3_preflight(struct s3_call *call)
{
    struct s3_cors_request request = {s3_header(call, "origin"),
                                      s3_header(call, "access-control-request-method"),
                                      s3_header(call, "access-control-request-headers")};

    if (!request.origin.len || !request.method.len) return S3_BAD_ARGUMENT;
    return add_fields(call, &request) ? s3_respond(call, 200) : S3_CORS_REFUSED;
}
