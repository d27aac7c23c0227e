/* DescribeQuorum, about the metadata service. An offset is an epoch of the cluster map, because
 * every node follows the map and reports its epoch to the others. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/brokers.h"
#include "server/peers/peers.h"

#define METADATA_TOPIC "__cluster_metadata"

/* -1: unknown. Peers report the low half of their epoch. */
static i64 epoch_at(struct kafka_frontend *f, node_id node)
{
    i64 own = (i64)core_cluster(kafka_map(f))->epoch;

    if (node == f->self->config.self) return own;
    u32 low = peers_map_epoch(node_peers(f->node), node);
    return low ? own + (i32)(low - (u32)own) : -1;
}

static bool votes(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && p->members[i].role == CORE_VOTER) return true;
    return false;
}

static void describe_replica(struct kafka_frontend *f, node_id node,
                             const struct kafka_quorum_partition *quorum,
                             struct kafka_quorum_replica *out)
{
    i64 epoch = epoch_at(f, node);
    bool is_caught_up = (i32)node == quorum->leader_id || epoch >= quorum->high_watermark;

    out->replica_id = (i32)node;
    out->log_end_offset = is_caught_up ? quorum->high_watermark : epoch;
    if (kafka_node_is_alive(f, node))
        out->last_fetch_timestamp = (i64)(node_time_us(f->node) / 1000);
    if (is_caught_up) out->last_caught_up_timestamp = out->last_fetch_timestamp;
}

static enum kafka_error describe_quorum(struct kafka_call *call, struct kafka_quorum_partition *out)
{
    struct kafka_describe_quorum_response *response = call->response;
    struct kafka_frontend *f = call->frontend;
    const struct core_part *p = core_part(kafka_map(f), CORE_GROUP);
    struct kafka_leader leader = p ? kafka_leader_of(f, p) : (struct kafka_leader){0};
    u32 count;
    const struct core_node *const *nodes = core_nodes(kafka_map(f), &count);

    if (!leader.node || !kafka_node_is_alive(f, leader.node)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    out->leader_id = (i32)leader.node;
    out->leader_epoch = leader.epoch;
    out->high_watermark = epoch_at(f, f->self->config.self);
    if (epoch_at(f, leader.node) > out->high_watermark)
        out->high_watermark = epoch_at(f, leader.node);
    out->current_voters.at = KAFKA_NEW_ARRAY(&call->arena, quorum_replica, count).at;
    out->observers.at = KAFKA_NEW_ARRAY(&call->arena, quorum_replica, count).at;
    response->nodes.at = KAFKA_NEW_ARRAY(&call->arena, quorum_node, count).at;
    for (u32 i = 0; i < count; i++) {
        bool is_voter = votes(p, nodes[i]->id);
        struct kafka_quorum_replica_array *list = is_voter ? &out->current_voters : &out->observers;
        if (is_voter) response->nodes.at[response->nodes.count++].node_id = (i32)nodes[i]->id;
        if (is_voter || kafka_node_is_alive(f, nodes[i]->id))
            describe_replica(f, nodes[i]->id, out, &list->at[list->count++]);
    }
    return KAFKA_NONE;
}

/* As in Kafka, a request must name exactly the partition of the metadata. */
static void describe_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_describe_quorum_request *request = call->request;
    const struct kafka_describe_quorum_response *response = context;
    const struct kafka_quorum_request_topic *asked = &request->topics.at[at->outer];
    struct kafka_quorum_topic *out = &response->topics.at[at->outer];
    bool is_metadata = request->topics.count == 1 &&
                       str_equal(asked->topic_name, STR(METADATA_TOPIC)) &&
                       asked->partitions.count == 1 && asked->partitions.at[0].partition_index == 0;

    if (!at->inner)
        *out = (struct kafka_quorum_topic){
            asked->topic_name,
            KAFKA_NEW_ARRAY(&call->arena, quorum_partition, asked->partitions.count)};
    for (u32 i; kafka_slice_next(at, asked->partitions.count, &i);) {
        struct kafka_quorum_partition *result = &out->partitions.at[i];
        result->partition_index = asked->partitions.at[i].partition_index;
        result->leader_id = -1;
        result->error_code = (i16)(is_metadata ? describe_quorum(call, result)
                                               : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
}

void kafka_handle_describe_quorum(struct kafka_call *call)
{
    const struct kafka_describe_quorum_request *request = call->request;
    struct kafka_describe_quorum_response *response = call->response;
    size_t partitions = 0;

    for (u32 i = 0; i < request->topics.count; i++)
        partitions += request->topics.at[i].partitions.count;
    if (!kafka_authorize_cluster(call, KAFKA_OP_DESCRIBE))
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    else if (partitions > CORE_PARTS_MAX)
        response->error_code = KAFKA_INVALID_REQUEST;
    else
        response->topics = KAFKA_UNINIT_ARRAY(call, quorum_topic, request->topics.count);
    kafka_for_each_nested(call, response->topics.count, describe_topic, response);
    kafka_then(call, kafka_respond_owned);
}
