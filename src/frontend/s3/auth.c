/* Who sends a request, and what that user may do. */
#include "frontend/s3/s3_internal.h"

#include "model/core/buckets.h"
#include "server/access/authorize.h"
#include "server/access/credentials.h"
#include "server/access/sessions.h"
#include "server/node/audit.h"
#include "server/node/audit_data.h"
#include "server/node/node.h"
#include "server/self/guard.h"

static const struct {
    const char *command;
    u32 categories;
    u8 key_access;
} rights[] = {
    [S3_MAY_GET] = {"s3.get", ACL_READ, AUTH_READ},
    [S3_MAY_PUT] = {"s3.put", ACL_WRITE, AUTH_WRITE},
    [S3_MAY_DELETE] = {"s3.delete", ACL_WRITE, AUTH_WRITE},
    [S3_MAY_LIST] = {"s3.list", ACL_READ, AUTH_READ},
    [S3_MAY_MANAGE] = {"s3.bucket", ACL_ADMIN | ACL_DANGEROUS, 0},
};

static struct access *access_of(const struct s3_call *call)
{
    return node_access(call->frontend->node);
}

static bool is_under(str host, str domain)
{
    if (!domain.len || host.len < domain.len) return false;
    size_t before = host.len - domain.len;
    return str_equal_word(str_from(host.at + before, domain.len), domain) &&
           (!before || host.at[before - 1] == '.');
}

/* A web page can point its own name at the loopback address (DNS rebinding). */
static bool names_this_host(const struct s3_call *call)
{
    const struct node_config *config = &call->frontend->self->config;
    str place = s3_header(call, "host"), rest = place, host = s3_take_until(&rest, ':');
    u8 address[16];

    return !place.len || place.at[0] == '[' || auth_address_parse(host, address) ||
           is_under(host, STR("localhost")) || is_under(host, str_of(config->s3_domain)) ||
           str_is_word(host, config->s3_host);
}

enum s3_error s3_admit(struct s3_call *call)
{
    const struct s3_frontend *f = call->frontend;
    struct access *access = access_of(call);
    const struct core *map = objects_map(call->co);

    if (f->is_stopping || !map || access_is_awaited(access)) return S3_NOT_READY;
    if (!access_admits(access, &call->principal)) return S3_NOT_LOCAL;
    if (access_is_open(access) && !guard_serves_anonymous(f->self) && !names_this_host(call))
        return S3_NOT_LOCAL;
    return core_cluster(map)->version < CORE_BUCKET_LEVEL ? S3_NEEDS_LEVEL : S3_OK;
}

static enum s3_error log_in_by_session(struct s3_call *call, const struct s3_credential *credential,
                                       str token)
{
    struct access *access = access_of(call);
    struct access_session s = {0};
    enum access_session_result found = access_session_find(access, credential->key_id, token, &s);
    enum s3_error error = found == ACCESS_SESSION_EXPIRED ? S3_SESSION_EXPIRED : S3_BAD_SESSION;

    if (found == ACCESS_SESSION_OK)
        error = s3_signature_verify(&call->request, credential, str_of(s.key.secret),
                                    &call->signer);
    if (error)
        (void)access_login_by_signature(access, &call->principal, credential->key_id, false);
    else if (access_session_login(access, &call->principal, &s))
        error = S3_ACCESS_DENIED;
    buf_done(&s.bytes);
    return error;
}

/* A web page must not act as --s3-anonymous-user through the browser of its visitor. */
static bool map_to_anonymous_user(struct s3_call *call)
{
    struct principal *p = &call->principal;
    const char *user = call->frontend->self->config.anonymous_users.s3;

    if (!user || s3_header(call, "origin").at || (p->is_local && !names_this_host(call)))
        return false;
    p->anonymous_user = user;
    if (!access_is_mapped(access_of(call), p)) return false;
    call->is_signed = true;
    call->has_signer = false;
    return true;
}

/* Without users, any signature passes. Clients of such a cluster invent a key, so an unknown key
 * counts as anonymous too. */
enum s3_error s3_authenticate(struct s3_call *call, const struct s3_credential *credential,
                              str session_token)
{
    struct access *access = access_of(call);

    call->is_signed = credential->signing != S3_UNSIGNED;
    if (call->principal.delegation) { /* from the admin port */
        call->is_signed = access_assume_certificate(access, &call->principal);
        return call->is_signed ? S3_OK : S3_ACCESS_DENIED;
    }
    if (access_is_open(access)) return S3_OK;
    call->has_signer = credential->signing == S3_V4_HEADER || credential->signing == S3_V4_URL;
    if (call->is_signed && session_token.len)
        return log_in_by_session(call, credential, session_token);
    const struct access_key_entry *entry = call->is_signed
                                               ? access_keys_find(&call->frontend->keys, access,
                                                                  credential->key_id)
                                               : NULL;
    if ((!entry && map_to_anonymous_user(call)) || !call->is_signed) return S3_OK;
    enum s3_error error = !entry ? S3_UNKNOWN_KEY
                                 : s3_signature_verify(&call->request, credential,
                                                       entry->key.secret, &call->signer);
    enum auth_reason reason = access_login_by_signature(
        access, &call->principal, entry ? entry->user : credential->key_id, !error);
    return error ? error : reason == AUTH_OK ? S3_OK : S3_ACCESS_DENIED;
}

bool s3_is_public(const struct s3_call *call, str bucket)
{
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map ? core_bucket_named(map, bucket) : NULL;

    return k && k->settings[CORE_PUBLIC];
}

static struct auth_request request_for(enum s3_right right, str bucket)
{
    return (struct auth_request){.command = str_of(rights[right].command),
                                 .categories = rights[right].categories,
                                 .keyspace = bucket};
}

/* Tags are not public. */
static bool reads_tags(const struct s3_call *call)
{
    return call->operation == S3_GET_OBJECT_TAGGING || call->operation == S3_LINK_FETCH ||
           (call->operation == S3_COPY_OBJECT &&
            !str_equal(s3_amz(call, "x-amz-tagging-directive"), STR("REPLACE")));
}

/* Lifecycle rules delete objects and a drop removes them all, so managing a bucket needs all keys. */
static enum s3_error decide(struct s3_call *call, enum s3_right right, str bucket, str key)
{
    struct auth_key named = {key, rights[right].key_access};
    struct auth_request request = request_for(right, bucket);
    struct auth_verdict verdict;

    if (right == S3_MAY_GET && !reads_tags(call) && s3_is_public(call, bucket)) return S3_OK;
    if (!call->is_signed) return S3_UNSIGNED_REQUEST;
    if (right == S3_MAY_MANAGE) named.access = AUTH_WRITE | AUTH_ANY_KEY;
    request.keys = &named;
    request.key_count = key.len || right == S3_MAY_MANAGE;
    if (access_may(access_of(call), &call->principal, &request, &verdict)) return S3_OK;
    return verdict.reason == AUTH_NO_MAP ? S3_NOT_READY : S3_ACCESS_DENIED;
}

/* A copy has two lines, of which the one for the source says so. A link polls for changed names, and
 * its fetches are recorded. */
static void audit_access(struct s3_call *call, enum s3_right right, str bucket, str key)
{
    struct audit_data data = {AUDIT_KEY, key, .keyspace = bucket};
    bool is_copy = call->operation == S3_COPY_OBJECT || call->operation == S3_UPLOAD_PART_COPY;
    struct buf operation = {0};

    if (right == S3_MAY_LIST ? call->operation == S3_LINK_CHANGES : !key.len) return;
    if (right == S3_MAY_LIST) {
        data.extent = AUDIT_PREFIX;
        data.name = call->operation == S3_LINK_LIST ? STR("") : s3_parameter(call, "prefix");
    }
    buf_printf(&operation, "%s%s", s3_operation_name(call->operation),
               is_copy && right == S3_MAY_GET ? " source" : "");
    struct audit_client client = {call->is_signed ? &call->principal : NULL, buf_str(&operation),
                                  .from = str_of(call->peer)};
    audit_data_access(node_audit(call->frontend->node), &client, data);
    buf_done(&operation);
}

enum s3_error s3_authorize(struct s3_call *call, enum s3_right right, str bucket, str key)
{
    enum s3_error error = decide(call, right, bucket, key);

    if (!error && audit_follows_data(node_audit(call->frontend->node)))
        audit_access(call, right, bucket, key);
    return error;
}

bool s3_may_enter(struct s3_call *call, str bucket)
{
    for (u32 right = 0; call->is_signed && right < ARRAY_LEN(rights); right++) {
        struct auth_request request = request_for(right, bucket);
        if (access_would_allow(access_of(call), &call->principal, &request)) return true;
    }
    return false;
}

static bool may_list(struct s3_call *call, struct auth_key key)
{
    struct auth_request request = request_for(S3_MAY_LIST, call->request.bucket);

    request.keys = &key;
    request.key_count = 1;
    return access_would_allow(access_of(call), &call->principal, &request);
}

bool s3_may_see_all(struct s3_call *call)
{
    return may_list(call, (struct auth_key){.access = AUTH_ANY_KEY});
}
bool s3_may_see(struct s3_call *call, str key) { return may_list(call, (struct auth_key){key, 0}); }

void s3_audit(struct s3_call *call, enum s3_error result)
{
    if (!call->frontend->self->config.has_audit || result == S3_UNSIGNED_REQUEST) return;
    audit_tell(
        node_audit(call->frontend->node),
        &(struct audit_event){.event = "admin",
                              .user = principal_name(&call->principal),
                              .from = str_of(call->peer),
                              .what = str_of(s3_operation_name(call->operation)),
                              .keyspace = call->request.bucket,
                              .result = !result ? "OK"
                                        : result == S3_UNKNOWN_OUTCOME || result == S3_CLIENT_GONE
                                            ? AUDIT_UNKNOWN
                                            : s3_errors[result].code});
}
