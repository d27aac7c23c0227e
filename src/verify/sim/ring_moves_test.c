/* Partitions of a keyspace that always takes writes move to other nodes while clients write on both sides of a cut, and while one of those who
 * take part dies. */
#include "base/testing/test.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/partitions.h"
#include "verify/sim/run.h"
#include "verify/sim/sides.h"
#include "verify/sim/testing/run_until.h"

#include <stdio.h>
#include <stdlib.h>

#define STEP_MAX (60 * NANOS_SEC)

static const struct core *the_map(const struct world *w)
{
    u32 leader = groups_leader(w, PART_CORE);
    return leader ? map_newest(node_map(w->hosts[leader - 1]->node)) : NULL;
}

static bool is_written(struct world *w) { return sides_acknowledged(w) > 100; }

static bool all_are_up(struct world *w)
{
    const struct core *map = the_map(w);

    (void)churn_join(w);
    for (node_id id = 1; map && id <= w->nodes; id++)
        if (!core_node(map, id) || core_node(map, id)->state != CORE_UP) return false;
    return map != NULL;
}

static bool has_left(struct world *w)
{
    const struct core *map = the_map(w);

    if (map && core_node(map, 1)->state == CORE_UP) (void)churn_drain(w, 1);
    return map && core_node(map, 1)->state == CORE_DRAINED;
}

static bool clients_rest(struct world *w)
{
    for (u32 i = 0; i < w->client_count; i++)
        if (!client_is_idle(w->clients[i])) return false;
    return true;
}

enum trouble { NONE, ONE_DIES, ALL_CUT, TROUBLES };

static void cause(struct world *w, enum trouble what, u32 victim, u32 after)
{
    if (what == ONE_DIES) disk_die_in(w->hosts[victim - 1]->disk, 1 + after);
    if (what == ALL_CUT) partition_isolate(w, world_chance(w, CHANCE_FAULT), victim);
    for (u32 i = 0; i < 2 && what != NONE; i++) {
        (void)has_left(w);
        world_run(w, w->now + 2 * NANOS_SEC);
    }
    if (what == ALL_CUT) partition_heal(w);
}

static void one_world(u64 seed)
{
    struct sim_options o;
    char why[256] = "";

    sim_options_defaults(&o);
    o.cluster = o.eventual = o.calm = true;
    o.verbose = getenv("MOVES_VERBOSE") != NULL;
    o.faults = "none";
    o.nodes = 5;
    o.founders = 3;
    struct world *w = run_begin(&o, seed);
    cluster_start(w);
    CHECK(run_until(w, STEP_MAX, is_written));
    CHECK(run_until(w, STEP_MAX, all_are_up));
    cause(w, (enum trouble)(seed % TROUBLES), 1 + (u32)(seed / TROUBLES % w->nodes),
          (u32)(seed * 7 % 50));
    bool moved = run_until(w, STEP_MAX, has_left);
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    bool ended = moved && run_until(w, STEP_MAX, clients_rest) &&
                 run_until(w, STEP_MAX, has_converged);
    if (!ended) (void)groups_converged(w, why, sizeof why);
    if (ended) groups_final(w);
    if (ended) sides_final(w);
    if (!ended || w->violation_count)
        printf("seed %lu: %s\n", seed, w->violation_count ? w->violations[0] : why);
    CHECK(ended);
    CHECK_EQ(w->violation_count, 0);
    run_end(w);
}

static bool is_long(void)
{
    const char *said = getenv("LONG");
    return said && said[0];
}

TEST(ring_moves, lose_nothing_and_double_nothing)
{
    const char *only = getenv("MOVES_SEED");
    u64 first = only ? (u64)atoi(only) : 1, last = only ? first : is_long() ? 60 : 6;

    for (u64 seed = first; seed <= last; seed++) one_world(seed);
}

TEST_MAIN(RUN(ring_moves, lose_nothing_and_double_nothing))
