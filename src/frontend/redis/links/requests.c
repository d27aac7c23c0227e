/* See requests.h. The partitions enforce the guard, because this node's map may be old. */
#include "frontend/redis/links/requests.h"

#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/links/links.h"
#include "model/kv/redis/call.h"

bool link_uses_keys(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    const struct transaction *t = call->client->tx;

    if (redis_ends_transaction(cmd)) return t && (t->command_count || t->thinker);
    if (cmd->serve)
        return cmd->serve == door_at || cmd->serve == door_q_explain ||
               cmd->serve == door_q_session_call;
    if (cmd->flags & CMD_INTERNAL || !strncmp(cmd->name, "q.feed|", 7)) return false;
    return command_has_keys(cmd) || cmd->flags & CMD_TELLS_KEYS || cmd->run == cmd_dbsize ||
           cmd->categories & ACL_SEARCH;
}

/* A backup has the keys of a mirror, so those can be read. */
static const char *refusal_of_restored(const struct call *call, u8 kind)
{
    bool changes_keys = call->command->flags & CMD_WRITE && !(call->command->flags & CMD_ADMIN);

    if (!changes_keys && (kind == CORE_MIRROR || !link_uses_keys(call))) return NULL;
    return LINK_ERROR "this keyspace was restored with a link; confirm the link with `quorate link "
                      "create`, or run `quorate link drop`";
}

bool link_takes(struct call *call, bool *waits, const char **refusal)
{
    struct client *c = call->client;
    const struct core *map = routes_map(call->door->routes);
    const struct core_definition *d = map ? core_owning_link_of(map, c->keyspace->id) : NULL;
    const struct link_mode *mode = d ? link_mode_of_kind(d->kind) : NULL;
    enum link_verdict verdict = LINK_RUNS;

    *refusal = NULL;
    if (!mode || (c->job && !c->job->user.len)) return false;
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
