#include "server/gateway/testing/gateway_world.h"

enum { RATE = 4, HOT = 1, OWN_REPLICA = 1, LEADER = 2, OTHER_REPLICA = 3 };

static void read_key(struct op *op, u32 key_hash, const char *level, struct gateway_order *order)
{
    *op = (struct op){.req = {.kind = GATEWAY_READ,
                              .entry = some_entry(),
                              .order = order,
                              .key_hash = key_hash,
                              .done = on_done}};
    CHECK(level_parse(str_of(level), &op->req.level));
    gateway_submit(w.g, &op->req);
}

static void forget_asked(void)
{
    while (w.count) rcbuf_unref(w.asked[--w.count].entry);
}

/* Returns the node that served the read. */
static node_id serve_one(u32 key_hash, const char *level)
{
    struct op op;

    read_key(&op, key_hash, level, NULL);
    turn(0);
    CHECK_EQ(w.count, 1);
    node_id at = w.asked[0].at;
    CHECK_EQ(w.asked[0].level.kind, at == LEADER ? op.req.level.kind : LEVEL_FOLLOWER);
    answer(&w.asked[0], PART_DONE, 1, "+v");
    CHECK(op.done == 1 && !op.failed);
    forget_asked();
    return at;
}

static void open_with_hot_key(void)
{
    world_open();
    w.self.config.hot_key_reads = RATE;
    for (u32 i = 0; i < RATE; i++) CHECK_EQ(serve_one(HOT, "lease"), LEADER);
    CHECK_EQ(serve_one(HOT, "lease"), OWN_REPLICA);
}

TEST(hot_reads, only_lease_reads_of_a_key_spread_and_only_while_it_is_hot)
{
    open_with_hot_key();
    CHECK_EQ(serve_one(HOT, "quorum"), LEADER);
    CHECK_EQ(serve_one(0, "lease"), LEADER);
    for (u32 other = 2; other < 200; other++) {
        CHECK_EQ(serve_one(other, "lease"), LEADER);
        CHECK_EQ(serve_one(HOT, "lease"), OWN_REPLICA);
    }
    turn(10 * NANOS_SEC);
    for (u32 i = 0; i < RATE; i++) CHECK_EQ(serve_one(HOT, "lease"), LEADER);
    world_close();
}

TEST(hot_reads, the_leader_still_sees_each_key_regularly)
{
    open_with_hot_key();
    for (u32 i = 0; i < RATE; i++) serve_one(HOT + 1, "lease");
    turn(100 * NANOS_MS);
    for (u32 key = HOT; key <= HOT + 1; key++) {
        CHECK_EQ(serve_one(key, "lease"), LEADER);
        CHECK_EQ(serve_one(key, "lease"), OWN_REPLICA);
    }
    world_close();
}

TEST(hot_reads, a_pipeline_with_another_request_goes_to_the_leader_at_once)
{
    struct gateway_order order = {0};
    struct op ops[3];

    open_with_hot_key();
    for (u32 other = 0; other <= ARRAY_LEN(ops); other++) {
        for (u32 i = 0; i < ARRAY_LEN(ops); i++) {
            if (i == other)
                submit(&ops[i], GATEWAY_WRITE, "lease", &order);
            else
                read_key(&ops[i], HOT, "lease", &order);
        }
        turn(0);
        CHECK_EQ(w.count, ARRAY_LEN(ops));
        for (u32 i = 0; i < w.count; i++) {
            CHECK_EQ(w.asked[i].at, other < ARRAY_LEN(ops) ? LEADER : OWN_REPLICA);
            answer(&w.asked[i], PART_DONE, 1, "+v");
        }
        forget_asked();
    }
    world_close();
}

/* Two other nodes could answer in any order, and the later read could be the older one. */
TEST(hot_reads, a_pipeline_does_not_spread_from_a_node_without_a_replica)
{
    struct gateway_order order = {0};
    struct op ops[4];

    open_with_hot_key();
    w.partition.part = NULL;
    w.near = OTHER_REPLICA;
    read_key(&ops[0], HOT, "lease", &order);
    read_key(&ops[1], HOT, "lease", &order);
    turn(0);
    CHECK(w.count == 2 && w.asked[0].at == LEADER && w.asked[1].at == LEADER);
    for (u32 i = 0; i < 2; i++) answer(&w.asked[i], PART_DONE, 1, "+v");
    for (u32 i = 2; i < ARRAY_LEN(ops); i++) {
        read_key(&ops[i], HOT, "lease", &order);
        turn(0);
        CHECK(w.count == 3 && w.asked[2].at == OTHER_REPLICA);
    }
    world_close();
}

TEST(hot_reads, a_later_write_waits_for_the_replica)
{
    struct gateway_order order = {0};
    struct op read, write;

    open_with_hot_key();
    read_key(&read, HOT, "lease", &order);
    turn(0);
    submit(&write, GATEWAY_WRITE, "lease", &order);
    turn(0);
    CHECK(w.count == 1 && w.asked[0].at == OWN_REPLICA);
    answer(&w.asked[0], PART_DONE, 1, "+v");
    turn(0);
    CHECK(w.count == 2 && w.asked[1].at == LEADER);
    world_close();
}

TEST(hot_reads, a_slow_replica_pauses_the_spreading)
{
    struct op read;

    open_with_hot_key();
    read_key(&read, HOT, "lease", NULL);
    turn(0);
    turn(150 * NANOS_MS);
    answer(&w.asked[0], PART_NOT_LEADER, 0, "");
    turn(0);
    CHECK(w.count == 2 && w.asked[1].at == LEADER && w.asked[1].level.kind == LEVEL_LEASE);
    answer(&w.asked[1], PART_DONE, 1, "+v");
    forget_asked();
    for (u32 i = 0; i < 2 * RATE; i++) CHECK_EQ(serve_one(HOT, "lease"), LEADER);
    turn(5 * NANOS_SEC);
    for (u32 i = 0; i < RATE; i++) serve_one(HOT, "lease");
    CHECK_EQ(serve_one(HOT, "lease"), OWN_REPLICA);
    world_close();
}

TEST(hot_reads, a_pipeline_keeps_its_order_when_the_replica_fails_one_read)
{
    static const char *const levels[] = {"lease", "follower"};

    for (u32 i = 0; i < ARRAY_LEN(levels); i++) {
        struct gateway_order order = {0};
        struct op first, second;
        open_with_hot_key();
        read_key(&first, HOT, levels[i], &order);
        read_key(&second, HOT, levels[i], &order);
        turn(0);
        answer(&w.asked[0], PART_NOT_LEADER, 0, "");
        answer(&w.asked[1], PART_DONE, 1, "+old");
        CHECK_EQ(second.done, 0);
        turn(20 * NANOS_MS);
        CHECK(w.count == 4 && w.asked[2].number == first.req.number && w.asked[3].at == LEADER);
        answer(&w.asked[2], PART_DONE, 2, "+new");
        answer(&w.asked[3], PART_DONE, 2, "+new");
        CHECK(second.done == 1 && strcmp(second.reply, "+new") == 0);
        world_close();
    }
}

TEST_MAIN(RUN(hot_reads, only_lease_reads_of_a_key_spread_and_only_while_it_is_hot),
          RUN(hot_reads, the_leader_still_sees_each_key_regularly),
          RUN(hot_reads, a_pipeline_with_another_request_goes_to_the_leader_at_once),
          RUN(hot_reads, a_pipeline_does_not_spread_from_a_node_without_a_replica),
          RUN(hot_reads, a_later_write_waits_for_the_replica),
          RUN(hot_reads, a_slow_replica_pauses_the_spreading),
          RUN(hot_reads, a_pipeline_keeps_its_order_when_the_replica_fails_one_read))
