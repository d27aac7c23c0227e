/* ShareGroupHeartbeat and ShareGroupDescribe. A member is assigned all partitions of its topics, as
 * the broker's cluster map has them, and each heartbeat says so again. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/share/share_internal.h"

#define ASSIGNOR STR("simple")

/* The partitions of those topics that exist, and that the client may describe. */
static str assignment_of(struct kafka_call *call, str names)
{
    const struct core *map = kafka_map(call->frontend);
    struct reader r = reader_of(names);
    struct buf *set = kafka_body(call);

    for (str name; coordinator_list_next(&r, &name);) {
        const struct core_keyspace *k = core_topic_named(map, name);
        if (!k || !kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, name)) continue;
        for (u32 i = 0; i < k->part_count; i++) {
            struct coordinator_partition p = kafka_partition_key(k, (i32)i);
            buf_append(set, &p, sizeof p);
        }
    }
    coordinator_set_sort(set);
    return buf_str(set);
}

/* ---- ShareGroupHeartbeat ---- */

static void fail(struct kafka_call *call, enum kafka_error error, str message)
{
    struct kafka_share_group_heartbeat_response *response = call->response;

    response->error_code = error;
    response->error_message = message;
    kafka_respond(call);
}

static void submit(struct kafka_call *call, enum kafka_group_access access);

static void on_heartbeat(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_share_group_heartbeat_response *response = call->response;
    const struct coordinator_request *request = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, request->group, reply);

    if (!a.error && !kafka_map(call->frontend)) a.error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (a.error) {
        fail(call, a.error, a.message);
    } else if (a.reply.status == COORDINATOR_NEEDS_WRITE) {
        submit(call, KAFKA_GROUP_WRITE);
    } else {
        str names = reader_str(&a.reply.body, reader_left(&a.reply.body));
        if (request->epoch >= 0)
            response->assignment = kafka_group_put_assignment(call, assignment_of(call, names));
        response->member_id = request->member;
        response->member_epoch = a.reply.epoch;
        response->heartbeat_interval_ms = kafka_group_heartbeat_ms(call);
        kafka_respond(call);
    }
}

static void submit(struct kafka_call *call, enum kafka_group_access access)
{
    if (access == KAFKA_GROUP_WRITE)
        call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    enum kafka_error error = kafka_group_submit(call, access, call->state, on_heartbeat,
                                                call->state);
    if (error) fail(call, error, (str){0});
}

static void sort_topics(struct kafka_call *call)
{
    const struct kafka_share_group_heartbeat_request *r = call->request;
    struct coordinator_request *request = call->state;

    request->heartbeat.topics = kafka_group_sorted_names(call, r->subscribed_topic_names);
}

static void on_sorted(struct kafka_call *call)
{
    const struct kafka_share_group_heartbeat_request *r = call->request;
    /* Only a read refuses an id that JoinGroup has handed out. */
    bool may_be_pending = !r->member_epoch && r->member_id.len >= COORDINATOR_UUID_BYTES;

    submit(call, r->member_epoch > 0 || may_be_pending ? KAFKA_GROUP_READ : KAFKA_GROUP_WRITE);
}

static void on_authorized(struct kafka_call *call)
{
    const struct kafka_share_group_heartbeat_request *r = call->request;
    const struct kafka_share_group_heartbeat_response *response = call->response;
    struct coordinator_request *request = call->state;
    i32 session_ms = (i32)kafka_group_setting(call, CORE_TOPIC_CONSUMER_SESSION_MS);

    if (response->error_code) {
        fail(call, response->error_code, (str){0});
        return;
    }
    *request = (struct coordinator_request){
        COORDINATOR_SHARE_HEARTBEAT, r->group_id, r->member_id, .epoch = r->member_epoch,
        .heartbeat = {.profile = kafka_group_profile(call, session_ms, 0),
                      .flags = r->subscribed_topic_names.at ? COORDINATOR_HAS_TOPICS : 0,
                      .rack = r->rack_id}};
    kafka_offload(call, kafka_is_large(call), sort_topics, on_sorted);
}

void kafka_handle_share_heartbeat(struct kafka_call *call)
{
    const struct kafka_share_group_heartbeat_request *r = call->request;
    struct kafka_share_group_heartbeat_response *response = call->response;
    struct kafka_str_array names = r->subscribed_topic_names;
    enum kafka_error error = r->member_epoch > 0 ? kafka_group_admit_heartbeat(call, r->group_id)
                                                 : kafka_group_admit_member(call, r->group_id);

    if (!error && !r->member_epoch && !names.count) error = KAFKA_INVALID_REQUEST;
    if (error) {
        fail(call, error, (str){0});
        return;
    }
    kafka_group_authorize_topics(call, names, &response->error_code);
    kafka_then(call, on_authorized);
}

/* ---- ShareGroupDescribe ---- */

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_share_group_describe_request *r = call->request;
    struct kafka_described_share_group *out = context;
    struct kafka_group_description d = kafka_group_description_of(call, out->group_id,
                                                                  COORDINATOR_SHARE, reply);
    struct coordinator_member m;

    out->members = KAFKA_NEW_ARRAY(&call->arena, share_member, d.member_count);
    for (u32 i = 0; !d.error && coordinator_member_next(&d.members, &m); i++) {
        str set = assignment_of(call, m.topics);
        out->members.at[i] = (struct kafka_share_member){
            m.id,    kafka_null_if_empty(m.rack),
            m.epoch, m.client_id,
            m.host,  .subscribed_topic_names = kafka_group_visible_names(call, m.topics)};
        d.error = kafka_group_reserve(call, set.len);
        if (!d.error) kafka_group_describe_set(call, set, &out->members.at[i].assignment);
    }
    out->error_code = d.error;
    out->error_message = d.message;
    if (d.error) {
        out->members.count = 0;
        return;
    }
    out->group_state = str_of(coordinator_phase_name(d.group.phase));
    out->group_epoch = out->assignment_epoch = d.group.epoch;
    out->assignor_name = ASSIGNOR;
    if (r->include_authorized_operations)
        out->authorized_operations = kafka_authorized_operations(call, KAFKA_ON_GROUP,
                                                                 out->group_id);
}

static bool describe(struct kafka_call *call, u32 index)
{
    const struct kafka_share_group_describe_request *r = call->request;
    struct kafka_share_group_describe_response *response = call->response;
    struct kafka_described_share_group *out = &response->groups.at[index];

    kafka_init(KAFKA_TYPE(described_share_group), out);
    out->group_id = r->group_ids.at[index];
    out->error_code = kafka_group_describe(call, out->group_id, on_described, out);
    return !out->error_code;
}

void kafka_handle_share_describe(struct kafka_call *call)
{
    const struct kafka_share_group_describe_request *r = call->request;
    struct kafka_share_group_describe_response *response = call->response;

    if (!kafka_group_has_room(call, r->group_ids.count, sizeof *response->groups.at)) return;
    response->groups = KAFKA_UNINIT_ARRAY(call, described_share_group, r->group_ids.count);
    kafka_group_each(call, r->group_ids.count, describe, kafka_respond_owned);
}
