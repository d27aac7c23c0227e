/* Which replicas of an eventual partition get a request while disks are full or slow. */
#include "server/engine/ring/testing/copies_world.h"

/* The nodes 1 to `full` have full disks. `slow` has a bit for each node. */
static void set_disks(u32 full, u32 slow)
{
    for (u32 i = 0; i < full; i++) w.self.full_nodes.ids[w.self.full_nodes.count++] = i + 1;
    w.slow_disks = slow;
    w.self.disk_stalls = slow & BIT(1);
}

static node_id executor_of(struct gateway_request request, u32 writes, u32 full, u32 slow_disks)
{
    const str argv[] = {STR("get"), STR("a")};
    struct op op = {.req = request};

    ring_open(3, 1, writes);
    set_disks(full, slow_disks);
    if (!request.entry) op.req.entry = replica_set_entry(argv, ARRAY_LEN(argv));
    op.req.done = on_done;
    gateway_submit(w.g, &op.req);
    turn(0);
    CHECK_EQ(w.count, 1);
    node_id at = w.asked[0].at;
    world_close();
    return at;
}

TEST(copies, requests_pass_over_full_disks_while_a_write_quorum_has_space)
{
    const struct gateway_request write = {.kind = GATEWAY_WRITE}, read = {.kind = GATEWAY_READ};

    CHECK_EQ(executor_of(write, 2, 0, 0), 1);
    CHECK(executor_of(write, 2, 1, 0) != 1);
    CHECK_EQ(executor_of(read, 2, 1, 0), executor_of(write, 2, 1, 0));
    CHECK_EQ(executor_of(write, 1, 2, 0), 3);
    CHECK_EQ(executor_of(write, 2, 2, 0), 1); /* which refuses, so the outcome is known */
    CHECK_EQ(executor_of(write, 3, 1, 0), 1);
}

TEST(copies, requests_pass_over_slow_disks_while_another_is_healthy)
{
    const struct gateway_request write = {.kind = GATEWAY_WRITE};
    const struct gateway_request local = {.kind = GATEWAY_READ, .level.kind = LEVEL_LOCAL};

    CHECK_EQ(executor_of(write, 2, 0, BIT(1) | BIT(2)), 3);
    CHECK_EQ(executor_of(write, 2, 0, BIT(1) | BIT(3)), 2);
    CHECK_EQ(executor_of(write, 2, 0, BIT(1) | BIT(2) | BIT(3)), 1);
    CHECK_EQ(executor_of(write, 1, 2, BIT(3)), 3); /* slow is better than full */
    CHECK_EQ(executor_of(local, 2, 0, BIT(1)), 1);
}

/* The nodes that a read of `reads` replicas asks first, as bits. */
static u32 readers_of(bool is_causal, u32 reads, u32 full, u32 slow_disks)
{
    struct op get;
    u32 nodes = 0;

    ring_open(3, reads, 2);
    ring->is_causal = is_causal;
    set_disks(full, slow_disks);
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    for (u32 i = 0; i < w.count; i++) nodes |= (u32)BIT(w.asked[i].at);
    world_close();
    return nodes;
}

TEST(copies, a_quorum_read_asks_a_slow_disk_only_if_it_must)
{
    CHECK_EQ(readers_of(false, 2, 0, BIT(1)), BIT(2) | BIT(3));
    CHECK_EQ(readers_of(false, 2, 0, BIT(2)), BIT(1) | BIT(3));
    CHECK_EQ(readers_of(false, 2, 0, BIT(3)), BIT(1) | BIT(2));
    CHECK_EQ(readers_of(false, 3, 0, BIT(2)), BIT(1) | BIT(2) | BIT(3));
    CHECK_EQ(readers_of(false, 2, 2, BIT(2)), BIT(1) | BIT(3)); /* also if that disk is full */
    /* A causal read first asks the others for their clocks. */
    CHECK_EQ(readers_of(true, 2, 0, BIT(2)), BIT(3));
}

TEST(copies, a_local_read_and_a_session_stay_at_a_full_disk)
{
    struct gateway_request r = {.kind = GATEWAY_READ, .level.kind = LEVEL_LOCAL};

    CHECK_EQ(executor_of(r, 2, 1, 0), 1);
    r = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = entry_make(&(struct entry){.op = ENTRY_COMMAND, .seq = 1})};
    CHECK_EQ(executor_of(r, 2, 1, 0), 1);
}

TEST_MAIN(RUN(copies, requests_pass_over_full_disks_while_a_write_quorum_has_space),
          RUN(copies, requests_pass_over_slow_disks_while_another_is_healthy),
          RUN(copies, a_quorum_read_asks_a_slow_disk_only_if_it_must),
          RUN(copies, a_local_read_and_a_session_stay_at_a_full_disk))
