/* HTTP for a simulated client: one signed request at a time. */
#include "verify/sim/s3/s3_internal.h"

#include "wire/http/parser.h"
#include "wire/s3/signature.h"

#include <time.h>

struct connection {
    struct buf rest; /* of the body that is being sent */
    u32 tag, place;
    struct s3_reply reply;
    struct buf etag, body;
};

static u16 port(const struct world *w, u32 node)
{
    (void)w;
    return (u16)(SIM_S3_PORT + node - 1);
}

static void on_connected(struct client *c)
{
    buf_clear(&((struct connection *)c->protocol_state)->rest);
}

static struct client_message decode(struct client *c, str input)
{
    struct connection *conn = c->protocol_state;
    struct http_parser *parser = http_parser_new(
        HTTP_PARSE_RESPONSES, (struct http_limits){.head_bytes = 16 * KIB, .body_bytes = MIB});
    struct client_message m = {.body = &conn->reply};
    struct http_event event;

    buf_clear(&conn->etag);
    buf_clear(&conn->body);
    do {
        event = http_parse(parser, str_from(input.at + m.bytes, input.len - m.bytes), false);
        buf_append_str(&conn->body, event.body);
        m.bytes += event.used;
    } while (event.kind == HTTP_EVENT_HEAD || event.kind == HTTP_EVENT_BODY);
    if (event.kind == HTTP_EVENT_FAILED) m.kind = MESSAGE_MALFORMED;
    if (event.kind == HTTP_EVENT_END) {
        m.kind = c->pending_count ? MESSAGE_REPLY_NEXT : MESSAGE_UNSOLICITED;
        buf_append_str(&conn->etag, http_fields_get(http_parser_head(parser)->fields, "etag"));
        conn->reply = (struct s3_reply){http_parser_head(parser)->status, buf_str(&conn->etag),
                                        buf_str(&conn->body)};
    }
    http_parser_free(parser);
    return m;
}

static void on_reply(struct client *c, const struct client_request *request, const void *body)
{
    CONTAINER_OF(c->workload, struct s3_workload, base)->on_reply(c, request, body);
}

/* An error, before the body has ended. */
static void on_early_reply(struct client *c, const void *body)
{
    const struct connection *conn = c->protocol_state;
    const struct s3_reply *reply = body;

    if (reply->status < 400)
        world_violation(c->host->world, "s3: client %u got %u for half of a body", c->number,
                        reply->status);
    if (conn->rest.len)
        on_reply(c, &(struct client_request){.tag = conn->tag, .place = conn->place}, reply);
    client_hang_up(c);
}

const struct client_protocol s3_protocol = {.name = "HTTP",
                                            .state_bytes = sizeof(struct connection),
                                            .port = port,
                                            .on_connected = on_connected,
                                            .decode = decode,
                                            .on_reply = on_reply,
                                            .on_unsolicited = on_early_reply};

void s3_sign(const struct s3_message *m, const char *host, nanos at, struct buf *out)
{
    const struct s3_key key = {STR(SIM_S3_KEY_ID), STR(SIM_S3_SECRET), STR("here")};
    time_t now = (time_t)(WALL_START_US / 1000000 + at / NANOS_SEC);
    struct mem_arena arena = {0};
    struct s3_request request;
    struct buf fields = {0};
    struct tm parts;
    char date[20];

    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    buf_printf(&fields, "Host: %s\nx-amz-date: %s\nx-amz-content-sha256: UNSIGNED-PAYLOAD\n%.*s",
               host, date, STR_ARG(m->fields));
    struct s3_head head = {str_of(m->method), m->target, {buf_str(&fields)}};
    enum s3_error error = s3_request_parse(&head, STR(""), &arena, &request);
    assert(!error);
    buf_printf(out, "%.*sAuthorization: ", STR_ARG(buf_str(&fields)));
    s3_authorization_append(&request, &key, out);
    buf_append_u8(out, '\n');
    mem_arena_done(&arena);
    buf_done(&fields);
}

static void append_head(struct client *c, const struct s3_message *m, struct buf *out)
{
    struct buf text = {0};

    s3_sign(m, "localhost", client_now(c), &text);
    struct http_fields fields = {buf_str(&text)};
    buf_printf(out, "%s %.*s HTTP/1.1\r\n", m->method, STR_ARG(m->target));
    for (struct http_field f; http_fields_next(&fields, &f);)
        buf_printf(out, "%.*s: %.*s\r\n", STR_ARG(f.name), STR_ARG(f.value));
    buf_printf(out, "Content-Length: %zu\r\n\r\n", m->body.len);
    buf_done(&text);
}

void s3_send(struct client *c, const struct s3_message *m, u32 tag, u32 place)
{
    struct connection *conn = c->protocol_state;
    size_t now = m->pause && m->body.len ? prng_below(&c->chance, m->body.len) : m->body.len;

    append_head(c, m, &c->stream.out);
    buf_append(&c->stream.out, m->body.at, now);
    if (now == m->body.len) {
        client_expect(c, 0, tag, place);
        return;
    }
    buf_append(&conn->rest, m->body.at + now, m->body.len - now);
    conn->tag = tag;
    conn->place = place;
    c->next_at = client_now(c) + m->pause;
}

bool s3_send_rest(struct client *c)
{
    struct connection *conn = c->protocol_state;

    if (!conn->rest.len) return false;
    buf_append_str(&c->stream.out, buf_str(&conn->rest));
    buf_clear(&conn->rest);
    client_expect(c, 0, conn->tag, conn->place);
    return true;
}

void s3_connection_done(struct client *c)
{
    struct connection *conn = c->protocol_state;

    buf_done(&conn->rest);
    buf_done(&conn->etag);
    buf_done(&conn->body);
}
