/* What the files of this folder share. */
#pragma once

#include "frontend/kafka/authorize.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/records/records.h"
#include "model/core/topics.h"
#include "model/topic/reply.h"
#include "wire/kafka/messages/data.h"

/* ---- lookup.c ---- */

struct kafka_topic {
    const struct core_keyspace *keyspace; /* borrowed from the map; NULL with an error */
    enum kafka_error error;
    bool is_internal; /* the empty topic of listed.h; `error` is the answer to a write */
};

/* Both check the client's right to `op`. */
struct kafka_topic kafka_topic_named(struct kafka_call *call, enum kafka_operation op, str name);
struct kafka_topic kafka_topic_with_id(struct kafka_call *call, enum kafka_operation op,
                                       struct kafka_uuid id);
/* kafka_topic_named for a slice. It keeps an error in `at`, so that a refusal is logged once. */
struct kafka_topic kafka_topic_of_slice(struct kafka_call *call, enum kafka_operation op, str name,
                                        struct kafka_slice *at);
/* The same by `id`, unless that is NULL. */
struct kafka_topic kafka_find_topic_of_slice(struct kafka_call *call, enum kafka_operation op,
                                             str name, const struct kafka_uuid *id,
                                             struct kafka_slice *at);

#define KAFKA_ANY_EPOCH      (-1)
#define KAFKA_READ_COMMITTED 1 /* isolation_level */

/* `epoch` is the leader epoch that the client knows. *out is set whenever the partition exists. */
enum kafka_error kafka_find_partition(struct kafka_call *call, struct kafka_topic topic, i32 index,
                                      i32 epoch, const struct core_part **out);
/* The same, and this node must be the partition's broker. */
enum kafka_error kafka_find_led_partition(struct kafka_call *call, struct kafka_topic topic,
                                          i32 index, i32 epoch, const struct core_part **out);

/* After an error that sends the client elsewhere, names the leader and adds its address to
 * `endpoints` (KIP-951). */
void kafka_hint_leader(struct kafka_call *call, const struct core_part *p, enum kafka_error error,
                       struct kafka_leader_id_and_epoch *leader,
                       struct kafka_node_endpoint_array *endpoints);

str kafka_topic_body(struct kafka_call *call, const struct topic_request *request); /* kafka_body */
enum kafka_error kafka_error_of_topic_status(u8 status);
/* *out is zero if there is no reply. */
enum kafka_error kafka_decode_topic_reply(const struct kafka_reply *reply, struct topic_reply *out);

/* ---- produce.c ---- */

struct produce_batch;
struct kafka_produce {
    struct produce_batch *batches; /* that go to a partition, in the order of the request */
    u32 count;
    enum kafka_error first_error;
    bool wants_response;
    bool is_wide;                  /* its topics and partitions take several iterations */
    str transactional_id;          /* in the call's arena; null: none that the client may use */
    struct produce_traces *traces; /* in the call's arena; NULL: the node traces nothing */
};
void kafka_handle_produce(struct kafka_call *call);
void kafka_release_produce(struct kafka_call *call);

/* ---- produce_trace.c ---- */

struct produce_traces { /* the contexts in the records of one request */
    bool has_any;       /* sampled or not */
    u32 count;
    struct trace_context sampled[1 + TRACE_LINKS_MAX];
};
void produce_traces_note(void *traces, str headers); /* as kafka_batch_rules.on_headers */
void produce_traces_begin(struct kafka_call *call, const struct produce_traces *traces);

/* ---- producer_ids.c ---- */

bool kafka_producer_may_predate(i64 id, u64 unix_s);

struct kafka_producer_ids {
    u64 next, end; /* this node's block of the cluster's counter */
    nanos expires_at;
};
/* `done` gets an id that nobody has had, or -1 if the metadata service does not answer. It may run
 * inside this function. */
typedef void (*kafka_producer_id_fn)(struct kafka_call *call, i64 id);
void kafka_take_producer_id(struct kafka_call *call, kafka_producer_id_fn done);
void kafka_handle_init_producer_id(struct kafka_call *call);

/* ---- offsets.c ---- */

void kafka_handle_list_offsets(struct kafka_call *call);
void kafka_handle_offset_for_leader_epoch(struct kafka_call *call);
void kafka_handle_delete_records(struct kafka_call *call);
void kafka_handle_describe_producers(struct kafka_call *call);
