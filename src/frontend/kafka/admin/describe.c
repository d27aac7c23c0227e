/* DescribeCluster, DescribeTopicPartitions and DescribeLogDirs. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/admin/selection.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/listed.h"
#include "replica/part/status.h"

#include <stdlib.h>

#define ENDPOINT_OF_BROKERS     1
#define ENDPOINT_OF_CONTROLLERS 2
#define PAGE_PARTITIONS_MAX     2000 /* of one DescribeTopicPartitions response, as in Kafka */

/* ---- DescribeCluster ---- */

/* A fenced broker is a member that has not been heard from lately. */
static struct kafka_describe_cluster_broker_array list_brokers(struct kafka_call *call,
                                                               bool with_fenced)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(kafka_map(call->frontend), &count);
    struct kafka_describe_cluster_broker_array all = KAFKA_NEW_ARRAY(
        &call->arena, describe_cluster_broker, count);

    all.count = 0;
    for (u32 i = 0; i < count; i++) {
        bool is_fenced = !kafka_node_is_alive(call->frontend, nodes[i]->id);
        struct kafka_broker b;
        if ((is_fenced && !with_fenced) || !kafka_find_broker(call, nodes[i]->id, &b)) continue;
        all.at[all.count++] = (struct kafka_describe_cluster_broker){b.id, b.host, b.port, b.rack,
                                                                     is_fenced};
    }
    return all;
}

void kafka_handle_describe_cluster(struct kafka_call *call)
{
    const struct kafka_describe_cluster_request *request = call->request;
    struct kafka_describe_cluster_response *response = call->response;

    if (request->endpoint_type != ENDPOINT_OF_BROKERS) {
        kafka_admin_fail(KAFKA_ADMIN_ITEM(call, response),
                         request->endpoint_type == ENDPOINT_OF_CONTROLLERS
                             ? KAFKA_MISMATCHED_ENDPOINT_TYPE
                             : KAFKA_UNSUPPORTED_ENDPOINT_TYPE,
                         "Quorate has only broker endpoints: use bootstrap.servers");
    } else {
        response->cluster_id = kafka_cluster_id(call);
        response->controller_id = kafka_controller_id(call);
        response->brokers = list_brokers(call, request->include_fenced_brokers);
        if (request->include_cluster_authorized_operations)
            response->cluster_authorized_operations = kafka_authorized_operations(
                call, KAFKA_ON_CLUSTER, KAFKA_CLUSTER_NAME);
    }
    kafka_respond(call);
}

/* ---- DescribeTopicPartitions: pages in the order of names ---- */

struct page {
    struct kafka_str_array names;
    u32 room; /* for more partitions */
};

static int compare_strs(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* From the cursor on. A request without names is for all topics that the client may see. */
static struct kafka_str_array sorted_names(struct kafka_call *call)
{
    const struct kafka_describe_topic_partitions_request *request = call->request;
    const struct core *map = request->topics.count ? NULL : kafka_map(call->frontend);
    const struct core_keyspace *topic;
    str from = request->cursor ? request->cursor->topic_name : STR("");
    u32 most = request->topics.count, at = 0;

    if (!most) core_keyspaces(map, &most);
    struct kafka_str_array names = {kafka_new_str_array(&call->arena, most).at, 0};
    for (u32 i = 0; i < request->topics.count; i++)
        if (str_compare(request->topics.at[i].name, from) >= 0)
            names.at[names.count++] = request->topics.at[i].name;
    while (!request->topics.count && (topic = kafka_listed_next(map, &at))) {
        str name = kafka_listed_name(topic);
        if (str_compare(name, from) >= 0 &&
            kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, name))
            names.at[names.count++] = kafka_copy_str(&call->arena, name);
    }
    qsort(names.at, names.count, sizeof *names.at, compare_strs);
    return names;
}

static struct kafka_describe_topic_partitions_response_partition
describe_partition(struct kafka_call *call, const struct core_keyspace *topic, u32 index)
{
    struct kafka_placement placement = kafka_placement_of(call, topic->parts[index]);
    struct kafka_i32_array none = kafka_new_i32_array(&call->arena, 0);

    return (struct kafka_describe_topic_partitions_response_partition){
        .partition_index = (i32)index,
        .leader_id = placement.leader_id,
        .leader_epoch = placement.leader_epoch,
        .replica_nodes = {placement.replicas, placement.replica_count},
        .isr_nodes = {placement.in_sync, placement.in_sync_count},
        .eligible_leader_replicas = none,
        .last_known_elr = none,
        .offline_replicas = {placement.offline, placement.offline_count}};
}

static void continue_at(struct kafka_call *call, str name, u32 index)
{
    struct kafka_describe_topic_partitions_response *response = call->response;

    response->next_cursor = KAFKA_NEW(&call->arena, cursor);
    *response->next_cursor = (struct kafka_cursor){name, (i32)index};
}

static void describe_topic(struct kafka_call *call, u32 first, u32 room,
                           struct kafka_describe_topic_partitions_response_topic *result)
{
    str unused;
    struct kafka_admin_item item = {call, &result->error_code, &unused};
    const struct core_keyspace *topic = kafka_admin_topic(item, KAFKA_OP_DESCRIBE, result->name);

    if (result->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        !core_topic_name_is_valid(result->name))
        result->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
    if (!topic) return;
    u32 count = first < topic->part_count ? (u32)u64_min(topic->part_count - first, room) : 0;
    result->topic_id = kafka_listed_id(topic);
    result->is_internal = kafka_listed_is_internal(topic);
    result->topic_authorized_operations = kafka_authorized_operations(call, KAFKA_ON_TOPIC,
                                                                      result->name);
    result->partitions = KAFKA_NEW_ARRAY(&call->arena, describe_topic_partitions_response_partition,
                                         count);
    for (u32 i = 0; i < count; i++)
        result->partitions.at[i] = describe_partition(call, topic, first + i);
    if (first + count < topic->part_count) continue_at(call, result->name, first + count);
}

static void add_to_page(struct kafka_call *call, void *context, u32 index)
{
    const struct kafka_describe_topic_partitions_request *request = call->request;
    struct kafka_describe_topic_partitions_response *response = call->response;
    const struct kafka_cursor *cursor = request->cursor;
    struct page *page = context;
    str name = page->names.at[index];

    if (response->next_cursor || (index && str_equal(name, page->names.at[index - 1]))) return;
    if (!page->room) {
        continue_at(call, name, 0);
        return;
    }
    struct kafka_describe_topic_partitions_response_topic *result =
        &response->topics.at[response->topics.count++];
    bool resumes = cursor && cursor->partition_index > 0 && str_equal(cursor->topic_name, name);
    result->name = name;
    describe_topic(call, resumes ? (u32)cursor->partition_index : 0, page->room, result);
    page->room -= result->partitions.count;
}

static void prepare_page(struct kafka_call *call)
{
    const struct kafka_describe_topic_partitions_request *request = call->request;
    struct kafka_describe_topic_partitions_response *response = call->response;
    struct page *page = call->state = kafka_alloc(call, 1, sizeof *page);
    i32 limit = request->response_partition_limit;

    page->names = sorted_names(call);
    page->room = limit < 1 ? 1 : (u32)u64_min((u32)limit, PAGE_PARTITIONS_MAX);
    response->topics = KAFKA_NEW_ARRAY(&call->arena, describe_topic_partitions_response_topic,
                                       page->names.count);
    response->topics.count = 0;
}

static void fill_page(struct kafka_call *call)
{
    struct page *page = call->state;

    kafka_for_each_small(call, page->names.count, add_to_page, page);
    kafka_then(call, kafka_respond_owned);
}

void kafka_handle_describe_topic_partitions(struct kafka_call *call)
{
    const struct kafka_describe_topic_partitions_request *request = call->request;

    /* Without names in the request, prepare_page reads the cluster map. */
    kafka_offload(call, request->topics.count && kafka_is_large(call), prepare_page, fill_page);
}

/* ---- DescribeLogDirs: this node's replicas ---- */

static void add_if_local(struct kafka_call *call, struct kafka_selected_partition p)
{
    const struct kafka_describe_log_dirs_response *response = call->response;
    struct kafka_describe_log_dirs_topic_array *topics = &response->results.at->topics;
    const struct partition *h = p.part ? parts_find(node_parts(call->frontend->node), p.part->id)
                                       : NULL;

    if (!h || !h->part) return;
    if (!p.topic->has_result)
        topics->at[topics->count++] = (struct kafka_describe_log_dirs_topic){
            p.topic->name,
            {.at = KAFKA_ROOM_FOR(call, describe_log_dirs_partition, p.topic->indexes.count)}};
    p.topic->has_result = true;
    struct kafka_describe_log_dirs_partition_array *local =
        &topics->at[topics->count - 1].partitions;
    local->at[local->count++] = (struct kafka_describe_log_dirs_partition){
        .partition_index = p.index, .partition_size = (i64)part_bytes(h->part)};
}

static void describe_directory(struct kafka_call *call, struct kafka_describe_log_dirs_result *dir)
{
    const struct kafka_describe_log_dirs_request *request = call->request;
    struct env *env = call->frontend->self->env;
    struct kafka_selection selection;
    u64 usable = 0, total = 0;

    dir->log_dir = STR("/"); /* a node has one directory, and clients are not told its path */
    if (env->ops->disk_space) env->ops->disk_space(env, &usable, &total);
    if (total) {
        dir->total_bytes = (i64)total;
        dir->usable_bytes = (i64)usable;
    }
    KAFKA_SELECT(call, request->topics, topic, partitions, &selection);
    dir->topics.at = KAFKA_ROOM_FOR(call, describe_log_dirs_topic, selection.count);
    kafka_for_each_selected(call, selection, add_if_local);
}

void kafka_handle_describe_log_dirs(struct kafka_call *call)
{
    struct kafka_describe_log_dirs_response *response = call->response;

    if (kafka_authorize_cluster(call, KAFKA_OP_DESCRIBE)) {
        response->results = KAFKA_NEW_ARRAY(&call->arena, describe_log_dirs_result, 1);
        describe_directory(call, response->results.at);
    } else {
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    kafka_then(call, kafka_respond_owned);
}
