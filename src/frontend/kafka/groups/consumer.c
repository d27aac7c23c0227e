/* ConsumerGroupHeartbeat (KIP-848). A heartbeat that changes nothing is one lease read. The reply to
 * that read may ask for a write, or for a new target assignment and then the heartbeat again. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"
#include "model/coordinator/assignor.h"
#include "model/coordinator/regex.h"

#include <stdlib.h>

#define CLIENT_IDS_SINCE 1
#define EXPECTING_PAUSE_MS                                                                         \
    100 /* the heartbeat interval of a member that has not reached its target */

void kafka_release_consumer(struct kafka_call *call)
{
    struct kafka_consumer_state *s = call->state;

    kafka_group_assignment_free(s->assignment);
}

static void fail(struct kafka_call *call, enum kafka_error error, str message)
{
    struct kafka_consumer_group_heartbeat_response *response = call->response;

    response->error_code = error;
    response->error_message = message;
    kafka_respond(call);
}

/* ---- the response ---- */

/* A client that may have missed a response says again what it owns. */
static bool needs_assignment(const struct coordinator_request *r,
                             const struct coordinator_reply *reply, str assigned)
{
    const struct coordinator_heartbeat *h = &r->heartbeat;
    bool has_owned = h->flags & COORDINATOR_HAS_OWNED;

    if (r->epoch < 0) return false;
    return reply->epoch != r->epoch || reply->flags & COORDINATOR_REASSIGNED ||
           (has_owned && (h->profile.rebalance_ms || !str_equal(h->owned, assigned)));
}

struct kafka_consumer_group_heartbeat_assignment *
kafka_group_put_assignment(struct kafka_call *call, str set)
{
    u32 count = kafka_set_count_topics(set);
    struct kafka_consumer_group_heartbeat_topic_partitions_array topics = KAFKA_NEW_ARRAY(
        &call->arena, consumer_group_heartbeat_topic_partitions, count);

    for (u32 i = 0; i < count; i++) {
        topics.at[i].partitions = kafka_set_take_topic(call, &set, &topics.at[i].topic_id);
        const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend),
                                                             topics.at[i].topic_id.bytes);
        if (k && !kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(k)))
            return NULL;
    }
    struct kafka_consumer_group_heartbeat_assignment *assignment = KAFKA_NEW(
        &call->arena, consumer_group_heartbeat_assignment);
    assignment->topic_partitions = topics;
    return assignment;
}

i32 kafka_group_heartbeat_ms(struct kafka_call *call)
{
    return (i32)u64_min((u64)kafka_group_setting(call, CORE_TOPIC_CONSUMER_HEARTBEAT_MS),
                        (u64)kafka_group_setting(call, CORE_TOPIC_CONSUMER_SESSION_MS) / 3);
}

static void succeed(struct kafka_call *call, const struct coordinator_reply *reply)
{
    struct kafka_consumer_group_heartbeat_response *response = call->response;
    const struct kafka_consumer_state *s = call->state;
    str assigned = str_from(reply->body.at, reader_left(&reply->body));
    u64 interval_ms = (u64)kafka_group_heartbeat_ms(call);

    if (needs_assignment(&s->request, reply, assigned) &&
        !(response->assignment = kafka_group_put_assignment(call, assigned))) {
        fail(call, KAFKA_TOPIC_AUTHORIZATION_FAILED, STR("not authorized for an assigned topic"));
        return;
    }
    if (reply->flags & COORDINATOR_EXPECTS) interval_ms = u64_min(interval_ms, EXPECTING_PAUSE_MS);
    response->member_id = reply->member;
    response->member_epoch = reply->epoch;
    response->heartbeat_interval_ms = (i32)interval_ms;
    kafka_respond(call);
}

/* ---- the steps ---- */

static void submit(struct kafka_call *call, enum kafka_group_access access);

static void on_assigned(struct kafka_call *call, const struct kafka_group_answer *answer,
                        u64 checked_map_epoch)
{
    struct kafka_consumer_state *s = call->state;

    if (answer->error) {
        fail(call, answer->error, answer->message);
        return;
    }
    s->request.heartbeat.flags |= COORDINATOR_IS_FINAL;
    s->request.heartbeat.map_epoch = checked_map_epoch;
    submit(call, KAFKA_GROUP_READ);
}

static void on_reply(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_consumer_state *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, s->request.group, reply);

    if (a.error) {
        fail(call, a.error, a.message);
    } else if (a.reply.status == COORDINATOR_NEEDS_WRITE) {
        submit(call, KAFKA_GROUP_WRITE);
    } else if (a.reply.status == COORDINATOR_NEEDS_ASSIGNMENT) {
        s->request.member = kafka_copy_str(&call->arena, a.reply.member);
        s->assignment = kafka_group_assign(call, s->request.group, on_assigned);
    } else {
        succeed(call, &a.reply);
    }
}

static void submit(struct kafka_call *call, enum kafka_group_access access)
{
    struct kafka_consumer_state *s = call->state;

    if (access == KAFKA_GROUP_WRITE)
        call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    enum kafka_error error = kafka_group_submit(call, access, &s->request, on_reply, s);
    if (error) fail(call, error, (str){0});
}

/* ---- the request ---- */

static int compare_names(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* The two functions below may run on a worker, so they cannot use kafka_body. */
static str move_to_arena(struct kafka_call *call, struct buf *bytes)
{
    str copy = kafka_copy_str(&call->arena, bytes->len ? buf_str(bytes) : STR(""));

    buf_done(bytes);
    return copy;
}

str kafka_group_sorted_names(struct kafka_call *call, struct kafka_str_array names)
{
    str *sorted = kafka_alloc(call, names.count, sizeof *sorted);
    struct buf list = {0};

    mem_copy(sorted, names.at, names.count * sizeof *sorted);
    qsort(sorted, names.count, sizeof *sorted, compare_names);
    for (u32 i = 0; i < names.count; i++)
        if (!i || !str_equal(sorted[i - 1], sorted[i])) coordinator_list_append(sorted[i], &list);
    return move_to_arena(call, &list);
}

str kafka_group_set_of(struct kafka_call *call,
                       struct kafka_consumer_group_heartbeat_topic_partitions_array topics)
{
    struct buf set = {0};

    /* kafka_group_submit refuses what is longer than the limit. */
    for (u32 t = 0; t < topics.count; t++) {
        for (u32 i = 0; i < topics.at[t].partitions.count; i++) {
            struct coordinator_partition p = coordinator_partition_of(
                topics.at[t].topic_id.bytes, (u32)topics.at[t].partitions.at[i]);
            if (set.len > COORDINATOR_GROUP_BYTES_MAX) return move_to_arena(call, &set);
            buf_append(&set, &p, sizeof p);
        }
    }
    coordinator_set_sort(&set);
    return move_to_arena(call, &set);
}

/* NULL: the request is complete. */
static const char *find_defect(const struct kafka_consumer_group_heartbeat_request *r, i32 version)
{
    if (r->member_epoch < COORDINATOR_EPOCH_AWAY) return "the member epoch is invalid";
    if (!r->member_id.len && (r->member_epoch || version >= CLIENT_IDS_SINCE))
        return "the member id is empty";
    if (r->instance_id.at && !r->instance_id.len) return "the instance id is empty";
    if (r->member_epoch == COORDINATOR_EPOCH_AWAY && !r->instance_id.len)
        return "only a static member can leave with epoch -2";
    if (r->member_epoch) return NULL;
    if (r->rebalance_timeout_ms <= 0) return "a joining member needs a rebalance timeout";
    if (!r->subscribed_topic_names.at && !r->subscribed_topic_regex.at)
        return "a joining member needs a subscription";
    return r->topic_partitions.count ? "a joining member cannot own partitions" : NULL;
}

static enum kafka_error check(struct kafka_call *call, str *message)
{
    const struct kafka_consumer_group_heartbeat_request *r = call->request;
    const char *problem = find_defect(r, call->version);

    if (problem) {
        *message = str_of(problem);
        return KAFKA_INVALID_REQUEST;
    }
    if (r->server_assignor.at && !assignor_exists(r->server_assignor)) {
        *message = STR("the assignors are uniform and range");
        return KAFKA_UNSUPPORTED_ASSIGNOR;
    }
    if (r->subscribed_topic_regex.len)
        topic_regex_free(topic_regex_new(r->subscribed_topic_regex, &problem));
    if (problem) {
        *message = kafka_printf(&call->arena, "the regular expression is refused: %s", problem);
        return KAFKA_INVALID_REGULAR_EXPRESSION;
    }
    return KAFKA_NONE;
}

struct topic_check {
    struct kafka_str_array names;
    i16 *error;
};

static void authorize_topic(struct kafka_call *call, void *context, u32 index)
{
    const struct topic_check *c = context;

    if (!*c->error && !kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, c->names.at[index]))
        *c->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

void kafka_group_authorize_topics(struct kafka_call *call, struct kafka_str_array names, i16 *error)
{
    struct topic_check *c = kafka_alloc(call, 1, sizeof *c);

    c->names = names;
    c->error = error;
    kafka_for_each_small(call, names.count, authorize_topic, c);
}

static void sort_lists(struct kafka_call *call)
{
    const struct kafka_consumer_group_heartbeat_request *r = call->request;
    struct kafka_consumer_state *s = call->state;
    struct coordinator_heartbeat *h = &s->request.heartbeat;

    if (r->subscribed_topic_names.at)
        h->topics = kafka_group_sorted_names(call, r->subscribed_topic_names);
    if (r->topic_partitions.at) h->owned = kafka_group_set_of(call, r->topic_partitions);
}

static void on_sorted(struct kafka_call *call)
{
    const struct kafka_consumer_group_heartbeat_request *r = call->request;

    submit(call, r->member_epoch < 0 ? KAFKA_GROUP_WRITE : KAFKA_GROUP_READ);
}

static void on_authorized(struct kafka_call *call)
{
    const struct kafka_consumer_group_heartbeat_request *r = call->request;
    const struct kafka_consumer_group_heartbeat_response *response = call->response;
    struct kafka_consumer_state *s = call->state;

    if (response->error_code) {
        fail(call, response->error_code, (str){0});
        return;
    }
    i32 session_ms = (i32)kafka_group_setting(call, CORE_TOPIC_CONSUMER_SESSION_MS);
    s->request = (struct coordinator_request){
        .kind = COORDINATOR_CONSUMER_HEARTBEAT,
        .group = r->group_id,
        .member = r->member_id,
        .instance = r->instance_id,
        .epoch = r->member_epoch,
        .heartbeat = {.profile = kafka_group_profile(call, session_ms, r->rebalance_timeout_ms),
                      .rack = r->rack_id,
                      .assignor = r->server_assignor,
                      .regex = r->subscribed_topic_regex,
                      .map_epoch = kafka_group_map_epoch(call)}};
    struct coordinator_heartbeat *h = &s->request.heartbeat;
    if (kafka_groups_may_mix(call)) h->flags |= COORDINATOR_MAY_CONVERT;
    if (r->subscribed_topic_regex.at) h->flags |= COORDINATOR_HAS_REGEX;
    if (r->subscribed_topic_names.at) h->flags |= COORDINATOR_HAS_TOPICS;
    if (r->topic_partitions.at || !r->member_epoch) h->flags |= COORDINATOR_HAS_OWNED;
    kafka_offload(call, kafka_is_large(call), sort_lists, on_sorted);
}

void kafka_handle_consumer_heartbeat(struct kafka_call *call)
{
    const struct kafka_consumer_group_heartbeat_request *r = call->request;
    struct kafka_consumer_group_heartbeat_response *response = call->response;
    str message = {0};
    enum kafka_error error = r->member_epoch > 0 ? kafka_group_admit_heartbeat(call, r->group_id)
                                                 : kafka_group_admit_member(call, r->group_id);

    if (!error) error = check(call, &message);
    if (error) {
        fail(call, error, message);
        return;
    }
    kafka_group_authorize_topics(call, r->subscribed_topic_names, &response->error_code);
    kafka_then(call, on_authorized);
}
