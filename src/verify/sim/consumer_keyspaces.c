/* See consumer_keyspaces.h. */
#include "verify/sim/consumer_keyspaces.h"

#include "verify/sim/churn_internal.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

enum { RESHAPE_ONE_IN = 3 };

static const char *const names[CONSUMER_KEYSPACES] = {CONSUMER_SOURCE_NAME, "consumers-effects",
                                                      "consumers-view"};

u32 consumer_keyspace_id(const struct world *w, enum consumer_keyspace which)
{
    return reserved_keyspace_id(w, names[which]);
}

/* With a clock bound, a keyspace with history would refuse writes while clocks are wrong. */
static void create(struct churn *c, struct prng *p, const struct core *map,
                   enum consumer_keyspace which)
{
    static const char *const layouts[] = {"hash:1", "hash:2", "hash:3", "range"};
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = str_of(names[which]), .row_count = 1};
    u64 layout = which == KEYSPACE_SOURCE ? prng_between(p, 1, 3) : prng_below(p, 2);

    cmd.rows[0] = (struct core_setting_row){.name = STR("partitions"),
                                            .value = str_of(layouts[layout])};
    if (swarm_has(c->world, FEATURE_HISTORY) && !core_cluster(map)->settings[CORE_CLOCK_BOUND] &&
        chance_one_in(p, 2))
        cmd.rows[cmd.row_count++] = (struct core_setting_row){.name = STR("history"),
                                                              .value = STR("1s")};
    churn_ask(c, &cmd, names[which], layout);
}

bool consumer_keyspaces_operate(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);

    for (u32 which = 0; which < CONSUMER_KEYSPACES; which++) {
        if (core_keyspace_named(map, str_of(names[which]))) continue;
        if (!reserved_keyspace_may_be_created(c, map, &workload_consumers)) return false;
        create(c, p, map, (enum consumer_keyspace)which);
        return true;
    }
    if (w->options->calm || !chance_one_in(p, RESHAPE_ONE_IN)) return false;
    u64 which = chance_one_in(p, 3) ? KEYSPACE_SOURCE : prng_below(p, CONSUMER_KEYSPACES);
    return reserved_keyspace_reshape(c, map, names[which], "order:");
}
