/* COMMAND LIST, COMMAND GETKEYS and every container's HELP. */
#include "base/glob.h"
#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/long_call.h"

#include <stdio.h>

/* --- COMMAND LIST --- */

struct list_filter {
    bool by_pattern, by_category, nothing;
    u32 category, count;
    str pattern;
    struct resp_writer *w; /* NULL: only count */
};

static bool is_listed(const struct list_filter *f, const struct redis_command *cmd)
{
    if (f->nothing) return false;
    if (f->by_category) return command_categories(cmd) & f->category;
    return !f->by_pattern || redis_glob_matches_name(f->pattern, cmd->name);
}

static void list_one(struct list_filter *f, const struct redis_command *cmd)
{
    if (!is_listed(f, cmd)) return;
    f->count++;
    if (f->w) resp_bulk_text(f->w, cmd->name);
}

static void list_with_subs(void *context, const struct redis_command *cmd)
{
    struct list_filter *f = context;

    list_one(f, cmd);
    while ((cmd = redis_next_sub(cmd))) list_one(f, cmd);
}

void door_command_list(struct call *call)
{
    struct list_filter f = {0};

    if (call->argc == 5 && str_is_word(call->argv[2], "filterby")) {
        f.pattern = call->argv[4];
        f.by_pattern = str_is_word(call->argv[3], "pattern");
        f.by_category = str_is_word(call->argv[3], "aclcat");
        f.nothing = str_is_word(call->argv[3], "module"); /* there are none */
        f.category = acl_category_of(call->argv[4]);
    }
    if (call->argc != 2 && !f.by_pattern && !f.by_category && !f.nothing) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    introspect_each_command(list_with_subs, &f);
    resp_array(&call->w, f.count);
    f.w = &call->w;
    introspect_each_command(list_with_subs, &f);
}

/* --- COMMAND GETKEYS, GETKEYSANDFLAGS --- */

/* How many; 0: some are not where they should be, which counts for all, as in Redis. */
static u32 count_keys(const struct redis_command *cmd, struct key_walk k)
{
    const char *access = cmd->keys.access;
    u32 count = 0, wanted = 1;

    for (u32 at; command_next_key(&k, &at);) count++;
    for (; access && *access; access++) wanted += *access == '|';
    return k.bad || count < wanted ? 0 : count;
}

static void reply_keys(struct call *call, const struct redis_command *cmd, bool with_access)
{
    const str *argv = call->argv + 2;
    struct key_uses k = command_key_uses(cmd, argv, call->argc - 2);
    u32 count = count_keys(cmd, k.keys);
    str access;

    if (count == 0 && !(cmd->flags & CMD_NO_MANDATORY_KEYS)) {
        resp_error(&call->w, "ERR Invalid arguments specified for command");
        return;
    }
    resp_array(&call->w, count);
    for (u32 at; count && command_next_use(&k, &at, &access); count--) {
        if (!redis_long_call_step(call)) return;
        if (with_access) resp_array(&call->w, 2);
        resp_bulk(&call->w, argv[at]);
        if (with_access) introspect_reply_words(&call->w, (const char *)access.at, access.len, false);
    }
}

/* OBJECT ENCODING and the like have no key while their number of arguments is wrong; Redis would say the latter. */
static bool has_keys(const struct redis_command *cmd, u32 argc)
{
    bool is_data_sub = cmd->run && strchr(cmd->name, '|');

    if (cmd->flags & CMD_PUBSUB) return false; /* channels, of which only routing knows */
    return command_has_keys(cmd) && (!is_data_sub || command_takes(cmd, argc));
}

static void reply_query(struct call *call, bool with_access)
{
    const struct redis_command *cmd = redis_command_find(call->argv[2]);

    if (cmd && cmd->flags & CMD_CONTAINER && call->argc > 3) cmd = redis_sub(cmd, call->argv[3]);
    if (!cmd)
        resp_error(&call->w, "ERR Invalid command specified");
    else if (!has_keys(cmd, call->argc - 2))
        resp_error(&call->w, "ERR The command has no key arguments");
    else if (!command_takes(cmd, call->argc - 2))
        resp_error(&call->w, "ERR Invalid number of arguments specified for command");
    else if (!redis_long_call_defers(call, call->argc))
        reply_keys(call, cmd, with_access);
}

void door_command_getkeys(struct call *call)
{
    reply_query(call, false);
}

void door_command_getkeysandflags(struct call *call)
{
    reply_query(call, true);
}

/* --- for other families, too --- */

bool redis_glob_matches_name(str pattern, const char *name)
{
    u8 lower[NAME_BYTES_MAX];

    if (pattern.len > sizeof lower)
        return false; /* no name is that long, and no one writes so many stars */
    for (size_t i = 0; i < pattern.len; i++) {
        u8 c = pattern.at[i];
        lower[i] = c >= 'A' && c <= 'Z' ? (u8)(c | 0x20) : c;
    }
    return glob_match(str_from(lower, pattern.len), str_of(name));
}

static void reply_line(struct resp_writer *w, const char *name, const char *rest)
{
    char line[256];
    size_t len = 0;

    for (; name[len] && name[len] != '|'; len++)
        line[len] = (char)(name[len] >= 'a' && name[len] <= 'z' ? name[len] - 32 : name[len]);
    snprintf(line + len, sizeof line - len, "%s", rest);
    resp_simple(w, line);
}

static bool is_for_clients(const struct redis_command *cmd)
{
    return !str_begins(str_of(cmd->summary), STR("Internal: "));
}

/* A family may have subcommands in both tables. */
void door_help(struct call *call)
{
    size_t len = strcspn(call->command->name, "|");
    const struct redis_command *container = redis_command_find(str_from(call->command->name, len));
    char line[256];
    u32 count = 0;

    for (const struct redis_command *sub = container; (sub = redis_next_sub(sub));)
        count += is_for_clients(sub);
    resp_array(&call->w, 1 + 2 * count);
    reply_line(&call->w, container->name,
               " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
    for (const struct redis_command *sub = container; (sub = redis_next_sub(sub));) {
        if (!is_for_clients(sub)) continue;
        reply_line(&call->w, sub->name + len + 1, "");
        snprintf(line, sizeof line, "    %s", sub->summary);
        resp_simple(&call->w, line);
    }
}
