/* One simulated client's connection to a Kafka listener. It logs in, asks for metadata, and then
 * lets its workload send requests. Each request has a random version. */
#pragma once

#include "verify/check/kafka/history.h"
#include "verify/sim/client.h"
#include "wire/kafka/codec.h"
#include "wire/kafka/messages/data.h"

/* ---- what the clients of a world share ---- */

enum sim_topic {
    SIM_TOPIC_EVENTS,
    SIM_TOPIC_RECENT,
    SIM_TOPIC_TABLE,
    SIM_TOPICS,
    SIM_TOPIC_ORDERS = SIM_TOPICS, /* these two are for transactions */
    SIM_TOPIC_BALANCES,
    SIM_TOPIC_JOBS, /* these two are for the work queue */
    SIM_TOPIC_FAILED,
    SIM_ALL_TOPICS
};
enum sim_area { SIM_RECORDS, SIM_TRANSACTIONS, SIM_QUEUES }; /* each has topics of its own */
enum sim_group { SIM_GROUP_CLASSIC, SIM_GROUP_INCREMENTAL, SIM_GROUPS };

#define SIM_TOPIC_PARTITIONS 4 /* at most. A log's number is topic * this + partition */
#define SIM_LOGS             (SIM_ALL_TOPICS * SIM_TOPIC_PARTITIONS)
#define SIM_MEMBERS          2 /* of a group */
#define SIM_KAFKA_PORT       9092
/* Of sessions and rebalances. A JoinGroup must be answered before client.c hangs up. */
#define SIM_MEMBER_TIMEOUT_MS 3000

enum sim_kafka_phase {
    SIM_KAFKA_RUNNING,
    SIM_KAFKA_SETTLING, /* after healing: the last writes and commits */
    SIM_KAFKA_READING,  /* the last reads */
};

struct sim_topic_info {
    str name;
    struct kafka_uuid id; /* zeros until a client has seen the topic */
    u32 partitions;       /* in the end */
};

struct sim_kafka_progress { /* since the faults ended */
    kafka_log_set written;
    kafka_log_set owned[SIM_GROUPS][SIM_MEMBERS], committed[SIM_GROUPS];
    kafka_log_set listed, consumed; /* `end` is final; the consumer has reached it */
    u32 scanned[SIM_LOGS];          /* a bit for each host whose replica has delivered the log */
    u32 hosts_visited;
    bool has_read_commits[SIM_GROUPS];
    u32 transacted, has_stable_offset;   /* a bit for each transactional id */
    kafka_log_set read_committed;        /* to the end offset */
    u32 job_keys_written, job_keys_read; /* a bit for each */
    bool has_read_jobs, is_queue_empty;
};

struct sim_kafka {
    struct kafka_history history;
    struct sim_topic_info topics[SIM_ALL_TOPICS];
    u32 replicas;                       /* of each partition */
    i64 start[SIM_LOGS], end[SIM_LOGS]; /* the greatest that any client was told */
    u32 first_key[SIM_LOGS];            /* producers write a few keys from this one on */
    u32 connection_count, source_count, unanswered_batches, member_count[SIM_GROUPS];
    bool has_transactions, has_queue;
    bool has_share_group; /* the queue's topics and settings exist */
    u32 transactional_producers;
    bool is_configured, is_complete; /* the cluster has its settings; and all partitions */
    u32 may_lack_files;              /* a bit for each host whose faults explain a damaged file */
    u64 snapshots, repairs;          /* that replicas of topics have completed */
    enum sim_kafka_phase phase;
    struct sim_kafka_progress progress;
};

static inline struct sim_kafka *sim_kafka_of(const struct client *c)
{
    return c->host->world->kafka;
}
static inline struct sim_topic_info *sim_topic_of(const struct client *c, u32 log)
{
    return &sim_kafka_of(c)->topics[log / SIM_TOPIC_PARTITIONS];
}
static inline i32 sim_partition_of(u32 log) { return (i32)(log % SIM_TOPIC_PARTITIONS); }
static inline u32 sim_first_log(kafka_log_set logs) { return (u32)__builtin_ctz(logs); }

#define SIM_EACH_LOG(log, set)                                                                     \
    for (u32 log##_rest = (set), log; log##_rest && ((log) = sim_first_log(log##_rest), true);     \
         log##_rest &= log##_rest - 1)

kafka_log_set sim_kafka_all_logs(const struct sim_kafka *k); /* of SIM_RECORDS */

/* ---- a connection ---- */

struct broker_client {
    struct mem_arena arena; /* of the requests of a turn, or of one response */
    u32 connection;         /* unique in the world */
    i32 correlation_id;
    enum { BROKER_CONNECTED, BROKER_NEEDS_METADATA, BROKER_READY } stage;
    nanos metadata_at, paused_until;
    kafka_log_set known, led_here;
    u32 leaders[SIM_LOGS]; /* hosts; 0: none */
    i32 leader_epochs[SIM_LOGS];
    struct {
        u32 id;        /* kafka_read.source */
        u64 forwarded; /* the node's count of forwarded requests when `id` was given */
    } sources[SIM_LOGS];
};

struct broker_response {
    enum kafka_api_key key;
    i16 version;
    u32 tag;
    nanos sent_at;
    const void *body;
};

struct broker_workload {
    struct workload base;
    void (*turn)(struct client *c); /* no request is pending */
    void (*on_response)(struct client *c, const struct broker_response *r);
    enum sim_area area; /* it knows only these topics */
};

#define BROKER_WORKLOAD(title, state, on_lost)                                                     \
    .base = {.name = (title),                                                                      \
             .protocol = &broker_protocol,                                                         \
             .state_bytes = sizeof(state),                                                         \
             .turn = broker_turn,                                                                  \
             .lost = (on_lost)}

extern const struct client_protocol broker_protocol;
void broker_turn(struct client *c);
void broker_done(struct client *c);

static inline struct broker_client *broker_of(const struct client *c) { return c->protocol_state; }
static inline struct mem_arena *broker_arena(const struct client *c)
{
    return &broker_of(c)->arena;
}

/* ---- for workloads ---- */

i16 broker_version(struct client *c, enum kafka_api_key key, i16 least);
void broker_send(struct client *c, enum kafka_api_key key, i16 version, u32 tag, const void *body);
void broker_send_one_way(struct client *c, enum kafka_api_key key, i16 version, const void *body);
void broker_move_to(struct client *c, u32 host); /* hangs up. 0: to any host */
u32 broker_host_of_port(i32 port);
u32 broker_any_log(struct client *c, kafka_log_set logs);
/* By the id if it is not zero. Any other partition is a violation, and gives log 0. */
u32 broker_log_named(struct client *c, str topic, struct kafka_uuid id, i32 partition);

/* True for the errors of a partition that is elsewhere or unavailable. The metadata is then asked
 * for again. */
bool broker_retries(struct client *c, i16 error);
void broker_fail(struct client *c, const struct broker_response *r, i16 error); /* a violation */

void broker_note_bounds(struct client *c, struct kafka_bounds bounds); /* sets `returned` */

/* administrator.c */
void sim_create_topic(struct client *c, u32 log, u32 partitions);
void sim_on_cluster_changed(struct client *c, const struct broker_response *r, i16 error);

/* sources.c */
void sim_begin_sources(struct client *c);     /* of a new connection */
u32 sim_source_of(struct client *c, u32 log); /* of the fetch that has just returned */

/* records.c */
i64 sim_timestamp_ms(nanos time);
/* Adds a batch of random records to the history. `model` has its log and its producer. */
u32 sim_batch_new(struct client *c, struct kafka_sent_batch model);
str sim_batch_encode(struct client *c, u32 batch, i32 sequence); /* in the arena */
/* Adds a partition of a Fetch response to the history. Returns the consumer's next offset. */
i64 sim_note_fetched(struct client *c, const struct broker_response *r, u32 log, i64 from,
                     const struct kafka_partition_data *data);

/* ---- the workloads ---- */

extern const struct broker_workload broker_administrator;
extern const struct broker_workload broker_idempotent_producer, broker_plain_producer;
extern const struct broker_workload broker_consumer, broker_scanner;
extern const struct broker_workload broker_classic_member, broker_incremental_member;
