/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/links/feature.h"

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

const struct redis_commands link_commands = {
    .rows = rows, .traits = traits, .audit_rules = audit_rules, .is_secret = is_secret};
