/* The fence of server/cluster/fence.h through a power cut. Node 3 never hears of the drop. */
#include "base/testing/test.h"
#include "model/core/hidden.h"
#include "server/node/node_state.h"
#include "verify/sim/cluster.h"
#include "verify/sim/net.h"
#include "verify/sim/program.h"
#include "verify/sim/run.h"
#include "verify/sim/workload/table.h"

#define TIMEOUT (10 * NANOS_SEC)

static u32 post(struct program *p, const char *target)
{
    const struct node_config *node = &p->world->hosts[0]->config;
    const struct http_client_request request = {
        .method = STR("POST"), .target = str_of(target), .deadline = program_now(p) + TIMEOUT};

    return program_ask_http(p, node->host, node->admin_port, &request);
}

static bool is_acknowledged(struct program *p, u32 node)
{
    program_hang_up(p, 0);
    return program_dial(p, 0, &p->world->hosts[node - 1]->config) &&
           program_exchange(p, 0, STR("SELECT orders\nSET a 1\n"), 2, TIMEOUT) &&
           str_equal(p->replies, STR("+OK\r\n+OK\r\n"));
}

static void prepare(struct program *p)
{
    if (post(p, "/v1/settings?drop=keep") != 200 ||
        post(p, "/v1/keyspaces?name=orders&partitions=hash:1") != 200 || !is_acknowledged(p, 3))
        world_violation(p->world, "no keyspace: %.*s", STR_ARG(p->reply));
}

static void drop(struct program *p)
{
    if (post(p, "/v1/keyspaces/orders/drop") != 200)
        world_violation(p->world, "no drop: %.*s", STR_ARG(p->reply));
}

static void write_at_stale_node(struct program *p)
{
    if (is_acknowledged(p, 3)) world_violation(p->world, "a dropped keyspace took a write");
}

static void run(struct world *w, struct program *p, void (*script)(struct program *p))
{
    program_start(p, w, 1000, script);
    while (!program_has_ended(p) && !w->stopped) world_run(w, w->now + NANOS_MS / 10);
    CHECK(!w->stopped);
}

static void isolate(struct world *w, u32 node)
{
    net_heal(w->net);
    for (u32 other = 1; other <= w->nodes; other++) {
        net_cut(w->net, node, other, other != node);
        net_cut(w->net, other, node, other != node);
    }
}

enum { PROGRAMS = 3 };

static void *new_programs(struct world *w)
{
    (void)w;
    return mem_zalloc_array(PROGRAMS, sizeof(struct program));
}

static void free_programs(void *programs)
{
    for (u32 i = 0; i < PROGRAMS; i++) program_done((struct program *)programs + i);
    mem_free(programs);
}

TEST(fence, holds_when_a_replica_restarts_beside_a_stale_node)
{
    const struct workload_programs row = {&workload_registers, new_programs, NULL, free_programs};
    const struct workload_programs *const rows[] = {&row, NULL};
    struct sim_options options;

    sim_options_defaults(&options);
    options.cluster = options.calm = options.plain = true;
    options.faults = "none";
    options.workloads = "registers";
    options.programs = rows;
    options.nodes = options.founders = 3;
    struct world *w = run_begin(&options, 1);
    struct host *restarted = w->hosts[1];
    cluster_start(w);
    struct program *programs = w->programs[0];
    world_run(w, 3 * NANOS_SEC);
    run(w, &programs[0], prepare);
    isolate(w, 3);
    world_run(w, w->now + 4 * NANOS_SEC);
    run(w, &programs[1], drop);

    host_crash(restarted, true, "as soon as the drop is acknowledged");
    host_start_at(restarted, w->now);
    world_run(w, w->now + 1);
    CHECK(core_is_gone_for_clients(map_newest(node_map(restarted->node)), CORE_KEYSPACE_FIRST));
    isolate(w, 1);
    run(w, &programs[2], write_at_stale_node);
    run_end(w);
}

TEST_MAIN(RUN(fence, holds_when_a_replica_restarts_beside_a_stale_node))
