/* The parts of an HTTP/1.1 message (RFC 9110, RFC 9112) that the parser and the writer share. */
#pragma once

#include "base/str.h"

/* Why a message or an exchange failed. `status` is what a server answers; 0: nothing. */
#define HTTP_FAULT_LIST(X)                                                                         \
    X(HTTP_FAULT_NONE, 0, "no fault")                                                              \
    X(HTTP_FAULT_MALFORMED, 400, "the message is not valid HTTP/1.1")                              \
    X(HTTP_FAULT_TARGET_TOO_LONG, 414, "the request target is too long")                           \
    X(HTTP_FAULT_FIELDS_TOO_LARGE, 431, "the header or trailer fields are too large")              \
    X(HTTP_FAULT_BODY_TOO_LARGE, 413, "the body is too large")                                     \
    X(HTTP_FAULT_UNKNOWN_CODING, 501, "the request has a transfer coding other than chunked")      \
    X(HTTP_FAULT_TRUNCATED, 0, "the connection ended before the message did")                      \
    X(HTTP_FAULT_NO_CONNECTION, 0, "no connection could be made")                                  \
    X(HTTP_FAULT_TIMEOUT, 0, "the deadline passed")                                                \
    X(HTTP_FAULT_CANCELLED, 0, "the request was cancelled")

enum http_fault {
#define HTTP_FAULT_ENUM(name, status, text) name,
    HTTP_FAULT_LIST(HTTP_FAULT_ENUM)
#undef HTTP_FAULT_ENUM
};

const char *http_fault_text(enum http_fault fault);
u32 http_fault_status(enum http_fault fault);

/* How the recipient finds the end of a body (RFC 9112, section 6.3). */
enum http_framing {
    HTTP_FRAMING_NONE, /* there is no body */
    HTTP_FRAMING_LENGTH,
    HTTP_FRAMING_CHUNKED,
    HTTP_FRAMING_UNTIL_CLOSE, /* responses only */
};

/* In place of a body's length: the body is sent in chunks. */
#define HTTP_LENGTH_UNKNOWN UINT64_MAX

struct http_field {
    str name, value;
};

/* Fields to send, in this order. */
struct http_field_list {
    const struct http_field *at;
    u32 count;
};

/* Received header or trailer fields, in their order and spelling, duplicates included. Values have
 * no whitespace at either end. `text` holds `name:value\n` for each field. */
struct http_fields {
    str text;
};

/* Removes the first field from `rest`. False: there is none, or the text is malformed, as the
 * headers of an object from a backup or from another cluster may be. */
bool http_fields_next(struct http_fields *rest, struct http_field *out);

/* The value of the last field with this name, in any case. `at` is NULL if there is none. */
str http_fields_get(struct http_fields fields, const char *name);

bool http_is_token(str text);       /* a valid method or field name */
bool http_is_field_value(str text); /* no control character but tab */

/* The reason phrase; "" for an unknown status. */
const char *http_reason(u32 status);

/* False for 1xx, 204 and 304. */
bool http_status_has_body(u32 status);
