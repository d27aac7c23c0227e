#include "frontend/proxy/registration.h"

#include "wire/resp/resp.h"

#define CHECK_INTERVAL NANOS_SEC
#define FIRST_CHECKS   (200 * NANOS_MS) /* the interval while the instance is unhealthy */
#define CHECK_TIMEOUT  (2 * NANOS_SEC)

enum { STREAM_HTTP_CHECK = CLUSTER_STREAMS, STREAM_TCP_CHECK };
enum { FAILURES_TO_LEAVE = 2, RENEWALS_PER_LEASE = 3 };

/* ---- health checks ---- */

static void end_check(struct registration *r, const char *failure)
{
    bool was_healthy = r->is_healthy;

    r->failed_checks = failure ? r->failed_checks + 1 : 0;
    r->is_healthy = !failure || (was_healthy && r->failed_checks < FAILURES_TO_LEAVE);
    r->is_checking = false;
    r->check_at = r->cluster.now + (r->is_healthy ? CHECK_INTERVAL : FIRST_CHECKS);
    r->has_changed |= r->is_healthy != was_healthy;
    if (r->is_healthy && !was_healthy)
        env_log(r->cluster.env, LOG_INFO, "the health check passes");
    else if (was_healthy != r->is_healthy || r->failed_checks == 10 * NANOS_SEC / FIRST_CHECKS)
        env_log(r->cluster.env, LOG_WARN, "the health check fails reason=\"%s\"", failure);
}

static void ignore_body(struct http_client_conn *http, str piece) { (void)http, (void)piece; }

static void on_checked(struct http_client_conn *http, enum http_fault fault)
{
    struct registration *r = CONTAINER_OF(http, struct registration, http);

    if (fault)
        end_check(r, http_fault_text(fault));
    else
        end_check(r, http_client_head(http)->status / 100 == 2 ? NULL : "the status is not 2xx");
}

static void on_probe_event(struct registration *r, const struct env_event *event)
{
    r->has_connected |= event->kind == ENV_CONNECTED;
    if (event->kind != ENV_CLOSED) {
        env_close(r->cluster.env, &r->probe, false);
        return;
    }
    buf_done(&r->probe.in);
    buf_done(&r->probe.out);
    end_check(r, r->has_connected ? NULL : http_fault_text(HTTP_FAULT_NO_CONNECTION));
}

static void begin_check(struct registration *r)
{
    const struct health_check *check = &r->config->check;
    struct env *env = r->cluster.env;

    r->is_checking = true;
    r->check_at = r->cluster.now + CHECK_TIMEOUT;
    if (!check->path) {
        r->probe = (struct stream){.kind = STREAM_TCP_CHECK, .is_to_stranger = true};
        r->has_connected = false;
        buf_init(&r->probe.in, KIB);
        env->ops->dial(env, check->host, check->port, &r->probe);
        return;
    }
    const struct http_client_request request = {
        .method = STR("GET"), .target = str_of(check->path), .deadline = r->check_at};
    if (http_client_send(&r->http, &request)) end_check(r, "the URL is invalid");
}

/* ---- the registry ---- */

static void send_renewal(struct registration *r)
{
    struct instance i = r->config->instance;
    str name = str_of(r->config->service), address = str_of(i.address);
    u8 digits[RESP_I64_TEXT];
    str lease_ms = str_from(digits, resp_format_i64((i64)(i.lease / NANOS_MS), digits));
    struct buf value = {0};

    i.is_draining = r->is_draining;
    instance_write(&i, &value);
    cluster_client_send(&r->cluster, &STR("MULTI"), 1);
    cluster_client_send(&r->cluster, (str[]){STR("HSET"), name, address, buf_str(&value)}, 4);
    cluster_client_send(
        &r->cluster, (str[]){STR("HPEXPIRE"), name, lease_ms, STR("FIELDS"), STR("1"), address}, 6);
    cluster_client_send(&r->cluster, &STR("EXEC"), 1);
    buf_done(&value);
    r->is_listed = true;
    r->renew_at = r->cluster.now + i.lease / RENEWALS_PER_LEASE;
}

static void write_if_due(struct registration *r)
{
    bool stays = r->is_healthy && !r->has_left;

    if (r->is_writing || !cluster_client_is_ready(&r->cluster)) return;
    if (stays ? !r->has_changed && r->cluster.now < r->renew_at : !r->is_listed) return;
    r->is_writing = true;
    r->is_removing = !stays;
    r->has_changed = false;
    if (stays)
        send_renewal(r);
    else
        cluster_client_send(
            &r->cluster,
            (str[]){STR("HDEL"), str_of(r->config->service), str_of(r->config->instance.address)},
            3);
}

static void on_reply(struct cluster_client *c, str reply)
{
    struct registration *r = CONTAINER_OF(c, struct registration, cluster);
    const u8 *inner_error = memmem(reply.at, reply.len, "\n-", 2); /* among the replies of EXEC */

    if (inner_error)
        reply = str_from(inner_error + 1, reply.len - (size_t)(inner_error + 1 - reply.at));
    if (reply.at[0] == '-') {
        cluster_client_fail(c, reply);
    } else if (!c->resp.awaited) {
        if (!r->was_acknowledged && !r->is_removing)
            env_log(c->env, LOG_INFO, "registered service=%s address=%s", r->config->service,
                    r->config->instance.address);
        r->is_writing = false;
        r->is_listed = !r->is_removing;
        r->was_acknowledged = true;
        cluster_client_note_success(c);
    }
}

/* Both writes are idempotent, so the next connection repeats whichever is due. */
static void on_lost(struct cluster_client *c)
{
    struct registration *r = CONTAINER_OF(c, struct registration, cluster);

    r->is_writing = false;
    r->has_changed = true;
}

/* ---- the loop ---- */

void registration_init(struct registration *r, struct env *env,
                       const struct registration_config *config)
{
    static const struct registry_handler registry = {on_reply, on_lost};
    static const struct http_client_handler checks = {.on_body = ignore_body,
                                                      .on_done = on_checked};

    *r = (struct registration){.config = config};
    cluster_client_init(&r->cluster, env, &config->access, &r->nodes, &registry);
    http_client_init(&r->http, &(struct http_client_config){.env = env,
                                                            .kind = STREAM_HTTP_CHECK,
                                                            .host = config->check.host,
                                                            .port = config->check.port,
                                                            .by_tls = config->check.by_tls,
                                                            .handler = &checks,
                                                            .limits = {0, 64 * KIB, UINT64_MAX},
                                                            .input_bytes = 16 * KIB});
}

void registration_done(struct registration *r)
{
    cluster_client_done(&r->cluster);
    services_done(&r->nodes);
    http_client_done(&r->http);
    buf_done(&r->probe.in);
    buf_done(&r->probe.out);
}

void registration_drain(struct registration *r) { r->is_draining = r->has_changed = true; }
void registration_leave(struct registration *r) { r->has_left = true; }

bool registration_turn(struct registration *r)
{
    struct env *env = r->cluster.env;
    nanos now = env_mono(env);
    bool is_asked_to_stop = false;

    cluster_client_tick(&r->cluster, now);
    for (struct env_event event; env_next_event(env, &event);) {
        if (event.kind == ENV_STOP)
            is_asked_to_stop = true;
        else if (event.stream->kind == STREAM_HTTP_CHECK)
            http_client_on_event(&r->http, &event);
        else if (event.stream->kind == STREAM_TCP_CHECK)
            on_probe_event(r, &event);
        else
            cluster_client_on_event(&r->cluster, &event);
    }
    if (now >= r->check_at && !r->is_checking && !r->has_left) begin_check(r);
    if (now >= r->check_at && r->probe.impl) env_close(env, &r->probe, false);
    write_if_due(r);
    http_client_flush(&r->http, now);
    cluster_client_flush(&r->cluster);
    env_wake_at(env, now + REGISTRATION_TICK);
    return is_asked_to_stop;
}
