/* See audit_data.h. The keys of a command come from its row. A command that reaches further keys is
 * recorded with a prefix of those keys, which is empty unless the table below knows a longer one. */
#include "frontend/redis/audit_data.h"

#include "base/mutant.h"
#include "frontend/redis/commands/indexes.h"
#include "frontend/redis/extension.h"
#include "model/kv/redis/sort_pattern.h"
#include "server/node/audit_data.h"

static bool is_on(const struct client *c) { return audit_follows_data(node_audit(c->door->node)); }

static void record(struct client *c, const char *operation, struct audit_data data)
{
    struct audit_client client = {.principal = c->job && !c->job->user.len ? NULL : &c->principal,
                                  .operation = str_of(operation),
                                  .from = str_of(c->job           ? c->job->name
                                                 : c->is_internal ? ""
                                                                  : redis_client_address(c))};

    if (!data.keyspace.at) data.keyspace = core_str(&c->keyspace->name);
    audit_data_access(node_audit(c->door->node), &client, data);
}

u64 redis_audit_line_count(const struct client *c)
{
    return audit_line_count(node_audit(c->door->node));
}

/* `first_line` is the line count before the request. False: the further keys need no line. */
static bool record_key(struct client *c, const char *operation, str key, u64 first_line)
{
    bool fits = redis_audit_line_count(c) - first_line < AUDIT_KEY_LINES_MAX;

    record(c, operation,
           (struct audit_data){fits ? AUDIT_KEY : AUDIT_PREFIX, .name = fits ? key : STR("")});
    return fits;
}

/* Returns true, as an index_prefix_fn. */
static bool record_prefix(const struct call *call, str prefix)
{
    record(call->client, call->command->name, (struct audit_data){AUDIT_PREFIX, .name = prefix});
    return true;
}

static str literal_prefix(str pattern)
{
    const str special = STR("*?[\\");
    size_t len = 0;

    while (len < pattern.len && !memchr(special.at, pattern.at[len], special.len)) len++;
    return str_from(pattern.at, len);
}

/* ---- What a command reaches ---- */

static void named_keys(const struct call *call)
{
    struct key_walk keys = command_keys(call->command, call->argv, call->argc);
    u64 first_line = redis_audit_line_count(call->client);

    for (u32 at; command_next_key(&keys, &at);)
        if (!record_key(call->client, call->command->name, call->argv[at], first_line)) return;
}

static void nothing(const struct call *call) { (void)call; }

static void all_keys(const struct call *call) { record_prefix(call, STR("")); }

static void all_keyspaces(const struct call *call)
{
    record(call->client, call->command->name, (struct audit_data){.keyspace = STR("")});
}

static void keys_of_pattern(const struct call *call)
{
    record_prefix(call, literal_prefix(call->argv[1]));
}

static void scanned_keys(const struct call *call)
{
    str pattern = STR("");

    for (u32 at = 2; at + 1 < call->argc; at += 2)
        if (str_is_word(call->argv[at], "match")) pattern = call->argv[at + 1];
    record_prefix(call, literal_prefix(pattern));
}

static void key_range(const struct call *call)
{
    record(call->client, call->command->name,
           (struct audit_data){AUDIT_RANGE, call->argv[1], .end = call->argv[2]});
}

static void sorted_keys(const struct call *call)
{
    named_keys(call);
    if (call->argc > AUDIT_KEY_LINES_MAX) {
        all_keys(call);
        return;
    }
    for (u32 at = 0; sort_next_pattern(call->argv, call->argc, &at);)
        if (literal_prefix(call->argv[at]).len < call->argv[at].len)
            record_prefix(call, literal_prefix(call->argv[at]));
}

static void indexed_keys(const struct call *call)
{
    (void)redis_all_index_prefixes(call, call->argv[1], record_prefix);
}

static void notified_keys(const struct call *call)
{
    bool has_patterns = call->command->serve == door_psubscribe, is_notified = false;

    for (u32 at = 1; at < call->argc; at++)
        is_notified |= str_begins(call->argv[at], STR("__key")) ||
                       (has_patterns && str_begins(STR("__key"), literal_prefix(call->argv[at])));
    if (is_notified) all_keys(call);
}

static void tracked_keys(const struct call *call)
{
    bool is_broadcast = false;

    for (u32 at = 3; at < call->argc; at++) is_broadcast |= str_is_word(call->argv[at], "bcast");
    if (is_broadcast) all_keys(call);
}

static void named_topic(const struct call *call)
{
    record(call->client, call->command->name,
           (struct audit_data){AUDIT_TOPIC, .name = call->argv[2]});
}

static const struct {
    const char *command;
    void (*record)(const struct call *call);
} exceptions[] = {
    {"client|tracking", tracked_keys},
    {"cluster|getkeysinslot", all_keys},
    {"debug", all_keys},
    {"flushall", all_keys},
    {"flushdb", all_keys},
    {"ft.aggregate", indexed_keys},
    {"ft.info", nothing},
    {"ft.search", indexed_keys},
    {"ft.tagvals", indexed_keys},
    {"keys", keys_of_pattern},
    {"monitor", all_keyspaces},
    {"psubscribe", notified_keys},
    {"q.feed|fetch", nothing},
    {"q.link|merge", all_keys},
    {"q.scan", key_range},
    {"q.topic|add", named_topic},
    {"scan", scanned_keys},
    {"slowlog|get", all_keyspaces},
    {"sort", sorted_keys},
    {"sort_ro", sorted_keys},
    {"subscribe", notified_keys},
    {"swapdb", all_keys},
};

/* A script may use keys that its call does not name. No log names a subject. */
static void record_by_row(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    bool has_keys = command_has_keys(cmd) && !(cmd->flags & CMD_PUBSUB);
    bool is_of_subject = has_keys && str_begins(str_of(cmd->name), STR("q.subject|"));
    bool is_script = has_keys && cmd->flags & CMD_AS_SCRIPT && !MUTANT(audit_trusts_declared_keys);

    if (has_keys && !is_of_subject) named_keys(call);
    if (is_script || is_of_subject || cmd->flags & CMD_TELLS_KEYS ||
        (!cmd->run && redis_command_has(cmd, COMMAND_READS_KEYS)))
        all_keys(call);
}

void redis_audit_data(struct client *c, const struct redis_command *cmd, const str *argv, u32 argc)
{
    const struct call call = {
        .door = c->door, .client = c, .command = cmd, .argv = argv, .argc = argc};
    bool is_bookkeeping = cmd->flags & CMD_INTERNAL && !(cmd->flags & CMD_DENYOOM);

    if (!is_on(c) || is_bookkeeping) return;
    for (size_t i = 0; i < ARRAY_LEN(exceptions); i++) {
        if (strcmp(exceptions[i].command, cmd->name) != 0) continue;
        exceptions[i].record(&call);
        return;
    }
    record_by_row(&call);
}

/* ---- What a reader has received ---- */

static bool take_change(str *rest, str *key)
{
    size_t bytes = rest->len ? resp_value_length(*rest) : 0;
    str fields = str_from(rest->at, bytes), whole, text;
    i64 count;

    if (!bytes) return false;
    *rest = str_from(rest->at + bytes, rest->len - bytes);
    if (!resp_take_number(fields, '*', &count, &fields) ||
        !resp_take_bulk(&fields, &whole, &text) || !resp_take_bulk(&fields, &whole, &text) ||
        !resp_take_bulk(&fields, &whole, key))
        *key = (str){0}; /* a flush */
    return true;
}

void redis_audit_fetched(struct client *c, str reply)
{
    str whole, position, key;
    i64 count;

    if (!is_on(c) || !resp_take_number(reply, '*', &count, &reply) ||
        !resp_take_bulk(&reply, &whole, &position) || !resp_take_number(reply, '*', &count, &reply))
        return;
    for (u64 first_line = redis_audit_line_count(c); take_change(&reply, &key);)
        if (key.at && !record_key(c, "q.feed|fetch", key, first_line)) return;
}

void redis_audit_topic_read(struct client *c, u32 topic)
{
    const struct core *map = is_on(c) ? routes_map(c->door->routes) : NULL;
    const struct core_keyspace *k = map ? core_keyspace(map, topic) : NULL;

    if (k) record(c, "q.topic|read", (struct audit_data){AUDIT_TOPIC, .name = core_str(&k->name)});
}
