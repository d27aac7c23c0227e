#include "frontend/etcd/permissions.h"

#include "base/mem.h"
#include "server/access/authorize.h"
#include "server/gateway/routes.h"
#include "server/self/guard.h"

#define PEER_NAME_BYTES 128

static struct access *access_of(const struct etcd_call *call)
{
    return node_access(call->endpoint->frontend->node);
}

static struct principal *principal_of(struct etcd_call *call)
{
    struct principal *p = grpc_conn_data(call->grpc.conn);

    if (p) return p;
    struct env *env = call->endpoint->frontend->self->env;
    struct stream *stream = grpc_conn_stream(call->grpc.conn);
    char from[PEER_NAME_BYTES];
    p = mem_zalloc(sizeof *p);
    env_peer_name(env, stream, from, sizeof from);
    principal_init(access_of(call), p, from, env_peer_proof(env, stream).user);
    if (p->certificate) (void)access_assume_certificate(access_of(call), p);
    grpc_conn_set_data(call->grpc.conn, p);
    return p;
}

void etcd_free_client(struct grpc_conn *conn, void *data)
{
    (void)conn;
    principal_done(data);
    mem_free(data);
}

/* Only a client without any restriction is served. */
static bool is_unrestricted(struct etcd_call *call)
{
    struct principal *p = principal_of(call);
    const struct core *map = routes_map(call->endpoint->frontend->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, call->endpoint->keyspace) : NULL;

    return k && (k->settings[CORE_AUTH] != CORE_AUTH_REQUIRED || p->is_verified) &&
           access_scope(access_of(call), p) == ACCESS_ALL;
}

static bool require_unrestricted(struct etcd_call *call)
{
    if (is_unrestricted(call)) return true;
    etcd_call_fail(call, ETCD_PERMISSION_DENIED);
    return false;
}

bool etcd_identify(struct etcd_call *call)
{
    if (call->method->is_public) return true;
    if (access_admits(access_of(call), principal_of(call))) return require_unrestricted(call);
    grpc_call_finish(&call->grpc, GRPC_PERMISSION_DENIED, GUARD_TEXT);
    return false;
}

bool etcd_may_request(struct etcd_call *call, str body)
{
    (void)body;
    return require_unrestricted(call);
}

bool etcd_may_administer(struct etcd_call *call, enum auth_verb verb, bool is_of_keyspace)
{
    (void)verb, (void)is_of_keyspace;
    return require_unrestricted(call);
}

bool etcd_can_read(struct etcd_call *call, struct mvcc_span span)
{
    (void)span;
    return is_unrestricted(call);
}

bool etcd_can_write(struct etcd_call *call, struct mvcc_span span)
{
    (void)span;
    return is_unrestricted(call);
}
