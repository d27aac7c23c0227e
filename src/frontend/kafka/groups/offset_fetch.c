/* OffsetFetch. The handler works on the form of version 8 and later, which names many groups. A
 * request of an earlier version is converted to that form, and its response back. */
#include "base/search.h"
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"

#define GROUP_ERROR_SINCE 2
#define BATCHED_SINCE     8
#define INLINE_SORT_MAX   1024 /* partitions; a worker sorts more */

typedef struct kafka_offset_fetch_response_partitions partition_result;
typedef struct kafka_offset_fetch_response_topics topic_result;
typedef struct kafka_offset_fetch_response_group group_result;

struct found { /* sorted by partition */
    struct coordinator_offset *at;
    u32 count;
    str unstable; /* the set of partitions whose offsets a transaction may still replace */
};

static void put_offset(struct kafka_call *call, const struct coordinator_offset *o,
                       partition_result *out)
{
    if (out->error_code) return;
    out->error_code = kafka_group_reserve(call, sizeof *out + o->metadata.len);
    if (out->error_code) return;
    out->committed_offset = o->offset;
    out->committed_leader_epoch = o->leader_epoch;
    out->metadata = kafka_copy_str(&call->arena, o->metadata);
}

static partition_result no_offset(i32 index, enum kafka_error error)
{
    return (partition_result){index, .committed_offset = -1, .committed_leader_epoch = -1,
                              .metadata = STR(""), .error_code = error};
}

/* ---- the partitions that a request names ---- */

static void fill_topic(struct kafka_call *call, struct found found, topic_result *topic)
{
    for (u32 i = 0, at; i < topic->partitions.count; i++) {
        partition_result *out = &topic->partitions.at[i];
        struct coordinator_partition p = coordinator_partition_of(topic->topic_id.bytes,
                                                                  (u32)out->partition_index);
        LOWER_BOUND(at, found.count,
                    coordinator_partition_compare(&found.at[at].partition, &p) < 0);
        if (!out->error_code && coordinator_set_has(found.unstable, &p))
            out->error_code = KAFKA_UNSTABLE_OFFSET_COMMIT;
        if (at < found.count && !coordinator_partition_compare(&found.at[at].partition, &p))
            put_offset(call, &found.at[at], out);
    }
}

/* ---- all offsets of a group ---- */

static u32 count_same_topic(struct found found, u32 first)
{
    u32 end = first + 1;

    while (end < found.count &&
           mem_equal(found.at[end].partition.topic, found.at[first].partition.topic,
                     sizeof(struct kafka_uuid)))
        end++;
    return end - first;
}

static enum kafka_error list_all(struct kafka_call *call, struct found found, group_result *result)
{
    u32 topics = 0;

    for (u32 first = 0; first < found.count; first += count_same_topic(found, first)) topics++;
    enum kafka_error error = kafka_group_reserve(call, topics * sizeof(topic_result));
    if (error) return error;
    result->topics = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_topics, topics);
    result->topics.count = 0;
    for (u32 first = 0, count; first < found.count; first += count) {
        const struct coordinator_offset *offsets = &found.at[first];
        const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend),
                                                             offsets->partition.topic);
        count = count_same_topic(found, first);
        if (!k && offsets->map_epoch > kafka_group_map_epoch(call))
            return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        if (!k || !kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(k)))
            continue;
        topic_result *topic = &result->topics.at[result->topics.count++];
        topic->name = kafka_copy_str(&call->arena, kafka_listed_name(k));
        topic->topic_id = kafka_listed_id(k);
        topic->partitions = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_partitions, count);
        for (u32 i = 0; i < count; i++) {
            bool is_stable = !coordinator_set_has(found.unstable, &offsets[i].partition);
            topic->partitions.at[i] = no_offset((i32)get_u32be(offsets[i].partition.index),
                                                is_stable ? KAFKA_NONE
                                                          : KAFKA_UNSTABLE_OFFSET_COMMIT);
            put_offset(call, &offsets[i], &topic->partitions.at[i]);
        }
    }
    return KAFKA_NONE;
}

/* ---- a group ---- */

static void on_fetched(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_offset_fetch_request *r = call->request;
    group_result *result = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, result->group_id, reply);
    struct coordinator_offset o;
    struct found found = {.unstable = r->require_stable ? a.reply.member : STR("")};
    u32 cap = 0;

    while (coordinator_offset_next(&a.reply.body, &o)) {
        const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend),
                                                             o.partition.topic);
        if (k && o.map_epoch < k->topic_since) continue; /* scan.c has yet to remove it */
        found.at = mem_grow(found.at, found.count, &cap, sizeof o);
        found.at[found.count++] = o;
    }
    for (u32 t = 0; t < result->topics.count; t++) fill_topic(call, found, &result->topics.at[t]);
    if (!a.error && !result->topics.at) a.error = list_all(call, found, result);
    result->error_code = a.error;
    mem_free(found.at);
}

struct query {                                         /* about one group */
    const struct kafka_offset_fetch_request_group *in; /* NULL before version 8 */
    group_result *result;
    struct coordinator_request request;
    struct coordinator_partition *wanted; /* has room for all partitions that are named */
    u32 wanted_count;
};

static struct kafka_offset_fetch_request_topics topic_at(const struct kafka_call *call,
                                                         const struct query *q, u32 t)
{
    const struct kafka_offset_fetch_request *r = call->request;

    if (q->in) return q->in->topics.at[t];
    return (struct kafka_offset_fetch_request_topics){
        .name = r->topics.at[t].name, .partition_indexes = r->topics.at[t].partition_indexes};
}

/* May run on a worker. */
static void sort_wanted(void *context)
{
    struct query *q = context;
    struct buf set = {0};

    buf_append(&set, q->wanted, q->wanted_count * sizeof *q->wanted);
    coordinator_set_sort(&set);
    mem_copy(q->wanted, buf_bytes(&set), set.len);
    q->request.fetch.partitions = str_from((const void *)q->wanted, set.len);
    buf_done(&set);
}

static void submit(struct kafka_call *call, void *context)
{
    struct query *q = context;

    if (!q->result->error_code)
        q->result->error_code = kafka_group_submit(call, KAFKA_GROUP_READ, &q->request, on_fetched,
                                                   q->result);
}

/* "No offset" makes a consumer reset its position, so a node that may lack a topic only because its
 * cluster map is old does not say that. */
static void list_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    struct query *q = context;
    struct kafka_offset_fetch_request_topics in = topic_at(call, q, at->outer);
    topic_result *result = &q->result->topics.at[at->outer];

    if (!at->inner) {
        const struct core_keyspace *k = kafka_offset_topic(call, KAFKA_OP_DESCRIBE, in.name,
                                                           in.topic_id, &at->error);
        *result = (topic_result){
            in.name, k ? kafka_listed_id(k) : in.topic_id,
            KAFKA_UNINIT_ARRAY(call, offset_fetch_response_partitions, in.partition_indexes.count)};
    }
    bool is_unknown = at->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* it has no offsets */
    if (is_unknown && kafka_map_may_be_old(call->frontend))
        q->result->error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (u32 i; kafka_slice_next(at, in.partition_indexes.count, &i);) {
        i32 index = in.partition_indexes.at[i];
        result->partitions.at[i] = no_offset(index, is_unknown ? KAFKA_NONE : at->error);
        if (!at->error)
            q->wanted[q->wanted_count++] = coordinator_partition_of(result->topic_id.bytes,
                                                                    (u32)index);
    }
    if (at->is_paused || at->outer + 1 < q->result->topics.count) return;
    if (q->wanted_count > INLINE_SORT_MAX) {
        kafka_run_job(call, sort_wanted, submit, q);
        return;
    }
    sort_wanted(q);
    submit(call, q);
}

static bool start_group(struct kafka_call *call, u32 index)
{
    const struct kafka_offset_fetch_request *r = call->request;
    struct kafka_offset_fetch_response *response = call->response;
    const struct kafka_offset_fetch_request_group *in = call->version < BATCHED_SINCE
                                                            ? NULL
                                                            : &r->groups.at[index];
    group_result *result = &response->groups.at[index];
    bool wants_all = in ? !in->topics.at : !r->topics.at;
    u32 topics = wants_all ? 0 : in ? in->topics.count : r->topics.count;
    struct query *q = kafka_alloc(call, 1, sizeof *q);
    size_t partitions = 0;

    kafka_init(KAFKA_TYPE(offset_fetch_response_group), result);
    result->group_id = in ? in->group_id : r->group_id;
    *q = (struct query){in, result,
                        .request = {.kind = COORDINATOR_FETCH,
                                    .group = result->group_id,
                                    .member = in ? in->member_id : (str){0},
                                    .epoch = in ? in->member_epoch : -1,
                                    .fetch = {wants_all, STR("")}}};
    for (u32 t = 0; t < topics; t++) partitions += topic_at(call, q, t).partition_indexes.count;
    result->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_GROUP, result->group_id))
        result->error_code = kafka_group_reserve(call, topics * sizeof(topic_result) +
                                                           partitions * sizeof(partition_result));
    if (result->error_code) return false;
    if (!wants_all) result->topics = KAFKA_UNINIT_ARRAY(call, offset_fetch_response_topics, topics);
    q->wanted = mem_arena_alloc(&call->arena, partitions * sizeof *q->wanted);
    if (topics)
        kafka_for_each_nested(call, topics, list_topic, q);
    else
        submit(call, q);
    return true;
}

/* ---- the response ---- */

/* Version 1 can report the group's error only with each requested partition. */
static void put_group_error(struct kafka_call *call, enum kafka_error error)
{
    const struct kafka_offset_fetch_request *r = call->request;
    struct kafka_offset_fetch_response *response = call->response;

    response->topics = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_topic, r->topics.count);
    for (u32 t = 0; t < r->topics.count; t++) {
        struct kafka_i32_array indexes = r->topics.at[t].partition_indexes;
        struct kafka_offset_fetch_response_topic *topic = &response->topics.at[t];
        topic->name = r->topics.at[t].name;
        topic->partitions = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_partition,
                                            indexes.count);
        for (u32 i = 0; i < indexes.count; i++)
            topic->partitions.at[i] = (struct kafka_offset_fetch_response_partition){
                indexes.at[i], -1, -1, STR(""), error};
    }
}

static void put_single_group(struct kafka_call *call, const group_result *group)
{
    struct kafka_offset_fetch_response *response = call->response;

    response->error_code = group->error_code;
    response->topics = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_topic,
                                       group->topics.count);
    for (u32 t = 0; t < group->topics.count; t++) {
        const topic_result *from = &group->topics.at[t];
        struct kafka_offset_fetch_response_topic *topic = &response->topics.at[t];
        topic->name = from->name;
        topic->partitions = KAFKA_NEW_ARRAY(&call->arena, offset_fetch_response_partition,
                                            from->partitions.count);
        for (u32 i = 0; i < from->partitions.count; i++) {
            const partition_result *p = &from->partitions.at[i];
            topic->partitions.at[i] = (struct kafka_offset_fetch_response_partition){
                p->partition_index, p->committed_offset, p->committed_leader_epoch, p->metadata,
                p->error_code};
        }
    }
}

static void convert_response(struct kafka_call *call)
{
    struct kafka_offset_fetch_response *response = call->response;
    group_result *groups = response->groups.at;

    for (u32 i = 0; i < response->groups.count; i++)
        if (groups[i].error_code) groups[i].topics.count = 0;
    if (call->version < GROUP_ERROR_SINCE && groups->error_code)
        put_group_error(call, groups->error_code);
    else if (call->version < BATCHED_SINCE)
        put_single_group(call, groups);
}

static void finish(struct kafka_call *call)
{
    const struct kafka_offset_fetch_response *response = call->response;

    if (call->version < GROUP_ERROR_SINCE &&
        response->groups.at->error_code == KAFKA_MESSAGE_TOO_LARGE)
        kafka_disconnect(call, "OffsetFetch names too many partitions");
    else
        kafka_offload(call, kafka_is_large(call), convert_response, kafka_respond_owned);
}

void kafka_handle_offset_fetch(struct kafka_call *call)
{
    const struct kafka_offset_fetch_request *r = call->request;
    struct kafka_offset_fetch_response *response = call->response;
    u32 count = call->version < BATCHED_SINCE ? 1 : r->groups.count;

    response->groups = KAFKA_UNINIT_ARRAY(call, offset_fetch_response_group, count);
    kafka_group_each(call, count, start_group, finish);
}
