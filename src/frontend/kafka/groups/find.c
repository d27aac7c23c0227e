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

struct search {
    struct kafka_coordinator_array results;
    struct kafka_broker broker; /* of the latest result */
};

static void fail(struct kafka_coordinator *result, enum kafka_error error, const char *message)
{
    *result = (struct kafka_coordinator){.key = result->key,
                                         .node_id = -1,
                                         .port = -1,
                                         .error_code = error,
                                         .error_message = str_of(message)};
}

static void locate(struct kafka_call *call, struct search *s, struct kafka_coordinator *result)
{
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
    if ((node_id)s->broker.id != node && !kafka_find_broker(call, node, &s->broker)) return;
    *result = (struct kafka_coordinator){.key = result->key,
                                         .node_id = s->broker.id,
                                         .host = s->broker.host,
                                         .port = s->broker.port};
}

static void attempt(struct kafka_call *call, void *context)
{
    struct kafka_find_coordinator_response *response = call->response;
    struct search *s = context;
    nanos now = call->frontend->self->now;
    bool is_missing = false;

    for (u32 i = 0; i < s->results.count; i++) {
        struct kafka_coordinator *result = &s->results.at[i];
        if (result->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE) locate(call, s, result);
        is_missing |= result->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    if (is_missing && s->results.count == 1 && now < call->began_at + WAIT_TIME) {
        kafka_sleep_until(call, now + PAUSE, attempt, s);
        return;
    }
    if (kafka_is_cut_off(call->frontend) &&
        (node_id)s->broker.id != call->frontend->self->config.self)
        kafka_conn_drain(call->conn);
    response->coordinators = s->results;
    if (call->version < BATCHED_SINCE) {
        response->error_code = s->results.at->error_code;
        response->error_message = s->results.at->error_message;
        response->node_id = s->results.at->node_id;
        response->host = s->results.at->host;
        response->port = s->results.at->port;
    }
    kafka_respond_owned(call);
}

void kafka_handle_find_coordinator(struct kafka_call *call)
{
    const struct kafka_find_coordinator_request *r = call->request;
    struct search *s = kafka_alloc(call, 1, sizeof *s);
    bool is_batched = call->version >= BATCHED_SINCE;
    u32 count = is_batched ? r->coordinator_keys.count : 1;

    if (count > KAFKA_DECODED_BYTES_MAX / sizeof *s->results.at) {
        kafka_disconnect(call, "FindCoordinator names too many keys");
        return;
    }
    s->results = KAFKA_NEW_ARRAY(&call->arena, coordinator, count);
    for (u32 i = 0; i < count; i++) {
        struct kafka_coordinator *result = &s->results.at[i];
        result->key = is_batched ? r->coordinator_keys.at[i] : r->key;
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
    }
    attempt(call, s);
}
