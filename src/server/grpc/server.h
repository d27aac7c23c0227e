/* A gRPC server on the connections of `env`, under admission control. One port serves gRPC over
 * HTTP/2, the same methods as JSON over HTTP/1.1 or HTTP/2, and plain GET requests.
 *
 * A frontend listens, passes ENV_ACCEPTED to grpc_server_accept and the events of the streams to
 * grpc_server_on_event, and calls grpc_server_flush at the end of each event-loop iteration.
 *
 * The handler may answer inside a callback or in any later iteration. No function that takes a call
 * invokes the handler, and those that write do nothing once the call is finished or closed. */
#pragma once

#include "base/list.h"
#include "runtime/env/env.h"
#include "server/admission/quotas.h"
#include "wire/grpc/protobuf.h"
#include "wire/grpc/status.h"

struct admission;
struct admission_conn;
struct grpc_conn;
struct grpc_exchange;
struct grpc_server;
struct offloads;

struct grpc_method {
    const char *path;          /* "/package.Service/Method" */
    const char *json_paths[2]; /* for POST; NULL: none */
    const ProtobufCMessageDescriptor *request, *response;
    bool client_streams, server_streams;
    const void *data; /* the handler's */
};

/* Embedded in the handler's state of a call. The server sets it after new_call. */
struct grpc_call {
    const struct grpc_method *method; /* NULL: a GET request */
    struct grpc_conn *conn;           /* NULL after on_close */
    nanos deadline;                   /* from grpc-timeout; NANOS_NEVER: none */
    enum grpc_code code;              /* its status, for on_close */
    struct grpc_exchange *exchange;   /* private */
};

struct grpc_handler {
    /* Allocates the handler's state of a call and returns the grpc_call embedded in it. `method` is
     * NULL for a GET request. */
    struct grpc_call *(*new_call)(struct grpc_conn *conn, const struct grpc_method *method);
    /* Optional. The call of a method begins, and its metadata can be read. */
    void (*on_start)(struct grpc_call *call);
    /* `message` is of the type method->request and borrowed for the callback. `bytes` is its
     * encoded size. A method without client_streams gets one message, when the request is complete. */
    void (*on_message)(struct grpc_call *call, const ProtobufCMessage *message, size_t bytes);
    /* Optional, only with client_streams. The client sends no more, but may go on reading. */
    void (*on_half_close)(struct grpc_call *call);
    /* Optional. The call has room again after a send filled it, or grpc_call_want_writable asked. */
    void (*on_writable)(struct grpc_call *call);
    /* A GET or HEAD request; answer with grpc_call_respond. `query` has no '?' and is not decoded.
     * Both are borrowed for the callback. */
    void (*on_get)(struct grpc_call *call, str path, str query);
    /* The last callback of every call: it was finished, cancelled, past its deadline, or lost its
     * connection. The server does not touch `call` afterwards, so the handler frees it here or
     * later. Until then it may still be passed to the functions below. */
    void (*on_close)(struct grpc_call *call);
    /* Optional. After on_close of all its calls, if grpc_conn_set_data was called. */
    void (*free_conn_data)(struct grpc_conn *conn, void *data);
};

/* A limit or a time of 0 selects the default in parentheses. */
struct grpc_server_config {
    struct env *env;
    const nanos *now; /* the time of the current iteration */
    u32 kind;         /* for the streams */
    struct admission *admission;
    const struct grpc_handler *handler;
    void *data;                        /* the handler's */
    const struct grpc_method *methods; /* borrowed for the life of the server */
    u32 method_count;
    struct {
        const char *from, *to; /* a JSON path that begins with `from` is read with `to`; or NULL */
    } json_alias;
    struct offloads *workers; /* NULL: the loop parses all requests */
    size_t inline_json_bytes; /* a worker parses a longer JSON request */

    u32 message_bytes_max;           /* of a request (2 MiB); beyond it: RESOURCE_EXHAUSTED */
    struct protobuf_limits decoding; /* (depth 100, 200,000 fields) */
    struct grpc_status too_complex;  /* the answer beyond `decoding` */
    struct grpc_status overloaded;   /* the answer to a request that admission sheds */
    u32 calls_max;                   /* open on one connection (65,536) */
    size_t call_output_bytes;        /* a call with this much unsent is not writable (1 MiB) */
    size_t conn_output_bytes;        /* nor is any call of a connection with this much (4 MiB) */
    nanos handshake_timeout;         /* from the accept to the first request or SETTINGS (20 s) */
    nanos keepalive_interval;        /* a connection that is silent so long gets a PING (2 h) */
    nanos keepalive_timeout;         /* and is closed if it stays silent (20 s) */
};

struct grpc_server_stats {
    u64 connected, accepted, rejected; /* connections */
    u64 protocol_errors, timed_out;    /* connections that the server closed */
    u64 calls_open, calls, json_calls;
    u64 finished[GRPC_CODE_COUNT]; /* calls by status; GRPC_CANCELLED if the client left */
    u64 messages_received, messages_sent;
    u64 bytes_received, bytes_sent; /* of messages */
};

struct grpc_method_stats {
    u64 started, messages_received, messages_sent;
    u64 finished[GRPC_CODE_COUNT];
};

/* For listener.refusal. */
extern const char grpc_server_busy[];

struct grpc_server *grpc_server_new(const struct grpc_server_config *config);
/* At shutdown: closes all calls, and frees the connections without closing them. Accepts NULL. */
void grpc_server_free(struct grpc_server *s);

/* ENV_ACCEPTED. Admission counts the connection for `keyspace`. `tag` is the handler's. */
void grpc_server_accept(struct grpc_server *s, void *pending, u32 keyspace, void *tag);
void grpc_server_on_event(struct grpc_server *s, const struct env_event *event); /* of a stream */

/* Ends calls that are past their deadline, sends output, and invokes on_writable and on_close. */
void grpc_server_flush(struct grpc_server *s);
/* When grpc_server_flush has work even without an event. */
nanos grpc_server_deadline(const struct grpc_server *s);

/* Sends GOAWAY and refuses new connections and calls. Open calls go on, so the handler should
 * finish its streams. A connection closes after its last call. */
void grpc_server_stop(struct grpc_server *s);

const struct grpc_server_stats *grpc_server_stats(const struct grpc_server *s);
/* `index` is the method's in config.methods. */
const struct grpc_method_stats *grpc_server_method_stats(const struct grpc_server *s, u32 index);

/* ---- a connection ---- */

void *grpc_conn_server_data(const struct grpc_conn *c); /* config.data */
void *grpc_conn_tag(const struct grpc_conn *c);
void *grpc_conn_data(const struct grpc_conn *c); /* NULL until it is set */
void grpc_conn_set_data(struct grpc_conn *c, void *data);
struct stream *grpc_conn_stream(struct grpc_conn *c); /* for env_peer_name and env_peer_proof */

/* For admission_charge, admission_note_read and admission_count_limit. The server calls on_message
 * only while admission_check allows it, and answers shed requests by itself. */
struct admission_conn *grpc_conn_admission(struct grpc_conn *c);
/* For a listener whose keyspace was created after the accept. */
void grpc_conn_set_keyspace(struct grpc_conn *c, u32 keyspace);

/* ---- the request ---- */

/* The last value of a request header; `name` is in lower case. `at` is NULL if there is none. Valid
 * until on_close. A JSON request may also put "Grpc-Metadata-" before the name. */
str grpc_call_metadata(const struct grpc_call *call, const char *name);
bool grpc_call_is_json(const struct grpc_call *call);

/* Holds back on_message and on_half_close, and by flow control the client. */
void grpc_call_pause(struct grpc_call *call);
void grpc_call_resume(struct grpc_call *call);

/* ---- the response ---- */

bool grpc_call_is_open(const struct grpc_call *call);     /* neither finished nor closed */
bool grpc_call_is_writable(const struct grpc_call *call); /* ... and below both output limits */
size_t grpc_call_unsent(const struct grpc_call *call);
/* Asks for one on_writable in a later grpc_server_flush, as soon as the call is writable. A handler
 * that finds the call not writable must ask, unless its own send filled the call. */
void grpc_call_want_writable(struct grpc_call *call);

/* Each sends one message of the type method->response, and always takes all of it. */
void grpc_call_send(struct grpc_call *call, const ProtobufCMessage *message);
void grpc_call_send_encoded(struct grpc_call *call, const str *pieces,
                            u32 count); /* concatenated */
/* grpc_call_send in two steps. Any thread may take the first. The second sends `count`
 * messages, and may empty `framed`. */
void grpc_frame_response(const struct grpc_method *method, bool is_json,
                         const ProtobufCMessage *message, struct buf *out);
void grpc_call_send_framed(struct grpc_call *call, struct buf *framed, u32 count);

/* Ends the call after the messages sent so far. `message` is copied, and may be NULL. No callback
 * but on_close follows. */
void grpc_call_finish(struct grpc_call *call, enum grpc_code code, const char *message);
/* Ends the call with config.overloaded, and the time to retry in gRPC's own trailer. If the refusal
 * closes the connection, its other calls may finish. */
void grpc_call_refuse(struct grpc_call *call, struct quota_refusal why);
void grpc_call_reply(struct grpc_call *call, const ProtobufCMessage *message); /* send, finish OK */

/* Answers a GET request and finishes it. */
void grpc_call_respond(struct grpc_call *call, u32 status, const char *content_type, str body);
