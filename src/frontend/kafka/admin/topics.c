/* CreateTopics, DeleteTopics and CreatePartitions. Each topic of a request is a change of its own. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/listed.h"

#define KAFKA_DEFAULT (-1) /* as a number of partitions or replicas */

/* A partition whose majority is down would have no leader, and could not be moved either. */
static bool add_new_partition(struct kafka_admin_item item, struct kafka_i32_array nodes, u32 each,
                              struct buf *assignment)
{
    u32 down = 0;

    if (!kafka_admin_add_nodes(item, nodes, each, assignment)) return false;
    for (u32 i = 0; i < nodes.count; i++)
        down += kafka_node_is_down(item.call->frontend, (u32)nodes.at[i]);
    return nodes.count - down > nodes.count / 2 ||
           kafka_admin_fail(item, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                            "a new partition needs a majority of its nodes, and %u of %u are down",
                            down, nodes.count);
}

static void fail_repeated(struct kafka_admin_item item)
{
    kafka_admin_fail(item, KAFKA_INVALID_REQUEST, "the request names this topic twice");
}

static bool is_repeated(const struct kafka_call *call, u32 index)
{
    const struct kafka_admin_topics *state = call->state;

    return state->repeats[index];
}

/* ---- CreateTopics ---- */

static bool take_assignments(struct kafka_admin_item item, const struct kafka_creatable_topic *t,
                             struct buf *assignment)
{
    u32 count = t->assignments.count;
    struct kafka_i32_array *by_index = kafka_alloc(item.call, count, sizeof *by_index);

    if (t->num_partitions != KAFKA_DEFAULT || t->replication_factor != KAFKA_DEFAULT)
        return kafka_admin_fail(item, KAFKA_INVALID_REQUEST,
                                "with an assignment, the number of partitions and the replication "
                                "factor must be -1");
    for (u32 i = 0; i < count; i++) {
        u32 index = (u32)t->assignments.at[i].partition_index;
        if (index >= count || by_index[index].count)
            return kafka_admin_fail(
                item, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                "an assignment must number its partitions from 0, without gaps");
        by_index[index] = t->assignments.at[i].broker_ids;
    }
    for (u32 i = 0; i < count; i++)
        if (!add_new_partition(item, by_index[i], by_index[0].count, assignment)) return false;
    return true;
}

static bool take_counts(struct kafka_admin_item item, const struct kafka_creatable_topic *t,
                        struct core_topic_change *change)
{
    if (t->replication_factor < 1 && t->replication_factor != KAFKA_DEFAULT)
        return kafka_admin_fail(item, KAFKA_INVALID_REPLICATION_FACTOR,
                                "the replication factor must be at least 1, or -1 for the default");
    if (t->num_partitions < 1 && t->num_partitions != KAFKA_DEFAULT)
        return kafka_admin_fail(
            item, KAFKA_INVALID_PARTITIONS,
            "the number of partitions must be at least 1, or -1 for the default");
    change->partitions = t->num_partitions > 0 ? (u32)t->num_partitions : t->assignments.count;
    change->replicas = t->replication_factor > 0 ? (u32)t->replication_factor : 0;
    return true;
}

static bool take_creation(struct kafka_admin_item item, const struct kafka_creatable_topic *t,
                          struct buf *assignment, struct core_topic_change *change)
{
    if (!kafka_authorize_create(item.call, t->name))
        return kafka_admin_fail(item, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                                "not authorized to create this topic");
    if (kafka_listed_is_internal(kafka_listed_named(kafka_map(item.call->frontend), t->name)))
        return kafka_admin_fail(item, KAFKA_TOPIC_ALREADY_EXISTS, KAFKA_INTERNAL_TOPIC_REFUSAL);
    if (t->assignments.count && !take_assignments(item, t, assignment)) return false;
    change->assignment = buf_str(assignment);
    for (u32 i = 0; i < t->configs.count; i++)
        if (!kafka_admin_take_setting(item, CORE_OF_TOPIC, t->configs.at[i].name,
                                      t->configs.at[i].value, &change->set))
            return false;
    return take_counts(item, t, change) && kafka_admin_check(item, change);
}

static void describe_creation(struct kafka_call *call, const struct core_topic_change *change,
                              struct kafka_creatable_topic_result *result)
{
    struct core_keyspace topic;

    if (!kafka_is_allowed(call, KAFKA_OP_DESCRIBE_CONFIGS, KAFKA_ON_TOPIC, change->name)) {
        result->topic_config_error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    core_topic_preview(kafka_map(call->frontend), change, &topic);
    result->num_partitions = (i32)topic.settings[CORE_PARTITIONS];
    result->replication_factor = (i16)topic.settings[CORE_REPLICAS];
    result->configs = kafka_admin_topic_configs(call, &topic);
}

static void respond_with_ids(struct kafka_call *call)
{
    struct kafka_create_topics_response *response = call->response;
    const struct core *map = kafka_map(call->frontend);

    for (u32 i = 0; i < response->topics.count; i++) {
        struct kafka_creatable_topic_result *result = &response->topics.at[i];
        const struct core_keyspace *topic = map ? core_topic_named(map, result->name) : NULL;
        if (topic && !result->error_code)
            mem_copy(result->topic_id.bytes, topic->topic_id.bytes, sizeof result->topic_id.bytes);
    }
    kafka_respond_owned(call);
}

static void create_topic(struct kafka_call *call, void *context, u32 index)
{
    const struct kafka_create_topics_request *request = call->request;
    struct kafka_create_topics_response *response = call->response;
    const struct kafka_creatable_topic *topic = &request->topics.at[index];
    struct kafka_creatable_topic_result *result = &response->topics.at[index];
    struct kafka_admin_item item = KAFKA_ADMIN_ITEM(call, result);
    struct core_topic_change change = {.action = CORE_TOPIC_CREATE, .name = topic->name};
    struct buf assignment = {0};

    (void)context;
    result->name = topic->name;
    if (is_repeated(call, index)) {
        fail_repeated(item);
    } else if (take_creation(item, topic, &assignment, &change)) {
        describe_creation(call, &change, result);
        if (!request->validate_only) kafka_admin_submit(item, &change, change.name);
    }
    buf_done(&assignment);
}

static void prepare_creations(struct kafka_call *call)
{
    const struct kafka_create_topics_request *request = call->request;
    struct kafka_create_topics_response *response = call->response;
    const struct kafka_creatable_topic *topics = request->topics.at;
    u32 count = request->topics.count;
    struct kafka_admin_topics *state = call->state;

    state->repeats = kafka_admin_find_repeats(call, &topics->name, sizeof *topics, count);
    response->topics = KAFKA_NEW_ARRAY(&call->arena, creatable_topic_result, count);
}

static void create_topics(struct kafka_call *call)
{
    const struct kafka_create_topics_request *request = call->request;

    kafka_set_timeout(call, request->timeout_ms);
    kafka_for_each(call, request->topics.count, create_topic, NULL);
    kafka_then(call, respond_with_ids);
}

void kafka_handle_create_topics(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), prepare_creations, create_topics);
}

/* ---- DeleteTopics ---- */

/* A client that may not describe the topic does not learn its name. */
static bool name_by_id(struct kafka_admin_item item, struct kafka_deletable_topic_result *result)
{
    const struct core_keyspace *topic = kafka_listed_with_id(kafka_map(item.call->frontend),
                                                             result->topic_id.bytes);

    if (!topic) return kafka_admin_fail(item, KAFKA_UNKNOWN_TOPIC_ID, "no topic has this id");
    if (!kafka_authorize(item.call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(topic)))
        return kafka_admin_fail(item, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                                "not authorized for this topic");
    result->name = kafka_copy_str(&item.call->arena, kafka_listed_name(topic));
    return true;
}

static void delete_topic(struct kafka_call *call, void *results, u32 index)
{
    static const struct kafka_uuid nil;
    struct kafka_deletable_topic_result *result = (struct kafka_deletable_topic_result *)results +
                                                  index;
    struct kafka_admin_item item = KAFKA_ADMIN_ITEM(call, result);
    bool has_id = !mem_equal(&result->topic_id, &nil, sizeof nil);

    if (is_repeated(call, index) && result->name.at) {
        fail_repeated(item);
        return;
    }
    if (has_id == (result->name.at != NULL)) {
        kafka_admin_fail(item, KAFKA_INVALID_REQUEST, "give either a topic's name or its id");
        return;
    }
    if (has_id && !name_by_id(item, result)) return;
    const struct core_keyspace *topic = kafka_admin_topic(item, KAFKA_OP_DELETE, result->name);
    if (!topic) return;
    struct core_topic_change change = {.action = CORE_TOPIC_DELETE, .id = topic->topic_id};
    mem_copy(result->topic_id.bytes, change.id.bytes, sizeof change.id.bytes);
    if (kafka_admin_check(item, &change)) kafka_admin_submit(item, &change, result->name);
}

static void prepare_deletions(struct kafka_call *call)
{
    const struct kafka_delete_topics_request *request = call->request;
    struct kafka_delete_topics_response *response = call->response;
    u32 count = request->topics.count + request->topic_names.count; /* a version has only one */
    struct kafka_admin_topics *state = call->state;

    response->responses = KAFKA_NEW_ARRAY(&call->arena, deletable_topic_result, count);
    struct kafka_deletable_topic_result *results = response->responses.at;
    for (u32 i = 0; i < request->topic_names.count; i++)
        results[i].name = request->topic_names.at[i];
    for (u32 i = 0; i < request->topics.count; i++) {
        results[i].name = request->topics.at[i].name;
        results[i].topic_id = request->topics.at[i].topic_id;
    }
    state->repeats = kafka_admin_find_repeats(call, &results->name, sizeof *results, count);
}

static void delete_topics(struct kafka_call *call)
{
    const struct kafka_delete_topics_request *request = call->request;
    struct kafka_delete_topics_response *response = call->response;

    kafka_set_timeout(call, request->timeout_ms);
    kafka_for_each_small(call, response->responses.count, delete_topic, response->responses.at);
    kafka_then(call, kafka_respond_owned);
}

void kafka_handle_delete_topics(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), prepare_deletions, delete_topics);
}

/* ---- CreatePartitions ---- */

static bool take_growth(struct kafka_admin_item item, const struct kafka_create_partitions_topic *t,
                        struct buf *assignment, struct core_topic_change *change)
{
    const struct core_keyspace *topic = kafka_admin_topic(item, KAFKA_OP_ALTER, t->name);

    if (!topic) return false;
    change->id = topic->topic_id;
    change->partitions = t->count > 0 ? (u32)t->count : 1; /* too few in either case */
    if (!kafka_admin_check(item, change)) return false;
    if (!t->assignments.at) return true;
    if (t->assignments.count != change->partitions - topic->part_count)
        return kafka_admin_fail(item, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                                "the request adds %u partitions and has assignments for %u",
                                change->partitions - topic->part_count, t->assignments.count);
    for (u32 i = 0; i < t->assignments.count; i++)
        if (!add_new_partition(item, t->assignments.at[i].broker_ids,
                               t->assignments.at[0].broker_ids.count, assignment))
            return false;
    change->assignment = buf_str(assignment);
    change->if_changed = topic->changed; /* the assignments are for these partition numbers */
    return kafka_admin_check(item, change);
}

static void grow_topic(struct kafka_call *call, void *context, u32 index)
{
    const struct kafka_create_partitions_request *request = call->request;
    struct kafka_create_partitions_response *response = call->response;
    const struct kafka_create_partitions_topic *topic = &request->topics.at[index];
    struct kafka_admin_item item = KAFKA_ADMIN_ITEM(call, &response->results.at[index]);
    struct core_topic_change change = {.action = CORE_TOPIC_ALTER};
    struct buf assignment = {0};

    (void)context;
    response->results.at[index].name = topic->name;
    if (is_repeated(call, index))
        fail_repeated(item);
    else if (take_growth(item, topic, &assignment, &change) && !request->validate_only)
        kafka_admin_submit(item, &change, topic->name);
    buf_done(&assignment);
}

static void prepare_growth(struct kafka_call *call)
{
    const struct kafka_create_partitions_request *request = call->request;
    struct kafka_create_partitions_response *response = call->response;
    const struct kafka_create_partitions_topic *topics = request->topics.at;
    u32 count = request->topics.count;
    struct kafka_admin_topics *state = call->state;

    state->repeats = kafka_admin_find_repeats(call, &topics->name, sizeof *topics, count);
    response->results = KAFKA_NEW_ARRAY(&call->arena, create_partitions_topic_result, count);
}

static void grow_topics(struct kafka_call *call)
{
    const struct kafka_create_partitions_request *request = call->request;

    kafka_set_timeout(call, request->timeout_ms);
    kafka_for_each_small(call, request->topics.count, grow_topic, NULL);
    kafka_then(call, kafka_respond_owned);
}

void kafka_handle_create_partitions(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), prepare_growth, grow_topics);
}
