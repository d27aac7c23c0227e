#include "algorithms/statistics/trend.h"
#include "base/prng.h"
#include "base/testing/test.h"

#include <math.h>

enum { COUNT = 48 };

TEST(trend, outliers_and_gaps_do_not_bend_a_line)
{
    double values[COUNT];

    for (u32 i = 0; i < COUNT; i++) values[i] = i % 7 == 0 ? 1e9 : i % 5 == 0 ? NAN : 100.0 + 3 * i;
    struct trend t = trend_fit(values, COUNT);
    CHECK_EQ(t.points, COUNT - 8);
    CHECK(t.slope == 3 && t.low == 3 && t.high == 3);
}

TEST(trend, a_single_point_has_none)
{
    struct trend t = trend_fit((const double[]){NAN, 5, NAN}, 3);

    CHECK(t.points == 1 && t.slope == 0 && t.low == 0 && t.high == 0);
}

TEST(trend, the_interval_holds_the_true_slope_19_times_in_20)
{
    double values[COUNT];
    struct prng chance;
    u32 held = 0;

    prng_init(&chance, 1, 1);
    for (u32 run = 0; run < 1000; run++) {
        for (u32 i = 0; i < COUNT; i++)
            values[i] = 2.0 * i + (double)prng_below(&chance, 10000) / 50;
        struct trend t = trend_fit(values, COUNT);
        held += t.low <= 2 && 2 <= t.high;
    }
    CHECK(held >= 930 && held <= 975);
}

TEST_MAIN(RUN(trend, outliers_and_gaps_do_not_bend_a_line), RUN(trend, a_single_point_has_none),
          RUN(trend, the_interval_holds_the_true_slope_19_times_in_20))
