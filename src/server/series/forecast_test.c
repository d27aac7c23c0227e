#include "base/testing/test.h"
#include "server/series/forecast.h"

enum { PER_HOUR = 360 };

/* A disk of 100,000 bytes whose use has a sawtooth of 5,000 every 25 minutes. */
static bool metrics_have(u32 hours, float growth_per_hour, const char *line)
{
    struct series_history h;
    struct forecast f = {0};
    struct buf out = {0};

    series_history_init(&h);
    for (u32 i = 0; i <= hours * PER_HOUR; i++) {
        u32 hour = i / PER_HOUR, tooth = (hours * PER_HOUR - i) % 150 * 5000 / 150;
        const float values[SERIES_COUNT] = {[SERIES_DISK] = 50000 + growth_per_hour * (float)hour +
                                                            (float)tooth,
                                            [SERIES_DISK_LIMIT] = 100000};
        forecast_update(&f, &h, series_history_add(&h, (u64)i * 10000, values));
    }
    forecast_put_metrics(&f, &out);
    bool has = memmem(buf_bytes(&out), out.len, line, strlen(line)) != NULL;
    if (!has) print_message("%.*s", STR_ARG(buf_str(&out)));
    buf_done(&out);
    series_history_done(&h);
    return has;
}

TEST(forecast, growth_shows_through_a_sawtooth)
{
    CHECK(metrics_have(40, 500, "quorate_forecast_seconds{resource=\"disk\"} 216000\n"));
    CHECK(metrics_have(40, 500, "quorate_forecast_utilization_ratio{resource=\"disk\"} 0.8200\n"));
}

TEST(forecast, a_level_or_falling_use_has_no_trend)
{
    CHECK(metrics_have(40, 0, "quorate_forecast_seconds{resource=\"disk\"} +Inf\n"));
    CHECK(metrics_have(40, -500, "quorate_forecast_utilization_ratio{resource=\"disk\"} 0.3000\n"));
}

TEST(forecast, four_hours_are_too_little_history)
{
    CHECK(metrics_have(4, 500, "quorate_forecast_seconds{resource=\"disk\"} NaN\n"));
}

TEST(forecast, a_passed_limit_is_reached_now) { CHECK_EQ(forecast_seconds(11, 10, 1), 0); }

TEST_MAIN(RUN(forecast, growth_shows_through_a_sawtooth),
          RUN(forecast, a_level_or_falling_use_has_no_trend),
          RUN(forecast, four_hours_are_too_little_history),
          RUN(forecast, a_passed_limit_is_reached_now))
