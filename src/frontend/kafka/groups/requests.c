/* Requests to the coordinator's state machine, and its replies in Kafka's terms. */
#include "base/escape.h"
#include "frontend/kafka/admin/admin.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listener.h"

/* Shorter than a session, so that a member of an isolated broker finds the new coordinator. */
#define HEARTBEAT_TIME     (2 * NANOS_SEC)
#define PAUSE_MIN          (5 * NANOS_MS)
#define PAUSE_MAX          (100 * NANOS_MS)
#define BATCH_STEPS        32
#define BATCH_GROUPS       512 /* counting those that start no step */
#define RESPONSE_BYTES_MAX (64 * MIB)

static const struct refusal {
    enum kafka_error error;
    const char *message;
} refusals[COORDINATOR_STATUSES] = {
    [COORDINATOR_MALFORMED] = {KAFKA_INVALID_REQUEST, "the request is malformed"},
    [COORDINATOR_NAME_TOO_LONG] = {KAFKA_INVALID_REQUEST, "an id or a name exceeds 512 bytes"},
    [COORDINATOR_TOO_MANY_MEMBERS] = {KAFKA_GROUP_MAX_SIZE_REACHED, "the group has 4096 members"},
    [COORDINATOR_GROUP_FULL] = {KAFKA_GROUP_MAX_SIZE_REACHED,
                                "the group's members and offsets would exceed 16 MiB"},
    [COORDINATOR_FULL] = {KAFKA_GROUP_MAX_SIZE_REACHED,
                          "the coordinator's partition would exceed 64 MiB: delete unused groups"},
    [COORDINATOR_NO_GROUP] = {KAFKA_GROUP_ID_NOT_FOUND, "the group does not exist"},
    [COORDINATOR_WRONG_TYPE] =
        {KAFKA_GROUP_ID_NOT_FOUND,
         "the group is a share group, or its members use another protocol: stop all of "
         "them before you change group.protocol"},
    [COORDINATOR_NOT_EMPTY] = {KAFKA_NON_EMPTY_GROUP, "the group has members"},
    [COORDINATOR_CHANGED] = {KAFKA_COORDINATOR_LOAD_IN_PROGRESS, "the group has just changed"},
    [COORDINATOR_UNKNOWN_MEMBER] = {KAFKA_UNKNOWN_MEMBER_ID, "the group has no such member"},
    [COORDINATOR_FENCED_INSTANCE] = {KAFKA_FENCED_INSTANCE_ID,
                                     "the instance id does not belong to this member"},
    [COORDINATOR_ID_REQUIRED] = {KAFKA_MEMBER_ID_REQUIRED, "join again with this member id"},
    [COORDINATOR_WRONG_GENERATION] = {KAFKA_ILLEGAL_GENERATION, "the group has another generation"},
    [COORDINATOR_REBALANCING] = {KAFKA_REBALANCE_IN_PROGRESS, "the group is rebalancing"},
    [COORDINATOR_WRONG_PROTOCOL] = {KAFKA_INCONSISTENT_GROUP_PROTOCOL,
                                    "the member shares no protocol with the group"},
    [COORDINATOR_FENCED_EPOCH] = {KAFKA_FENCED_MEMBER_EPOCH,
                                  "the member has another epoch: give up all partitions and join "
                                  "again"},
    [COORDINATOR_STALE_EPOCH] = {KAFKA_STALE_MEMBER_EPOCH, "the member has another epoch"},
    [COORDINATOR_UNRELEASED_INSTANCE] = {KAFKA_UNRELEASED_INSTANCE_ID,
                                         "another member still uses the instance id"},
    [COORDINATOR_NEEDS_MEMBER_EPOCH] = {KAFKA_UNSUPPORTED_VERSION,
                                        "a member of this group needs OffsetCommit version 9"},
    [COORDINATOR_UNKNOWN_PRODUCER] = {KAFKA_INVALID_PRODUCER_ID_MAPPING,
                                      "the producer id does not belong to the transactional id"},
    [COORDINATOR_PRODUCER_FENCED] = {KAFKA_PRODUCER_FENCED,
                                     "the transaction has timed out, or another producer has taken "
                                     "the transactional id"},
    [COORDINATOR_WRONG_STATE] = {KAFKA_INVALID_TXN_STATE,
                                 "no open transaction includes this partition or group"},
    [COORDINATOR_HAS_QUEUES] = {KAFKA_COORDINATOR_LOAD_IN_PROGRESS, "the group has just changed"},
    [COORDINATOR_COMPLETING] = {KAFKA_CONCURRENT_TRANSACTIONS,
                                "the previous transaction is being completed"},
};

enum kafka_error kafka_group_error_of(enum coordinator_status status)
{
    return status < COORDINATOR_STATUSES ? refusals[status].error : KAFKA_UNKNOWN_SERVER_ERROR;
}

enum kafka_error kafka_group_submit(struct kafka_call *call, enum kafka_group_access access,
                                    const struct coordinator_request *request, kafka_reply_fn done,
                                    void *context)
{
    const struct core *map = kafka_map(call->frontend);

    if (request->group.len > COORDINATOR_NAME_BYTES_MAX) return KAFKA_INVALID_GROUP_ID;
    if (!map) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    const struct core_part *p = core_coordinator_partition(map, request->group);
    if (!p) return kafka_create_coordinator(call->frontend);
    struct buf *body = kafka_body(call);
    coordinator_request_encode(request, body);
    if (body->len > COORDINATOR_GROUP_BYTES_MAX) return KAFKA_MESSAGE_TOO_LARGE;
    if (access == KAFKA_GROUP_WRITE)
        kafka_write(call, p->id, buf_str(body), done, context);
    else
        kafka_read(call, p->id, KAFKA_LEASE_READ, buf_str(body), done, context);
    return KAFKA_NONE;
}

/* ---- waiting ---- */

void kafka_group_waiter_done(struct kafka_group_waiter *waiter)
{
    if (waiter->call) list_remove(&waiter->link);
    waiter->call = NULL;
}

static void resume(struct kafka_call *call, void *context)
{
    struct kafka_group_waiter *waiter = context;

    kafka_group_waiter_done(waiter);
    call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    waiter->retry(call);
}

/* The repeated read also keeps the member alive, and sees what timeouts and other brokers do. */
void kafka_group_wait(struct kafka_call *call, struct kafka_group_waiter *waiter, str group,
                      kafka_call_fn retry)
{
    nanos pause = waiter->pause ? 2 * waiter->pause : PAUSE_MIN;

    *waiter = (struct kafka_group_waiter){.call = call,
                                          .group = group,
                                          .retry = retry,
                                          .pause = pause < PAUSE_MAX ? pause : PAUSE_MAX};
    list_push(&call->frontend->groups->waiters, &waiter->link);
    kafka_sleep_until(call, call->frontend->self->now + waiter->pause, resume, waiter);
}

static void wake(struct kafka_frontend *f, str group)
{
    LIST_EACH(link, &f->groups->waiters)
    {
        struct kafka_group_waiter *waiter = CONTAINER_OF(link, struct kafka_group_waiter, link);
        if (waiter->call->internal.has_ended || !str_equal(waiter->group, group)) continue;
        kafka_cancel_steps(waiter->call);
        kafka_sleep_until(waiter->call, f->self->now, resume, waiter);
    }
}

/* ---- replies ---- */

/* Clients give up a membership after REQUEST_TIMED_OUT. Each request of a member may be repeated, so
 * an unknown outcome is reported as Kafka reports it. */
static enum kafka_error error_without_reply(const struct kafka_call *call, enum kafka_error error)
{
    enum kafka_api_key key = call->handler->key;

    if (error == KAFKA_REQUEST_TIMED_OUT &&
        (key == KAFKA_API_OFFSET_COMMIT || key == KAFKA_API_OFFSET_DELETE ||
         key == KAFKA_API_DELETE_GROUPS))
        return error;
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER ? KAFKA_NOT_COORDINATOR
                                                 : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

struct kafka_group_answer kafka_group_answer_of(struct kafka_call *call, str group,
                                                const struct kafka_reply *reply)
{
    struct kafka_group_answer a = {0};

    if (reply->error) {
        struct buf *text = kafka_body(call);
        outcome_say(&reply->outcome, text);
        a.error = error_without_reply(call, reply->error);
        a.message = kafka_copy_str(&call->arena, buf_str(text));
        return a;
    }
    if (coordinator_reply_decode(reply->bytes, &a.reply))
        return (struct kafka_group_answer){.error = KAFKA_UNKNOWN_SERVER_ERROR,
                                           .message = STR("the coordinator's reply is malformed")};
    a.error = refusals[a.reply.status].error;
    if (a.error) a.message = str_of(refusals[a.reply.status].message);
    if (a.reply.flags & COORDINATOR_WAKES) wake(call->frontend, group);
    return a;
}

str kafka_group_quoted(struct kafka_call *call, str id)
{
    struct buf text = {0};

    escape_word(&text, id);
    str copy = kafka_copy_str(&call->arena, buf_str(&text));
    buf_done(&text);
    return copy;
}

/* ---- members ---- */

enum kafka_error kafka_group_admit_member(struct kafka_call *call, str group)
{
    if (!kafka_authorize(call, KAFKA_OP_READ, KAFKA_ON_GROUP, group))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    return group.len ? KAFKA_NONE : KAFKA_INVALID_GROUP_ID;
}

/* Any broker could forward a heartbeat. But if that broker hung, the member's session would run out
 * at a healthy leader, while a failover restarts all sessions. */
enum kafka_error kafka_group_admit_heartbeat(struct kafka_call *call, str group)
{
    struct kafka_frontend *f = call->frontend;
    enum kafka_error error = kafka_group_admit_member(call, group);
    const struct core_part *p = core_coordinator_partition(kafka_map(f), group);
    node_id broker = p ? kafka_broker_of(f, p) : 0;

    call->deadline = f->self->now + HEARTBEAT_TIME;
    if (!error && broker && broker != f->self->identity.node && kafka_node_is_alive(f, broker))
        return KAFKA_NOT_COORDINATOR;
    return error;
}

/* Kafka shows a client's host as "/10.0.0.7". */
struct coordinator_profile kafka_group_profile(struct kafka_call *call, i32 session_ms,
                                               i32 rebalance_ms)
{
    const char *peer = call->conn->peer, *colon = strrchr(peer, ':');
    str host = colon ? str_from(peer, (size_t)(colon - peer)) : str_of(peer);

    return (struct coordinator_profile){.client_id = call->client_id,
                                        .host = kafka_printf(&call->arena, "/%.*s", STR_ARG(host)),
                                        .session_ms = (u32)session_ms,
                                        .rebalance_ms = rebalance_ms > 0 ? (u32)rebalance_ms : 0};
}

/* ---- requests about many groups ---- */

/* Each batch has the time of a whole request. Once a batch has used that up, the rest fail at once. */
static void continue_batch(struct kafka_call *call)
{
    struct kafka_group_batch *batch = call->state;
    u64 end = u64_min(batch->count, batch->next + BATCH_GROUPS);
    nanos now = call->frontend->self->now;

    if (batch->next && now < call->deadline) call->deadline = now + KAFKA_REQUEST_TIME;
    for (u32 steps = 0; steps < BATCH_STEPS && batch->next < end;)
        steps += batch->start(call, batch->next++);
    if (batch->next < batch->count) kafka_sleep_until(call, now + 1, NULL, NULL);
    kafka_then(call, batch->next < batch->count ? continue_batch : batch->finish);
}

void kafka_group_each(struct kafka_call *call, u32 count, bool (*start)(struct kafka_call *, u32),
                      kafka_call_fn finish)
{
    struct kafka_group_batch *batch = call->state;

    *batch = (struct kafka_group_batch){.count = count, .start = start, .finish = finish};
    continue_batch(call);
}

enum kafka_error kafka_group_reserve(struct kafka_call *call, size_t bytes)
{
    struct kafka_group_batch *batch = call->state;

    batch->response_bytes += bytes;
    if (batch->response_bytes > RESPONSE_BYTES_MAX) return KAFKA_MESSAGE_TOO_LARGE;
    return kafka_call_reserve(call, bytes) ? KAFKA_NONE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}
