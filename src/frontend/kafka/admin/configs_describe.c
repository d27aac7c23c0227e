/* DescribeConfigs and ListConfigResources. All but the settings of groups come from this node's
 * cluster map. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/share/share.h"

/* Each takes kilobytes in the response, and a few bytes in the request. */
#define RESOURCES_MAX (CORE_KEYSPACES_MAX + CORE_NODES_MAX)

enum config_source { FROM_TOPIC = 1, FROM_CLUSTER = 3, FROM_DEFAULT = 5 };

static enum config_source source_of(const struct core *map, const struct core_keyspace *topic,
                                    enum core_topic_setting s)
{
    if (topic && core_topic_config_has(&topic->topic_config, s)) return FROM_TOPIC;
    return core_topic_config_has(&core_cluster(map)->topic_defaults, s) ? FROM_CLUSTER
                                                                        : FROM_DEFAULT;
}

static str print(struct kafka_call *call, enum core_topic_setting s, i64 value)
{
    struct buf *text = kafka_body(call);

    core_topic_setting_print(s, value, text);
    return text->len ? kafka_copy_str(&call->arena, buf_str(text)) : STR("");
}

struct kafka_creatable_topic_configs_array
kafka_admin_topic_configs(struct kafka_call *call, const struct core_keyspace *topic)
{
    const struct core *map = kafka_map(call->frontend);
    struct kafka_creatable_topic_configs_array configs = KAFKA_NEW_ARRAY(
        &call->arena, creatable_topic_configs, CORE_TOPIC_SETTINGS);

    configs.count = 0;
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        const char *name = core_topic_setting_info(s)->names[CORE_OF_TOPIC];
        if (!name) continue;
        configs.at[configs.count++] = (struct kafka_creatable_topic_configs){
            .name = str_of(name),
            .value = print(call, s, core_topic_setting(map, topic, s)),
            .config_source = (i8)source_of(map, topic, s)};
    }
    return configs;
}

/* ---- DescribeConfigs ---- */

/* Every value that the setting has, beginning with the one in effect. */
static struct kafka_describe_configs_synonym_array
synonyms_of(struct kafka_call *call, const struct core_keyspace *topic, enum core_topic_setting s)
{
    const struct core_topic_setting_info *info = core_topic_setting_info(s);
    const struct core_topic_config *defaults =
        &core_cluster(kafka_map(call->frontend))->topic_defaults;
    const char *broker_name = info->names[CORE_OF_CLUSTER];
    struct kafka_describe_configs_synonym_array all = KAFKA_NEW_ARRAY(&call->arena,
                                                                      describe_configs_synonym, 3);

    all.count = 0;
    if (topic && core_topic_config_has(&topic->topic_config, s))
        all.at[all.count++] = (struct kafka_describe_configs_synonym){
            str_of(info->names[CORE_OF_TOPIC]), print(call, s, topic->topic_config.values[s]),
            FROM_TOPIC};
    if (core_topic_config_has(defaults, s))
        all.at[all.count++] = (struct kafka_describe_configs_synonym){
            str_of(broker_name), print(call, s, defaults->values[s]), FROM_CLUSTER};
    if (broker_name)
        all.at[all.count++] = (struct kafka_describe_configs_synonym){
            str_of(broker_name), print(call, s, info->normal), FROM_DEFAULT};
    return all;
}

/* Only where an operator would rely on an effect that the setting has in Kafka alone. */
static str documentation_of(enum core_topic_setting s)
{
    switch (s) {
    case CORE_TOPIC_UNCLEAN_ELECTION:
        return STR("No effect: no election loses an acknowledged record. A partition without a "
                   "majority waits for its replicas, or for quorate group recover.");
    case CORE_TOPIC_LEADER_THROTTLED_REPLICAS:
    case CORE_TOPIC_FOLLOWER_THROTTLED_REPLICAS: return STR("No effect: " KAFKA_NO_THROTTLE ".");
    case CORE_TOPIC_MIN_INSYNC_REPLICAS:
        return STR("The replicas that acks=all waits for. A majority is always needed.");
    case CORE_TOPIC_MAX_MESSAGE_BYTES:
        return STR("The largest batch. A value above 16 MiB counts as 16 MiB.");
    default: return (str){0};
    }
}

bool kafka_admin_wants_setting(const struct kafka_describe_configs_resource *resource,
                               const char *name)
{
    for (u32 i = 0; i < resource->configuration_keys.count; i++)
        if (str_equal(resource->configuration_keys.at[i], str_of(name))) return true;
    return resource->configuration_keys.count == 0;
}

/* Of the cluster if `topic` is NULL. As in Kafka, the default broker has only what was set. */
static struct kafka_describe_configs_resource_result_array
describe_settings(struct kafka_call *call, const struct kafka_describe_configs_resource *resource,
                  const struct core_keyspace *topic)
{
    static const i8 kafka_types[] = {
        [CORE_TYPE_BOOLEAN] = 1, [CORE_TYPE_WORD] = 2,  [CORE_TYPE_INT] = 3,
        [CORE_TYPE_LONG] = 5,    [CORE_TYPE_RATIO] = 6, [CORE_TYPE_LIST] = 7};
    const struct kafka_describe_configs_request *request = call->request;
    const struct core *map = kafka_map(call->frontend);
    struct kafka_describe_configs_resource_result_array configs = KAFKA_NEW_ARRAY(
        &call->arena, describe_configs_resource_result,
        CORE_TOPIC_SETTINGS + (topic ? 0 : KAFKA_STATIC_SETTINGS_MAX));

    configs.count = 0;
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        const struct core_topic_setting_info *info = core_topic_setting_info(s);
        const char *name = info->names[topic ? CORE_OF_TOPIC : CORE_OF_CLUSTER];
        enum config_source source = source_of(map, topic, s);
        if (!name || !kafka_admin_wants_setting(resource, name)) continue;
        if (!resource->resource_name.len && source == FROM_DEFAULT) continue;
        struct kafka_describe_configs_resource_result *config = &configs.at[configs.count++];
        config->name = str_of(name);
        config->value = print(call, s, core_topic_setting(map, topic, s));
        config->config_source = (i8)source;
        config->config_type = kafka_types[info->type];
        if (request->include_synonyms) config->synonyms = synonyms_of(call, topic, s);
        if (request->include_documentation) config->documentation = documentation_of(s);
    }
    if (!topic && resource->resource_name.len)
        kafka_admin_static_settings(call, resource, &configs);
    return configs;
}

static bool may_describe_broker(struct kafka_admin_item item, str name)
{
    struct kafka_broker broker;
    i64 id;

    if (!kafka_authorize_cluster(item.call, KAFKA_OP_DESCRIBE_CONFIGS))
        return kafka_admin_fail(item, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                                "not authorized to read the cluster's settings");
    if (!name.len) return true;
    return (str_to_i64(name, &id) && id > 0 && id <= INT32_MAX &&
            kafka_find_broker(item.call, (node_id)id, &broker)) ||
           kafka_admin_fail(item, KAFKA_INVALID_REQUEST, "no broker has this id");
}

static void describe_resource(struct kafka_call *call, void *results, u32 index)
{
    const struct kafka_describe_configs_request *request = call->request;
    const struct kafka_describe_configs_resource *resource = &request->resources.at[index];
    struct kafka_describe_configs_result *result = (struct kafka_describe_configs_result *)results +
                                                   index;
    struct kafka_admin_item item = KAFKA_ADMIN_ITEM(call, result);
    str name = resource->resource_name;
    const struct core_keyspace *topic;
    struct core_keyspace scratch;

    result->resource_type = resource->resource_type;
    result->resource_name = name;
    switch (resource->resource_type) {
    case KAFKA_CONFIG_TOPIC:
        topic = kafka_admin_topic(item, KAFKA_OP_DESCRIBE_CONFIGS, name);
        if (topic)
            result->configs = describe_settings(call, resource,
                                                kafka_listed_with_settings(topic, &scratch));
        break;
    case KAFKA_CONFIG_BROKER:
        if (may_describe_broker(item, name))
            result->configs = describe_settings(call, resource, NULL);
        break;
    case KAFKA_CONFIG_GROUP:
        if (!kafka_authorize(call, KAFKA_OP_DESCRIBE_CONFIGS, KAFKA_ON_GROUP, name))
            kafka_admin_fail(item, KAFKA_GROUP_AUTHORIZATION_FAILED,
                             "not authorized for this group");
        else
            kafka_share_describe_settings(call, resource, result);
        break;
    default:
        kafka_admin_fail(item, KAFKA_INVALID_REQUEST,
                         "Quorate has no settings for resources of type %d",
                         resource->resource_type);
    }
}

void kafka_handle_describe_configs(struct kafka_call *call)
{
    const struct kafka_describe_configs_request *request = call->request;
    struct kafka_describe_configs_response *response = call->response;
    u32 count = request->resources.count;

    if (count > RESOURCES_MAX) {
        kafka_disconnect(call, "DescribeConfigs names more resources than a cluster can have");
        return;
    }
    response->results = KAFKA_NEW_ARRAY(&call->arena, describe_configs_result, count);
    kafka_for_each(call, count, describe_resource, response->results.at);
    kafka_then(call, kafka_respond_owned);
}

/* ---- ListConfigResources ---- */

/* A bit for each type, as their numbers are powers of two. False: one is unknown. */
static bool take_types(const struct kafka_call *call, u32 *types)
{
    const struct kafka_list_config_resources_request *request = call->request;
    const u32 known = KAFKA_CONFIG_TOPIC | KAFKA_CONFIG_BROKER | KAFKA_CONFIG_BROKER_LOGGER |
                      KAFKA_CONFIG_CLIENT_METRICS | KAFKA_CONFIG_GROUP;

    *types = call->version == 0 ? KAFKA_CONFIG_CLIENT_METRICS : 0;
    for (u32 i = 0; i < request->resource_types.count; i++) {
        u32 type = (u8)request->resource_types.at[i];
        if (!(type & known) || type & (type - 1)) return false;
        *types |= type;
    }
    if (!*types) *types = known;
    return true;
}

/* The array doubles whenever its count is a power of two. */
static void add_resource(struct kafka_call *call, str name, i8 type)
{
    struct kafka_list_config_resources_response *response = call->response;
    struct kafka_config_resource_array *all = &response->config_resources;

    if (!(all->count & (all->count - 1))) {
        void *larger = kafka_alloc(call, 2 * all->count + 1, sizeof *all->at);
        mem_copy(larger, all->at, all->count * sizeof *all->at);
        all->at = larger;
    }
    all->at[all->count++] = (struct kafka_config_resource){kafka_copy_str(&call->arena, name),
                                                           type};
}

static void read_groups(struct kafka_call *call, u64 *part, str from);

static void on_groups(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_list_config_resources_response *response = call->response;
    struct kafka_group_answer a = kafka_group_answer_of(call, STR(""), reply);

    if (a.error) response->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
    for (str group; coordinator_list_next(&a.reply.body, &group);)
        add_resource(call, group, KAFKA_CONFIG_GROUP);
    if (a.reply.flags & COORDINATOR_HAS_MORE) read_groups(call, context, a.reply.member);
}

static void read_groups(struct kafka_call *call, u64 *part, str from)
{
    struct buf *body = kafka_body(call);

    coordinator_request_encode(&(struct coordinator_request){COORDINATOR_SHARE_LIST, .group = from},
                               body);
    kafka_read(call, *part, KAFKA_LEASE_READ, buf_str(body), on_groups, part);
}

static void list_resources(struct kafka_call *call, u32 types)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_keyspace *topic, *coordinator = core_coordinator(map);
    struct kafka_broker *brokers;
    u32 broker_count = kafka_living_brokers(call, &brokers), at = 0;

    for (u32 i = 0; types & KAFKA_CONFIG_BROKER && i < broker_count; i++)
        add_resource(call, kafka_printf(&call->arena, "%d", brokers[i].id), KAFKA_CONFIG_BROKER);
    while (types & KAFKA_CONFIG_TOPIC && (topic = kafka_listed_next(map, &at)))
        add_resource(call, kafka_listed_name(topic), KAFKA_CONFIG_TOPIC);
    for (u32 i = 0; types & KAFKA_CONFIG_GROUP && coordinator && i < coordinator->part_count; i++) {
        u64 *part = kafka_alloc(call, 1, sizeof *part);
        *part = coordinator->parts[i]->id;
        read_groups(call, part, STR(""));
    }
}

void kafka_handle_list_config_resources(struct kafka_call *call)
{
    struct kafka_list_config_resources_response *response = call->response;
    u32 types;

    if (!kafka_authorize_cluster(call, KAFKA_OP_DESCRIBE_CONFIGS))
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    else if (!take_types(call, &types))
        response->error_code = KAFKA_UNSUPPORTED_VERSION;
    else
        list_resources(call, types);
    kafka_then(call, kafka_respond);
}
