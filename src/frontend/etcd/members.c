/* The Cluster service. The members of a keyspace are the nodes that listen for it or vote in it. A
 * member without a vote is listed as a learner, and serves every request all the same. */
#include "frontend/etcd/frontend.h"

#include "base/mem.h"
#include "frontend/etcd/permissions.h"
#include "server/gateway/routes.h"

#include <stdio.h>

#define URL_BYTES_MAX (sizeof "https://" + CORE_TEXT_BYTES_MAX)

struct member {
    Etcdserverpb__Member message;
    char name[sizeof "node4294967295"];
    char peer_url[URL_BYTES_MAX], client_url[URL_BYTES_MAX];
    char *peer_urls[1], *client_urls[1];
};

static const struct core *map_of(const struct etcd_call *call)
{
    return routes_map(call->endpoint->frontend->routes);
}

static str address_of(const struct etcd_endpoint *e, const struct core_node *node)
{
    return listeners_find(&node->listeners, LISTENER_ETCD, listener_keyspace_hash(e->name));
}

u32 etcd_voter_on(const struct etcd_endpoint *e, u64 node)
{
    const struct core_part *p = core_part(routes_map(e->frontend->routes), e->part);

    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == node && p->members[i].role == CORE_VOTER)
            return p->members[i].replica;
    return 0;
}

/* A draining node has been removed as far as a client is concerned. */
static bool is_member(const struct etcd_endpoint *e, const struct core_node *node)
{
    bool stays = node->state == CORE_UP || node->state == CORE_JOINING;

    return stays && (address_of(e, node).len || etcd_voter_on(e, node->id));
}

/* The scheme is the one by which this client came. */
static void describe(struct etcd_call *call, const struct core_node *node, struct member *m)
{
    const char *scheme = grpc_conn_stream(call->grpc.conn)->is_encrypted ? "https" : "http";
    str address = address_of(call->endpoint, node);

    etcdserverpb__member__init(&m->message);
    snprintf(m->name, sizeof m->name, "node%u", node->id);
    snprintf(m->peer_url, sizeof m->peer_url, "%s://%.*s", scheme, STR_ARG(core_str(&node->peer)));
    snprintf(m->client_url, sizeof m->client_url, "%s://%.*s", scheme, STR_ARG(address));
    m->peer_urls[0] = m->peer_url;
    m->client_urls[0] = m->client_url;
    m->message.id = node->id;
    m->message.name = m->name;
    m->message.islearner = !etcd_voter_on(call->endpoint, node->id);
    m->message.n_peerurls = 1;
    m->message.peerurls = m->peer_urls;
    m->message.n_clienturls = address.len ? 1 : 0;
    m->message.clienturls = m->client_urls;
}

/* etcd's client replaces its endpoints with the URLs of the voters. If no voter listens, the client
 * would be left with none, so the voters get the URLs of the learners. */
static void lend_client_urls(Etcdserverpb__Member **list, size_t count)
{
    const Etcdserverpb__Member *learners[NODE_MEMBERS_MAX];
    size_t learner_count = 0, next = 0;

    for (size_t i = 0; i < count; i++) {
        if (!list[i]->islearner && list[i]->n_clienturls) return;
        if (list[i]->islearner && learner_count < ARRAY_LEN(learners))
            learners[learner_count++] = list[i];
    }
    for (size_t i = 0; i < count && learner_count; i++) {
        if (list[i]->islearner) continue;
        list[i]->n_clienturls = 1;
        list[i]->clienturls = learners[next++ % learner_count]->clienturls;
    }
}

/* The list lies in the frontend's arena. */
static Etcdserverpb__Member **list_members(struct etcd_call *call, size_t *out_count)
{
    struct mem_arena *arena = &call->endpoint->frontend->arena;
    u32 count;
    const struct core_node *const *nodes = core_nodes(map_of(call), &count);
    Etcdserverpb__Member **list = mem_arena_alloc(arena, count * sizeof(Etcdserverpb__Member *));

    *out_count = 0;
    for (u32 i = 0; i < count; i++) {
        if (!is_member(call->endpoint, nodes[i])) continue;
        struct member *m = mem_arena_alloc(arena, sizeof *m);
        describe(call, nodes[i], m);
        list[(*out_count)++] = &m->message;
    }
    lend_client_urls(list, *out_count);
    return list;
}

static void reply_members(struct etcd_call *call)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, 0);
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;

    response.header = &header;
    response.members = list_members(call, &response.n_members);
    grpc_call_reply(&call->grpc, &response.base);
    mem_arena_reset(&call->endpoint->frontend->arena);
}

static void on_quorum_confirmed(struct etcd_call *call, struct mvcc_reply *reply)
{
    (void)reply;
    reply_members(call);
}

/* A membership change is answered only when every reachable node has it. So a node that reaches a
 * quorum has the current list. */
static void member_list(struct etcd_call *call, const ProtobufCMessage *message)
{
    if (((const Etcdserverpb__MemberListRequest *)message)->linearizable)
        etcd_call_read_summary(call, ETCD_LINEARIZABLE, on_quorum_confirmed);
    else
        reply_members(call);
}

struct remove_call {
    struct etcd_call call;
    struct wish drain;
    bool is_draining;
};

static void reply_removed(struct etcd_call *call)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, 0);
    Etcdserverpb__MemberRemoveResponse response = ETCDSERVERPB__MEMBER_REMOVE_RESPONSE__INIT;

    response.header = &header;
    response.members = list_members(call, &response.n_members);
    grpc_call_reply(&call->grpc, &response.base);
    mem_arena_reset(&call->endpoint->frontend->arena);
}

static void on_drained(struct wish *drain, const struct wish_answer *answer)
{
    struct remove_call *r = CONTAINER_OF(drain, struct remove_call, drain);
    char text[512];

    r->is_draining = false;
    if (!grpc_call_is_open(&r->call.grpc)) return;
    if (!answer->reply) {
        etcd_call_fail(&r->call, etcd_error_of_outcome(answer->failed->kind));
    } else if (answer->reply->status == CORE_OK) {
        (void)etcd_endpoint_refresh(r->call.endpoint);
        reply_removed(&r->call);
    } else {
        snprintf(text, sizeof text, "quorate: %.*s", STR_ARG(answer->reply->reason));
        grpc_call_finish(&r->call.grpc, GRPC_FAILED_PRECONDITION, text);
    }
}

static void member_remove(struct etcd_call *call, const ProtobufCMessage *message)
{
    struct remove_call *r = CONTAINER_OF(call, struct remove_call, call);
    struct etcd_frontend *f = call->endpoint->frontend;
    u64 id = ((const Etcdserverpb__MemberRemoveRequest *)message)->id;

    if (!etcd_may_administer(call, AUTH_ADMIN_WRITE, false)) return;
    const struct core_node *node = id <= UINT32_MAX ? core_node(map_of(call), (u32)id) : NULL;
    if (!node || !is_member(call->endpoint, node)) {
        etcd_call_fail(call, ETCD_MEMBER_NOT_FOUND);
        return;
    }
    r->is_draining = true;
    r->drain.done = on_drained;
    wish_begin(&f->wishes, &r->drain, node_cluster(f->node),
               &(struct core_command){.op = CORE_NODE_DRAIN, .node = node->id});
}

static void close_remove(struct etcd_call *call)
{
    struct remove_call *r = CONTAINER_OF(call, struct remove_call, call);

    if (r->is_draining) wish_drop(&r->drain);
}

static void member_add(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    grpc_call_finish(&call->grpc, GRPC_UNIMPLEMENTED,
                     "quorate: a node joins by itself; run quorate start --join ADDRESS on it");
}

static void member_update(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    grpc_call_finish(&call->grpc, GRPC_UNIMPLEMENTED,
                     "quorate: a node announces its own addresses; run quorate start on it with "
                     "the new ones");
}

static void member_promote(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    grpc_call_finish(&call->grpc, GRPC_UNIMPLEMENTED,
                     "quorate: a learner is promoted when it has caught up; quorate status shows "
                     "the progress");
}

static const struct etcd_method methods[] = {
    {.grpc = ETCD_UNARY("Cluster/MemberList", "/v3/cluster/member/list", member_list_request,
                        member_list_response),
     .on_message = member_list},
    {.grpc = ETCD_UNARY("Cluster/MemberRemove", "/v3/cluster/member/remove", member_remove_request,
                        member_remove_response),
     .call_bytes = sizeof(struct remove_call),
     .on_message = member_remove,
     .on_close = close_remove},
    {.grpc = ETCD_UNARY("Cluster/MemberAdd", "/v3/cluster/member/add", member_add_request,
                        member_add_response),
     .on_message = member_add},
    {.grpc = ETCD_UNARY("Cluster/MemberUpdate", "/v3/cluster/member/update", member_update_request,
                        member_update_response),
     .on_message = member_update},
    {.grpc = ETCD_UNARY("Cluster/MemberPromote", "/v3/cluster/member/promote",
                        member_promote_request, member_promote_response),
     .on_message = member_promote},
};

const struct etcd_service etcd_cluster_service = {.methods = methods,
                                                  .method_count = ARRAY_LEN(methods)};
