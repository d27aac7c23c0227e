/* An HTTP/1.1 server on the connections of `env`. A frontend listens, passes its events to
 * http_server_on_event, and calls http_server_flush at the end of each event-loop iteration.
 *
 * A connection serves one request at a time, so responses leave in the order of the requests. The
 * handler may respond inside a callback or in any later iteration. No function that takes a
 * connection calls the handler, and those that write do nothing once the connection is closing. */
#pragma once

#include "base/list.h"
#include "runtime/env/env.h"
#include "wire/http/parser.h"
#include "wire/http/writer.h"

struct http_conn;
struct http_server;

/* All callbacks are required. */
struct http_handler {
    /* Allocates the handler's state of a connection and returns the http_conn embedded in it. */
    struct http_conn *(*new_conn)(struct http_server *server);
    /* The server stops serving the connection: cancel any work for it. Called once. */
    void (*on_close)(struct http_conn *c);
    /* After on_close, when `env` has released the stream. */
    void (*free_conn)(struct http_conn *c);

    /* A request is on_head, on_body for each piece, and on_end. The calls stop early if the
     * response ends first or the connection closes. `piece` is borrowed for the call. */
    void (*on_head)(struct http_conn *c, const struct http_head *head);
    void (*on_body)(struct http_conn *c, str piece);
    void (*on_end)(struct http_conn *c);

    /* A streamed response has room for a piece. If the handler writes, another call follows. A
     * handler that has nothing to write returns, and writes when it has. */
    void (*on_writable)(struct http_conn *c);
};

struct http_server_config {
    struct env *env;
    const nanos *now; /* the time of the current iteration */
    u32 kind;         /* for the streams */
    bool roams;       /* likewise */
    const struct http_handler *handler;

    u32 connections_max;
    struct http_limits limits;
    size_t input_bytes;    /* reading stops at this much unparsed input; bounds a piece of a body */
    size_t output_bytes;   /* at this much unsent output, no request starts and none is writable */
    nanos request_timeout; /* from the accept or a request's first byte to its response's head */
    nanos idle_timeout;    /* from each write to the next write or request */
};

struct http_server_stats {
    u64 connected, accepted, rejected, requests, bad_requests, timed_out;
};

struct http_server {
    struct http_server_config config;
    struct list conns;
    struct list dirty;   /* connections that http_server_flush must visit */
    nanos next_deadline; /* not later than that of any connection */
    struct http_server_stats stats;
};

/* The handler may read `stream`, `server` and `link`. The rest is private. */
struct http_conn {
    struct stream stream;
    struct http_server *server;
    struct list link; /* in server->conns */

    struct list dirty;
    struct http_parser *parser;
    struct http_writer writer;
    enum {
        HTTP_CONN_OPEN,
        HTTP_CONN_CLOSING,  /* the next flush closes it */
        HTTP_CONN_DRAINING, /* `env` sends the remaining output */
        HTTP_CONN_CLOSED,
    } state;
    enum { HTTP_READ_IDLE, HTTP_READ_HEAD, HTTP_READ_BODY, HTTP_READ_DONE } reading;
    bool is_streaming, is_paused, owes_continue, keep_alive;
    bool input_ended;
    nanos deadline;
};

struct http_response {
    u32 status;
    const char *content_type;      /* NULL: none */
    struct http_field_list fields; /* not Connection: the server writes that */
    struct http_field_list policy; /* Cache-Control and the like, which end the head */
    str body;                      /* the whole body, unless it is streamed */
    bool is_streamed;
    u64 length; /* of a streamed body, or HTTP_LENGTH_UNKNOWN */
};

/* For listener.refusal. The server also sends it beyond connections_max. */
extern const char http_server_busy[];

void http_server_init(struct http_server *s, const struct http_server_config *config);
void http_server_done(struct http_server *s); /* at shutdown: frees connections without closing */

/* ENV_ACCEPTED of the frontend's listener, and all events of the accepted streams. */
void http_server_on_event(struct http_server *s, const struct env_event *event);

/* Serves a stream that the caller has accepted, in place of new_conn. `c` is zero but for `stream`,
 * whose owner is `c`. The next event of the stream parses the input that is there. */
void http_server_adopt(struct http_server *s, struct http_conn *c);
/* Closes at once, without the unsent output. Unlike the functions below, it calls on_close. */
void http_conn_drop(struct http_conn *c);

/* Sends output, continues connections that have room again, and closes those that timed out. */
void http_server_flush(struct http_server *s);

/* When http_server_flush has work even without an event. */
nanos http_server_deadline(const struct http_server *s);

/* ---- the request ---- */

/* Valid from on_head until the response has ended; inside a callback, until that returns. */
const struct http_head *http_conn_head(const struct http_conn *c);
struct http_fields http_conn_trailers(const struct http_conn *c); /* from on_end */

/* Replaces the body limit for this request, before its first piece. A larger body gets 413. */
void http_conn_limit_body(struct http_conn *c, u64 bytes);

/* Holds back on_body and on_end, and with them the client. A client that expects 100 Continue gets
 * it only when the server waits for the body, so the handler can pause in on_head and refuse. */
void http_conn_pause(struct http_conn *c);
void http_conn_resume(struct http_conn *c);

/* Replaces the deadline until the next write, e.g. while an upload makes progress. */
void http_conn_set_timeout(struct http_conn *c, nanos timeout);

/* ---- the response ---- */

/* Writes the head, and the body unless it is streamed. A response to HEAD, and one with status 204
 * or 304, ends with its head. If the request's body has not ended yet, the connection closes after
 * the response.
 *
 * ERR_INVALID: a field is invalid. Nothing is written, and the request still needs a response. */
MUST_USE err http_conn_respond(struct http_conn *c, const struct http_response *response);

/* Responds with the reason phrase as plain text and closes. Counts as a bad request. */
void http_conn_reject(struct http_conn *c, u32 status);

/* The connection closes after the response, which must not have begun. */
static inline void http_conn_close_after_response(struct http_conn *c) { c->keep_alive = false; }

bool http_conn_is_open(const struct http_conn *c);
bool http_conn_is_streaming(const struct http_conn *c); /* a streamed response has not ended */
bool http_conn_is_writable(const struct http_conn *c);  /* ... and has room for a piece */

/* Always takes the whole piece. An empty piece only asks for another on_writable. */
void http_conn_write(struct http_conn *c, str piece);
void http_conn_end(struct http_conn *c);

/* Closes after what is written, so the client sees a truncated response. */
void http_conn_abort(struct http_conn *c);
