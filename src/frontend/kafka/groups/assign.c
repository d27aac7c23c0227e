/* The target assignment of a KIP-848 group: read the group, run the assignor on a worker, and log the
 * result. The heartbeat that finds the target out of date does this, so a regular expression selects
 * among the topics that this heartbeat's user may describe. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"
#include "model/coordinator/assignor.h"

struct kafka_group_assignment {
    str id;
    kafka_assigned_fn done;
    struct coordinator_group group; /* as it was read */
    u64 map_epoch;
    struct assignor_input in; /* in the call's arena, like everything that the worker reads */
    struct assignor_output out;
};

void kafka_group_assignment_free(struct kafka_group_assignment *a)
{
    if (a) buf_done(&a->out.targets);
}

static void end(struct kafka_call *call, struct kafka_group_assignment *a, enum kafka_error error,
                u64 checked_map_epoch)
{
    a->done(call, &(struct kafka_group_answer){.error = error}, checked_map_epoch);
}

static void on_logged(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_group_assignment *a = context;
    struct kafka_group_answer answer = kafka_group_answer_of(call, a->id, reply);

    if (answer.reply.status == COORDINATOR_CHANGED) /* another heartbeat was faster */
        end(call, a, KAFKA_NONE, 0);
    else
        a->done(call, &answer, 0);
}

static void compute(void *context)
{
    struct kafka_group_assignment *a = context;

    assignor_run(&a->in, &a->out);
}

static void on_computed(struct kafka_call *call, void *context)
{
    struct kafka_group_assignment *a = context;
    const struct coordinator_group *g = &a->group;

    if (a->out.is_too_costly) {
        struct kafka_group_answer refusal = {
            .error = KAFKA_INVALID_REGULAR_EXPRESSION,
            .message = STR("the regular expressions of this group take too long to match against "
                           "the cluster's topics; use fewer or simpler ones")};
        a->done(call, &refusal, 0);
        return;
    }
    if (g->epoch == g->assignment_epoch && g->topics_hash == a->out.topics_hash) {
        end(call, a, KAFKA_NONE, a->map_epoch);
        return;
    }
    struct coordinator_request request = {.kind = COORDINATOR_ASSIGN,
                                          .group = a->id,
                                          .epoch = g->epoch,
                                          .assign = {.roster = g->roster,
                                                     .topics_hash = a->out.topics_hash,
                                                     .map_epoch = a->map_epoch,
                                                     .assignor = a->out.assignor,
                                                     .targets = buf_str(&a->out.targets)}};
    call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    enum kafka_error error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_logged, a);
    if (error) end(call, a, error, 0);
}

static void add_topic(struct kafka_call *call, const struct core_keyspace *k, bool may_match,
                      struct buf *topics)
{
    struct assignor_topic topic = {.name = kafka_copy_str(&call->arena, kafka_listed_name(k)),
                                   .partitions = k->part_count,
                                   .may_match = may_match};

    mem_copy(topic.id, kafka_listed_id(k).bytes, sizeof topic.id);
    buf_append(topics, &topic, sizeof topic);
}

static void list_topics(struct kafka_call *call, struct assignor_input *in)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_keyspace *k;
    struct buf topics = {0};
    bool has_regex = false;

    for (u32 i = 0; i < in->member_count; i++) has_regex |= in->members[i].regex.len > 0;
    for (u32 at = 0; has_regex && (k = kafka_listed_next(map, &at));)
        add_topic(call, k,
                  kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(k)),
                  &topics);
    for (u32 i = 0; !has_regex && i < in->member_count; i++) {
        struct reader names = reader_of(in->members[i].topics);
        if (i && str_equal(in->members[i - 1].topics, in->members[i].topics)) continue;
        for (str name; coordinator_list_next(&names, &name);)
            if ((k = kafka_listed_named(map, name))) add_topic(call, k, false, &topics);
    }
    in->topic_count = (u32)(topics.len / sizeof *in->topics);
    in->topics = kafka_alloc(call, in->topic_count, sizeof *in->topics);
    mem_copy(in->topics, buf_bytes(&topics), topics.len);
    buf_done(&topics);
}

static void list_members(struct kafka_call *call, struct reader records, struct assignor_input *in)
{
    struct coordinator_member m;

    for (struct reader r = records; coordinator_member_next(&r, &m);) in->member_count++;
    struct coordinator_member *members = kafka_alloc(call, in->member_count, sizeof m);
    for (u32 i = 0; coordinator_member_next(&records, &m); i++) members[i] = m;
    in->members = members;
}

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_group_assignment *a = context;
    struct kafka_group_answer answer = kafka_group_answer_of(call, a->id, reply);

    if (answer.error) {
        a->done(call, &answer, 0);
        return;
    }
    struct reader records = reader_of(kafka_copy_str(
        &call->arena, str_from(answer.reply.body.at, reader_left(&answer.reply.body))));
    a->map_epoch = kafka_group_map_epoch(call);
    if (!coordinator_group_next(&records, &a->group) || a->group.type != COORDINATOR_CONSUMER ||
        a->map_epoch < a->group.map_epoch) {
        end(call, a, KAFKA_NONE, 0);
        return;
    }
    list_members(call, records, &a->in);
    list_topics(call, &a->in);
    kafka_run_job(call, compute, on_computed, a);
}

struct kafka_group_assignment *kafka_group_assign(struct kafka_call *call, str group,
                                                  kafka_assigned_fn done)
{
    struct kafka_group_assignment *a = kafka_alloc(call, 1, sizeof *a);
    struct coordinator_request request = {.kind = COORDINATOR_DESCRIBE, .group = group};

    *a = (struct kafka_group_assignment){.id = group, .done = done};
    enum kafka_error error = kafka_group_submit(call, KAFKA_GROUP_READ, &request, on_described, a);
    if (error) end(call, a, error, 0);
    return a;
}
