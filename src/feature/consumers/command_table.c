/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/consumers/feature.h"

#include "frontend/redis/commands/whole_database.h"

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

static const struct audit_rule audit_rules[] = {
    {.command = "q.consumer|keyspaces"},
    {.command = "q.consumer|list"},
    {0},
};

static const struct gather_rule gather_rules[] = {
    {"q.consumer|guard", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {0},
};

const struct redis_commands consumer_commands = {
    .rows = rows, .traits = traits, .audit_rules = audit_rules, .gather_rules = gather_rules};
