/* The Kafka frontend of a node, and its connections. Handlers start from call.h. */
#pragma once

#include "base/hash_table.h"
#include "runtime/env/offload.h"
#include "server/admission/admission.h"
#include "server/cluster/wish.h"
#include "server/gateway/routes.h"
#include "server/host/schedule.h"
#include "server/node/node.h"
#include "wire/kafka/codec.h"

struct kafka_call;
struct kafka_conn;
struct kafka_handler;

/* What security/ decides about each connection and request. */
enum kafka_verdict { KAFKA_PASS, KAFKA_WAIT /* ask again in a few milliseconds */, KAFKA_CLOSE };
struct kafka_guard {
    void (*on_connect)(struct kafka_conn *c); /* makes c->login */
    void (*on_free)(struct kafka_conn *c);    /* after the connection's last call */
    /* When a request begins to arrive, and perhaps again. `handler` is NULL for a bare frame. */
    enum kafka_verdict (*admit)(struct kafka_conn *c, const struct kafka_handler *handler);
    bool (*may_stay)(struct kafka_conn *c); /* asked again whenever access_version changes */
    /* Charges a call that is about to end to its quotas. Returns throttle_time_ms. The connection
     * parses nothing for that long. */
    u32 (*throttle)(struct kafka_call *call);
    /* How long the client is still over its produce quota, by the requests of any connection. */
    nanos (*produce_debt)(struct kafka_conn *c, str client_id);
};

struct kafka_api_stats {
    u64 requests;
    nanos time; /* from the start of a call to its end */
};

struct kafka_stats {
    u64 accepted, rejected, malformed, idle_closed;
    u64 requests, bytes_in, bytes_out;
    u64 produced_batches, produced_records, produced_bytes, refused_batches, unknown_batches;
    u64 fetched_bytes, follower_fetches, throttled;
    struct kafka_api_stats apis[KAFKA_API_KEYS];
};

struct kafka_listener {
    struct listener socket;
    const char *name, *host;
    const char *anonymous_user; /* NULL: none */
    u32 id;                     /* in the cluster map: the hash of its name, or 0 for --kafka */
    u16 port;
    bool requires_tls, is_listening;
    char address[NODE_HOST_MAX + 8]; /* brokers.c: advertised until the map has the listener */
};

struct kafka_signal { /* see kafka_await */
    struct list waiting;
};

struct kafka_frontend {
    struct node *node;
    struct self *self; /* self->now is the time of this iteration */
    struct routes *routes;
    struct traces *traces;
    struct kafka_stats stats;
    u32 listener_count;
    struct kafka_listener listeners[1 + NODE_KAFKA_NAMED_MAX]; /* that of --kafka is the first */

    /* Each service sets its own in `init`. */
    const struct kafka_guard *guard;
    struct kafka_security *security;
    struct kafka_groups *groups;
    struct kafka_transactions *transactions;
    struct kafka_shares *shares;
    struct kafka_admin *admin;
    struct kafka_producer_ids *producer_ids;
    struct kafka_fetches *fetches;
    struct list awaiting_memory; /* Fetch requests whose first batch does not fit, oldest first */

    /* The rest is private to the listener. */
    const struct kafka_handler *handlers[KAFKA_API_KEYS];
    struct admission_frontend admission; /* has the list of connections */
    struct wishes wishes;
    struct schedule timers; /* of steps */
    nanos items_at;         /* the iteration of kafka_for_each's latest batch */
    struct list background; /* calls */
    struct list ended;      /* calls that the flush frees */
    struct list unrouted;   /* steps whose partition has no gateway yet */
    struct list dirty;      /* connections that the flush visits */
    struct list paused;     /* connections with a `resume_at` */
    struct buf body;        /* kafka_body */
    u64 access_version;     /* at the latest check of the connections */
    nanos next_idle_check, next_resume, stop_at;
    struct kafka_call *overdrawing; /* call_memory.c */
    struct kafka_signal overdraft_is_free;
    nanos awaits_elections_from; /* metadata.c */
    struct offloads jobs;        /* steps.c */
    struct {                     /* conn.c: lines in the log */
        nanos until;
        u32 count;
    } warnings;
    struct { /* brokers.c: computed once in an iteration */
        nanos seen_at;
        u32 count;
        struct kafka_peer {
            node_id id;
            bool is_heard;  /* by this node, lately */
            bool is_alive;  /* heard by this node, or by others according to gossip */
            bool is_silent; /* not heard, although this node has been running for long enough */
        } peers[NODE_MEMBERS_MAX];
    } living;
};

struct kafka_conn {
    struct kafka_frontend *frontend;
    struct kafka_listener *listener;
    struct stream stream;
    char peer[NODE_HOST_MAX + 8]; /* "10.0.0.7:50312" */
    struct kafka_login *login;    /* the guard's */
    bool is_logged_in; /* set by the guard's `admit`; until then a request has at most 32 KiB */
    /* Set by SaslHandshake version 0, and cleared when the login ends. Meanwhile each frame is a
     * call to this handler of SaslAuthenticate, whose request and response are the bare
     * `auth_bytes`. A response with an error closes the connection. */
    const struct kafka_handler *bare_sasl;

    /* The rest is private to the listener. */
    struct admission_conn admission;
    struct list calls; /* whose responses are not in stream.out, oldest first */
    struct admission_backlog backlog;
    u32 running; /* calls that have not ended */
    u32 refs;    /* calls that are not freed */
    /* Of the latest call, after kafka_pipeline. */
    const struct kafka_handler *pipelined;
    struct hash_table orders; /* of its writes, by partition */
    u64 full_partition;       /* a write has used up the room of its gateway; 0: none */
    u64 written_bytes;
    nanos active_at, resume_at;
    struct list dirty, paused;
    bool has_produced; /* its first Produce request has begun to arrive */
    bool has_input_ended;
    bool is_receiving; /* the input ends inside a request */
    bool is_draining;  /* it parses no more, and closes after its responses */
    bool is_closing;   /* it sends no more */
};

/* The part of a call that only the listener uses. */
struct kafka_call_internal {
    struct list link; /* in conn->calls or frontend->background, and then in frontend->ended */
    struct kafka_request_header header;
    struct list steps;
    u32 holds, jobs;
    void (*then)(struct kafka_call *call);
    void (*work)(struct kafka_call *call); /* of kafka_offload; NULL: no worker has the call */
    void (*after_work)(struct kafka_call *call);
    str frame; /* with KAFKA_API_BORROWS, valid only until the handler returns */
    err decode_error;
    struct buf output;    /* the response, while an earlier one is missing */
    struct buf encoded;   /* by a worker thread */
    size_t counted_bytes; /* in the node's memory budget */
    bool needs_overdraft; /* call_memory.c */
    bool is_bare, has_ended;
    bool is_decoding; /* its handler has not seen it */
    bool is_in_input; /* the frame is not consumed, because the call waits for the overdraft */
    bool is_shed;     /* by admission control: its writes are refused */
    bool closes;      /* the connection closes in place of its response */
};

/* The cluster map, borrowed until the handler or callback returns. NULL: this node has none yet.
 * A handler never starts without one. */
const struct core *kafka_map(struct kafka_frontend *f);
/* This node knows no metadata leader, or has not caught up with it since its start. */
bool kafka_map_may_be_old(struct kafka_frontend *f);

/* Closes the connection once the responses to the requests so far are sent. */
void kafka_conn_drain(struct kafka_conn *c);
/* Logs why the node ends the connection. At most ten such lines are written in a second. */
void kafka_conn_warn(struct kafka_conn *c, const char *format, ...) PRINTF_LIKE(2, 3);
