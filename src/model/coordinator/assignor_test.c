#include "base/prng.h"
#include "base/testing/test.h"
#include "model/coordinator/assignor.h"

#include <stdio.h>

#define MEMBERS 6
#define TOPICS  3
#define NOBODY  MEMBERS

struct world {
    struct coordinator_member members[MEMBERS];
    struct assignor_topic topics[TOPICS];
    u32 subscribed[MEMBERS]; /* a bit for each topic */
    u32 count;
    struct assignor_output out;
    u32 owner[TOPICS][32], load[MEMBERS];
};

static void subscribe(struct world *w, u32 member, u32 topics)
{
    static const char *const patterns[] = {"", "a", "b", "a|b", "c", "[ac]", "[^a]", ".*"};

    w->subscribed[member] = topics;
    w->members[member].regex = str_of(patterns[topics]);
}

static void world_init(struct world *w, const char *assignor, u32 count, u32 partitions)
{
    *w = (struct world){.count = count};
    for (u32 i = 0; i < MEMBERS; i++) {
        w->members[i].id = str_from(&"012345"[i], 1);
        w->members[i].assignor = str_of(assignor);
        subscribe(w, i, 7);
    }
    for (u32 t = 0; t < TOPICS; t++)
        w->topics[t] = (struct assignor_topic){str_from(&"abc"[t], 1), {(u8)t}, partitions, true};
}

/* Checks that exactly the subscribed partitions have one owner. Returns how many have another. */
static u32 assign(struct world *w)
{
    struct world before = *w;
    u32 moved = 0, wanted = 0;

    assignor_run(&(struct assignor_input){w->members, w->count, w->topics, TOPICS}, &w->out);
    buf_done(&before.out.targets);
    struct reader targets = reader_of(buf_str(&w->out.targets));
    for (u32 i = 0; i < TOPICS * 32; i++) w->owner[i / 32][i % 32] = NOBODY;
    for (u32 i = 0; i < w->count; i++) {
        str id, *set = &w->members[i].target;
        CHECK(coordinator_pair_next(&targets, &id, set) && str_equal(id, w->members[i].id));
        w->load[i] = coordinator_set_count(*set);
        wanted |= w->subscribed[i];
        for (u32 at = 0; at < w->load[i]; at++) {
            const struct coordinator_partition *p = coordinator_set_at(*set, at);
            CHECK(w->subscribed[i] & BIT(p->topic[0]));
            CHECK_EQ(w->owner[p->topic[0]][p->index[3]], NOBODY);
            w->owner[p->topic[0]][p->index[3]] = i;
            moved += before.owner[p->topic[0]][p->index[3]] != i;
        }
    }
    for (u32 t = 0; t < TOPICS; t++)
        for (u32 p = 0; p < 32; p++)
            CHECK_EQ(w->owner[t][p] != NOBODY, wanted & BIT(t) && p < w->topics[t].partitions);
    for (u32 i = w->count; i < MEMBERS; i++) w->members[i].target = STR("");
    return moved;
}

TEST(uniform, moves_only_what_a_new_member_gets_or_an_old_one_had)
{
    struct world w;

    world_init(&w, "uniform", 1, 20);
    assign(&w);
    for (w.count = 2; w.count <= MEMBERS; w.count++) CHECK_EQ(assign(&w), 60 / w.count);
    for (w.count = MEMBERS - 1; w.count; w.count--) CHECK_EQ(assign(&w), 60 / (w.count + 1));
    buf_done(&w.out.targets);
}

TEST(uniform, is_balanced_and_stable_for_any_subscriptions)
{
    struct world w;
    struct prng random;

    prng_init(&random, 1, 0);
    world_init(&w, "", MEMBERS, 5);
    for (u32 round = 0; round < 2000; round++) {
        w.count = (u32)prng_between(&random, 1, MEMBERS);
        subscribe(&w, (u32)prng_below(&random, MEMBERS), (u32)prng_below(&random, 8));
        w.topics[round % TOPICS].partitions = (u32)prng_between(&random, 1, 32);
        assign(&w);
        for (u32 i = 0; i < TOPICS * 32; i++) {
            u32 owner = w.owner[i / 32][i % 32];
            for (u32 other = 0; owner != NOBODY && other < w.count; other++)
                CHECK(!(w.subscribed[other] & BIT(i / 32)) || w.load[owner] < w.load[other] + 2);
        }
        CHECK_EQ(assign(&w), 0);
    }
    CHECK_STR(w.out.assignor, "uniform");
    buf_done(&w.out.targets);
}

TEST(range, gives_equal_partition_numbers_to_one_member)
{
    static const u32 owners[] = {0, 0, 0, 1, 1, 2, 2};
    struct world w;

    world_init(&w, "range", 3, 7);
    w.members[0].assignor = STR("uniform");
    assign(&w);
    CHECK_STR(w.out.assignor, "range");
    for (u32 t = 0; t < TOPICS; t++) assert_memory_equal(w.owner[t], owners, sizeof owners);
    buf_done(&w.out.targets);
}

TEST(subscriptions, reach_a_hidden_topic_only_by_name)
{
    struct world w;

    world_init(&w, "uniform", 1, 2);
    w.topics[2].may_match = false;
    w.subscribed[0] = 3;
    assign(&w);
    u64 hash = w.out.topics_hash;
    w.topics[2].partitions++;
    assign(&w);
    CHECK_EQ(w.out.topics_hash, hash);
    w.members[0].topics = STR("\1\0\0\0c");
    w.subscribed[0] = 7;
    assign(&w);
    CHECK(w.out.topics_hash != hash);
    buf_done(&w.out.targets);
}

TEST(assignor, gives_up_on_patterns_that_cost_too_much)
{
    enum { COUNT = 10000 };
    static struct assignor_topic topics[COUNT];
    static char names[COUNT][250];
    struct coordinator_member members[2] = {{.id = STR("a"), .regex = STR("0000.*")},
                                            {.id = STR("b"), .regex = STR(".*1x.*")}};
    struct assignor_input in = {members, 2, topics, COUNT};
    struct assignor_output out;

    for (u32 t = 0; t < COUNT; t++) {
        snprintf(names[t], sizeof names[t], "%0249u", t);
        topics[t] = (struct assignor_topic){str_of(names[t]), .may_match = true};
    }
    assignor_run(&in, &out);
    CHECK(!out.is_too_costly && out.targets.len);
    buf_done(&out.targets);

    members[0].regex = STR("(.?){1000}(.?){1000}x"); /* 10^10 visits without the limit */
    assignor_run(&in, &out);
    CHECK(out.is_too_costly && !out.targets.len);
}

TEST_MAIN(RUN(uniform, moves_only_what_a_new_member_gets_or_an_old_one_had),
          RUN(uniform, is_balanced_and_stable_for_any_subscriptions),
          RUN(range, gives_equal_partition_numbers_to_one_member),
          RUN(subscriptions, reach_a_hidden_topic_only_by_name),
          RUN(assignor, gives_up_on_patterns_that_cost_too_much))
