/* DescribeGroups for classic groups, and ConsumerGroupDescribe for those of KIP-848. Each reports a
 * group of the other type as not found, which makes a client try the other API. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"

#define NOT_FOUND_SINCE      6 /* of DescribeGroups; before, a missing group has the state "Dead" */
#define MEMBER_TYPE_CLASSIC  0
#define MEMBER_TYPE_CONSUMER 1

struct kafka_group_description kafka_group_description_of(struct kafka_call *call, str id,
                                                          enum coordinator_group_type type,
                                                          const struct kafka_reply *reply)
{
    struct kafka_group_answer a = kafka_group_answer_of(call, id, reply);
    struct kafka_group_description d = {.error = a.error, .message = a.message};
    str records = str_from(a.reply.body.at, reader_left(&a.reply.body));
    struct coordinator_member m;

    if (!d.error) d.error = kafka_group_reserve(call, records.len);
    if (d.error) return d;
    d.members = reader_of(kafka_copy_str(&call->arena, records));
    if (!coordinator_group_next(&d.members, &d.group) || d.group.type != type)
        return (struct kafka_group_description){
            .error = KAFKA_GROUP_ID_NOT_FOUND,
            .message = STR("the group uses another group protocol")};
    for (struct reader r = d.members; coordinator_member_next(&r, &m);) d.member_count++;
    return d;
}

enum kafka_error kafka_group_describe(struct kafka_call *call, str id, kafka_reply_fn done,
                                      void *result)
{
    struct coordinator_request request = {.kind = COORDINATOR_DESCRIBE, .group = id};

    if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_GROUP, id))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    enum kafka_error error = kafka_group_reserve(call, id.len);
    return error ? error : kafka_group_submit(call, KAFKA_GROUP_READ, &request, done, result);
}

/* False: the call has ended. */
bool kafka_group_has_room(struct kafka_call *call, u32 groups, size_t result_bytes)
{
    if (groups <= KAFKA_DECODED_BYTES_MAX / result_bytes) return true;
    kafka_disconnect(call, "the request names too many groups");
    return false;
}

/* ---- DescribeGroups ---- */

static void on_classic(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_describe_groups_request *r = call->request;
    struct kafka_describe_groups_described_group *result = context;
    struct kafka_group_description d = kafka_group_description_of(call, result->group_id,
                                                                  COORDINATOR_CLASSIC, reply);
    struct coordinator_member m;

    if (r->include_authorized_operations)
        result->authorized_operations = kafka_authorized_operations(call, KAFKA_ON_GROUP,
                                                                    result->group_id);
    if (d.error == KAFKA_GROUP_ID_NOT_FOUND) result->group_state = STR("Dead");
    if (d.error != KAFKA_GROUP_ID_NOT_FOUND || call->version >= NOT_FOUND_SINCE)
        result->error_code = d.error;
    result->error_message = d.message;
    if (d.error) return;

    bool is_stable = d.group.phase == COORDINATOR_STABLE;
    result->group_state = str_of(coordinator_phase_name(d.group.phase));
    result->protocol_type = d.group.protocol_type;
    if (is_stable) result->protocol_data = d.group.protocol;
    result->members = KAFKA_NEW_ARRAY(&call->arena, described_group_member, d.member_count);
    for (u32 i = 0; coordinator_member_next(&d.members, &m); i++) {
        struct kafka_described_group_member *out = &result->members.at[i];
        out->member_id = m.id;
        out->group_instance_id = kafka_null_if_empty(m.instance);
        out->client_id = m.client_id;
        out->client_host = m.host;
        if (!is_stable) continue;
        coordinator_pair_find(m.protocols, d.group.protocol, &out->member_metadata);
        out->member_assignment = m.assignment;
    }
}

static bool start_classic(struct kafka_call *call, u32 index)
{
    const struct kafka_describe_groups_request *r = call->request;
    struct kafka_describe_groups_response *response = call->response;
    struct kafka_describe_groups_described_group *result = &response->groups.at[index];

    kafka_init(KAFKA_TYPE(describe_groups_described_group), result);
    result->group_id = r->groups.at[index];
    result->error_code = kafka_group_describe(call, result->group_id, on_classic, result);
    return !result->error_code;
}

void kafka_handle_describe_groups(struct kafka_call *call)
{
    const struct kafka_describe_groups_request *r = call->request;
    struct kafka_describe_groups_response *response = call->response;

    if (!kafka_group_has_room(call, r->groups.count, sizeof *response->groups.at)) return;
    response->groups = KAFKA_UNINIT_ARRAY(call, describe_groups_described_group, r->groups.count);
    kafka_group_each(call, r->groups.count, start_classic, kafka_respond_owned);
}

/* ---- ConsumerGroupDescribe ---- */

/* Deleted topics are left out. False: the client may not describe one of the topics. */
bool kafka_group_describe_set(struct kafka_call *call, str set,
                              struct kafka_consumer_group_describe_assignment *out)
{
    u32 count = kafka_set_count_topics(set);

    out->topic_partitions = KAFKA_NEW_ARRAY(&call->arena, consumer_group_describe_topic_partitions,
                                            count);
    out->topic_partitions.count = 0;
    while (coordinator_set_count(set)) {
        struct kafka_consumer_group_describe_topic_partitions topic;
        topic.partitions = kafka_set_take_topic(call, &set, &topic.topic_id);
        const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend),
                                                             topic.topic_id.bytes);
        if (!k) continue;
        topic.topic_name = kafka_copy_str(&call->arena, kafka_listed_name(k));
        if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, topic.topic_name))
            return false;
        out->topic_partitions.at[out->topic_partitions.count++] = topic;
    }
    return true;
}

/* A member may subscribe to a topic of which it has no partition. */
struct kafka_str_array kafka_group_visible_names(struct kafka_call *call, str list)
{
    struct reader r = reader_of(list);
    u32 count = 0;

    for (str name; coordinator_list_next(&r, &name);) count++;
    struct kafka_str_array names = kafka_new_str_array(&call->arena, count);
    r = reader_of(list);
    names.count = 0;
    for (str name; coordinator_list_next(&r, &name);)
        if (kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, name))
            names.at[names.count++] = name;
    return names;
}

static void on_consumer(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_consumer_group_describe_request *r = call->request;
    struct kafka_consumer_group_describe_described_group *result = context;
    struct kafka_group_description d = kafka_group_description_of(call, result->group_id,
                                                                  COORDINATOR_CONSUMER, reply);
    struct kafka_member_array members = KAFKA_NEW_ARRAY(&call->arena, member, d.member_count);
    struct coordinator_member m;

    for (u32 i = 0; !d.error && coordinator_member_next(&d.members, &m); i++) {
        members.at[i] = (struct kafka_member){
            .member_id = m.id,
            .instance_id = kafka_null_if_empty(m.instance),
            .rack_id = kafka_null_if_empty(m.rack),
            .member_epoch = m.epoch,
            .client_id = m.client_id,
            .client_host = m.host,
            .subscribed_topic_names = kafka_group_visible_names(call, m.topics),
            .subscribed_topic_regex = kafka_null_if_empty(m.regex),
            .member_type = coordinator_is_classic(&m) ? MEMBER_TYPE_CLASSIC : MEMBER_TYPE_CONSUMER};
        if (!kafka_group_describe_set(call, m.assigned, &members.at[i].assignment) ||
            !kafka_group_describe_set(call, m.target, &members.at[i].target_assignment))
            d = (struct kafka_group_description){
                .error = KAFKA_TOPIC_AUTHORIZATION_FAILED,
                .message = STR("not authorized for a topic of this group")};
    }
    result->error_code = d.error;
    result->error_message = d.message;
    if (d.error) return;
    result->group_state = str_of(coordinator_phase_name(d.group.phase));
    result->group_epoch = d.group.epoch;
    result->assignment_epoch = d.group.assignment_epoch;
    result->assignor_name = d.group.protocol;
    result->members = members;
    if (r->include_authorized_operations)
        result->authorized_operations = kafka_authorized_operations(call, KAFKA_ON_GROUP,
                                                                    result->group_id);
}

static bool start_consumer(struct kafka_call *call, u32 index)
{
    const struct kafka_consumer_group_describe_request *r = call->request;
    struct kafka_consumer_group_describe_response *response = call->response;
    struct kafka_consumer_group_describe_described_group *result = &response->groups.at[index];

    kafka_init(KAFKA_TYPE(consumer_group_describe_described_group), result);
    result->group_id = r->group_ids.at[index];
    result->error_code = kafka_group_describe(call, result->group_id, on_consumer, result);
    return !result->error_code;
}

void kafka_handle_consumer_describe(struct kafka_call *call)
{
    const struct kafka_consumer_group_describe_request *r = call->request;
    struct kafka_consumer_group_describe_response *response = call->response;

    if (!kafka_group_has_room(call, r->group_ids.count, sizeof *response->groups.at)) return;
    response->groups = KAFKA_UNINIT_ARRAY(call, consumer_group_describe_described_group,
                                          r->group_ids.count);
    kafka_group_each(call, r->group_ids.count, start_consumer, kafka_respond_owned);
}
