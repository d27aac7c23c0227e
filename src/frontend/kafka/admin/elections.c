/* ElectLeaders. A preferred election asks the leader to hand over to the partition's first replica,
 * and waits for that. There is no unclean election. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/admin/selection.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/listed.h"

#define ELECTION_PREFERRED 0
#define ELECTION_UNCLEAN   1
#define LOOK_EVERY         (100 * NANOS_MS)
#define LOOKS_MAX          50

/* The error of a partition until its handover has happened. */
#define PENDING KAFKA_PREFERRED_LEADER_NOT_AVAILABLE

static const struct core_member *preferred_member(struct kafka_frontend *f,
                                                  const struct core_part *p)
{
    u32 nodes[CORE_MEMBERS_MAX];

    kafka_replica_nodes(f, p, kafka_leader_of(f, p).node, nodes);
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == nodes[0] && p->members[i].role == CORE_VOTER)
            return &p->members[i];
    return NULL;
}

static enum kafka_error first_verdict(struct kafka_call *call, const struct core_part *p)
{
    const struct kafka_elect_leaders_request *request = call->request;

    if (!p) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    node_id leader = kafka_leader_of(call->frontend, p).node;
    if (request->election_type == ELECTION_UNCLEAN)
        return leader ? KAFKA_ELECTION_NOT_NEEDED : KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;
    const struct core_member *preferred = preferred_member(call->frontend, p);
    return preferred && preferred->node == leader ? KAFKA_ELECTION_NOT_NEEDED : PENDING;
}

/* True: the handover was asked for, and may yet happen. */
static bool pursue(struct kafka_frontend *f, const struct core_part *p,
                   struct kafka_partition_result *result)
{
    const struct core_member *preferred = p ? preferred_member(f, p) : NULL;

    if (!preferred || !kafka_node_is_alive(f, preferred->node)) return false;
    if (core_part_leader_node(p) == preferred->node &&
        kafka_leader_of(f, p).node == preferred->node) {
        result->error_code = KAFKA_NONE;
        return false;
    }
    if (kafka_leader_of(f, p).node != preferred->node)
        cluster_hand_over(node_cluster(f->node), p->id, preferred->replica);
    return true;
}

static void look(struct kafka_call *call)
{
    struct kafka_elect_leaders_response *response = call->response;
    struct kafka_frontend *f = call->frontend;
    const struct core *map = kafka_map(f);
    bool waits = false;

    for (u32 i = 0; map && i < response->replica_election_results.count; i++) {
        const struct kafka_replica_election_result *t = &response->replica_election_results.at[i];
        for (u32 j = 0; j < t->partition_result.count; j++) {
            struct kafka_partition_result *result = &t->partition_result.at[j];
            if (result->error_code != PENDING) continue;
            const struct core_keyspace *topic = kafka_listed_named(map, t->topic);
            if (topic)
                waits |= pursue(f, core_topic_partition(topic, result->partition_id), result);
        }
    }
    if (!waits || f->self->now + LOOK_EVERY >
                      u64_min(call->deadline, call->began_at + LOOKS_MAX * LOOK_EVERY)) {
        kafka_respond_owned(call);
        return;
    }
    kafka_sleep_until(call, f->self->now + LOOK_EVERY, NULL, NULL);
    kafka_then(call, look);
}

/* A request for all partitions hears only of those that needed an election. */
static void list_partition(struct kafka_call *call, struct kafka_selected_partition p)
{
    const struct kafka_elect_leaders_request *request = call->request;
    const struct kafka_elect_leaders_response *response = call->response;
    struct kafka_partition_result_array *all =
        &response->replica_election_results.at[p.topic_place].partition_result;
    i16 error = response->error_code;

    if (!error) error = (i16)first_verdict(call, p.part);
    if (error == KAFKA_ELECTION_NOT_NEEDED && !request->topic_partitions.at) return;
    all->at[all->count++] = (struct kafka_partition_result){.partition_id = p.index,
                                                            .error_code = error};
}

void kafka_handle_elect_leaders(struct kafka_call *call)
{
    const struct kafka_elect_leaders_request *request = call->request;
    struct kafka_elect_leaders_response *response = call->response;
    struct kafka_selection selection = {0};

    kafka_set_timeout(call, request->timeout_ms);
    if (!kafka_authorize_cluster(call, KAFKA_OP_ALTER))
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    else if (request->election_type != ELECTION_PREFERRED &&
             request->election_type != ELECTION_UNCLEAN)
        response->error_code = KAFKA_INVALID_REQUEST;
    else
        kafka_audit(call, request->election_type ? STR("unclean") : STR("preferred"), KAFKA_NONE);
    if (!response->error_code || request->topic_partitions.at)
        KAFKA_SELECT(call, request->topic_partitions, topic, partitions, &selection);
    response->replica_election_results = KAFKA_NEW_ARRAY(&call->arena, replica_election_result,
                                                         selection.count);
    for (u32 i = 0; i < selection.count; i++)
        response->replica_election_results.at[i] = (struct kafka_replica_election_result){
            selection.at[i].name,
            {.at = KAFKA_ROOM_FOR(call, partition_result, selection.at[i].indexes.count)}};
    kafka_for_each_selected(call, selection, list_partition);
    kafka_then(call, look);
}
