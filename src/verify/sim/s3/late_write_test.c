/* A client gives up on a write, and the write takes effect after the auditor's DELETE. The object
 * that remains is no leak. */
#include "base/testing/test.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"
#include "verify/sim/s3/s3_internal.h"

#define WRITING_TIME (2 * NANOS_SEC)

static void set_writing(struct world *w, bool is_writing)
{
    for (u32 i = 0; i < w->client_count; i++) {
        struct client *c = w->clients[i];
        if (c->workload != &s3_objects_workload.base) continue;
        c->stopping = !is_writing;
        host_turn_by(c->host, w->now);
    }
}

static void end_writing(struct world *w, void *context, u64 arg)
{
    (void)arg;
    set_writing(w, false);
    *(bool *)context = sim_fragments_missing_deletions(w) != NULL;
}

static void write_after_deletions(struct world *w, void *context, u64 arg)
{
    bool has_deleted = w->s3->phase == SIM_S3_DELETING && w->s3->buckets_done == 3;

    set_writing(w, has_deleted);
    world_at(w, w->now + (has_deleted ? WRITING_TIME : 10 * NANOS_MS), EVENT_MEMBERS, 0,
             has_deleted ? end_writing : write_after_deletions, context, arg);
}

TEST(late_write, the_auditor_deletes_its_object_again)
{
    struct sim_options o;
    bool has_fragments = false;

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = o.s3 = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = 3;
    struct world *w = run_begin(&o, 1);
    cluster_start(w);
    world_run(w, 10 * NANOS_SEC);
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    write_after_deletions(w, &has_fragments, 0);
    sim_s3_finish(w);
    CHECK(has_fragments);
    CHECK(!w->stopped);
    run_end(w);
}

TEST_MAIN(RUN(late_write, the_auditor_deletes_its_object_again))
