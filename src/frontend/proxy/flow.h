/* A flow is a client's connection, and the connection to the backend that serves it now.
 *
 * Events only set flags. A protocol's `run` then looks at both connections and does all that it
 * can. It runs again after each event, when a full output has room, and after the deadline. */
#pragma once

#include "base/prng.h"
#include "frontend/proxy/pool.h"
#include "runtime/env/env.h"

#define LEG_INPUT_BYTES  (66 * KIB) /* holds the longest inline request of RESP */
#define LEG_OUTPUT_BYTES (64 * KIB) /* at this much, no further input is taken */
#define CONNECT_TIMEOUT  (5 * NANOS_SEC)
#define ATTEMPTS_MAX     4

struct http_parser;
struct flow;

struct leg { /* one side of a flow */
    struct stream stream;
    bool is_connected;
    bool has_ended;  /* the peer has sent its last byte */
    bool is_closed;  /* env has released the stream; `in` may still hold bytes */
    bool is_shut;    /* this side sends no more */
    bool is_stalled; /* the protocol waits for room in `out` */
};

struct upstream {
    struct leg leg;
    struct backend *backend;
    struct flow *flow;          /* NULL: it is idle or closing */
    struct http_parser *parser; /* owned; made by the HTTP protocol */
    bool names_client;          /* by a PROXY header, so no other client may use it */
    bool is_reused;
    nanos deadline;    /* without a flow */
    struct list link;  /* in flows.upstreams */
    struct list idle;  /* in backend.idle or flow.idle */
    struct list spare; /* in flows.spare, while it is idle */
};

struct protocol {
    const char *name;
    size_t flow_bytes; /* of the struct that begins with struct flow */
    const char *busy;  /* the refusal at the limit of clients; NULL: none */
    const char *wants_tls;
    void (*start)(struct flow *s); /* optional, as is `done` */
    void (*run)(struct flow *s);
    void (*done)(struct flow *s);
};

extern const struct protocol http_protocol, resp_proxy_protocol, tcp_protocol, dns_protocol;

struct endpoint { /* a listening address */
    struct listener listener;
    const struct protocol *protocol;
    struct pool **pools; /* owned array; only HTTP has more than one */
    u32 pool_count, pool_cap;
    void *context;              /* the protocol's */
    struct datagrams datagrams; /* of DNS */
    struct list link;           /* in proxy.endpoints */
    u32 flow_count;
    bool is_closed; /* the endpoint stays until its flows have ended */
};

struct flows {
    struct env *env;
    nanos now;
    struct prng prng;
    u32 client_kind, upstream_kind; /* of their streams */
    struct list all, ready, upstreams;
    struct list spare; /* all idle upstreams, the oldest first */
    u32 count, upstream_count;
    u32 count_max; /* of clients; idle upstreams are closed so that it holds for upstreams too */
    bool is_stopping;
    bool nodes_keep_state; /* some keyspace gives guarantees that are tied to a connection */
    u64 accepted, rejected;
};

struct flow {
    struct leg client;
    struct flows *flows;
    struct endpoint *endpoint;
    enum { FLOW_OPEN, FLOW_LINGERING, FLOW_CLOSING } state;
    nanos deadline;
    char client_host[48];
    struct list link, ready, idle;

    /* The current request; for RESP and TCP, the current connection to a backend. */
    struct pool *pool;
    struct upstream *upstream;
    u64 key, tried[ATTEMPTS_MAX];
    u32 attempts;
    nanos began_at, sent_at; /* of the attempt */
    bool is_probe, has_verdict;
};

/* ---- for the proxy's loop ---- */

void flows_init(struct flows *all, struct env *env);
void flows_done(struct flows *all);
void flows_accept(struct flows *all, struct endpoint *e, void *pending);
void flows_on_event(struct flows *all, const struct env_event *event);
void flows_sweep(struct flows *all); /* looks at deadlines */
void flows_wake_all(struct flows *all);
void flows_stop(struct flows *all);
bool flows_run(struct flows *all); /* true: some have more work */

/* ---- for protocols ---- */

static inline bool leg_is_over(const struct leg *l) { return l->has_ended || l->is_closed; }

static inline bool leg_has_room(struct leg *l)
{
    l->is_stalled = l->stream.out.len >= LEG_OUTPUT_BYTES;
    return !l->is_stalled;
}

/* The protocol then closes the connection once nothing is under way. */
static inline bool flow_is_stopping(const struct flow *s) { return s->endpoint->is_closed; }

static inline bool flow_is_late(const struct flow *s) { return s->flows->now >= s->deadline; }

static inline void flow_set_timeout(struct flow *s, nanos timeout) /* 0: none */
{
    s->deadline = timeout ? s->flows->now + timeout : NANOS_NEVER;
}

/* Gives the flow an upstream, which may still be connecting. `key` counts only for a hashing
 * route. False: no backend is available. */
bool flow_begin(struct flow *s, struct pool *pool, str key);
/* Replaces the upstream. False: there is none now, for lack of attempts, budget or backends. */
bool flow_retry(struct flow *s);
/* Reports the attempt to the backend's breaker and latency average. Only the first call counts. */
void flow_judge(struct flow *s, bool is_success);
/* As a failure. If the backend has accepted the connection, the request may be the cause. */
void flow_judge_failed_request(struct flow *s);

enum upstream_fate { UPSTREAM_ABORT, UPSTREAM_FLUSH, UPSTREAM_KEEP };
void flow_release(struct flow *s, enum upstream_fate fate);

/* Copies bytes in both directions, passes half-closes on, and closes the flow at the end. */
void flow_relay(struct flow *s);

/* Both send the remaining output. A linger also reads on for a moment, because a close with unread
 * input would reset the connection and could destroy that output. */
void flow_close(struct flow *s);
void flow_linger(struct flow *s);
