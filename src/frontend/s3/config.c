/* The CORS rules, lifecycle rules and tags of a bucket, stored as they were sent; and CORS. */
#include "frontend/s3/s3_internal.h"

#include "model/core/buckets.h"
#include "wire/s3/cors.h"
#include "wire/s3/lifecycle.h"

#define TAGS_LEVEL        4
#define MATCH_INLINE_COST (4 * MIB) /* bytes of rules times bytes of header names: about 1 ms */

static const struct {
    size_t bytes_max;
    enum s3_error (*check)(const struct s3_element *root);
    enum s3_error if_absent;
} kinds[] = {
    [BUCKET_CONFIG_CORS] = {64 * KIB, s3_cors_check, S3_NO_CORS},
    [BUCKET_CONFIG_LIFECYCLE] = {256 * KIB, s3_lifecycle_check, S3_NO_LIFECYCLE},
    [BUCKET_CONFIG_TAGS] = {128 * KIB, s3_bucket_tags_check, S3_NO_TAGS},
};

static enum bucket_config kind_of(const struct s3_call *call)
{
    if (s3_parameter(call, "tagging").at) return BUCKET_CONFIG_TAGS;
    return s3_parameter(call, "cors").at ? BUCKET_CONFIG_CORS : BUCKET_CONFIG_LIFECYCLE;
}

static struct bucket_request request_for(enum bucket_op op, enum bucket_config kind, str text)
{
    return (struct bucket_request){.op = (u8)op, .name = STR(""), .number = kind, .record = text};
}

static bool lacks_id(const struct s3_element *rules)
{
    S3_EACH_CHILD(rule, rules)
    {
        if (!s3_xml_text(rule, "ID").len) return true;
    }
    return false;
}

enum s3_error s3_get_config(struct s3_call *call)
{
    enum bucket_config kind = kind_of(call);
    enum s3_error error = s3_ask(call, request_for(BUCKET_GET_CONFIG, kind, STR("")));
    const struct s3_element *root;

    if (error) return error;
    str text = call->answer.reply.record;
    if (!text.len) return kinds[kind].if_absent;
    if (kind == BUCKET_CONFIG_LIFECYCLE)
        s3_add_field(call, STR("x-amz-transition-default-minimum-object-size"),
                     STR("all_storage_classes_128K"));
    if (kind == BUCKET_CONFIG_LIFECYCLE && !s3_xml_parse(text, &call->arena, &root) &&
        lacks_id(root))
        s3_lifecycle_put(root, text, &call->body);
    else
        buf_append_str(&call->body, text);
    return s3_respond(call, 200);
}

static enum s3_error store(struct s3_call *call, enum bucket_config kind, str text)
{
    enum s3_error error = s3_ask(call, request_for(BUCKET_SET_CONFIG, kind, text));

    if (kind == BUCKET_CONFIG_LIFECYCLE) s3_rules_changed(call);
    if (kind == BUCKET_CONFIG_LIFECYCLE && text.len && !error) s3_expiry_schedule(call);
    return error;
}

enum s3_error s3_put_config(struct s3_call *call)
{
    enum bucket_config kind = kind_of(call);
    bool is_tags = kind == BUCKET_CONFIG_TAGS;
    const struct s3_element *root;
    str text;

    if (is_tags && !s3_has_level(call, TAGS_LEVEL)) return S3_TAGS_NEED_LEVEL;
    enum s3_error error = s3_read_document(call, kinds[kind].bytes_max, &text, &root);
    if (!error) error = kinds[kind].check(root);
    if (error) return error;
    if (is_tags && !s3_xml_child(root, "TagSet")->children) text = STR("");
    error = store(call, kind, text);
    return error ? error : s3_respond(call, is_tags ? 204 : 200);
}

enum s3_error s3_read_initial_tags(struct s3_call *call, const struct s3_element *tags, str *out)
{
    struct s3_element set = {.name = STR("TagSet"), .children = tags->children};
    struct buf text = {0};

    if (!set.children) return S3_OK;
    if (!s3_has_level(call, TAGS_LEVEL)) return S3_TAGS_NEED_LEVEL;
    s3_xml_begin(&text, "Tagging");
    s3_xml_put_element(&text, &set);
    buf_append_text(&text, "</Tagging>");
    *out = s3_keep_buf(call, &text);
    return s3_bucket_tags_check(&(struct s3_element){.name = STR("Tagging"), .children = &set});
}

/* The bucket exists by now, so no error may say that nothing was changed. */
enum s3_error s3_store_initial_tags(struct s3_call *call, str document)
{
    if (!bucket_refresh_map(call->co) &&
        !s3_find_bucket(call, call->request.bucket, &call->bucket) &&
        !store(call, BUCKET_CONFIG_TAGS, document))
        return S3_OK;
    call->error_detail = STR(
        "The bucket was created, but may lack its tags. Send PutBucketTagging.");
    return S3_UNKNOWN_OUTCOME;
}

enum s3_error s3_delete_config(struct s3_call *call)
{
    enum s3_error error = store(call, kind_of(call), STR(""));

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

struct matching {
    const struct s3_element *root, *rule;
    const struct s3_cors_request *request;
    bool is_for_all;
};

static err match(void *context)
{
    struct matching *m = context;

    m->rule = s3_cors_match(m->root, m->request, &m->is_for_all);
    return OK;
}

static bool add_fields(struct s3_call *call, const struct s3_cors_request *request)
{
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map ? core_bucket_named(map, call->request.bucket) : NULL;
    struct matching m = {.request = request};

    if (!k || !request->origin.len) return false;
    call->bucket = k->id;
    if (s3_ask(call, request_for(BUCKET_GET_CONFIG, BUCKET_CONFIG_CORS, STR(""))) ||
        !call->answer.reply.record.len ||
        s3_xml_parse(call->answer.reply.record, &call->arena, &m.root))
        return false;
    s3_add_field(call, STR("Vary"),
                 STR("Origin, Access-Control-Request-Headers, Access-Control-Request-Method"));
    /* Each header of a preflight is compared with each element of the rules. */
    bool is_long = call->answer.reply.record.len * request->headers.len > MATCH_INLINE_COST;
    if ((is_long ? coroutine_run_job(call->co, LANE_SHORT, match, &m) : match(&m)) || !m.rule)
        return false;
    s3_add_field(call, STR("Access-Control-Allow-Origin"),
                 m.is_for_all ? STR("*") : request->origin);
    if (!m.is_for_all) s3_add_field(call, STR("Access-Control-Allow-Credentials"), STR("true"));
    if (request->headers.len)
        s3_add_field(call, STR("Access-Control-Allow-Headers"), request->headers);
    add_joined(call, "Access-Control-Allow-Methods", m.rule, "AllowedMethod");
    add_joined(call, "Access-Control-Expose-Headers", m.rule, "ExposeHeader");
    add_joined(call, "Access-Control-Max-Age", m.rule, "MaxAgeSeconds");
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
