/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/links/feature.h"

#include "feature/links/links.h"
#include "frontend/redis/object_rights.h"

static const struct redis_command rows[] = {
#define COMMAND   REDIS_COMMAND_ROW
#define CONTAINER REDIS_CONTAINER_ROW
#include "feature/links/commands.def"
    {0},
};

static const struct command_traits traits[] = {
    /* What a link sends to its source. */
    {"q.link|edge", COMMAND_OF_KEYSPACE | COMMAND_LEAVES_CLUSTER},
    {"q.link|hello", COMMAND_OF_KEYSPACE | COMMAND_LEAVES_CLUSTER},
    {"q.link|merge", COMMAND_OF_KEYSPACE | COMMAND_LEAVES_CLUSTER},
    {"q.link|yield", COMMAND_OF_KEYSPACE},
    {0},
};

static bool may_write(const struct call *call, str keyspace)
{
    u8 access = redis_user_is_operator(call) ? 0 : AUTH_READ | AUTH_WRITE;

    return redis_user_has(call, (struct data_need){access, .keyspace = keyspace});
}

static bool may_create(const struct call *call)
{
    str into = {0};

    for (u32 at = 3; at < call->argc; at++) {
        str option = call->argv[at];
        if (str_take_prefix(&option, STR("into="))) into = option;
    }
    return !call->argv[2].len || may_write(call, into);
}

static bool may_control(const struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_definition *d = map ? link_or_record_named(map, call->argv[2]) : NULL;
    const struct core_keyspace *k = d ? core_keyspace(map, core_definition_keyspace(d->id)) : NULL;

    return !k || may_write(call, core_str(&k->name));
}

static const char of_manager[] = "this user may not read and write all keys of the link's keyspace";
static const char of_edge[] = "the user of an edge has to read and write all keys";
static const char of_reader[] = "the user of a link has to read all keys";

static const struct object_rule object_rules[] = {
    {"q.link|create", may_create, of_manager},
    {"q.link|drop", may_control, of_manager},
    {"q.link|edge", redis_user_writes_all, of_edge},
    {"q.link|hello", redis_user_reads_whole_feed, of_reader},
    {"q.link|merge", redis_user_writes_all, of_edge},
    {"q.link|promote", may_control, of_manager},
    {"q.link|switch", may_control, of_manager},
    {"q.link|yield", redis_user_reads_whole_feed, of_reader},
    {0},
};

static const struct audit_rule audit_rules[] = {
    {.command = "q.link|status"},
    /* A link sends these every few seconds. */
    {.command = "q.link|hello"},
    {.command = "q.link|merge"},
    {"q.link|edge", 4, "join leave"},
    {0},
};

/* A URL with a password is refused, but a refused command is logged too. */
static bool is_secret(const str *argv, u32 at)
{
    return str_is_word(argv[0], "q.link") && argv[at].len && memchr(argv[at].at, '@', argv[at].len);
}

const struct redis_commands link_commands = {.rows = rows,
                                             .traits = traits,
                                             .object_rules = object_rules,
                                             .audit_rules = audit_rules,
                                             .is_secret = is_secret};
