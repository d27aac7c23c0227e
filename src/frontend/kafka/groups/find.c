/* FindCoordinator. The first request creates the coordinator. A request waits a moment for that and
 * for an election, because clients pause for up to a second before they ask again. */
#include "frontend/kafka/admin/admin.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/groups/groups_internal.h"

#define KEY_GROUP       0
#define KEY_TRANSACTION 1
#define BATCHED_SINCE   4
#define WAIT_TIME       (2 * NANOS_SEC)
#define PAUSE           (20 * NANOS_MS)

static void fail(struct kafka_coordinator *result, enum kafka_error error, const char *message)
{
    *result = (struct kafka_coordinator){.key = result->key,
                                         .node_id = -1,
                                         .port = -1,
                                         .error_code = error,
                                         .error_message = str_of(message)};
}

static void locate(struct kafka_call *call, void *context)
{
    struct kafka_coordinator *result = context;
    struct kafka_broker *broker = call->state; /* of the latest result */
    struct kafka_frontend *f = call->frontend;
    const struct core_part *p = core_coordinator_partition(kafka_map(f), result->key);

    if (!p) {
        enum kafka_error error = kafka_create_coordinator(f);
        if (error != KAFKA_COORDINATOR_NOT_AVAILABLE)
            fail(result, error, "the coordinator cannot be created: the broker's log says why");
        return;
    }
    node_id node = kafka_broker_of(f, p);
    if (!node || !kafka_node_is_alive(f, node)) return;
    if ((node_id)broker->id != node && !kafka_find_broker(call, node, broker)) return;
    *result = (struct kafka_coordinator){
        .key = result->key, .node_id = broker->id, .host = broker->host, .port = broker->port};
}

static void finish(struct kafka_call *call)
{
    struct kafka_find_coordinator_response *response = call->response;
    struct kafka_coordinator *first = response->coordinators.at;
    const struct kafka_broker *broker = call->state;
    nanos now = call->frontend->self->now;

    if (response->coordinators.count == 1 && first->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE &&
        now < call->began_at + WAIT_TIME) {
        kafka_sleep_until(call, now + PAUSE, locate, first);
        kafka_then(call, finish);
        return;
    }
    if (kafka_is_cut_off(call->frontend) &&
        (node_id)broker->id != call->frontend->self->config.self)
        kafka_conn_drain(call->conn);
    if (call->version < BATCHED_SINCE) {
        response->error_code = first->error_code;
        response->error_message = first->error_message;
        response->node_id = first->node_id;
        response->host = first->host;
        response->port = first->port;
    }
    kafka_respond_owned(call);
}

static void find(struct kafka_call *call, void *context, u32 index)
{
    const struct kafka_find_coordinator_request *r = call->request;
    const struct kafka_find_coordinator_response *response = context;
    struct kafka_coordinator *result = &response->coordinators.at[index];

    result->key = call->version >= BATCHED_SINCE ? r->coordinator_keys.at[index] : r->key;
    if (r->key_type != KEY_GROUP && r->key_type != KEY_TRANSACTION)
        fail(result, KAFKA_INVALID_REQUEST, "only groups and transactions have a coordinator");
    else if (r->key_type == KEY_TRANSACTION &&
             !kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TRANSACTIONAL_ID, result->key))
        fail(result, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
             "not authorized for this transactional id");
    else if (r->key_type == KEY_GROUP &&
             !kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_GROUP, result->key))
        fail(result, KAFKA_GROUP_AUTHORIZATION_FAILED, "not authorized for this group");
    else
        fail(result, KAFKA_COORDINATOR_NOT_AVAILABLE, "the coordinator has no leader yet");
    if (result->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE) locate(call, result);
}

void kafka_handle_find_coordinator(struct kafka_call *call)
{
    const struct kafka_find_coordinator_request *r = call->request;
    struct kafka_find_coordinator_response *response = call->response;
    u32 count = call->version >= BATCHED_SINCE ? r->coordinator_keys.count : 1;

    if (count > KAFKA_DECODED_BYTES_MAX / sizeof *response->coordinators.at) {
        kafka_disconnect(call, "FindCoordinator names too many keys");
        return;
    }
    response->coordinators = KAFKA_UNINIT_ARRAY(call, coordinator, count);
    kafka_for_each_small(call, count, find, response);
    kafka_then(call, finish);
}
