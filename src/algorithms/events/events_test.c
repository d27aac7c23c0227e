#include "algorithms/events/events.h"

#include "base/prng.h"
#include "base/testing/test.h"

#include <stdio.h>

#define NODES 5

static void add(struct events *e, node_id node, u32 boot, const char *text)
{
    events_add(e, node, boot, 1, str_of(text));
}

/* One node tells another what it has, and both go on until neither lacks anything. */
static void meet(struct events *a, struct events *b, size_t bytes)
{
    bool a_lacks = true, b_lacks = true;

    while (a_lacks || b_lacks) {
        struct buf have = {0}, news = {0};
        u32 fresh;
        events_put_have(a, &have);
        CHECK_OK(events_answer(b, buf_str(&have), bytes, &news, &b_lacks));
        CHECK_OK(events_take(a, buf_str(&news), &fresh));
        a_lacks = fresh > 0;
        buf_clear(&have);
        buf_clear(&news);
        events_put_have(b, &have);
        CHECK_OK(events_answer(a, buf_str(&have), bytes, &news, &a_lacks));
        CHECK_OK(events_take(b, buf_str(&news), &fresh));
        b_lacks = fresh > 0;
        buf_done(&have);
        buf_done(&news);
    }
}

static bool are_equal(const struct events *a, const struct events *b)
{
    if (a->count != b->count) return false;
    for (u32 i = 0; i < a->count; i++)
        if (a->all[i].stamp != b->all[i].stamp || a->all[i].node != b->all[i].node ||
            a->all[i].boot != b->all[i].boot)
            return false;
    return true;
}

TEST(events, puts_an_effect_behind_its_cause)
{
    struct events a = {0}, b = {0};

    for (u32 i = 0; i < 10; i++) add(&a, 2, 1, "cause");
    events_hear(&b, a.clock); /* any message */
    add(&b, 1, 1, "effect");
    meet(&a, &b, 10000);
    CHECK_EQ(a.all[10].node, 1);
    CHECK(are_equal(&a, &b));
    add(&a, 2, 1, "and its effect");
    CHECK(a.all[11].stamp > a.all[10].stamp);
    events_done(&a);
    events_done(&b);
}

/* Of a node that is gone the others have all that one of them heard, whoever meets whom. */
TEST(events, are_the_same_everywhere_whoever_meets_whom)
{
    struct prng p;

    for (u64 seed = 1; seed <= 8; seed++) {
        struct events e[NODES] = {0};
        u32 boots[NODES] = {1, 1, 1, 1, 1};
        prng_init(&p, seed, 1);
        for (u32 i = 0; i < 400 * (1 + seed % 4); i++) {
            u32 a = (u32)prng_below(&p, NODES), b = (u32)prng_below(&p, NODES);
            if (prng_below(&p, 100) == 0) { /* its directory is lost */
                events_done(&e[a]);
                boots[a]++;
            }
            add(&e[a], a + 1, boots[a], "something happened");
            if (prng_below(&p, 4) == 0 && a != b) meet(&e[a], &e[b], 40 + prng_below(&p, 500));
        }
        for (u32 round = 0; round < 2; round++)
            for (u32 i = 1; i < NODES; i++) meet(&e[0], &e[i], 5000);
        for (u32 i = 1; i < NODES; i++) CHECK(are_equal(&e[0], &e[i]));
        CHECK(e[0].count <= EVENTS_MAX);
        for (u32 i = 0; i < NODES; i++) events_done(&e[i]);
    }
}

TEST(events, refuse_bytes_that_are_none)
{
    struct events e = {0};
    struct buf out = {0};
    bool lacks;
    u32 fresh;

    CHECK_EQ(events_take(&e, STR("\1\0\0"), &fresh), ERR_MALFORMED);
    CHECK_EQ(events_answer(&e, STR("nine byte"), 100, &out, &lacks), ERR_MALFORMED);
    CHECK_EQ(events_answer(&e, STR("twelve bytes, and more"), 100, &out, &lacks), ERR_MALFORMED);
    CHECK_EQ(e.count, 0);
    buf_done(&out);
}

TEST(events, of_the_planner_push_out_only_each_other)
{
    struct events a = {0}, b = {0};

    add(&a, 1, 1, "disk full");
    for (u32 i = 0; i < 2 * EVENTS_MAX; i++) add(&a, 1, 1, EVENT_PLAN_PREFIX "a move");
    for (u32 i = 0; i < EVENTS_PLAN_MAX; i++) add(&b, 2, 1, EVENT_PLAN_PREFIX "an old move");
    meet(&a, &b, 1000);
    CHECK(are_equal(&a, &b));
    CHECK_EQ(b.count, 1 + EVENTS_PLAN_MAX);
    CHECK_STR(str_from(b.all[0].text, b.all[0].bytes), "disk full");
    CHECK_EQ(b.all[b.count - 1].stamp, a.clock);
    events_done(&a);
    events_done(&b);
}

TEST_MAIN(RUN(events, of_the_planner_push_out_only_each_other),
          RUN(events, puts_an_effect_behind_its_cause),
          RUN(events, are_the_same_everywhere_whoever_meets_whom),
          RUN(events, refuse_bytes_that_are_none))
