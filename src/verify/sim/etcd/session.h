/* One simulated client's HTTP/2 connection to an etcd listener. The session sends requests, keeps
 * a watch stream and a keep-alive stream, and writes all that it learns into the history.
 *
 * Calls overlap and a Lock waits for long, so the session keeps its own pending calls. To client.c
 * all input is unsolicited. */
#pragma once

#include "verify/check/etcd/history.h"
#include "verify/sim/client.h"
#include "wire/etcd/messages.h"
#include "wire/grpc/client.h"

#define SESSION_CALLS_MAX    16
#define SESSION_WATCHERS_MAX 4
#define SESSION_ALL_KEYS     ((struct etcd_span){STR("\0"), STR("\0")})

struct sim_etcd { /* shared by all sessions of a world */
    struct etcd_history history;
    struct client *recorder;
    i64 recorded;  /* the recorder has all events up to here; no client compacts beyond */
    i64 told;      /* the highest revision in any response */
    i64 compacted; /* the highest acknowledged compaction */
    i64 lease_count;
    bool is_finishing, has_last_read;
};

struct session_watcher {
    struct etcd_watch_record *record; /* NULL: the slot is free */
    i64 id;
    nanos asked;
    i64 next_revision; /* to resume at, also after the slot is freed; 0: from now */
    bool was_compacted;
};

struct session_call {
    u32 number;
    struct etcd_record *record;
};

struct session {
    struct grpc_client *grpc;
    u32 endpoint;
    struct session_call calls[SESSION_CALLS_MAX]; /* the oldest first */
    u32 call_count;
    u32 renew_stream; /* the number of its call; 0: not open */

    u32 watch_stream;
    struct session_watcher watchers[SESSION_WATCHERS_MAX];
    i64 watch_count;
    bool has_watched;     /* the stream has had a response */
    nanos progress_asked; /* 0: no request is open */
    nanos stalled_until;  /* the client reads nothing of the watch stream */
};

struct session_workload {
    struct workload base;
    bool needs_leader; /* its watch stream ends when the node has no leader */
    /* Called after each pause. It may shorten the next pause in client.next_at. */
    void (*turn)(struct client *c);
    /* The result may be unknown. `message` is NULL unless the result is OK. Optional. */
    void (*on_reply)(struct client *c, const struct etcd_record *r, const void *message);
    void (*on_notice)(struct client *c, const struct etcd_notice *n); /* optional */
};

#define SESSION_WORKLOAD(title, state)                                                             \
    {                                                                                              \
        .name = (title), .protocol = &session_protocol, .state_bytes = sizeof(state),              \
        .turn = session_turn, .lost = session_lost                                                 \
    }

extern const struct client_protocol session_protocol;
void session_turn(struct client *c);
void session_lost(struct client *c);
void session_done(struct client *c);

static inline struct session *session_of(const struct client *c) { return c->protocol_state; }
static inline struct sim_etcd *session_shared(const struct client *c)
{
    return c->host->world->etcd;
}
static inline const struct session_workload *session_workload_of(const struct client *c)
{
    return (const struct session_workload *)c->workload;
}

/* ---- for workloads; strings and arrays of a request must be the history's ---- */

str session_text(struct client *c, const char *format, ...) PRINTF_LIKE(2, 3);
str session_value(struct client *c);           /* unique */
i64 session_recent_revision(struct client *c); /* often at an edge of the readable ones */
struct etcd_steps session_steps(struct client *c, const struct etcd_step *steps, u32 count);

/* Each call ends in on_reply once. */
void session_call(struct client *c, const struct etcd_record *request);
void session_kv(struct client *c, const struct etcd_step *step);
i64 session_grant(struct client *c, i64 ttl_sec); /* returns the new lease's id */
void session_note_revision(struct client *c, i64 revision);

/* watch_stream.c */
void session_watch(struct client *c, u32 slot, const struct etcd_watch_record *request);
void session_cancel_watch(struct client *c, u32 slot);
void session_request_progress(struct client *c); /* unless a request is open */
void session_stall(struct client *c, nanos time);
void session_on_watch_event(struct client *c, const struct grpc_client_event *event);
void session_watch_turn(struct client *c, nanos timeout);
void session_watch_lost(struct client *c);

/* messages.c */
void session_encode(struct client *c, const struct etcd_record *r, struct buf *out);
/* True: the message is not the last of a RangeStream, and its rows were added to r->reply. */
bool session_read_piece(struct client *c, const ProtobufCMessage *message, struct etcd_record *r);
void session_read_reply(struct client *c, const void *message, struct etcd_record *r);
struct etcd_kv session_read_kv(struct client *c, const Mvccpb__KeyValue *kv); /* NULL: zeros */
/* Sets the path and the type of the response. */
struct grpc_client_request session_method(const struct etcd_record *r);
