/* The gRPC health service and the plain GET routes. Only /metrics needs a login. */
#include "frontend/etcd/frontend.h"

#include "base/mem.h"
#include "frontend/etcd/scrape.h"
#include "replica/part/status.h"
#include "server/gateway/routes.h"
#include "server/peers/peers.h"
#include "wire/http/form.h"
#include "wire/json/json.h"

#define PROBE_TIME (2 * NANOS_SEC)
#define TEXT       "text/plain; charset=utf-8"

enum check { DATA_CORRUPTION, SERIALIZABLE_READ, LINEARIZABLE_READ, NON_LEARNER, CHECKS };

static const char *const check_names[CHECKS] = {"data_corruption", "serializable_read",
                                                "linearizable_read", "non_learner"};

/* A probe is a read. /readyz reads locally first, so that a lost quorum fails only its own check. */
struct probe {
    struct etcd_call call;
    bool is_json, is_verbose;   /* is_json: the answer has the form of /health */
    u32 checks;                 /* a bit for each */
    u32 alarms, ignored_alarms; /* a bit for each type */
    bool has_read;
    struct etcd_scrape scrape; /* of /metrics instead */
};

/* A NULL `value` matches any. */
static bool query_has(str query, const char *name, const char *value)
{
    char *decoded = mem_alloc(query.len + 1), *room = decoded;
    struct http_field pair;
    bool has = false;

    while (!has && http_form_next(&query, &room, &pair) == HTTP_FORM_PAIR)
        has = str_equal(pair.name, str_of(name)) &&
              (!value || str_equal(pair.value, str_of(value)));
    mem_free(decoded);
    return has;
}

static void respond_health(struct probe *p, const char *read_error)
{
    struct buf *body = etcd_body(p->call.endpoint);
    u32 active = p->alarms & ~p->ignored_alarms;
    struct buf reason = {0};

    if (active)
        buf_printf(&reason, "ALARM %s", etcd_alarm_name((u8)__builtin_ctz(active)));
    else if (read_error)
        buf_printf(&reason, "RANGE ERROR:%s", read_error);
    buf_printf(body, "{\"health\":\"%s\",\"reason\":", reason.len ? "false" : "true");
    json_put(body, buf_str(&reason));
    buf_append_u8(body, '}');
    buf_done(&reason);
    grpc_call_respond(&p->call.grpc, read_error || active ? 503 : 200, "application/json",
                      buf_str(body));
}

/* NULL: the check has passed. */
static const char *failure_of(const struct probe *p, enum check c, const char *read_error)
{
    struct node_local local;

    if (c == DATA_CORRUPTION && p->alarms & BIT(MVCC_ALARM_CORRUPT))
        return "alarm activated: CORRUPT";
    if (c != NON_LEARNER) return c == LINEARIZABLE_READ || !p->has_read ? read_error : NULL;
    node_local(p->call.endpoint->frontend->node, &local);
    return local.is_refilling ? "this node is resyncing replicas" : NULL;
}

static void respond_checks(struct probe *p, const char *read_error)
{
    struct buf *body = etcd_body(p->call.endpoint);
    bool has_failed = false;

    for (enum check c = 0; c < CHECKS; c++) {
        if (!(p->checks & BIT(c))) continue;
        const char *failure = failure_of(p, c, read_error);
        if (failure)
            buf_printf(body, "[-]%s failed: %s\n", check_names[c], failure);
        else
            buf_printf(body, "[+]%s ok\n", check_names[c]);
        has_failed |= failure != NULL;
    }
    if (!has_failed && !p->is_verbose) buf_clear(body);
    if (!has_failed) buf_append_text(body, "ok\n");
    grpc_call_respond(&p->call.grpc, has_failed ? 503 : 200, TEXT, buf_str(body));
}

static void respond(struct etcd_call *call, const char *read_error)
{
    struct probe *p = CONTAINER_OF(call, struct probe, call);

    if (p->is_json)
        respond_health(p, read_error);
    else
        respond_checks(p, read_error);
}

static void on_probe_failed(struct etcd_call *call, enum etcd_error error)
{
    const char *problem = call->endpoint->problem;

    respond(call, problem[0] ? problem : etcd_error_status(error).message);
}

static void on_probe_timeout(struct etcd_call *call)
{
    on_probe_failed(call, etcd_endpoint_leader(call->endpoint) ? ETCD_TIMEOUT : ETCD_NO_LEADER);
}

/* Do full disks leave no quorum for writes? Those then get the error of the NOSPACE alarm. */
static bool lacks_space(const struct etcd_endpoint *e)
{
    const struct etcd_frontend *f = e->frontend;
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(node_peers(f->node), peers, NODE_MEMBERS_MAX);
    u32 voters = etcd_voter_on(e, f->self->config.self) != 0;
    u32 full = voters && self_is_full(f->self), down = 0;

    for (const struct peer_view *peer = peers; peer < peers + count; peer++) {
        if (!etcd_voter_on(e, peer->id)) continue;
        voters++;
        down += !peer->alive;
        full += peer->alive && peer->status.marks & STATUS_DISK_FULL;
    }
    return full && 2 * (voters - full - down) <= voters;
}

static void on_probed(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct probe *p = CONTAINER_OF(call, struct probe, call);
    struct mvcc_summary summary;
    struct mvcc_alarm alarm;

    if (mvcc_summary_decode(reply->body, &summary)) {
        on_probe_failed(call, ETCD_INTERNAL);
        return;
    }
    if (summary.is_restoring && p->checks & BIT(LINEARIZABLE_READ)) {
        on_probe_failed(call, ETCD_RESTORING);
        return;
    }
    p->alarms = 0;
    while (mvcc_alarm_next(&summary.alarms, &alarm)) p->alarms |= (u32)BIT(alarm.type);
    if (lacks_space(call->endpoint)) p->alarms |= (u32)BIT(MVCC_ALARM_NOSPACE);
    p->has_read = true;
    if (p->checks & BIT(LINEARIZABLE_READ) && call->request.level.kind == LEVEL_LOCAL)
        etcd_call_read_summary(call, ETCD_LINEARIZABLE, on_probed);
    else
        respond(call, NULL);
}

/* A read would create the keyspace. The node is healthy if a client's first request could do so. */
static void probe_without_keyspace(struct probe *p)
{
    const struct routes *routes = p->call.endpoint->frontend->routes;
    const struct core *map = routes_map(routes);

    if (map && core_cluster(map)->version < 3) {
        respond(&p->call, "quorate: the etcd API needs format level 3; run quorate version raise");
        return;
    }
    p->has_read = map && !p->call.endpoint->problem[0];
    if (!p->has_read || (p->checks & BIT(LINEARIZABLE_READ) && routes_map_is_awaited(routes)))
        on_probe_failed(&p->call, ETCD_NO_LEADER);
    else
        respond(&p->call, NULL);
}

static void start_probe(struct probe *p)
{
    bool needs_quorum = p->is_json && p->checks & BIT(LINEARIZABLE_READ);

    if (!etcd_endpoint_refresh(p->call.endpoint)) {
        probe_without_keyspace(p);
        return;
    }
    p->call.on_error = on_probe_failed;
    etcd_call_set_timer(&p->call, PROBE_TIME, on_probe_timeout);
    etcd_call_read_summary(&p->call, needs_quorum ? ETCD_LINEARIZABLE : ETCD_SERIALIZABLE,
                           on_probed);
}

/* Matches `route` and `route/CHECK`, of the checks in `offered`. */
static bool select_checks(struct probe *p, str path, str query, str route, u32 offered)
{
    bool is_known = str_equal(path, route);

    if (!str_begins(path, route)) return false;
    str rest = str_from(path.at + route.len, path.len - route.len);
    for (enum check c = 0; c < CHECKS; c++) {
        bool is_named = str_begins(rest, STR("/")) &&
                        str_equal(str_from(rest.at + 1, rest.len - 1), str_of(check_names[c]));
        if (!(offered & BIT(c)) || (rest.len && !is_named)) continue;
        is_known = true;
        if (!query_has(query, "exclude", check_names[c])) p->checks |= (u32)BIT(c);
    }
    p->is_verbose = query_has(query, "verbose", NULL);
    return is_known;
}

/* A restart cannot help a node that waits for others, so it is live without a replica to read. */
static void get_livez(struct probe *p)
{
    struct etcd_endpoint *e = p->call.endpoint;

    if (etcd_endpoint_refresh(e) && etcd_voter_on(e, e->frontend->self->config.self)) {
        struct part *replica = etcd_local_replica(e->frontend, e->part);
        if (replica && part_applied(replica) && p->checks) {
            start_probe(p);
            return;
        }
    }
    p->checks = 0;
    respond_checks(p, NULL);
}

static void get_health(struct probe *p, str query)
{
    p->is_json = true;
    p->checks = query_has(query, "serializable", "true") ? 0 : BIT(LINEARIZABLE_READ);
    for (u32 type = MVCC_ALARM_NOSPACE; type <= MVCC_ALARM_CORRUPT; type++)
        if (query_has(query, "exclude", etcd_alarm_name((u8)type)))
            p->ignored_alarms |= (u32)BIT(type);
    start_probe(p);
}

static void close_get(struct etcd_call *call)
{
    etcd_scrape_done(&CONTAINER_OF(call, struct probe, call)->scrape);
}

const struct etcd_method etcd_get_method = {.call_bytes = sizeof(struct probe),
                                            .is_public = true,
                                            .needs_no_keyspace = true,
                                            .on_close = close_get};

void etcd_get(struct etcd_call *call, str path, str query)
{
    struct probe *p = CONTAINER_OF(call, struct probe, call);

    if (str_equal(path, STR("/version")))
        grpc_call_respond(&call->grpc, 200, "application/json",
                          STR("{\"etcdserver\":\"" ETCD_VERSION "\",\"etcdcluster\":\"" ETCD_VERSION
                              "\",\"storage\":\"" ETCD_VERSION "\"}"));
    else if (str_equal(path, STR("/metrics")))
        etcd_scrape_begin(&p->scrape, call);
    else if (str_equal(path, STR("/health")))
        get_health(p, query);
    else if (select_checks(p, path, query, STR("/livez"), BIT(SERIALIZABLE_READ)))
        get_livez(p);
    else if (select_checks(p, path, query, STR("/readyz"), BIT(CHECKS) - 1))
        start_probe(p);
    else
        grpc_call_respond(&call->grpc, 404, TEXT, STR("404 page not found\n"));
}

/* ---- grpc.health.v1. The whole server is the only service, and it serves until it stops ---- */

static void check_health(struct etcd_call *call, const ProtobufCMessage *message)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    bool is_known = !((const Grpc__Health__V1__HealthCheckRequest *)message)->service[0];

    response.status =
        is_known ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
                 : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;
    if (call->method->grpc.server_streams)
        grpc_call_send(&call->grpc, &response.base);
    else if (is_known)
        grpc_call_reply(&call->grpc, &response.base);
    else
        grpc_call_finish(&call->grpc, GRPC_NOT_FOUND, "unknown service");
}

#define HEALTH_METHOD(name, streams)                                                               \
    {                                                                                              \
        .grpc = {.path = "/grpc.health.v1.Health/" name,                                           \
                 .request = &grpc__health__v1__health_check_request__descriptor,                   \
                 .response = &grpc__health__v1__health_check_response__descriptor,                 \
                 .server_streams = (streams)},                                                     \
        .is_public = true, .needs_no_keyspace = true, .on_message = check_health                   \
    }

static const struct etcd_method methods[] = {HEALTH_METHOD("Check", false),
                                             HEALTH_METHOD("Watch", true)};

const struct etcd_service etcd_health_service = {.methods = methods,
                                                 .method_count = ARRAY_LEN(methods)};
