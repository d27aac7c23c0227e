/* See pipeline_order.h. */
#include "frontend/redis/pipeline_order.h"

#include "base/mutant.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"

static bool is_at_sequential(const struct call *call)
{
    u32 at = call->command->serve == door_q_explain;

    return !call->command->run && call->argc > at + 1 && str_is_word(call->argv[at], "at") &&
           str_is_word(call->argv[at + 1], "sequential");
}

static bool is_script(const struct redis_command *cmd) { return cmd->flags & CMD_AS_SCRIPT; }

/* Does the call go to the log that has the connection's latest request? That request has passed
 * the same test, so the log orders the call behind all unanswered requests. A script or a request
 * with further steps may continue in another partition. */
static bool follows_in_same_log(const struct call *call)
{
    struct client *c = call->client;
    const struct slot *last = CONTAINER_OF(c->queue.slots.prev, struct slot, link);
    const struct redis_command *cmd = call->command;

    if (!cmd->run && MUTANT(ordered_pipeline_spares_frontend_commands)) return true;
    if (!cmd->run || is_script(cmd) || cmd->flags & CMD_BLOCKING) return false;
    if (!last->ask.is_under_way || !gateway_has_leader(last->ask.gateway)) return false;
    if (last->finish || last->after_ok || !last->call.command || is_script(last->call.command))
        return false;
    struct place p = redis_place(c, cmd, call->argv, call->argc);
    return p.verdict == PLACE_HERE && p.partition->gateway == last->ask.gateway;
}

/* A split refuses the writes of the keys that move, and only a connection's sole request is sent
 * again. Among others, such a write would fail, and the writes behind it would succeed. */
static bool must_wait_when_ordered(const struct call *call)
{
    const struct slot *last = CONTAINER_OF(call->client->queue.slots.prev, struct slot, link);

    if (call->command->flags & CMD_MESSAGE) return last->is_write;
    return last->is_write || call->command->flags & CMD_WRITE || !follows_in_same_log(call);
}

bool redis_pipeline_must_wait(const struct call *call)
{
    const struct client *c = call->client;
    const struct keyspace_routes *k = c->keyspace;

    if (MUTANT(ordered_pipeline_overlaps)) return false;
    if (k->orders_pipelines) return must_wait_when_ordered(call);
    if (call->command->flags & CMD_MESSAGE) return false;
    if ((k->only && !c->orders.others) || k->merges_writes || k->single_key) return false;
    if (is_at_sequential(call)) return true;
    return redis_client_level(c).kind == LEVEL_SEQUENTIAL && !follows_in_same_log(call);
}
