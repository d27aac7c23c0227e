/* AlterPartitionReassignments and ListPartitionReassignments. A reassignment stores the wanted
 * nodes in the cluster map, and the planner moves the replicas. The planner's own moves are listed
 * too. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/admin/selection.h"
#include "frontend/kafka/listed.h"

struct node_set {
    u32 count;
    i32 ids[CORE_MEMBERS_MAX + CORE_VOTERS_MAX];
};

static bool has(const struct node_set *set, u32 node)
{
    for (u32 i = 0; i < set->count; i++)
        if (set->ids[i] == (i32)node) return true;
    return false;
}

static void add(struct node_set *set, u32 node)
{
    if (node && !has(set, node)) set->ids[set->count++] = (i32)node;
}

static struct node_set without(const struct node_set *a, const struct node_set *b)
{
    struct node_set rest = {0};

    for (u32 i = 0; i < a->count; i++)
        if (!has(b, (u32)a->ids[i])) add(&rest, (u32)a->ids[i]);
    return rest;
}

static struct node_set voters_of(const struct core_part *p)
{
    struct node_set voters = {0};

    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].role == CORE_VOTER) add(&voters, p->members[i].node);
    return voters;
}

/* Where the partition will be: on its assigned nodes if all are up, else where its move ends. */
static struct node_set target_of(const struct core *map, const struct core_part *p)
{
    struct node_set target = {0}, voters = voters_of(p), leaving = {0};

    for (u32 i = 0; i < p->assigned_count; i++) {
        const struct core_node *n = core_node(map, p->assigned[i]);
        if (n && n->state == CORE_UP) add(&target, n->id);
    }
    if (target.count && target.count == p->assigned_count) return target;
    if (p->op.step == CORE_STEP_UNDO) return voters;
    add(&leaving, core_replica_node(p, p->op.out));
    target = without(&voters, &leaving);
    add(&target, core_replica_node(p, p->op.in));
    return target;
}

struct reassignment {
    struct node_set replicas, adding, removing;
};

/* False: none is under way. */
static bool find_reassignment(const struct core *map, const struct core_part *p,
                              struct reassignment *out)
{
    struct node_set voters = voters_of(p);

    out->replicas = target_of(map, p);
    out->adding = without(&out->replicas, &voters);
    out->removing = without(&voters, &out->replicas);
    for (u32 i = 0; i < out->removing.count; i++) add(&out->replicas, (u32)out->removing.ids[i]);
    return out->adding.count || out->removing.count;
}

/* ---- AlterPartitionReassignments ---- */

/* A cancellation assigns the partition to the nodes that vote now. */
static bool take_nodes(struct kafka_admin_item item, const struct core_part *p,
                       struct kafka_i32_array nodes, struct buf *assignment)
{
    const struct kafka_alter_partition_reassignments_request *request = item.call->request;
    struct node_set voters = voters_of(p);
    struct reassignment ongoing;

    if (!nodes.at && !find_reassignment(kafka_map(item.call->frontend), p, &ongoing))
        return kafka_admin_fail(item, KAFKA_NO_REASSIGNMENT_IN_PROGRESS,
                                "the partition is not being moved");
    if (!nodes.at) nodes = (struct kafka_i32_array){voters.ids, voters.count};
    if (!request->allow_replication_factor_change && nodes.count != voters.count)
        return kafka_admin_fail(item, KAFKA_INVALID_REPLICATION_FACTOR,
                                "the request would change the replication factor from %u to %u",
                                voters.count, nodes.count);
    return kafka_admin_add_nodes(item, nodes, nodes.count, assignment);
}

static void reassign(struct kafka_admin_item item, str name,
                     const struct kafka_reassignable_partition *wanted)
{
    const struct core_keyspace *topic = kafka_listed_named(kafka_map(item.call->frontend), name);
    const struct core_part *p = topic ? core_topic_partition(topic, wanted->partition_index) : NULL;
    struct buf assignment = {0};

    if (kafka_listed_is_internal(topic) &&
        core_cluster(kafka_map(item.call->frontend))->version < 4) {
        kafka_admin_fail(item, KAFKA_INVALID_TOPIC_EXCEPTION, KAFKA_INTERNAL_TOPIC_REFUSAL);
    } else if (!p) {
        kafka_admin_fail(item, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "the partition does not exist");
    } else if (take_nodes(item, p, wanted->replicas, &assignment)) {
        struct core_topic_change change = {.action = CORE_TOPIC_ASSIGN,
                                           .id = topic->topic_id,
                                           .partitions = (u32)wanted->partition_index,
                                           .assignment = buf_str(&assignment)};
        if (kafka_admin_check(item, &change))
            kafka_admin_submit(
                item, &change,
                kafka_printf(&item.call->arena, "%.*s-%d", STR_ARG(name), wanted->partition_index));
    }
    buf_done(&assignment);
}

static void reassign_in_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_alter_partition_reassignments_request *request = call->request;
    const struct kafka_alter_partition_reassignments_response *response = context;
    const struct kafka_reassignable_topic *t = &request->topics.at[at->outer];
    struct kafka_reassignable_topic_response *out = &response->responses.at[at->outer];

    if (!at->inner)
        *out = (struct kafka_reassignable_topic_response){
            .name = t->name,
            .partitions = KAFKA_NEW_ARRAY(&call->arena, reassignable_partition_response,
                                          t->partitions.count)};
    for (u32 i; kafka_slice_next(at, t->partitions.count, &i);) {
        struct kafka_reassignable_partition_response *result = &out->partitions.at[i];
        result->partition_index = t->partitions.at[i].partition_index;
        reassign(KAFKA_ADMIN_ITEM(call, result), t->name, &t->partitions.at[i]);
    }
}

void kafka_handle_alter_reassignments(struct kafka_call *call)
{
    const struct kafka_alter_partition_reassignments_request *request = call->request;
    struct kafka_alter_partition_reassignments_response *response = call->response;

    kafka_set_timeout(call, request->timeout_ms);
    response->allow_replication_factor_change = request->allow_replication_factor_change;
    if (kafka_authorize_cluster(call, KAFKA_OP_ALTER))
        response->responses = KAFKA_UNINIT_ARRAY(call, reassignable_topic_response,
                                                 request->topics.count);
    else
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    kafka_for_each_nested(call, response->responses.count, reassign_in_topic, response);
    kafka_then(call, kafka_respond_owned);
}

/* ---- ListPartitionReassignments ---- */

static struct kafka_i32_array to_array(struct kafka_call *call, const struct node_set *set)
{
    struct kafka_i32_array array = kafka_new_i32_array(&call->arena, set->count);

    mem_copy(array.at, set->ids, set->count * sizeof *array.at);
    return array;
}

static void add_if_ongoing(struct kafka_call *call, struct kafka_selected_partition p)
{
    struct kafka_list_partition_reassignments_response *response = call->response;
    struct kafka_ongoing_topic_reassignment_array *topics = &response->topics;
    struct reassignment r;

    if (!p.part || !find_reassignment(kafka_map(call->frontend), p.part, &r)) return;
    if (!p.topic->has_result)
        topics->at[topics->count++] = (struct kafka_ongoing_topic_reassignment){
            p.topic->name,
            {.at = KAFKA_ROOM_FOR(call, ongoing_partition_reassignment, p.topic->indexes.count)}};
    p.topic->has_result = true;
    struct kafka_ongoing_partition_reassignment_array *all =
        &topics->at[topics->count - 1].partitions;
    all->at[all->count++] = (struct kafka_ongoing_partition_reassignment){
        p.index, to_array(call, &r.replicas), to_array(call, &r.adding),
        to_array(call, &r.removing)};
}

void kafka_handle_list_reassignments(struct kafka_call *call)
{
    const struct kafka_list_partition_reassignments_request *request = call->request;
    struct kafka_list_partition_reassignments_response *response = call->response;
    struct kafka_selection selection = {0};

    if (kafka_authorize_cluster(call, KAFKA_OP_DESCRIBE))
        KAFKA_SELECT(call, request->topics, name, partition_indexes, &selection);
    else
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    response->topics.at = KAFKA_ROOM_FOR(call, ongoing_topic_reassignment, selection.count);
    kafka_for_each_selected(call, selection, add_if_ongoing);
    kafka_then(call, kafka_respond_owned);
}
