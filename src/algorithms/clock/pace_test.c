#include "algorithms/clock/pace.h"

#include "base/testing/test.h"

#define SECOND 1000000ull
#define T0     1700000000000000ull

TEST(pace, follows_the_common_time)
{
    struct pace p = {0};

    CHECK_EQ(pace_go(&p, NANOS_SEC, T0, true), T0 - SECOND);
    CHECK_EQ(pace_go(&p, 11 * NANOS_SEC, T0 + 10 * SECOND, true), 0);
    CHECK_EQ(p.us, T0 + 10 * SECOND);
    CHECK_EQ(pace_go(&p, 11 * NANOS_SEC, T0 + 70 * SECOND, true), 60 * SECOND);
    CHECK_EQ(p.us, T0 + 70 * SECOND);
}

TEST(pace, ahead_of_the_common_time_it_goes_on_a_little_slower_until_that_has_caught_up)
{
    struct pace p = {.us = T0 + 60 * SECOND, .at = 0};

    CHECK_EQ(pace_go(&p, 20 * NANOS_SEC, T0 + 20 * SECOND, true), 0);
    CHECK_EQ(p.us, T0 + 79 * SECOND);
    u64 before = p.us;
    for (u64 s = 21; s <= 3000; s++) {
        pace_go(&p, s * NANOS_SEC, T0 + s * SECOND, true);
        CHECK(p.us > before);
        before = p.us;
    }
    CHECK_EQ(p.us, T0 + 3000 * SECOND);
}

TEST(pace, without_a_time_to_follow_it_goes_on_at_its_own)
{
    struct pace p = {.us = T0, .at = 0};

    for (u64 i = 1; i <= 1000; i++) pace_go(&p, i * 1500, 0, false); /* a microsecond and a half each */
    CHECK_EQ(p.us, T0 + 1500);
    pace_go(&p, 10 * NANOS_SEC, T0 + SECOND, false); /* the least it can be: it is later */
    CHECK_EQ(p.us, T0 + 10 * SECOND);
}

TEST(pace, adds_up_jumps_but_not_drift)
{
    struct pace p = {0};

    pace_go(&p, 0, T0, true);
    for (u64 s = 1; s <= 100; s++) pace_go(&p, s * NANOS_SEC, T0 + s * (SECOND + 400000), true);
    CHECK_EQ(p.recent_jumps_us, 400000);
    pace_go(&p, 101 * NANOS_SEC, p.us + SECOND + 600000, true);
    pace_go(&p, 101 * NANOS_SEC + 2 * NANOS_MS, p.us + 2000 + 700000, true);
    CHECK_EQ(p.recent_jumps_us, 1298000);
    pace_go(&p, 103 * NANOS_SEC, p.us, true);
    CHECK_EQ(p.recent_jumps_us, 0);
}

TEST_MAIN(RUN(pace, follows_the_common_time), RUN(pace, adds_up_jumps_but_not_drift),
          RUN(pace, ahead_of_the_common_time_it_goes_on_a_little_slower_until_that_has_caught_up),
          RUN(pace, without_a_time_to_follow_it_goes_on_at_its_own))
