#include "algorithms/statistics/anomaly.h"
#include "base/prng.h"
#include "base/testing/test.h"

#include <math.h>

#define FLOOR 10.0

/* Only the last value may cause a change, which is returned. */
static enum anomaly_change feed(struct anomaly *a, double value, u32 count)
{
    for (u32 i = 1; i < count; i++) CHECK_EQ(anomaly_step(a, value, FLOOR), ANOMALY_NO_CHANGE);
    return anomaly_step(a, value, FLOOR);
}

static struct anomaly used_to(double value)
{
    struct anomaly a = {0};

    CHECK_EQ(feed(&a, value, 100), ANOMALY_NO_CHANGE);
    return a;
}

TEST(anomaly, three_high_values_begin_one_and_six_others_end_it)
{
    struct anomaly a = used_to(20);

    CHECK_EQ(feed(&a, 50, 3), ANOMALY_BEGINS);
    CHECK(a.usual == 20 && a.latest == 50);
    CHECK_EQ(feed(&a, 20, 5), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&a, 50, 1), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&a, 20, 6), ANOMALY_ENDS);
}

TEST(anomaly, spikes_of_two_values_are_none)
{
    struct anomaly a = used_to(20);

    for (u32 i = 0; i < 500; i++) {
        CHECK_EQ(feed(&a, 5000, 2), ANOMALY_NO_CHANGE);
        CHECK_EQ(feed(&a, i % 2 ? 20 : NAN, 1), ANOMALY_NO_CHANGE);
    }
}

TEST(anomaly, a_rise_must_pass_the_floor_and_double_the_median)
{
    struct anomaly low = used_to(0), steady = used_to(100);

    CHECK_EQ(feed(&low, FLOOR, 20), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&low, FLOOR + 1, 3), ANOMALY_BEGINS);
    CHECK_EQ(feed(&steady, 200, 20), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&steady, 201, 3), ANOMALY_BEGINS);
}

TEST(anomaly, a_noisy_series_must_rise_by_six_deviations)
{
    struct anomaly a = {0};

    for (u32 i = 0; i < 120; i++) anomaly_learn(&a, 50 << i % 3); /* each deviation doubles */
    CHECK_EQ(feed(&a, 6400, 3), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&a, 6401, 3), ANOMALY_BEGINS);
}

TEST(anomaly, a_short_baseline_judges_nothing)
{
    struct anomaly a = {0};

    feed(&a, 20, ANOMALY_BASELINE_MIN - 4);
    CHECK_EQ(feed(&a, NAN, 100), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&a, 5000, 3), ANOMALY_NO_CHANGE);
}

TEST(anomaly, the_baseline_is_frozen_until_the_rise_becomes_normal)
{
    struct anomaly a = used_to(20);

    CHECK_EQ(feed(&a, 90, 3), ANOMALY_BEGINS);
    CHECK_EQ(feed(&a, 90, ANOMALY_BASELINE), ANOMALY_BECOMES_NORMAL);
    CHECK_EQ(feed(&a, 90, 1000), ANOMALY_NO_CHANGE);
    CHECK_EQ(feed(&a, 200, 3), ANOMALY_BEGINS);
}

TEST(anomaly, a_week_of_noise_on_a_daily_cycle_raises_none)
{
    struct anomaly a = {0};
    struct prng chance;

    prng_init(&chance, 1, 1);
    for (u32 i = 0; i < 7 * 8640; i++) {
        double noise = 0;
        for (u32 k = 0; k < 4; k++) noise += (double)prng_below(&chance, 1000) / 1000 - 0.5;
        double value = (6 + 4 * sin(i * 2 * M_PI / 8640)) * exp(noise / 3);
        CHECK_EQ(anomaly_step(&a, value, FLOOR), ANOMALY_NO_CHANGE);
    }
}

TEST_MAIN(RUN(anomaly, three_high_values_begin_one_and_six_others_end_it),
          RUN(anomaly, spikes_of_two_values_are_none),
          RUN(anomaly, a_rise_must_pass_the_floor_and_double_the_median),
          RUN(anomaly, a_noisy_series_must_rise_by_six_deviations),
          RUN(anomaly, a_short_baseline_judges_nothing),
          RUN(anomaly, the_baseline_is_frozen_until_the_rise_becomes_normal),
          RUN(anomaly, a_week_of_noise_on_a_daily_cycle_raises_none))
