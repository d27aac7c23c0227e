/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The state machine never waits, so JoinGroup and
 * SyncGroup read their result until it is there. Nothing is lost if such a call ends early. */
#include "frontend/kafka/groups/groups_internal.h"

#define ID_REQUIRED_SINCE     4
#define LEAVE_BATCHED_SINCE   3
#define SKIP_ASSIGNMENT_SINCE 9

void kafka_release_classic(struct kafka_call *call)
{
    struct kafka_classic_state *s = call->state;

    kafka_group_waiter_done(&s->waiter);
    kafka_group_assignment_free(s->assignment);
}

/* ---- JoinGroup ---- */

static void end_join(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_join_group_response *response = call->response;
    const struct kafka_classic_state *s = call->state;

    response->error_code = error;
    response->member_id = s->member;
    kafka_respond(call);
}

static void list_members(struct kafka_call *call, struct reader records, str protocol)
{
    struct kafka_join_group_response *response = call->response;
    struct coordinator_member m;
    u32 count = 0;

    for (struct reader r = records; coordinator_member_next(&r, &m);) count++;
    response->members = KAFKA_NEW_ARRAY(&call->arena, join_group_response_member, count);
    for (u32 i = 0; coordinator_member_next(&records, &m); i++) {
        response->members.at[i].member_id = m.id;
        response->members.at[i].group_instance_id = kafka_null_if_empty(m.instance);
        coordinator_pair_find(m.protocols, protocol, &response->members.at[i].metadata);
    }
}

static void submit_join(struct kafka_call *call);
static void read_join_result(struct kafka_call *call);

static void on_join_result(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_join_group_response *response = call->response;
    struct kafka_classic_state *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);
    struct coordinator_group g;

    if (a.reply.status == COORDINATOR_WAIT) {
        kafka_group_wait(call, &s->waiter, r->group_id, read_join_result);
        return;
    }
    if (a.reply.status == COORDINATOR_REBALANCING) { /* a generation has passed between two reads */
        submit_join(call);
        return;
    }
    if (coordinator_group_next(&a.reply.body, &g)) {
        response->generation_id = g.epoch;
        response->protocol_type = g.protocol_type;
        response->protocol_name = g.protocol;
        response->leader = g.leader;
        /* KIP-814: a static leader has restarted, and the group keeps its assignment. */
        response->skip_assignment = g.phase == COORDINATOR_STABLE && str_equal(g.leader, s->member);
        if (response->skip_assignment && call->version < SKIP_ASSIGNMENT_SINCE)
            response->leader = STR("former-leader"); /* only a follower does not assign */
        else
            list_members(call, a.reply.body, g.protocol);
    }
    end_join(call, a.error);
}

static void read_join_result(struct kafka_call *call)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_classic_state *s = call->state;
    struct coordinator_request request = {.kind = COORDINATOR_JOIN_RESULT,
                                          .group = r->group_id,
                                          .member = s->member,
                                          .instance = r->group_instance_id};
    enum kafka_error error = kafka_group_submit(call, KAFKA_GROUP_READ, &request, on_join_result,
                                                s);

    if (error) end_join(call, error);
}

/* In a KIP-848 group, the result of a join takes the steps of a heartbeat (consumer.c). */
static void submit_mixed_result(struct kafka_call *call, enum kafka_group_access access);

static void read_mixed_result(struct kafka_call *call)
{
    struct kafka_classic_state *s = call->state;

    s->heartbeat.flags = COORDINATOR_HAS_OWNED;
    s->heartbeat.map_epoch = kafka_group_map_epoch(call);
    submit_mixed_result(call, KAFKA_GROUP_READ);
}

static void on_assigned(struct kafka_call *call, const struct kafka_group_answer *answer,
                        u64 checked_map_epoch)
{
    struct kafka_classic_state *s = call->state;

    s->heartbeat.flags |= COORDINATOR_IS_FINAL;
    s->heartbeat.map_epoch = checked_map_epoch;
    if (answer->error)
        end_join(call, answer->error);
    else
        submit_mixed_result(call, KAFKA_GROUP_READ);
}

static void on_mixed_result(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_join_group_response *response = call->response;
    struct kafka_classic_state *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);

    if (a.reply.status == COORDINATOR_WAIT) {
        kafka_group_wait(call, &s->waiter, r->group_id, read_mixed_result);
    } else if (a.reply.status == COORDINATOR_NEEDS_WRITE) {
        submit_mixed_result(call, KAFKA_GROUP_WRITE);
    } else if (a.reply.status == COORDINATOR_NEEDS_ASSIGNMENT) {
        kafka_group_assignment_free(s->assignment);
        s->assignment = kafka_group_assign(call, r->group_id, on_assigned);
    } else if (a.reply.status == COORDINATOR_REBALANCING) { /* the group has changed its type */
        s->is_mixed = false;
        submit_join(call);
    } else if (a.error) {
        end_join(call, a.error);
    } else { /* without a leader, so no member assigns */
        response->generation_id = a.reply.epoch;
        response->protocol_type = r->protocol_type;
        response->protocol_name = r->protocols.at[0].name;
        end_join(call, KAFKA_NONE);
    }
}

static void submit_mixed_result(struct kafka_call *call, enum kafka_group_access access)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_classic_state *s = call->state;
    struct coordinator_request request = {.kind = COORDINATOR_MIXED_RESULT,
                                          .group = r->group_id,
                                          .member = s->member,
                                          .instance = r->group_instance_id,
                                          .heartbeat = s->heartbeat};
    enum kafka_error error = kafka_group_submit(call, access, &request, on_mixed_result, s);

    if (error) end_join(call, error);
}

static void on_joined(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_classic_state *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);

    if (!a.error || a.error == KAFKA_MEMBER_ID_REQUIRED)
        s->member = kafka_copy_str(&call->arena, a.reply.member);
    if (a.reply.status == COORDINATOR_WRONG_TYPE && !s->is_mixed && kafka_groups_may_mix(call) &&
        kafka_mixed_subscription(call, &s->heartbeat)) {
        s->is_mixed = true;
        submit_join(call);
        return;
    }
    if (a.reply.status == COORDINATOR_WRONG_TYPE) a.error = KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (a.error)
        end_join(call, a.error);
    else if (s->is_mixed)
        read_mixed_result(call);
    else
        read_join_result(call);
}

static void submit_join(struct kafka_call *call)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_classic_state *s = call->state;
    i32 rebalance_ms = r->rebalance_timeout_ms > 0 ? r->rebalance_timeout_ms
                                                   : r->session_timeout_ms;
    struct buf protocols = {0};

    for (u32 i = 0; i < r->protocols.count; i++) {
        coordinator_list_append(r->protocols.at[i].name, &protocols);
        coordinator_list_append(r->protocols.at[i].metadata, &protocols);
    }
    struct coordinator_request request = {
        .kind = s->is_mixed ? COORDINATOR_MIXED_JOIN : COORDINATOR_JOIN,
        .group = r->group_id,
        .member = s->member,
        .instance = r->group_instance_id,
        .join = {.profile = kafka_group_profile(call, r->session_timeout_ms, rebalance_ms),
                 .protocol_type = r->protocol_type,
                 .protocols = buf_str(&protocols),
                 .delay_ms = (u32)kafka_group_setting(call, CORE_TOPIC_GROUP_INITIAL_DELAY_MS),
                 .needs_id = call->version >= ID_REQUIRED_SINCE,
                 .topics = s->heartbeat.topics,
                 .owned = s->heartbeat.owned}};
    enum kafka_error error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_joined, s);
    buf_done(&protocols);
    if (error) end_join(call, error);
}

void kafka_handle_join_group(struct kafka_call *call)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_classic_state *s = call->state;
    enum kafka_error error = kafka_group_admit_member(call, r->group_id);

    s->member = r->member_id;
    if (!error &&
        (r->session_timeout_ms < kafka_group_setting(call, CORE_TOPIC_GROUP_MIN_SESSION_MS) ||
         r->session_timeout_ms > kafka_group_setting(call, CORE_TOPIC_GROUP_MAX_SESSION_MS)))
        error = KAFKA_INVALID_SESSION_TIMEOUT;
    if (error)
        end_join(call, error);
    else
        submit_join(call);
}

/* ---- SyncGroup ---- */

static void end_sync(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_sync_group_response *response = call->response;

    response->error_code = error;
    kafka_respond(call);
}

static void submit_sync(struct kafka_call *call, enum kafka_group_access access,
                        kafka_reply_fn done)
{
    const struct kafka_sync_group_request *r = call->request;
    bool is_write = access == KAFKA_GROUP_WRITE;
    struct buf assignments = {0};

    for (u32 i = 0; is_write && i < r->assignments.count; i++) {
        coordinator_list_append(r->assignments.at[i].member_id, &assignments);
        coordinator_list_append(r->assignments.at[i].assignment, &assignments);
    }
    struct coordinator_request request = {
        .kind = is_write ? COORDINATOR_SYNC : COORDINATOR_SYNC_RESULT,
        .group = r->group_id,
        .member = r->member_id,
        .instance = r->group_instance_id,
        .epoch = r->generation_id,
        .sync = {r->protocol_type, r->protocol_name, buf_str(&assignments)}};
    enum kafka_error error = kafka_group_submit(call, access, &request, done, call->state);
    buf_done(&assignments);
    if (error) end_sync(call, error);
}

static void read_sync_result(struct kafka_call *call);

static void on_synced(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_sync_group_request *r = call->request;
    enum kafka_error error = kafka_group_answer_of(call, r->group_id, reply).error;

    (void)context;
    if (error)
        end_sync(call, error);
    else
        read_sync_result(call);
}

static void on_sync_result(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_sync_group_request *r = call->request;
    struct kafka_sync_group_response *response = call->response;
    struct kafka_classic_state *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);
    struct coordinator_group g;
    struct coordinator_member m;

    if (a.reply.status == COORDINATOR_WAIT) {
        kafka_group_wait(call, &s->waiter, r->group_id, read_sync_result);
        return;
    }
    if (a.reply.status == COORDINATOR_NEEDS_WRITE) { /* the member is the group's leader */
        submit_sync(call, KAFKA_GROUP_WRITE, on_synced);
        return;
    }
    if (coordinator_group_next(&a.reply.body, &g) && coordinator_member_next(&a.reply.body, &m)) {
        if (g.map_epoch > kafka_group_map_epoch(call)) { /* this node may lack a topic's name */
            kafka_group_wait(call, &s->waiter, r->group_id, read_sync_result);
            return;
        }
        response->protocol_type = g.protocol_type;
        response->protocol_name = g.protocol;
        response->assignment = m.assignment;
        if (g.type == COORDINATOR_CONSUMER) {
            struct reader protocols = reader_of(m.protocols);
            coordinator_list_next(&protocols, &response->protocol_name);
            response->assignment = kafka_mixed_assignment(call, m.assigned);
        }
    }
    end_sync(call, a.error);
}

static void read_sync_result(struct kafka_call *call)
{
    submit_sync(call, KAFKA_GROUP_READ, on_sync_result);
}

void kafka_handle_sync_group(struct kafka_call *call)
{
    const struct kafka_sync_group_request *r = call->request;
    enum kafka_error error = kafka_group_admit_member(call, r->group_id);

    if (error)
        end_sync(call, error);
    else
        read_sync_result(call);
}

/* ---- Heartbeat ---- */

static void on_heartbeat(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_heartbeat_request *r = call->request;
    struct kafka_heartbeat_response *response = context;

    response->error_code = kafka_group_answer_of(call, r->group_id, reply).error;
}

void kafka_handle_heartbeat(struct kafka_call *call)
{
    const struct kafka_heartbeat_request *r = call->request;
    struct kafka_heartbeat_response *response = call->response;
    struct coordinator_request request = {.kind = COORDINATOR_HEARTBEAT,
                                          .group = r->group_id,
                                          .member = r->member_id,
                                          .instance = r->group_instance_id,
                                          .epoch = r->generation_id};

    response->error_code = kafka_group_admit_heartbeat(call, r->group_id);
    if (!response->error_code)
        response->error_code = kafka_group_submit(call, KAFKA_GROUP_READ, &request, on_heartbeat,
                                                  response);
    kafka_then(call, kafka_respond);
}

/* ---- LeaveGroup ---- */

static void on_left(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_leave_group_request *r = call->request;
    struct kafka_leave_group_response *response = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);

    response->error_code = a.error;
    if (a.error) return;
    if (call->version < LEAVE_BATCHED_SINCE)
        response->error_code = kafka_group_error_of(reader_u8(&a.reply.body));
    response->members = KAFKA_NEW_ARRAY(&call->arena, member_response, r->members.count);
    for (u32 i = 0; i < r->members.count; i++)
        response->members.at[i] = (struct kafka_member_response){
            r->members.at[i].member_id, r->members.at[i].group_instance_id,
            kafka_group_error_of(reader_u8(&a.reply.body))};
}

void kafka_handle_leave_group(struct kafka_call *call)
{
    const struct kafka_leave_group_request *r = call->request;
    struct kafka_leave_group_response *response = call->response;
    struct buf leaving = {0};

    if (call->version < LEAVE_BATCHED_SINCE) {
        coordinator_list_append(r->member_id, &leaving);
        coordinator_list_append(STR(""), &leaving);
    }
    for (u32 i = 0; i < u64_min(r->members.count, COORDINATOR_MEMBERS_MAX); i++) {
        coordinator_list_append(r->members.at[i].member_id, &leaving);
        coordinator_list_append(r->members.at[i].group_instance_id, &leaving);
    }
    struct coordinator_request request = {
        .kind = COORDINATOR_LEAVE, .group = r->group_id, .leaving = buf_str(&leaving)};
    enum kafka_error error = kafka_group_admit_member(call, r->group_id);
    if (!error && r->members.count > COORDINATOR_MEMBERS_MAX) error = KAFKA_INVALID_REQUEST;
    if (!error) error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_left, response);
    buf_done(&leaving);
    response->error_code = error;
    kafka_then(call, kafka_respond);
}
