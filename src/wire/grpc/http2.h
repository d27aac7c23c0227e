/* One side of an HTTP/2 connection (RFC 9113) on buffers, by nghttp2. No I/O and no clock.
 *
 * The window of the connection is returned as soon as data arrives, so a stalled stream stops no
 * other. The window of a stream is returned by http2_consume. Callbacks run inside http2_receive
 * and http2_flush, and may call the functions that take a stream. */
#pragma once

#include "base/buf.h"
#include "wire/http/message.h"

#define HTTP2_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

enum http2_error {
    HTTP2_NO_ERROR = 0,
    HTTP2_INTERNAL_ERROR = 2,
    HTTP2_REFUSED_STREAM = 7,
    HTTP2_CANCEL = 8,
};

struct http2;

/* Embedded in its owner, zeroed, and in use until on_close or http2_free. */
struct http2_stream {
    struct buf out; /* the body: the owner appends and calls http2_send */
    i32 id;
    bool is_deferred, is_ending, is_reset;
    struct http_field_list trailers;
};

struct http2_handler {
    struct http2_stream *(*on_open)(void *owner, i32 id); /* of a server: a request begins */
    /* False: http2_receive returns now, and must be called again, even with no bytes. */
    bool (*on_field)(struct http2_stream *s, str name, str value);
    void (*on_fields_end)(struct http2_stream *s); /* of the header section, and of trailers */
    void (*on_data)(struct http2_stream *s, str piece);
    void (*on_end)(struct http2_stream *s);                /* the peer sends no more */
    void (*on_sent)(struct http2_stream *s, size_t bytes); /* optional: `out` is shorter */
    void (*on_close)(struct http2_stream *s, u32 error);
};

struct http2_config {
    bool is_server;
    const struct http2_handler *handler;
    void *owner;
    u32 window_bytes;                  /* of each stream */
    u32 streams_max, fields_bytes_max; /* announced; the owner enforces the second */
};

struct http2 *http2_new(const struct http2_config *config);
void http2_free(struct http2 *h); /* calls no callback; NULL is accepted */

/* Returns how many bytes it took: all, unless on_field has paused. */
size_t http2_receive(struct http2 *h, str bytes);
/* Appends frames until `out` has `bytes_max` or more. True: it stopped for that reason. */
bool http2_flush(struct http2 *h, struct buf *out, size_t bytes_max);
size_t http2_queued_frames(const struct http2 *h); /* other than DATA */

bool http2_is_established(const struct http2 *h); /* the peer's SETTINGS have arrived */
bool http2_is_going_away(const struct http2 *h);  /* either side has sent GOAWAY */
bool http2_is_done(const struct http2 *h);        /* nothing is left but to close */
bool http2_has_failed(const struct http2 *h); /* the peer broke the protocol: flush, and close */
void http2_ping(struct http2 *h);
void http2_go_away(struct http2 *h); /* open streams go on */

struct http2_stream *http2_find(const struct http2 *h, i32 id); /* NULL: it is not open */
/* Fields are copied, and names are in lower case. ERR_FULL: the stream ids are used up. */
MUST_USE err http2_request(struct http2 *h, struct http2_stream *s, struct http_field_list fields);
void http2_respond(struct http2 *h, struct http2_stream *s, struct http_field_list fields,
                   bool has_body);
void http2_send(struct http2 *h, struct http2_stream *s);
/* Ends the body after s->out. `trailers` may be empty, and are borrowed until on_close. */
void http2_end(struct http2 *h, struct http2_stream *s, struct http_field_list trailers);
void http2_reset(struct http2 *h, struct http2_stream *s, enum http2_error error);
void http2_consume(struct http2 *h, struct http2_stream *s, size_t bytes);
