/* COMMAND: what commands there are, in the ten-element form of Redis 7. All of it is read off their
 * rows. */
#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/commands/usage.h"
#include "frontend/redis/long_call.h"

#include <stdio.h>

/* In the order Redis lists them. */
static const struct bit_name flag_names[] = {
    {CMD_WRITE, "write"},
    {CMD_READONLY, "readonly"},
    {CMD_DENYOOM, "denyoom"},
    {CMD_ADMIN, "admin"},
    {CMD_PUBSUB, "pubsub"},
    {CMD_NOSCRIPT, "noscript"},
    {CMD_BLOCKING, "blocking"},
    {CMD_LOADING, "loading"},
    {CMD_STALE, "stale"},
    {CMD_SKIP_MONITOR, "skip_monitor"},
    {CMD_SKIP_SLOWLOG, "skip_slowlog"},
    {CMD_FAST, "fast"},
    {CMD_NO_AUTH, "no_auth"},
    {CMD_NO_MANDATORY_KEYS, "no_mandatory_keys"},
    {CMD_NO_ASYNC_LOADING, "no_async_loading"},
    {CMD_NO_MULTI, "no_multi"},
    {CMD_MOVABLE, "movablekeys"},
    {CMD_ALLOW_BUSY, "allow_busy"},
    {0},
};

/* --- one command in ten elements --- */

static void reply_names(struct resp_writer *w, const struct bit_name *names, u32 bits)
{
    u32 set = 0;

    for (const struct bit_name *n = names; n->bit; n++) set += (bits & n->bit) != 0;
    resp_set(w, set);
    for (const struct bit_name *n = names; n->bit; n++)
        if (bits & n->bit) resp_simple(w, n->name);
}

/* The words of a line, as simple or bulk strings. */
void introspect_reply_words(struct resp_writer *w, const char *line, size_t len, bool bulk)
{
    size_t words = 0;

    for (size_t i = 0; i < len; i++) words += line[i] != ' ' && (i == 0 || line[i - 1] == ' ');
    resp_set(w, words);
    for (size_t i = 0; i < len;) {
        size_t from = i;
        char word[NAME_BYTES_MAX];
        while (i < len && line[i] != ' ') i++;
        snprintf(word, sizeof word, "%.*s", (int)(i - from), line + from);
        if (bulk)
            resp_bulk_text(w, word);
        else
            resp_simple(w, word);
        while (i < len && line[i] == ' ') i++;
    }
}

/* What begin_search and find_keys say: a type, and its numbers by name. */
static void reply_search(struct resp_writer *w, const char *what, const char *type, u32 numbers)
{
    resp_bulk_text(w, what);
    resp_map(w, 2);
    resp_bulk_text(w, "type");
    resp_bulk_text(w, type);
    resp_bulk_text(w, "spec");
    resp_map(w, numbers);
}

static void reply_number(struct resp_writer *w, const char *name, i64 number)
{
    resp_bulk_text(w, name);
    resp_integer(w, number);
}

static void reply_range(struct resp_writer *w, i64 last, i64 step, i64 limit)
{
    reply_search(w, "find_keys", "range", 3);
    reply_number(w, "lastkey", last);
    reply_number(w, "keystep", step);
    reply_number(w, "limit", limit);
}

static void reply_access(struct resp_writer *w, const char *access, size_t len)
{
    resp_map(w, 3);
    resp_bulk_text(w, "flags");
    introspect_reply_words(w, access, len, false);
}

static void reply_place(struct resp_writer *w, i32 at)
{
    reply_search(w, "begin_search", "index", 1);
    reply_number(w, "index", at);
}

/* Each access of a row's range is for one key, the last one for all that are left. */
static void reply_row_specs(struct resp_writer *w, const struct redis_command *cmd)
{
    const char *access = cmd->keys.access;
    i32 first = cmd->keys.first, last = cmd->keys.last;
    u32 specs = access ? 1 : 0;

    for (const char *at = access; at && *at; at++) specs += *at == '|';
    resp_set(w, specs);
    for (; specs; specs--, first++) {
        size_t len = strcspn(access, "|");
        i32 more = specs > 1 ? 0 : last < 0 ? last : last - first;
        reply_access(w, access, len);
        reply_place(w, first);
        reply_range(w, more, more ? cmd->keys.step : 1, 0);
        access += len + 1;
    }
}

static void reply_key_spec(struct resp_writer *w, const struct key_spec *s)
{
    reply_access(w, s->access, strlen(s->access));
    switch (s->kind) {
    case KEYS_ONE:
        reply_place(w, s->at);
        reply_range(w, 0, 1, 0);
        break;
    case KEYS_COUNTED:
    case KEYS_PAIRS:
        reply_place(w, s->at);
        reply_search(w, "find_keys", "keynum", 3);
        reply_number(w, "keynumidx", 0);
        reply_number(w, "firstkey", 1);
        reply_number(w, "keystep", s->kind == KEYS_PAIRS ? 2 : 1);
        break;
    case KEYS_HALF:
    case KEYS_OPTION:
        reply_search(w, "begin_search", "keyword", 2);
        resp_bulk_text(w, "keyword");
        resp_bulk_text(w, s->word);
        reply_number(w, "startfrom", s->at);
        reply_range(w, s->kind == KEYS_HALF ? -1 : 0, 1, s->kind == KEYS_HALF ? 2 : 0);
        break;
    case KEYS_OPTION_ANYWHERE:
    case KEYS_BY_VALUE:
    case KEYS_NONE:
        reply_search(w, "begin_search", "unknown", 0);
        reply_search(w, "find_keys", "unknown", 0);
        break;
    }
}

static void reply_key_specs(struct resp_writer *w, const struct redis_command *cmd)
{
    u32 specs = 0;

    if (!cmd->keys.specs) {
        reply_row_specs(w, cmd);
        return;
    }
    while (cmd->keys.specs[specs].kind) specs++;
    resp_set(w, specs);
    for (u32 i = 0; i < specs; i++) reply_key_spec(w, &cmd->keys.specs[i]);
}

u32 introspect_count_subs(const struct redis_command *row)
{
    u32 count = 0;

    while ((row = redis_next_sub(row))) count++;
    return count;
}

/* A container's subcommands are its tenth element; they have none of their own. */
static void reply_one(struct resp_writer *w, const struct redis_command *cmd)
{
    const char *tips = cmd->tips ? cmd->tips : "";
    u32 flags = cmd->flags | (cmd->keys.specs ? CMD_MOVABLE : 0);
    if (flags & CMD_AS_SCRIPT) flags &= ~(u32)CMD_WRITE;

    resp_array(w, 10);
    resp_bulk_text(w, cmd->name);
    resp_integer(w, cmd->arity);
    reply_names(w, flag_names, flags);
    resp_integer(w, cmd->keys.first);
    resp_integer(w, cmd->keys.last);
    resp_integer(w, cmd->keys.step);
    reply_names(w, acl_category_names, command_categories(cmd));
    introspect_reply_words(w, tips, strlen(tips), true);
    reply_key_specs(w, cmd);
}

static void reply_info(struct resp_writer *w, const struct redis_command *cmd)
{
    bool is_sub = strchr(cmd->name, '|');

    reply_one(w, cmd);
    resp_set(w, is_sub ? 0 : introspect_count_subs(cmd));
    if (is_sub) return;
    for (const struct redis_command *sub = cmd; (sub = redis_next_sub(sub));) {
        reply_one(w, sub);
        resp_set(w, 0);
    }
}

/* --- all of them --- */

static void each_of(const struct command_table *t, command_fn fn, void *context)
{
    for (u32 i = 0; i < t->count; i++)
        if (!strchr(t->rows[i].name, '|') &&
            redis_command_find(str_of(t->rows[i].name)) == &t->rows[i])
            fn(context, &t->rows[i]); /* once, if it is in both tables */
}

void introspect_each_command(command_fn fn, void *context)
{
    each_of(&kv_commands, fn, context);
    each_of(&door_commands, fn, context);
}

static void count_one(void *context, const struct redis_command *cmd)
{
    (void)cmd;
    ++*(u32 *)context;
}

static u32 command_total(void)
{
    u32 count = 0;

    introspect_each_command(count_one, &count);
    return count;
}

/* By its name, "config" or "config|get"; NULL: there is none. */
static const struct redis_command *find_named(str name)
{
    const u8 *bar = name.len ? memchr(name.at, '|', name.len) : NULL;

    if (!bar) return redis_command_find(name);
    size_t len = (size_t)(bar - name.at);
    const struct redis_command *container = redis_command_find(str_from(name.at, len));
    return container ? redis_sub(container, str_from(bar + 1, name.len - len - 1)) : NULL;
}

static void write_info(void *context, const struct redis_command *cmd) { reply_info(context, cmd); }

void door_command(struct call *call)
{
    resp_array(&call->w, command_total());
    introspect_each_command(write_info, &call->w);
}

void door_command_info(struct call *call)
{
    if (call->argc == 2) {
        door_command(call);
        return;
    }
    if (redis_long_call_defers(call, call->argc)) return;
    resp_array(&call->w, call->argc - 2);
    for (u32 i = 2; i < call->argc && redis_long_call_step(call); i++) {
        const struct redis_command *cmd = find_named(call->argv[i]);
        if (cmd)
            reply_info(&call->w, cmd);
        else
            resp_null(&call->w);
    }
}

void door_command_count(struct call *call) { resp_integer(&call->w, command_total()); }

/* --- COMMAND DOCS --- */

static void put_doc(struct resp_writer *w, const char *name, const char *text)
{
    resp_bulk_text(w, name);
    resp_bulk_text(w, text);
}

static void put_docs(struct resp_writer *w, const struct redis_command *cmd)
{
    resp_bulk_text(w, cmd->name);
    resp_map(w, cmd->args || cmd->flags & CMD_CONTAINER ? 5 : 4);
    put_doc(w, "summary", cmd->summary);
    put_doc(w, "since", cmd->since);
    put_doc(w, "group", cmd->group);
    put_doc(w, "complexity", cmd->complexity);
    if (cmd->args) usage_reply(w, cmd);
}

static void reply_docs(struct resp_writer *w, const struct redis_command *cmd)
{
    put_docs(w, cmd);
    if (!(cmd->flags & CMD_CONTAINER)) return;
    resp_bulk_text(w, "subcommands");
    resp_map(w, introspect_count_subs(cmd));
    for (const struct redis_command *sub = cmd; (sub = redis_next_sub(sub));) put_docs(w, sub);
}

static void write_docs(void *context, const struct redis_command *cmd) { reply_docs(context, cmd); }

void door_command_docs(struct call *call)
{
    const struct redis_command *cmd;
    u32 found = 0;

    if (call->argc == 2) {
        resp_map(&call->w, command_total());
        introspect_each_command(write_docs, &call->w);
        return;
    }
    if (redis_long_call_defers(call, call->argc)) return;
    for (u32 i = 2; i < call->argc && redis_long_call_step(call); i++)
        found += find_named(call->argv[i]) != NULL;
    resp_map(&call->w, found);
    for (u32 i = 2; i < call->argc && redis_long_call_step(call); i++)
        if ((cmd = find_named(call->argv[i]))) reply_docs(&call->w, cmd);
}
