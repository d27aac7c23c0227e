#include "server/gateway/gateway_internal.h"

#include "base/testing/test.h"

struct world {
    struct self self;
    struct gateway g;
    nanos takes[5]; /* by node; 0: it fails */
    u32 served[5];
};

static void read_often(struct world *w, const struct near_candidate *all, u32 count)
{
    w->g.self = &w->self;
    memset(w->served, 0, sizeof w->served);
    for (u32 i = 0; i < 100; i++) {
        struct gateway_request r = {.at = near_choose(&w->g, all, count), .sent_at = w->self.now};
        near_begin(&w->g, &r);
        w->self.now += w->takes[r.at];
        near_end(&w->g, &r, w->takes[r.at] ? NEAR_ANSWERED : NEAR_FAILED);
        w->served[r.at]++;
    }
}

TEST(near_choice, the_faster_replica_gets_the_reads)
{
    struct world w = {.takes = {[2] = 50 * NANOS_MS, [3] = NANOS_MS}};

    read_often(&w, (struct near_candidate[]){{2, false}, {3, false}}, 2);
    CHECK_EQ(w.served[2], 1);
    mem_free(w.g.near_nodes);
}

TEST(near_choice, the_local_datacentre_comes_first_until_it_fails)
{
    const struct near_candidate all[] = {{2, false}, {3, false}, {4, true}};
    struct world w = {.takes = {[2] = NANOS_MS, [3] = NANOS_MS, [4] = 2 * NANOS_MS}};

    read_often(&w, all, 3);
    CHECK_EQ(w.served[4], 100);
    w.takes[4] = 0;
    read_often(&w, all, 3);
    CHECK_EQ(w.served[4], 1);
    w.takes[4] = 2 * NANOS_MS;
    w.self.now += NANOS_SEC;
    read_often(&w, all, 3);
    CHECK_EQ(w.served[4], 100);
    mem_free(w.g.near_nodes);
}

TEST(near_choice, former_members_are_forgotten)
{
    struct world w = {.takes = {[2] = NANOS_MS, [3] = NANOS_MS}};

    read_often(&w, (struct near_candidate[]){{2, true}}, 1);
    w.self.now += 100 * NANOS_SEC;
    read_often(&w, (struct near_candidate[]){{3, true}}, 1);
    CHECK_EQ(w.g.near_count, 1);
    mem_free(w.g.near_nodes);
}

TEST_MAIN(RUN(near_choice, the_faster_replica_gets_the_reads),
          RUN(near_choice, the_local_datacentre_comes_first_until_it_fails),
          RUN(near_choice, former_members_are_forgotten))
