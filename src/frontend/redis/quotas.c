/* See quotas.h. */
#include "frontend/redis/quotas.h"

#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/object_rights.h"
#include "frontend/redis/rights.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/subscription_commands.h"

/* The frontend's own commands that no quota counts, with their subcommands. All others count. */
static const char *const uncounted[] = {
    /* A pipeline goes on after an error, so a refusal would change the meaning of what follows. */
    "multi", "exec", "select", "ping", "watch", "unwatch", "discard", "wait", "waitaof", "auth",
    "hello", "client", "asking", "readonly", "readwrite", "reset", "quit", "q.token", "q.txn",
    /* Libraries send these when they connect. */
    "echo", "time", "info", "role", "command", "cluster", "sentinel", "module", "q.members",
    /* These end work. */
    "unsubscribe", "punsubscribe", "sunsubscribe", "q.session|close", "ft.dropindex",
    "q.consumer|pause", "q.consumer|drop", "q.dataset|drop",
    /* An operator must be able to inspect and administer a keyspace that is at its quota. */
    "acl", "config", "debug", "latency", "slowlog", "memory", "monitor", "lastsave", "bgrewriteaof",
    "ft._list", "q.consumer|list", "q.consumer|keyspaces", "q.dataset|list", "q.origin", "q.link",
    "q.subject",
    /* The other members of a ledger would run a request that this one has refused. */
    "q.ledger"};

static bool is_listed(const char *name)
{
    for (u32 i = 0; i < ARRAY_LEN(uncounted); i++) {
        if (name[0] != uncounted[i][0]) continue;
        size_t len = strlen(uncounted[i]);
        if (!strncmp(name, uncounted[i], len) && (!name[len] || name[len] == '|')) return true;
    }
    return false;
}

/* A refused renewal would cost a lock. */
static bool is_counted(const struct redis_command *cmd)
{
    if (cmd->run) return cmd->run != cmd_q_renew && cmd->run != cmd_q_unlock;
    if (cmd->serve == door_help || MUTANT(quota_spares_frontend_commands)) return false;
    return cmd->serve == door_cluster_countkeysinslot || cmd->serve == door_cluster_getkeysinslot ||
           !is_listed(cmd->name);
}

/* A link's requests for changes. The loads and writes of a cache are requests of tenants. */
static bool follows_feed(const struct call *call)
{
    bool is_of_link = call->argc > 2 ? str_begins(call->argv[2], STR(LINK_SUBSCRIPTION_PREFIX))
                                     : call->command->run == cmd_q_feed_subscriptions;

    return is_of_link && str_is_word(call->argv[0], "q.feed") &&
           redis_user_has(call, (struct data_need){.command = "q.link|hello"});
}

bool redis_quota_applies(const struct call *call)
{
    const struct client *c = call->client;
    bool has_quota = call->has_user_quota || c->admission.seat || quota_is_set(c->keyspace->quota);
    bool will_fail = redis_transaction_is_open(c) && c->tx->dirty;

    return has_quota && !c->is_internal && !will_fail && is_counted(call->command) &&
           !follows_feed(call);
}

static bool is_in_transaction_over_keyspaces(const struct client *c)
{
    return c->tx && c->tx->home;
}

/* A transaction meets its user's quota once, and a keyspace's whenever it enters the keyspace.
 * Otherwise a transaction that is longer than a rate would never run. */
static struct quota_refusal check(struct client *c, struct quota_request r)
{
    struct quotas *q = &c->door->admission->quotas;

    if (redis_transaction_is_open(c)) {
        if (c->tx->admitted_keyspace == c->keyspace->id) return (struct quota_refusal){0};
        if (c->tx->admitted_keyspace) r.quotas[QUOTA_USER] = (struct quota){0};
        c->tx->admitted_keyspace = c->keyspace->id;
    }
    return is_in_transaction_over_keyspaces(c) ? quotas_check_rates(q, &r)
                                               : quotas_admit(q, &c->admission.seat, &r);
}

static void put_refusal(struct resp_writer *w, struct quota_refusal why)
{
    resp_errorf(w, "OVERLOADED retry=%u limit=%s the quota is used up; nothing was done",
                why.retry_ms, limit_rows[why.limit].name);
}

bool redis_quota_admits(struct call *call, struct quota_request *out)
{
    struct client *c = call->client;
    struct principal *p = redis_principal(c);
    struct quota of_user = access_quota(call->door->access, p);

    *out = quota_request_of(call->door->self->now, c->keyspace->id, c->keyspace->quota,
                            principal_name(p), of_user);
    struct quota_refusal why = check(c, *out);
    if (!why.limit) return true;
    struct resp_writer w = redis_reply_begin(c);
    put_refusal(&w, why);
    redis_reply_end(c, &w, call->request_bytes);
    redis_calls_reject(call->door, call->command);
    redis_transaction_flag(c);
    if (why.closes) redis_client_close(c);
    return false;
}

/* True for the first record that the transaction adds to the topic. */
static bool enters_topic(struct transaction *t, u32 keyspace)
{
    for (size_t at = 0; at < t->admitted_topics.len; at += sizeof(u32))
        if (get_u32(buf_bytes(&t->admitted_topics) + at) == keyspace) return false;
    buf_append_u32(&t->admitted_topics, keyspace);
    return true;
}

bool redis_quota_admits_topic(struct client *c, const struct core_part *p, struct transaction *t,
                              struct resp_writer *w)
{
    struct quotas *q = &c->door->admission->quotas;
    struct quota quota = routes_quota_of(core_keyspace(routes_map(c->door->routes), p->keyspace));

    if (!quota.requests || c->is_internal || (t && t->dirty)) return true;
    struct quota_request r = quota_request_of(c->door->self->now, p->keyspace, quota, STR(""),
                                              (struct quota){0});
    bool may_refuse = !t || enters_topic(t, p->keyspace);
    struct quota_refusal why = may_refuse ? quotas_check_rates(q, &r) : (struct quota_refusal){0};
    if (why.limit)
        put_refusal(w, why);
    else
        (void)quotas_charge(q, &r, 1);
    return !why.limit;
}

void redis_quota_enter(struct client *c)
{
    if (!is_in_transaction_over_keyspaces(c))
        quotas_leave_keyspace(&c->door->admission->quotas, &c->admission.seat, c->keyspace->id);
}
