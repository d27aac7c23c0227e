/* A member of a classic group. It gives up all its logs before it joins again. The coordinator does
 * not read assignments, so an assignment is just the set of logs and the generation. */
#include "verify/sim/kafka/member.h"

enum { JOIN_WITH_REBALANCE_TIMEOUT = 1, JOIN_WITH_MEMBER_ID = 4 };

struct classic_member {
    struct group_member base;
    enum { MUST_JOIN, STABLE } phase;
    bool is_leader;
    kafka_log_set assigned; /* by this leader, to all members */
};

struct assignment {
    i32 generation;
    kafka_log_set logs;
};

static void rejoin(struct client *c)
{
    member_release(c);
    ((struct classic_member *)c->state)->phase = MUST_JOIN;
}

/* True: there is no error. */
static bool succeeded(struct client *c, const struct broker_response *r, i16 error)
{
    if (!error) return true;
    world_say(c->host->world, c->host, "kafka: %s at n%u: %s", kafka_schema_of(r->key)->name,
              c->node, kafka_error_name(error));
    if (member_retries(c, error)) return false;
    if (error == KAFKA_UNKNOWN_MEMBER_ID) {
        member_on_evicted(c);
        member_set_id(c, STR(""));
    } else if (error != KAFKA_REBALANCE_IN_PROGRESS && error != KAFKA_ILLEGAL_GENERATION &&
               error != KAFKA_MEMBER_ID_REQUIRED) {
        broker_fail(c, r, error);
    }
    rejoin(c);
    return false;
}

/* ---- JoinGroup and SyncGroup ---- */

static void join(struct client *c)
{
    const struct classic_member *m = c->state;
    struct kafka_join_group_request_protocol protocol = {STR("logs"), STR("all")};
    const struct kafka_join_group_request request = {.group_id = member_group_id(c),
                                                     .session_timeout_ms = SIM_MEMBER_TIMEOUT_MS,
                                                     .rebalance_timeout_ms = SIM_MEMBER_TIMEOUT_MS,
                                                     .member_id = str_of(m->base.now.id),
                                                     .protocol_type = STR("sim"),
                                                     .protocols = {&protocol, 1}};
    i16 least = chance_one_in(&c->chance, 2) ? JOIN_WITH_MEMBER_ID : JOIN_WITH_REBALANCE_TIMEOUT;

    broker_send(c, KAFKA_API_JOIN_GROUP, broker_version(c, KAFKA_API_JOIN_GROUP, least), 0,
                &request);
}

/* Deals the logs in turn, from a random member on. */
static struct kafka_sync_group_request_assignment_array
assign(struct client *c, const struct kafka_join_group_response *joined)
{
    u32 count = joined->members.count, next = (u32)prng_below(&c->chance, count);
    struct kafka_sync_group_request_assignment_array out = KAFKA_NEW_ARRAY(
        broker_arena(c), sync_group_request_assignment, count);
    struct assignment *shares = mem_arena_alloc(broker_arena(c), count * sizeof *shares);

    for (u32 i = 0; i < count; i++) {
        shares[i] = (struct assignment){joined->generation_id, 0};
        out.at[i].member_id = joined->members.at[i].member_id;
        out.at[i].assignment = str_from(&shares[i], sizeof *shares);
    }
    SIM_EACH_LOG(log, broker_of(c)->known) shares[next++ % count].logs |= BIT(log);
    return out;
}

static void on_joined(struct client *c, const struct broker_response *r)
{
    const struct kafka_join_group_response *joined = r->body;
    struct classic_member *m = c->state;

    if (!joined->error_code || joined->error_code == KAFKA_MEMBER_ID_REQUIRED)
        member_set_id(c, joined->member_id);
    if (!succeeded(c, r, joined->error_code)) return;
    struct kafka_sync_group_request request = {.group_id = member_group_id(c),
                                               .generation_id = joined->generation_id,
                                               .member_id = joined->member_id};
    m->base.now.epoch = joined->generation_id;
    m->is_leader = str_equal(joined->leader, joined->member_id);
    m->assigned = broker_of(c)->known;
    if (m->is_leader != (joined->members.count > 0))
        broker_fail(c, r, KAFKA_NONE);
    else if (m->is_leader)
        request.assignments = assign(c, joined);
    broker_send(c, KAFKA_API_SYNC_GROUP, broker_version(c, KAFKA_API_SYNC_GROUP, 0), 0, &request);
}

static void on_synced(struct client *c, const struct broker_response *r)
{
    const struct kafka_sync_group_response *synced = r->body;
    struct classic_member *m = c->state;
    struct assignment share = {0};

    if (!succeeded(c, r, synced->error_code)) return;
    if (synced->assignment.len == sizeof share)
        mem_copy(&share, synced->assignment.at, sizeof share);
    if (share.generation != m->base.now.epoch)
        world_violation(c->host->world, "kafka: client %u gets no assignment of its generation %d",
                        c->number, m->base.now.epoch);
    m->phase = STABLE;
    member_own(c, share.logs, r->sent_at);
}

/* ---- the workload ---- */

static void leave(struct client *c)
{
    const struct classic_member *m = c->state;
    struct kafka_member_identity identity = {.member_id = str_of(m->base.now.id)};
    const struct kafka_leave_group_request request = {
        member_group_id(c), identity.member_id, {&identity, 1}};

    broker_send(c, KAFKA_API_LEAVE_GROUP, broker_version(c, KAFKA_API_LEAVE_GROUP, 0), 0, &request);
    member_set_id(c, STR(""));
    rejoin(c);
}

static void turn(struct client *c)
{
    const struct classic_member *m = c->state;

    if (!member_begin_turn(c, SIM_GROUP_CLASSIC)) return;
    if (m->is_leader && broker_of(c)->known & ~m->assigned) rejoin(c);
    if (m->phase == MUST_JOIN) {
        join(c);
    } else if (member_wants_to_leave(c)) {
        leave(c);
    } else {
        const struct kafka_heartbeat_request request = {.group_id = member_group_id(c),
                                                        .generation_id = m->base.now.epoch,
                                                        .member_id = str_of(m->base.now.id)};
        broker_send(c, KAFKA_API_HEARTBEAT, broker_version(c, KAFKA_API_HEARTBEAT, 0), 0, &request);
        member_work(c);
    }
}

static void on_response(struct client *c, const struct broker_response *r)
{
    const struct classic_member *m = c->state;

    switch (r->key) {
    case KAFKA_API_JOIN_GROUP: on_joined(c, r); break;
    case KAFKA_API_SYNC_GROUP: on_synced(c, r); break;
    case KAFKA_API_LEAVE_GROUP: break;
    case KAFKA_API_HEARTBEAT:
        if (succeeded(c, r, ((const struct kafka_heartbeat_response *)r->body)->error_code))
            member_own(c, m->base.now.logs, r->sent_at);
        break;
    default: member_on_response(c, r); break;
    }
}

const struct broker_workload broker_classic_member = {
    BROKER_WORKLOAD("kafka-classic-member", struct classic_member, NULL), turn, on_response};
