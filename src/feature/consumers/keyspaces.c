/* Q.CONSUMER KEYSPACES: the keyspaces in which Q.CONSUMER LIST shows this user something. */
#include "feature/consumers/consumer.h"
#include "feature/consumers/feature.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"
#include "server/access/authorize.h"

static bool has_consumers(const struct core *map, u32 keyspace)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (is_consumer_kind(all[i]->kind)) return true;
    return false;
}

static bool may_list(const struct call *call, const struct core_keyspace *k)
{
    struct principal *p = redis_principal(call->client);
    struct auth_request r = {.command = STR("q.consumer|list"),
                             .categories = command_categories(call->command),
                             .keyspace = core_str(&k->name)};

    return access_scope(call->door->access, p) == ACCESS_ALL ||
           access_would_allow(call->door->access, p, &r);
}

void door_q_consumer_keyspaces(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    struct buf names = {0};
    u32 count, listed = 0;

    if (!map) {
        resp_error(&call->w, "NOQUORUM this node has no cluster map yet");
        return;
    }
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    for (u32 i = 0; i < count; i++) {
        if (all[i]->hidden || !has_consumers(map, all[i]->id) || !may_list(call, all[i])) continue;
        resp_bulk(&(struct resp_writer){&names, 2}, core_str(&all[i]->name));
        listed++;
    }
    resp_array(&call->w, listed);
    buf_append_str(call->w.out, buf_str(&names));
    buf_done(&names);
}
