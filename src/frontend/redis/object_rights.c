/* See object_rights.h. */
#include "frontend/redis/object_rights.h"

#include "base/mutant.h"
#include "frontend/redis/commands/acl_log.h"
#include "frontend/redis/commands/indexes.h"
#include "frontend/redis/commands/subscription_rights.h"
#include "frontend/redis/extension.h"
#include "frontend/redis/rights.h"
#include "security/auth/prefix.h"
#include "server/access/authorize.h"

/* ---- Questions ---- */

static const struct redis_command *command_named(const char *name)
{
    size_t len = strcspn(name, "|");
    const struct redis_command *cmd = redis_command_find(str_from(name, len));

    return cmd && name[len] ? redis_sub(cmd, str_of(name + len + 1)) : cmd;
}

bool redis_user_has(const struct call *call, struct data_need need)
{
    struct client *c = call->client;
    const struct redis_command *cmd = need.command ? command_named(need.command) : call->command;
    struct auth_key key = {need.prefix, need.access | AUTH_PREFIX};

    if (!cmd) return false;
    struct auth_request r = {.command = str_of(cmd->name),
                             .categories = redis_rights_categories(cmd),
                             .argv = call->argv,
                             .argc = need.command ? 0 : call->argc,
                             .keyspace = need.keyspace.at ? need.keyspace
                                                          : core_str(&c->keyspace->name),
                             .keys = &key,
                             .key_count = need.access != 0};
    return access_would_allow(c->door->access, redis_principal(c), &r);
}

bool redis_user_reads_all(const struct call *call)
{
    return redis_user_has(call, (struct data_need){.access = AUTH_READ});
}

bool redis_user_reads_feed(const struct call *call, str prefix)
{
    return redis_user_has(call, (struct data_need){AUTH_READ, .prefix = prefix}) ||
           redis_user_has(call, (struct data_need){AUTH_READ, prefix, .command = "q.feed|fetch"});
}

bool redis_user_reads_whole_feed(const struct call *call)
{
    return redis_user_reads_feed(call, STR(""));
}

bool redis_user_writes_all(const struct call *call)
{
    return redis_user_has(call, (struct data_need){.access = AUTH_READ | AUTH_WRITE});
}

bool redis_user_is_operator(const struct call *call)
{
    struct client *c = call->client;
    const struct auth_user *u = access_user(c->door->access, redis_principal(c));

    return u && !auth_has_data_rule(u);
}

bool redis_user_is_operator_or_reads_all(const struct call *call)
{
    return redis_user_is_operator(call) || redis_user_reads_whole_feed(call);
}

/* ---- Verdicts ---- */

void redis_object_refuse(const struct call *call, struct resp_writer *w)
{
    struct client *c = call->client;
    struct auth_key named = {.name = str_of(call->command->name)};
    struct auth_request r = {.command = named.name,
                             .keyspace = core_str(&c->keyspace->name),
                             .keys = &named,
                             .key_count = 1};
    struct auth_verdict v = {.reason = AUTH_KEY_DENIED};

    access_refused(c->door->access, &c->principal, &r, &v);
    acl_log_add(call, &r, &v);
    resp_errorf(w, "NOPERM %s", extension_object_rule(call->command->name)->refusal);
}

bool redis_object_rights_allow(const struct call *call, struct resp_writer *w)
{
    const struct object_rule *rule = extension_object_rule(call->command->name);

    if (!rule || rule->allows(call) || MUTANT(access_object_rule_ignored)) return true;
    redis_object_refuse(call, w);
    return false;
}

/* ---- The commands that belong to no feature ---- */

/* The first reader starts the feed, whatever that reader's keys are. */
static bool may_begin_feed(const struct call *call)
{
    return call->argc == 2 || redis_user_reads_whole_feed(call);
}

/* A purge drops the history of every key. An administrator of the cluster needs no key rule. */
static bool may_purge(const struct call *call)
{
    return redis_user_has(call, (struct data_need){.access = AUTH_WRITE}) ||
           redis_user_has(call, (struct data_need){.keyspace = STR("")});
}

static const struct command_traits traits[] = {
    {"q.feed|ack", COMMAND_OF_KEYSPACE},
    {"q.feed|backfill", COMMAND_OF_KEYSPACE},
    {"q.feed|begin", COMMAND_ADMIN_ONLY},
    {"q.feed|subscribe", COMMAND_OF_KEYSPACE},
    {"q.feed|subscriptions", COMMAND_OF_KEYSPACE},
    {"q.feed|unsubscribe", COMMAND_OF_KEYSPACE},
    {"q.subject", COMMAND_OF_KEYSPACE | COMMAND_ADMIN_ONLY},
    {0},
};

static const char of_index[] = "this user may not read all keys with the prefixes of the index";
static const char of_feed[] = "only a user who may read all keys resizes or ends the change feed";
static const char of_subscription[] = "this user may not read all keys of the subscription, or the "
                                      "subscription belongs to a link or a consumer";

static const struct object_rule rules[] = {
    {"ft.aliasadd", redis_may_point_alias, of_index},
    {"ft.aliasdel", redis_may_change_index, of_index},
    {"ft.aliasupdate", redis_may_point_alias, of_index},
    {"ft.alter", redis_may_change_index, of_index},
    {"ft.create", redis_may_create_index, of_index},
    {"ft.dropindex", redis_may_change_index, of_index},
    {"q.feed|ack", redis_may_move_subscription, of_subscription},
    {"q.feed|backfill", redis_may_move_subscription, of_subscription},
    {"q.feed|barrier", redis_may_use_subscription, of_subscription},
    {"q.feed|begin", may_begin_feed, of_feed},
    {"q.feed|end", redis_user_reads_whole_feed, of_feed},
    {"q.feed|subscribe", redis_may_subscribe, of_subscription},
    {"q.feed|subscriptions", redis_may_use_subscription, of_subscription},
    {"q.feed|unsubscribe", redis_may_move_subscription, of_subscription},
    {"q.subject|follow", may_purge, "a purge needs the right to write all keys of the keyspace"},
    {"q.subject|purge", may_purge, "a purge needs the right to write all keys of the keyspace"},
    {0},
};

const struct redis_commands redis_builtin_commands = {.traits = traits, .object_rules = rules};
