/* ListGroups. A client asks every broker and joins the lists, so a broker lists only the groups that
 * it coordinates. While a partition of the coordinator has no leader, no broker gives a list. */
#include "base/mutant.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/groups/groups_internal.h"

struct listing { /* of one partition */
    u64 part;
    struct kafka_group_filter *filter;
};

static bool is_wanted(struct kafka_str_array filter, const char *name)
{
    for (u32 i = 0; i < filter.count; i++)
        if (str_is_word(filter.at[i], name)) return true;
    return !filter.count;
}

static void add_group(struct kafka_call *call, struct kafka_group_filter *filter,
                      const struct coordinator_group *g)
{
    struct kafka_list_groups_response *response = call->response;
    struct kafka_listed_group_array *groups = &response->groups;

    if (!(filter->phases & BIT(g->phase)) || !(filter->types & BIT(g->type))) return;
    if (!filter->sees_all && !kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_GROUP, g->id))
        return;
    if (groups->count == filter->cap) {
        filter->cap = 2 * groups->count + 16;
        void *larger = kafka_alloc(call, filter->cap, sizeof *groups->at);
        mem_copy(larger, groups->at, groups->count * sizeof *groups->at);
        groups->at = larger;
    }
    groups->at[groups->count++] = (struct kafka_listed_group){
        .group_id = kafka_copy_str(&call->arena, g->id),
        .protocol_type = kafka_copy_str(&call->arena, g->protocol_type),
        .group_state = str_of(coordinator_phase_name(g->phase)),
        .group_type = str_of(coordinator_type_name(g->type))};
}

static void read_page(struct kafka_call *call, struct listing *listing, str from);

static void on_page(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_list_groups_response *response = call->response;
    struct kafka_group_answer a = kafka_group_answer_of(call, STR(""), reply);
    struct listing *listing = context;
    struct coordinator_listed listed;

    if (a.error) response->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
    while (coordinator_listed_next(&a.reply.body, &listed))
        add_group(call, listing->filter, &listed.group);
    if (a.reply.flags & COORDINATOR_HAS_MORE) read_page(call, listing, a.reply.member);
}

static void read_page(struct kafka_call *call, struct listing *listing, str from)
{
    struct buf *body = kafka_body(call);

    coordinator_request_encode(&(struct coordinator_request){COORDINATOR_LIST, .group = from},
                               body);
    kafka_read(call, listing->part, KAFKA_LEASE_READ, buf_str(body), on_page, listing);
}

static void finish(struct kafka_call *call)
{
    struct kafka_list_groups_response *response = call->response;

    if (response->error_code) response->groups.count = 0;
    kafka_respond(call);
}

static void read_filters(struct kafka_call *call)
{
    const struct kafka_list_groups_request *r = call->request;
    struct kafka_group_filter *filter = call->state;

    for (u32 phase = 0; phase < COORDINATOR_PHASES; phase++)
        if (is_wanted(r->states_filter, coordinator_phase_name(phase)))
            filter->phases |= BIT(phase);
    for (u32 type = 0; type < COORDINATOR_GROUP_TYPES; type++)
        if (is_wanted(r->types_filter, coordinator_type_name(type))) filter->types |= BIT(type);
}

static void start_listing(struct kafka_call *call)
{
    struct kafka_list_groups_response *response = call->response;
    struct kafka_frontend *f = call->frontend;
    const struct core_keyspace *coordinator = core_coordinator(kafka_map(f));
    struct kafka_group_filter *filter = call->state;

    filter->sees_all = kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_CLUSTER,
                                        KAFKA_CLUSTER_NAME);
    if (MUTANT(access_kafka_lists_all_groups)) filter->sees_all = true;
    for (u32 i = 0; coordinator && i < coordinator->part_count; i++) {
        node_id broker = kafka_broker_of(f, coordinator->parts[i]);
        if (!broker || !kafka_node_is_alive(f, broker))
            response->error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        if (broker != f->self->identity.node) continue;
        struct listing *listing = kafka_alloc(call, 1, sizeof *listing);
        *listing = (struct listing){coordinator->parts[i]->id, filter};
        read_page(call, listing, STR(""));
    }
    kafka_then(call, finish);
}

void kafka_handle_list_groups(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), read_filters, start_listing);
}
