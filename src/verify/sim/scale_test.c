/* How the traffic and the work of a cluster grow with its nodes and partitions: at rest, after a
 * node has failed, and after its restart. SCALE="32 1000" prints the figures of that size. */
#include "base/testing/test.h"
#include "server/node/node_state.h"
#include "server/peers/traffic.h"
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

enum { MEASURED_SECONDS = 5, FAILOVER_SECONDS = 3, BACKOFF_SECONDS = 10 };
enum { KEYSPACE_PARTITIONS_MAX = 4096 };

struct phase {
    u64 messages, bytes, raft, status, clock;
    u64 turns; /* of partitions */
    u64 scans; /* of all connections of a node */
};

struct costs {
    struct phase at_rest, with_dead_node; /* in each second */
    struct phase failover, restart;
    u64 affected, led; /* groups with a replica on the failed node, and with their leader there */
    u64 terms;         /* that all groups used for the failover */
};

static void pass(struct world *w, u32 seconds)
{
    world_run(w, w->now + seconds * NANOS_SEC);
    if (w->violation_count) fail_msg("%s", w->violations[0]);
}

/* The last node is the one that fails. */
static struct phase totals(const struct world *w)
{
    struct phase c = {.raft = w->traffic[FRAME_RAFT].messages,
                      .status = w->traffic[FRAME_STATUS].messages,
                      .clock = w->traffic[FRAME_CLOCK].messages};

    for (u32 type = 0; type < ARRAY_LEN(w->traffic); type++) {
        c.messages += w->traffic[type].messages;
        c.bytes += w->traffic[type].bytes;
    }
    for (u32 i = 0; i + 1 < w->nodes; i++) {
        c.turns += parts_turns(node_parts(w->hosts[i]->node));
        c.scans += peers_scans(w->hosts[i]->node->peers);
    }
    return c;
}

static struct phase measure(struct world *w, const char *phase, u32 seconds, u32 divisor)
{
    memset(w->traffic, 0, sizeof w->traffic);
    struct phase before = totals(w);
    pass(w, seconds);
    struct phase c = totals(w);
    c = (struct phase){.messages = c.messages / divisor,
                       .bytes = c.bytes / divisor,
                       .raft = c.raft / divisor,
                       .status = c.status / divisor,
                       .clock = c.clock / divisor,
                       .turns = (c.turns - before.turns) / divisor,
                       .scans = (c.scans - before.scans) / divisor};
    print_message("%s: %lu messages, %lu of Raft, %lu bytes, %lu turns, %lu scans\n", phase,
                  c.messages, c.raft, c.bytes, c.turns, c.scans);
    for (u32 type = 0; getenv("SCALE") && type < ARRAY_LEN(w->traffic); type++)
        if (w->traffic[type].messages)
            print_message("    type %2u: %lu messages, %lu bytes\n", type,
                          w->traffic[type].messages / divisor, w->traffic[type].bytes / divisor);
    return c;
}

static u64 sum_of_terms(const struct world *w)
{
    u32 count;
    const struct core_part *const *parts = core_parts(churn_map(w), &count);
    u64 sum = 0;

    for (u32 i = 0; i < count; i++) sum += parts[i]->leader_term;
    return sum;
}

static struct costs groups_on(const struct world *w, node_id node)
{
    u32 count;
    const struct core_part *const *parts = core_parts(churn_map(w), &count);
    struct costs c = {};

    for (u32 i = 0; i < count; i++) {
        for (u32 j = 0; j < parts[i]->member_count; j++)
            c.affected += parts[i]->members[j].node == node;
        c.led += core_part_leader_node(parts[i]) == node;
    }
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

static void add_keyspaces(struct sim_config *config, u32 partitions)
{
    for (u32 count; partitions; partitions -= count) {
        CHECK(config->keyspace_count < ARRAY_LEN(config->keyspaces));
        auto k = &config->keyspaces[config->keyspace_count++];
        count = (u32)u64_min(partitions, KEYSPACE_PARTITIONS_MAX);
        *k = (typeof(*k)){.rows = {{"partitions", ""}}, .row_count = 1};
        snprintf(k->name, sizeof k->name, "wide%u", config->keyspace_count);
        snprintf(k->rows[0].value, SIM_TEXT_MAX, "hash:%u", count);
    }
}

static struct costs costs_of(u32 nodes, u32 partitions)
{
    struct sim_config config = {};
    struct sim_options o;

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
    add_keyspaces(&config, partitions);
    await_rest(w);
    pass(w, MEASURED_SECONDS);

    struct host *failing = w->hosts[nodes - 1];
    node_id id = failing->node->self.config.self;
    struct costs c = groups_on(w, id);
    u64 terms = sum_of_terms(w);
    print_message("%u nodes, %u partitions; the failing node has %lu replicas and leads %lu\n",
                  nodes, partitions, c.affected, c.led);
    c.at_rest = measure(w, "at rest, each second", MEASURED_SECONDS, MEASURED_SECONDS);
    host_keep_down(failing);
    c.failover = measure(w, "the 3 s after a failure", FAILOVER_SECONDS, 1);
    CHECK_EQ(groups_on(w, id).led, 0);
    c.terms = sum_of_terms(w) - terms;
    print_message("the elections took %lu terms\n", c.terms);
    pass(w, BACKOFF_SECONDS);
    c.with_dead_node = measure(w, "later, each second", MEASURED_SECONDS, MEASURED_SECONDS);
    host_start_at(failing, w->now);
    c.restart = measure(w, "the second after its restart", 1, 1);
    run_end(w);
    return c;
}

TEST(scale, costs_follow_the_affected_groups_and_the_pairs_of_nodes)
{
    const char *size = getenv("SCALE");
    char *rest = NULL;
    u32 nodes = size ? (u32)strtoul(size, &rest, 10) : 12;
    u32 partitions = size ? (u32)strtoul(rest, NULL, 10) : 400;
    struct costs c = costs_of(nodes, partitions);
    u64 pairs = nodes * (nodes - 1); /* ordered */

    CHECK_EQ(c.at_rest.raft, 0);
    CHECK_EQ(c.at_rest.turns, 0);
    CHECK(c.at_rest.scans <= nodes);
    CHECK(c.at_rest.status < 20 * pairs || nodes < 12); /* 30, if each pair shares a group */
    CHECK(c.at_rest.bytes < 8000 * pairs);
    CHECK(c.failover.raft < 40 * c.affected);
    CHECK(c.failover.turns < 70 * c.affected);
    CHECK(c.terms < 3 * c.led); /* with the transfers that balance the leaders again */
    CHECK(c.with_dead_node.turns < c.affected);
    CHECK(c.restart.clock < 8 * pairs);
}

TEST_MAIN(RUN(scale, costs_follow_the_affected_groups_and_the_pairs_of_nodes))
