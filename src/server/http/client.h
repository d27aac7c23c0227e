/* An HTTP/1.1 client on one connection of `env`, for one request at a time. The owner embeds it,
 * passes it the events of its stream, and calls http_client_flush in each event-loop iteration.
 * Only those two functions call the handler.
 *
 *     http_client_init(&c, &config);
 *     err e = http_client_send(&c, &request);
 *     ...                                       on_done(&c, fault) follows exactly once
 *
 * The client dials when it has no connection. It never repeats a request and follows no redirect. */
#pragma once

#include "runtime/env/env.h"
#include "wire/http/parser.h"
#include "wire/http/writer.h"

struct http_client_conn;

struct http_client_handler {
    /* As http_handler.on_writable. Required only for streamed requests. */
    void (*on_writable)(struct http_client_conn *c);
    /* The head of the final response. May be NULL. */
    void (*on_head)(struct http_client_conn *c, const struct http_head *head);
    /* `piece` is borrowed for the call. NULL: the client collects the body in c->body. */
    void (*on_body)(struct http_client_conn *c, str piece);
    /* The response is complete, or `fault` says why not. The handler may send the next request.
     * It may free the client if http_client_is_closed, which always holds without keep_alive. */
    void (*on_done)(struct http_client_conn *c, enum http_fault fault);
};

struct http_client_config {
    struct env *env;
    u32 kind;         /* for the stream */
    const char *host; /* borrowed for the life of the client */
    u16 port;
    bool by_tls, by_link_ca; /* as in struct stream */
    bool keep_alive;         /* keep the connection for the next request, if the server agrees */
    const struct http_client_handler *handler;

    struct http_limits limits; /* of a response */
    size_t input_bytes;  /* reading stops at this much unparsed input; bounds a piece of a body */
    size_t output_bytes; /* at this much unsent output, a streamed request is not writable */
};

struct http_client_request {
    str method, target;
    const char *content_type;      /* NULL: none */
    struct http_field_list fields; /* not Host or Connection: the client writes those */
    str body;                      /* the whole body, unless it is streamed */
    bool is_streamed;
    u64 length;     /* of a streamed body, or HTTP_LENGTH_UNKNOWN */
    nanos deadline; /* for the end of the response */
};

/* The owner may read the first four members, and move `deadline` while a request makes progress. */
struct http_client_conn {
    struct stream stream; /* its owner is this struct */
    struct buf body;      /* valid until the next request */
    bool was_connected;   /* false: the server cannot have seen the request */
    nanos deadline;

    struct http_client_config config;
    struct http_parser *parser;
    struct http_writer writer;
    enum { HTTP_CLIENT_CLOSED, HTTP_CLIENT_DIALING, HTTP_CLIENT_OPEN, HTTP_CLIENT_CLOSING } state;
    enum http_fault fault; /* for on_done, once the connection has closed */
    bool is_busy, is_streaming, is_paused, is_dirty, input_ended;
};

void http_client_init(struct http_client_conn *c, const struct http_client_config *config);

/* For a client that is closed or zeroed, and for any client at shutdown. */
void http_client_done(struct http_client_conn *c);

void http_client_on_event(struct http_client_conn *c, const struct env_event *event);

/* Sends output, continues after a pause, and enforces the deadline. */
void http_client_flush(struct http_client_conn *c, nanos now);

/* When http_client_flush has work even without an event; 0: at once. */
nanos http_client_deadline(const struct http_client_conn *c);

bool http_client_is_busy(const struct http_client_conn *c); /* on_done is still to come */
bool http_client_is_closed(const struct http_client_conn *c);

/* Starts a request, which is borrowed for the call. After an error on_done does not follow.
 *
 * ERR_INVALID: the method, target, host or a field is invalid.
 * ERR_FULL: the client is busy, or its idle connection is closing; try again after an event. */
MUST_USE err http_client_send(struct http_client_conn *c,
                              const struct http_client_request *request);

/* The body of a streamed request. The client always takes the whole piece. Writing does nothing
 * once the exchange is over, which an early response can cause. */
bool http_client_is_writable(const struct http_client_conn *c);
void http_client_write(struct http_client_conn *c, str piece);
void http_client_end(struct http_client_conn *c);

/* NULL until the head of the final response has arrived. Valid until the next request. */
const struct http_head *http_client_head(const struct http_client_conn *c);

/* Holds back the response, and with it the server. */
void http_client_pause(struct http_client_conn *c);
void http_client_resume(struct http_client_conn *c);

/* Closes the connection. A request under way ends with HTTP_FAULT_CANCELLED. */
void http_client_close(struct http_client_conn *c);
