/* From the names in a request to a partition, and from the partition's reply to Kafka's error. */
#include "base/mutant.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/records/records_internal.h"

#define ENDPOINTS_MAX 16 /* in one response. Without an address, a client asks for metadata */

static struct kafka_topic with_records(const struct core_keyspace *k)
{
    if (kafka_listed_is_internal(k))
        return (struct kafka_topic){.error = KAFKA_INVALID_TOPIC_EXCEPTION, .is_internal = true};
    return (struct kafka_topic){.keyspace = k,
                                .error = k ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION};
}

struct kafka_topic kafka_topic_named(struct kafka_call *call, enum kafka_operation op, str name)
{
    if (!kafka_authorize(call, op, KAFKA_ON_TOPIC, name))
        return (struct kafka_topic){.error = KAFKA_TOPIC_AUTHORIZATION_FAILED};
    return with_records(kafka_listed_named(kafka_map(call->frontend), name));
}

struct kafka_topic kafka_topic_with_id(struct kafka_call *call, enum kafka_operation op,
                                       struct kafka_uuid id)
{
    const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend), id.bytes);

    if (!k) return (struct kafka_topic){.error = KAFKA_UNKNOWN_TOPIC_ID};
    if (MUTANT(access_kafka_topic_id_needs_only_describe)) op = KAFKA_OP_DESCRIBE;
    if (!kafka_authorize(call, op, KAFKA_ON_TOPIC, kafka_listed_name(k)))
        return (struct kafka_topic){.error = KAFKA_TOPIC_AUTHORIZATION_FAILED};
    return with_records(k);
}

struct kafka_topic kafka_find_topic_of_slice(struct kafka_call *call, enum kafka_operation op,
                                             str name, const struct kafka_uuid *id,
                                             struct kafka_slice *at)
{
    if (at->error) return (struct kafka_topic){.error = at->error};
    struct kafka_topic topic = id ? kafka_topic_with_id(call, op, *id)
                                  : kafka_topic_named(call, op, name);
    if (!topic.is_internal) at->error = topic.error;
    return topic;
}

struct kafka_topic kafka_topic_of_slice(struct kafka_call *call, enum kafka_operation op, str name,
                                        struct kafka_slice *at)
{
    return kafka_find_topic_of_slice(call, op, name, NULL, at);
}

enum kafka_error kafka_find_partition(struct kafka_call *call, struct kafka_topic topic, i32 index,
                                      i32 epoch, const struct core_part **out)
{
    *out = topic.error ? NULL : core_topic_partition(topic.keyspace, index);
    if (!*out) return topic.error ? topic.error : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (epoch < 0) return KAFKA_NONE;

    i32 current = kafka_leader_of(call->frontend, *out).epoch;
    if (epoch < current && !MUTANT(kafka_old_leader_epoch_served)) return KAFKA_FENCED_LEADER_EPOCH;
    return epoch > current ? KAFKA_UNKNOWN_LEADER_EPOCH : KAFKA_NONE;
}

enum kafka_error kafka_find_led_partition(struct kafka_call *call, struct kafka_topic topic,
                                          i32 index, i32 epoch, const struct core_part **out)
{
    struct kafka_frontend *f = call->frontend;
    enum kafka_error error = kafka_find_partition(call, topic, index, epoch, out);

    if (error) return error;
    return kafka_broker_of(f, *out) == f->self->config.self ? KAFKA_NONE
                                                            : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static void add_endpoint(struct kafka_call *call, struct kafka_broker broker,
                         struct kafka_node_endpoint_array *endpoints)
{
    for (u32 i = 0; i < endpoints->count; i++)
        if (endpoints->at[i].node_id == broker.id) return;
    if (endpoints->count == ENDPOINTS_MAX) return;
    if (!endpoints->at) endpoints->at = kafka_alloc(call, ENDPOINTS_MAX, sizeof *endpoints->at);
    endpoints->at[endpoints->count++] = (struct kafka_node_endpoint){
        .node_id = broker.id, .host = broker.host, .port = broker.port, .rack = broker.rack};
}

void kafka_hint_leader(struct kafka_call *call, const struct core_part *p, enum kafka_error error,
                       struct kafka_leader_id_and_epoch *leader,
                       struct kafka_node_endpoint_array *endpoints)
{
    if (!p || (error != KAFKA_NOT_LEADER_OR_FOLLOWER && error != KAFKA_FENCED_LEADER_EPOCH)) return;
    node_id node = kafka_broker_of(call->frontend, p);
    struct kafka_broker broker;
    if (!node || !kafka_find_broker(call, node, &broker)) return;
    leader->leader_id = (i32)node;
    leader->leader_epoch = kafka_leader_of(call->frontend, p).epoch;
    add_endpoint(call, broker, endpoints);
}

str kafka_topic_body(struct kafka_call *call, const struct topic_request *request)
{
    struct buf *body = kafka_body(call);

    topic_request_encode(request, body);
    return buf_str(body);
}

enum kafka_error kafka_error_of_topic_status(u8 status)
{
    switch (status) {
    case TOPIC_OK: return KAFKA_NONE;
    case TOPIC_MALFORMED: return KAFKA_INVALID_REQUEST;
    case TOPIC_BEFORE_START:
    case TOPIC_BEYOND_END: return KAFKA_OFFSET_OUT_OF_RANGE;
    case TOPIC_INVALID_BATCH: return KAFKA_INVALID_RECORD;
    case TOPIC_OUT_OF_SEQUENCE: return KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case TOPIC_OLD_PRODUCER_EPOCH: return KAFKA_INVALID_PRODUCER_EPOCH;
    case TOPIC_TRANSACTION_OPEN:
    case TOPIC_TOO_MANY_PRODUCERS: return KAFKA_NOT_ENOUGH_REPLICAS;
    case TOPIC_OUTSIDE_TRANSACTION:
    case TOPIC_TRANSACTION_ENDED: return KAFKA_INVALID_TXN_STATE;
    case TOPIC_TOO_MANY_QUEUES:
    case TOPIC_TOO_MANY_ABORTS: return KAFKA_POLICY_VIOLATION;
    case TOPIC_UNREADABLE: return KAFKA_STORAGE_ERROR;
    case TOPIC_RESTORING: return KAFKA_LEADER_NOT_AVAILABLE;
    default: return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

enum kafka_error kafka_decode_topic_reply(const struct kafka_reply *reply, struct topic_reply *out)
{
    if (!reply->error && !topic_reply_decode(reply->bytes, out))
        return kafka_error_of_topic_status(out->status);
    *out = (struct topic_reply){0};
    return reply->error ? reply->error : KAFKA_UNKNOWN_SERVER_ERROR;
}
