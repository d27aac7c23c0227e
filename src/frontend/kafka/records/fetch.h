/* The state of Fetch requests. Every request works on a session: the partitions that it asks for,
 * in the order in which they get their share of the response. A session that the client wants to
 * keep is cached while memory allows (KIP-227); any other ends with its request. */
#pragma once

#include "frontend/kafka/records/records_internal.h"
#include "runtime/env/run_queue.h"
#include "server/host/parts.h"

#define FETCH_TOPIC_IDS_SINCE 13

struct fetch_topic {
    struct hash_link link;
    u32 partition_count;
    u64 pass; /* `found` is valid during this pass over the partitions */
    struct kafka_topic found;
    str key; /* the name, or the 16 bytes of the id; it follows the struct */
};

enum fetch_source {
    FETCH_LEADER,   /* this node's replica leads */
    FETCH_FOLLOWER, /* this node's replica follows, in the client's rack */
    FETCH_REMOTE,   /* the leader has no Kafka listener, and this node forwards */
};

/* What the running request has found in a partition. Zero between requests. */
struct fetch_progress {
    u64 part;
    enum fetch_source source;
    enum kafka_error error;
    struct topic_offsets offsets;
    u64 next_offset; /* after `records` */
    struct buf records;
    struct buf aborted; /* the transactions that overlap `records`, as topic_fetched has them */
    u32 reserved_bytes; /* of the response, for a read under way */
    struct kafka_partition_data *result; /* NULL: the response does not list it */
    node_id preferred_replica;
    bool has_offsets;
    bool is_full; /* it gets no more records in this response */
};

struct fetch_partition {
    struct fetch_session *session;
    struct fetch_topic *topic;
    struct hash_link link;
    struct list order;

    i32 index, leader_epoch, bytes_max; /* as the client last sent them */
    i64 offset;
    struct topic_offsets sent; /* in the last response that had this partition */
    bool has_sent;

    struct fetch_progress progress;
    struct partition_watch watch; /* while the request waits at the leader */
};

struct fetch_session {
    i32 id, epoch; /* id 0: not cached. The epoch is that of the next request */
    u64 owner;     /* kafka_user_key. To another user, the session does not exist */
    bool uses_topic_ids;
    struct hash_table topics, partitions;
    struct list order;
    size_t bytes;
    struct kafka_call *call; /* that works on it; NULL: none */

    struct hash_link link; /* while cached */
    struct list by_use;
    nanos used_at;
};

struct kafka_fetches {
    struct hash_table sessions;
    struct list by_use; /* of the sessions, least recently used first */
    size_t session_bytes, session_bytes_max;
    u64 sessions_refused, sessions_evicted;

    u64 passes, waiting;
    size_t record_bytes;      /* that unanswered requests hold or have reserved */
    size_t waiting_bytes_max; /* above so many record_bytes, no request waits with records */
    size_t response_bytes_max;
};

struct kafka_fetch { /* call->state */
    struct kafka_call *call;
    struct fetch_session *session;
    bool is_incremental;
    bool has_too_many; /* partitions: more than a cluster can have */
    nanos wait_until;
    nanos pass_at; /* a fresh reading of the clock, for leases */
    size_t bytes, reserved_bytes, bytes_max;
    bool must_answer; /* the client has to act on something, or the response is full */
    bool needs_pass;  /* some partition can be read only after the reads under way */
    bool is_waiting;
    struct fair_item woken;
    struct {                  /* fetch_memory.c */
        size_t counted_bytes; /* in the node's budget */
        size_t needed_bytes;  /* of a first batch that did not fit; 0: none */
        size_t granted_bytes; /* reserved for that batch, until it is read again */
        struct list link;     /* in frontend->awaiting_memory */
        nanos since;
    } memory;
};

/* ---- fetch_session.c ---- */

/* A request calls these three in order. Until the third, its session is not in the cache, so a
 * worker thread may apply the request's changes to it. */
enum kafka_error fetch_session_begin(struct kafka_fetch *fetch);
void fetch_session_update(struct kafka_call *call);
enum kafka_error fetch_session_cache(struct kafka_fetch *fetch);
void fetch_session_end(struct kafka_fetches *all, struct fetch_session *s);
void fetch_sessions_expire(struct kafka_fetches *all, nanos now); /* NANOS_NEVER: all of them */

/* ---- fetch_read.c ---- */

/* One pass over the partitions, which takes what is in memory and starts reads for the rest.
 * Returns whether it has started any. */
bool fetch_read_partitions(struct kafka_fetch *fetch);
struct topic_request fetch_request_for(const struct fetch_partition *p, size_t bytes_max, u8 flags);
/* False: `h` is NULL, has no replica here, or is being restored. */
bool fetch_local_offsets(const struct partition *h, struct topic_offsets *out);
/* Of these offsets, the one up to which the request may read. */
u64 fetch_visible_end(const struct fetch_partition *p, const struct topic_offsets *offsets);
void fetch_fail(struct fetch_partition *p, enum kafka_error error);

/* ---- fetch_memory.c ---- */

/* Counts `bytes` and `reserved_bytes` in the node's budget. Call it whenever they have changed. */
void fetch_count_memory(struct kafka_fetch *fetch);
/* How many of `wanted` more bytes the request may read. */
size_t fetch_memory_left(const struct kafka_fetch *fetch, size_t wanted);
/* A read that had memory for `allowed` bytes has returned `bytes`. False: the caller drops them,
 * and the request reads nothing more before fetch_await_memory. */
bool fetch_may_keep(struct kafka_fetch *fetch, size_t bytes, size_t allowed);
void fetch_await_memory(struct kafka_fetch *fetch);
bool fetch_can_grant_memory(const struct kafka_frontend *f);
/* Ends the wait of the oldest request, which the caller resumes. NULL: none can go on. */
struct kafka_fetch *fetch_grant_memory(struct kafka_frontend *f);
void fetch_return_grant(struct kafka_fetch *fetch);
void fetch_free_records(struct kafka_fetch *fetch); /* also ends a wait for memory */

/* ---- fetch_response.c ---- */

void fetch_respond(struct kafka_fetch *fetch);

/* ---- fetch.c ---- */

void kafka_handle_fetch(struct kafka_call *call);
void kafka_release_fetch(struct kafka_call *call);
void kafka_resume_fetches(struct kafka_frontend *f); /* those that were woken */

static inline struct fetch_partition *fetch_partition_at(struct list *order)
{
    return CONTAINER_OF(order, struct fetch_partition, order);
}

static inline struct kafka_fetch *fetch_of(const struct fetch_partition *p)
{
    return p->session->call->state;
}
