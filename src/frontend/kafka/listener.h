/* What the files of the listener call in each other. Handlers do not include this. */
#pragma once

#include "frontend/kafka/call.h"

/* ---- services.c ---- */

extern const struct kafka_service *const kafka_services[]; /* NULL ends it */

void kafka_handle_metadata(struct kafka_call *call);
/* Stands in for any version of ApiVersions that the node does not serve. */
extern const struct kafka_handler kafka_unknown_version_handler;

/* ---- conn.c ---- */

void kafka_conn_accept(struct kafka_frontend *f, struct kafka_listener *l, void *pending);
void kafka_conn_on_event(struct kafka_conn *c, enum env_event_kind kind);
void kafka_conn_free(struct kafka_conn *c);
void kafka_conn_touch(struct kafka_conn *c); /* the flush of this iteration visits it */
void kafka_conn_pause(struct kafka_conn *c, nanos until);
void kafka_conn_close(struct kafka_conn *c); /* after what is in stream.out; it may still parse */
void kafka_conn_abort(struct kafka_conn *c); /* at once, and it parses no more */
void kafka_conn_cancel_waits(struct kafka_conn *c);
void kafka_conns_turn(struct kafka_frontend *f);
void kafka_conns_flush(struct kafka_frontend *f);

/* ---- input.c ---- */

extern const struct admission_ops kafka_admission_ops;

/* The complete frame at the start of the input, without its prefix. */
str kafka_next_frame(const struct kafka_conn *c);
void kafka_consume_frame(struct kafka_conn *c);
void kafka_refuse_undecodable(struct kafka_conn *c, const struct kafka_handler *handler, err e);

/* ---- call.c ---- */

/* Decodes and consumes the next frame, and runs the handler. An error of the decoder starts nothing.
 * A large or wide frame is consumed and decoded later, and an error in that frame cancels the call. */
MUST_USE err kafka_call_start(struct kafka_conn *c, const struct kafka_handler *handler);
void kafka_call_cancel(struct kafka_call *call); /* its connection closes in place of a response */
void kafka_call_settle(struct kafka_call *call); /* after a step: perhaps runs its `then` */
void kafka_call_end_job(struct kafka_call *call);
void kafka_calls_free_ended(struct kafka_frontend *f);

/* ---- call_memory.c ---- */

size_t kafka_decoded_bytes_max(const struct kafka_frontend *f); /* of one request; any thread */
/* Of a request that is decoded at once. A wider request waits for the overdraft. */
size_t kafka_inline_decoded_bytes_max(const struct kafka_frontend *f);
void kafka_call_count(struct kafka_call *call, size_t bytes); /* all that it holds */
void kafka_call_count_arena(struct kafka_call *call);
/* Counts bytes of a growing response. False: the response is large, and the node has no room. */
bool kafka_call_reserve(struct kafka_call *call, size_t bytes);
bool kafka_call_reserve_arena(struct kafka_call *call); /* the same, for the arena's growth */
/* Counts the input of a closed connection, which admission does not. False: the node has no room. */
bool kafka_call_reserve_input(struct kafka_call *call);
/* Before a job or a time slice that cannot be refused. False: the call waits, and then runs `retry`. */
bool kafka_call_may_grow(struct kafka_call *call, kafka_step_fn retry, void *context);
void kafka_call_has_grown(struct kafka_call *call); /* after that job or time slice */
/* If the call has the overdraft, it keeps the overdraft until it ends. */
void kafka_call_keep_overdraft(struct kafka_call *call);
/* Gives an overdraft that its call no longer needs to the call that has waited longest. */
void kafka_overdraft_pass_on(struct kafka_frontend *f);

/* ---- steps.c, requests.c ---- */

struct kafka_step {
    struct kafka_call *call;
    struct list link;                     /* in the call's steps */
    void (*cancel)(struct kafka_step *s); /* stops the step and frees it */
};

void kafka_step_begin(struct kafka_call *call, struct kafka_step *s,
                      void (*cancel)(struct kafka_step *s));
/* kafka_raise for the oldest waiter. Returns its call, or NULL. */
struct kafka_call *kafka_raise_first(struct kafka_frontend *f, struct kafka_signal *signal);
void kafka_timers_turn(struct kafka_frontend *f);
void kafka_requests_turn(struct kafka_frontend *f);

/* ---- metrics.c ---- */

void kafka_put_metrics(const void *door, struct buf *out);
void kafka_put_status(const void *door, struct buf *out);
