/* From the body of a request to the handler. Frames are parsed when they arrive, so that PING and
 * cancellation work under overload. An exchange with something to deliver then waits in
 * conn->ready until admission serves the connection. */
#include "base/mutant.h"
#include "runtime/env/offload.h"
#include "server/grpc/server_internal.h"
#include "wire/grpc/frame.h"

#define JSON_EXPANSION    2u /* a JSON text may be this much longer than message_bytes_max */
#define IDLE_BUFFER_BYTES (4 * KIB)
#define EVICTION_TIME     (2 * NANOS_SEC) /* admission needs several checks to call a reader slow */
#define UPLOAD_STEP_BYTES (32 * KIB)
#define UPLOAD_STEP_TIME  (600 * NANOS_MS) /* an upload that needs longer for a step is slow */

/* The conversion of a JSON request to protobuf. The request stays in the input meanwhile. */
struct json_parse {
    struct offload offload;
    struct grpc_exchange *exchange; /* only for the loop, and until a cancellation */
    const ProtobufCMessageDescriptor *type;
    u32 depth_max;
    bool is_done;
    struct buf text, encoded;
    err error;
    char problem[PROTOBUF_JSON_PROBLEM_BYTES];
};

static void parse_free(struct json_parse *p)
{
    buf_done(&p->text);
    buf_done(&p->encoded);
    mem_free(p);
}

/* The exchange waits for the handler or for a worker, and not for its client. */
static bool is_held(const struct grpc_exchange *x)
{
    return x->input.is_paused || (x->input.parse && !x->input.parse->is_done);
}

/* ---- memory ---- */

/* Input beyond the connection's base allowance counts in the node's budget. */
static void count_memory(struct grpc_exchange *x, size_t bytes)
{
    struct grpc_conn *c = x->conn;
    struct admission *a = c->server->config.admission;

    c->input_bytes += bytes - x->input.counted;
    x->input.counted = bytes;
    size_t charged = c->input_bytes - size_min(c->input_bytes, a->input.base_bytes);
    if (charged == c->input_charged) return;
    room_change(&a->bulkhead.room, ROOM_INPUT, c->input_charged, charged);
    c->input_charged = charged;
}

static size_t memory_of(const struct grpc_exchange *x)
{
    return sizeof *x + x->head.target.len + x->head.fields.len + x->input.bytes.len;
}

static bool has_memory(const struct grpc_conn *c, size_t more)
{
    const struct admission *a = c->server->config.admission;

    return c->input_bytes + more <= a->input.base_bytes ||
           room_has(&a->bulkhead.room, ROOM_INPUT, more);
}

void exchange_refuse(struct grpc_exchange *x, enum limit_id limit)
{
    const struct grpc_server_config *config = &x->conn->server->config;

    admission_count_limit(config->admission, limit);
    exchange_finish(x, config->overloaded.code, config->overloaded.message);
}

static void note_upload(struct grpc_exchange *x)
{
    struct grpc_server *s = x->conn->server;
    size_t since = list_is_empty(&x->input.upload) ? 0 : x->input.step_bytes;

    if (x->input.bytes.len < since + UPLOAD_STEP_BYTES) return;
    x->input.step_bytes = x->input.bytes.len;
    x->input.step_at = grpc_now(s);
    list_remove(&x->input.upload);
    list_push(&s->uploads, &x->input.upload);
}

bool grpc_evict_slow_upload(struct grpc_server *s, const struct grpc_exchange *spared)
{
    struct list *first = list_first(&s->uploads);

    if (!first || MUTANT(slow_grpc_uploads_keep_their_memory)) return false;
    struct grpc_exchange *x = CONTAINER_OF(first, struct grpc_exchange, input.upload);
    if (x == spared || grpc_now(s) < x->input.step_at + UPLOAD_STEP_TIME) return false;
    buf_done(&x->input.bytes);
    count_memory(x, memory_of(x));
    exchange_refuse(x, LIMIT_MEMORY_LARGE_REQUESTS);
    return true;
}

static bool find_memory(const struct grpc_exchange *x, size_t more)
{
    while (!has_memory(x->conn, more))
        if (!grpc_evict_slow_upload(x->conn->server, x)) return false;
    return true;
}

/* The client will try again, so it counts as waiting for memory. */
static void refuse_for_memory(struct grpc_exchange *x)
{
    struct grpc_server *s = x->conn->server;

    s->needs_memory_until = grpc_now(s) + EVICTION_TIME;
    admission_await_memory(s->config.admission);
    exchange_refuse(x, LIMIT_MEMORY_LARGE_REQUESTS);
}

/* ---- the queue ---- */

static void dequeue(struct grpc_exchange *x)
{
    list_remove(&x->ready);
    list_remove(&x->input.upload);
    admission_take_demultiplexed(&x->conn->admission, x->input.queued);
    x->input.queued = 0;
}

static void enqueue(struct grpc_exchange *x)
{
    if (!list_is_empty(&x->ready) || is_held(x)) return;
    list_remove(&x->input.upload);
    list_push(&x->conn->ready, &x->ready);
    x->input.queued = x->input.bytes.len + 1;
    admission_add_demultiplexed(&x->conn->admission, x->input.queued);
}

void exchange_drop_input(struct grpc_exchange *x)
{
    struct json_parse *p = x->input.parse;

    dequeue(x);
    buf_clear(&x->input.bytes);
    x->input.parse = NULL;
    if (p && p->is_done)
        parse_free(p);
    else if (p)
        offload_cancel(&p->offload);
}

void exchange_release_input(struct grpc_exchange *x) { count_memory(x, 0); }

/* ---- messages ---- */

static bool is_client_stream(const struct grpc_exchange *x)
{
    return x->method && x->method->client_streams;
}

static void refuse_size(struct grpc_exchange *x, size_t bytes, size_t max)
{
    admission_count_limit(x->conn->server->config.admission, LIMIT_CLIENT_REQUEST);
    exchange_fail(x, GRPC_RESOURCE_EXHAUSTED,
                  "grpc: received message larger than max (%zu vs. %zu)", bytes, max);
}

/* The bytes that the first message takes in the input; 0: it is incomplete, or was refused. */
static size_t measure_message(struct grpc_exchange *x)
{
    u32 max = x->conn->server->config.message_bytes_max;
    str input = buf_str(&x->input.bytes);

    if (x->format == EXCHANGE_JSON) {
        size_t bytes = json_split(&x->input.splitter, input);
        if (x->input.splitter.scanned <= (size_t)JSON_EXPANSION * max) return bytes;
        refuse_size(x, input.len, (size_t)JSON_EXPANSION * max);
        return 0;
    }
    struct grpc_frame frame = grpc_frame_parse(input, max);
    if (frame.kind == GRPC_FRAME_TOO_BIG) refuse_size(x, frame.length, max);
    if (frame.kind == GRPC_FRAME_COMPRESSED)
        exchange_finish(x, GRPC_INTERNAL, "grpc: a compressed message without grpc-encoding");
    return frame.kind == GRPC_FRAME_COMPLETE ? GRPC_FRAME_HEAD_BYTES + frame.message.len : 0;
}

/* Does the input hold anything but blanks between JSON objects, after `offset`? */
static bool has_input_after(const struct grpc_exchange *x, size_t offset)
{
    str input = buf_str(&x->input.bytes);

    if (input.len <= offset) return false;
    return x->format != EXCHANGE_JSON ||
           !json_is_blank(str_from(input.at + offset, input.len - offset));
}

/* Decides what the exchange waits for, after any change to its input. */
static void update(struct grpc_exchange *x)
{
    if (x->is_finished || x->input.is_delivered) return;
    size_t bytes = x->method ? measure_message(x) : 0;
    if (x->is_finished) return;
    if (bytes && !is_client_stream(x) && x->format == EXCHANGE_JSON && !has_input_after(x, bytes))
        buf_truncate(&x->input.bytes, bytes);
    if (bytes && !is_client_stream(x) && x->input.bytes.len > bytes) {
        exchange_finish(x, x->format == EXCHANGE_JSON ? GRPC_INVALID_ARGUMENT : GRPC_INTERNAL,
                        "the request is not exactly one message");
        return;
    }
    count_memory(x, memory_of(x));
    if (x->input.has_ended || (is_client_stream(x) && (bytes || !x->call))) enqueue(x);
    if (x->input.has_ended) return;
    x->conn->transport->want_input(x, !is_client_stream(x) || (!bytes && !x->input.is_paused));
    if (list_is_empty(&x->ready) && !is_held(x)) note_upload(x);
    x->input.progress_at = grpc_now(x->conn->server);
    grpc_check_at(x->conn->server, exchange_upload_deadline(x));
}

void exchange_begin_input(struct grpc_exchange *x)
{
    if (!find_memory(x, memory_of(x)))
        refuse_for_memory(x);
    else if (is_client_stream(x))
        update(x);
    else
        count_memory(x, memory_of(x));
}

void exchange_on_data(struct grpc_exchange *x, str piece)
{
    if (x->is_finished) return;
    if (!find_memory(x, piece.len)) {
        refuse_for_memory(x);
        return;
    }
    if (x->method) buf_append_str(&x->input.bytes, piece);
    update(x);
}

void exchange_on_end(struct grpc_exchange *x)
{
    x->input.has_ended = true;
    update(x);
}

/* A client that stops in the middle of a large message must not keep the memory. */
nanos exchange_upload_deadline(const struct grpc_exchange *x)
{
    if (x->input.bytes.len <= IDLE_BUFFER_BYTES || is_held(x) || !list_is_empty(&x->ready))
        return NANOS_NEVER;
    return x->input.progress_at + x->conn->server->config.handshake_timeout;
}

void grpc_call_pause(struct grpc_call *call)
{
    if (!grpc_call_is_open(call)) return;
    call->exchange->input.is_paused = true;
    dequeue(call->exchange);
}

void grpc_call_resume(struct grpc_call *call)
{
    if (!grpc_call_is_open(call) || !call->exchange->input.is_paused) return;
    struct grpc_exchange *x = call->exchange;
    x->input.is_paused = false;
    update(x);
}

/* ---- large JSON requests ---- */

static void run_parse(struct offload *o)
{
    struct json_parse *p = CONTAINER_OF(o, struct json_parse, offload);

    p->error = protobuf_from_json(p->type, buf_str(&p->text), p->depth_max, &p->encoded,
                                  p->problem);
    buf_done(&p->text);
}

static void on_parsed(struct offload *o)
{
    struct json_parse *p = CONTAINER_OF(o, struct json_parse, offload);

    if (o->is_cancelled) {
        parse_free(p);
        return;
    }
    p->is_done = true;
    grpc_conn_mark_dirty(p->exchange->conn);
    update(p->exchange);
}

/* False: the loop can go on with this exchange. The worker gets a copy of the message, because the
 * input may grow or be freed. */
static bool start_parse(struct grpc_exchange *x)
{
    const struct grpc_server_config *config = &x->conn->server->config;

    if (x->format != EXCHANGE_JSON || !config->workers || x->input.parse) return false;
    size_t bytes = measure_message(x);
    if (bytes <= config->inline_json_bytes) return false;
    struct json_parse *p = x->input.parse = mem_alloc(sizeof *p);

    *p = (struct json_parse){.offload = {.run = run_parse, .done = on_parsed},
                             .exchange = x,
                             .type = x->method->request,
                             .depth_max = config->decoding.depth};
    buf_append(&p->text, buf_bytes(&x->input.bytes), bytes);
    offload_start(config->workers, &p->offload);
    return true;
}

/* ---- delivery ---- */

static void decode_and_deliver(struct grpc_exchange *x, str encoded)
{
    struct grpc_server *s = x->conn->server;
    ProtobufCMessage *message;

    err e = protobuf_decode(x->method->request, encoded, s->config.decoding, &s->request_arena,
                            &message);
    if (e == ERR_TOO_BIG) {
        exchange_finish(x, s->config.too_complex.code, s->config.too_complex.message);
    } else if (e) {
        exchange_fail(x, x->format == EXCHANGE_JSON ? GRPC_INVALID_ARGUMENT : GRPC_INTERNAL,
                      "grpc: error unmarshalling request: not a valid %s",
                      x->method->request->name);
    } else {
        s->stats.messages_received++;
        s->stats.bytes_received += encoded.len;
        exchange_stats(x)->messages_received++;
        admission_establish(&x->conn->admission);
        s->config.handler->on_message(x->call, message, encoded.len);
    }
    mem_arena_reset(&s->request_arena);
}

static void deliver_json(struct grpc_exchange *x, str text)
{
    const struct grpc_server_config *config = &x->conn->server->config;
    struct json_parse here = {0}, *p = x->input.parse ? x->input.parse : &here;

    x->input.parse = NULL;
    if (p == &here)
        p->error = protobuf_from_json(x->method->request, text, config->decoding.depth, &p->encoded,
                                      p->problem);
    if (p->error == ERR_TOO_BIG)
        exchange_finish(x, config->too_complex.code, config->too_complex.message);
    else if (p->error)
        exchange_finish(x, GRPC_INVALID_ARGUMENT, p->problem);
    else if (p->encoded.len > config->message_bytes_max)
        refuse_size(x, p->encoded.len, config->message_bytes_max);
    else
        decode_and_deliver(x, buf_str(&p->encoded));
    buf_done(&p->encoded);
    if (p != &here) parse_free(p);
}

static void deliver_message(struct grpc_exchange *x, size_t bytes)
{
    struct buf *in = &x->input.bytes;
    const u8 *at = buf_bytes(in); /* stays valid: nothing is appended during a callback */

    buf_consume(in, bytes);
    x->input.splitter = (struct json_splitter){0};
    x->input.is_delivered = !is_client_stream(x);
    if (x->format == EXCHANGE_JSON)
        deliver_json(x, str_from(at, bytes));
    else
        decode_and_deliver(x, str_from(at + GRPC_FRAME_HEAD_BYTES, bytes - GRPC_FRAME_HEAD_BYTES));
    if (!in->len && in->cap > IDLE_BUFFER_BYTES) buf_done(in);
    count_memory(x, memory_of(x));
}

/* The input has ended, and holds no complete message. */
static void deliver_end(struct grpc_exchange *x)
{
    const struct grpc_handler *handler = x->conn->server->config.handler;
    bool is_json = x->format == EXCHANGE_JSON;

    x->input.is_delivered = true;
    if (has_input_after(x, 0) || (!is_json && !is_client_stream(x)))
        exchange_finish(x, is_json ? GRPC_INVALID_ARGUMENT : GRPC_INTERNAL,
                        "the request ends before its message does");
    else if (!is_client_stream(x))
        deliver_json(x, STR("{}"));
    else if (handler->on_half_close)
        handler->on_half_close(x->call);
}

static void deliver_get(struct grpc_exchange *x)
{
    str target = x->head.target.len ? buf_str(&x->head.target) : STR("/");
    assert(target.at);
    const u8 *mark = memchr(target.at, '?', target.len);
    str path = str_from(target.at, mark ? (size_t)(mark - target.at) : target.len);

    x->input.is_delivered = true;
    x->conn->server->config.handler->on_get(
        x->call, path, mark ? str_from(mark + 1, target.len - path.len - 1) : STR(""));
}

static void start_call(struct grpc_exchange *x)
{
    const struct grpc_handler *handler = x->conn->server->config.handler;

    x->call = handler->new_call(x->conn, x->method);
    *x->call = (struct grpc_call){
        .method = x->method, .conn = x->conn, .deadline = x->deadline, .exchange = x};
    if (x->method && handler->on_start) handler->on_start(x->call);
}

/* Returns the bytes of the message, if there was one. */
static size_t deliver(struct grpc_exchange *x)
{
    /* First, so that on_start checks a unary call in the iteration that delivers its message. */
    if (x->method && start_parse(x)) return 0;
    if (!x->call) start_call(x);
    if (x->is_finished || x->input.is_paused) return 0;
    size_t bytes = x->method ? measure_message(x) : 0;
    if (!x->method)
        deliver_get(x);
    else if (bytes)
        deliver_message(x, bytes);
    else if (x->input.has_ended && !x->is_finished)
        deliver_end(x);
    update(x);
    return bytes;
}

/* A connection has no limit on unanswered calls: some wait for another call, as Lock does for
 * Unlock. Nor does a GET request wait for the keyspace: monitoring must work under overload. */
u32 grpc_conn_serve(struct admission_conn *conn, u32 max)
{
    struct grpc_conn *c = CONTAINER_OF(conn, struct grpc_conn, admission);
    const struct admission_backlog no_backlog = {0};
    struct list *at;
    u32 cost = 0;

    while (cost < max && (at = list_first(&c->ready))) {
        struct grpc_exchange *x = CONTAINER_OF(at, struct grpc_exchange, ready);
        if (x->method && admission_check(conn, &no_backlog)) break;
        bool is_shed = x->method && !x->call && admission_is_shed(conn);
        dequeue(x);
        if (is_shed) exchange_refuse(x, admission_shed_refusal(conn).limit);
        cost += admission_begin_request(conn, is_shed ? 0 : deliver(x));
    }
    return cost;
}
