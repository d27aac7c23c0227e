#include "wire/grpc/client.h"

#include "base/list.h"
#include "base/percent.h"
#include "wire/grpc/frame.h"
#include "wire/grpc/http2.h"

#include <stdio.h>

#define WINDOW_BYTES     (1u << 20)
#define FIELDS_BYTES_MAX (64u << 10)
#define OWN_FIELDS_MAX   7u
#define METADATA_MAX     16u

struct call {
    struct http2_stream stream;
    struct grpc_client *client;
    struct list ready; /* in client->ready: it may have an event */
    u32 number;
    const ProtobufCMessageDescriptor *response;
    void *data;
    struct buf in;
    size_t unreturned; /* bytes of the stream's window */
    u32 http_status;
    enum grpc_code code;
    struct buf message;
    bool has_status;
    bool is_open;     /* the session has the stream */
    bool has_ended;   /* no more input follows */
    bool is_reported; /* the owner has had the last event, or cancelled */
    bool is_paused;
};

struct grpc_client {
    struct grpc_client_config config;
    char *authority;
    struct http2 *session; /* NULL: the connection is lost */
    struct call **calls;   /* by number */
    u32 count, cap, last_number;
    struct list ready;
    struct mem_arena arena;
    struct buf message; /* of the latest END event */
};

static u32 index_of(const struct grpc_client *c, u32 number)
{
    u32 low = 0, high = c->count;

    while (low < high) {
        u32 middle = low + (high - low) / 2;
        if (c->calls[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct call *find_call(const struct grpc_client *c, u32 number)
{
    u32 at = index_of(c, number);

    if (at == c->count || c->calls[at]->number != number) return NULL;
    return c->calls[at]->is_reported ? NULL : c->calls[at];
}

static void free_call(struct call *call)
{
    struct grpc_client *c = call->client;

    mem_remove((void *)c->calls, index_of(c, call->number), &c->count, sizeof *c->calls);
    list_remove(&call->ready);
    buf_done(&call->stream.out);
    buf_done(&call->in);
    buf_done(&call->message);
    mem_free(call);
}

static void make_ready(struct call *call)
{
    if (list_is_empty(&call->ready) && !call->is_paused && !call->is_reported)
        list_push(&call->client->ready, &call->ready);
}

static void set_failure(struct call *call, enum grpc_code code, const char *message)
{
    call->code = code;
    call->has_status = false;
    call->has_ended = true;
    buf_clear(&call->message);
    buf_append_text(&call->message, message);
    make_ready(call);
}

static void retire(struct call *call)
{
    call->is_reported = true;
    list_remove(&call->ready);
    if (call->is_open)
        http2_reset(call->client->session, &call->stream, HTTP2_CANCEL);
    else
        free_call(call);
}

/* ---- callbacks of the session ---- */

static struct call *call_of(struct http2_stream *s) { return CONTAINER_OF(s, struct call, stream); }

static bool on_field(struct http2_stream *s, str name, str value)
{
    struct call *call = call_of(s);
    i64 number = -1;

    if (str_equal(name, STR(":status"))) {
        if (str_to_i64(value, &number)) call->http_status = (u32)number;
    } else if (str_equal(name, STR("grpc-status"))) {
        bool is_known = str_to_i64(value, &number) && number >= 0 && number < GRPC_CODE_COUNT;
        call->code = is_known ? (enum grpc_code)number : GRPC_UNKNOWN;
        call->has_status = true;
    } else if (str_equal(name, STR("grpc-message"))) {
        buf_clear(&call->message);
        percent_decode(value, PERCENT_LENIENT, &call->message);
    }
    return true;
}

static void on_fields_end(struct http2_stream *s) { (void)s; }

static void on_data(struct http2_stream *s, str piece)
{
    struct call *call = call_of(s);

    if (call->is_reported) return;
    if (call->http_status == 200) buf_append_str(&call->in, piece);
    call->unreturned += piece.len;
    make_ready(call);
}

static void on_end(struct http2_stream *s)
{
    struct call *call = call_of(s);
    char text[80];

    call->has_ended = true;
    make_ready(call);
    if (call->has_status) return;
    snprintf(text, sizeof text, "the server answered with HTTP status %u and no gRPC status",
             call->http_status);
    set_failure(call, call->http_status == 404 ? GRPC_UNIMPLEMENTED : GRPC_UNKNOWN, text);
}

static void on_close(struct http2_stream *s, u32 error)
{
    struct call *call = call_of(s);

    call->is_open = false;
    if (call->is_reported)
        free_call(call);
    else if (!call->has_ended)
        set_failure(call,
                    error == HTTP2_REFUSED_STREAM ? GRPC_UNAVAILABLE
                    : error == HTTP2_CANCEL       ? GRPC_CANCELLED
                                                  : GRPC_INTERNAL,
                    "the stream was reset");
}

/* ---- the connection ---- */

struct grpc_client *grpc_client_new(const struct grpc_client_config *config)
{
    static const struct http2_handler handler = {.on_field = on_field,
                                                 .on_fields_end = on_fields_end,
                                                 .on_data = on_data,
                                                 .on_end = on_end,
                                                 .on_close = on_close};
    struct grpc_client *c = mem_zalloc(sizeof *c);

    c->config = *config;
    c->authority = mem_strdup(config->authority ? config->authority : "localhost");
    if (!c->config.message_bytes_max) c->config.message_bytes_max = INT32_MAX;
    list_init(&c->ready);
    c->session = http2_new(&(struct http2_config){
        .handler = &handler,
        .window_bytes = config->window_bytes ? config->window_bytes : WINDOW_BYTES,
        .fields_bytes_max = FIELDS_BYTES_MAX});
    return c;
}

void grpc_client_free(struct grpc_client *c)
{
    if (!c) return;
    http2_free(c->session);
    while (c->count) free_call(c->calls[c->count - 1]);
    mem_free((void *)c->calls);
    mem_free(c->authority);
    mem_arena_done(&c->arena);
    buf_done(&c->message);
    mem_free(c);
}

static void lose_connection(struct grpc_client *c, const char *why)
{
    http2_free(c->session);
    c->session = NULL;
    for (u32 i = 0; i < c->count;) {
        struct call *call = c->calls[i];
        call->is_open = false;
        if (call->is_reported) {
            free_call(call);
            continue;
        }
        if (!call->has_ended) set_failure(call, GRPC_UNAVAILABLE, why);
        i++;
    }
}

void grpc_client_on_closed(struct grpc_client *c) { lose_connection(c, "the connection closed"); }

static const char not_http2[] = "the server does not speak HTTP/2";

err grpc_client_receive(struct grpc_client *c, str bytes)
{
    if (c->session) http2_receive(c->session, bytes);
    if (c->session && !http2_has_failed(c->session)) return OK;
    lose_connection(c, not_http2);
    return ERR_MALFORMED;
}

void grpc_client_flush(struct grpc_client *c, struct buf *out)
{
    if (!c->session) return;
    http2_flush(c->session, out, SIZE_MAX);
    if (http2_has_failed(c->session)) lose_connection(c, not_http2);
}

bool grpc_client_is_usable(const struct grpc_client *c)
{
    return c->session && !http2_is_going_away(c->session);
}

/* ---- events ---- */

static void report_end(struct call *call, struct grpc_client_event *out)
{
    struct buf *message = &call->client->message;

    buf_clear(message);
    buf_append_str(message, buf_str(&call->message));
    buf_append_u8(message, 0);
    *out = (struct grpc_client_event){.kind = GRPC_CLIENT_END,
                                      .call = call->number,
                                      .data = call->data,
                                      .status = {call->code, (const char *)buf_bytes(message)},
                                      .is_from_server = call->has_status};
    retire(call);
}

static bool next_of_call(struct call *call, struct grpc_client_event *out)
{
    struct grpc_client *c = call->client;
    struct grpc_frame frame = grpc_frame_parse(buf_str(&call->in), c->config.message_bytes_max);
    ProtobufCMessage *message;

    if (frame.kind == GRPC_FRAME_INCOMPLETE && !call->has_ended) {
        http2_consume(c->session, &call->stream, call->unreturned);
        call->unreturned = 0;
        return false;
    }
    if (frame.kind == GRPC_FRAME_COMPLETE &&
        !protobuf_decode(call->response, frame.message, PROTOBUF_TRUSTED, &c->arena, &message)) {
        buf_consume(&call->in, GRPC_FRAME_HEAD_BYTES + frame.message.len);
        *out = (struct grpc_client_event){.kind = GRPC_CLIENT_MESSAGE,
                                          .call = call->number,
                                          .data = call->data,
                                          .message = message};
        return true;
    }
    if (frame.kind == GRPC_FRAME_TOO_BIG)
        set_failure(call, GRPC_RESOURCE_EXHAUSTED, "the response is too large");
    else if (frame.kind != GRPC_FRAME_INCOMPLETE || (call->in.len && call->code == GRPC_OK))
        set_failure(call, GRPC_INTERNAL, "the response is malformed");
    report_end(call, out);
    return true;
}

bool grpc_client_next(struct grpc_client *c, struct grpc_client_event *out)
{
    struct list *at;

    mem_arena_reset(&c->arena);
    while ((at = list_first(&c->ready))) {
        if (next_of_call(CONTAINER_OF(at, struct call, ready), out)) return true;
        list_remove(at);
    }
    return false;
}

/* ---- calls ---- */

static err send_request_head(struct call *call, const struct grpc_client_request *request)
{
    struct grpc_client *c = call->client;
    char timeout[GRPC_TIMEOUT_TEXT_BYTES];
    struct http_field fields[OWN_FIELDS_MAX + METADATA_MAX] = {
        {STR(":method"), STR("POST")},
        {STR(":scheme"), c->config.is_tls ? STR("https") : STR("http")},
        {STR(":path"), str_of(request->path)},
        {STR(":authority"), str_of(c->authority)},
        {STR("content-type"), STR("application/grpc")},
        {STR("te"), STR("trailers")}};
    u32 count = OWN_FIELDS_MAX - 1;

    assert(request->metadata.count <= METADATA_MAX);
    if (request->timeout)
        fields[count++] = (struct http_field){STR("grpc-timeout"),
                                              grpc_timeout_format(request->timeout, timeout)};
    for (u32 i = 0; i < request->metadata.count; i++) fields[count++] = request->metadata.at[i];
    return http2_request(c->session, &call->stream, (struct http_field_list){fields, count});
}

u32 grpc_client_start(struct grpc_client *c, const struct grpc_client_request *request)
{
    struct call *call = mem_alloc(sizeof *call);

    *call = (struct call){.client = c,
                          .number = ++c->last_number,
                          .response = request->response,
                          .data = request->data};
    list_init(&call->ready);
    c->calls = (struct call **)mem_grow((void *)c->calls, c->count, &c->cap, sizeof *c->calls);
    c->calls[c->count++] = call;
    call->is_open = grpc_client_is_usable(c) && !send_request_head(call, request);
    if (!call->is_open) set_failure(call, GRPC_UNAVAILABLE, "the connection takes no new calls");
    return call->number;
}

static struct call *find_sending(const struct grpc_client *c, u32 number)
{
    struct call *call = find_call(c, number);

    return call && call->is_open && !call->stream.is_ending ? call : NULL;
}

void grpc_client_send(struct grpc_client *c, u32 number, const ProtobufCMessage *message)
{
    struct call *call = find_sending(c, number);

    if (!call) return;
    grpc_frame_put(message, &call->stream.out);
    http2_send(c->session, &call->stream);
}

void grpc_client_send_encoded(struct grpc_client *c, u32 number, str message)
{
    struct call *call = find_sending(c, number);

    if (!call) return;
    grpc_frame_put_encoded(&message, 1, &call->stream.out);
    http2_send(c->session, &call->stream);
}

void grpc_client_half_close(struct grpc_client *c, u32 number)
{
    struct call *call = find_sending(c, number);

    if (call) http2_end(c->session, &call->stream, (struct http_field_list){0});
}

void grpc_client_cancel(struct grpc_client *c, u32 number)
{
    struct call *call = find_call(c, number);

    if (call) retire(call);
}

void grpc_client_pause(struct grpc_client *c, u32 number, bool is_paused)
{
    struct call *call = find_call(c, number);

    if (!call) return;
    call->is_paused = is_paused;
    list_remove(&call->ready);
    make_ready(call);
}

u32 grpc_client_call(struct grpc_client *c, const struct grpc_client_request *request,
                     const ProtobufCMessage *message)
{
    u32 number = grpc_client_start(c, request);

    grpc_client_send(c, number, message);
    grpc_client_half_close(c, number);
    return number;
}
