/* An actor's requests to the S3 port. See pair.h. */
#include "verify/sim/links/pair.h"

#include "verify/sim/clocks.h"
#include "wire/s3/signature.h"

#include <time.h>

#define TIMEOUT (3 * NANOS_SEC)

static void on_done(struct http_client_conn *c, enum http_fault fault)
{
    struct actor *a = CONTAINER_OF(c, struct actor, http);

    a->http_fault = fault;
    a->wake_at = 0;
}

/* Without users, any signature passes. */
static void sign(const struct actor *a, const char *method, str target, struct buf *date,
                 struct buf *out)
{
    const struct s3_key key = {STR("actor"), STR("none"), STR("here")};
    time_t now = (time_t)(WALL_START_US / 1000000 + actor_now(a) / NANOS_SEC);
    struct mem_arena arena = {0};
    struct s3_request request;
    struct buf fields = {0};
    struct tm parts;
    char text[20];

    (void)strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    buf_append_text(date, text);
    buf_printf(&fields, "host:node\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:%s\n", text);
    enum s3_error error = s3_request_parse(
        &(struct s3_head){str_of(method), target, {buf_str(&fields)}}, STR(""), &arena, &request);
    assert(!error);
    s3_authorization_append(&request, &key, out);
    mem_arena_done(&arena);
    buf_done(&fields);
}

static void dial_some_node(struct actor *a, u32 side)
{
    static const struct http_client_handler handler = {.on_done = on_done};
    const struct pair_side *s = &a->pair->sides[side];
    const struct node_config *node = &s->nodes[actor_below(a, s->node_count)]->config;

    http_client_done(&a->http);
    http_client_init(&a->http, &(struct http_client_config){
                                   .env = &a->host->env,
                                   .kind = ACTOR_HTTP_STREAM,
                                   .host = node->s3_host,
                                   .port = node->s3_port,
                                   .handler = &handler,
                                   .limits = {.head_bytes = 16 * KIB, .body_bytes = MIB},
                                   .input_bytes = 64 * KIB});
}

u32 actor_ask_s3(struct actor *a, u32 side, const struct actor_s3_request *request)
{
    struct buf target = {0}, date = {0}, authorization = {0};

    if (a->is_cancelled) return 0;
    buf_printf(&target, "/" PAIR_KEYSPACE "/%s", request->name);
    sign(a, request->method, buf_str(&target), &date, &authorization);
    const struct http_field fields[] = {{STR("x-amz-content-sha256"), STR("UNSIGNED-PAYLOAD")},
                                        {STR("x-amz-date"), buf_str(&date)},
                                        {STR("authorization"), buf_str(&authorization)},
                                        request->field};
    dial_some_node(a, side);
    err e = http_client_send(
        &a->http, &(struct http_client_request){.method = str_of(request->method),
                                                .target = buf_str(&target),
                                                .fields = {fields, request->field.name.len ? 4 : 3},
                                                .body = request->body,
                                                .deadline = actor_now(a) + TIMEOUT});
    assert(!e);
    buf_done(&target);
    buf_done(&date);
    buf_done(&authorization);
    while (http_client_is_busy(&a->http))
        if (!actor_wait_until(a, NANOS_NEVER)) return 0;
    u32 status = a->http_fault ? 0 : http_client_head(&a->http)->status;
    a->reply = buf_str(&a->http.body);
    a->pair->operations += status && status < 500;
    world_say(a->pair->world, a->host, "side %u: %s %.20s -> %u", side, request->method,
              request->name, status);
    return status;
}

str actor_s3_field(const struct actor *a, const char *name)
{
    return http_fields_get(http_client_head(&a->http)->fields, name);
}
