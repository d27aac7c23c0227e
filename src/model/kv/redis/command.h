/* A Redis command is one row, and the row is all there is to know about it: what runs it, where its
 * keys are, and what COMMAND INFO and COMMAND DOCS say. The rows stand in two tables:
 * kv/redis/commands.def has what reads and changes a keyspace, frontend/redis/commands.def what is
 * about a connection or the node. A new command is a handler and its row. */
#pragma once

#include "security/auth/category.h"
#include "base/str.h"

struct kv_call;
struct call;
struct resp_writer;

enum command_flags {
    /* As COMMAND INFO names them. */
    CMD_WRITE = BIT(0),
    CMD_READONLY = BIT(1),
    CMD_DENYOOM = BIT(2),
    CMD_ADMIN = BIT(3),
    CMD_NOSCRIPT = BIT(4),
    CMD_BLOCKING = BIT(5),
    CMD_LOADING = BIT(6),
    CMD_STALE = BIT(7),
    CMD_SKIP_SLOWLOG = BIT(8),
    CMD_FAST = BIT(9),
    CMD_NO_AUTH = BIT(10),
    CMD_MOVABLE = BIT(11), /* the row does not say where keys are; follows from KEYS_OF */
    CMD_NO_MULTI = BIT(12),
    CMD_ALLOW_BUSY = BIT(13),
    CMD_PUBSUB = BIT(14),
    CMD_SKIP_MONITOR = BIT(15),
    CMD_NO_MANDATORY_KEYS = BIT(29),
    CMD_NO_ASYNC_LOADING = BIT(30),
    CMD_ANYTIME = CMD_LOADING | CMD_STALE,
    /* Ours. */
    CMD_CONTAINER = BIT(16), /* the rows behind it are its subcommands, "config|get" */
    CMD_ANYWHERE = BIT(17),  /* it has no keys, and any one partition knows the answer */
    CMD_AT_ONCE = BIT(18),   /* runs inside MULTI instead of being queued */
    CMD_WHEN_IDLE = BIT(19), /* waits until everything before it is answered */
    CMD_DEBUG = BIT(20),     /* only where debug commands are enabled */
    CMD_VALUE = BIT(21),     /* a write that answers with a value, as long as that may be */
    CMD_HALFWAY = BIT(22),   /* it may run out of steps after its first change */
    CMD_AS_SCRIPT = BIT(
        23), /* what it does is the script's: COMMAND calls it neither read nor write */
    CMD_MESSAGE = BIT(24),    /* waits until everything before it is answered but other such */
    CMD_NO_USE = BIT(25),     /* to look at a key so is not to use it, for who drops unused ones */
    CMD_TELLS_KEYS = BIT(26), /* it names keys that were not among its arguments */
    CMD_INTERNAL = BIT(27),   /* only the node's own connections may send it */
};

#define REDIS_BULK_MAX (512 * MIB) /* the longest string that Redis takes */

/* What clients that route commands by themselves should know of one. */
#define TIPS_ALL_SHARDS   "request_policy:all_shards response_policy:all_succeeded"
#define TIPS_SUM_OF_ALL   "request_policy:all_shards response_policy:agg_sum"
#define TIPS_SUM_OF_MANY  "request_policy:multi_shard response_policy:agg_sum"
#define TIPS_ALL_NODES    "request_policy:all_nodes response_policy:all_succeeded"
#define TIPS_VARIES       "nondeterministic_output"
#define TIPS_VARIES_ORDER "nondeterministic_output_order"
#define TIPS_VARIES_NODES "nondeterministic_output request_policy:all_nodes response_policy:special"

/* Some of a command's keys, where they are not always at the same arguments. */
enum key_kind {
    KEYS_NONE,
    KEYS_ONE,             /* argument `at` */
    KEYS_COUNTED,         /* argument `at` says how many stand behind it */
    KEYS_PAIRS,           /* the same, and each has a value behind it */
    KEYS_HALF,            /* behind a word: the first half of what is left */
    KEYS_OPTION,          /* the value of an option that stands at `at` or later */
    KEYS_OPTION_ANYWHERE, /* the same; COMMAND INFO calls the place unknown */
    KEYS_BY_VALUE,        /* values name them: SORT ... BY */
};
struct key_spec {
    enum key_kind kind;
    i32 at;
    const char *access; /* what is done to them: "RO access" */
    const char *word;   /* upper case */
};

struct redis_command {
    const char *name; /* lower case */
    i32 arity;        /* counts the name; negative: at least */
    u32 flags;        /* enum command_flags */
    u32 categories;   /* enum acl_category, besides those that follow from the flags */

    void (*run)(struct kv_call *c); /* in the keyspace; NULL: at the door, or a container */
    void (*serve)(struct call *c);  /* at the door */

    struct {
        i32 first, last, step; /* among the arguments; first 0: none, last < 0: from the end */
        const char *access;    /* what is done to the keys; '|' parts those of one key each */
        const struct key_spec *specs; /* if set, these tell, up to KEYS_NONE */
    } keys;
    const char *group, *since, *complexity, *summary, *tips;
    const char *
        args; /* what COMMAND DOCS says of them: frontend/redis/commands/usage.h; NULL: there are none */

    /* What differs below format level 3: kv/redis/levels.h. */
    u8 level;      /* 3: the command is unknown there */
    i32 old_arity; /* 0: the same */
};

/* Rows stand in the order of their names, subcommands behind their container:
 *
 *   COMMAND(name, handler, arity, flags, categories, keys, group, since, complexity, summary)
 *   CONTAINER(name, arity, flags, categories, group, since, complexity, summary)
 *
 * and last arguments `.tips = "..."`, `.args = "..."` and `.level = 3` where they apply. Keys are one of
 *
 *   NO_KEYS
 *   KEYS_AT(1, 1, 1, "RW access update")        GET k
 *   KEYS_AT(1, -1, 2, "OW update")              MSET k v k v
 *   KEYS_AT(1, -1, 1, "RW update|RO access")    SINTERSTORE to k k: the last access is for the rest
 *   KEYS_OF(0, 0, 0, COUNTED_KEYS(1, "RO access"))                           ZUNION 2 k k
 *   KEYS_OF(1, 1, 1, ONE_KEY(1, "OW update"), COUNTED_KEYS(2, "RO access"))  ZUNIONSTORE to 2 k k
 *   KEYS_OF(0, 0, 0, PAIRED_KEYS(1, "OW update"))                            MSETEX 2 k v k v
 *   KEYS_OF(0, 0, 0, HALF_KEYS(1, "STREAMS", "RO access"))                   XREAD STREAMS k k id id
 *   KEYS_OF(1, 1, 1, ONE_KEY(1, "RO access"), OPTION_KEY(6, "STORE", "OW update"))   GEORADIUS
 *   KEYS_OF(1, 1, 1, ONE_KEY(1, "RO access"), KEYS_FROM_VALUES("RO access"),
 *           HIDDEN_OPTION_KEY("STORE", "OW update"))                                 SORT
 *
 * The three numbers are what COMMAND INFO says of the keys that are always at the same place. */
#define NO_KEYS                                                                                    \
    {                                                                                              \
        0                                                                                          \
    }
#define KEYS_AT(first, last, step, access)                                                         \
    {                                                                                              \
        first, last, step, access, NULL                                                            \
    }
/* clang-format off */
#define KEYS_OF(first, last, step, ...)                                                            \
    {                                                                                              \
        first, last, step, NULL, (const struct key_spec[]) { __VA_ARGS__, {0} }                    \
    }
#define ONE_KEY(at, access)             {KEYS_ONE, at, access, NULL}
#define COUNTED_KEYS(at, access)        {KEYS_COUNTED, at, access, NULL}
#define PAIRED_KEYS(at, access)         {KEYS_PAIRS, at, access, NULL}
#define HALF_KEYS(at, word, access)     {KEYS_HALF, at, access, word}
#define OPTION_KEY(at, word, access)    {KEYS_OPTION, at, access, word}
#define HIDDEN_OPTION_KEY(word, access) {KEYS_OPTION_ANYWHERE, 2, access, word}
#define KEYS_FROM_VALUES(access)        {KEYS_BY_VALUE, 0, access, NULL}
/* clang-format on */

struct command_table {
    const struct redis_command *rows; /* behind the last: a row without a name */
    u32 count;                        /* subcommands included */
};

extern const struct command_table kv_commands;

/* The row of a name in any case; NULL: there is none. */
const struct redis_command *command_find(const struct command_table *t, str name);

/* The row of a whole command: a subcommand's, or its container's if that has no such subcommand. */
const struct redis_command *command_of(const struct command_table *t, const str *argv, u32 argc);

/* A container's subcommand, and the one behind this row; NULL: there is none. */
const struct redis_command *command_sub(const struct redis_command *container, str word);
const struct redis_command *command_next_sub(const struct redis_command *row);

bool command_takes(const struct redis_command *cmd, u32 argc); /* the arity fits */

/* Does the row tell of keys? A call may have none all the same: EVAL script 0. */
static inline bool command_has_keys(const struct redis_command *cmd)
{
    return cmd->keys.first || cmd->keys.specs;
}

static inline bool command_changes_functions(const struct redis_command *cmd)
{
    return cmd->flags & CMD_WRITE && !command_has_keys(cmd) &&
           !strncmp(cmd->name, "function|", strlen("function|"));
}

/* The keys among the arguments of a command, in their order:
 *
 *     struct key_walk k = command_keys(cmd, argv, argc);
 *     for (u32 at; command_next_key(&k, &at);) use(argv[at]);
 *
 * Arguments that make no sense, like a number of keys that are not there, name none: the handler
 * must refuse them. A copy of a walk goes on by itself. */
struct key_walk {
    const struct key_spec *spec; /* of the keys that come; NULL: the row's range */
    const str *argv;
    u32 argc, at, last, step;
    bool bad; /* some made no sense */
};
struct key_walk command_keys(const struct redis_command *cmd, const str *argv, u32 argc);
bool command_next_key(struct key_walk *k, u32 *at);
/* How many values follow an option. Who looks for another one passes over them, so that none is taken for a word. */
u32 command_values_behind(str option);

/* What Redis answers to a name nobody knows, and to a wrong number of arguments. */
void command_reply_unknown(struct resp_writer *w, const str *argv, u32 argc);
void command_reply_unknown_sub(struct resp_writer *w, const struct redis_command *container,
                               str word);
void command_reply_arity(struct resp_writer *w, const struct redis_command *cmd);
