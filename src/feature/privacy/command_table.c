/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/privacy/feature.h"

#include "feature/privacy/privacy.h"
#include "frontend/redis/object_rights.h"

static const struct redis_command rows[] = {
#define COMMAND   REDIS_COMMAND_ROW
#define CONTAINER REDIS_CONTAINER_ROW
#include "feature/privacy/commands.def"
    {0},
};

static const struct command_traits traits[] = {
    {"q.dataset", COMMAND_OF_KEYSPACE},
    {"q.dp|count", COMMAND_READS_KEYS},
    {"q.dp|sum", COMMAND_READS_KEYS},
    {"q.sum", COMMAND_OF_KEYSPACE | COMMAND_ADMIN_ONLY},
    {0},
};

/* A large budget discloses the data. */
static const char of_budget[] = "only a user who may read all keys sets a privacy budget";

static const struct object_rule object_rules[] = {
    {"q.dataset|create", redis_user_reads_all, of_budget},
    {"q.dataset|drop", redis_user_is_operator_or_reads_all,
     "a data set covers all keys, and this user may read only some"},
    {"q.dataset|set", redis_user_reads_all, of_budget},
    {0},
};

static const struct audit_rule audit_rules[] = {
    {.command = "q.dataset|list"},
    {.command = "q.subject|holds"},
    /* These spend a privacy budget. The query may name a person, so it is left out. */
    {"q.dp|count", 3, NULL},
    {"q.dp|sum", 3, NULL},
    {0},
};

static const struct gather_rule gather_rules[] = {
    {"q.dataset|scan", GATEWAY_READ, redis_dataset_take_page, redis_dataset_give_page, NULL},
    {0},
};

static const struct debug_command debug_commands[] = {
    {"sum-add", -5, privacy_debug_sum_add},
    {0},
};

/* The share of Q.SUM ADD, also inside another command, and in the entry that a node makes of it. */
static bool is_secret(const str *argv, u32 at)
{
    if (at == 4 && str_is_word(argv[0], "debug")) return str_is_word(argv[1], "sum-add");
    if (at == 4 && str_is_word(argv[0], "q.sum")) return str_is_word(argv[1], "store");
    return at >= 3 && str_is_word(argv[at - 3], "q.sum") && str_is_word(argv[at - 2], "add");
}

const struct redis_commands privacy_commands = {.rows = rows,
                                                .traits = traits,
                                                .object_rules = object_rules,
                                                .audit_rules = audit_rules,
                                                .gather_rules = gather_rules,
                                                .debug_commands = debug_commands,
                                                .is_secret = is_secret};
