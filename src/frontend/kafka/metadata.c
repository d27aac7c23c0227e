/* Metadata: the living brokers, and the leaders and replicas of topics. */
#include "frontend/kafka/admin/admin.h"
#include "frontend/kafka/authorize.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/listener.h"
#include "server/cluster/cluster.h"
#include "server/node/node.h"
#include "wire/kafka/messages/data.h"

#include <stdlib.h>

#define TOPICS_MAX    100000u /* in one request, which is answered in one event-loop iteration */
#define ELECTION_WAIT NANOS_SEC
#define POLL_EVERY    (20 * NANOS_MS)
#define NO_WAIT_FOR   (30 * NANOS_SEC) /* after an election has outlasted a wait */

static void describe(struct kafka_call *call, const struct core_keyspace *topic,
                     struct kafka_metadata_response_topic *result)
{
    const struct kafka_metadata_request *request = call->request;

    result->name = kafka_listed_name(topic);
    result->topic_id = kafka_listed_id(topic);
    result->is_internal = kafka_listed_is_internal(topic);
    if (request->include_topic_authorized_operations)
        result->topic_authorized_operations = kafka_authorized_operations(call, KAFKA_ON_TOPIC,
                                                                          result->name);
    result->partitions = KAFKA_NEW_ARRAY(&call->arena, metadata_response_partition,
                                         topic->part_count);
    for (u32 i = 0; i < topic->part_count; i++) {
        struct kafka_placement p = kafka_placement_of(call, topic->parts[i]);
        if (p.error && call->version < 6) p.error = KAFKA_LEADER_NOT_AVAILABLE; /* as in Kafka */
        result->partitions.at[i] = (struct kafka_metadata_response_partition){
            .error_code = (i16)p.error,
            .partition_index = (i32)i,
            .leader_id = p.leader_id,
            .leader_epoch = p.leader_epoch,
            .replica_nodes = {p.replicas, p.replica_count},
            .isr_nodes = {p.in_sync, p.in_sync_count},
            .offline_replicas = {p.offline, p.offline_count}};
    }
}

static void describe_all(struct kafka_call *call)
{
    struct kafka_metadata_response *response = call->response;
    const struct core *map = kafka_map(call->frontend);
    u32 most, at = 0;

    core_keyspaces(map, &most);
    response->topics = KAFKA_NEW_ARRAY(&call->arena, metadata_response_topic, most);
    response->topics.count = 0;
    for (const struct core_keyspace *topic; (topic = kafka_listed_next(map, &at));)
        if (kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(topic)))
            describe(call, topic, &response->topics.at[response->topics.count++]);
}

/* ---- the topics that a request names ---- */

/* A node whose map may be old must not call a topic unknown, because consumers would give up its
 * partitions. */
static enum kafka_error missing(struct kafka_call *call, enum kafka_error unknown)
{
    return kafka_map_may_be_old(call->frontend) ? KAFKA_LEADER_NOT_AVAILABLE : unknown;
}

/* Clients repeat a request after an error of the topic, but some give up on a partition without a
 * leader. So the creation on first use lasts until the first elections have ended. A topic with added
 * partitions, or one that cannot elect, is listed as it is. */
static bool awaits_first_leader(struct kafka_call *call, const struct core_keyspace *topic)
{
    const struct core *map = kafka_map(call->frontend);

    if (topic->part_count != core_topic_setting(map, NULL, CORE_TOPIC_NUM_PARTITIONS)) return false;
    for (u32 i = 0; i < topic->part_count; i++)
        if (!topic->parts[i]->leader_term && kafka_is_electing(call->frontend, topic->parts[i]))
            return true;
    return false;
}

static enum kafka_error describe_by_name(struct kafka_call *call, str name,
                                         struct kafka_metadata_response_topic *result)
{
    const struct kafka_metadata_request *request = call->request;
    const struct core *map = kafka_map(call->frontend);

    result->name = name.at ? name : STR("");
    if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, result->name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (!core_topic_name_is_valid(name)) return KAFKA_INVALID_TOPIC_EXCEPTION;
    const struct core_keyspace *topic = kafka_listed_named(map, name);
    if (topic && request->allow_auto_topic_creation && awaits_first_leader(call, topic))
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (topic) {
        describe(call, topic, result);
        return KAFKA_NONE;
    }
    if (!request->allow_auto_topic_creation ||
        !core_topic_setting(map, NULL, CORE_TOPIC_AUTO_CREATE))
        return missing(call, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    if (!kafka_authorize_create(call, name)) return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return kafka_create_on_use(call->frontend, name);
}

static enum kafka_error describe_by_id(struct kafka_call *call, struct kafka_uuid id,
                                       struct kafka_metadata_response_topic *result)
{
    const struct core_keyspace *topic = kafka_listed_with_id(kafka_map(call->frontend), id.bytes);

    result->topic_id = id;
    if (!topic) return missing(call, KAFKA_UNKNOWN_TOPIC_ID);
    if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(topic)))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    describe(call, topic, result);
    return KAFKA_NONE;
}

/* A topic is meant by its name if the request has one, and else by its id. */
struct wanted {
    str name;
    struct kafka_uuid id;
    u32 place; /* in the request */
};

static int compare_topics(const struct wanted *a, const struct wanted *b)
{
    int by_name = str_compare(a->name, b->name);

    return by_name ? by_name : memcmp(a->id.bytes, b->id.bytes, sizeof a->id.bytes);
}

static int by_place(const void *a, const void *b)
{
    u32 x = ((const struct wanted *)a)->place, y = ((const struct wanted *)b)->place;

    return (x > y) - (x < y);
}

static int by_topic(const void *a, const void *b)
{
    int order = compare_topics(a, b);

    return order ? order : by_place(a, b);
}

struct lookup {
    bool wants_all;
    struct wanted *wanted;
    u32 count;
    u64 electing; /* the partition that the response waits for */
};

/* Without repetitions, which would let a short request ask for a response of any length. */
static void find_distinct_topics(struct kafka_call *call)
{
    const struct kafka_metadata_request *request = call->request;
    struct lookup *l = call->state;
    struct wanted *all = kafka_alloc(call, request->topics.count, sizeof *all);
    u32 count = 0;

    for (u32 i = 0; i < request->topics.count; i++) {
        const struct kafka_metadata_request_topic *t = &request->topics.at[i];
        all[i] = (struct wanted){.name = t->name, .place = i};
        if (!t->name.len) all[i].id = t->topic_id;
    }
    qsort(all, request->topics.count, sizeof *all, by_topic);
    for (u32 i = 0; i < request->topics.count; i++)
        if (!count || compare_topics(&all[count - 1], &all[i])) all[count++] = all[i];
    qsort(all, count, sizeof *all, by_place);
    l->wanted = all;
    l->count = count;
}

static void describe_named(struct kafka_call *call, const struct wanted *wanted, u32 count)
{
    struct kafka_metadata_response *response = call->response;

    response->topics = KAFKA_NEW_ARRAY(&call->arena, metadata_response_topic, count);
    for (u32 i = 0; i < count; i++) {
        struct kafka_metadata_response_topic *result = &response->topics.at[i];
        enum kafka_error error = kafka_uuid_is_zero(wanted[i].id)
                                     ? describe_by_name(call, wanted[i].name, result)
                                     : describe_by_id(call, wanted[i].id, result);
        result->error_code = (i16)error;
    }
}

static bool has_only_foreign_partitions(const struct kafka_metadata_response *response, i32 self)
{
    bool has_any = false;

    for (u32 i = 0; i < response->topics.count; i++) {
        const struct kafka_metadata_response_topic *topic = &response->topics.at[i];
        has_any |= topic->partitions.count || topic->error_code == KAFKA_LEADER_NOT_AVAILABLE;
        for (u32 p = 0; p < topic->partitions.count; p++)
            if (topic->partitions.at[p].leader_id == self) return false;
    }
    return has_any;
}

/* Whatever the error, a consumer takes that for a change of the partitions, and rebalances. */
static bool lacks_a_topic(const struct kafka_metadata_response *response)
{
    for (u32 i = 0; i < response->topics.count; i++)
        if (response->topics.at[i].error_code == KAFKA_LEADER_NOT_AVAILABLE) return true;
    return false;
}

static void respond(struct kafka_call *call, const struct lookup *l)
{
    const struct kafka_metadata_request *request = call->request;
    struct kafka_metadata_response *response = call->response;
    struct kafka_broker *brokers;

    u32 count = kafka_living_brokers(call, &brokers);
    response->brokers = KAFKA_NEW_ARRAY(&call->arena, metadata_response_broker, count);
    for (u32 i = 0; i < count; i++)
        response->brokers.at[i] = (struct kafka_metadata_response_broker){
            brokers[i].id, brokers[i].host, brokers[i].port, brokers[i].rack};
    response->cluster_id = kafka_cluster_id(call);
    response->controller_id = kafka_controller_id(call);
    if (request->include_cluster_authorized_operations)
        response->cluster_authorized_operations = kafka_authorized_operations(
            call, KAFKA_ON_CLUSTER, KAFKA_CLUSTER_NAME);
    if (l->wants_all)
        describe_all(call);
    else
        describe_named(call, l->wanted, l->count);
    if (cluster_unready_reason(node_cluster(call->frontend->node)) && lacks_a_topic(response)) {
        kafka_disconnect(call, "the node is starting, and does not know a requested topic yet");
        return;
    }
    if (kafka_is_cut_off(call->frontend) &&
        has_only_foreign_partitions(response, (i32)call->frontend->self->config.self))
        kafka_conn_drain(call->conn);
    kafka_respond(call);
}

/* ---- elections ---- */

static u64 electing_partition(struct kafka_call *call, const struct core_keyspace *topic)
{
    for (u32 i = 0; topic && i < topic->part_count; i++)
        if (kafka_is_electing(call->frontend, topic->parts[i]))
            return kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC,
                                    kafka_listed_name(topic))
                       ? topic->parts[i]->id
                       : 0;
    return 0;
}

/* The id of a requested partition that is electing, or 0. */
static u64 find_election(struct kafka_call *call, const struct lookup *l)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_part *known = core_part(map, l->electing);
    u64 found = known && kafka_is_electing(call->frontend, known) ? known->id : 0;
    const struct core_keyspace *topic;

    for (u32 at = 0; l->wants_all && !found && (topic = kafka_listed_next(map, &at));)
        found = electing_partition(call, topic);
    for (u32 i = 0; i < l->count && !found; i++) {
        const struct wanted *w = &l->wanted[i];
        found = electing_partition(call, kafka_uuid_is_zero(w->id)
                                             ? kafka_listed_named(map, w->name)
                                             : kafka_listed_with_id(map, w->id.bytes));
    }
    return found;
}

/* Kafka replaces a leader in one step, so its clients take a partition without a leader for an
 * outage: some fail, and others keep that answer for seconds. */
static void respond_after_elections(struct kafka_call *call, void *context)
{
    struct kafka_frontend *f = call->frontend;
    struct lookup *l = context;
    nanos now = f->self->now;

    if (!kafka_map(f)) {
        kafka_disconnect(call, "the node has no cluster map");
        return;
    }
    l->electing = now >= f->awaits_elections_from ? find_election(call, l) : 0;
    if (l->electing && now < call->began_at + ELECTION_WAIT) {
        kafka_sleep_until(call, now + POLL_EVERY, respond_after_elections, l);
        return;
    }
    if (l->electing) f->awaits_elections_from = now + NO_WAIT_FOR;
    respond(call, l);
}

static void look_up(struct kafka_call *call) { respond_after_elections(call, call->state); }

void kafka_handle_metadata(struct kafka_call *call)
{
    const struct kafka_metadata_request *request = call->request;
    struct lookup *l = call->state = kafka_alloc(call, 1, sizeof *l);

    if (request->topics.count > TOPICS_MAX) {
        kafka_disconnect(call, "a Metadata request names more than 100,000 topics");
        return;
    }
    /* Version 0 has no null, and asks for all topics with an empty list. */
    l->wants_all = !request->topics.at || (call->version == 0 && request->topics.count == 0);
    kafka_offload(call, kafka_is_large(call), find_distinct_topics, look_up);
}
