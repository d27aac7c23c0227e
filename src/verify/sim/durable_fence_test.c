/* The fence of server/cluster/fence.h through a power cut. The keyspace has replicas on five nodes.
 * Two nodes never hear of its drop, and later form a majority with a node that has restarted. That
 * majority has only one metadata replica, and so cannot learn of the drop. */
#include "base/testing/test.h"
#include "model/core/hidden.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/cluster.h"
#include "verify/sim/net.h"
#include "verify/sim/program.h"
#include "verify/sim/run.h"
#include "verify/sim/workload/table.h"

#define TIMEOUT (10 * NANOS_SEC)

enum { NODES = 5 };

/* The first three have a metadata replica. */
static struct host *asked, *informed, *stale_with_metadata, *stale, *restarted;

static void assign_roles(struct world *w)
{
    struct host **roles[NODES] = {&asked, &informed, &stale_with_metadata, &stale, &restarted};
    const struct core_part *metadata = core_part(churn_map(w), CORE_GROUP);
    u32 taken = 0, count = 0;

    CHECK_EQ(metadata->member_count, 3);
    for (; count < 3; count++) {
        *roles[count] = w->hosts[metadata->members[count].node - 1];
        taken |= 1U << metadata->members[count].node;
    }
    for (u32 node = 1; count < NODES; node++)
        if (!(taken >> node & 1)) *roles[count++] = w->hosts[node - 1];
}

static u32 post(struct program *p, const char *target)
{
    const struct node_config *node = &asked->config;
    const struct http_client_request request = {
        .method = STR("POST"), .target = str_of(target), .deadline = program_now(p) + TIMEOUT};

    return program_ask_http(p, node->host, node->admin_port, &request);
}

static bool is_acknowledged(struct program *p)
{
    program_hang_up(p, 0);
    return program_dial(p, 0, &stale->config) &&
           program_exchange(p, 0, STR("SELECT orders\nSET a 1\n"), 2, TIMEOUT) &&
           str_equal(p->replies, STR("+OK\r\n+OK\r\n"));
}

static void prepare(struct program *p)
{
    if (post(p, "/v1/settings?drop=keep") != 200 ||
        post(p, "/v1/keyspaces?name=orders&partitions=hash:1&replicas=5") != 200 ||
        !is_acknowledged(p))
        world_violation(p->world, "no keyspace: %.*s", STR_ARG(p->reply));
}

static void drop(struct program *p)
{
    if (post(p, "/v1/keyspaces/orders/drop") != 200)
        world_violation(p->world, "no drop: %.*s", STR_ARG(p->reply));
}

static void write_at_stale_node(struct program *p)
{
    for (u32 attempt = 0; attempt < 3; attempt++)
        if (is_acknowledged(p)) world_violation(p->world, "a dropped keyspace took a write");
}

static void run(struct world *w, struct program *p, void (*script)(struct program *p))
{
    program_start(p, w, 1000, script);
    while (!program_has_ended(p) && !w->stopped) world_run(w, w->now + NANOS_MS / 10);
    CHECK(!w->stopped);
}

static void isolate(struct world *w, const struct host *a, const struct host *b)
{
    for (u32 from = 1; from <= NODES; from++)
        for (u32 to = 1; to <= NODES; to++)
            net_cut(w->net, from, to,
                    (from == a->id || from == b->id) != (to == a->id || to == b->id));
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
    options.nodes = options.founders = NODES;
    struct world *w = run_begin(&options, 1);
    cluster_start(w);
    struct program *programs = w->programs[0];
    world_run(w, 8 * NANOS_SEC);
    assign_roles(w);
    run(w, &programs[0], prepare);
    isolate(w, stale, stale_with_metadata);
    world_run(w, w->now + 4 * NANOS_SEC);
    run(w, &programs[1], drop);

    host_crash(restarted, true, "as soon as the drop is acknowledged");
    host_start_at(restarted, w->now);
    world_run(w, w->now + 1);
    CHECK(core_is_gone_for_clients(map_newest(node_map(restarted->node)), CORE_KEYSPACE_FIRST));
    isolate(w, asked, informed);
    run(w, &programs[2], write_at_stale_node);
    run_end(w);
}

TEST_MAIN(RUN(fence, holds_when_a_replica_restarts_beside_a_stale_node))
