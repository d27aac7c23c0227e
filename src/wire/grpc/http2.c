#include "wire/grpc/http2.h"

#include "base/mem.h"
#include "wire/grpc/http2_memory.h"

#define CONNECTION_WINDOW_BYTES (16 << 20)
#define FRAME_HEAD_BYTES        9u
#define FIELDS_MAX              32u

struct http2 {
    nghttp2_session *session;
    struct http2_memory memory;
    struct http2_config config;
    struct buf *out; /* during http2_flush */
    size_t out_max;
    struct http2_stream *receiving; /* the stream of the current header block, or NULL */
    bool is_established, is_going_away, has_failed, is_broken;
};

/* Other errors mean that the stream or the connection is closing, which the owner learns anyway. */
static void check_memory(ssize_t result)
{
    if (result == NGHTTP2_ERR_NOMEM) panic("out of memory in an HTTP/2 session");
}

static struct http2_stream *stream_of(nghttp2_session *session, i32 id)
{
    return nghttp2_session_get_stream_user_data(session, id);
}

static size_t convert_fields(struct http_field_list fields, nghttp2_nv out[FIELDS_MAX])
{
    assert(fields.count <= FIELDS_MAX);
    for (u32 i = 0; i < fields.count; i++) {
        const struct http_field *f = &fields.at[i];
        out[i] = (nghttp2_nv){(u8 *)f->name.at, (u8 *)f->value.at, f->name.len, f->value.len,
                              NGHTTP2_NV_FLAG_NONE};
    }
    return fields.count;
}

/* ---- receiving ---- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *owner)
{
    struct http2 *h = owner;

    if (!h->config.is_server || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        h->receiving = stream_of(session, frame->hd.stream_id);
        return 0;
    }
    h->receiving = h->config.handler->on_open(h->config.owner, frame->hd.stream_id);
    return nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, h->receiving);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const u8 *name,
                     size_t name_len, const u8 *value, size_t value_len, u8 flags, void *owner)
{
    struct http2 *h = owner;
    struct http2_stream *s = h->receiving;

    (void)session, (void)frame, (void)flags;
    if (!s || h->config.handler->on_field(s, str_from(name, name_len), str_from(value, value_len)))
        return 0;
    return NGHTTP2_ERR_PAUSE;
}

static int on_data(nghttp2_session *session, u8 flags, i32 id, const u8 *data, size_t bytes,
                   void *owner)
{
    struct http2 *h = owner;
    struct http2_stream *s = stream_of(session, id);

    (void)flags;
    check_memory(nghttp2_session_consume_connection(session, bytes));
    if (s) h->config.handler->on_data(s, str_from(data, bytes));
    return 0;
}

static bool ends_stream(const nghttp2_frame *frame)
{
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM);
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *owner)
{
    struct http2 *h = owner;

    if (frame->hd.type == NGHTTP2_SETTINGS) h->is_established = true;
    if (frame->hd.type == NGHTTP2_GOAWAY) h->is_going_away = true;
    struct http2_stream *s = frame->hd.stream_id ? stream_of(session, frame->hd.stream_id) : NULL;
    if (!s) return 0;
    if (frame->hd.type == NGHTTP2_HEADERS) h->config.handler->on_fields_end(s);
    if (ends_stream(frame)) h->config.handler->on_end(s);
    return 0;
}

static int on_stream_close(nghttp2_session *session, i32 id, u32 error, void *owner)
{
    struct http2 *h = owner;
    struct http2_stream *s = stream_of(session, id);

    if (s == h->receiving) h->receiving = NULL;
    if (s) h->config.handler->on_close(s, error);
    return 0;
}

size_t http2_receive(struct http2 *h, str bytes)
{
    if (h->is_broken) return bytes.len;
    ssize_t taken = nghttp2_session_mem_recv(h->session, bytes.at ? bytes.at : (const u8 *)"",
                                             bytes.len);
    check_memory(taken);
    if (taken >= 0) return (size_t)taken;
    h->is_broken = h->has_failed = true;
    return bytes.len;
}

/* ---- sending ---- */

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *owner)
{
    struct http2 *h = owner;
    i32 id = frame->hd.stream_id;

    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code) h->has_failed = true;
    /* A complete response tells the client to stop sending (RFC 9113, section 8.1). */
    if (h->config.is_server && ends_stream(frame) &&
        nghttp2_session_get_stream_remote_close(session, id) == 0)
        check_memory(nghttp2_submit_rst_stream(session, 0, id, NGHTTP2_NO_ERROR));
    return 0;
}

static ssize_t send_frame(nghttp2_session *session, const u8 *data, size_t bytes, int flags,
                          void *owner)
{
    struct http2 *h = owner;

    (void)session, (void)flags;
    if (h->out->len >= h->out_max) return NGHTTP2_ERR_WOULDBLOCK;
    buf_append(h->out, data, bytes);
    return (ssize_t)bytes;
}

/* Decides the length of the next DATA frame. send_data copies its bytes. */
// NOLINTNEXTLINE(readability-non-const-parameter): the type of the callback
static ssize_t measure_data(nghttp2_session *session, i32 id, u8 *unused, size_t bytes_max,
                            u32 *flags, nghttp2_data_source *source, void *owner)
{
    struct http2_stream *s = source->ptr;
    size_t bytes = size_min(s->out.len, bytes_max);

    (void)unused, (void)owner;
    if (!bytes && !s->is_ending) {
        s->is_deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (bytes < s->out.len || !s->is_ending) return (ssize_t)bytes;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (s->trailers.count) {
        nghttp2_nv fields[FIELDS_MAX];
        size_t count = convert_fields(s->trailers, fields);
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        check_memory(nghttp2_submit_trailer(session, id, fields, count));
    }
    return (ssize_t)bytes;
}

/* Never blocks: a frame that nghttp2 kept could outlive its stream. */
static int send_data(nghttp2_session *session, nghttp2_frame *frame, const u8 *head, size_t bytes,
                     nghttp2_data_source *source, void *owner)
{
    struct http2 *h = owner;
    struct http2_stream *s = source->ptr;

    (void)session, (void)frame;
    buf_append(h->out, head, FRAME_HEAD_BYTES);
    buf_append(h->out, buf_bytes(&s->out), bytes);
    buf_consume(&s->out, bytes);
    if (h->config.handler->on_sent) h->config.handler->on_sent(s, bytes);
    return h->out->len >= h->out_max ? NGHTTP2_ERR_PAUSE : 0;
}

bool http2_flush(struct http2 *h, struct buf *out, size_t bytes_max)
{
    if (h->is_broken) return false;
    if (out->len >= bytes_max) return true;
    h->out = out;
    h->out_max = bytes_max;
    int result = nghttp2_session_send(h->session);
    check_memory(result);
    if (result < 0) h->is_broken = h->has_failed = true;
    return out->len >= bytes_max;
}

/* ---- the connection ---- */

static nghttp2_session_callbacks *new_callbacks(void)
{
    nghttp2_session_callbacks *c;

    check_memory(nghttp2_session_callbacks_new(&c));
    nghttp2_session_callbacks_set_on_begin_headers_callback(c, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(c, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(c, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(c, on_frame_received);
    nghttp2_session_callbacks_set_on_stream_close_callback(c, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_send_callback(c, on_frame_sent);
    nghttp2_session_callbacks_set_send_callback(c, send_frame);
    nghttp2_session_callbacks_set_send_data_callback(c, send_data);
    return c;
}

static nghttp2_option *new_options(void)
{
    nghttp2_option *o;

    check_memory(nghttp2_option_new(&o));
    nghttp2_option_set_no_auto_window_update(o, 1);
    nghttp2_option_set_no_closed_streams(o, 1);
    /* By default the 1,001st cancelled stream ends the connection, and the limit reads a clock.
     * Clients cancel streams routinely. Admission control bounds the work that they cause. */
    nghttp2_option_set_stream_reset_rate_limit(o, UINT64_MAX / 2, 0);
    return o;
}

struct http2 *http2_new(const struct http2_config *config)
{
    struct http2 *h = mem_zalloc(sizeof *h);
    nghttp2_session_callbacks *callbacks = new_callbacks();
    nghttp2_option *options = new_options();
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, config->window_bytes},
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, config->streams_max},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, config->fields_bytes_max},
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, /* only a client sends this one */
    };
    nghttp2_mem mem = http2_memory_functions(&h->memory);

    h->config = *config;
    check_memory(config->is_server
                     ? nghttp2_session_server_new3(&h->session, callbacks, h, options, &mem)
                     : nghttp2_session_client_new3(&h->session, callbacks, h, options, &mem));
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    check_memory(
        nghttp2_submit_settings(h->session, 0, settings, ARRAY_LEN(settings) - config->is_server));
    check_memory(nghttp2_session_set_local_window_size(h->session, 0, 0, CONNECTION_WINDOW_BYTES));
    return h;
}

void http2_free(struct http2 *h)
{
    if (!h) return;
    nghttp2_session_del(h->session);
    http2_memory_done(&h->memory);
    mem_free(h);
}

size_t http2_queued_frames(const struct http2 *h)
{
    return nghttp2_session_get_outbound_queue_size(h->session);
}

bool http2_is_established(const struct http2 *h) { return h->is_established; }

bool http2_is_going_away(const struct http2 *h) { return h->is_going_away; }

bool http2_has_failed(const struct http2 *h) { return h->has_failed; }

bool http2_is_done(const struct http2 *h)
{
    return h->is_broken ||
           (!nghttp2_session_want_read(h->session) && !nghttp2_session_want_write(h->session));
}

void http2_ping(struct http2 *h) { check_memory(nghttp2_submit_ping(h->session, 0, NULL)); }

void http2_go_away(struct http2 *h)
{
    i32 last = nghttp2_session_get_last_proc_stream_id(h->session);

    h->is_going_away = true;
    check_memory(nghttp2_submit_goaway(h->session, 0, last, NGHTTP2_NO_ERROR, NULL, 0));
}

/* ---- streams ---- */

struct http2_stream *http2_find(const struct http2 *h, i32 id)
{
    return id ? stream_of(h->session, id) : NULL;
}

err http2_request(struct http2 *h, struct http2_stream *s, struct http_field_list fields)
{
    const nghttp2_data_provider body = {{.ptr = s}, measure_data};
    nghttp2_nv converted[FIELDS_MAX];
    size_t count = convert_fields(fields, converted);

    s->id = nghttp2_submit_request(h->session, NULL, converted, count, &body, s);
    check_memory(s->id);
    return s->id < 0 ? ERR_FULL : OK;
}

void http2_respond(struct http2 *h, struct http2_stream *s, struct http_field_list fields,
                   bool has_body)
{
    const nghttp2_data_provider body = {{.ptr = s}, measure_data};
    nghttp2_nv converted[FIELDS_MAX];
    size_t count = convert_fields(fields, converted);

    check_memory(
        nghttp2_submit_response(h->session, s->id, converted, count, has_body ? &body : NULL));
}

void http2_send(struct http2 *h, struct http2_stream *s)
{
    if (!s->is_deferred) return;
    s->is_deferred = false;
    check_memory(nghttp2_session_resume_data(h->session, s->id));
}

void http2_end(struct http2 *h, struct http2_stream *s, struct http_field_list trailers)
{
    s->is_ending = true;
    s->trailers = trailers;
    http2_send(h, s);
}

void http2_reset(struct http2 *h, struct http2_stream *s, enum http2_error error)
{
    if (s->is_reset) return;
    s->is_reset = true;
    check_memory(nghttp2_submit_rst_stream(h->session, 0, s->id, error));
}

void http2_consume(struct http2 *h, struct http2_stream *s, size_t bytes)
{
    if (bytes) check_memory(nghttp2_session_consume_stream(h->session, s->id, bytes));
}
