/* A gRPC client for one HTTP/2 connection, without I/O or a clock. The owner moves the bytes:
 *
 *     u32 call = grpc_client_start(c, &(struct grpc_client_request){...});
 *     grpc_client_send(c, call, &request.base);
 *     grpc_client_half_close(c, call);
 *     grpc_client_flush(c, &stream.out);
 *     ...
 *     err e = grpc_client_receive(c, buf_str(&stream.in));
 *     while (grpc_client_next(c, &event)) ...
 *     grpc_client_flush(c, &stream.out);
 *
 * Each call ends with exactly one GRPC_CLIENT_END, after its messages, unless the owner cancels it.
 * A function that takes the number of a call that has ended does nothing. */
#pragma once

#include "wire/grpc/protobuf.h"
#include "wire/grpc/status.h"
#include "wire/http/message.h"

struct grpc_client;

struct grpc_client_config {
    const char *authority; /* "host:port"; copied */
    bool is_tls;           /* only sets :scheme */
    u32 window_bytes;      /* of each call: what the server may send ahead; 0: 1 MiB */
    u32 message_bytes_max; /* of a response; 0: 2 GiB - 1 */
};

struct grpc_client_request {
    const char *path; /* "/package.Service/Method" */
    const ProtobufCMessageDescriptor *response;
    nanos timeout;                   /* sent as grpc-timeout, not enforced here; 0: none */
    struct http_field_list metadata; /* names in lower case; copied */
    void *data;                      /* returned in the events */
};

struct grpc_client_event {
    enum { GRPC_CLIENT_MESSAGE, GRPC_CLIENT_END } kind;
    u32 call;
    void *data;
    /* Both are valid until the next grpc_client_next or grpc_client_free. */
    const ProtobufCMessage *message; /* MESSAGE */
    struct grpc_status status;       /* END; the message is never NULL */
    bool is_from_server;             /* END: false if the connection or the stream broke */
};

struct grpc_client *grpc_client_new(const struct grpc_client_config *config);
void grpc_client_free(struct grpc_client *c); /* NULL is accepted */

/* Takes all of `bytes`. ERR_MALFORMED: the peer does not speak HTTP/2, and all calls end. */
MUST_USE err grpc_client_receive(struct grpc_client *c, str bytes);
void grpc_client_flush(struct grpc_client *c, struct buf *out); /* appends what may be sent */
void grpc_client_on_closed(struct grpc_client *c); /* all calls end with GRPC_UNAVAILABLE */
bool grpc_client_next(struct grpc_client *c, struct grpc_client_event *out);
/* False after GOAWAY or a failure: a new call would end with GRPC_UNAVAILABLE. */
bool grpc_client_is_usable(const struct grpc_client *c);

u32 grpc_client_start(struct grpc_client *c, const struct grpc_client_request *request); /* not 0 */
void grpc_client_send(struct grpc_client *c, u32 number, const ProtobufCMessage *message);
void grpc_client_send_encoded(struct grpc_client *c, u32 number, str message);
void grpc_client_half_close(struct grpc_client *c, u32 number);
void grpc_client_cancel(struct grpc_client *c, u32 number); /* no event follows */

/* A paused call has no events, and the server stalls when the window is used up. */
void grpc_client_pause(struct grpc_client *c, u32 number, bool is_paused);

/* Start, send and half-close. */
u32 grpc_client_call(struct grpc_client *c, const struct grpc_client_request *request,
                     const ProtobufCMessage *message);
