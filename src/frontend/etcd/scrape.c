#include "frontend/etcd/scrape.h"

#include "frontend/etcd/client.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "security/auth/basic.h"
#include "server/access/authorize.h"
#include "server/node/http_login.h"

static void respond(struct etcd_call *call)
{
    struct buf body = {0};

    node_metrics(call->endpoint->frontend->node, &body);
    etcd_put_compatible_metrics(call->endpoint, &body);
    grpc_call_respond(&call->grpc, 200, "text/plain; version=0.0.4; charset=utf-8", buf_str(&body));
    buf_done(&body);
}

/* Either admin.metrics or admin.read is enough. */
static void respond_to(struct etcd_call *call, struct principal *p)
{
    struct access *access = node_access(call->endpoint->frontend->node);
    struct auth_request read = auth_verb_request(AUTH_ADMIN_READ, STR("")), metrics = read;
    struct auth_verdict v;

    metrics.command = STR("admin.metrics");
    if (access_would_allow(access, p, &metrics) || access_may(access, p, &read, &v))
        respond(call);
    else
        etcd_call_fail(call, ETCD_PERMISSION_DENIED);
}

static void on_login(struct access_login *login)
{
    struct etcd_scrape *s = CONTAINER_OF(login, struct etcd_scrape, login);

    if (login->reason == AUTH_OK)
        respond_to(s->call, &s->principal);
    else if (login->reason == AUTH_TOO_MANY)
        etcd_call_fail(s->call, ETCD_TOO_MANY_LOGINS);
    else if (login->reason == AUTH_NO_MAP)
        etcd_call_fail(s->call, ETCD_NO_LEADER);
    else
        grpc_call_finish(&s->call->grpc, GRPC_UNAUTHENTICATED,
                         login->why ? login->why : etcd_error_status(ETCD_AUTH_FAILED).message);
}

/* A token of the Auth service has no dot, and a JSON Web Token has two. */
static bool is_http_login(str authorization)
{
    if (!authorization.len) return false;
    if (auth_scheme_is(&authorization, "basic")) return true;
    return auth_scheme_is(&authorization, "bearer") &&
           memchr(authorization.at, '.', authorization.len);
}

void etcd_scrape_begin(struct etcd_scrape *s, struct etcd_call *call)
{
    struct node *node = call->endpoint->frontend->node;
    str authorization = grpc_call_metadata(&call->grpc, "authorization");

    if (access_is_open(node_access(node)) || !is_http_login(authorization)) {
        struct etcd_client *c = etcd_client_of(call);
        if (!etcd_is_logged_in(call)) return;
        if (c->is_auth_off)
            respond(call);
        else
            respond_to(call, &c->principal);
        return;
    }
    s->call = call;
    s->login.done = on_login;
    etcd_principal_init(call, &s->principal);
    if (node_http_login(node, authorization, &s->login, &s->principal)) on_login(&s->login);
}

void etcd_scrape_done(struct etcd_scrape *s)
{
    if (!s->call) return;
    access_cancel(&s->login);
    principal_done(&s->principal);
}
