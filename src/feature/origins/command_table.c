/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/origins/feature.h"

#include "frontend/redis/commands/whole_database.h"
#include "frontend/redis/object_rights.h"

static const struct redis_command rows[] = {
#define COMMAND   REDIS_COMMAND_ROW
#define CONTAINER REDIS_CONTAINER_ROW
#include "feature/origins/commands.def"
    {0},
};

static const char of_origin[] = "an origin gets all keys, and this user may read only some";

static const struct object_rule object_rules[] = {
    {"q.origin|drop", redis_user_is_operator_or_reads_all, of_origin},
    {"q.origin|set", redis_user_is_operator_or_reads_all, of_origin},
    {0},
};

static const struct audit_rule audit_rules[] = {
    {.command = "q.origin|show"},
    {0},
};

static const struct gather_rule gather_rules[] = {
    {"q.origin|configure", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.origin|counts", GATEWAY_READ, redis_add_items, redis_give_items, NULL},
    {0},
};

/* A URL with a password is refused, but a refused command is logged too. */
static bool is_secret(const str *argv, u32 at)
{
    return str_is_word(argv[0], "q.origin") && argv[at].len &&
           memchr(argv[at].at, '@', argv[at].len);
}

const struct redis_commands origin_commands = {.rows = rows,
                                               .object_rules = object_rules,
                                               .audit_rules = audit_rules,
                                               .gather_rules = gather_rules,
                                               .is_secret = is_secret};
