/* What a node makes of a directory that has lost a piece, or that a crash left in the middle of a
 * deletion. Each case looks at the node after its start and before it has heard from any peer. */
#include "base/testing/test.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/peers/lives.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"

static struct sim_options options;

static u64 checkpoint_index(const struct host *h)
{
    const struct part *p = groups_part(h, PART_DEFAULT);
    return p ? part_marker(p) : 0;
}

/* Runs three nodes without faults, and returns the first one when it has a checkpoint. */
static struct host *run_to_checkpoint(void)
{
    sim_options_defaults(&options);
    options.cluster = options.calm = true;
    options.faults = "none";
    options.workloads = "registers";
    options.nodes = options.founders = 3;
    struct world *w = run_begin(&options, 1);
    struct host *h = w->hosts[0];

    cluster_start(w);
    do world_run(w, w->now + 3 * NANOS_SEC);
    while (!checkpoint_index(h) && !w->stopped && w->now < 60 * NANOS_SEC);
    CHECK(checkpoint_index(h) > 0);
    return h;
}

static void start(struct host *h)
{
    host_start_at(h, h->world->now);
    world_run(h->world, h->world->now + 1);
    CHECK(h->node != NULL);
}

static void lose_log_and_witness(struct host *h)
{
    disk_lose(h->disk, "wal/r0");
    disk_lose(h->disk, "witness");
}

/* Its votes were in the log. Only the rows show that there was one. */
TEST(restart, rows_without_log_and_witness_mean_that_the_log_is_lost)
{
    struct host *h = run_to_checkpoint();

    host_crash(h, true, "its log is gone");
    lose_log_and_witness(h);
    start(h);
    CHECK(part_is_damaged(groups_part(h, PART_DEFAULT)));
    CHECK(wal_is_doubtful(h->node->host.wal));
    run_end(h->world);
}

/* Blank founders would found the cluster a second time. Only the catalog shows that they did. */
TEST(restart, a_founder_without_log_and_store_is_not_blank)
{
    struct host *h = run_to_checkpoint();

    host_crash(h, true, "its log and its store are gone");
    lose_log_and_witness(h);
    engine_wipe(h->engine);
    start(h);
    CHECK(!host_is_blank(&h->node->host));
    run_end(h->world);
}

TEST(restart, a_replica_with_unreadable_rows_drops_its_checkpoint)
{
    struct host *h = run_to_checkpoint();

    host_crash(h, true, "some of its rows cannot be read");
    CHECK(engine_damage(h->engine, 0)); /* the last rows of the store */
    start(h);
    CHECK_EQ(part_marker(groups_part(h, PART_DEFAULT)), 0);
    run_end(h->world);
}

TEST(restart, a_replica_that_was_being_deleted_does_not_start)
{
    struct host *h = run_to_checkpoint();
    struct replicas *catalog = &h->node->host.replicas;

    replicas_find(catalog, PART_DEFAULT)->deleting = true;
    catalog->dirty = true;
    CHECK_OK(replicas_save(catalog));
    host_crash(h, true, "before the rows of its replica are deleted");
    start(h);
    CHECK(groups_part(h, PART_CORE) != NULL);
    CHECK(groups_part(h, PART_DEFAULT) == NULL);
    run_end(h->world);
}

/* Only its peers can tell a node that its directory is an older copy. */
TEST(restart, a_node_remembers_the_lives_of_its_peers)
{
    struct host *h = run_to_checkpoint();

    host_crash(h, true, "with its peers' lives on disk");
    start(h);
    CHECK_EQ(peers_lives(h->node->peers)->count, 2);
    run_end(h->world);
}

TEST_MAIN(RUN(restart, rows_without_log_and_witness_mean_that_the_log_is_lost),
          RUN(restart, a_founder_without_log_and_store_is_not_blank),
          RUN(restart, a_replica_with_unreadable_rows_drops_its_checkpoint),
          RUN(restart, a_replica_that_was_being_deleted_does_not_start),
          RUN(restart, a_node_remembers_the_lives_of_its_peers))
