/* What the node asks about a partition's replica, answered by the partition's engine if it has one.
 * See gateway.h. */
#include "server/gateway/engine.h"

#include "server/gateway/engine_lookup.h"
#include "server/gateway/gateway_internal.h"

static const struct engine_ops *ops_of(const struct gateway *g)
{
    static const struct engine_ops none;

    return g && g->engine ? g->engine->ops : &none;
}

const struct engine *gateway_engine(const struct gateway *g, const struct engine_ops *ops)
{
    return ops_of(g) == ops ? g->engine : NULL;
}

bool gateway_has_caught_up(struct gateway *g, u64 epoch)
{
    return g->engine && g->engine->ops->has_caught_up(g->engine, epoch);
}

struct gateway *gateway_of_replica(struct gateway *g, node_id node)
{
    return ops_of(g)->reach ? ops_of(g)->reach(g->engine, node) : NULL;
}

bool gateway_may_leave(struct gateway *g)
{
    return !ops_of(g)->may_leave || ops_of(g)->may_leave(g->engine);
}

bool gateway_may_back_up(struct gateway *g)
{
    if (!g->engine) return true; /* a leader has everything */
    return ops_of(g)->may_back_up && ops_of(g)->may_back_up(g->engine);
}

u32 gateway_count_unheard(struct gateway *g)
{
    return ops_of(g)->count_unheard ? ops_of(g)->count_unheard(g->engine) : 0;
}

void gateway_note_backup(struct gateway *g)
{
    if (ops_of(g)->note_backup) ops_of(g)->note_backup(g->engine);
}

bool gateway_needs_rebuild(struct gateway *g)
{
    return ops_of(g)->needs_rebuild && ops_of(g)->needs_rebuild(g->engine);
}

bool gateway_is_excluded(struct gateway *g)
{
    return ops_of(g)->is_excluded && ops_of(g)->is_excluded(g->engine);
}

u32 gateway_lags(const struct gateway *g, struct gateway_lag *out, u32 max)
{
    return ops_of(g)->lags ? ops_of(g)->lags(g->engine, out, max) : 0;
}

void gateway_on_engine_frame(struct gateway *g, node_id from, str body)
{
    if (ops_of(g)->on_frame) ops_of(g)->on_frame(g->engine, from, body);
}

bool gateways_need_node(struct parts *parts, node_id node)
{
    for (u32 i = 0; i < parts_count(parts); i++) {
        const struct gateway *g = parts_at(parts, i)->gateway;
        if (ops_of(g)->needs_node && ops_of(g)->needs_node(g->engine, node)) return true;
    }
    return false;
}
