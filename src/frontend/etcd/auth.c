/* The Auth service: logins, and the switch that requires them. */
#include "frontend/etcd/auth.h"

#include "frontend/etcd/client.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "security/jwt/jwt.h"
#include "server/access/required.h"
#include "server/access/tokens.h"

/* ---- AuthEnable, AuthDisable and AuthStatus ---- */

static void propose_setting(struct etcd_change *change, str value)
{
    struct core_command cmd = {.op = CORE_KS_SET,
                               .keyspace = change->call.endpoint->keyspace,
                               .row_count = 1,
                               .rows = {{STR("auth"), value}}};

    etcd_change_submit(change, &cmd);
}

static void plan_enable(struct etcd_change *change, const struct core *map)
{
    struct auth_rules *root = etcd_rules_of(map, false, STR(ETCD_ROOT));

    if (!root ||
        !access_is_administrator(map, STR(ETCD_ROOT), access_rules(map, false, STR(ETCD_ROOT))))
        etcd_call_fail(&change->call, root ? ETCD_ROOT_ROLE_MISSING : ETCD_ROOT_USER_MISSING);
    else
        propose_setting(change, STR("required"));
    auth_rules_free(root);
}

static void plan_disable(struct etcd_change *change, const struct core *map)
{
    (void)map;
    propose_setting(change, STR("optional"));
}

static void enable(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    if (etcd_change_begin(call, STR(""), plan_enable))
        etcd_change_plan(CONTAINER_OF(call, struct etcd_change, call));
}

static void disable(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    if (etcd_change_begin(call, STR(""), plan_disable))
        etcd_change_plan(CONTAINER_OF(call, struct etcd_change, call));
}

static bool is_default_restricted(const struct core *map)
{
    struct auth_user *u = access_read_rules(map, STR("default"),
                                            access_rules(map, false, STR("default")));
    bool is_restricted = !u || !auth_is_anonymous(auth_user_rules(u)) || !auth_may_all(u);

    auth_user_free(u);
    return is_restricted;
}

/* The two public methods need no login, but a node without users serves only its own host. */
static bool is_served(struct etcd_call *call)
{
    struct etcd_client *c = etcd_client_of(call);

    if (c->refusal != ETCD_NOT_LOCAL && c->refusal != ETCD_NO_LEADER) return true;
    etcd_call_fail(call, c->refusal);
    return false;
}

static void status(struct etcd_call *call, const ProtobufCMessage *message)
{
    const struct core *map = etcd_auth_map(call);
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, call->endpoint->floor);
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;

    (void)message;
    if (!is_served(call)) return;
    response.header = &header;
    response.enabled = access_requires_auth(call->client->access, call->endpoint->name) ||
                       is_default_restricted(map);
    response.authrevision = u64_max(core_users_epoch(map), 1);
    grpc_call_reply(&call->grpc, &response.base);
}

/* ---- Authenticate ---- */

struct login_call {
    struct etcd_call call;
    struct access_login login;
    struct principal principal;
    u64 credentials_id; /* when the password check began */
    str jwt;            /* owned; the password, if it has the form of a token */
};

static enum etcd_error error_of_login(struct login_call *l, struct access *access)
{
    if (l->login.reason == AUTH_TOO_MANY) return ETCD_TOO_MANY_LOGINS;
    if (l->login.reason == AUTH_NO_MAP)
        return l->login.why ? ETCD_NO_PROVIDER_KEYS : ETCD_NO_LEADER;
    if (l->login.reason) return ETCD_AUTH_FAILED;
    if (l->principal.bearer) return ETCD_OK;
    /* A user without a password gets no token. Neither does a password that was just replaced. */
    if (l->principal.is_verified &&
        l->credentials_id == access_credentials_id(access, principal_name(&l->principal)))
        return ETCD_OK;
    access_refused(access, &l->principal, NULL,
                   &(struct auth_verdict){.reason = AUTH_PASSWORD_WRONG});
    return ETCD_AUTH_FAILED;
}

static void on_login(struct access_login *login)
{
    struct login_call *l = CONTAINER_OF(login, struct login_call, login);
    struct etcd_endpoint *e = l->call.endpoint;
    struct access *access = node_access(e->frontend->node);
    Etcdserverpb__ResponseHeader header = etcd_header(e, e->floor);
    Etcdserverpb__AuthenticateResponse response = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
    enum etcd_error error = error_of_login(l, access);
    struct buf token = {0};

    if (!error && l->principal.bearer) {
        buf_append_str(&token, l->jwt);
    } else if (error || !access_token_issue(access, principal_name(&l->principal), &token)) {
        etcd_call_fail(&l->call, error ? error : ETCD_AUTH_FAILED);
        return;
    }
    buf_append_u8(&token, 0);
    response.header = &header;
    response.token = (char *)buf_bytes(&token);
    grpc_call_reply(&l->call.grpc, &response.base);
    buf_done(&token);
}

static void authenticate(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthenticateRequest *request = (const void *)message;
    struct login_call *l = CONTAINER_OF(call, struct login_call, call);
    str name = str_of(request->name);

    if (!is_served(call)) return;
    if (call->client->is_auth_off) {
        etcd_call_fail(call, ETCD_AUTH_NOT_ENABLED);
        return;
    }
    struct access *access = call->client->access;
    etcd_principal_init(call, &l->principal);
    l->credentials_id = access_credentials_id(access, name);
    l->login.done = on_login;
    str password = str_of(request->password);
    if (password.len <= JWT_BYTES_MAX && jwt_has_token_form(password)) l->jwt = str_copy(password);
    /* No longer name exists, and a waiting login holds a copy. */
    name.len = size_min(name.len, CORE_TEXT_BYTES_MAX + 1);
    if (access_login(access, &l->login, &l->principal, name, password)) on_login(&l->login);
}

static void close_login(struct etcd_call *call)
{
    struct login_call *l = CONTAINER_OF(call, struct login_call, call);

    access_cancel(&l->login);
    str_free(&l->jwt);
    principal_done(&l->principal);
}

static const struct etcd_method methods[] = {
    ETCD_CHANGE_METHOD("AuthEnable", "enable", auth_enable, enable),
    ETCD_CHANGE_METHOD("AuthDisable", "disable", auth_disable, disable),
    {.grpc = ETCD_UNARY("Auth/AuthStatus", "/v3/auth/status", auth_status_request,
                        auth_status_response),
     .is_public = true,
     .on_message = status},
    {.grpc = ETCD_UNARY("Auth/Authenticate", "/v3/auth/authenticate", authenticate_request,
                        authenticate_response),
     .call_bytes = sizeof(struct login_call),
     .is_public = true,
     .on_message = authenticate,
     .on_close = close_login},
};

const struct etcd_service etcd_auth_service = {.methods = methods,
                                               .method_count = ARRAY_LEN(methods)};
