/* The fence of a chunk group's member. A move raises the fence and then lists the fragments, so no
 * write may end unseen behind that list. Random faults seldom hold a write for that long. */
#include "base/testing/test.h"
#include "server/node/node.h"
#include "server/objects/calls.h"
#include "verify/sim/disk.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"
#include "verify/sim/s3/s3.h"

enum { GROUP = 1000, OLD_EPOCH = 1, NEW_EPOCH = 2 };

struct exchange {
    const struct self *self;
    struct chunk_request request;
    enum chunk_status status;
};

static struct world *start_node(void)
{
    static struct sim_options o;

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = 1;
    struct world *w = run_begin(&o, 1);
    sim_s3_attach_chunk_disks(w->hosts[0]);
    host_start_at(w->hosts[0], 0); /* the world's own clients stay down */
    world_run(w, 5 * NANOS_SEC);
    return w;
}

static void call_member(struct coroutine *co, void *context)
{
    struct exchange *e = context;
    struct chunk_group g = {.id = GROUP, .at = {{.node = e->self->config.self, .replica = 1}}};
    struct chunk_calls calls = {0};

    mem_copy(&g.at[0].incarnation, e->self->identity.incarnation, sizeof g.at[0].incarnation);
    (void)chunk_call_each(co, &calls, &g, BIT(0), &e->request);
    e->status = calls.at[0].status;
    chunk_calls_done(&calls);
}

static enum chunk_status ask(struct world *w, struct chunk_request request)
{
    struct host *h = w->hosts[0];
    struct exchange e = {node_self(h->node), request, CHUNK_PENDING};

    (void)objects_start(node_objects(h->node), call_member, &e);
    host_turn_by(h, w->now);
    while (!w->stopped && e.status == CHUNK_PENDING) world_run(w, w->now + NANOS_MS);
    return e.status;
}

static enum chunk_status begin_write(struct world *w, u64 epoch)
{
    return ask(w, (struct chunk_request){
                      .op = CHUNK_WRITE, .epoch = epoch, .id.bucket = 1, .data = STR("a piece")});
}

static enum chunk_status fence_and_list(struct world *w)
{
    return ask(w, (struct chunk_request){.op = CHUNK_LIST, .epoch = NEW_EPOCH});
}

TEST(fence, refuses_a_writer_with_an_old_map)
{
    struct world *w = start_node();

    CHECK_EQ(fence_and_list(w), CHUNK_OK);
    CHECK_EQ(begin_write(w, OLD_EPOCH), CHUNK_STALE);
    CHECK_EQ(begin_write(w, NEW_EPOCH), CHUNK_OK);
    run_end(w);
}

TEST(fence, gives_no_list_while_a_write_is_open)
{
    struct world *w = start_node();

    CHECK_EQ(begin_write(w, OLD_EPOCH), CHUNK_OK);
    CHECK_EQ(fence_and_list(w), CHUNK_BUSY);
    run_end(w);
}

TEST(fence, and_fragments_of_an_unmounted_disk_do_not_count_as_missing)
{
    struct world *w = start_node();
    const struct chunk_request read = {.op = CHUNK_FOOTER, .id.bucket = 1};

    CHECK_EQ(fence_and_list(w), CHUNK_OK);
    CHECK_EQ(ask(w, read), CHUNK_MISSING);
    disk_fail_directory(w->hosts[0]->disk, sim_chunk_disks[0], ERR_NOT_FOUND);
    CHECK_EQ(ask(w, read), CHUNK_FAILED);
    CHECK_EQ(fence_and_list(w), CHUNK_FAILED);
    run_end(w);
}

TEST_MAIN(RUN(fence, and_fragments_of_an_unmounted_disk_do_not_count_as_missing),
          RUN(fence, refuses_a_writer_with_an_old_map),
          RUN(fence, gives_no_list_while_a_write_is_open))
