/* What the files of this folder share. An exchange is one request and its response, whatever the
 * HTTP version. The handler's grpc_call is attached to it from the first delivery to on_close. */
#pragma once

#include "base/hash_table.h"
#include "runtime/env/codec.h"
#include "runtime/env/spare.h"
#include "server/admission/admission.h"
#include "server/grpc/server.h"
#include "server/http/server.h"
#include "wire/grpc/json.h"

#define GRPC_WINDOW_BYTES     (256 * KIB) /* input of one call that may wait for the handler */
#define GRPC_FIELDS_BYTES_MAX (32 * KIB)
#define GRPC_SOCKET_BYTES                                                                          \
    (512 * KIB) /* output of an HTTP/1.1 connection that waits for the socket */

enum exchange_format { EXCHANGE_GRPC, EXCHANGE_JSON, EXCHANGE_GET };

struct grpc_exchange {
    i32 stream_id; /* of HTTP/2 */
    struct hash_link by_stream_id;
    struct grpc_conn *conn;
    struct grpc_call *call; /* NULL before the first delivery and after on_close */
    const struct grpc_method *method;
    enum exchange_format format;
    nanos deadline;
    struct list link;     /* in conn->exchanges, or server->spare */
    struct list ready;    /* in conn->ready */
    struct list writable; /* in server->writable */
    struct list ended;    /* in server->ended */

    struct { /* route.c */
        enum { VERB_OTHER, VERB_POST, VERB_GET, VERB_HEAD } verb;
        struct buf target;
        struct buf fields; /* as in struct http_fields */
        struct grpc_status problem;
        bool is_grpc, is_routed;
    } head;
    struct { /* input.c */
        struct buf bytes;
        struct json_splitter splitter;
        struct json_parse *parse; /* of the first message, by a worker; or NULL */
        size_t counted;           /* in conn->input_bytes */
        size_t queued;            /* in the admission_conn, while it is ready */
        size_t unreturned;        /* of the HTTP/2 window */
        nanos progress_at;
        struct list upload; /* in the server's `uploads` */
        nanos step_at;      /* when the message had grown to `step_bytes` */
        size_t step_bytes;
        bool has_ended, is_delivered, is_paused;
    } input;
    struct {              /* output.c */
        struct buf bytes; /* of the body */
        size_t handed;    /* earlier bytes, which the HTTP/2 codec has not sent yet */
        u32 http_status;  /* 0: the head is not decided */
        const char *content_type;
        struct http_field trailers[3];
        u32 retry_ms;    /* 0: the status has no time to retry */
        struct buf text; /* the values of the trailers, or content_type */
        bool is_head_sent, wants_writable;
    } output;
    bool is_finished; /* it has a status, and takes no more input or output */
    bool is_detached; /* the HTTP layer is done with it */
};

/* The HTTP version's part. */
struct grpc_transport {
    void (*send)(struct grpc_exchange *x);  /* output.bytes has grown, or it is finished */
    void (*abort)(struct grpc_exchange *x); /* ends the response without the rest of its body */
    void (*want_input)(struct grpc_exchange *x, bool wants);
    void (*on_event)(struct grpc_conn *c, const struct env_event *event);
    void (*flush)(struct grpc_conn *c);
    void (*stop)(struct grpc_conn *c);
};

struct grpc_conn {
    struct http_conn http; /* has the stream; HTTP/2 uses nothing else of it */
    struct admission_conn admission;
    struct grpc_server *server;
    const struct grpc_transport *transport; /* NULL until the first bytes have told */
    struct {
        struct hash_table streams; /* exchanges, by stream id */
        struct buf commands, events;
    } http2;
    struct grpc_exchange *current; /* of HTTP/1.1 */
    struct list exchanges;
    struct list ready; /* exchanges with something to deliver, oldest first */
    struct list dirty; /* in server->dirty */
    void *tag, *data;
    size_t input_bytes, input_charged; /* of its exchanges; the part in the node's budget */
    size_t output_bytes;               /* of its exchanges */
    u64 written_bytes;
    nanos heard_at, pinged_at;
    nanos close_at; /* of the handshake, a rejected connection, or the last output */
    enum { GRPC_CONN_OPEN, GRPC_CONN_DRAINING, GRPC_CONN_CLOSED } state;
};

struct grpc_server {
    struct grpc_server_config config;
    struct admission_frontend admission; /* has the list of connections */
    struct http_server http;
    struct list dirty;    /* connections that the flush must visit */
    struct list writable; /* exchanges that are due on_writable */
    struct list ended;    /* exchanges that are due on_close */
    struct list spare;
    u32 spare_count;
    nanos next_check;         /* of deadlines */
    struct list uploads;      /* large messages that are arriving, by input.step_at */
    nanos needs_memory_until; /* after a refusal for memory, slow readers are evicted so long */
    bool is_stopping;
    struct spare_blocks spare_blocks; /* for the commands and events of HTTP/2 */
    struct mem_arena request_arena;
    size_t *path_lengths; /* of config.methods */
    struct grpc_server_stats stats;
    struct grpc_method_stats *method_stats;
};

static inline nanos grpc_now(const struct grpc_server *s) { return *s->config.now; }

static inline struct grpc_method_stats *exchange_stats(const struct grpc_exchange *x)
{
    return &x->conn->server->method_stats[x->method - x->conn->server->config.methods];
}

static inline size_t exchange_unsent(const struct grpc_exchange *x)
{
    return x->output.bytes.len + x->output.handed;
}

static inline bool grpc_conn_is_http2(const struct grpc_conn *c) { return c->http.stream.codec; }

static inline void grpc_conn_mark_dirty(struct grpc_conn *c)
{
    if (list_is_empty(&c->dirty)) list_push(&c->server->dirty, &c->dirty);
}

static inline void grpc_check_at(struct grpc_server *s, nanos at)
{
    s->next_check = u64_min(s->next_check, at);
}

/* server.c */
void grpc_conn_close(struct grpc_conn *c, bool flush_first);
void grpc_conn_free(struct grpc_conn *c);

/* exchange.c */
struct grpc_exchange *exchange_open(struct grpc_conn *c);
void exchange_mark_finished(struct grpc_exchange *x, enum grpc_code code);
void exchange_detach(struct grpc_exchange *x); /* may free it */
void exchange_close_ended(struct grpc_server *s);
void exchange_free_spares(struct grpc_server *s);

/* route.c */
void exchange_set_verb(struct grpc_exchange *x, str verb);
void exchange_add_field(struct grpc_exchange *x, str name, str value);
void exchange_route(struct grpc_exchange *x);

/* input.c */
void exchange_begin_input(struct grpc_exchange *x);
void exchange_on_data(struct grpc_exchange *x, str piece);
void exchange_on_end(struct grpc_exchange *x);
/* Refuses the slowest upload, unless that is `spared`. False: there is none. */
bool grpc_evict_slow_upload(struct grpc_server *s, const struct grpc_exchange *spared);
void exchange_drop_input(struct grpc_exchange *x);
void exchange_release_input(struct grpc_exchange *x); /* just before it is freed */
nanos exchange_upload_deadline(const struct grpc_exchange *x);
void exchange_refuse(struct grpc_exchange *x, enum limit_id limit);
u32 grpc_conn_serve(struct admission_conn *conn, u32 max);

/* output.c */
void exchange_finish(struct grpc_exchange *x, enum grpc_code code, const char *message);
void exchange_fail(struct grpc_exchange *x, enum grpc_code code, const char *format, ...)
    PRINTF_LIKE(3, 4);
void exchange_on_sent(struct grpc_exchange *x, size_t bytes);
void exchange_notify_writable(struct grpc_server *s);

/* http1.c and http2.c */
void grpc_http1_init(struct grpc_server *s);
void grpc_http1_start(struct grpc_conn *c);
void grpc_http2_start(struct grpc_conn *c);
void grpc_http2_ping(struct grpc_conn *c);
void grpc_http2_done(struct grpc_conn *c);
