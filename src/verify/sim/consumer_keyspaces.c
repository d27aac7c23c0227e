/* See consumer_keyspaces.h. */
#include "verify/sim/consumer_keyspaces.h"

#include "verify/sim/churn_internal.h"
#include "verify/sim/faults.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { RESHAPE_ONE_IN = 3, NODES_MIN = 3 };

static const char *const names[CONSUMER_KEYSPACES] = {CONSUMER_SOURCE_NAME, "consumers-effects",
                                                      "consumers-view"};

bool consumer_keyspaces_are_needed(const struct world *w)
{
    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i]->workload == &workload_consumers) return true;
    return false;
}

bool consumer_keyspaces_include(const struct core_keyspace *k)
{
    return str_begins(core_str(&k->name), STR("consumers-"));
}

u32 consumer_keyspace_id(const struct world *w, enum consumer_keyspace which)
{
    const struct core *map = w->churn ? churn_map(w) : NULL;
    const struct core_keyspace *k = map ? core_keyspace_named(map, str_of(names[which])) : NULL;

    return k ? k->id : 0;
}

static bool may_create(const struct churn *c, const struct core *map)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    return up >= NODES_MIN && c->lost_count <= 1 &&
           core_cluster(map)->version >= workload_needs(workload_row(&workload_consumers)).level;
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

static bool split(struct churn *c, struct prng *p, const struct core_part *part)
{
    char text[16];

    if (!part->is_range) {
        if (part->slot_first == part->slot_last) return false;
        churn_split_at(c, part, (u16)prng_between(p, part->slot_first + 1u, part->slot_last),
                       STR(""));
        return true;
    }
    snprintf(text, sizeof text, "order:%u", (u32)prng_below(p, 6));
    str key = str_of(text);
    if (str_compare(part->from, key) >= 0 || (part->to.len && str_compare(key, part->to) >= 0))
        return false;
    churn_split_at(c, part, 0, key);
    return true;
}

static bool is_allowed(const struct world *w, enum feature operation)
{
    return !w->swarm || swarm_has(w, operation);
}

static bool reshape(struct churn *c, struct prng *p, const struct core *map)
{
    const char *name =
        names[chance_one_in(p, 3) ? KEYSPACE_SOURCE : prng_below(p, CONSUMER_KEYSPACES)];
    const struct core_keyspace *k = core_keyspace_named(map, str_of(name));
    u64 at = prng_below(p, k->part_count);

    if (at + 1 < k->part_count && is_allowed(c->world, FEATURE_MERGE)) {
        churn_merge_from(c, map, k->parts[at]);
        return true;
    }
    return is_allowed(c->world, FEATURE_SPLIT) && split(c, p, k->parts[at]);
}

bool consumer_keyspaces_operate(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);

    if (!consumer_keyspaces_are_needed(w) || (faults_are_over(w) && !w->options->calm))
        return false;
    for (u32 which = 0; which < CONSUMER_KEYSPACES; which++) {
        if (core_keyspace_named(map, str_of(names[which]))) continue;
        if (!may_create(c, map)) return false;
        create(c, p, map, (enum consumer_keyspace)which);
        return true;
    }
    return !w->options->calm && chance_one_in(p, RESHAPE_ONE_IN) && reshape(c, p, map);
}
