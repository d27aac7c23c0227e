/* The policy of a keyspace that is a mirror or a cache of another cluster. */
#include "feature/links/feature.h"

#include "base/mutant.h"
#include "feature/links/links.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "model/kv/redis/call.h"

bool link_uses_keys(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    const struct transaction *t = call->client->tx;

    if (redis_ends_transaction(cmd)) return t && (t->command_count || t->query_count || t->thinker);
    if (cmd->serve)
        return cmd->serve == door_at || cmd->serve == door_q_explain ||
               cmd->serve == door_q_session_call || redis_command_has(cmd, COMMAND_READS_KEYS);
    if (cmd->flags & CMD_INTERNAL || !strncmp(cmd->name, "q.feed|", 7)) return false;
    return command_has_keys(cmd) || cmd->flags & CMD_TELLS_KEYS || cmd->run == cmd_dbsize ||
           cmd->categories & ACL_SEARCH;
}

static const char restored_text[] = LINK_ERROR
    "this keyspace was restored with a link; confirm the link with `quorate link create`, or run "
    "`quorate link drop`";

static bool changes_keys(const struct redis_command *cmd)
{
    return cmd->flags & CMD_WRITE && !(cmd->flags & CMD_ADMIN);
}

/* NULL also for the node's own jobs. */
static const struct core_definition *link_of(const struct client *c)
{
    const struct core *map = routes_map(c->door->routes);

    return map && !(c->job && !c->job->user.len) ? core_owning_link_of(map, c->keyspace->id) : NULL;
}

static enum policy_verdict check(struct call *call, enum call_path path, struct resp_writer *error)
{
    const struct core_definition *d = link_of(call->client);
    const struct link_mode *mode = d ? link_mode_of_kind(d->kind) : NULL;

    if (!mode) return POLICY_RUN;
    if (link_is_restored(d)) { /* a backup has the keys of a mirror, so those can be read */
        bool reads_cache = path == CALL_DIRECT && d->kind != CORE_MIRROR && link_uses_keys(call);
        return policy_refuse(error,
                             changes_keys(call->command) || reads_cache ? restored_text : NULL);
    }
    if (path != CALL_DIRECT) return POLICY_RUN;
    if (link_phase_of(d) == LINK_STARTING && link_uses_keys(call) &&
        !MUTANT(mirror_serves_first_scan))
        return policy_refuse(
            error, "NOTREADY this keyspace's link to another cluster is starting; try again");
    enum policy_verdict verdict = mode->intercept ? mode->intercept(call, d, error) : POLICY_RUN;
    if (verdict == POLICY_WAIT) admission_establish(&call->client->admission);
    return verdict;
}

static bool applies(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->has_link;
}

/* A cache measures its stale= at the leaders, and a replica may be behind them. */
static struct level read_level(const struct client *c, struct level wanted)
{
    if (!c->keyspace->has_origin || c->asked.past || level_is_linearizable(wanted)) return wanted;
    return (struct level){.kind = LEVEL_LEASE};
}

static bool guard(const struct core *map, u32 keyspace, struct view_guard *out)
{
    const struct core_definition *d = core_owning_link_of(map, keyspace);

    if (d) *out = link_guard(d);
    return d;
}

const struct keyspace_policy link_policy = {.applies = applies,
                                            .paths = CALL_DIRECT | CALL_INNER,
                                            .check = check,
                                            .read_level = read_level,
                                            .guard = guard};
