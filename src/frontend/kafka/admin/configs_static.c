/* The read-only broker settings that tools look for. Each follows from a flag, a limit or another
 * setting. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/brokers.h"
#include "model/coordinator/request.h"
#include "server/access/access.h"
#include "server/self/address.h"

#define FROM_STATIC_CONFIG 4
#define MINUTE_MS          ((i64)60 * 1000)

enum config_type { TYPE_BOOLEAN = 1, TYPE_STRING = 2, TYPE_INT = 3, TYPE_LONG = 5, TYPE_LIST = 7 };

static str number(struct kafka_call *call, i64 value)
{
    return kafka_printf(&call->arena, "%lld", (long long)value);
}

static str in_units(struct kafka_call *call, enum core_topic_setting s, i64 unit_ms)
{
    i64 ms = core_topic_setting(kafka_map(call->frontend), NULL, s);

    return number(call, ms < 0 ? -1 : (i64)u64_min((u64)(ms / unit_ms), INT32_MAX));
}

struct listener_lists {
    str bound, advertised, protocols;
};

static void append_item(struct kafka_call *call, str *list, const char *name, const char *separator,
                        str value)
{
    str item = kafka_printf(&call->arena, "%s%s%.*s", name, separator, STR_ARG(value));

    *list = list->len ? kafka_printf(&call->arena, "%.*s,%.*s", STR_ARG(*list), STR_ARG(item))
                      : item;
}

/* Kafka's name for the least that the listener requires of a client. */
static str security_protocol(struct kafka_frontend *f, const struct kafka_listener *l)
{
    if (l->anonymous_user || access_is_open(node_access(f->node)))
        return str_of(l->requires_tls ? "SSL" : "PLAINTEXT");
    return str_of(l->requires_tls ? "SASL_SSL" : "SASL_PLAINTEXT");
}

static struct listener_lists own_listeners(struct kafka_call *call)
{
    struct kafka_frontend *f = call->frontend;
    const struct core_node *self = core_node(kafka_map(f), f->self->config.self);
    struct listener_lists lists = {0};
    char bound[DOOR_TEXT_MAX];

    for (struct kafka_listener *l = f->listeners; l < f->listeners + f->listener_count; l++) {
        append_item(call, &lists.bound, l->name, "://",
                    address_print(bound, sizeof bound, l->host, l->port));
        append_item(call, &lists.advertised, l->name, "://", kafka_advertised_address(f, l, self));
        append_item(call, &lists.protocols, l->name, ":", security_protocol(f, l));
    }
    return lists;
}

void kafka_admin_static_settings(struct kafka_call *call,
                                 const struct kafka_describe_configs_resource *resource,
                                 struct kafka_describe_configs_resource_result_array *out)
{
    const struct node_config *own = &call->frontend->self->config;
    i64 replicas = core_topic_setting(kafka_map(call->frontend), NULL,
                                      CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR);
    struct kafka_broker broker;
    i64 id;

    if (!str_to_i64(resource->resource_name, &id) || !kafka_find_broker(call, (node_id)id, &broker))
        return;
    bool is_self = id == own->self; /* the flags of other nodes are not known here */
    struct listener_lists listeners = is_self ? own_listeners(call) : (struct listener_lists){0};
    const struct {
        const char *name;
        enum config_type type;
        str value;
    } settings[] = {
        {"broker.id", TYPE_INT, number(call, id)},
        {"node.id", TYPE_INT, number(call, id)},
        {"broker.rack", TYPE_STRING, broker.rack},
        {"listeners", TYPE_STRING, listeners.bound},
        {"advertised.listeners", TYPE_STRING, listeners.advertised},
        {"listener.security.protocol.map", TYPE_STRING, listeners.protocols},
        {"connections.max.idle.ms", TYPE_LONG,
         is_self ? number(call, (i64)(own->kafka_idle_timeout / NANOS_MS)) : (str){0}},
        {"max.connections", TYPE_INT, is_self ? number(call, own->clients_max) : (str){0}},
        {"log.dirs", TYPE_LIST, STR("/")},
        {"log.cleaner.enable", TYPE_BOOLEAN, STR("true")},
        {"log.retention.hours", TYPE_INT, in_units(call, CORE_TOPIC_RETENTION_MS, 60 * MINUTE_MS)},
        {"log.retention.minutes", TYPE_INT, in_units(call, CORE_TOPIC_RETENTION_MS, MINUTE_MS)},
        {"log.roll.hours", TYPE_INT, in_units(call, CORE_TOPIC_SEGMENT_MS, 60 * MINUTE_MS)},
        {"remote.log.storage.system.enable", TYPE_BOOLEAN, STR("false")},
        {"offsets.topic.num.partitions", TYPE_INT, number(call, CORE_COORDINATOR_PARTITIONS)},
        {"transaction.state.log.num.partitions", TYPE_INT,
         number(call, CORE_COORDINATOR_PARTITIONS)},
        {"transaction.state.log.min.isr", TYPE_INT, number(call, replicas / 2 + 1)},
        {"offset.metadata.max.bytes", TYPE_INT, number(call, COORDINATOR_METADATA_BYTES_MAX)},
        {"group.max.size", TYPE_INT, number(call, COORDINATOR_MEMBERS_MAX)},
        {"group.consumer.max.size", TYPE_INT, number(call, COORDINATOR_MEMBERS_MAX)},
        {"group.consumer.assignors", TYPE_LIST, STR("uniform,range")},
        {"group.coordinator.rebalance.protocols", TYPE_LIST, STR("classic,consumer,share")},
    };
    _Static_assert(ARRAY_LEN(settings) <= KAFKA_STATIC_SETTINGS_MAX, "the caller has room");

    for (u32 i = 0; i < ARRAY_LEN(settings); i++) {
        if (!kafka_admin_wants_setting(resource, settings[i].name)) continue;
        struct kafka_describe_configs_resource_result *config = &out->at[out->count++];
        config->name = str_of(settings[i].name);
        config->value = settings[i].value;
        config->read_only = true;
        config->config_source = FROM_STATIC_CONFIG;
        config->config_type = (i8)settings[i].type;
    }
}
