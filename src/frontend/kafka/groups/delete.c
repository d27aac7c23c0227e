/* DeleteGroups and OffsetDelete. Both are written to the audit log. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/share/share.h"
#include "model/coordinator/regex.h"

/* ---- DeleteGroups ---- */

static void on_group_deleted(struct kafka_call *call, void *context,
                             const struct kafka_reply *reply);

static void on_queues_deleted(struct kafka_call *call, void *context, enum kafka_error error)
{
    struct kafka_deletable_group_result *result = context;
    struct coordinator_request request = {.kind = COORDINATOR_DELETE, .group = result->group_id};

    result->error_code = (i16)(error ? error
                                     : kafka_group_submit(call, KAFKA_GROUP_WRITE, &request,
                                                          on_group_deleted, result));
}

static void on_group_deleted(struct kafka_call *call, void *context,
                             const struct kafka_reply *reply)
{
    struct kafka_deletable_group_result *result = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, result->group_id, reply);
    struct coordinator_share share;

    if (a.reply.status == COORDINATOR_HAS_QUEUES && coordinator_share_next(&a.reply.body, &share)) {
        kafka_share_delete_queues(call, result->group_id, share.topics, on_queues_deleted, result);
        return;
    }
    result->error_code = a.error;
    result->error_message = a.message;
    kafka_audit(call, kafka_group_quoted(call, result->group_id), a.error);
}

static bool delete_group(struct kafka_call *call, u32 index)
{
    const struct kafka_delete_groups_request *r = call->request;
    struct kafka_delete_groups_response *response = call->response;
    struct kafka_deletable_group_result *result = &response->results.at[index];
    struct coordinator_request request = {.kind = COORDINATOR_DELETE,
                                          .group = r->groups_names.at[index]};

    kafka_init(KAFKA_TYPE(deletable_group_result), result);
    result->group_id = request.group;
    result->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (kafka_authorize(call, KAFKA_OP_DELETE, KAFKA_ON_GROUP, request.group))
        result->error_code = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_group_deleted,
                                                result);
    return !result->error_code;
}

void kafka_handle_delete_groups(struct kafka_call *call)
{
    const struct kafka_delete_groups_request *r = call->request;
    struct kafka_delete_groups_response *response = call->response;

    response->results = KAFKA_UNINIT_ARRAY(call, deletable_group_result, r->groups_names.count);
    kafka_group_each(call, r->groups_names.count, delete_group, kafka_respond_owned);
}

/* ---- OffsetDelete: a worker checks the subscriptions, because they may be regular expressions ---- */

struct deletion {
    struct coordinator_group group;
    struct reader members; /* in the call's arena */
    const struct kafka_offset_delete_request *request;
    bool *is_subscribed; /* by topic of the request */
    u64 regex_work;
};

static void mark_name(struct deletion *d, str name)
{
    for (u32 t = 0; t < d->request->topics.count; t++)
        d->is_subscribed[t] |= str_equal(d->request->topics.at[t].name, name);
}

/* A member whose subscription cannot be read may consume any topic. */
static void mark_classic(struct deletion *d, const struct coordinator_member *m)
{
    struct reader protocols = reader_of(m->protocols);
    struct kafka_consumer_protocol_subscription subscription;
    struct mem_arena arena = {0};

    for (str name, metadata; coordinator_pair_next(&protocols, &name, &metadata);) {
        if (kafka_decode_embedded(KAFKA_TYPE(consumer_protocol_subscription), metadata, &arena,
                                  &subscription)) {
            memset(d->is_subscribed, true, d->request->topics.count);
            break;
        }
        for (u32 i = 0; i < subscription.topics.count; i++) mark_name(d, subscription.topics.at[i]);
    }
    mem_arena_done(&arena);
}

/* Beyond the limit on work, a pattern counts as matching every topic. */
static void mark_consumer(struct deletion *d, const struct coordinator_member *m)
{
    struct reader names = reader_of(m->topics);
    const char *problem;
    struct topic_regex *re = m->regex.len ? topic_regex_new(m->regex, &problem) : NULL;

    for (str name; coordinator_list_next(&names, &name);) mark_name(d, name);
    for (u32 t = 0; re && t < d->request->topics.count; t++) {
        str name = d->request->topics.at[t].name;
        d->is_subscribed[t] |= d->regex_work + topic_regex_work(re) > TOPIC_REGEX_WORK_MAX ||
                               (core_topic_name_is_valid(name) && topic_regex_matches(re, name));
    }
    d->regex_work += topic_regex_work(re);
    topic_regex_free(re);
}

static void mark_subscribed(void *context)
{
    struct deletion *d = context;

    for (struct coordinator_member m; coordinator_member_next(&d->members, &m);)
        (coordinator_is_classic(&m) ? mark_classic : mark_consumer)(d, &m);
}

static void end_deletion(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_offset_delete_response *response = call->response;

    response->error_code = error;
    if (error) response->topics.count = 0;
    kafka_respond_owned(call);
}

static void on_offsets_deleted(struct kafka_call *call, void *context,
                               const struct kafka_reply *reply)
{
    const struct kafka_offset_delete_request *r = call->request;
    const struct kafka_offset_delete_response *response = context;
    enum kafka_error error = kafka_group_answer_of(call, r->group_id, reply).error;
    str id = kafka_group_quoted(call, r->group_id);

    for (u32 t = 0; t < response->topics.count; t++) {
        const struct kafka_offset_delete_response_topic *topic = &response->topics.at[t];
        u32 count = 0;
        for (u32 i = 0; i < topic->partitions.count; i++)
            count += !topic->partitions.at[i].error_code;
        if (count)
            kafka_audit(call,
                        kafka_printf(&call->arena, "%.*s topic=%.*s partitions=%u", STR_ARG(id),
                                     STR_ARG(topic->name), count),
                        error);
    }
    end_deletion(call, error);
}

static void add_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct deletion *d = context;
    const struct kafka_offset_delete_response *response = call->response;
    const struct kafka_offset_delete_request_topic *in = &d->request->topics.at[at->outer];
    struct kafka_offset_delete_response_topic *result = &response->topics.at[at->outer];
    struct kafka_offset_deletion *s = call->state;
    const struct core_keyspace *k =
        at->error ? NULL : kafka_find_offset_topic(call, KAFKA_OP_READ, in->name, NULL, &at->error);

    if (!at->inner)
        *result = (struct kafka_offset_delete_response_topic){
            in->name,
            KAFKA_NEW_ARRAY(&call->arena, offset_delete_response_partition, in->partitions.count)};
    for (u32 i; kafka_slice_next(at, in->partitions.count, &i);) {
        struct kafka_offset_delete_response_partition *out = &result->partitions.at[i];
        out->partition_index = in->partitions.at[i].partition_index;
        if (!k) {
            out->error_code = at->error;
        } else if (!core_topic_partition(k, out->partition_index)) {
            out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (d->is_subscribed[at->outer]) {
            out->error_code = KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        } else {
            struct coordinator_partition p = coordinator_partition_of(kafka_listed_id(k).bytes,
                                                                      (u32)out->partition_index);
            buf_append(&s->set.bytes, &p, sizeof p);
        }
    }
}

static void delete_offsets(struct kafka_call *call)
{
    const struct kafka_offset_delete_request *r = call->request;
    struct kafka_offset_deletion *s = call->state;
    enum kafka_error error = KAFKA_NONE;
    struct coordinator_request request = {.kind = COORDINATOR_DELETE_OFFSETS,
                                          .group = r->group_id,
                                          .epoch = s->group_epoch,
                                          .deleted = buf_str(&s->set.bytes)};

    if (request.deleted.len)
        error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_offsets_deleted,
                                   call->response);
    if (error || !request.deleted.len) end_deletion(call, error);
}

static void sort_partitions(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), kafka_sort_collection, delete_offsets);
}

static void on_marked(struct kafka_call *call, void *context)
{
    struct deletion *d = context;
    struct kafka_offset_deletion *s = call->state;
    struct kafka_offset_delete_response *response = call->response;

    s->group_epoch = d->group.epoch;
    response->topics = KAFKA_UNINIT_ARRAY(call, offset_delete_response_topic,
                                          d->request->topics.count);
    kafka_for_each_nested(call, response->topics.count, add_topic, d);
    kafka_then(call, sort_partitions);
}

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct deletion *d = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, d->request->group_id, reply);

    d->members = reader_of(
        kafka_copy_str(&call->arena, str_from(a.reply.body.at, reader_left(&a.reply.body))));
    if (coordinator_group_next(&d->members, &d->group) && reader_left(&d->members) &&
        !str_equal(d->group.protocol_type, STR("consumer")))
        a.error = KAFKA_NON_EMPTY_GROUP;
    if (a.error)
        end_deletion(call, a.error);
    else
        kafka_run_job(call, mark_subscribed, on_marked, d);
}

void kafka_handle_offset_delete(struct kafka_call *call)
{
    const struct kafka_offset_delete_request *r = call->request;
    struct deletion *d = kafka_alloc(call, 1, sizeof *d);
    struct coordinator_request request = {.kind = COORDINATOR_DESCRIBE, .group = r->group_id};
    enum kafka_error error = KAFKA_NONE;

    d->request = r;
    d->is_subscribed = kafka_alloc(call, r->topics.count, sizeof(bool));
    if (!kafka_authorize(call, KAFKA_OP_DELETE, KAFKA_ON_GROUP, r->group_id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    else if (r->topics.count > CORE_KEYSPACES_MAX)
        error = KAFKA_INVALID_REQUEST;
    if (!error) error = kafka_group_submit(call, KAFKA_GROUP_READ, &request, on_described, d);
    if (error) end_deletion(call, error);
}
