/* The table of the admin APIs. */
#include "frontend/kafka/admin/admin_internal.h"

static const struct kafka_handler handlers[] = {
    {KAFKA_API_CREATE_TOPICS, 2, 7, kafka_handle_create_topics,
     .state_bytes = sizeof(struct kafka_admin_topics)},
    {KAFKA_API_DELETE_TOPICS, 1, 6, kafka_handle_delete_topics,
     .state_bytes = sizeof(struct kafka_admin_topics)},
    {KAFKA_API_CREATE_PARTITIONS, 0, 3, kafka_handle_create_partitions,
     .state_bytes = sizeof(struct kafka_admin_topics)},
    {KAFKA_API_DESCRIBE_CONFIGS, 1, 4, .handle = kafka_handle_describe_configs},
    {KAFKA_API_ALTER_CONFIGS, 0, 2, .handle = kafka_handle_alter_configs},
    {KAFKA_API_INCREMENTAL_ALTER_CONFIGS, 0, 1, .handle = kafka_handle_incremental_alter_configs},
    {KAFKA_API_LIST_CONFIG_RESOURCES, 0, 1, .handle = kafka_handle_list_config_resources},
    {KAFKA_API_DESCRIBE_CLUSTER, 0, 2, .handle = kafka_handle_describe_cluster},
    {KAFKA_API_DESCRIBE_TOPIC_PARTITIONS, 0, 0, .handle = kafka_handle_describe_topic_partitions},
    {KAFKA_API_DESCRIBE_LOG_DIRS, 1, 5, .handle = kafka_handle_describe_log_dirs},
    {KAFKA_API_DESCRIBE_QUORUM, 0, 2, .handle = kafka_handle_describe_quorum},
    {KAFKA_API_ELECT_LEADERS, 0, 2, .handle = kafka_handle_elect_leaders},
    {KAFKA_API_ALTER_PARTITION_REASSIGNMENTS, 0, 1, .handle = kafka_handle_alter_reassignments},
    {KAFKA_API_LIST_PARTITION_REASSIGNMENTS, 0, 0, .handle = kafka_handle_list_reassignments},
};

const struct kafka_service kafka_admin_service = {
    .handlers = handlers,
    .handler_count = ARRAY_LEN(handlers),
    .init = kafka_admin_init,
    .done = kafka_admin_done,
};
