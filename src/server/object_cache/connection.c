#include "server/object_cache/connection.h"

#define BUFFER_BYTES        (256 * KIB)
#define RESPONSE_HEAD_BYTES (64 * KIB)       /* a fetch has the stored headers twice */
#define IDLE_LIFE           (30 * NANOS_SEC) /* the source closes a connection later than this */

/* ---- The callbacks ---- */

static struct remote_connection *connection_of(struct http_client_conn *client)
{
    return CONTAINER_OF(client, struct remote_connection, client);
}

static void note_progress(struct http_client_conn *client)
{
    struct remote_connection *c = connection_of(client);

    if (c->co) c->progress_at = coroutine_now(c->co);
    coroutine_wake(c->co);
}

static void on_head(struct http_client_conn *client, const struct http_head *head)
{
    (void)head;
    note_progress(client);
}

static void on_body(struct http_client_conn *client, str piece)
{
    struct remote_connection *c = connection_of(client);

    buf_append_str(&c->input, piece);
    if (c->input.len >= BUFFER_BYTES) http_client_pause(client);
    note_progress(client);
}

static void on_done(struct http_client_conn *client, enum http_fault fault)
{
    connection_of(client)->fault = fault;
    note_progress(client);
}

/* ---- The pool ---- */

struct remote_connection *connection_new(struct object_caches *set, const struct cache_link *link,
                                         struct allowed_address *address, struct coroutine *co)
{
    static const struct http_client_handler handler = {note_progress, on_head, on_body, on_done};
    const struct http_client_config config = {
        .env = set->config.self->env,
        .kind = set->config.stream_kind,
        .host = address->host,
        .port = address->port,
        .by_tls = link->by_tls,
        .by_link_ca = true,
        .keep_alive = true,
        .handler = &handler,
        .limits = {.head_bytes = RESPONSE_HEAD_BYTES, .body_bytes = UINT64_MAX},
        .input_bytes = BUFFER_BYTES,
        .output_bytes = BUFFER_BYTES};
    struct remote_connection *c = mem_zalloc(sizeof *c);

    http_client_init(&c->client, &config);
    c->address = address;
    c->token = link->token;
    c->co = co;
    c->is_reusable = true;
    list_push(&set->connections, &c->in_set);
    set->connection_count++;
    return c;
}

static bool is_open(const struct remote_connection *c)
{
    return c->client.state == HTTP_CLIENT_OPEN;
}

struct remote_connection *connection_take_idle(struct object_caches *set, u64 token,
                                               struct coroutine *co)
{
    LIST_EACH(at, &set->connections)
    {
        struct remote_connection *c = CONTAINER_OF(at, struct remote_connection, in_set);
        if (c->co || !c->is_reusable || c->token != token || c->address->breaker.failures ||
            !is_open(c))
            continue;
        c->co = co;
        return c;
    }
    return NULL;
}

void connection_release(struct remote_connection *c)
{
    if (!c) return;
    c->is_reusable &= !http_client_is_busy(&c->client);
    c->idle_until = c->is_reusable ? coroutine_now(c->co) + IDLE_LIFE : 0;
    c->co = NULL;
    buf_done(&c->input);
}

static void free_connection(struct object_caches *set, struct remote_connection *c)
{
    set->connection_count--;
    list_remove(&c->in_set);
    http_client_done(&c->client);
    buf_done(&c->input);
    mem_free(c);
}

void connections_free(struct object_caches *set)
{
    LIST_EACH_SAFE(at, &set->connections)
    {
        free_connection(set, CONTAINER_OF(at, struct remote_connection, in_set));
    }
}

/* ---- The event loop ---- */

void object_caches_on_event(const struct env_event *event)
{
    http_client_on_event(event->stream->owner, event);
}

void object_caches_flush(struct object_caches *set)
{
    nanos now = set->config.self->now;

    LIST_EACH_SAFE(at, &set->connections)
    {
        struct remote_connection *c = CONTAINER_OF(at, struct remote_connection, in_set);
        if (!c->co && now >= c->idle_until) http_client_close(&c->client);
        http_client_flush(&c->client, now);
        if (!c->co && http_client_is_closed(&c->client)) free_connection(set, c);
    }
}

nanos object_caches_deadline(const struct object_caches *set)
{
    nanos deadline = NANOS_NEVER;

    for (const struct list *at = set->connections.next; at != &set->connections; at = at->next) {
        const struct remote_connection *c = CONTAINER_OF(at, struct remote_connection, in_set);
        deadline = u64_min(deadline, http_client_deadline(&c->client));
        if (!c->co && is_open(c)) deadline = u64_min(deadline, c->idle_until);
    }
    return deadline;
}
