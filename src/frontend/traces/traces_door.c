/* See traces_door.h. One request at a time, each in a connection of its own, as there is at most one a second. A batch that the collector cannot
 * take for now is sent again a few times, as OTLP asks; then it is dropped. New spans wait meanwhile, up to TRACES_BYTES_MAX. */
#include "frontend/traces/traces_door.h"

#include "base/escape.h"
#include "base/mem.h"
#include "server/http/client.h"
#include "server/node/node.h"
#include "server/node/traces.h"
#include "wire/http/retry_after.h"
#include "wire/json/json.h"
#include "server/self/metric.h"

#include <stdio.h>

#define EVERY           (1 * NANOS_SEC)
#define TIMEOUT         (10 * NANOS_SEC)
#define RETRY_AFTER_MAX (300 * NANOS_SEC)
enum { ANSWER_BYTES = 4 * KIB, ATTEMPTS_MAX = 5 };

struct sender {
    struct traces *traces;
    struct env *env;
    struct http_client_conn http;
    struct buf batch; /* the body of the request; empty: none is under way or waits */
    u32 attempts;     /* of the batch, that have ended */
    struct http_field *headers;
    u32 header_count, header_cap;
    u64 rejected_spans;
    bool complained;
    nanos due; /* the next request */
};

static void on_response(struct http_client_conn *http, enum http_fault fault);

static void *sender_new(struct node *n, u32 kind)
{
    static const struct http_client_handler handler = {.on_done = on_response};
    const struct trace_collector *to = &node_self(n)->config.traces;
    struct sender *s = mem_zalloc(sizeof *s);

    s->traces = node_traces(n);
    s->env = node_self(n)->env;
    const struct http_client_config config = {
        .env = s->env,
        .kind = kind,
        .host = to->host,
        .port = to->port,
        .by_tls = to->by_tls,
        .handler = &handler,
        .limits = {.head_bytes = ANSWER_BYTES, .body_bytes = ANSWER_BYTES},
        .input_bytes = ANSWER_BYTES,
    };
    http_client_init(&s->http, &config);
    struct http_fields lines = {str_of(to->headers)};
    for (struct http_field f; http_fields_next(&lines, &f);) {
        s->headers = mem_grow(s->headers, s->header_count, &s->header_cap, sizeof f);
        s->headers[s->header_count++] = f;
    }
    return s;
}

static void sender_free(void *door)
{
    struct sender *s = door;

    http_client_done(&s->http);
    buf_done(&s->batch);
    mem_free(s->headers);
    mem_free(s);
}

static void put_body(const struct sender *s, struct buf *out)
{
    const struct node_config *c = &s->traces->self->config;

    buf_append_text(out, "{\"resourceSpans\":[{\"resource\":{\"attributes\":["
                         "{\"key\":\"service.name\",\"value\":{\"stringValue\":\"quorate\"}},"
                         "{\"key\":\"service.instance.id\",\"value\":{\"stringValue\":");
    buf_printf(out, "\"%u\"}},{\"key\":\"service.version\",\"value\":{\"stringValue\":", c->self);
    json_put(out, str_of(c->version ? c->version : ""));
    buf_append_text(out, "}}]},\"scopeSpans\":[{\"scope\":{\"name\":\"quorate\"},\"spans\":[");
    buf_append_str(out, buf_str(&s->traces->spans));
    buf_append_text(out, "]}]}]}");
}

static void send_all(struct sender *s)
{
    const struct trace_collector *to = &s->traces->self->config.traces;

    if (!s->batch.len) {
        put_body(s, &s->batch);
        buf_clear(&s->traces->spans);
    }
    const struct http_client_request request = {.method = STR("POST"),
                                                .target = str_of(to->path),
                                                .content_type = "application/json",
                                                .fields = {s->headers, s->header_count},
                                                .body = buf_str(&s->batch),
                                                .deadline = s->traces->self->now + TIMEOUT};
    if (http_client_send(&s->http, &request)) /* a control character in --trace-to */
        on_response(&s->http, HTTP_FAULT_MALFORMED);
}

static void complain(const struct sender *s, enum http_fault fault, str rejection)
{
    const struct trace_collector *to = &s->traces->self->config.traces;
    const struct http_head *head = http_client_head(&s->http);
    struct buf answer = {0}, quoted = {0};

    if (rejection.len) {
        buf_append_str(&answer, rejection);
    } else if (head) {
        buf_printf(&answer, "HTTP/1.%u %u ", head->minor_version, head->status);
        buf_append_str(&answer, head->reason);
    } else {
        buf_append_text(&answer, http_fault_text(fault));
    }
    escape_quote(&quoted, buf_str(&answer), 100);
    env_log(s->env, LOG_WARN,
            "the trace collector does not accept traces host=%s port=%u answer=%.*s", to->host,
            to->port, STR_ARG(buf_str(&quoted)));
    buf_done(&answer);
    buf_done(&quoted);
}

/* A collector may take a batch, and reject some spans. A series of failures is logged once. */
static void note_result(struct sender *s, bool is_taken, enum http_fault fault)
{
    struct json j = {0};
    str rejection = {0};
    i64 rejected = 0;

    if (is_taken && !json_parse(&j, buf_str(&s->http.body))) {
        u32 partial = json_get(&j, 0, "partialSuccess");
        if (str_to_i64(json_get_str(&j, partial, "rejectedSpans"), &rejected) && rejected > 0)
            s->rejected_spans += (u64)rejected;
        rejection = json_get_str(&j, partial, "errorMessage");
    }
    bool has_failed = !is_taken || rejected > 0;
    if (has_failed && !s->complained) complain(s, fault, rejection);
    s->complained = has_failed;
    json_done(&j);
}

static u64 count_spans(str batch)
{
    const str field = STR("\"startTimeUnixNano\":");
    u64 count = 0;

    for (const u8 *at = batch.at, *end = at + batch.len;
         (at = memmem(at, (size_t)(end - at), field.at, field.len)); at += field.len)
        count++;
    return count;
}

/* 0: there was no answer. */
static bool is_retryable(u32 status)
{
    return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

static void on_response(struct http_client_conn *http, enum http_fault fault)
{
    struct sender *s = CONTAINER_OF(http, struct sender, http);
    const struct http_head *head = http_client_head(http);
    u32 status = head ? head->status : 0;
    nanos wait = EVERY;

    bool taken = status >= 200 && status < 300;
    if (taken)
        s->traces->sent++;
    else
        s->traces->failed++;
    note_result(s, taken, fault);
    if (is_retryable(status) && ++s->attempts < ATTEMPTS_MAX) {
        wait = EVERY << (s->attempts - 1);
    } else {
        if (head && !taken) s->rejected_spans += count_spans(buf_str(&s->batch));
        s->attempts = 0;
        buf_done(&s->batch);
    }
    if (head && !taken)
        wait = u64_max(wait, http_retry_after(head->fields, env_wall_us(s->env), RETRY_AFTER_MAX));
    s->due = s->traces->self->now + wait;
}

static void sender_on_event(void *door, const struct env_event *ev)
{
    struct sender *s = door;

    http_client_on_event(&s->http, ev);
}

static void sender_flush(void *door)
{
    struct sender *s = door;
    nanos now = s->traces->self->now;

    http_client_flush(&s->http, now);
    if (http_client_is_busy(&s->http) || now < s->due) return;
    if (s->batch.len || s->traces->spans.len) send_all(s);
}

static nanos sender_deadline(const void *door)
{
    const struct sender *s = door;

    if (http_client_is_busy(&s->http)) return http_client_deadline(&s->http);
    return s->batch.len || s->traces->spans.len ? s->due : NANOS_NEVER;
}

static void put_metrics(const void *door, struct buf *out)
{
    const struct sender *s = door;
    const struct traces *t = s->traces;

    if (!traces_are_on(t)) return;
    buf_printf(out,
               "# HELP quorate_traces_total Traced requests, by result.\n"
               "# TYPE quorate_traces_total counter\n"
               "quorate_traces_total{result=\"told\"} %llu\n"
               "quorate_traces_total{result=\"dropped\"} %llu\n"
               "# HELP quorate_trace_replica_spans_total Spans of replicas and disks, by result.\n"
               "# TYPE quorate_trace_replica_spans_total counter\n"
               "quorate_trace_replica_spans_total{result=\"queued\"} %llu\n"
               "quorate_trace_replica_spans_total{result=\"dropped\"} %llu\n"
               "# HELP quorate_trace_batches_total Requests to the trace collector, by result.\n"
               "# TYPE quorate_trace_batches_total counter\n"
               "quorate_trace_batches_total{result=\"taken\"} %llu\n"
               "quorate_trace_batches_total{result=\"failed\"} %llu\n",
               (unsigned long long)(t->told - t->dropped), (unsigned long long)t->dropped,
               (unsigned long long)(t->inner_told - t->inner_dropped),
               (unsigned long long)t->inner_dropped, (unsigned long long)t->sent,
               (unsigned long long)t->failed);
    metric_counter(out, "trace_rejected_spans_total",
                   "Spans that the collector has rejected, singly or with their batch.",
                   s->rejected_spans);
}

const struct door_ops traces_door_ops = {.name = "traces",
                                         .make = sender_new,
                                         .free = sender_free,
                                         .on_event = sender_on_event,
                                         .flush = sender_flush,
                                         .deadline = sender_deadline,
                                         .metrics = put_metrics};
