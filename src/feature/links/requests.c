/* See requests.h. The partitions enforce the guard, because this node's map may be old. */
#include "feature/links/requests.h"

#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "feature/links/links.h"
#include "model/kv/redis/call.h"

bool link_uses_keys(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    const struct transaction *t = call->client->tx;

    if (redis_ends_transaction(cmd)) return t && (t->command_count || t->thinker);
    if (cmd->serve)
        return cmd->serve == door_at || cmd->serve == door_q_explain ||
               cmd->serve == door_q_session_call || cmd->serve == door_q_dp_count ||
               cmd->serve == door_q_dp_sum;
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

/* A backup has the keys of a mirror, so those can be read. */
static const char *refusal_of_restored(const struct call *call, u8 kind)
{
    return changes_keys(call->command) || (kind != CORE_MIRROR && link_uses_keys(call))
               ? restored_text
               : NULL;
}

const char *link_refuses_inner(const struct client *c, const struct redis_command *cmd)
{
    const struct core_definition *d = c->keyspace->has_link ? link_of(c) : NULL;

    return d && link_is_restored(d) && changes_keys(cmd) ? restored_text : NULL;
}

bool link_takes(struct call *call, bool *waits, const char **refusal)
{
    const struct core_definition *d = link_of(call->client);
    const struct link_mode *mode = d ? link_mode_of_kind(d->kind) : NULL;
    enum link_verdict verdict = LINK_RUNS;

    *refusal = NULL;
    if (!mode) return false;
    if (link_is_restored(d))
        *refusal = refusal_of_restored(call, d->kind);
    else if (link_phase_of(d) == LINK_STARTING && link_uses_keys(call) &&
             !MUTANT(mirror_serves_first_scan))
        *refusal = "NOTREADY this keyspace's link to another cluster is starting; try again";
    else if (mode->intercept)
        verdict = mode->intercept(call, d, refusal);
    *waits = verdict == LINK_WAITS;
    return verdict != LINK_RUNS;
}
