/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/consumers/feature.h"

#include "feature/consumers/runner.h"
#include "frontend/redis/commands/whole_database.h"
#include "frontend/redis/object_rights.h"
#include "frontend/redis/rights.h"
#include "server/access/bindings.h"

static const struct redis_command rows[] = {
#define COMMAND   REDIS_COMMAND_ROW
#define CONTAINER REDIS_CONTAINER_ROW
#include "feature/consumers/commands.def"
    {0},
};

static const struct command_traits traits[] = {
    /* A consumer reads other keyspaces with its owner's rights. */
    {"q.consumer", COMMAND_OF_KEYSPACE},
    {0},
};

/* `command` as in struct data_need. */
static bool may_read_source(const struct call *call, str definition, const char *command)
{
    struct consumer_definition d;
    struct problem problem;
    struct auth_verdict v;

    if (!consumer_parse(definition, &d, &problem)) return true;
    if (!d.is_from_topic)
        return redis_user_has(call, (struct data_need){AUTH_READ, d.prefix, d.source, command});
    struct auth_acl_question q = {KAFKA_OP_READ, KAFKA_ON_TOPIC, .name = d.source};
    return access_binding_allows(call->door->access, redis_principal(call->client), &q, &v);
}

/* An owner who cannot read a change would fill the backlog, and so block the source's writers. */
static bool may_create(const struct call *call)
{
    enum consumer_type type = consumer_type_named(call->argv[3]);
    struct buf text = {0};

    if (!type || call->request_bytes > CORE_DEFINITION_BYTES_MAX) return true;
    consumer_encode(type, 1, call->argv + 4, call->argc - 4, &text);
    bool may = may_read_source(call, buf_str(&text), "q.feed|fetch");
    buf_done(&text);
    return may;
}

static const struct core_definition *find_named(const struct call *call)
{
    const struct core *map = routes_map(call->door->routes);

    return map ? consumer_named(map, call->client->keyspace->id, call->argv[2]) : NULL;
}

/* For a new owner, and for SKIP, whose dead letter shows a record. */
static bool may_fetch(const struct call *call)
{
    const struct core_definition *d = find_named(call);

    return !d || may_read_source(call, d->text, "q.feed|fetch");
}

/* An owner who has lost the right to read can still stop the consumer. */
static bool may_control(const struct call *call)
{
    const struct core_definition *d = find_named(call);

    return !d || str_equal(core_str(&d->owner), principal_name(redis_principal(call->client))) ||
           may_read_source(call, d->text, NULL) || may_fetch(call) || redis_user_is_operator(call);
}

static const char of_reader[] = "this user may not run Q.FEED FETCH on every key of the source";
static const char of_owner[] = "this user neither owns the consumer nor may read all of its source";

static const struct object_rule object_rules[] = {
    {"q.consumer|adopt", may_fetch, of_reader},
    {"q.consumer|create", may_create, of_reader},
    {"q.consumer|drop", may_control, of_owner},
    {"q.consumer|pause", may_control, of_owner},
    {"q.consumer|rebuild", may_control, of_owner},
    {"q.consumer|resume", may_control, of_owner},
    {"q.consumer|skip", may_fetch, of_reader},
    {"q.consumer|verify", may_control, of_owner},
    {0},
};

static const struct audit_rule audit_rules[] = {
    {.command = "q.consumer|keyspaces"},
    {.command = "q.consumer|list"},
    {0},
};

static const struct gather_rule gather_rules[] = {
    {"q.consumer|guard", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {0},
};

const struct redis_commands consumer_commands = {.rows = rows,
                                                 .traits = traits,
                                                 .object_rules = object_rules,
                                                 .audit_rules = audit_rules,
                                                 .gather_rules = gather_rules};
