/* See residency.h. */
#include "frontend/redis/residency.h"

#include "frontend/redis/door_state.h"
#include "frontend/redis/extension.h"
#include "model/core/residency.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/outcome.h"
#include "model/kv/redis/subscription_commands.h"

static const struct core_keyspace *find_keyspace(const struct redis_door *d, u32 id)
{
    const struct core *map = routes_map(d->routes);

    return map ? core_keyspace(map, id) : NULL;
}

bool redis_residency_reaches(const struct redis_door *d, u32 keyspace, node_id node)
{
    const struct core_keyspace *k = find_keyspace(d, keyspace);

    return !k || core_may_serve(routes_map(d->routes), k, node);
}

bool redis_residency_serves(const struct call *call, struct resp_writer *w)
{
    const struct redis_door *d = call->door;
    u32 keyspace = call->client->keyspace->id;

    if (redis_residency_reaches(d, keyspace, d->config->self)) return true;
    const struct core_keyspace *k = find_keyspace(d, keyspace);
    const struct core_node *inside = core_node_inside(routes_map(d->routes), k);
    struct buf where = {0};
    buf_append_str(&where, k->texts[CORE_DATACENTRES]);
    if (inside)
        buf_printf(&where, ", like node %u (%.*s)", inside->id,
                   STR_ARG(core_node_address(inside, LISTENER_REDIS)));
    redis_put_outcome(&(struct outcome){.kind = OUTCOME_ELSEWHERE, .name = buf_str(&where)},
                      w->out);
    buf_done(&where);
    return false;
}

/* What a link of another cluster sends to its source. */
static bool serves_link(const struct call *call)
{
    const struct redis_command *cmd = call->command;

    if (cmd->serve) return redis_command_has(cmd, COMMAND_LEAVES_CLUSTER);
    bool is_of_subscription = cmd->run == cmd_q_feed_subscribe || cmd->run == cmd_q_feed_fetch ||
                              cmd->run == cmd_q_feed_backfill;
    return is_of_subscription && str_begins(call->argv[2], STR(LINK_SUBSCRIPTION_PREFIX));
}

bool redis_residency_accepts(const struct call *call, struct resp_writer *w)
{
    const struct redis_command *cmd = call->command;

    if (serves_link(call)) {
        resp_error(w, "RESIDENCY a keyspace with a residency serves no link of another cluster");
        return false;
    }
    bool has_data = cmd->run || command_has_keys(cmd) || cmd->flags & CMD_PUBSUB;
    return !has_data || redis_residency_serves(call, w);
}
