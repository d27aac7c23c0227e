#include "base/testing/test.h"
#include "server/http/breaker.h"

static void fail_times(struct breaker *b, u32 times, nanos now)
{
    for (; times; times--) breaker_note(b, false, now);
}

TEST(breaker, opens_after_failures_in_a_row)
{
    struct breaker b = {0};

    fail_times(&b, BREAKER_FAILURES - 1, 1);
    breaker_note(&b, true, 1);
    fail_times(&b, BREAKER_FAILURES - 1, 1);
    CHECK(breaker_lets(&b, 1));
    fail_times(&b, 1, 1);
    CHECK(!breaker_lets(&b, 2));
    CHECK_EQ(breaker_state(&b, 2), BREAKER_OPEN);
}

TEST(breaker, lets_one_through_to_see)
{
    struct breaker b = {0};
    nanos later = 1 + BREAKER_REST;

    fail_times(&b, BREAKER_FAILURES, 1);
    CHECK(breaker_lets(&b, later));
    CHECK(!breaker_lets(&b, later)); /* one is enough */
    breaker_note(&b, false, later);
    CHECK(!breaker_lets(&b, later + BREAKER_REST)); /* longer each time */
    CHECK(breaker_lets(&b, later + 2 * BREAKER_REST));
    breaker_note(&b, true, later + 2 * BREAKER_REST);
    CHECK_EQ(breaker_state(&b, later + 2 * BREAKER_REST), BREAKER_CLOSED);
}

TEST(breaker, rests_no_longer_for_many_that_failed_at_once)
{
    struct breaker b = {0};

    fail_times(&b, 64, 1);
    CHECK(breaker_lets(&b, 1 + BREAKER_REST));
}

TEST_MAIN(RUN(breaker, opens_after_failures_in_a_row), RUN(breaker, lets_one_through_to_see),
          RUN(breaker, rests_no_longer_for_many_that_failed_at_once))
