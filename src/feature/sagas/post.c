/* See post.h. */
#include "feature/sagas/post.h"

#include "base/assert.h"
#include "server/self/self.h"
#include "wire/http/retry_after.h"

#define LIMIT_MS_MAX    (3600 * 1000)
#define RETRY_AFTER_MAX (3600 * NANOS_SEC)
#define IDLE_LIFE       (500 * NANOS_MS) /* shorter than servers keep a connection */

struct http_post_connection {
    struct outbound_conn pooled;
    struct http_post *post; /* NULL: idle, or abandoned */
};

void http_posts_init(struct outbound_pool *pool, const struct self *self, u32 stream_kind)
{
    outbound_init(pool,
                  &(struct outbound_config){.self = self,
                                            .protocol = OUTBOUND_HTTP,
                                            .stream_kind = stream_kind,
                                            .allowed = self->config.saga_http,
                                            .idle_life = IDLE_LIFE,
                                            .conn_bytes = sizeof(struct http_post_connection)});
}

bool http_post_is_allowed(struct outbound_pool *pool, str url)
{
    return allow_list_find(&pool->allowed, url, &(str){0}, &(bool){false});
}

static void on_response(struct http_client_conn *http, enum http_fault fault)
{
    struct http_post_connection *c = CONTAINER_OF(http, struct http_post_connection, pooled.http);
    const struct self *self = c->pooled.pool->config.self;
    const struct http_head *head = http_client_head(http);
    struct allowed_address *address = c->pooled.address;
    struct http_post *p = c->post;
    const struct http_post_result result = {
        .status = head ? head->status : 0,
        .fault = fault,
        .was_connected = http->was_connected,
        .body = http->body.len ? buf_str(&http->body) : STR(""),
        .retry_after = head
                           ? http_retry_after(head->fields, env_wall_us(self->env), RETRY_AFTER_MAX)
                           : 0};
    bool was_done = http_post_status_is_success(result.status);

    breaker_note(&address->breaker, was_done || outbound_status_is_refusal(result.status),
                 self->now);
    *(was_done && !fault ? &address->succeeded : &address->failed) += 1;
    if (p) {
        http_post_abandon(p);
        p->done(p, &result);
    }
    if (fault) c->pooled.is_reusable = false;
    outbound_release(&c->pooled);
}

static struct outbound_conn *connect_to(struct outbound_pool *pool, struct allowed_address *address,
                                        bool by_tls, bool keeps_alive)
{
    static const struct http_client_handler handler = {.on_done = on_response};
    const struct outbound_key key = {(u64)(address - pool->allowed.addresses), by_tls};
    const struct http_client_config config = {
        .by_tls = by_tls,
        .handler = &handler,
        .limits = {.head_bytes = HTTP_POST_ANSWER_MAX, .body_bytes = HTTP_POST_ANSWER_MAX},
        .input_bytes = HTTP_POST_ANSWER_MAX,
    };
    struct outbound_conn *c = keeps_alive ? outbound_take_idle(pool, key) : NULL;

    if (!c) c = outbound_add_http(pool, address, key, config);
    c->is_reusable = keeps_alive;
    return c;
}

enum http_post_start http_post_begin(struct outbound_pool *pool, struct http_post *p,
                                     const struct http_post_request *request)
{
    const struct http_field key = {STR("Idempotency-Key"), request->key};
    nanos now = pool->config.self->now;
    str path = {0};
    bool by_tls = false;
    struct allowed_address *address = allow_list_find(&pool->allowed, request->url, &path, &by_tls);

    /* Clients can write the rows that a saga's key comes from. */
    if (!address || !http_is_one_word(request->key)) return HTTP_POST_NOT_ALLOWED;
    if (!breaker_lets(&address->breaker, now)) {
        address->refused++;
        return HTTP_POST_BREAKER_OPEN;
    }
    const struct http_client_request http = {
        .method = STR("POST"),
        .target = path,
        .content_type = "application/json",
        .fields = {&key, 1},
        .body = request->body,
        .deadline = now + u64_min(request->limit_ms, LIMIT_MS_MAX) * NANOS_MS,
    };
    struct outbound_conn *c = connect_to(pool, address, by_tls, request->keeps_alive);
    p->connection = CONTAINER_OF(c, struct http_post_connection, pooled);
    p->connection->post = p;
    err e = http_client_send(&c->http, &http);
    assert(!e); /* the URL and the key have passed http_is_one_word */
    return HTTP_POST_STARTED;
}

void http_post_abandon(struct http_post *p)
{
    if (p->connection) p->connection->post = NULL;
    p->connection = NULL;
}
