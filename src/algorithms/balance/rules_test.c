#include "algorithms/balance/rules.h"

#include "algorithms/balance/budget.h"
#include "base/hash.h"
#include "base/testing/test.h"

enum { TARGETS = 11, KEYS = 100000 };

static struct balance_target all[TARGETS], *targets[TARGETS];
static u32 chosen[TARGETS];

static u64 hash_of(u32 number) { return hash64(&number, sizeof number); }

static void reset(void)
{
    for (u32 i = 0; i < TARGETS; i++) {
        all[i] = (struct balance_target){.id = hash_of(KEYS + i), .weight = 1};
        targets[i] = &all[i];
        chosen[i] = 0;
    }
}

static u32 choose(enum balance_rule rule, u32 count, u32 key)
{
    u32 i = balance_select(rule, targets, count, hash_of(key), NANOS_SEC);

    chosen[i]++;
    return i;
}

TEST(round_robin, is_even_after_every_request)
{
    reset();
    for (u32 n = 1; n <= 100; n++) {
        choose(BALANCE_ROUND_ROBIN, 7, n);
        for (u32 i = 0; i < 7; i++) assert_in_range(chosen[i], n / 7, (n + 6) / 7);
    }
}

TEST(round_robin, spreads_the_turns_of_a_heavy_target)
{
    reset();
    all[0].weight = 6;
    all[1].weight = 2;
    for (u32 n = 1; n <= 100; n++) {
        choose(BALANCE_ROUND_ROBIN, 2, n);
        if (n % 4 == 0) CHECK_EQ(chosen[0], 3 * chosen[1]);
    }
}

TEST(least, fills_targets_by_weight_and_goes_round_when_idle)
{
    reset();
    for (u32 n = 0; n < 30; n++) choose(BALANCE_LEAST, 3, n);
    CHECK(chosen[0] == 10 && chosen[1] == 10);

    all[0].weight = 3;
    for (u32 n = 0; n < 40; n++) latency_begin(&all[choose(BALANCE_LEAST, 2, n)].latency);
    CHECK(all[0].latency.active == 30 && all[1].latency.active == 10);
}

TEST(hash, an_eleventh_target_takes_its_share_and_no_other_key_moves)
{
    u32 moved = 0;

    reset();
    for (u32 key = 0; key < KEYS; key++) {
        u32 before = choose(BALANCE_HASH, 10, key), after = choose(BALANCE_HASH, 11, key);
        CHECK(after == before || after == 10);
        moved += after != before;
    }
    assert_in_range(moved, KEYS * 8 / 100, KEYS / 10);
}

TEST(hash, follows_weights)
{
    reset();
    all[0].weight = 3;
    for (u32 key = 0; key < KEYS; key++) choose(BALANCE_HASH, 2, key);
    assert_in_range(chosen[0], KEYS * 74 / 100, KEYS * 76 / 100);
}

TEST(latency, avoids_a_slow_target_and_loads_equal_ones_by_weight)
{
    reset();
    all[0].weight = 3;
    for (u32 i = 0; i < 3; i++)
        latency_sample(&all[i].latency, i == 2 ? NANOS_SEC : NANOS_MS, NANOS_SEC);
    for (u32 n = 0; n < 100; n++) CHECK(choose(BALANCE_LATENCY, 3, n) != 2);

    for (u32 n = 0; n < 400; n++) latency_begin(&all[choose(BALANCE_LATENCY, 2, n)].latency);
    assert_in_range(all[0].latency.active, 298, 302);
}

static u32 take_all(struct retry_budget *b, nanos now)
{
    u32 taken = 0;

    while (retry_budget_take(b, now)) taken++;
    return taken;
}

TEST(budget, is_a_fifth_of_recent_requests_and_a_floor)
{
    struct retry_budget b = {0};

    for (u32 n = 0; n < 1000; n++) retry_budget_note_request(&b, 50 * NANOS_SEC);
    CHECK_EQ(take_all(&b, 50 * NANOS_SEC), 300);
    CHECK_EQ(take_all(&b, 59 * NANOS_SEC), 0);
    CHECK_EQ(take_all(&b, 63 * NANOS_SEC), 100);
}

TEST_MAIN(RUN(round_robin, is_even_after_every_request),
          RUN(round_robin, spreads_the_turns_of_a_heavy_target),
          RUN(least, fills_targets_by_weight_and_goes_round_when_idle),
          RUN(hash, an_eleventh_target_takes_its_share_and_no_other_key_moves),
          RUN(hash, follows_weights),
          RUN(latency, avoids_a_slow_target_and_loads_equal_ones_by_weight),
          RUN(budget, is_a_fifth_of_recent_requests_and_a_floor))
