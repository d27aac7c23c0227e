#include "server/object_cache/connection.h"

#define BUFFER_BYTES        (256 * KIB)
#define RESPONSE_HEAD_BYTES (64 * KIB)       /* a fetch has the stored headers twice */
#define IDLE_LIFE           (30 * NANOS_SEC) /* the source closes a connection later than this */

/* ---- The callbacks ---- */

static struct remote_connection *connection_of(struct http_client_conn *client)
{
    return CONTAINER_OF(client, struct remote_connection, pooled.http);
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

    buf_append_str(&c->pooled.input, piece);
    if (c->pooled.input.len >= BUFFER_BYTES) http_client_pause(client);
    note_progress(client);
}

static void on_done(struct http_client_conn *client, enum http_fault fault)
{
    connection_of(client)->fault = fault;
    note_progress(client);
}

/* ---- The pool ---- */

void connections_init(struct object_caches *set)
{
    outbound_init(&set->connections,
                  &(struct outbound_config){.self = set->config.self,
                                            .protocol = OUTBOUND_HTTP,
                                            .stream_kind = set->config.stream_kind,
                                            .allowed = set->config.self->config.link_to,
                                            .idle_life = IDLE_LIFE,
                                            .conn_bytes = sizeof(struct remote_connection)});
}

static struct remote_connection *give_to(struct coroutine *co, struct outbound_conn *pooled)
{
    struct remote_connection *c = connection_of(&pooled->http);

    c->co = co;
    return c;
}

struct remote_connection *connection_new(struct object_caches *set, const struct cache_link *link,
                                         struct allowed_address *address, struct coroutine *co)
{
    static const struct http_client_handler handler = {note_progress, on_head, on_body, on_done};
    const struct http_client_config config = {
        .by_tls = link->by_tls,
        .by_link_ca = true,
        .keep_alive = true,
        .handler = &handler,
        .limits = {.head_bytes = RESPONSE_HEAD_BYTES, .body_bytes = UINT64_MAX},
        .input_bytes = BUFFER_BYTES,
        .output_bytes = BUFFER_BYTES};

    return give_to(co, outbound_add_http(&set->connections, address,
                                         (struct outbound_key){.id = link->token}, config));
}

struct remote_connection *connection_take_idle(struct object_caches *set, u64 token,
                                               struct coroutine *co)
{
    struct outbound_conn *idle = outbound_take_idle(&set->connections,
                                                    (struct outbound_key){.id = token});

    return idle ? give_to(co, idle) : NULL;
}

void connection_release(struct remote_connection *c)
{
    if (!c) return;
    c->co = NULL;
    outbound_release(&c->pooled);
}
