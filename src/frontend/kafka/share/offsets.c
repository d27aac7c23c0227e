/* DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets. The coordinator knows
 * a group's topics, and their partitions have the queues. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/share/share_internal.h"

/* Admin clients repeat a request after this error, and not after those of a partition's leader. */
static enum kafka_error error_of(const struct kafka_reply *reply, struct topic_reply *said)
{
    enum kafka_error error = kafka_decode_topic_reply(reply, said);

    return reply->error || said->status == TOPIC_RESTORING ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS
                                                           : error;
}

static void reset_queue(struct kafka_call *call, const struct core_part *p, str group, u64 start,
                        kafka_reply_fn done, void *context)
{
    struct topic_request write = {TOPIC_RESET_QUEUE, .share = {group, .start = start}};

    kafka_write(call, p->id, kafka_topic_body(call, &write), done, context);
}

/* ---- DescribeShareGroupOffsets ---- */

struct described {
    struct kafka_share_group_offsets *group;
    struct kafka_share_offset *offset;
};

static void on_queue(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct described *d = context;
    struct share_summary summary;
    struct topic_reply said;
    enum kafka_error error = error_of(reply, &said);

    (void)call;
    if (error) d->group->error_code = error;
    if (error || !share_summary_next(&said.share, &summary)) return;
    d->offset->start_offset = (i64)summary.start;
    d->offset->lag = (i64)summary.depth;
}

/* `indexes` NULL: all partitions. */
static void describe_topic(struct kafka_call *call, struct kafka_share_group_offsets *group,
                           str name, const struct kafka_i32_array *indexes, struct kafka_slice *at)
{
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_DESCRIBE, name, at);
    u32 count = indexes ? indexes->count : topic.keyspace->part_count;
    struct topic_request read = {TOPIC_QUEUES, .share.group = group->group_id};

    if (!at->inner) {
        /* A read under way takes about this much memory. */
        group->error_code = kafka_group_reserve(call, (size_t)count * 512);
        if (group->error_code) return;
        struct kafka_share_topic_offsets *added = &group->topics.at[group->topics.count++];
        added->topic_name = kafka_copy_str(&call->arena, name);
        added->partitions = KAFKA_UNINIT_ARRAY(call, share_offset, count);
        if (topic.keyspace) mem_copy(added->topic_id.bytes, topic.keyspace->topic_id.bytes, 16);
    }
    struct kafka_share_topic_offsets *out = &group->topics.at[group->topics.count - 1];
    for (u32 i; kafka_slice_next(at, count, &i);) {
        struct kafka_share_offset *offset = &out->partitions.at[i];
        const struct core_part *p;
        *offset = (struct kafka_share_offset){indexes ? indexes->at[i] : (i32)i, -1, -1, .lag = -1};
        if (kafka_find_partition(call, topic, offset->partition_index, KAFKA_ANY_EPOCH, &p)) {
            if (topic.error == KAFKA_TOPIC_AUTHORIZATION_FAILED) offset->error_code = topic.error;
            continue;
        }
        struct described *d = kafka_alloc(call, 1, sizeof *d);
        *d = (struct described){group, offset};
        kafka_read(call, p->id, KAFKA_LEASE_READ, kafka_topic_body(call, &read), on_queue, d);
    }
}

static void on_topics(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_share_group_offsets *group = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, group->group_id, reply);
    const struct core *map = kafka_map(call->frontend);
    struct coordinator_share share;

    group->error_code = (i16)(map ? a.error : KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    coordinator_share_next(&a.reply.body, &share);
    group->topics.at = kafka_alloc(call, coordinator_set_count(share.topics),
                                   sizeof *group->topics.at);
    for (u32 i = 0; i < coordinator_set_count(share.topics) && !group->error_code; i++) {
        const struct core_keyspace *k = core_topic_with_id(
            map, coordinator_set_at(share.topics, i)->topic);
        if (k && kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, core_str(&k->name)))
            describe_topic(call, group, core_str(&k->name), NULL,
                           &(struct kafka_slice){.budget = UINT32_MAX});
    }
}

static void describe_named_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_describe_share_group_offsets_request *r = call->request;
    const struct kafka_describe_share_group_offsets_response *response = call->response;
    struct kafka_share_group_offsets *group = context;
    const struct kafka_wanted_share_group *in = &r->groups.at[group - response->groups.at];

    if (at->inner || !group->error_code)
        describe_topic(call, group, in->topics.at[at->outer].topic_name,
                       &in->topics.at[at->outer].partitions, at);
}

static bool describe_group(struct kafka_call *call, u32 index)
{
    const struct kafka_describe_share_group_offsets_request *r = call->request;
    struct kafka_describe_share_group_offsets_response *response = call->response;
    const struct kafka_wanted_share_group *in = &r->groups.at[index];
    struct kafka_share_group_offsets *out = &response->groups.at[index];
    struct coordinator_request read = {COORDINATOR_SHARE_CONFIG, .group = in->group_id};

    kafka_init(KAFKA_TYPE(share_group_offsets), out);
    out->group_id = in->group_id;
    if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_GROUP, in->group_id))
        out->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
    else if (!in->group_id.len || in->group_id.len > SHARE_GROUP_BYTES_MAX)
        out->error_code = KAFKA_INVALID_GROUP_ID;
    else if (!kafka_map(call->frontend))
        out->error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    else if (!in->topics.at)
        out->error_code = kafka_group_submit(call, KAFKA_GROUP_READ, &read, on_topics, out);
    else if (!(out->error_code = kafka_group_reserve(call,
                                                     in->topics.count * sizeof *out->topics.at)))
        out->topics.at = kafka_alloc(call, in->topics.count, sizeof *out->topics.at);
    if (in->topics.count && !out->error_code)
        kafka_for_each_nested(call, in->topics.count, describe_named_topic, out);
    return true;
}

void kafka_handle_describe_share_offsets(struct kafka_call *call)
{
    const struct kafka_describe_share_group_offsets_request *r = call->request;
    struct kafka_describe_share_group_offsets_response *response = call->response;

    if (!kafka_group_has_room(call, r->groups.count, sizeof *response->groups.at)) return;
    response->groups = KAFKA_UNINIT_ARRAY(call, share_group_offsets, r->groups.count);
    kafka_group_each(call, r->groups.count, describe_group, kafka_respond_owned);
}

/* ---- AlterShareGroupOffsets ---- */

static void on_altered(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_alter_share_group_offsets_response *response = call->response;
    struct kafka_altered_share_partition *result = context;
    struct topic_reply said;

    result->error_code = error_of(reply, &said);
    if (result->error_code == KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
        response->error_code = result->error_code;
}

static void end_alteration(struct kafka_call *call)
{
    const struct kafka_alter_share_group_offsets_request *r = call->request;
    const struct kafka_alter_share_group_offsets_response *response = call->response;

    kafka_audit(call, kafka_group_quoted(call, r->group_id), response->error_code);
    kafka_respond_owned(call);
}

static void reset_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_alter_share_group_offsets_request *r = call->request;
    const struct kafka_alter_share_group_offsets_response *response = context;
    struct kafka_altered_share_topic *topic = &response->responses.at[at->outer];

    for (u32 i; kafka_slice_next(at, topic->partitions.count, &i);) {
        struct kafka_altered_share_partition *result = &topic->partitions.at[i];
        struct coordinator_partition key = coordinator_partition_of(topic->topic_id.bytes,
                                                                    (u32)result->partition_index);
        const struct core_part *p = share_find_part(kafka_map(call->frontend), &key);
        if (!p && !result->error_code) result->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (p && !result->error_code)
            reset_queue(call, p, r->group_id,
                        (u64)r->topics.at[at->outer].partitions.at[i].start_offset, on_altered,
                        result);
    }
}

static void on_registered(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_alter_share_group_offsets_request *r = call->request;
    struct kafka_alter_share_group_offsets_response *response = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, r->group_id, reply);

    response->error_code = a.error;
    response->error_message = a.message;
    if (!a.error) kafka_for_each_nested(call, r->topics.count, reset_topic, response);
}

static void list_starts(struct kafka_call *call, const struct kafka_share_topic_starts *in,
                        struct kafka_altered_share_topic *out, struct buf *topics)
{
    struct kafka_topic topic = kafka_topic_named(call, KAFKA_OP_READ, in->topic_name);

    out->topic_name = in->topic_name;
    out->partitions = KAFKA_NEW_ARRAY(&call->arena, altered_share_partition, in->partitions.count);
    for (u32 i = 0; i < in->partitions.count; i++) {
        out->partitions.at[i].partition_index = in->partitions.at[i].partition_index;
        out->partitions.at[i].error_code = (i16)(topic.error ? topic.error
                                                 : in->partitions.at[i].start_offset < 0
                                                     ? KAFKA_INVALID_REQUEST
                                                     : KAFKA_NONE);
    }
    if (topic.error) return;
    struct coordinator_partition key = share_topic_entry(topic.keyspace);
    mem_copy(out->topic_id.bytes, key.topic, sizeof key.topic);
    buf_append(topics, &key, sizeof key);
}

void kafka_handle_alter_share_offsets(struct kafka_call *call)
{
    const struct kafka_alter_share_group_offsets_request *r = call->request;
    struct kafka_alter_share_group_offsets_response *response = call->response;
    struct buf topics = {0};
    size_t count = 0;

    for (u32 t = 0; t < r->topics.count; t++) count += r->topics.at[t].partitions.count + 1;
    response->error_code = kafka_group_admit_member(call, r->group_id);
    if (!response->error_code && count > CORE_PARTS_MAX)
        response->error_code = KAFKA_INVALID_REQUEST;
    if (response->error_code) {
        kafka_respond(call);
        return;
    }
    response->responses = KAFKA_NEW_ARRAY(&call->arena, altered_share_topic, r->topics.count);
    for (u32 t = 0; t < r->topics.count; t++)
        list_starts(call, &r->topics.at[t], &response->responses.at[t], &topics);
    coordinator_set_sort(&topics);
    struct coordinator_request add = {COORDINATOR_SHARE_CHANGE, r->group_id,
                                      .share = {COORDINATOR_IF_EMPTY, .topics = buf_str(&topics)}};
    response->error_code = kafka_group_submit(call, KAFKA_GROUP_WRITE, &add, on_registered,
                                              response);
    buf_done(&topics);
    kafka_then(call, end_alteration);
}

/* ---- Deletion ---- */

struct deletion {
    struct coordinator_request forget;
    u32 pending;
    enum kafka_error error;
    kafka_share_deleted_fn done;
    void *context;
};

static void on_forgotten(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct deletion *d = context;

    d->done(call, d->context, kafka_group_answer_of(call, d->forget.group, reply).error);
}

static void count_down(struct kafka_call *call, struct deletion *d)
{
    if (--d->pending) return;
    if (!d->error)
        d->error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &d->forget, on_forgotten, d);
    if (d->error) d->done(call, d->context, d->error);
}

static void on_queue_deleted(struct kafka_call *call, void *context,
                             const struct kafka_reply *reply)
{
    struct deletion *d = context;
    enum kafka_error error = error_of(reply, &(struct topic_reply){0});

    if (error) d->error = error;
    count_down(call, d);
}

void kafka_share_delete_queues(struct kafka_call *call, str group, str topics,
                               kafka_share_deleted_fn done, void *context)
{
    struct deletion *d = kafka_alloc(call, 1, sizeof *d);
    const struct core *map = kafka_map(call->frontend);

    *d = (struct deletion){{COORDINATOR_SHARE_CHANGE, group,
                            .share = {COORDINATOR_REMOVES_TOPICS | COORDINATOR_IF_EMPTY,
                                      .topics = kafka_copy_str(&call->arena, topics)}},
                           .pending = 1,
                           .done = done,
                           .context = context};
    if (kafka_map_may_be_old(call->frontend)) d->error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (u32 t = 0; t < coordinator_set_count(topics) && !d->error; t++) {
        const struct core_keyspace *k = core_topic_with_id(map,
                                                           coordinator_set_at(topics, t)->topic);
        for (u32 i = 0; k && i < k->part_count; i++, d->pending++)
            reset_queue(call, k->parts[i], group, SHARE_FROM_END, on_queue_deleted, d);
    }
    count_down(call, d);
}

static void end_deletion(struct kafka_call *call, void *context, enum kafka_error error)
{
    const struct kafka_delete_share_group_offsets_request *r = call->request;
    struct kafka_delete_share_group_offsets_response *response = context;

    response->error_code = error;
    if (error) response->responses.count = 0;
    kafka_audit(call, kafka_group_quoted(call, r->group_id), error);
    kafka_respond(call);
}

static void on_found_empty(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_delete_share_group_offsets_request *r = call->request;
    enum kafka_error error = kafka_group_answer_of(call, r->group_id, reply).error;

    if (error)
        end_deletion(call, call->response, error);
    else
        kafka_share_delete_queues(call, r->group_id, *(str *)context, end_deletion, call->response);
}

void kafka_handle_delete_share_offsets(struct kafka_call *call)
{
    const struct kafka_delete_share_group_offsets_request *r = call->request;
    struct kafka_delete_share_group_offsets_response *response = call->response;
    struct coordinator_request check = {COORDINATOR_SHARE_CHANGE, r->group_id,
                                        .share.flags = COORDINATOR_REMOVES_TOPICS |
                                                       COORDINATOR_IF_EMPTY};
    str *topics = kafka_alloc(call, 1, sizeof *topics);
    struct buf set = {0};

    if (!kafka_authorize(call, KAFKA_OP_DELETE, KAFKA_ON_GROUP, r->group_id))
        response->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
    else if (r->topics.count > CORE_KEYSPACES_MAX)
        response->error_code = KAFKA_INVALID_REQUEST;
    else
        response->responses = KAFKA_NEW_ARRAY(&call->arena, deleted_share_topic, r->topics.count);
    for (u32 t = 0; t < response->responses.count; t++) {
        struct kafka_deleted_share_topic *out = &response->responses.at[t];
        struct kafka_topic topic = kafka_topic_named(call, KAFKA_OP_READ,
                                                     r->topics.at[t].topic_name);
        out->topic_name = r->topics.at[t].topic_name;
        out->error_code = topic.error;
        if (topic.error) continue;
        struct coordinator_partition key = kafka_partition_key(topic.keyspace, 0);
        mem_copy(out->topic_id.bytes, key.topic, sizeof key.topic);
        buf_append(&set, &key, sizeof key);
    }
    coordinator_set_sort(&set);
    *topics = kafka_copy_str(&call->arena, buf_str(&set));
    buf_done(&set);
    if (!response->error_code)
        response->error_code = kafka_group_submit(call, KAFKA_GROUP_WRITE, &check, on_found_empty,
                                                  topics);
    if (response->error_code) kafka_respond(call);
}
