/* AssumeRoleWithWebIdentity of AWS STS: exchanges a token for temporary credentials. The request is
 * an unsigned `POST /`, with its parameters in the body or in the query. */
#include "frontend/s3/s3_internal.h"

#include "server/access/bearer.h"
#include "server/access/sessions.h"
#include "server/node/node.h"

#define ACTION    "AssumeRoleWithWebIdentity"
#define NAMESPACE " xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\""

enum {
    DURATION_DEFAULT_S = 3600,
    DURATION_MAX_S = 43200,
    SESSION_TOKEN_BYTES_MAX = 16 * 1024, /* it must fit into the head of a request */
};

struct sts_request {
    str token, role, session_name;
    u64 duration_s;
};

bool s3_is_for_sts(const struct s3_request *request)
{
    return !request->bucket.len && str_equal(request->method, STR("POST"));
}

static enum s3_error refuse(struct s3_call *call, enum s3_error error, const char *why)
{
    if (why) call->error_detail = str_of(why);
    return error;
}

static enum s3_error read_request(struct s3_call *call, struct sts_request *out)
{
    struct http_field_list fields = call->request.query;
    str body = {0};
    enum s3_error error = call->length ? s3_read_document(call, S3_INPUT_BYTES, &body, NULL)
                                       : S3_OK;

    if (!error && body.len) error = s3_query_parse(body, &call->arena, &fields);
    if (error) return error;
    if (!str_equal(s3_field(fields, "Action"), STR(ACTION))) return S3_UNKNOWN_OPERATION;
    if (body.len && call->request.query.count) return S3_BAD_STS_PARAMETER;
    for (u32 i = 0; i < fields.count; i++) /* to ignore a policy would grant too much */
        if (str_begins(fields.at[i].name, STR("Policy")) && fields.at[i].value.len)
            return S3_BAD_STS_PARAMETER;

    str token = s3_field(fields, "WebIdentityToken"), role = s3_field(fields, "RoleArn");
    while (token.len && token.at[token.len - 1] <= ' ') token.len--; /* SDKs send a whole file */
    if (role.len && (!str_begins(s3_take_until(&role, '/'), STR("arn:")) || !role.len))
        return refuse(call, S3_BAD_STS_PARAMETER, "RoleArn is not like arn:aws:iam::0:role/NAME.");
    *out = (struct sts_request){.token = token,
                                .role = str_equal(role, STR("*")) ? STR("") : role,
                                .session_name = s3_field(fields, "RoleSessionName")};
    bool is_valid = token.len &&
                    s3_optional_number(s3_field(fields, "DurationSeconds"), DURATION_DEFAULT_S,
                                       &out->duration_s) &&
                    out->duration_s && out->duration_s <= DURATION_MAX_S;
    return is_valid ? S3_OK : S3_BAD_STS_PARAMETER;
}

struct token_login {
    struct access_login login;
    struct coroutine *co;
    bool is_done;
};

static void on_login(struct access_login *login)
{
    struct token_login *l = CONTAINER_OF(login, struct token_login, login);

    l->is_done = true;
    coroutine_wake(l->co);
}

static enum s3_error log_in(struct s3_call *call, struct access *access, str token)
{
    struct token_login l = {.login = {.done = on_login}, .co = call->co};

    if (access_is_open(access))
        return refuse(call, S3_BAD_WEB_IDENTITY, "The cluster has no users: use any access key.");
    if (core_cluster(objects_map(call->co))->version < ACCESS_SESSION_LEVEL)
        return refuse(call, S3_NEEDS_LEVEL,
                      "Temporary credentials need format level 4; upgrade all nodes, then run "
                      "`quorate version raise`.");
    l.is_done = access_login_by_token(access, &l.login, &call->principal, token);
    while (!l.is_done && call->http && coroutine_wait(call->co, NANOS_NEVER)) continue;
    access_cancel(&l.login);
    if (!l.is_done) return S3_CLIENT_GONE;
    if (!l.login.reason) return S3_OK;
    return refuse(call, l.login.reason == AUTH_NO_MAP ? S3_NOT_READY : S3_BAD_WEB_IDENTITY,
                  l.login.why);
}

static enum s3_error put_credentials(struct s3_call *call, struct access *access,
                                     const struct sts_request *r)
{
    const struct principal *p = &call->principal;
    u64 expires_us = u64_min(bearer_expiry_us(p), ((u64)s3_now(call) + r->duration_s) * 1000000);
    struct buf text = {0}, arn = {0}, *out = &call->body;
    struct auth_session_key key;
    enum access_session_result result = access_session_issue(access, p, r->role, expires_us, &text,
                                                             &key);
    str token = s3_keep_buf(call, &text), role = r->role.len ? r->role : STR("*");

    if (result == ACCESS_SESSION_NO_SECRET)
        return refuse(call, S3_NOT_READY, "Not all nodes have the cluster secret yet.");
    if (result) {
        access_refused(access, p, &(struct auth_request){.command = STR(ACTION)},
                       &(struct auth_verdict){.reason = AUTH_COMMAND_DENIED});
        return refuse(call, S3_ACCESS_DENIED, "The token does not have the role of RoleArn.");
    }
    if (token.len > SESSION_TOKEN_BYTES_MAX)
        return refuse(call, S3_BAD_STS_PARAMETER,
                      "The token has too many roles: name one in RoleArn.");
    buf_printf(&arn, "arn:aws:sts::000000000000:assumed-role/%.*s/", STR_ARG(role));
    buf_append_str(&arn, r->session_name);
    buf_append_text(out, "<" ACTION "Response" NAMESPACE "><" ACTION "Result><Credentials>");
    s3_xml_put(out, "AccessKeyId", str_of(key.id));
    s3_xml_put(out, "SecretAccessKey", str_of(key.secret));
    s3_xml_put(out, "SessionToken", token);
    s3_xml_put_time(out, "Expiration", s3_seconds(expires_us));
    buf_append_text(out, "</Credentials><AssumedRoleUser>");
    s3_xml_put(out, "Arn", s3_keep_buf(call, &arn));
    s3_xml_put(out, "AssumedRoleId", principal_name(p));
    buf_append_text(out, "</AssumedRoleUser>");
    s3_xml_put(out, "SubjectFromWebIdentityToken", bearer_subject(p));
    buf_append_text(out, "</" ACTION "Result>");
    return S3_OK;
}

/* STS wraps its errors in another element than S3. */
static enum s3_error respond_error(struct s3_call *call, enum s3_error error)
{
    u32 status = s3_errors[error].status;
    struct buf *out = &call->body;

    call->frontend->stats.client_errors += status < 500;
    call->frontend->stats.server_errors += status >= 500;
    buf_append_text(out, "<ErrorResponse" NAMESPACE "><Error>");
    s3_xml_put(out, "Type", status < 500 ? STR("Sender") : STR("Receiver"));
    s3_xml_put(out, "Code", str_of(s3_errors[error].code));
    s3_xml_put(out, "Message",
               call->error_detail.len ? call->error_detail : str_of(s3_errors[error].message));
    buf_append_text(out, "</Error></ErrorResponse>");
    return s3_respond(call, status);
}

enum s3_error s3_serve_sts(struct s3_call *call)
{
    struct access *access = node_access(call->frontend->node);
    struct sts_request r = {0};
    enum s3_error error = read_request(call, &r);

    if (!error) error = log_in(call, access, r.token);
    if (!error) error = put_credentials(call, access, &r);
    if (error == S3_CLIENT_GONE || error == S3_UNKNOWN_OPERATION) return error;
    return error ? respond_error(call, error) : s3_respond_xml(call, ACTION "Response");
}
