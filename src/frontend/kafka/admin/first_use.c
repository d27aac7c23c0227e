/* Topics and the group coordinator are created when a client first needs them. The client gets a
 * retriable error and asks again, so a creation that fails is simply started again. */
#include "frontend/kafka/admin/admin_internal.h"

#define CREATIONS_MAX                                                                              \
    64 /* under way on one node; further ones wait for the client's next request */
#define WARN_EVERY (60 * NANOS_SEC)

struct kafka_admin {
    struct list creations;
    u32 creation_count;
    nanos warn_at;
};

struct creation {
    struct list link;
    str name; /* empty: the coordinator */
};

void kafka_admin_init(struct kafka_frontend *f)
{
    f->admin = mem_zalloc(sizeof *f->admin);
    list_init(&f->admin->creations);
}

void kafka_admin_done(struct kafka_frontend *f)
{
    assert(f->admin->creation_count == 0);
    mem_free(f->admin);
}

static bool is_under_way(struct kafka_admin *admin, str name)
{
    LIST_EACH(at, &admin->creations)
    {
        if (str_equal(CONTAINER_OF(at, struct creation, link)->name, name)) return true;
    }
    return false;
}

static void release(struct kafka_call *call)
{
    struct creation *c = call->state;

    list_remove(&c->link);
    call->frontend->admin->creation_count--;
}

static void on_answer(struct kafka_call *call, void *context, const struct wish_answer *a)
{
    const struct creation *c = context;

    if (c->name.len && a->reply && a->reply->status == CORE_OK)
        env_log(call->frontend->self->env, LOG_INFO, "created topic %.*s on its first use",
                STR_ARG(c->name));
}

static void start(struct kafka_frontend *f, const struct core_topic_change *change)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct creation),
                                                 .release = release};
    struct kafka_call *call = kafka_background_call(f, &handler);
    struct creation *c = call->state;
    struct core_command command;
    struct buf body = {0};

    c->name = kafka_copy_str(&call->arena, change->name);
    list_push(&f->admin->creations, &c->link);
    f->admin->creation_count++;
    core_topic_command(change, &body, &command);
    kafka_change_map(call, &command, on_answer, c);
    buf_done(&body);
    kafka_then(call, kafka_finish);
}

/* The responses that lead here have no field for a sentence, so the log has it. */
static void warn(struct kafka_frontend *f, str reason)
{
    if (f->self->now < f->admin->warn_at) return;
    f->admin->warn_at = f->self->now + WARN_EVERY;
    env_log(f->self->env, LOG_WARN, "a Kafka client is refused: %.*s", STR_ARG(reason));
}

static enum kafka_error create(struct kafka_frontend *f, const struct core_topic_change *change,
                               enum kafka_error under_way)
{
    struct buf reason = {0};
    enum core_topic_refusal refusal = core_topic_check(kafka_map(f), change, &reason);

    if (refusal == CORE_TOPIC_NEEDS_LEVEL && kafka_map_may_be_old(f)) refusal = CORE_TOPIC_STALE;
    if (refusal == CORE_TOPIC_NEEDS_LEVEL || refusal == CORE_TOPIC_AT_LIMIT)
        warn(f, buf_str(&reason));
    buf_done(&reason);
    if (refusal == CORE_TOPIC_DISABLED) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (refusal == CORE_TOPIC_EXISTS || refusal == CORE_TOPIC_STALE) return under_way;
    if (refusal) return kafka_admin_error_of(refusal);
    if (f->admin->creation_count < CREATIONS_MAX && !is_under_way(f->admin, change->name))
        start(f, change);
    return under_way;
}

enum kafka_error kafka_create_on_use(struct kafka_frontend *f, str name)
{
    /* Monitoring tools ask for Kafka's internal topics, which must not become ordinary ones. */
    if (str_equal(name, STR(CORE_OFFSETS_TOPIC)) || str_equal(name, STR("__transaction_state")))
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return create(f, &(struct core_topic_change){.action = CORE_TOPIC_CREATE_ON_USE, .name = name},
                  KAFKA_LEADER_NOT_AVAILABLE);
}

enum kafka_error kafka_create_coordinator(struct kafka_frontend *f)
{
    return create(f, &(struct core_topic_change){.action = CORE_TOPIC_CREATE_COORDINATOR},
                  KAFKA_COORDINATOR_NOT_AVAILABLE);
}
