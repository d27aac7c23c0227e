/* The life of a call, and the order of a connection's responses. */
#include "frontend/kafka/call.h"

#include "base/mem.h"
#include "frontend/kafka/listener.h"
#include "wire/kafka/messages/security.h"

#define TIMEOUT_MS_MIN     1000
#define TIMEOUT_MS_MAX     60000
#define INLINE_ARENA_BYTES (128 * KIB)

static struct kafka_call *call_at(struct list *link)
{
    return CONTAINER_OF(link, struct kafka_call, internal.link);
}

void *kafka_alloc(struct kafka_call *call, size_t count, size_t bytes)
{
    assert(!bytes || count <= SIZE_MAX / bytes);
    return memset(mem_arena_alloc(&call->arena, count * bytes), 0, count * bytes);
}

void kafka_set_timeout(struct kafka_call *call, i32 timeout_ms)
{
    u64 ms = timeout_ms < TIMEOUT_MS_MIN ? TIMEOUT_MS_MIN
                                         : u64_min((u64)timeout_ms, TIMEOUT_MS_MAX);

    call->deadline = call->frontend->self->now + ms * NANOS_MS;
}

struct buf *kafka_body(struct kafka_call *call)
{
    buf_clear(&call->frontend->body);
    return &call->frontend->body;
}

/* ---- the start ---- */

static struct kafka_call *new_call(struct kafka_frontend *f, const struct kafka_handler *handler)
{
    struct kafka_call *call = mem_zalloc(sizeof *call);

    call->frontend = f;
    call->handler = handler;
    call->client_id = STR("");
    call->began_at = f->self->now;
    call->deadline = f->self->now + KAFKA_REQUEST_TIME;
    if (handler && handler->state_bytes) call->state = kafka_alloc(call, 1, handler->state_bytes);
    list_init(&call->internal.steps);
    return call;
}

struct kafka_call *kafka_background_call(struct kafka_frontend *f,
                                         const struct kafka_handler *handler)
{
    struct kafka_call *call = new_call(f, handler);

    list_push(&f->background, &call->internal.link);
    return call;
}

static err decode_body(struct kafka_call *call, size_t bytes_max)
{
    void *request = NULL;
    err e = kafka_decode_request(call->internal.frame, &call->arena, bytes_max, &request);

    call->request = request;
    return e;
}

/* With is_decoding, only the header. ERR_TOO_BIG: the body is too wide to be decoded at once. */
static err decode(struct kafka_call *call, str frame)
{
    struct kafka_request_header *header = &call->internal.header;
    bool borrows = call->handler->flags & KAFKA_API_BORROWS;

    if (!borrows && !call->internal.is_decoding) frame = kafka_copy_str(&call->arena, frame);
    if (call->internal.is_bare) {
        struct kafka_sasl_authenticate_request *bare = KAFKA_NEW(&call->arena,
                                                                 sasl_authenticate_request);
        bare->auth_bytes = frame;
        call->request = bare;
        return OK;
    }
    err e = kafka_decode_request_header(frame, header);
    if (e) return e;
    call->internal.frame = frame;
    if (call->handler == &kafka_unknown_version_handler)
        header->api_version = 0;
    else if (!call->internal.is_decoding)
        e = decode_body(call, kafka_inline_decoded_bytes_max(call->frontend));
    if (header->client_id.len) call->client_id = kafka_copy_str(&call->arena, header->client_id);
    header->client_id = call->client_id;
    call->version = header->api_version;
    return e;
}

static err new_decoded_call(struct kafka_conn *c, const struct kafka_handler *handler, bool is_wide,
                            struct kafka_call **out)
{
    struct kafka_call *call = new_call(c->frontend, handler);
    str frame = kafka_next_frame(c);

    call->internal.is_bare = c->bare_sasl != NULL;
    call->request_bytes = KAFKA_FRAME_PREFIX_BYTES + frame.len;
    call->internal.is_decoding = is_wide ||
                                 (kafka_is_large(call) && !(handler->flags & KAFKA_API_BORROWS));
    err e = decode(call, frame);
    if (e) {
        mem_arena_done(&call->arena);
        mem_free(call);
        return e;
    }
    *out = call;
    return OK;
}

static void decode_on_worker(struct kafka_call *call)
{
    call->internal.decode_error = decode_body(call, kafka_decoded_bytes_max(call->frontend));
}

static void handle_decoded(struct kafka_call *call)
{
    if (call->internal.decode_error) {
        kafka_refuse_undecodable(call->conn, call->handler, call->internal.decode_error);
        kafka_call_cancel(call);
        return;
    }
    call->internal.is_decoding = false;
    call->handler->handle(call);
}

/* While the call waits for the overdraft, its frame in the input holds back further uploads. */
static void take_frame(struct kafka_call *call, void *context)
{
    call->must_finish = true;
    call->internal.is_in_input = !kafka_call_may_grow(call, take_frame, context);
    if (call->internal.is_in_input) return;
    call->internal.frame = kafka_copy_str(&call->arena, kafka_next_frame(call->conn));
    kafka_consume_frame(call->conn);
    kafka_offload(call, true, decode_on_worker, handle_decoded);
}

err kafka_call_start(struct kafka_conn *c, const struct kafka_handler *handler)
{
    struct kafka_frontend *f = c->frontend;
    struct kafka_call *call = NULL;
    err e = new_decoded_call(c, handler, false, &call);

    if (e == ERR_TOO_BIG) e = new_decoded_call(c, handler, true, &call);
    if (e) {
        kafka_consume_frame(c);
        return e;
    }
    call->conn = c;
    call->response = kafka_new(&call->arena, kafka_schema_of(handler->key)->response(), 1);
    call->internal.is_shed = admission_is_shed(&c->admission);
    kafka_call_count_arena(call);
    list_push(&c->calls, &call->internal.link);
    c->backlog.requests++;
    c->backlog.request_bytes += call->request_bytes;
    c->running++;
    c->refs++;
    c->pipelined = NULL;
    f->stats.requests++;
    f->stats.apis[handler->key].requests++;
    /* Only records carry a trace context, so Produce begins its own span. */
    if (UNLIKELY(traces_are_on(f->traces)) && handler->key != KAFKA_API_PRODUCE &&
        !(handler->flags & KAFKA_API_BEFORE_LOGIN))
        call->trace = traces_sample(f->traces);
    if (call->internal.is_decoding) {
        take_frame(call, NULL);
    } else {
        handler->handle(call);
        kafka_consume_frame(c);
    }
    kafka_call_count_arena(call);
    return OK;
}

void kafka_pipeline(struct kafka_call *call)
{
    struct kafka_conn *c = call->conn;

    assert(!(call->handler->flags & KAFKA_API_WAITS));
    if (c->calls.prev != &call->internal.link) return;
    c->pipelined = call->handler;
    kafka_conn_touch(c);
}

/* ---- steps ---- */

void kafka_call_settle(struct kafka_call *call)
{
    kafka_call_fn next = call->internal.then;

    if (!next || call->internal.holds || !list_is_empty(&call->internal.steps)) return;
    call->internal.then = NULL;
    next(call);
}

void kafka_then(struct kafka_call *call, kafka_call_fn next)
{
    if (call->internal.has_ended) return;
    call->internal.then = next;
    kafka_call_settle(call);
}

void kafka_cancel_steps(struct kafka_call *call)
{
    for (struct list *at; (at = list_first(&call->internal.steps));) {
        struct kafka_step *s = CONTAINER_OF(at, struct kafka_step, link);
        list_remove(at);
        s->cancel(s);
    }
    call->internal.then = NULL;
    call->internal.holds = 0;
}

void kafka_hold(struct kafka_call *call) { call->internal.holds++; }

void kafka_unhold(struct kafka_call *call)
{
    if (!call->internal.holds) return; /* the steps were cancelled */
    call->internal.holds--;
    kafka_call_settle(call);
}

static void run_work(void *context)
{
    struct kafka_call *call = context;

    call->internal.work(call);
}

static void on_work_done(struct kafka_call *call, void *context)
{
    (void)context;
    call->internal.work = NULL;
    kafka_call_has_grown(call);
    call->must_finish = false;
    kafka_call_count_arena(call);
    if (kafka_map(call->frontend))
        call->internal.after_work(call);
    else
        kafka_disconnect(call, "this node has no cluster map");
    kafka_call_count_arena(call);
    if (call->conn->has_input_ended) kafka_conn_cancel_waits(call->conn);
}

static void start_work(struct kafka_call *call, void *context)
{
    if (kafka_call_may_grow(call, start_work, context))
        kafka_run_job(call, run_work, on_work_done, call);
}

void kafka_offload(struct kafka_call *call, bool is_large, kafka_call_fn work, kafka_call_fn next)
{
    if (!is_large) {
        work(call);
        next(call);
        return;
    }
    assert(list_is_empty(&call->internal.steps));
    call->internal.work = work;
    call->internal.after_work = next;
    call->must_finish = true; /* a job is no long wait */
    start_work(call, NULL);
}

/* ---- the end ---- */

static void retire(struct kafka_call *call)
{
    list_remove(&call->internal.link);
    if (!call->internal.jobs) list_push(&call->frontend->ended, &call->internal.link);
}

void kafka_call_end_job(struct kafka_call *call)
{
    if (--call->internal.jobs == 0 && list_is_empty(&call->internal.link)) retire(call);
}

static void count_output(struct kafka_conn *c, size_t bytes)
{
    c->written_bytes += bytes;
    c->frontend->stats.bytes_out += bytes;
}

/* Moves the responses whose turn has come to the stream. */
static void send_in_order(struct kafka_conn *c)
{
    for (struct list *at; (at = list_first(&c->calls)) && call_at(at)->internal.has_ended;) {
        struct kafka_call *call = call_at(at);
        str output = buf_str(&call->internal.output);
        if (output.len && !c->is_closing) {
            buf_append_str(&c->stream.out, output);
            count_output(c, output.len);
        }
        if (call->internal.closes) kafka_conn_close(c);
        c->backlog.requests--;
        c->backlog.request_bytes -= call->request_bytes;
        c->backlog.reply_bytes -= output.len;
        retire(call);
    }
    admission_count_replies(&c->admission, c->backlog.reply_bytes);
}

static void end_trace(struct kafka_call *call)
{
    call->traced.protocol = "kafka";
    call->traced.name = kafka_schema_of(call->handler->key)->name;
    if (call->internal.closes && !call->traced.error.len) call->traced.error = STR("CANCELLED");
    traces_end(call->frontend->traces, &call->trace, &call->traced);
}

static void end(struct kafka_call *call)
{
    struct kafka_frontend *f = call->frontend;
    struct kafka_conn *c = call->conn;

    call->internal.has_ended = true;
    kafka_cancel_steps(call);
    if (!c) {
        retire(call);
        return;
    }
    f->stats.apis[call->handler->key].time += f->self->now - call->began_at;
    if (call->trace) end_trace(call);
    c->running--;
    c->active_at = f->self->now;
    send_in_order(c);
    kafka_conn_touch(c);
}

static u32 throttle(struct kafka_call *call)
{
    struct kafka_frontend *f = call->frontend;
    u32 ms = f->guard->throttle(call);

    if (!ms) return 0;
    f->stats.throttled++;
    kafka_conn_pause(call->conn, f->self->now + ms * NANOS_MS);
    return ms;
}

static void encode(struct kafka_call *call, struct buf *out)
{
    if (!call->internal.is_bare) {
        buf_reserve(out, call->expected_bytes);
        kafka_encode_response(&call->internal.header, call->response, out);
        return;
    }
    const struct kafka_sasl_authenticate_response *response = call->response;
    if (response->error_code) {
        kafka_conn_drain(call->conn);
        return;
    }
    put_u32be(buf_reserve(out, KAFKA_FRAME_PREFIX_BYTES), (u32)response->auth_bytes.len);
    buf_extend(out, KAFKA_FRAME_PREFIX_BYTES);
    buf_append_str(out, response->auth_bytes);
}

static void set_throttle(struct kafka_call *call)
{
    u32 ms = throttle(call);

    if (ms) kafka_set_throttle(kafka_schema_of(call->handler->key), call->response, ms);
}

void kafka_respond(struct kafka_call *call)
{
    struct kafka_conn *c = call->conn;

    if (call->internal.has_ended) return;
    set_throttle(call);
    if (c->is_closing) {
        /* The client cannot read it. */
    } else if (c->calls.next == &call->internal.link) {
        size_t before = c->stream.out.len;
        encode(call, &c->stream.out);
        count_output(c, c->stream.out.len - before);
    } else {
        encode(call, &call->internal.output);
        c->backlog.reply_bytes += call->internal.output.len;
    }
    end(call);
}

static void encode_on_worker(void *context)
{
    struct kafka_call *call = context;

    encode(call, &call->internal.encoded);
}

static void on_encoded(struct kafka_call *call, void *context)
{
    (void)context;
    call->internal.output = call->internal.encoded;
    call->internal.encoded = (struct buf){0};
    call->conn->backlog.reply_bytes += call->internal.output.len;
    end(call);
}

void kafka_respond_owned(struct kafka_call *call)
{
    if (call->internal.has_ended || mem_arena_used(&call->arena) <= INLINE_ARENA_BYTES) {
        kafka_respond(call);
        return;
    }
    set_throttle(call);
    call->must_finish = true;
    kafka_call_keep_overdraft(call);
    kafka_run_job(call, encode_on_worker, on_encoded, call);
}

void kafka_finish(struct kafka_call *call)
{
    if (call->internal.has_ended) return;
    if (call->conn) throttle(call);
    end(call);
}

void kafka_call_cancel(struct kafka_call *call)
{
    if (call->internal.has_ended) return;
    call->internal.closes = true;
    end(call);
}

void kafka_disconnect(struct kafka_call *call, const char *why)
{
    if (call->internal.has_ended) return;
    kafka_conn_warn(call->conn, "%s", why);
    kafka_conn_drain(call->conn);
    kafka_call_cancel(call);
}

void kafka_calls_free_ended(struct kafka_frontend *f)
{
    kafka_overdraft_pass_on(f);
    for (struct list *at; (at = list_first(&f->ended));) {
        struct kafka_call *call = call_at(at);
        list_remove(at);
        if (call->handler && call->handler->release && !call->internal.is_decoding)
            call->handler->release(call);
        if (call->conn) {
            call->conn->refs--;
            kafka_conn_touch(call->conn);
        }
        kafka_call_count(call, 0);
        buf_done(&call->internal.output);
        buf_done(&call->internal.encoded);
        mem_arena_done(&call->arena);
        mem_free(call);
    }
}
