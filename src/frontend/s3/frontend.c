/* The listening socket, the frontend's work in an event-loop iteration, and its metrics. */
#include "frontend/s3/door.h"
#include "frontend/s3/s3_internal.h"
#include "server/node/node.h"
#include "server/self/metric.h"

#include <stdio.h>

static const char wants_tls[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
                                "Content-Length: 35\r\nConnection: close\r\n\r\n"
                                "this port speaks TLS: use https://\n";

/* A node without a listener has the frontend too, because it applies lifecycle rules. */
static void *make(struct node *n, u32 kind)
{
    struct s3_frontend *f = mem_zalloc(sizeof *f);

    f->node = n;
    f->self = node_self(n);
    f->listener = (struct listener){.kind = kind,
                                    .owner = f,
                                    .protocol = "s3",
                                    .refusal = http_server_busy,
                                    .wants_tls = wants_tls};
    list_init(&f->calls);
    http_server_init(&f->http,
                     &(struct http_server_config){.env = f->self->env,
                                                  .now = &f->self->now,
                                                  .kind = kind,
                                                  .roams = true,
                                                  .handler = &s3_http_handler,
                                                  .connections_max = f->self->config.clients_max,
                                                  .limits = {8 * KIB, 24 * KIB, UINT64_MAX},
                                                  .input_bytes = S3_INPUT_BYTES,
                                                  .output_bytes = 512 * KIB,
                                                  .request_timeout = S3_IDLE_TIME,
                                                  .idle_timeout = S3_IDLE_TIME});
    return f;
}

static err open_listener(void *door, char *problem, size_t size)
{
    struct s3_frontend *f = door;
    const struct node_config *config = &f->self->config;
    struct env *env = f->self->env;

    if (!config->s3_port) return OK;
    err e = env->ops->listen(env, config->s3_host, config->s3_port, &f->listener);
    if (e)
        (void)snprintf(problem, size,
                       "s3: cannot listen on %s:%u: %s; choose another address with --s3",
                       config->s3_host, config->s3_port, err_text(e));
    f->is_listening = !e;
    return e;
}

static void stop_listening(struct s3_frontend *f)
{
    if (f->is_listening) f->self->env->ops->unlisten(f->self->env, &f->listener);
    f->is_listening = false;
}

static void free_frontend(void *door)
{
    struct s3_frontend *f = door;

    stop_listening(f);
    http_server_done(&f->http);
    for (struct list *at; (at = list_first(&f->calls));)
        coroutine_cancel(CONTAINER_OF(at, struct s3_call, link)->co);
    if (f->expiry) coroutine_cancel(f->expiry);
    s3_rules_done(f);
    access_keys_done(&f->keys);
    mem_free(f);
}

static void on_event(void *door, const struct env_event *event)
{
    http_server_on_event(&((struct s3_frontend *)door)->http, event);
}

static bool turn(void *door)
{
    struct s3_frontend *f = door;
    struct objects *objects = node_objects(f->node);

    if (!f->expiry && objects_are_in_use(objects))
        f->expiry = objects_start(objects, s3_expiry_run, f);
    return false;
}

static void flush(void *door)
{
    struct s3_frontend *f = door;

    if (f->self->config.s3_port) http_server_flush(&f->http);
}

static nanos deadline(const void *door)
{
    const struct s3_frontend *f = door;

    return f->self->config.s3_port ? http_server_deadline(&f->http) : NANOS_NEVER;
}

static bool stopping(void *door)
{
    struct s3_frontend *f = door;

    f->is_stopping = true;
    stop_listening(f);
    return list_is_empty(&f->calls);
}

static void put_counts(const void *door, struct door_counts *out)
{
    const struct s3_frontend *f = door;

    *out = (struct door_counts){f->http.stats.connected, f->http.stats.requests, f->stats.bytes_in,
                                f->stats.bytes_out};
}

static void put_metrics(const void *door, struct buf *out)
{
    const struct s3_frontend *f = door;

    if (f->expiry) {
        metric_counter(out, "s3_expired_objects_total",
                       "Objects that lifecycle rules have deleted.", f->stats.expired_objects);
        metric_counter(out, "s3_expired_uploads_total",
                       "Uploads that lifecycle rules have aborted.", f->stats.aborted_uploads);
    }
    if (!f->self->config.s3_port) return;
    metric_gauge(out, "s3_connections", "Open connections of S3 clients.", f->http.stats.connected);
    metric_head(out, "s3_requests_total", "counter", "S3 requests, by operation.");
    for (u32 op = 0; op < S3_OPERATIONS; op++)
        if (f->stats.requests[op])
            buf_printf(out, "quorate_s3_requests_total{operation=\"%s\"} %llu\n",
                       s3_operation_name(op), (unsigned long long)f->stats.requests[op]);
    metric_counter(out, "s3_client_errors_total", "S3 responses with a status from 400 to 499.",
                   f->stats.client_errors);
    metric_counter(out, "s3_server_errors_total", "S3 responses with a status from 500 on.",
                   f->stats.server_errors);
    metric_counter(out, "s3_broken_responses_total", "Downloads that the node had to break off.",
                   f->stats.broken_responses);
    metric_counter(out, "s3_received_bytes_total", "Bytes in the bodies of S3 requests.",
                   f->stats.bytes_in);
    metric_counter(out, "s3_sent_bytes_total", "Bytes in the bodies of S3 responses.",
                   f->stats.bytes_out);
}

const struct door_ops s3_door_ops = {.name = "s3",
                                     .make = make,
                                     .open = open_listener,
                                     .free = free_frontend,
                                     .on_event = on_event,
                                     .turn = turn,
                                     .flush = flush,
                                     .deadline = deadline,
                                     .stopping = stopping,
                                     .counts = put_counts,
                                     .metrics = put_metrics};
