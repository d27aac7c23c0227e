/* See extension.h. */
#include "frontend/redis/extension.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/object_rights.h"

enum { FEATURES_MAX = 32, ROWS_MAX = 512 };

static struct {
    struct redis_commands sets[FEATURES_MAX];
    struct redis_hooks hooks[FEATURES_MAX];
    u32 set_count, hooks_count;
    struct redis_command rows[ROWS_MAX + 1]; /* of door_commands */
} extensions;

/* ---- Commands ---- */

static str container_of(const struct redis_command *row)
{
    return str_from(row->name, strcspn(row->name, "|"));
}

/* The table stays sorted by container, and subcommands keep their order. */
static void insert_row(const struct redis_command *row)
{
    struct redis_command *rows = extensions.rows;
    u32 at = door_commands.count++;

    assert(at < ROWS_MAX);
    if (door_commands.rows != rows) memcpy(rows, door_commands.rows, at * sizeof *rows);
    door_commands.rows = rows;
    for (; at && str_compare(container_of(&rows[at - 1]), container_of(row)) > 0; at--)
        rows[at] = rows[at - 1];
    rows[at] = *row;
}

void redis_commands_register(const struct redis_commands *commands)
{
    assert(extensions.set_count < FEATURES_MAX);
    extensions.sets[extensions.set_count++] = *commands;
    for (const struct redis_command *row = commands->rows; row && row->name; row++) insert_row(row);
}

/* The set after those of the features is the frontend's own. */
static const struct redis_commands *set_at(u32 index)
{
    return index < extensions.set_count ? &extensions.sets[index] : &redis_builtin_commands;
}

const struct object_rule *extension_object_rule(const char *command)
{
    for (u32 i = 0; i <= extensions.set_count; i++)
        for (const struct object_rule *r = set_at(i)->object_rules; r && r->command; r++)
            if (!strcmp(r->command, command)) return r;
    return NULL;
}

bool redis_command_has(const struct redis_command *cmd, enum command_trait trait)
{
    for (u32 i = 0; i <= extensions.set_count; i++)
        for (const struct command_traits *r = set_at(i)->traits; r && r->name; r++)
            if (r->traits & trait &&
                (!strcmp(r->name, cmd->name) || str_equal(str_of(r->name), container_of(cmd))))
                return true;
    return false;
}

const struct audit_rule *extension_audit_rule(const char *command)
{
    for (u32 i = 0; i < extensions.set_count; i++)
        for (const struct audit_rule *r = extensions.sets[i].audit_rules; r && r->command; r++)
            if (!strcmp(r->command, command)) return r;
    return NULL;
}

const struct gather_rule *extension_gather_rule(const char *command)
{
    for (u32 i = 0; i < extensions.set_count; i++)
        for (const struct gather_rule *r = extensions.sets[i].gather_rules; r && r->name; r++)
            if (!strcmp(r->name, command)) return r;
    return NULL;
}

const struct debug_command *extension_debug_command(size_t index)
{
    for (u32 i = 0; i < extensions.set_count; i++)
        for (const struct debug_command *r = extensions.sets[i].debug_commands; r && r->name; r++)
            if (!index--) return r;
    return NULL;
}

bool extension_is_secret(const str *argv, u32 at)
{
    for (u32 i = 0; i < extensions.set_count; i++)
        if (extensions.sets[i].is_secret && extensions.sets[i].is_secret(argv, at)) return true;
    return false;
}

/* ---- Hooks ---- */

void redis_hooks_register(const struct redis_hooks *hooks)
{
    assert(extensions.hooks_count < FEATURES_MAX);
    extensions.hooks[extensions.hooks_count++] = *hooks;
}

bool extension_retry_entry(struct slot *s, str reply)
{
    for (u32 i = 0; i < extensions.hooks_count; i++)
        if (extensions.hooks[i].retry_entry && extensions.hooks[i].retry_entry(s, reply))
            return true;
    return false;
}

bool extension_retry_txn(struct slot *s, str reply, const struct txn *t)
{
    for (u32 i = 0; i < extensions.hooks_count; i++)
        if (extensions.hooks[i].retry_txn && extensions.hooks[i].retry_txn(s, reply, t))
            return true;
    return false;
}

bool extension_holds_reply(struct slot *s, const struct gateway_reply *reply)
{
    for (u32 i = 0; i < extensions.hooks_count; i++)
        if (extensions.hooks[i].holds_reply && extensions.hooks[i].holds_reply(s, reply))
            return true;
    return false;
}

void extension_prepare_txn(struct workplace *w, const struct core *map, u32 keyspace)
{
    for (u32 i = 0; i < extensions.hooks_count; i++)
        if (extensions.hooks[i].prepare_txn) extensions.hooks[i].prepare_txn(w, map, keyspace);
}

bool extension_awaits_subscription(const struct core *map, str name)
{
    for (u32 i = 0; i < extensions.hooks_count; i++)
        if (extensions.hooks[i].awaits_subscription &&
            extensions.hooks[i].awaits_subscription(map, name))
            return true;
    return false;
}

const char *extension_refuses_functions(const struct core *map, u32 keyspace, str user)
{
    const char *refusal = NULL;

    for (u32 i = 0; !refusal && i < extensions.hooks_count; i++)
        if (extensions.hooks[i].refuses_functions)
            refusal = extensions.hooks[i].refuses_functions(map, keyspace, user);
    return refusal;
}
