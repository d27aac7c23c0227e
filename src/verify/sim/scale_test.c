/* How the traffic and the work of a cluster grow with its nodes and partitions: at rest, and after a
 * node has failed. SCALE="32 1000" prints the figures of that size. */
#include "base/testing/test.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/config.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"
#include "wire/peer/frame.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEASURED_SECONDS = 10 };

struct phase {
    u64 messages, raft_messages, bytes, turns; /* of partitions */
};

struct costs {
    struct phase at_rest, of_failover, with_dead_node; /* the first and the last in each second */
};

static void pass(struct world *w, u32 seconds)
{
    world_run(w, w->now + seconds * NANOS_SEC);
    if (w->violation_count) fail_msg("%s", w->violations[0]);
}

static u64 partition_turns(const struct world *w)
{
    u64 turns = 0;

    for (u32 i = 0; i + 1 < w->nodes; i++) turns += parts_turns(node_parts(w->hosts[i]->node));
    return turns;
}

static struct phase measure(struct world *w, const char *phase, u32 seconds, u32 divisor)
{
    struct phase c = {.turns = partition_turns(w)};

    memset(w->traffic, 0, sizeof w->traffic);
    pass(w, seconds);
    for (u32 type = 0; type < ARRAY_LEN(w->traffic); type++) {
        c.messages += w->traffic[type].messages;
        c.bytes += w->traffic[type].bytes;
        if (getenv("SCALE") && w->traffic[type].messages)
            print_message("    type %2u: %lu messages, %lu bytes\n", type,
                          w->traffic[type].messages / divisor, w->traffic[type].bytes / divisor);
    }
    c = (struct phase){c.messages / divisor, w->traffic[FRAME_RAFT].messages / divisor,
                       c.bytes / divisor, (partition_turns(w) - c.turns) / divisor};
    print_message("%s: %lu messages, %lu of Raft, %lu bytes, %lu turns\n", phase, c.messages,
                  c.raft_messages, c.bytes, c.turns);
    return c;
}

static bool is_complete(const struct world *w)
{
    const struct core *map = churn_map(w);
    u32 nodes = 0, count = 0;

    if (!map || !churn_is_done(w)) return false;
    (void)core_nodes(map, &nodes);
    const struct core_part *const *parts = core_parts(map, &count);
    for (u32 i = 0; i < count; i++)
        if (!parts[i]->leader || parts[i]->op.kind != CORE_OP_NONE) return false;
    return nodes == w->nodes;
}

/* Until the planner has left the map alone for a while. */
static void await_rest(struct world *w)
{
    for (u64 epoch = 0; !is_complete(w) || core_cluster(churn_map(w))->epoch != epoch;) {
        CHECK(w->now < 600 * NANOS_SEC);
        epoch = is_complete(w) ? core_cluster(churn_map(w))->epoch : 0;
        pass(w, 3);
    }
}

static struct costs costs_of(u32 nodes, u32 partitions)
{
    struct sim_config config = {.keyspaces = {{"wide", {{"partitions", ""}}, 1}}};
    struct sim_options o;
    struct costs c;

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = nodes;
    o.founders = 3;
    o.config = &config;
    struct world *w = run_begin(&o, 1);
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    for (u32 i = 0; i < nodes; i++) {
        w->hosts[i]->config.wal_segment_bytes = 4 * MIB;
        w->hosts[i]->config.value_bytes_max = 64 * KIB;
        w->hosts[i]->is_unobserved = true; /* the checks of a turn visit each partition */
    }
    *net_character(w->net) = (struct net_character){
        .latency_base = 100000, .latency_jitter = 50000, .window_bytes = MIB};
    cluster_start(w);
    await_rest(w);
    snprintf(config.keyspaces[0].rows[0].value, SIM_TEXT_MAX, "hash:%u", partitions);
    config.keyspace_count = 1;
    await_rest(w);
    pass(w, MEASURED_SECONDS);

    print_message("%u nodes, %u partitions\n", nodes, partitions);
    c.at_rest = measure(w, "at rest, each second", MEASURED_SECONDS, MEASURED_SECONDS);
    host_keep_down(w->hosts[nodes - 1]);
    c.of_failover = measure(w, "the 3 s after a failure", 3, 1);
    pass(w, MEASURED_SECONDS);
    c.with_dead_node = measure(w, "later, each second", MEASURED_SECONDS, MEASURED_SECONDS);
    run_end(w);
    return c;
}

TEST(scale, idle_partitions_cost_nothing_even_beside_a_dead_node)
{
    const char *size = getenv("SCALE");
    char *rest = NULL;
    u32 nodes = size ? (u32)strtoul(size, &rest, 10) : 6;
    u32 partitions = size ? (u32)strtoul(rest, NULL, 10) : 400;
    struct costs few = costs_of(nodes, partitions / 4), many = costs_of(nodes, partitions);

    CHECK_EQ(many.at_rest.raft_messages, 0);
    CHECK(many.at_rest.bytes < few.at_rest.bytes * 5 / 4);
    CHECK(many.with_dead_node.turns < partitions);
    CHECK(many.of_failover.bytes < few.of_failover.bytes * 4);
}

TEST_MAIN(RUN(scale, idle_partitions_cost_nothing_even_beside_a_dead_node))
