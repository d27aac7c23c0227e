/* A repair deletes a fragment whose blob the bucket does not know. Random faults seldom leave a
 * member with a new fragment and an old replica of the bucket. */
#include "base/testing/test.h"
#include "model/core/buckets.h"
#include "server/node/node.h"
#include "server/objects/objects_internal.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"
#include "verify/sim/testing/run_until.h"

enum { NODES = 3, GROUP = 1000 };

#define BUCKET "photos"
#define OBJECT "a.jpg"

static struct {
    struct chunk_id chunk;
    u64 partition;
    bool has_ended;
    enum bucket_status status;
    enum chunk_use use;
} call;

static struct world *start_cluster_with_bucket(void)
{
    static struct sim_options o;
    const struct core_command create = {.op = CORE_KS_CREATE,
                                        .name = STR(BUCKET),
                                        .row_count = 1,
                                        .rows = {{STR("model"), STR("bucket")}}};

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = NODES;
    struct world *w = run_begin(&o, 1);
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    cluster_start(w);
    world_run(w, 5 * NANOS_SEC);
    churn_ask(w->churn, &create, "make a bucket", 0);
    world_run(w, w->now + 2 * NANOS_SEC);
    CHECK(run_until(w, 60 * NANOS_SEC, has_converged));
    return w;
}

static void find_bucket(struct coroutine *co, void *context)
{
    const struct core_keyspace *bucket = core_bucket_named(objects_map(co), STR(BUCKET));

    (void)context;
    if (bucket) {
        call.chunk.bucket = bucket->id;
        call.partition = core_lookup_key(objects_map(co), bucket->id, STR(OBJECT))->id;
    }
    call.has_ended = true;
}

static void begin_blob(struct coroutine *co, void *context)
{
    struct bucket_request request = {.op = BUCKET_BEGIN_BLOB, .name = STR(OBJECT)};
    struct buf chunks = {0}, blob = {0};

    (void)context;
    blob_chunk_append((struct blob_chunk){.group = GROUP}, &chunks);
    blob_record_append(
        &(struct blob_record){.code = {1, 2}, .cell_bytes = KIB, .chunks = buf_str(&chunks)},
        &blob);
    request.blob = buf_str(&blob);
    call.status = bucket_ask(co, call.chunk.bucket, &request, NULL);
    buf_done(&chunks);
    buf_done(&blob);
    call.has_ended = true;
}

static void ask_use(struct coroutine *co, void *context)
{
    (void)context;
    call.use = chunk_ask_object(co, GROUP, &call.chunk, STR(OBJECT));
    call.has_ended = true;
}

static bool has_ended(struct world *w)
{
    (void)w;
    return call.has_ended;
}

static void run_on(struct world *w, u32 node, coroutine_fn run)
{
    struct host *h = groups_host(w, node);

    call.has_ended = false;
    (void)objects_start(node_objects(h->node), run, NULL);
    host_turn_by(h, w->now);
    CHECK(run_until(w, 60 * NANOS_SEC, has_ended));
}

TEST(orphans, a_replica_that_is_behind_calls_no_chunk_unused)
{
    struct world *w = start_cluster_with_bucket();

    run_on(w, 1, find_bucket);
    u32 leader = groups_leader(w, call.partition), behind = leader % NODES + 1;
    CHECK(leader != 0);
    run_on(w, behind, ask_use);
    CHECK_EQ(call.use, CHUNK_UNUSED);

    for (u32 node = 1; node <= NODES; node++) net_cut(w->net, node, behind, node != behind);
    run_on(w, leader, begin_blob);
    CHECK_EQ(call.status, BUCKET_OK);
    run_on(w, behind, ask_use);
    CHECK_EQ(call.use, CHUNK_USE_UNKNOWN);

    net_heal(w->net);
    CHECK(run_until(w, 60 * NANOS_SEC, has_converged));
    run_on(w, behind, ask_use);
    CHECK_EQ(call.use, CHUNK_BEING_WRITTEN);
    run_end(w);
}

TEST_MAIN(RUN(orphans, a_replica_that_is_behind_calls_no_chunk_unused))
