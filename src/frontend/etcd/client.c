/* See client.h. */
#include "frontend/etcd/client.h"

#include "security/auth/basic.h"
#include "security/auth/token.h"
#include "security/jwt/jwt.h"
#include "server/access/authorize.h"
#include "server/access/bearer.h"
#include "server/access/denial.h"
#include "server/access/provider_keys.h"
#include "server/access/required.h"
#include "server/access/tokens.h"

#define ADDRESS_BYTES 128
#define MINUTE_US     60000000

static u64 minute_of(u64 wall_us) { return wall_us / MINUTE_US + 1; }

u64 etcd_minute(const struct etcd_endpoint *e)
{
    return minute_of(env_wall_us(e->frontend->self->env));
}

void etcd_principal_init(struct etcd_call *call, struct principal *out)
{
    struct etcd_frontend *f = call->endpoint->frontend;
    struct stream *stream = grpc_conn_stream(call->grpc.conn);
    char address[ADDRESS_BYTES];

    env_peer_name(f->self->env, stream, address, sizeof address);
    principal_init(node_access(f->node), out, address, env_peer_proof(f->self->env, stream));
    out->anonymous_user = f->self->config.anonymous_users.etcd;
}

void etcd_client_release(struct etcd_client *c)
{
    if (!c || --c->refs) return;
    principal_done(&c->principal);
    auth_keys_free(c->keys);
    str_free(&c->token);
    mem_free(c);
}

static void refuse(struct etcd_client *c, enum etcd_error error, enum auth_reason reason)
{
    c->refusal = error;
    c->reason = reason;
}

static bool is_auth_off(const struct etcd_client *c)
{
    if (c->principal.anonymous_user && !access_is_open(c->access)) return false;
    struct principal anonymous = {.is_local = c->principal.is_local};
    bool is_off = !access_requires_auth(c->access, c->keyspace) &&
                  access_scope(c->access, &anonymous) == ACCESS_ALL;

    principal_done(&anonymous);
    return is_off;
}

static void log_in_by_token(struct etcd_client *c, bool is_renewal)
{
    /* An open stream outlives its token, but not its user or the user's password. */
    if (c->credentials_id) {
        if (c->credentials_id != access_credentials_id(c->access, principal_name(&c->principal)))
            refuse(c, ETCD_INVALID_TOKEN, AUTH_PASSWORD_WRONG);
        return;
    }
    switch (access_token_login(c->access, &c->principal, c->token, is_renewal)) {
    case ACCESS_TOKEN_OK:
        c->credentials_id = access_credentials_id(c->access, principal_name(&c->principal));
        break;
    case ACCESS_TOKEN_INVALID: refuse(c, ETCD_INVALID_TOKEN, AUTH_OK); break;
    case ACCESS_TOKEN_FORBIDDEN: refuse(c, ETCD_PERMISSION_DENIED, AUTH_OK); break;
    }
}

/* Unlike with a token of the Auth service, an open stream loses its user at the expiry. */
static void log_in_by_jwt(struct etcd_client *c)
{
    struct access_login l = {.principal = &c->principal};

    if (!c->principal.bearer) access_check_token(c->access, &l, c->token);
    const struct auth_user *u = l.reason ? NULL : access_user(c->access, &c->principal);
    if (l.reason == AUTH_NO_MAP)
        refuse(c, ETCD_NO_PROVIDER_KEYS, AUTH_OK);
    else if (l.reason >= AUTH_FROM_ELSEWHERE)
        refuse(c, ETCD_PERMISSION_DENIED, AUTH_OK);
    else if (!u || !auth_user_rules(u)->on)
        refuse(c, ETCD_INVALID_TOKEN, l.reason ? AUTH_OK : AUTH_PASSWORD_WRONG);
}

static void log_in_without_token(struct etcd_client *c)
{
    principal_forget(&c->principal);
    if (!access_is_open(c->access) && access_assume_certificate(c->access, &c->principal)) return;
    if (access_requires_auth(c->access, c->keyspace) ||
        access_wants_login(c->access, &c->principal))
        refuse(c, c->principal.certificate ? ETCD_PERMISSION_DENIED : ETCD_USER_EMPTY,
               AUTH_NO_USER);
}

static void compute_keys(struct etcd_client *c)
{
    const struct auth_user *u = access_user(c->access, &c->principal);
    struct auth_place place = principal_place(c->access, &c->principal);
    struct auth_verdict v;

    if (!u) {
        refuse(c, ETCD_PERMISSION_DENIED, AUTH_NO_USER);
        return;
    }
    if (auth_may_all(u)) return;
    if (auth_depends_on_time(u)) c->minute = minute_of(place.now_us);
    if (auth_may_enter(u, c->keyspace, &place, &v))
        c->keys = auth_keys_new(u, c->keyspace, &place, AUTH_RANGES_AND_PATTERNS);
    else
        refuse(c, ETCD_PERMISSION_DENIED, v.reason);
}

static void evaluate(struct etcd_client *c, bool is_renewal)
{
    auth_keys_free(c->keys);
    c->keys = NULL;
    c->version = access_version(c->access);
    c->minute = 0;
    c->is_auth_off = false;
    refuse(c, ETCD_OK, AUTH_OK);

    if (!access_admits(c->access, &c->principal))
        refuse(c, access_denial(c->access).is_temporary ? ETCD_NO_LEADER : ETCD_NOT_LOCAL,
               AUTH_NOT_LOCAL);
    else if (access_is_awaited(c->access))
        refuse(c, ETCD_NO_LEADER, AUTH_OK);
    else if (is_auth_off(c))
        c->is_auth_off = true; /* as in etcd, credentials are then ignored */
    else if (jwt_has_token_form(c->token))
        log_in_by_jwt(c);
    else if (c->token.len)
        log_in_by_token(c, is_renewal);
    else
        log_in_without_token(c);
    if (!c->refusal && !c->is_auth_off) compute_keys(c);
}

static str token_of(const struct etcd_call *call)
{
    str token = grpc_call_metadata(&call->grpc, "token");

    if (token.len) return token;
    token = grpc_call_metadata(&call->grpc, "authorization");
    if (token.len) (void)auth_scheme_is(&token, "bearer");
    return token;
}

bool etcd_awaits_keys(struct etcd_call *call)
{
    const struct etcd_frontend *f = call->endpoint->frontend;

    if (LIKELY(!f->self->config.jwt)) return false;
    const struct etcd_client *latest = grpc_conn_data(call->grpc.conn);
    str token = token_of(call);
    return !(latest && !latest->refusal && auth_token_equal(latest->token, token)) &&
           provider_keys_await(node_access(f->node), &call->key_wait, token);
}

static struct etcd_client *find_client(struct etcd_call *call)
{
    struct access *access = node_access(call->endpoint->frontend->node);
    struct etcd_client *latest = grpc_conn_data(call->grpc.conn);
    str token = token_of(call);
    bool is_same = latest && auth_token_equal(latest->token, token);

    if (is_same && !latest->refusal &&
        (latest->principal.bearer || latest->login_version == access_version(access)))
        return latest;

    struct etcd_client *c = mem_zalloc(sizeof *c);
    c->refs = 1; /* the connection's */
    c->access = access;
    c->keyspace = call->endpoint->name;
    c->token = str_copy(token);
    c->login_version = access_version(access);
    etcd_principal_init(call, &c->principal);
    evaluate(c, is_same && latest->credentials_id);
    etcd_client_release(latest);
    grpc_conn_set_data(call->grpc.conn, c);
    return c;
}

struct etcd_client *etcd_client_of(struct etcd_call *call)
{
    if (!call->client) {
        call->client = find_client(call);
        call->client->refs++;
    }
    struct etcd_client *c = call->client;
    if (UNLIKELY(c->version != access_version(c->access) ||
                 (c->minute && c->minute != etcd_minute(call->endpoint))))
        evaluate(c, false);
    return c;
}
