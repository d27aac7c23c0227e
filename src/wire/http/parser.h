/* An incremental parser of HTTP/1.1 requests or responses. It does no I/O and keeps no body.
 *
 * Each call returns one event. A message is HEAD, any number of BODY events, and END; FAILED can
 * take the place of any of them. The caller pauses the parser by not calling it.
 *
 *     for (;;) {
 *         struct http_event event = http_parse(parser, buf_str(in), has_ended);
 *         if (event.kind == HTTP_EVENT_BODY) store(event.body);
 *         buf_consume(in, event.used);
 *         if (event.kind != HTTP_EVENT_HEAD && event.kind != HTTP_EVENT_BODY) break;
 *     }
 */
#pragma once

#include "wire/http/message.h"

struct http_limits {
    size_t target_bytes; /* of a request */
    /* The target or reason phrase, plus all field names and values. Trailers get as much again. */
    size_t head_bytes;
    u64 body_bytes; /* without the chunked framing */
};

/* The start line and the header fields. */
struct http_head {
    str method, target; /* of a request; the target is not decoded */
    u32 status;         /* of a response */
    str reason;
    u32 minor_version;
    struct http_fields fields;
    enum http_framing framing;
    u64 length;            /* with HTTP_FRAMING_LENGTH, else 0 */
    bool keep_alive;       /* another message may follow on the connection */
    bool expects_continue; /* the client waits for 100 Continue before it sends the body */
};

enum http_event_kind {
    HTTP_EVENT_NEED_INPUT, /* all input is used */
    HTTP_EVENT_HEAD,
    HTTP_EVENT_BODY,
    HTTP_EVENT_END,    /* repeats until http_parser_reset */
    HTTP_EVENT_FAILED, /* likewise; the connection cannot be used again */
};

struct http_event {
    enum http_event_kind kind;
    size_t used;           /* bytes of the input that the caller must drop */
    str body;              /* BODY: a part of the input, never empty */
    enum http_fault fault; /* FAILED */
};

enum http_parser_kind { HTTP_PARSE_REQUESTS, HTTP_PARSE_RESPONSES };

struct http_parser;

struct http_parser *http_parser_new(enum http_parser_kind kind, struct http_limits limits);
void http_parser_free(struct http_parser *p);

/* Prepares for the next message. Wipes the fields, which can hold credentials. */
void http_parser_reset(struct http_parser *p);

/* `input` may be empty: an event can be due without further bytes. `is_last`: the stream ends
 * after `input`. Interim responses (1xx) are skipped. */
struct http_event http_parse(struct http_parser *p, str input, bool is_last);

/* NULL before the HEAD event. Valid until the next reset. */
const struct http_head *http_parser_head(const struct http_parser *p);

/* Empty before the END event. Valid until the next reset. */
struct http_fields http_parser_trailers(const struct http_parser *p);

/* Replaces limits.body_bytes for this message. Call it before the first BODY event. */
void http_parser_limit_body(struct http_parser *p, u64 bytes);

/* From now on, an interim response (1xx, also 101) is a message of its own, as a proxy needs it. */
void http_parser_report_interim(struct http_parser *p);
/* From now on, any method of up to 32 capital letters, hyphens and underscores is valid. */
void http_parser_allow_any_method(struct http_parser *p);

/* The next response answers a HEAD request, so it has no body. Call it after the reset. */
void http_parser_expect_no_body(struct http_parser *p);
