/* What a handler of a Kafka API works with. A call is one request, from its decoding to its
 * response. The handler fills in `call->response` and calls kafka_respond, at once or from a
 * callback. The connection writes the responses in the order of the requests.
 *
 *     static void on_reply(struct kafka_call *call, void *context, const struct kafka_reply *reply)
 *     {
 *         struct kafka_example_result *result = context;
 *         result->error_code = reply->error;
 *     }
 *
 *     static void handle(struct kafka_call *call)
 *     {
 *         for (each partition)
 *             kafka_read(call, part, KAFKA_LEASE_READ, body, on_reply, &results[i]);
 *         kafka_then(call, kafka_respond);
 *     }
 *
 * A step is a write, a read, a command to the cluster map, a sleep or a job. Its callback runs
 * exactly once and never inside the function that started it, unless the call ends first. When a
 * call ends, its steps are cancelled; a write that has left may still be applied.
 *
 * As in Kafka, a request starts only after the earlier ones of its connection have been answered.
 * kafka_pipeline lifts this rule between requests of one API. */
#pragma once

#include "frontend/kafka/frontend.h"
#include "server/cluster/wish.h"
#include "server/node/traces.h"
#include "wire/kafka/codec.h"

#define KAFKA_LEASE_READ ((struct level){.kind = LEVEL_LEASE})
#define KAFKA_LOCAL_READ ((struct level){.kind = LEVEL_LOCAL})

typedef void (*kafka_call_fn)(struct kafka_call *call);

/* ---- the table of APIs ---- */

enum kafka_api_flags {
    KAFKA_API_BEFORE_LOGIN = BIT(0), /* the guard lets it through on any connection */
    /* It may wait for long, so it is cancelled when its connection closes. Every other call runs to
     * its end, because clients send a last request and close without reading the response. */
    KAFKA_API_WAITS = BIT(1),
    /* Strings and bytes of the request are valid only until `handle` returns. Saves a copy. */
    KAFKA_API_BORROWS = BIT(2),
};

/* A row of a service's table, such as {KAFKA_API_HEARTBEAT, 0, 4, .handle = heartbeat}. */
struct kafka_handler {
    enum kafka_api_key key;
    i32 version_min, version_max; /* advertised by ApiVersions; any other closes the connection */
    kafka_call_fn handle;
    u64 flags;
    size_t state_bytes; /* of call->state */
    /* Optional. The call has been answered or cancelled: free what `state` owns, and leave lists.
     * It runs once for each call that `handle` has seen, and starts no step. */
    kafka_call_fn release;
};

/* A family of APIs, with a row in services.c. All functions are optional. */
struct kafka_service {
    const struct kafka_handler *handlers;
    u32 handler_count;
    /* Only on a node with a Kafka listener. `done` follows the release of all calls. */
    void (*init)(struct kafka_frontend *f);
    void (*done)(struct kafka_frontend *f);
    void (*on_disconnect)(struct kafka_conn *c); /* after the connection's last call */
    void (*turn)(struct kafka_frontend *f);      /* in each event-loop iteration: keep it cheap */
    nanos (*deadline)(const struct kafka_frontend *f);
    void (*metrics)(const struct kafka_frontend *f, struct buf *out);
    void (*status)(const struct kafka_frontend *f,
                   struct buf *out); /* members, each after a comma */
};

/* ---- a call ---- */

struct kafka_call {
    struct kafka_frontend *frontend;
    struct kafka_conn *conn; /* NULL in a background call; outlives its calls */
    const struct kafka_handler *handler;
    i32 version;
    str client_id; /* never null */

    const void *request; /* decoded */
    void *response;      /* starts with the schema's defaults */
    void *state;         /* the handler's, zeroed */
    struct mem_arena arena;

    /* Of the steps started from now on. It starts at now + KAFKA_REQUEST_TIME. */
    nanos deadline;
    /* With KAFKA_API_WAITS: the call is not cancelled now. It asks kafka_is_abandoned instead. */
    bool must_finish;

    /* For quotas. */
    size_t request_bytes;
    size_t record_bytes;   /* produced or fetched */
    size_t expected_bytes; /* of a large response, so that encoding it does not grow the buffer */
    nanos began_at;
    u32 charged_topic; /* the latest one of kafka_charge_topic */
    nanos topic_wait;

    struct audited_topic *audited_topics; /* that have a line in the audit log; in the arena */

    /* The span ends with the call. A handler may name a topic in `traced`, and an error. */
    struct request_trace *trace; /* NULL: the call is not traced */
    struct traced_request traced;

    struct kafka_call_internal internal;
};

#define KAFKA_REQUEST_TIME (7 * NANOS_SEC) /* outlasts an election */

/* Sets call->deadline from a request's timeout_ms, within 1 s and 60 s. */
void kafka_set_timeout(struct kafka_call *call, i32 timeout_ms);

/* Zeroed memory in the call's arena, never NULL. Parts of a response come from KAFKA_NEW_ARRAY. */
void *kafka_alloc(struct kafka_call *call, size_t count, size_t bytes);

/* These three end the call. Its memory stays valid until the end of the event-loop iteration, when
 * the handler's `release` runs. Until then, ending it again or starting a step has no effect.
 *
 * kafka_respond encodes call->response before it returns, so the response may borrow from the
 * cluster map or from a reply. It also sets throttle_time_ms. */
void kafka_respond(struct kafka_call *call);
/* For a response that borrows nothing outside the call. A worker thread encodes a large one. */
void kafka_respond_owned(struct kafka_call *call);
void kafka_finish(struct kafka_call *call); /* without a response: acks=0, or a background call */
/* The protocol has no error for this request: close the connection after the earlier responses.
 * `why` is logged. */
void kafka_disconnect(struct kafka_call *call, const char *why);

/* The client has closed its connection, or the node has. */
static inline bool kafka_is_abandoned(const struct kafka_call *call)
{
    return call->conn->has_input_ended || call->conn->is_closing;
}

/* Later requests of this API on this connection may start now. Call it once the writes are
 * submitted: the writes of a connection to one partition are applied in the order of submission. */
void kafka_pipeline(struct kafka_call *call);

/* A call without a connection or a request, for a service's own work. It starts no handler: the
 * caller starts steps and ends it with kafka_finish. `handler` gives state_bytes and release, and
 * may be NULL. The frontend cancels it when the node stops. */
struct kafka_call *kafka_background_call(struct kafka_frontend *f,
                                         const struct kafka_handler *handler);

/* ---- steps ---- */

/* `next` runs when no step of the call is left, also counting those that callbacks start. That may
 * be inside kafka_then. It runs once, and may start more steps and call kafka_then again. */
void kafka_then(struct kafka_call *call, kafka_call_fn next);
/* Forgets all steps under way, and the function given to kafka_then. The call goes on. */
void kafka_cancel_steps(struct kafka_call *call);

struct kafka_reply {
    /* KAFKA_NONE: `bytes` is the reply of the state machine. Otherwise there is no reply:
     *
     *   KAFKA_REQUEST_TIMED_OUT           a write may have been applied, or may yet be
     *   KAFKA_NOT_LEADER_OR_FOLLOWER      not done: no leader or no quorum in time
     *   KAFKA_UNKNOWN_TOPIC_OR_PARTITION  not done: the cluster map has no such partition
     *   KAFKA_STORAGE_ERROR               not done: the disk is full
     *   KAFKA_NOT_ENOUGH_REPLICAS         not done: the partition is overloaded */
    enum kafka_error error;
    struct outcome outcome; /* the cause of an error; outcome_say puts it into words */
    str bytes;              /* borrowed for the callback */
};
typedef void (*kafka_reply_fn)(struct kafka_call *call, void *context,
                               const struct kafka_reply *reply);

/* An ENTRY_COMMAND with this body, through the gateway of partition `part` (an id of the cluster
 * map). The gateway finds the leader on any node, and applies a write once across elections. The
 * body is copied. A read is not ordered with the writes that are under way. */
void kafka_write(struct kafka_call *call, u64 part, str body, kafka_reply_fn done, void *context);
void kafka_read(struct kafka_call *call, u64 part, struct level level, str body,
                kafka_reply_fn done, void *context);
/* The same for an entry that the caller has made. It takes over the reference. */
void kafka_write_entry(struct kafka_call *call, u64 part, struct rcbuf *entry, kafka_reply_fn done,
                       void *context);
/* An empty scratch buffer for a body, valid until the next kafka_body. */
struct buf *kafka_body(struct kafka_call *call);

/* A command to the metadata service. It is answered as server/cluster/wish.h says: after a change,
 * every living node has the new map. The cluster must be founded (kafka_map). */
typedef void (*kafka_map_fn)(struct kafka_call *call, void *context, const struct wish_answer *a);
void kafka_change_map(struct kafka_call *call, const struct core_command *command,
                      kafka_map_fn done, void *context);

typedef void (*kafka_step_fn)(struct kafka_call *call, void *context);

/* `done` runs at `at` or soon after. It may be NULL, for a delay before kafka_then. */
void kafka_sleep_until(struct kafka_call *call, nanos at, kafka_step_fn done, void *context);

/* Calls `each` for the indexes below `count`, a few in each iteration. It may start steps. */
typedef void (*kafka_item_fn)(struct kafka_call *call, void *context, u32 index);
void kafka_for_each(struct kafka_call *call, u32 count, kafka_item_fn each, void *context);
/* The same for items with small results: hundreds in each iteration. Where kafka_for_each would
 * disconnect for lack of memory, the call waits (call_memory.c). */
#define KAFKA_SMALL_ITEMS_PER_ITERATION 512
void kafka_for_each_small(struct kafka_call *call, u32 count, kafka_item_fn each, void *context);

/* kafka_for_each_small over a list of lists, such as topics and their partitions. `each` gets one
 * slice of an inner list, so a long list takes several calls, between which the map may change:
 *
 *     if (!at->inner) allocate the results of list at->outer;
 *     for (u32 i; kafka_slice_next(at, length, &i);) handle element i;
 */
struct kafka_slice {
    u32 outer, inner;
    enum kafka_error error; /* for the use of `each`; KAFKA_NONE at the start of each inner list */
    u32 budget;             /* elements left for this iteration */
    bool is_paused;         /* the inner list has more elements */
};
typedef void (*kafka_slice_fn)(struct kafka_call *call, void *context, struct kafka_slice *at);
void kafka_for_each_nested(struct kafka_call *call, u32 count, kafka_slice_fn each, void *context);

static inline bool kafka_slice_next(struct kafka_slice *at, u32 length, u32 *out)
{
    at->is_paused = at->inner < length && !at->budget;
    if (at->inner == length || at->is_paused) return false;
    at->budget--;
    *out = at->inner++;
    return true;
}

/* An array of a response whose elements the caller initializes one by one. Unlike KAFKA_NEW_ARRAY,
 * it takes the same time for any count. */
#define KAFKA_UNINIT_ARRAY(call, name, count)                                                      \
    ((struct kafka_##name##_array){                                                                \
        mem_arena_alloc(&(call)->arena, (count) * sizeof(struct kafka_##name)), count})

/* A sleep that ends early when `signal` is raised, which its owner does before it frees it.
 * `signal` may be NULL. */
void kafka_await(struct kafka_call *call, struct kafka_signal *signal, nanos until,
                 kafka_step_fn done, void *context);
void kafka_raise(struct kafka_frontend *f, struct kafka_signal *signal);

/* `run` is called on a worker thread and may use only `context`. If the call ends meanwhile, its
 * arena and the handler's `release` wait for the job. */
void kafka_run_job(struct kafka_call *call, void (*run)(void *context), kafka_step_fn done,
                   void *context);

/* Runs `work` and then `next`, for a client's call that has no step under way. With `is_large`,
 * `work` is a job. So it may use only the call's request, response, state and arena, and the
 * cluster map may have changed when `next` runs. */
void kafka_offload(struct kafka_call *call, bool is_large, kafka_call_fn work, kafka_call_fn next);

#define KAFKA_LARGE_REQUEST_BYTES (128 * KIB)
static inline bool kafka_is_large(const struct kafka_call *call)
{
    return call->request_bytes > KAFKA_LARGE_REQUEST_BYTES;
}

/* A step that another mechanism ends, such as a password check or a queue of waiting calls. The
 * holder calls kafka_unhold once, which may run the function given to kafka_then. If the call ends
 * first, the handler's `release` must make the holder forget it. */
void kafka_hold(struct kafka_call *call);
void kafka_unhold(struct kafka_call *call);
