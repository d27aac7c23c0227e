/* An endpoint follows its keyspace in the cluster map, and creates it for the first request. */
#include "frontend/etcd/frontend.h"

#include "base/bytes.h"
#include "model/core/residency.h"
#include "server/gateway/live_leader.h"
#include "server/gateway/routes.h"

#include <stdio.h>

#define CREATE_INTERVAL (100 * NANOS_MS)
#define REFUSAL_TIME    NANOS_SEC

static void fail_calls(struct etcd_endpoint *e, enum etcd_error error)
{
    LIST_EACH(at, &e->calls)
    {
        struct etcd_call *call = CONTAINER_OF(at, struct etcd_call, link);
        if (!call->method->needs_no_keyspace) etcd_call_fail(call, error);
    }
}

static void forget_keyspace(struct etcd_endpoint *e)
{
    fail_calls(e, ETCD_DROPPED);
    routes_release(e->route);
    e->route = NULL;
    e->keyspace = 0;
    e->part = e->term = e->floor = 0;
    e->has_floor = false;
    etcd_services_reset(e);
}

bool etcd_endpoint_refresh(struct etcd_endpoint *e)
{
    struct routes *routes = e->frontend->routes;

    routes_look(routes);
    if (e->keyspace && e->routes_version == routes->version) return true;
    e->routes_version = routes->version;
    const struct core *map = routes_map(routes);
    const struct core_keyspace *k = map ? core_keyspace_named(map, e->name) : NULL;
    if (e->keyspace && (!k || k->id != e->keyspace)) forget_keyspace(e);
    bool was_elsewhere = e->is_elsewhere;
    e->is_elsewhere = k && !core_may_serve(map, k, e->frontend->self->config.self);
    if (e->is_elsewhere && !was_elsewhere) fail_calls(e, ETCD_ELSEWHERE);
    if (k || e->frontend->self->now >= e->refused_until) e->problem[0] = 0;
    if (!k || !k->part_count) return false;
    if (k->settings[CORE_MODEL] != CORE_MODEL_ETCD) {
        snprintf(e->problem, sizeof e->problem,
                 "quorate: keyspace %.*s has model=%s; give --etcd another keyspace",
                 (int)size_min(e->name.len, 64), (const char *)e->name.at,
                 core_keyspace_model(k)->name);
        return false;
    }
    if (!e->keyspace) e->route = routes_hold(routes, k->id);
    e->keyspace = k->id;
    e->part = k->parts[0]->id;
    u64 term = u64_max(k->parts[0]->leader_term, 1); /* the first leader may not be recorded yet */
    e->leader_changes += term != e->term;
    e->term = term;
    e->cluster_id = get_u64(core_cluster(map)->uuid.bytes) ^ k->id;
    return true;
}

static void on_created(struct wish *w, const struct wish_answer *a)
{
    struct etcd_endpoint *e = CONTAINER_OF(w, struct etcd_endpoint, creation);
    u8 status = a->reply ? a->reply->status : CORE_BUSY;

    e->is_creating = false;
    e->create_at = e->frontend->self->now + CREATE_INTERVAL;
    if (!a->reply && a->failed->kind == OUTCOME_NOT_TRUSTED)
        snprintf(e->problem, sizeof e->problem,
                 "quorate: this node has no replica of group 1, so it cannot create the keyspace; "
                 "run quorate ks create NAME model=etcd");
    else if (status == CORE_OK || status == CORE_EXISTS || status == CORE_BUSY ||
             status == CORE_NOT_FOUNDED)
        return;
    else
        snprintf(e->problem, sizeof e->problem, "quorate: cannot create the keyspace: %.*s",
                 STR_ARG(a->reply->reason));
    e->create_at = e->refused_until = e->frontend->self->now + REFUSAL_TIME;
}

static u32 count_nodes_up(const struct core *map)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    return up;
}

void etcd_endpoint_create(struct etcd_endpoint *e)
{
    struct etcd_frontend *f = e->frontend;
    const struct core *map = routes_map(f->routes);

    if (!map || e->is_creating || f->self->now < e->create_at || core_keyspace_named(map, e->name))
        return;
    if (core_cluster(map)->version < 3) {
        if (routes_map_is_awaited(f->routes)) return; /* the level may have been raised since */
        snprintf(e->problem, sizeof e->problem,
                 "quorate: the etcd API needs format level 3; run quorate version raise");
        e->create_at = e->refused_until = f->self->now + REFUSAL_TIME;
        return;
    }
    /* Like `default`, the keyspace starts on the nodes there are and grows to three replicas. */
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .flags = count_nodes_up(map) < 3 ? CORE_ACCEPT_RISK : 0,
                               .name = e->name,
                               .row_count = 1,
                               .rows = {{STR("model"), STR("etcd")}}};
    e->is_creating = true;
    e->creation.done = on_created;
    wish_begin(&f->wishes, &e->creation, node_cluster(f->node), &cmd);
}

struct partition *etcd_endpoint_partition(struct etcd_endpoint *e)
{
    u64 part;

    if (!etcd_endpoint_refresh(e)) return NULL;
    return routes_find(e->frontend->routes, e->route, STR(""), &part);
}

node_id etcd_endpoint_leader(struct etcd_endpoint *e)
{
    const struct etcd_frontend *f = e->frontend;

    if (!etcd_endpoint_refresh(e)) return 0;
    return live_leader(node_peers(f->node), f->self->config.self,
                       core_part(routes_map(f->routes), e->part), etcd_endpoint_partition(e));
}

Etcdserverpb__ResponseHeader etcd_header(const struct etcd_endpoint *e, u64 revision)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    header.cluster_id = e->cluster_id;
    header.member_id = e->frontend->self->config.self;
    header.revision = (i64)revision;
    header.raft_term = e->term;
    return header;
}

u8 *etcd_encode_header(u8 *at, const struct etcd_endpoint *e, u64 revision)
{
    Etcdserverpb__ResponseHeader h = etcd_header(e, revision);
    u8 *fields = at + 2; /* the length takes one byte */

    u8 *end = protobuf_put_number(fields, 1, h.cluster_id);
    end = protobuf_put_number(end, 2, h.member_id);
    end = protobuf_put_number(end, 3, (u64)h.revision);
    end = protobuf_put_number(end, 4, h.raft_term);
    protobuf_put_length(at, 1, (size_t)(end - fields));
    return end;
}

struct buf *etcd_body(struct etcd_endpoint *e)
{
    buf_clear(&e->frontend->body);
    return &e->frontend->body;
}
