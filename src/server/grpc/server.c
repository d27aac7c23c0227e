/* Connections, their timers, and the order of the steps in a flush. */
#include "server/grpc/server_internal.h"

#include "wire/grpc/http2.h"

#define CHECK_INTERVAL_MIN (5 * NANOS_MS) /* a check visits every call */
#define REJECTED_TIME      (2 * NANOS_SEC)

const char grpc_server_busy[] =
    "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

static struct grpc_conn *conn_at(struct list *link)
{
    return CONTAINER_OF(link, struct grpc_conn, admission.link);
}

/* ---- connections ---- */

void *grpc_conn_server_data(const struct grpc_conn *c) { return c->server->config.data; }

void *grpc_conn_tag(const struct grpc_conn *c) { return c->tag; }

void *grpc_conn_data(const struct grpc_conn *c) { return c->data; }

void grpc_conn_set_data(struct grpc_conn *c, void *data) { c->data = data; }

struct stream *grpc_conn_stream(struct grpc_conn *c) { return &c->http.stream; }

struct admission_conn *grpc_conn_admission(struct grpc_conn *c) { return &c->admission; }

void grpc_conn_set_keyspace(struct grpc_conn *c, u32 keyspace)
{
    admission_set_keyspace(&c->admission, keyspace);
    admission_wake(&c->admission);
}

void grpc_server_accept(struct grpc_server *s, void *pending, u32 keyspace, void *tag)
{
    struct env *env = s->config.env;
    enum admission_verdict verdict = s->is_stopping ? ADMISSION_DROP
                                                    : admission_on_connect(s->config.admission);

    s->stats.rejected += verdict != ADMISSION_ACCEPT;
    if (verdict == ADMISSION_DROP) {
        env->ops->refuse(env, pending, grpc_server_busy);
        return;
    }
    struct grpc_conn *c = mem_zalloc(sizeof *c);
    c->http.stream = (struct stream){.kind = s->config.kind, .owner = &c->http, .roams = true};
    c->server = s;
    c->tag = tag;
    c->heard_at = grpc_now(s);
    c->close_at = c->heard_at +
                  (verdict == ADMISSION_REJECT ? REJECTED_TIME : s->config.handshake_timeout);
    grpc_check_at(s, c->close_at);
    list_init(&c->exchanges);
    list_init(&c->ready);
    list_init(&c->dirty);
    s->stats.connected++;
    s->stats.accepted += verdict == ADMISSION_ACCEPT;
    admission_conn_init(&c->admission, &s->admission, &c->http.stream, keyspace,
                        verdict == ADMISSION_REJECT);
    admission_accept(&c->admission, pending);
}

static void detach_all(struct grpc_conn *c)
{
    c->current = NULL;
    LIST_EACH_SAFE(at, &c->exchanges) exchange_detach(CONTAINER_OF(at, struct grpc_exchange, link));
}

void grpc_conn_close(struct grpc_conn *c, bool flush_first)
{
    struct grpc_server *s = c->server;

    if (c->state == GRPC_CONN_CLOSED || (c->state == GRPC_CONN_DRAINING && flush_first)) return;
    c->state = flush_first ? GRPC_CONN_DRAINING : GRPC_CONN_CLOSED;
    c->close_at = grpc_now(s) + s->config.keepalive_timeout;
    grpc_check_at(s, c->close_at);
    detach_all(c);
    if (c->http.server) {
        http_conn_drop(&c->http);
        c->state = GRPC_CONN_CLOSED;
        return;
    }
    struct stream *stream = &c->http.stream;
    if (flush_first) env_flush(s->config.env, stream);
    env_close(s->config.env, stream, flush_first);
    if (stream->codec && !stream->is_away) stream->codec->stop(stream->codec);
}

void grpc_conn_free(struct grpc_conn *c)
{
    struct grpc_server *s = c->server;

    c->state = GRPC_CONN_CLOSED;
    detach_all(c);
    exchange_close_ended(s);
    assert(list_is_empty(&c->exchanges));
    assert(!c->input_charged);
    if (c->data && s->config.handler->free_conn_data) s->config.handler->free_conn_data(c, c->data);
    admission_on_closed(&c->admission);
    admission_conn_done(&c->admission);
    list_remove(&c->dirty);
    grpc_http2_done(c);
    buf_done(&c->http.stream.in);
    buf_done(&c->http.stream.out);
    s->stats.connected--;
    mem_free(c);
}

static void detect_version(struct grpc_conn *c)
{
    str first = buf_str(&c->http.stream.in);

    if (str_begins(first, STR(HTTP2_PREFACE)))
        grpc_http2_start(c);
    else if (!str_begins(STR(HTTP2_PREFACE), first))
        grpc_http1_start(c);
}

void grpc_server_on_event(struct grpc_server *s, const struct env_event *event)
{
    struct grpc_conn *c = CONTAINER_OF(event->stream->owner, struct grpc_conn, http);

    assert(c->server == s);
    if (event->kind == ENV_RECEIVED && !c->transport && c->state == GRPC_CONN_OPEN)
        detect_version(c);
    if (event->kind == ENV_DRAINED) grpc_conn_mark_dirty(c);
    if (c->transport)
        c->transport->on_event(c, event);
    else if (event->kind == ENV_CLOSED)
        grpc_conn_free(c);
    else if (event->kind == ENV_ENDED)
        grpc_conn_close(c, false);
}

/* ---- timers ---- */

/* Both functions return when to check again. */
static nanos check_exchange(struct grpc_exchange *x, nanos now)
{
    if (x->is_detached || !x->head.is_routed) return x->deadline > now ? x->deadline : NANOS_NEVER;
    if (x->deadline <= now) {
        x->deadline = NANOS_NEVER;
        bool is_stalled = x->output.is_head_sent && exchange_unsent(x);
        if (is_stalled) x->conn->transport->abort(x); /* trailers could wait for ever */
        exchange_finish(x, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
    }
    if (exchange_upload_deadline(x) <= now) exchange_refuse(x, LIMIT_MEMORY_LARGE_REQUESTS);
    return u64_min(x->deadline, exchange_upload_deadline(x));
}

static nanos check_conn(struct grpc_conn *c, nanos now)
{
    const struct grpc_server_config *config = &c->server->config;
    nanos close_at = c->close_at, next = NANOS_NEVER;

    if (c->state == GRPC_CONN_CLOSED) return NANOS_NEVER;
    bool is_pinged = grpc_conn_is_http2(c) && c->state == GRPC_CONN_OPEN;
    if (is_pinged && !c->pinged_at && now - c->heard_at >= config->keepalive_interval) {
        c->pinged_at = now;
        grpc_http2_ping(c);
    }
    if (c->pinged_at)
        close_at = u64_min(close_at, c->pinged_at + config->keepalive_timeout);
    else if (is_pinged)
        next = c->heard_at + config->keepalive_interval;
    if (close_at <= now) {
        c->server->stats.timed_out++;
        grpc_conn_close(c, false);
        return NANOS_NEVER;
    }
    LIST_EACH(at, &c->exchanges)
    {
        next = u64_min(next, check_exchange(CONTAINER_OF(at, struct grpc_exchange, link), now));
    }
    return u64_min(next, close_at);
}

static void check_timers(struct grpc_server *s)
{
    nanos now = grpc_now(s), next = NANOS_NEVER;

    if (now < s->next_check) return;
    s->next_check = NANOS_NEVER;
    LIST_EACH(at, &s->admission.connections) next = u64_min(next, check_conn(conn_at(at), now));
    grpc_check_at(s, u64_max(next, now + CHECK_INTERVAL_MIN));
}

/* ---- the iteration ---- */

void grpc_server_flush(struct grpc_server *s)
{
    struct list batch, *at;

    check_timers(s);
    exchange_close_ended(s);
    exchange_notify_writable(s);
    list_init(&batch);
    list_splice(&batch, &s->dirty);
    while ((at = list_first(&batch))) {
        struct grpc_conn *c = CONTAINER_OF(at, struct grpc_conn, dirty);
        list_remove(at);
        if (c->state == GRPC_CONN_OPEN && c->transport) c->transport->flush(c);
        admission_count_replies(&c->admission, c->output_bytes);
        if (!list_is_empty(&c->ready)) admission_wake(&c->admission);
    }
    http_server_flush(&s->http);
    exchange_close_ended(s);
}

nanos grpc_server_deadline(const struct grpc_server *s)
{
    if (!list_is_empty(&s->dirty) || !list_is_empty(&s->writable) || !list_is_empty(&s->ended))
        return grpc_now(s);
    return u64_min(s->next_check, http_server_deadline(&s->http));
}

void grpc_server_stop(struct grpc_server *s)
{
    if (s->is_stopping) return;
    s->is_stopping = true;
    LIST_EACH(at, &s->admission.connections)
    {
        struct grpc_conn *c = conn_at(at);
        if (c->state != GRPC_CONN_OPEN) continue;
        if (c->transport)
            c->transport->stop(c);
        else
            grpc_conn_close(c, false);
    }
}

/* ---- admission ---- */

static struct admission_progress progress(const struct admission_conn *conn)
{
    const struct grpc_conn *c = CONTAINER_OF(conn, struct grpc_conn, admission);

    return (struct admission_progress){.held_bytes = c->output_bytes,
                                       .written_bytes = c->written_bytes};
}

static void evict_reader(struct admission_conn *conn)
{
    grpc_conn_close(CONTAINER_OF(conn, struct grpc_conn, admission), false);
}

static bool needs_memory(struct admission_frontend *frontend)
{
    struct grpc_server *s = CONTAINER_OF(frontend, struct grpc_server, admission);

    while (!list_is_empty(&s->uploads) && admission_needs_input_memory(frontend->admission) &&
           grpc_evict_slow_upload(s, NULL))
        continue;
    return grpc_now(s) < s->needs_memory_until;
}

/* ---- the server ---- */

static void set_defaults(struct grpc_server_config *c)
{
    if (!c->message_bytes_max) c->message_bytes_max = 2 * MIB;
    if (!c->decoding.depth) c->decoding.depth = 100;
    if (!c->decoding.fields) c->decoding.fields = 200000;
    if (!c->too_complex.code)
        c->too_complex = (struct grpc_status){GRPC_INVALID_ARGUMENT, "the request is too complex"};
    if (!c->overloaded.code)
        c->overloaded = (struct grpc_status){GRPC_RESOURCE_EXHAUSTED, "too many requests"};
    if (!c->calls_max) c->calls_max = 65536;
    if (!c->call_output_bytes) c->call_output_bytes = MIB;
    if (!c->conn_output_bytes) c->conn_output_bytes = 4 * MIB;
    if (!c->handshake_timeout) c->handshake_timeout = 20 * NANOS_SEC;
    if (!c->keepalive_interval) c->keepalive_interval = 7200 * NANOS_SEC;
    if (!c->keepalive_timeout) c->keepalive_timeout = 20 * NANOS_SEC;
}

struct grpc_server *grpc_server_new(const struct grpc_server_config *config)
{
    /* Admission calls its other operations only after admission_request_input. */
    static const struct admission_ops ops = {.serve = grpc_conn_serve,
                                             .progress = progress,
                                             .evict_reader = evict_reader,
                                             .before_requests = needs_memory};
    struct grpc_server *s = mem_zalloc(sizeof *s);

    s->config = *config;
    set_defaults(&s->config);
    s->next_check = NANOS_NEVER;
    list_init(&s->dirty);
    list_init(&s->writable);
    list_init(&s->ended);
    list_init(&s->uploads);
    list_init(&s->spare);
    s->method_stats = mem_zalloc_array(config->method_count, sizeof *s->method_stats);
    s->path_lengths = mem_zalloc_array(config->method_count, sizeof *s->path_lengths);
    for (u32 i = 0; i < config->method_count; i++)
        s->path_lengths[i] = strlen(config->methods[i].path);
    admission_frontend_init(&s->admission, config->admission, &ops);
    grpc_http1_init(s);
    return s;
}

void grpc_server_free(struct grpc_server *s)
{
    if (!s) return;
    http_server_done(&s->http);
    LIST_EACH_SAFE(at, &s->admission.connections) grpc_conn_free(conn_at(at));
    admission_frontend_done(&s->admission);
    exchange_free_spares(s);
    spare_done(&s->spare_blocks);
    mem_arena_done(&s->request_arena);
    mem_free(s->method_stats);
    mem_free(s->path_lengths);
    mem_free(s);
}

const struct grpc_server_stats *grpc_server_stats(const struct grpc_server *s) { return &s->stats; }

const struct grpc_method_stats *grpc_server_method_stats(const struct grpc_server *s, u32 index)
{
    assert(index < s->config.method_count);
    return &s->method_stats[index];
}
