/* How a feature extends the Redis frontend: with commands, hooks and a keyspace policy (policy.h).
 * Registration is for the whole process, and precedes its first node and its first thread. */
#pragma once

#include "frontend/redis/audit_commands.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/policy.h"
#include "model/kv/redis/command.h"

struct object_rule;
struct txn;
struct workplace;

/* ---- Commands ---- */

/* COMMAND and CONTAINER of a commands.def, as rows of struct redis_command. */
#define REDIS_COMMAND_ROW(name, handler, arity, flags, categories, ...)                            \
    {name, arity, flags, categories, .serve = handler, .keys = __VA_ARGS__},
#define REDIS_CONTAINER_ROW(name, arity, flags, categories, ...)                                   \
    {name, arity, (flags) | CMD_CONTAINER, categories, .group = __VA_ARGS__},

enum command_trait {
    COMMAND_OF_KEYSPACE = BIT(0),    /* despite CMD_ADMIN, rights in one keyspace suffice */
    COMMAND_READS_KEYS = BIT(1),     /* although it names none */
    COMMAND_LEAVES_CLUSTER = BIT(2), /* it serves another cluster, so a residency refuses it */
    COMMAND_ADMIN_ONLY = BIT(3),     /* with CMD_ADMIN: +@read and +@write do not allow it */
};

struct command_traits {
    const char *name; /* a container's traits are those of all its subcommands */
    u32 traits;
};

struct debug_command { /* a subcommand of DEBUG */
    const char *name;
    i32 argc; /* negative: at least */
    void (*handler)(struct call *call);
};

struct redis_commands { /* all members are optional, and each table ends with a row of zeros */
    const struct redis_command *rows;
    const struct command_traits *traits;
    const struct object_rule *object_rules; /* object_rights.h */
    const struct audit_rule *audit_rules;   /* without one, CMD_ADMIN decides */
    const struct gather_rule *gather_rules; /* for commands that go to all partitions */
    const struct debug_command *debug_commands;
    /* Whether no log may show argument `at`, of any request. */
    bool (*is_secret)(const str *argv, u32 at);
};

/* ---- Hooks: unlike a policy, they are asked in every keyspace, whatever this node's map says ---- */

struct redis_hooks { /* all are optional */
    /* A partition has replied with an error. True: the feature sends the request again, or answers. */
    bool (*retry_entry)(struct slot *s, str reply);
    /* The same for a denied transaction. True: redis_together_resume or an answer follows, but never
     * inside the call. */
    bool (*retry_txn)(struct slot *s, str reply, const struct txn *t);
    /* A reply may have come with s->messages. True: the feature answers the slot later. */
    bool (*holds_reply)(struct slot *s, const struct gateway_reply *reply);
    /* A transaction over several partitions is about to run commands. `map` may be NULL. */
    void (*prepare_txn)(struct workplace *w, const struct core *map, u32 keyspace);
    /* The error if a user who is no administrator may not change the functions, or NULL. */
    const char *(*refuses_functions)(const struct core *map, u32 keyspace, str user);
    /* A definition of the feature will take this restored subscription over. */
    bool (*awaits_subscription)(const struct core *map, str name);
};

void redis_commands_register(const struct redis_commands *commands);
void redis_hooks_register(const struct redis_hooks *hooks);

/* ---- All features together. NULL: there is none ---- */

bool redis_command_has(const struct redis_command *cmd, enum command_trait trait);
const struct object_rule *extension_object_rule(const char *command);
const struct audit_rule *extension_audit_rule(const char *command);
const struct gather_rule *extension_gather_rule(const char *command);
const struct debug_command *extension_debug_command(size_t index);
bool extension_is_secret(const str *argv, u32 at);

bool extension_retry_entry(struct slot *s, str reply);
bool extension_retry_txn(struct slot *s, str reply, const struct txn *t);
bool extension_holds_reply(struct slot *s, const struct gateway_reply *reply);
void extension_prepare_txn(struct workplace *w, const struct core *map, u32 keyspace);
bool extension_awaits_subscription(const struct core *map, str name);
const char *extension_refuses_functions(const struct core *map, u32 keyspace, str user);
