/* The table of the APIs for consumer groups. */
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/groups/groups_internal.h"

#define WAITS                                                                                      \
    .flags = KAFKA_API_WAITS, .state_bytes = sizeof(struct kafka_classic_state),                   \
    .release = kafka_release_classic
#define BATCH .state_bytes = sizeof(struct kafka_group_batch)

static const struct kafka_handler handlers[] = {
    {KAFKA_API_FIND_COORDINATOR, 0, 6, kafka_handle_find_coordinator,
     .state_bytes = sizeof(struct kafka_broker)},
    {KAFKA_API_JOIN_GROUP, 0, 9, kafka_handle_join_group, WAITS},
    {KAFKA_API_SYNC_GROUP, 0, 5, kafka_handle_sync_group, WAITS},
    {KAFKA_API_HEARTBEAT, 0, 4, .handle = kafka_handle_heartbeat},
    {KAFKA_API_LEAVE_GROUP, 0, 5, .handle = kafka_handle_leave_group},
    {KAFKA_API_CONSUMER_GROUP_HEARTBEAT, 0, 1, kafka_handle_consumer_heartbeat,
     .state_bytes = sizeof(struct kafka_consumer_state), .release = kafka_release_consumer},
    {KAFKA_API_OFFSET_COMMIT, 2, 10, kafka_handle_offset_commit,
     .state_bytes = sizeof(struct kafka_collection), .release = kafka_release_collection},
    {KAFKA_API_OFFSET_FETCH, 1, 10, kafka_handle_offset_fetch, BATCH},
    {KAFKA_API_OFFSET_DELETE, 0, 0, kafka_handle_offset_delete,
     .state_bytes = sizeof(struct kafka_offset_deletion), .release = kafka_release_collection},
    {KAFKA_API_DELETE_GROUPS, 0, 3, kafka_handle_delete_groups, BATCH},
    {KAFKA_API_DESCRIBE_GROUPS, 0, 6, kafka_handle_describe_groups, BATCH},
    {KAFKA_API_CONSUMER_GROUP_DESCRIBE, 0, 1, kafka_handle_consumer_describe, BATCH},
    {KAFKA_API_LIST_GROUPS, 0, 5, kafka_handle_list_groups,
     .state_bytes = sizeof(struct kafka_group_filter)},
};

static void init(struct kafka_frontend *f)
{
    f->groups = mem_zalloc(sizeof *f->groups);
    list_init(&f->groups->waiters);
    f->groups->scan = kafka_group_scan_new();
}

static void done(struct kafka_frontend *f)
{
    assert(list_is_empty(&f->groups->waiters));
    kafka_group_scan_free(f->groups->scan);
    mem_free(f->groups);
}

const struct kafka_service kafka_groups_service = {
    .handlers = handlers,
    .handler_count = ARRAY_LEN(handlers),
    .init = init,
    .done = done,
    .turn = kafka_group_scan_turn,
    .deadline = kafka_group_scan_deadline,
    .metrics = kafka_group_scan_metrics,
};
