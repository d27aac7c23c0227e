#include "frontend/proxy/cluster_client.h"

#include "wire/json/json.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define POLL_INTERVAL   (500 * NANOS_MS)
#define RETRY_DELAY     (200 * NANOS_MS)
#define REFUSED_DELAY   (5 * NANOS_SEC) /* failed logins count against this host */
#define CONNECT_TIMEOUT (5 * NANOS_SEC)
#define REPLY_TIMEOUT   (2 * NANOS_SEC)
#define LOG_INTERVAL    (10 * NANOS_SEC)

enum { DOCUMENT_BYTES_MAX = 1 * MIB, REPLY_BYTES_MAX = 8 * MIB };

/* ---- choosing a node ---- */

/* False: no address is known. */
static bool aim(const struct cluster_client *c, struct cluster_peer *p, str service_name, u32 seeds)
{
    const struct service *s = services_find(c->services, service_name);
    u32 count = seeds + (s ? s->count : 0);

    if (!count) return false;
    u32 at = p->failures % count;
    const char *address = s && at >= seeds ? s->instances[at - seeds].address
                                           : c->access->seeds[at];
    return address_parse(str_of(address), p->host, &p->port);
}

static void note_failure(struct cluster_client *c, struct cluster_peer *p, str reason,
                         bool is_refusal)
{
    reason.len = size_min(reason.len, 200);
    if (!p->is_failing || c->now >= p->logged_at + LOG_INTERVAL) {
        p->logged_at = c->now;
        env_log(c->env, LOG_WARN, "a request to the cluster failed node=%s:%u reason=\"%.*s\"",
                p->host, p->port, STR_ARG(reason));
    }
    if (is_refusal)
        snprintf(c->refusal, sizeof c->refusal, "%.64s:%u refuses: %.*s", p->host, p->port,
                 STR_ARG(reason));
    p->failures++;
    p->is_failing = true;
    p->due_at = c->now + (is_refusal ? REFUSED_DELAY : RETRY_DELAY);
}

static void note_success(struct cluster_client *c, struct cluster_peer *p)
{
    if (p->is_failing)
        env_log(c->env, LOG_INFO, "the cluster answers again node=%s:%u", p->host, p->port);
    p->is_failing = false;
}

/* ---- the nodes' listeners ---- */

static void add_listener(struct services *to, const struct json *j, u32 node, u32 listener)
{
    str keyspace = json_get_str(j, listener, "keyspace");
    bool is_named = keyspace.len && !str_equal(keyspace, STR("etcd"));
    str datacentre = json_get_str(j, node, "datacentre");
    struct instance i;
    char name[2 * SERVICE_NAME_BYTES];

    snprintf(name, sizeof name, NODE_SERVICE "%.*s%s%.*s",
             STR_ARG(json_get_str(j, listener, "protocol")), is_named ? "-" : "",
             is_named ? (int)keyspace.len : 0, is_named ? (const char *)keyspace.at : "");
    if (!json_get_true(j, node, "reachable")) snprintf(name, sizeof name, UNREACHABLE_SERVICE);
    if (!json_get_true(j, node, "proxy-protocol")) snprintf(name, sizeof name, OUTDATED_SERVICE);
    if (!service_name_is_valid(str_of(name)) ||
        !instance_parse(json_get_str(j, listener, "address"), STR("{\"lease-ms\":0}"), &i))
        return;
    if (datacentre.len < sizeof i.datacentre) mem_copy(i.datacentre, datacentre.at, datacentre.len);
    i.is_draining = !str_equal(json_get_str(j, node, "state"), STR("up"));

    const struct service *known = services_find(to, str_of(name));
    struct service s = {0};
    mem_copy(s.name, name, strlen(name));
    for (u32 k = 0; known && k < known->count; k++) (void)service_add(&s, &known->instances[k]);
    (void)service_add(&s, &i);
    services_put(to, &s);
}

static void replace_node_services(struct services *all, struct services *fresh)
{
    for (u32 i = all->count; i-- > 0;) {
        struct service empty = {0};
        str name = str_of(all->all[i].name);
        if (!service_is_of_nodes(name) || services_find(fresh, name)) continue;
        mem_copy(empty.name, name.at, name.len);
        services_put(all, &empty);
    }
    for (; fresh->count; fresh->count--) services_put(all, &fresh->all[fresh->count - 1]);
}

/* A node in a minority would report the working nodes as unreachable. NULL: the list was taken. */
static const char *take_nodes(struct cluster_client *c, const struct json *j)
{
    u32 nodes = json_get(j, 0, "nodes"), reachable = 0;
    struct services fresh = {0};

    if (!json_get(j, 0, "connection-state")) return "the node runs a release without services";
    for (u32 n = json_each(j, nodes, 0); nodes && n; n = json_each(j, nodes, n)) {
        u32 listeners = json_get(j, n, "listeners");
        if (!listeners) continue;
        reachable += json_get_true(j, n, "reachable");
        for (u32 l = json_each(j, listeners, 0); l; l = json_each(j, listeners, l))
            add_listener(&fresh, j, n, l);
    }
    bool has_majority = nodes && 2 * reachable > json_count(j, nodes);
    if (has_majority || !services_find(c->services, STR(NODE_SERVICE "redis"))) {
        replace_node_services(c->services, &fresh);
        c->knows_nodes = true;
    }
    c->nodes_keep_state = json_get_true(j, 0, "connection-state");
    services_done(&fresh);
    return has_majority ? NULL : "the node reaches no majority of the nodes";
}

static void on_nodes(struct http_client_conn *http, enum http_fault fault)
{
    struct cluster_client *c = CONTAINER_OF(http, struct cluster_client, http);
    u32 status = fault ? 0 : http_client_head(http)->status;
    struct json j = {0};
    bool is_json = !fault && json_parse(&j, buf_str(&http->body)) == OK;
    const char *problem = fault ? http_fault_text(fault) : "this is no admin port, or it needs TLS";

    if (is_json && status == 200) problem = take_nodes(c, &j);
    if (problem) {
        str reason = is_json ? json_get_str(&j, 0, "reason") : STR("");
        note_failure(c, &c->admin, reason.len ? reason : str_of(problem),
                     status == 401 || status == 403);
        http_client_close(http);
    } else {
        note_success(c, &c->admin);
        c->admin.due_at = c->now + POLL_INTERVAL;
    }
    json_done(&j);
}

static void poll_nodes(struct cluster_client *c)
{
    static const struct http_client_handler handler = {.on_done = on_nodes};
    const struct http_field login = {STR("Authorization"), c->access->authorization};
    bool is_closed = http_client_is_closed(&c->http);

    if (is_closed) {
        if (!aim(c, &c->admin, STR(NODE_SERVICE "admin"), c->access->seed_count)) return;
        http_client_done(&c->http);
        http_client_init(&c->http,
                         &(struct http_client_config){.env = c->env,
                                                      .kind = STREAM_NODES,
                                                      .host = c->admin.host,
                                                      .port = c->admin.port,
                                                      .by_tls = c->access->by_tls,
                                                      .keep_alive = true,
                                                      .handler = &handler,
                                                      .limits = {0, 16 * KIB, DOCUMENT_BYTES_MAX},
                                                      .input_bytes = 64 * KIB});
    }
    const struct http_client_request request = {
        .method = STR("GET"),
        .target = STR("/v1/addresses"),
        .fields = {&login, login.value.len > 0},
        .deadline = c->now + (is_closed ? CONNECT_TIMEOUT : REPLY_TIMEOUT)};
    if (http_client_send(&c->http, &request) == ERR_INVALID)
        note_failure(c, &c->admin, STR("the address or the token is invalid in HTTP"), true);
}

/* ---- the registry ---- */

static bool is_refusal(str error)
{
    return str_begins(error, STR("WRONGPASS")) || str_begins(error, STR("NOAUTH")) ||
           str_begins(error, STR("NOPERM")) || str_begins(error, STR("DENIED"));
}

bool cluster_client_is_ready(const struct cluster_client *c)
{
    return c->has_selected && resp_client_is_open(&c->resp);
}

void cluster_client_send(struct cluster_client *c, const str *words, u32 count)
{
    struct buf command = {0};
    struct resp_writer w = {&command, 2};

    resp_array(&w, count);
    for (u32 i = 0; i < count; i++) resp_bulk(&w, words[i]);
    resp_client_send(&c->resp, buf_str(&command), 1, REPLY_TIMEOUT, c->now);
    buf_done(&command);
}

void cluster_client_fail(struct cluster_client *c, str reply)
{
    const u8 *end = memchr(reply.at, '\r', reply.len);
    str text = str_from(reply.at + 1, end && end > reply.at ? (size_t)(end - reply.at) - 1 : 0);

    note_failure(c, &c->redis, text, is_refusal(text));
    resp_client_close(&c->resp);
}

void cluster_client_note_success(struct cluster_client *c)
{
    c->refusal[0] = 0;
    note_success(c, &c->redis);
}

/* SELECT takes an unknown name for a bad number. */
static void on_reply(struct resp_client *resp, str reply)
{
    struct cluster_client *c = CONTAINER_OF(resp, struct cluster_client, resp);

    if (c->has_selected) {
        c->handler->on_reply(c, reply);
        return;
    }
    bool lacked_keyspace = c->lacks_keyspace;
    c->has_selected = reply.at[0] == '+';
    c->lacks_keyspace = str_begins(reply, STR("-ERR value is not an integer"));
    c->redis.due_at = c->now + POLL_INTERVAL;
    if (c->lacks_keyspace && !lacked_keyspace)
        env_log(c->env, LOG_WARN,
                "there is no keyspace " SERVICES_KEYSPACE
                "; create it with quorate ks create " SERVICES_KEYSPACE);
    if (!c->has_selected && !c->lacks_keyspace) cluster_client_fail(c, reply);
}

static void on_closed(struct resp_client *resp)
{
    struct cluster_client *c = CONTAINER_OF(resp, struct cluster_client, resp);
    str reason = str_of(resp->fault == RESP_FAULT_LOGIN ? resp->login_error
                                                        : resp_fault_text(resp->fault));

    if (resp->fault) note_failure(c, &c->redis, reason, is_refusal(reason));
    c->has_selected = c->lacks_keyspace = false;
    c->handler->on_lost(c);
}

static void select_keyspace(struct cluster_client *c)
{
    static const struct resp_client_handler handler = {on_reply, on_closed};

    if (resp_client_is_closed(&c->resp) && aim(c, &c->redis, STR(NODE_SERVICE "redis"), 0)) {
        resp_client_init(&c->resp, &(struct resp_client_config){.env = c->env,
                                                                .kind = STREAM_REGISTRY,
                                                                .host = c->redis.host,
                                                                .port = c->redis.port,
                                                                .by_tls = c->access->by_tls,
                                                                .connect_timeout = CONNECT_TIMEOUT,
                                                                .reply_bytes_max = REPLY_BYTES_MAX,
                                                                .handler = &handler});
        resp_client_dial(&c->resp, c->access->user, c->access->password, c->now);
    }
    if (resp_client_is_open(&c->resp) && !c->resp.awaited)
        cluster_client_send(c, (str[]){STR("SELECT"), STR(SERVICES_KEYSPACE)}, 2);
}

/* ---- the loop ---- */

void cluster_client_init(struct cluster_client *c, struct env *env,
                         const struct cluster_access *access, struct services *services,
                         const struct registry_handler *handler)
{
    *c = (struct cluster_client){.env = env,
                                 .nodes_keep_state = true,
                                 .access = access,
                                 .services = services,
                                 .handler = handler};
}

void cluster_client_done(struct cluster_client *c)
{
    http_client_done(&c->http);
    resp_client_done(&c->resp);
}

void cluster_client_tick(struct cluster_client *c, nanos now)
{
    c->now = now;
    if (now >= c->admin.due_at && !http_client_is_busy(&c->http)) poll_nodes(c);
    if (c->handler && !c->has_selected && now >= c->redis.due_at) select_keyspace(c);
}

void cluster_client_on_event(struct cluster_client *c, const struct env_event *event)
{
    if (event->stream->kind == STREAM_NODES)
        http_client_on_event(&c->http, event);
    else
        resp_client_on_event(&c->resp, event);
}

void cluster_client_flush(struct cluster_client *c)
{
    http_client_flush(&c->http, c->now);
    resp_client_flush(&c->resp, c->now);
}
