/* See origin_keyspaces.h. */
#include "verify/sim/origin_keyspaces.h"

#include "verify/sim/churn_internal.h"
#include "verify/sim/origin_service.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/workload/table.h"

enum { RESHAPE_ONE_IN = 3 };

static const char *const names[CACHE_MODES] = {"origins-through", "origins-behind"};

u32 origin_keyspace_id(const struct world *w, enum cache_mode mode)
{
    return reserved_keyspace_id(w, names[mode]);
}

static void add_setting(struct core_command *cmd, const char *name, const char *value)
{
    cmd->rows[cmd->row_count++] = (struct core_setting_row){.name = str_of(name),
                                                            .value = str_of(value)};
}

static void create(struct churn *c, struct prng *p, const char *name)
{
    static const char *const layouts[] = {"hash:1", "hash:2", "hash:3", "range"};
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = str_of(name)};
    u64 layout = prng_below(p, ARRAY_LEN(layouts));

    add_setting(&cmd, "partitions", layouts[layout]);
    if (c->world->origin->model.value_bytes) { /* then the keys do not all fit */
        add_setting(&cmd, "maxmemory", "24kb");
        add_setting(&cmd, "policy", "allkeys-lru");
    }
    churn_ask(c, &cmd, name, layout);
}

bool origin_keyspaces_operate(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);

    for (u32 mode = 0; mode < CACHE_MODES; mode++) {
        if (core_keyspace_named(map, str_of(names[mode]))) continue;
        if (!reserved_keyspace_may_be_created(c, map, &workload_origins)) return false;
        create(c, p, names[mode]);
        return true;
    }
    return !c->world->options->calm && chance_one_in(p, RESHAPE_ONE_IN) &&
           reserved_keyspace_reshape(c, map, names[prng_below(p, CACHE_MODES)], ORIGIN_KEY_PREFIX);
}
