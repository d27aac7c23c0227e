/* What the services of the etcd frontend share: endpoints, calls, and requests to the keyspace.
 *
 * A service is a table of methods with optional hooks, and a row in frontend.c. A method that
 * needs state of its own declares a struct that begins with `struct etcd_call`.
 *
 *     static void on_compacted(struct etcd_call *call, struct mvcc_reply *reply)
 *     {
 *         Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, reply->revision);
 *         ... grpc_call_reply(&call->grpc, &response.base);
 *     }
 *     static void compact(struct etcd_call *call, const ProtobufCMessage *message)
 *     {
 *         struct buf *body = etcd_body(call->endpoint);
 *         mvcc_encode_compact(revision, body);
 *         if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_compacted);
 *     } */
#pragma once

#include "algorithms/consistency/level.h"
#include "frontend/etcd/errors.h"
#include "model/mvcc/reply.h"
#include "runtime/env/offload.h"
#include "server/access/access.h"
#include "server/cluster/wish.h"
#include "server/grpc/server.h"
#include "server/node/node.h"
#include "server/node/traces.h"
#include "wire/etcd/messages.h"

#define ETCD_VERSION          "3.7.0"
#define ETCD_HEADER_BYTES_MAX (2 + 4 * (1 + PROTOBUF_VARINT_BYTES_MAX))

struct etcd_call;
struct etcd_frontend;
struct keyspace_routes;
struct routes;
struct share;
struct slabs;

/* ---- endpoint.c: a listener and its keyspace ---- */

struct etcd_endpoint {
    struct etcd_frontend *frontend;
    struct listener listener;
    bool is_listening;
    str name;     /* of the keyspace */
    u32 keyspace; /* 0: it does not exist, or `problem` says why it is not served */
    struct keyspace_routes *route; /* NULL with keyspace 0 */
    u64 part, term, cluster_id;
    u64 routes_version;
    bool is_elsewhere; /* the keyspace has residency=strict, and this node is outside */
    bool has_floor;    /* a linearizable reply has come, so `floor` covers earlier boots too */
    u64 floor;         /* the highest revision that any reply has brought to this endpoint */

    char problem[400]; /* empty: none */
    struct wish creation;
    bool is_creating;
    nanos create_at;     /* the earliest next attempt */
    nanos refused_until; /* `problem` is a refusal of the creation, and holds so long */

    struct list calls;   /* all open ones */
    struct list held;    /* calls that wait for the keyspace */
    struct list waiting; /* requests that wait for the keyspace or its partition */

    size_t gathered_bytes; /* of ranges that are read in pieces, or wait for their encoding */
    u64 leader_changes, failed_writes; /* for metrics */

    u64 watchers;                         /* counted by the Watch service */
    struct etcd_watches *watches;         /* the Watch service's */
    struct etcd_renewals *renewals;       /* the Lease service's */
    struct etcd_withdrawals *withdrawals; /* the Lock service's */
};

struct etcd_frontend {
    struct node *node;
    struct self *self;
    struct routes *routes;
    struct traces *traces;
    struct grpc_server *server; /* NULL: the node has no etcd listener */
    struct grpc_method *methods;
    u32 method_count;
    struct wishes wishes;
    u32 endpoint_count;
    struct etcd_endpoint endpoints[NODE_ETCD_LISTENERS_MAX];

    struct slabs *slabs; /* of calls */
    struct list timers;  /* of calls, in no order */
    u32 requests;        /* submitted and not answered */
    struct offloads encodings;
    nanos stop_at;          /* NANOS_NEVER: the node is not stopping */
    struct buf body;        /* etcd_body */
    struct mem_arena arena; /* for one response; its user resets it */
};

/* Follows the cluster map. True: the keyspace exists and is served. */
bool etcd_endpoint_refresh(struct etcd_endpoint *e);
void etcd_endpoint_create(struct etcd_endpoint *e); /* proposes the keyspace, if it is missing */
struct partition *etcd_endpoint_partition(struct etcd_endpoint *e); /* NULL: not known yet */
node_id etcd_endpoint_leader(struct etcd_endpoint *e);              /* 0: none is known */

/* A member id is the node's id. */
Etcdserverpb__ResponseHeader etcd_header(const struct etcd_endpoint *e, u64 revision);
/* Encodes that header as field 1 of a response, without protobuf-c. Returns the end. */
u8 *etcd_encode_header(u8 *at, const struct etcd_endpoint *e, u64 revision);
struct buf *etcd_body(struct etcd_endpoint *e); /* an empty buffer, until the next call of this */

/* ---- request.c: one entry on its way to the keyspace ---- */

struct etcd_request { /* zero is idle. The owner sets the first five fields before each submit */
    bool is_write;
    /* Of a read. LEVEL_LOCAL waits briefly for the endpoint's floor, and then takes what there is. */
    struct level level;
    nanos deadline;         /* 0: etcd_default_deadline */
    struct grpc_conn *conn; /* charged for it during the submit; may be NULL */
    /* `reply` is NULL if the machine gave none. It is borrowed, and its status is in `error`. The
     * callback may submit the request again, or free it. */
    void (*done)(struct etcd_request *r, enum etcd_error error, struct mvcc_reply *reply);
    const struct request_trace *trace; /* of its call; NULL: none */
    u32 key_hash;                      /* gateway_request.key_hash */

    struct etcd_endpoint *endpoint;
    struct rcbuf *entry; /* NULL: idle */
    struct gateway_request sent;
    struct gateway *gateway; /* NULL: it is in endpoint->waiting */
    struct share *share;
    struct list link;
    u32 keyspace, bytes;
    u64 floor;
    u8 attempt;
    nanos began;
};

nanos etcd_default_deadline(const struct etcd_endpoint *e);
/* Copies `body`. Never calls `done` before it returns. */
void etcd_request_submit(struct etcd_endpoint *e, struct etcd_request *r, str body);
void etcd_request_cancel(struct etcd_request *r); /* accepts an idle request */
void etcd_requests_turn(struct etcd_endpoint *e);

/* ---- calls.c ---- */

struct etcd_method {
    struct grpc_method grpc;
    size_t call_bytes;      /* of its state, which is zeroed; 0: a plain etcd_call */
    bool is_public;         /* needs no login: etcd_identify lets every client pass */
    bool ignores_rates;     /* of quotas: a refusal could cost a lease */
    bool needs_no_keyspace; /* the others start when the keyspace exists */
    void (*on_start)(struct etcd_call *call); /* optional, as all but on_message */
    void (*on_message)(struct etcd_call *call, const ProtobufCMessage *message);
    void (*on_half_close)(struct etcd_call *call);
    void (*on_writable)(struct etcd_call *call);
    /* Also without on_start. call->request and the timer are cancelled; the call is freed next. */
    void (*on_close)(struct etcd_call *call);
};

/* The `grpc` member of a unary method: ETCD_UNARY("KV/Put", "/v3/kv/put", put_request, put_response). */
#define ETCD_UNARY(name, json, request_type, response_type)                                        \
    {                                                                                              \
        .path = "/etcdserverpb." name, .json_paths = {json},                                       \
        .request = &etcdserverpb__##request_type##__descriptor,                                    \
        .response = &etcdserverpb__##response_type##__descriptor                                   \
    }

struct etcd_service { /* the hooks are optional, and run for each endpoint */
    const struct etcd_method *methods;
    u32 method_count;
    bool (*turn)(struct etcd_endpoint *e);  /* after the clients' messages. True: there is more */
    void (*flush)(struct etcd_endpoint *e); /* after the keyspace's replies, before output leaves */
    nanos (*deadline)(const struct etcd_endpoint *e);
    /* The keyspace was dropped, and all calls are finished but not yet closed. */
    void (*reset)(struct etcd_endpoint *e);
    void (*done)(struct etcd_endpoint *e); /* at shutdown, after all calls have closed */
};

typedef void (*etcd_reply_fn)(struct etcd_call *call, struct mvcc_reply *reply);

struct etcd_call {
    struct grpc_call grpc;
    const struct etcd_method *method;
    struct etcd_endpoint *endpoint;
    size_t message_bytes;                 /* of the latest message */
    struct etcd_client *client;           /* client.c */
    struct etcd_audit *audit;             /* permissions.c */
    struct etcd_lease_check *lease_check; /* permissions.c */
    struct request_trace *trace;          /* owned; NULL: the call is not traced */
    struct offload *encoding;             /* kv_send.c */
    struct etcd_request request;
    etcd_reply_fn on_reply;
    /* The write in call->request goes on if the call ends, and on_reply still gets its reply. The
     * method's on_close waits for that. */
    bool completes_write;
    /* Optional: takes the errors of call->request. Without it they end the call. */
    void (*on_error)(struct etcd_call *call, enum etcd_error error);
    void (*on_timer)(struct etcd_call *call);
    struct access_login key_wait;
    nanos timer_at, held_until;
    struct list link, held_link, timer_link;
};

void etcd_sample_key(struct etcd_call *call,
                     ProtobufCBinaryData key); /* for the list of hot keys */

extern const struct grpc_handler etcd_handler;
void etcd_calls_turn(struct etcd_endpoint *e); /* starts or fails the held calls */
void etcd_calls_done(struct etcd_endpoint *e); /* at shutdown, after the server is freed */
void etcd_timers_turn(struct etcd_frontend *f);
nanos etcd_timers_deadline(const struct etcd_frontend *f);

void etcd_call_fail(struct etcd_call *call, enum etcd_error error);
/* Counts the call, once. False: it is refused. A public method has to ask this itself. */
bool etcd_is_within_quota(struct etcd_call *call);
/* Ends a call with a response in which only the header, field 1, is set. */
void etcd_call_reply_header(struct etcd_call *call, u64 revision);
/* Both use call->request, which must be idle. `on_reply` gets only replies with MVCC_OK. */
void etcd_call_write(struct etcd_call *call, str body, etcd_reply_fn on_reply);
void etcd_call_read(struct etcd_call *call, str body, struct level level, etcd_reply_fn on_reply);
void etcd_call_set_timer(struct etcd_call *call, nanos delay, void (*on_timer)(struct etcd_call *));

#define ETCD_LINEARIZABLE ((struct level){LEVEL_LEASE, 0})
#define ETCD_SERIALIZABLE ((struct level){LEVEL_LOCAL, 0})

/* Each returns false after it has failed the call. */
bool etcd_call_level(struct etcd_call *call, struct level *level); /* applies quorate-level */
/* mvcc_encode_txn, with quorate-fence and the keyspace's require-fence. */
bool etcd_call_begin_txn(struct etcd_call *call, struct buf *body);

/* ---- kv_reply.c ---- */

Mvccpb__KeyValue etcd_key_value(const struct mvcc_row *row); /* borrows */
