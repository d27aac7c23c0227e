/* A change of topics on its way to the metadata service, and its outcome in Kafka's terms. */
#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/listed.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool kafka_admin_fail(struct kafka_admin_item item, enum kafka_error error, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    *item.error_code = error;
    *item.error_message = kafka_copy_str(&item.call->arena, str_of(text));
    return false;
}

const struct core_keyspace *kafka_admin_topic(struct kafka_admin_item item, enum kafka_operation op,
                                              str name)
{
    if (!kafka_authorize(item.call, op, KAFKA_ON_TOPIC, name)) {
        kafka_admin_fail(item, KAFKA_TOPIC_AUTHORIZATION_FAILED, "not authorized for this topic");
        return NULL;
    }
    const struct core_keyspace *topic = kafka_listed_named(kafka_map(item.call->frontend), name);
    if (!topic)
        kafka_admin_fail(item, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "the topic does not exist");
    if (kafka_listed_is_internal(topic) && op != KAFKA_OP_DESCRIBE &&
        op != KAFKA_OP_DESCRIBE_CONFIGS && op != KAFKA_OP_ALTER_CONFIGS) {
        kafka_admin_fail(item, KAFKA_INVALID_TOPIC_EXCEPTION, KAFKA_INTERNAL_TOPIC_REFUSAL);
        return NULL;
    }
    return topic;
}

enum kafka_error kafka_admin_error_of(enum core_topic_refusal refusal)
{
    static const enum kafka_error errors[CORE_TOPIC_REFUSALS] = {
        [CORE_TOPIC_NEEDS_LEVEL] = KAFKA_UNSUPPORTED_VERSION,
        [CORE_TOPIC_BAD_NAME] = KAFKA_INVALID_TOPIC_EXCEPTION,
        [CORE_TOPIC_EXISTS] = KAFKA_TOPIC_ALREADY_EXISTS,
        [CORE_TOPIC_UNKNOWN] = KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
        [CORE_TOPIC_BAD_PARTITIONS] = KAFKA_INVALID_PARTITIONS,
        [CORE_TOPIC_BAD_REPLICAS] = KAFKA_INVALID_REPLICATION_FACTOR,
        [CORE_TOPIC_BAD_ASSIGNMENT] = KAFKA_INVALID_REPLICA_ASSIGNMENT,
        [CORE_TOPIC_BAD_SETTING] = KAFKA_INVALID_CONFIG,
        [CORE_TOPIC_DISABLED] = KAFKA_TOPIC_DELETION_DISABLED,
        [CORE_TOPIC_AT_LIMIT] = KAFKA_POLICY_VIOLATION,
        [CORE_TOPIC_STALE] = KAFKA_NOT_CONTROLLER, /* not done, and clients try again */
    };

    return errors[refusal];
}

bool kafka_admin_check(struct kafka_admin_item item, const struct core_topic_change *change)
{
    struct buf *reason = kafka_body(item.call);
    enum core_topic_refusal refusal = core_topic_check(kafka_map(item.call->frontend), change,
                                                       reason);
    bool newer_map_may_allow = refusal == CORE_TOPIC_NEEDS_LEVEL || refusal == CORE_TOPIC_UNKNOWN;

    if (newer_map_may_allow && kafka_map_may_be_old(item.call->frontend))
        return kafka_admin_fail(item, kafka_admin_error_of(CORE_TOPIC_STALE),
                                "this broker's cluster map may be out of date: try again");
    return !refusal ||
           kafka_admin_fail(item, kafka_admin_error_of(refusal), "%.*s", STR_ARG(buf_str(reason)));
}

/* ---- the step ---- */

struct submission {
    struct kafka_admin_item item;
    str what; /* for the audit log */
};

static void fail_with_outcome(struct kafka_admin_item item, const struct outcome *o)
{
    struct buf *text = kafka_body(item.call);
    bool may_be_done = o->kind == OUTCOME_UNKNOWN || o->kind == OUTCOME_FORGOTTEN ||
                       o->kind == OUTCOME_REPLY_LOST;

    if (o->kind == OUTCOME_NOT_TRUSTED)
        buf_printf(text,
                   "this broker has no replica of the metadata service, and a cluster with users "
                   "takes changes only from one that has, such as broker %llu",
                   (unsigned long long)o->number);
    else
        outcome_say(o, text);
    kafka_admin_fail(item, may_be_done ? KAFKA_REQUEST_TIMED_OUT : KAFKA_NOT_CONTROLLER, "%.*s",
                     STR_ARG(buf_str(text)));
}

static void on_answer(struct kafka_call *call, void *context, const struct wish_answer *a)
{
    const struct submission *s = context;

    if (!a->reply)
        fail_with_outcome(s->item, a->failed);
    else if (a->reply->status != CORE_OK)
        kafka_admin_fail(s->item, kafka_admin_error_of(core_topic_refusal_of(a->reply)), "%.*s",
                         STR_ARG(a->reply->reason));
    kafka_audit(call, s->what, *s->item.error_code);
}

static str describe(struct kafka_call *call, const struct core_topic_change *change, str subject)
{
    enum core_topic_scope scope = change->action == CORE_TOPIC_SET_DEFAULTS ? CORE_OF_CLUSTER
                                                                            : CORE_OF_TOPIC;
    struct buf *text = kafka_body(call);

    buf_append_str(text, subject);
    if (change->partitions && change->action != CORE_TOPIC_ASSIGN)
        buf_printf(text, " partitions=%u", change->partitions);
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        bool is_set = core_topic_config_has(&change->set, s);
        const char *name = core_topic_setting_info(s)->names[scope];
        if (!is_set && !(change->unset & CORE_TOPIC_BIT(s))) continue;
        buf_printf(text, " %s=%s", name, is_set ? "" : "default");
        if (is_set) core_topic_setting_print(s, change->set.values[s], text);
    }
    return kafka_copy_str(&call->arena, buf_str(text));
}

void kafka_admin_submit(struct kafka_admin_item item, const struct core_topic_change *change,
                        str subject)
{
    struct submission *s = kafka_alloc(item.call, 1, sizeof *s);
    struct core_command command;
    struct buf body = {0};

    core_topic_command(change, &body, &command);
    *s = (struct submission){item, describe(item.call, change, subject)};
    kafka_change_map(item.call, &command, on_answer, s);
    buf_done(&body);
}

/* ---- parts of requests ---- */

struct numbered_name {
    str name;
    u32 index;
};

static int compare_names(const void *a, const void *b)
{
    const struct numbered_name *x = a, *y = b;

    return str_compare(x->name, y->name);
}

const bool *kafka_admin_find_repeats(struct kafka_call *call, const str *first, size_t stride,
                                     u32 count)
{
    struct numbered_name *sorted = kafka_alloc(call, count, sizeof *sorted);
    bool *repeats = kafka_alloc(call, count, sizeof *repeats);

    for (u32 i = 0; i < count; i++) {
        mem_copy(&sorted[i].name, (const u8 *)first + i * stride, sizeof(str));
        sorted[i].index = i;
    }
    qsort(sorted, count, sizeof *sorted, compare_names);
    for (u32 i = 1; i < count; i++)
        if (str_equal(sorted[i - 1].name, sorted[i].name))
            repeats[sorted[i - 1].index] = repeats[sorted[i].index] = true;
    return repeats;
}

bool kafka_admin_add_nodes(struct kafka_admin_item item, struct kafka_i32_array nodes, u32 each,
                           struct buf *assignment)
{
    if (nodes.count == 0 || nodes.count != each)
        return kafka_admin_fail(item, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                                "an assignment must give every partition of the topic the same "
                                "number of replicas, and at least one");
    for (u32 i = 0; i < nodes.count; i++) buf_append_u32(assignment, (u32)nodes.at[i]);
    return true;
}
