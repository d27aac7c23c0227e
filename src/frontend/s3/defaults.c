/* Features that no bucket uses, such as versioning and ACLs. A question gets the answer of an AWS
 * bucket that has never used the feature, and a request for that same state succeeds. */
#include "frontend/s3/cache.h"

static const struct {
    const char *root, *content;
    enum s3_error error;
} answers[S3_OPERATIONS] = {
    [S3_GET_VERSIONING] = {"VersioningConfiguration", "", S3_OK},
    [S3_GET_NOTIFICATION] = {"NotificationConfiguration", "", S3_OK},
    [S3_GET_LOGGING] = {"BucketLoggingStatus", "", S3_OK},
    [S3_GET_ACCELERATION] = {"AccelerateConfiguration", "", S3_OK},
    [S3_GET_POLICY_STATUS] = {"PolicyStatus", "", S3_OK},
    [S3_GET_PAYMENT] = {"RequestPaymentConfiguration", "<Payer>BucketOwner</Payer>", S3_OK},
    [S3_GET_OWNERSHIP] = {"OwnershipControls",
                          "<Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>",
                          S3_OK},
    [S3_GET_ENCRYPTION] = {"ServerSideEncryptionConfiguration",
                           "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256"
                           "</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>",
                           S3_OK},
    [S3_GET_OBJECT_LOCK] = {.error = S3_NO_LOCK},
    [S3_GET_POLICY] = {.error = S3_NO_POLICY},
    [S3_GET_REPLICATION] = {.error = S3_NO_REPLICATION},
    [S3_GET_WEBSITE] = {.error = S3_NO_WEBSITE},
    [S3_GET_ACCESS_BLOCK] = {.error = S3_NO_ACCESS_BLOCK},
    [S3_GET_RETENTION] = {.error = S3_NOT_LOCKABLE},
    [S3_GET_LEGAL_HOLD] = {.error = S3_NOT_LOCKABLE},
};

/* The request's bucket, or its object. */
static enum s3_error find_resource(struct s3_call *call)
{
    struct remote_call remote;

    if (!call->request.key.len) return s3_find_own_bucket(call);
    if (!call->is_signed) return S3_UNSIGNED_REQUEST;
    if (!call->cache) return s3_ask(call, (struct bucket_request){.op = BUCKET_GET});
    remote_init(&remote, call->co, call->cache->set, &call->cache->link);
    enum s3_error error = remote_ask(
        &remote, &(struct remote_request){.method = STR("HEAD"), .key = call->request.key});
    remote_done(&remote);
    return error;
}

enum s3_error s3_get_default(struct s3_call *call)
{
    enum s3_operation op = call->operation;
    enum s3_error error = find_resource(call);

    if (!error) error = answers[op].error;
    if (error) return error;
    if (op == S3_GET_ENCRYPTION && !call->frontend->self->config.read_master)
        return S3_NO_ENCRYPTION;
    s3_xml_begin(&call->body, answers[op].root);
    buf_append_text(&call->body, answers[op].content);
    if (op == S3_GET_POLICY_STATUS)
        s3_xml_put_bool(&call->body, "IsPublic", s3_is_public(call, call->request.bucket));
    return s3_respond_xml(call, answers[op].root);
}

/* Clients delete the policy to make a bucket private. */
enum s3_error s3_restore_default(struct s3_call *call)
{
    if (call->operation == S3_DELETE_POLICY && s3_is_public(call, call->request.bucket))
        return S3_STAYS_PUBLIC;
    return s3_respond(call, 204);
}

enum s3_error s3_get_acl(struct s3_call *call)
{
    enum s3_error error = find_resource(call);

    if (error) return error;
    s3_xml_begin(&call->body, "AccessControlPolicy");
    s3_xml_put_owner(&call->body, "Owner");
    buf_append_text(
        &call->body,
        "<AccessControlList><Grant><Grantee "
        "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\">"
        "<ID>quorate</ID><DisplayName>quorate</DisplayName></Grantee>"
        "<Permission>FULL_CONTROL</Permission></Grant></AccessControlList>");
    return s3_respond_xml(call, "AccessControlPolicy");
}

static enum s3_error check_grants(struct s3_call *call, str document)
{
    const struct s3_element *root;

    if (s3_xml_parse(document, &call->arena, &root)) return S3_BAD_XML;
    const struct s3_element *list = s3_xml_child(root, "AccessControlList");
    if (!list || !list->children) return S3_UNKNOWN_GRANT;
    S3_EACH_CHILD(grant, list)
    {
        const struct s3_element *grantee = s3_xml_child(grant, "Grantee");
        if (!grantee || !str_equal(s3_xml_text(grantee, "ID"), STR("quorate")) ||
            !str_equal(s3_xml_text(grant, "Permission"), STR("FULL_CONTROL")))
            return S3_UNKNOWN_GRANT;
    }
    return S3_OK;
}

/* s3_operation_of has checked a canned ACL. */
enum s3_error s3_put_acl(struct s3_call *call)
{
    str document;
    enum s3_error error = s3_read_document(call, S3_INPUT_BYTES, &document, NULL);

    if (!error && (document.len || !s3_amz(call, "x-amz-acl").at))
        error = check_grants(call, document);
    if (!error) error = find_resource(call);
    if (!error && s3_is_public(call, call->request.bucket)) error = S3_STAYS_PUBLIC;
    return error ? error : s3_respond(call, 200);
}
