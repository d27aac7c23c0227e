/* A member of a group of KIP-848. It takes a while to give up a log, and reports the log as owned
 * until then. */
#include "verify/sim/kafka/member.h"

#define REVOKE_TIME_MAX (800 * NANOS_MS)

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1 };

struct incremental_member {
    struct group_member base;
    u32 ids;                /* that it has made */
    kafka_log_set assigned; /* by the latest response */
    nanos revoked_at;       /* it gives up the other logs; 0: it has none */
    nanos settled_at;       /* the latest request was sent that left nothing to give up */
};

static struct kafka_consumer_group_heartbeat_topic_partitions_array owned_logs(struct client *c)
{
    const struct incremental_member *m = c->state;
    struct kafka_consumer_group_heartbeat_topic_partitions_array out = KAFKA_NEW_ARRAY(
        broker_arena(c), consumer_group_heartbeat_topic_partitions, SIM_LOGS);

    out.count = 0;
    SIM_EACH_LOG(log, m->base.now.logs)
    {
        struct kafka_consumer_group_heartbeat_topic_partitions *t = &out.at[out.count++];
        t->topic_id = sim_topic_of(c, log)->id;
        t->partitions = kafka_new_i32_array(broker_arena(c), 1);
        t->partitions.at[0] = sim_partition_of(log);
    }
    return out;
}

/* Every heartbeat has all fields, as a client's has after an error. */
static void heartbeat(struct client *c, i32 epoch)
{
    const struct incremental_member *m = c->state;
    const struct kafka_consumer_group_heartbeat_request request = {
        .group_id = member_group_id(c),
        .member_id = str_of(m->base.now.id),
        .member_epoch = epoch,
        .rebalance_timeout_ms = SIM_MEMBER_TIMEOUT_MS,
        .subscribed_topic_names = member_topics(c),
        .server_assignor = c->host->world->seed % 2 ? STR("range") : STR("uniform"),
        .topic_partitions = owned_logs(c)};

    broker_send(c, KAFKA_API_CONSUMER_GROUP_HEARTBEAT,
                broker_version(c, KAFKA_API_CONSUMER_GROUP_HEARTBEAT, 0), epoch == EPOCH_LEAVE,
                &request);
}

static void start_over(struct client *c)
{
    struct incremental_member *m = c->state;

    m->base.now.epoch = EPOCH_JOIN;
    m->assigned = 0;
    m->revoked_at = 0;
}

static void turn(struct client *c)
{
    struct incremental_member *m = c->state;

    if (!member_begin_turn(c, SIM_GROUP_INCREMENTAL)) return;
    if (m->revoked_at && client_now(c) >= m->revoked_at) {
        member_own(c, m->base.now.logs & m->assigned, m->settled_at);
        m->revoked_at = 0;
    }
    if (!m->base.now.id[0])
        member_set_id(c, kafka_printf(broker_arena(c), "c%u.%u", c->number, ++m->ids));
    if (m->base.now.epoch != EPOCH_JOIN && member_wants_to_leave(c)) {
        heartbeat(c, EPOCH_LEAVE);
        member_set_id(c, STR(""));
        start_over(c);
        return;
    }
    heartbeat(c, m->base.now.epoch);
    member_work(c);
}

/* A topic that no client has seen in the metadata yet is left out. */
static kafka_log_set logs_of(struct client *c,
                             const struct kafka_consumer_group_heartbeat_assignment *assignment)
{
    kafka_log_set logs = 0;

    for (u32 i = 0; i < assignment->topic_partitions.count; i++) {
        const struct kafka_consumer_group_heartbeat_topic_partitions *t =
            &assignment->topic_partitions.at[i];
        bool is_known = false;
        for (u32 k = 0; k < SIM_TOPICS; k++)
            is_known |= kafka_uuid_equal(sim_kafka_of(c)->topics[k].id, t->topic_id);
        for (u32 k = 0; is_known && k < t->partitions.count; k++)
            logs |= BIT(broker_log_named(c, STR(""), t->topic_id, t->partitions.at[k]));
    }
    return logs;
}

/* The rebalance timeout runs while the member has logs to give up, so such a heartbeat does not
 * extend its ownership. */
static void on_heartbeat(struct client *c, const struct broker_response *r)
{
    const struct kafka_consumer_group_heartbeat_response *response = r->body;
    struct incremental_member *m = c->state;
    i16 error = response->error_code;

    world_say(c->host->world, c->host, "kafka: heartbeat of %s at n%u: %s, epoch %d",
              m->base.now.id, c->node, kafka_error_name(error), response->member_epoch);
    if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_FENCED_MEMBER_EPOCH) {
        member_on_evicted(c);
        start_over(c);
    } else if (error && !member_retries(c, error)) {
        broker_fail(c, r, error);
    }
    if (error) return;
    m->base.now.epoch = response->member_epoch;
    if (response->assignment) m->assigned = logs_of(c, response->assignment);
    if (!(m->base.now.logs & ~m->assigned)) {
        m->revoked_at = 0;
        m->settled_at = r->sent_at;
        member_own(c, m->assigned, r->sent_at);
    } else if (!m->revoked_at) {
        m->revoked_at = client_now(c) + prng_below(&c->chance, REVOKE_TIME_MAX);
    }
}

static void on_response(struct client *c, const struct broker_response *r)
{
    bool has_left = r->tag;

    if (r->key != KAFKA_API_CONSUMER_GROUP_HEARTBEAT)
        member_on_response(c, r);
    else if (!has_left)
        on_heartbeat(c, r);
}

const struct broker_workload broker_incremental_member = {
    BROKER_WORKLOAD("kafka-incremental-member", struct incremental_member, NULL), turn,
    on_response};
