/* AlterConfigs and IncrementalAlterConfigs. Topics and share groups have settings, and so has the cluster, which is
 * the broker resource with an empty name. Any other resource has none: deleting one of its settings
 * succeeds, and setting one is refused. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/share/share.h"

enum operation { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

struct target {
    struct kafka_admin_item item;
    enum core_topic_scope scope;
    const struct core_keyspace *topic; /* with CORE_OF_TOPIC */
    const char *has_none;              /* why the resource has no settings; NULL: it has */
    struct core_topic_change change;
};

static bool find_setting(struct kafka_admin_item item, enum core_topic_scope scope, str name,
                         enum core_topic_setting *out)
{
    *out = core_topic_setting_named(scope, name);
    return *out < CORE_TOPIC_SETTINGS ||
           kafka_admin_fail(item, KAFKA_INVALID_CONFIG, "Quorate has no %s setting %.*s",
                            scope == CORE_OF_TOPIC ? "topic" : "broker", STR_ARG(name));
}

bool kafka_admin_take_setting(struct kafka_admin_item item, enum core_topic_scope scope, str name,
                              str value, struct core_topic_config *config)
{
    struct buf *reason = kafka_body(item.call);
    enum core_topic_setting s;
    i64 number;

    if (!find_setting(item, scope, name, &s)) return false;
    if (!value.at)
        return kafka_admin_fail(item, KAFKA_INVALID_CONFIG, "%.*s has no value", STR_ARG(name));
    if (!core_topic_setting_parse(scope, s, value, &number, reason))
        return kafka_admin_fail(item, KAFKA_INVALID_CONFIG, "%.*s", STR_ARG(buf_str(reason)));
    core_topic_config_put(config, s, number);
    return true;
}

/* Also names the resource in element `index` of `results`. */
static bool find_target(struct kafka_call *call,
                        struct kafka_alter_configs_resource_response *results, u32 index, i8 type,
                        str name, struct target *t)
{
    struct kafka_alter_configs_resource_response *r = &results[index];

    r->resource_type = type;
    r->resource_name = name;
    *t = (struct target){.item = KAFKA_ADMIN_ITEM(call, r)};
    switch (r->resource_type) {
    case KAFKA_CONFIG_TOPIC:
        t->topic = kafka_admin_topic(t->item, KAFKA_OP_ALTER_CONFIGS, r->resource_name);
        if (!t->topic) return false;
        t->change = (struct core_topic_change){.action = CORE_TOPIC_ALTER,
                                               .id = t->topic->topic_id};
        return true;
    case KAFKA_CONFIG_BROKER:
        t->scope = CORE_OF_CLUSTER;
        t->change.action = CORE_TOPIC_SET_DEFAULTS;
        if (r->resource_name.len)
            t->has_none = "broker settings hold for the whole cluster: use the default broker "
                          "(--entity-default)";
        return kafka_authorize_cluster(call, KAFKA_OP_ALTER_CONFIGS) ||
               kafka_admin_fail(t->item, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                                "not authorized to change the cluster's settings");
    case KAFKA_CONFIG_GROUP:
        return kafka_authorize(call, KAFKA_OP_ALTER_CONFIGS, KAFKA_ON_GROUP, r->resource_name) ||
               kafka_admin_fail(t->item, KAFKA_GROUP_AUTHORIZATION_FAILED,
                                "not authorized for this group");
    default:
        return kafka_admin_fail(t->item, KAFKA_INVALID_REQUEST,
                                "Quorate has no settings for resources of type %d",
                                r->resource_type);
    }
}

static bool set(struct target *t, str name, str value)
{
    if (str_equal(name, STR("leader.replication.throttled.rate")) ||
        str_equal(name, STR("follower.replication.throttled.rate")))
        return kafka_admin_fail(t->item, KAFKA_INVALID_CONFIG, KAFKA_NO_THROTTLE);
    if (t->has_none) return kafka_admin_fail(t->item, KAFKA_INVALID_CONFIG, "%s", t->has_none);
    enum core_topic_setting s = core_topic_setting_named(t->scope, name);
    if (s < CORE_TOPIC_SETTINGS && core_topic_config_has(&t->change.set, s))
        return kafka_admin_fail(t->item, KAFKA_INVALID_REQUEST, "%.*s is given twice",
                                STR_ARG(name));
    return kafka_admin_take_setting(t->item, t->scope, name, value, &t->change.set);
}

/* Tools state the present settings again, and delete the throttles after a reassignment. */
static void refuse_other_values(struct target *t)
{
    const struct core *map = kafka_map(t->item.call->frontend);
    struct core_keyspace scratch;
    const struct core_keyspace *topic = kafka_listed_with_settings(t->topic, &scratch);
    bool changes = t->change.unset & topic->topic_config.is_set;

    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++)
        changes |= core_topic_config_has(&t->change.set, s) &&
                   t->change.set.values[s] != core_topic_setting(map, topic, s);
    if (changes)
        kafka_admin_fail(t->item, KAFKA_INVALID_TOPIC_EXCEPTION, KAFKA_INTERNAL_TOPIC_REFUSAL);
}

static void finish(struct target *t, str name, bool validate_only)
{
    if (kafka_listed_is_internal(t->topic)) {
        refuse_other_values(t);
        return;
    }
    if (t->has_none || !kafka_admin_check(t->item, &t->change) || validate_only) return;
    kafka_admin_submit(t->item, &t->change, t->topic ? name : STR("(cluster)"));
}

static void finish_group(struct target *t, str name, bool is_valid, struct buf *changes)
{
    if (is_valid) kafka_share_save_settings(t->item, name, buf_str(changes));
    buf_done(changes);
}

/* ---- AlterConfigs: the request has all settings that are not to be the default ---- */

static bool replace_all(struct target *t, struct kafka_alterable_config_array configs)
{
    const struct core_topic_config *before =
        t->topic ? &t->topic->topic_config
                 : &core_cluster(kafka_map(t->item.call->frontend))->topic_defaults;

    for (u32 i = 0; i < configs.count; i++)
        if (configs.at[i].value.at && !set(t, configs.at[i].name, configs.at[i].value))
            return false;
    t->change.unset = before->is_set;
    if (t->topic) t->change.if_changed = t->topic->changed;
    return true;
}

static void replace_in_group(struct target *t, const struct kafka_alter_configs_resource *r,
                             bool validate_only)
{
    struct buf changes = {0};
    bool is_valid = true;

    for (u32 i = 0; i < r->configs.count && is_valid; i++)
        is_valid = kafka_share_change_setting(t->item, r->configs.at[i].name,
                                              r->configs.at[i].value, &changes);
    kafka_share_reset_other_settings(&changes);
    finish_group(t, r->resource_name, is_valid && !validate_only, &changes);
}

static void replace_in_resource(struct kafka_call *call, void *results, u32 index)
{
    const struct kafka_alter_configs_request *request = call->request;
    const struct kafka_alter_configs_resource *resource = &request->resources.at[index];
    struct target t;

    if (!find_target(call, results, index, resource->resource_type, resource->resource_name, &t))
        return;
    if (resource->resource_type == KAFKA_CONFIG_GROUP)
        replace_in_group(&t, resource, request->validate_only);
    else if (replace_all(&t, resource->configs))
        finish(&t, resource->resource_name, request->validate_only);
}

void kafka_handle_alter_configs(struct kafka_call *call)
{
    const struct kafka_alter_configs_request *request = call->request;
    struct kafka_alter_configs_response *response = call->response;
    u32 count = request->resources.count;

    response->responses = KAFKA_NEW_ARRAY(&call->arena, alter_configs_resource_response, count);
    kafka_for_each_small(call, count, replace_in_resource, response->responses.at);
    kafka_then(call, kafka_respond_owned);
}

/* ---- IncrementalAlterConfigs ---- */

static bool edit_list(struct target *t, const struct kafka_incremental_alterable_config *c)
{
    if (!set(t, c->name, c->value)) return false;
    enum core_topic_setting s = core_topic_setting_named(t->scope, c->name);
    if (core_topic_setting_info(s)->type != CORE_TYPE_LIST)
        return kafka_admin_fail(t->item, KAFKA_INVALID_CONFIG, "%.*s is not a list",
                                STR_ARG(c->name));
    i64 before = core_topic_setting(kafka_map(t->item.call->frontend), t->topic, s);
    i64 *words = &t->change.set.values[s];
    *words = c->config_operation == OPERATION_APPEND ? before | *words : before & ~*words;
    if (t->topic) t->change.if_changed = t->topic->changed;
    return true;
}

/* As in Kafka, an unknown name is no error: tools delete the settings of other versions. */
static bool reset(struct target *t, str name)
{
    enum core_topic_setting s = core_topic_setting_named(t->scope, name);

    if (!t->has_none && s < CORE_TOPIC_SETTINGS) t->change.unset |= CORE_TOPIC_BIT(s);
    return true;
}

static bool edit(struct target *t, const struct kafka_incremental_alterable_config *c)
{
    switch (c->config_operation) {
    case OPERATION_SET: return set(t, c->name, c->value);
    case OPERATION_DELETE: return reset(t, c->name);
    case OPERATION_APPEND:
    case OPERATION_SUBTRACT: return edit_list(t, c);
    default:
        return kafka_admin_fail(t->item, KAFKA_INVALID_REQUEST, "there is no operation %d",
                                c->config_operation);
    }
}

static bool edit_all(struct target *t, struct kafka_incremental_alterable_config_array configs)
{
    for (u32 i = 0; i < configs.count; i++)
        if (!edit(t, &configs.at[i])) return false;
    return !(t->change.unset & t->change.set.is_set) ||
           kafka_admin_fail(t->item, KAFKA_INVALID_REQUEST, "a setting is both set and deleted");
}

static void edit_group(struct target *t, const struct kafka_incremental_alter_configs_resource *r,
                       bool validate_only)
{
    struct buf changes = {0};
    bool is_valid = true;

    for (u32 i = 0; i < r->configs.count && is_valid; i++) {
        const struct kafka_incremental_alterable_config *c = &r->configs.at[i];
        bool sets = c->config_operation == OPERATION_SET && c->value.at;
        is_valid = sets || c->config_operation == OPERATION_DELETE
                       ? kafka_share_change_setting(t->item, c->name, sets ? c->value : (str){0},
                                                    &changes)
                       : kafka_admin_fail(t->item, KAFKA_INVALID_CONFIG,
                                          "a group's setting can only get a value, or be deleted");
    }
    finish_group(t, r->resource_name, is_valid && !validate_only, &changes);
}

static void edit_resource(struct kafka_call *call, void *results, u32 index)
{
    const struct kafka_incremental_alter_configs_request *request = call->request;
    const struct kafka_incremental_alter_configs_resource *resource = &request->resources.at[index];
    struct target t;

    if (!find_target(call, results, index, resource->resource_type, resource->resource_name, &t))
        return;
    if (resource->resource_type == KAFKA_CONFIG_GROUP)
        edit_group(&t, resource, request->validate_only);
    else if (edit_all(&t, resource->configs))
        finish(&t, resource->resource_name, request->validate_only);
}

void kafka_handle_incremental_alter_configs(struct kafka_call *call)
{
    const struct kafka_incremental_alter_configs_request *request = call->request;
    struct kafka_incremental_alter_configs_response *response = call->response;
    u32 count = request->resources.count;

    response->responses = KAFKA_NEW_ARRAY(&call->arena, alter_configs_resource_response, count);
    kafka_for_each_small(call, count, edit_resource, response->responses.at);
    kafka_then(call, kafka_respond_owned);
}
