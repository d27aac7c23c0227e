/* Admission control for the client connections of all protocols on a node: the connection limit,
 * one memory budget, a share for each keyspace, and fair scheduling within an event-loop iteration.
 *
 * The node owns one `struct admission` and calls admission_turn once per iteration. A frontend
 * embeds a `struct admission_frontend` in itself and a `struct admission_conn` in each connection.
 * Admission decides when the input of a connection is parsed, and names the limit behind each
 * refusal. The frontend parses, and words the refusal in its protocol. README.md has the steps. */
#pragma once

#include "base/prng.h"
#include "runtime/env/env.h"
#include "runtime/env/fair_queue.h"
#include "server/admission/bulkhead.h"
#include "server/admission/hot_keys.h"
#include "server/admission/quotas.h"

/* Requests in one iteration, and of one connection in a row. */
#define TURN_REQUESTS_MAX  4096u
#define VISIT_REQUESTS_MAX 256u
/* The same two limits while several keyspaces are active. */
#define TURN_SHARED_MAX 256u
#define QUANTUM         64u

/* Limits of one connection. Above any of them its input is not parsed. */
#define PIPELINE_DEPTH_MAX 1024u      /* unanswered requests */
#define PIPELINE_BYTES_MAX (32 * MIB) /* their bytes; also the expected bytes of their replies */
#define OUTPUT_PAUSE_BYTES MIB        /* unsent output */

#define INPUT_SMALL_BYTES (64 * KIB) /* the largest base allowance */
#define REJECTED_MAX      64u        /* refused connections that stay open to read the refusal */

struct admission_conn;
struct admission_frontend;
struct flow;
struct map;
struct parts;
struct routes;

struct admission_refusal {
    enum limit_id limit; /* limit_rows has its name */
    u32 retry_ms;        /* before admission_jitter */
};

struct admission_progress {
    size_t held_bytes;   /* as for admission_count_replies */
    u64 written_bytes;   /* appended to stream->out since the connection opened */
    size_t parser_bytes; /* memory that the parser holds for the input so far */
    bool is_receiving;   /* the input ends inside a request, and the frontend expects the rest */
};

/* Only admission_turn calls these functions. They may close a connection but must not free it. */
struct admission_ops {
    /* Optional. Starts the iteration, before blocked connections resume. */
    void (*begin_turn)(struct admission_frontend *f);
    /* Optional. Runs after blocked connections resumed and before the first `serve`. True: a reply
     * of this frontend waits for memory that other connections hold. */
    bool (*before_requests)(struct admission_frontend *f);
    /* Parses and starts requests until their cost reaches `max`, the input runs out or
     * admission_check objects. Returns the cost. Below `max`, the connection needs a new wake. */
    u32 (*serve)(struct admission_conn *c, u32 max);

    /* A connection that waited has a higher stream->in.limit: flush it, so that reading resumes. */
    void (*input_granted)(struct admission_conn *c);
    struct admission_progress (*progress)(const struct admission_conn *c);
    /* Others need the memory of a request that arrives too slowly. Refuse the request, discard its
     * bytes and call admission_release_input; or close the connection. */
    void (*evict_request)(struct admission_conn *c, struct admission_refusal why);
    /* Others need the memory of replies that the client does not read. Close the connection
     * without a flush. Admission frees stream->out afterwards. */
    void (*evict_reader)(struct admission_conn *c);
};

/* Frontends read the next three structs, and change them only through the functions below. */

struct admission {
    const struct self *self;
    struct parts *parts;
    struct routes *routes;
    struct bulkhead bulkhead;
    struct quotas quotas;
    struct hot_keys hot_keys;
    struct list frontends;
    u32 count, count_max; /* open connections, without the rejected ones */
    u32 rejected_count;
    nanos wake_at;
    nanos input_at; /* a clock reading from after all buffered input arrived */
    u64 reached[LIMIT_COUNT];
    struct {                           /* scheduler.c */
        struct list flows;             /* one for each keyspace that has connections */
        struct owner *unauthenticated; /* held */
        nanos timed_out_at;            /* when a request last ran out of time */
    } scheduler;
    struct {                              /* input.c */
        struct list established, unknown; /* connections that wait for a larger input buffer */
        struct admission_conn *exempt;    /* the one that grows even when the budget is used up */
        /* The base allowance: each connection may hold this much input, and as many bytes of
         * replies, whatever the others hold. */
        size_t base_bytes;
        u32 base_count; /* the number of connections for which it was computed */
    } input;
    nanos slow_check_at; /* memory.c */
};

struct admission_frontend {
    struct admission *admission;
    const struct admission_ops *ops;
    struct list link;
    struct list connections; /* by admission_conn.link, oldest first */
    u32 count;               /* its part of admission->count */
    struct prng jitter;
};

struct admission_conn {
    struct admission *admission;
    struct admission_frontend *frontend;
    struct stream *stream;
    struct quota_seat *seat;
    struct list link;
    u64 consumed;         /* bytes of input since the connection opened */
    size_t demultiplexed; /* input that waits for `serve` outside stream->in */
    bool is_rejected : 1, is_closed : 1, is_established : 1;
    bool writes : 1;  /* the latest request did; a reader does not wait for the write window */
    bool is_late : 1; /* the latest parsed request is part of the `late` input */
    bool late_continues : 1; /* reading had paused, so more `late` input is still in the socket */
    u8 slow_checks;          /* memory.c: in a row */
    u32 transferred;         /* memory.c: bytes in both directions at the latest check; wraps */
    struct {                 /* scheduler.c */
        struct flow *flow;
        struct fair_item ready; /* without a lane, its link may be in the flow's blocked queue */
        nanos blocked_at;
        u64 partition;  /* whose gateway has no room for the next request; 0: none */
        u64 shed_until; /* an input offset: the requests before it are refused */
    } schedule;
    struct {       /* scheduler.c: input that waited behind requests that timed out */
        u64 until; /* an input offset */
        nanos deadline;
    } late;
    struct { /* input.c */
        struct list link;
        size_t wanted;  /* the stream->in.limit that the request needs; 0: none */
        size_t granted; /* counted in the budget */
    } input;
    struct {           /* memory.c */
        size_t unread; /* bytes of replies, counted in the budget */
    } memory;
};

/* ---- the node ---- */

void admission_init(struct admission *a, const struct self *self, const struct map *map,
                    struct parts *parts);
void admission_done(struct admission *a); /* after all frontends; accepts a zeroed struct */
/* Serves the connections of all frontends for one iteration. True: ready connections remain. */
bool admission_turn(struct admission *a);
nanos admission_deadline(const struct admission *a);
void admission_limits(const struct admission *a, struct limits_now *out);
/* Reports the memory of unanswered requests, large input and unread replies, in pieces. */
void admission_each_holder(struct admission *a,
                           void (*visit)(void *context, u32 keyspace, size_t bytes), void *context);

/* ---- a frontend ---- */

void admission_frontend_init(struct admission_frontend *f, struct admission *a,
                             const struct admission_ops *ops);
void admission_frontend_done(struct admission_frontend *f); /* after all its connections */
void admission_set_count_max(struct admission *a, u32 count);
/* Asks for an iteration at `at` or earlier. Each iteration forgets the request just before
 * `before_requests`. */
void admission_wake_at(struct admission *a, nanos at);
/* Counts an event at a limit. Admission counts the pauses and evictions that it causes; the
 * frontend counts each refusal that it sends. */
void admission_count_limit(struct admission *a, enum limit_id id);
/* A random time from `retry_ms` to twice that, so that refused clients do not return together. */
u64 admission_jitter(struct admission_frontend *f, u64 retry_ms);

/* ---- the life of a connection ---- */

enum admission_verdict {
    ADMISSION_ACCEPT,
    ADMISSION_REJECT, /* at client.connections: accept it as rejected, send the refusal, close it */
    ADMISSION_DROP,   /* at REJECTED_MAX as well: refuse the socket */
};
enum admission_verdict admission_on_connect(struct admission *a);

/* `c` must be zeroed. Initializes stream->in, whose limit belongs to admission from now on. */
void admission_conn_init(struct admission_conn *c, struct admission_frontend *f,
                         struct stream *stream, u32 keyspace, bool is_rejected);
void admission_accept(struct admission_conn *c, void *pending); /* of ENV_ACCEPTED */
/* The connection stays open only to read a refusal, and stops counting towards the limit. */
void admission_reject(struct admission_conn *c);
/* A change takes the connection out of its queue: call it from `serve`, or wake the connection afterwards. */
void admission_set_keyspace(struct admission_conn *c, u32 keyspace);
struct owner *admission_owner(const struct admission_conn *c); /* of that keyspace */
void admission_on_received(struct admission_conn *c);          /* ENV_RECEIVED */
/* ENV_CLOSED. Input that has arrived can still be served. */
void admission_on_closed(struct admission_conn *c);
void admission_conn_done(struct admission_conn *c);

/* ---- scheduling: scheduler.c ---- */

static inline bool admission_is_queued(const struct admission_conn *c)
{
    return !list_is_empty(&c->schedule.ready.link);
}

/* Queues the connection for `serve`, unless it has no input or is queued already. */
void admission_wake(struct admission_conn *c);

/* A protocol with many streams on a connection parses its frames on arrival. It then tells admission
 * how many bytes of requests wait for `serve`, and takes them in place of admission_consume. */
static inline void admission_add_demultiplexed(struct admission_conn *c, size_t bytes)
{
    c->demultiplexed += bytes;
    admission_wake(c);
}

static inline void admission_take_demultiplexed(struct admission_conn *c, size_t bytes)
{
    c->demultiplexed -= bytes;
    c->consumed += bytes;
}

struct admission_backlog { /* the requests of one connection whose replies are not in stream->out */
    u32 requests;
    size_t request_bytes;
    size_t reply_bytes; /* known or estimated */
};

/* May the connection parse another request? LIMIT_NONE: yes. After a LIMIT_CLIENT_* limit, the
 * frontend wakes the connection when a reply is ready or output has drained. After any other limit
 * the connection is blocked, and admission resumes it. */
enum limit_id admission_check(struct admission_conn *c, const struct admission_backlog *backlog);

/* The next `bytes` of the input are a complete request. Returns its cost for `serve`: a large
 * request costs as much as many small ones. */
static inline u32 admission_begin_request(struct admission_conn *c, size_t bytes)
{
    c->is_late = c->consumed + bytes <= c->late.until;
    return 1 + (u32)(bytes / (4 * KIB));
}

/* The client has sent a valid request. Its large requests now go before those of unknown clients. */
static inline void admission_establish(struct admission_conn *c) { c->is_established = true; }

/* Is the current request shed? If so, it must not go to a partition: the frontend answers it with
 * admission_shed_refusal. */
static inline bool admission_is_shed(const struct admission_conn *c)
{
    return c->consumed < c->schedule.shed_until;
}
struct admission_refusal admission_shed_refusal(const struct admission_conn *c);

/* The partition has no gateway_room for the current request. Blocks the connection until it has.
 * The frontend leaves the request in the input and returns from `serve`. */
void admission_wait_for_partition(struct admission_conn *c, u64 partition, enum gateway_kind kind);

/* Charges a request that goes to a gateway to the connection's keyspace. The request keeps the
 * result for share_note_answer and share_give_back, and may outlive the connection. */
struct share *admission_charge(struct admission_conn *c, enum gateway_kind kind,
                               size_t request_bytes);
/* In place of a charge: the request was a read, and is answered already. */
void admission_note_read(struct admission_conn *c);

static inline void admission_consume(struct admission_conn *c, size_t bytes)
{
    buf_consume(&c->stream->in, bytes);
    c->consumed += bytes;
}

/* A request of this connection ran out of time. Requests that have arrived behind it inherit the
 * timeout. Otherwise a long pipeline would fail in batches, each after a timeout of its own. */
void admission_on_timeout(struct admission_conn *c);

/* The deadline that the current request inherits; 0: none. */
static inline nanos admission_inherited_deadline(const struct admission_conn *c)
{
    return c->is_late ? c->late.deadline : 0;
}

/* ---- memory for large requests: input.c ---- */

enum admission_input {
    ADMISSION_INPUT_UNCHANGED,
    ADMISSION_INPUT_GRANTED, /* flush the connection, so that reading resumes */
    ADMISSION_INPUT_QUEUED,  /* the connection starts to wait; `input_granted` follows */
};
/* An incomplete request needs `bytes`, more than stream->in.limit. The limit grows in steps, so call
 * this after each parse that leaves such a request incomplete. */
enum admission_input admission_request_input(struct admission_conn *c, size_t bytes);

static inline bool admission_has_large_input(const struct admission_conn *c)
{
    return c->input.wanted || c->input.granted;
}

/* The connections with the most unread replies will be evicted in the next iteration. */
bool admission_is_overdrawn(const struct admission *a);
/* A large request waits, so a frontend that buffers input itself should evict its slow uploads. */
bool admission_needs_input_memory(const struct admission *a);

/* The large request is consumed: return to the base allowance. */
void admission_release_input(struct admission_conn *c);

/* ---- memory for replies: memory.c ---- */

/* Counts the unread replies in the budget: the stream's output, and `held_bytes` that the frontend
 * holds or reserves elsewhere. Call it whenever they have changed. */
void admission_count_replies(struct admission_conn *c, size_t held_bytes);
bool admission_reply_fits(const struct admission_conn *c, size_t bytes);

static inline bool admission_has_large_output(const struct admission_conn *c)
{
    return c->memory.unread > c->admission->input.base_bytes;
}

/* Something waits for memory: asks for an iteration in time for the next check for slow clients. */
void admission_await_memory(struct admission *a);
