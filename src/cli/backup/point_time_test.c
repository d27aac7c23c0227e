#include "cli/backup/point_time.h"

#include "base/testing/test.h"

#include <stdlib.h>
#include <time.h>

#define SECOND ((u64)1000000)
#define NOW    (1799503400 * SECOND) /* 2027-01-09 14:03:20 UTC */

static u64 parsed(const char *text)
{
    u64 us;

    CHECK_EQ(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
    tzset();
    return point_time_parse(str_of(text), NOW, &us, &(struct problem){0}) ? us : 0;
}

TEST(point_time, each_form_names_its_instant)
{
    CHECK_EQ(parsed("2027-01-09 15:03:20"), NOW);
    CHECK_EQ(parsed("2027-01-09T09:03:20.25-05:00"), NOW + SECOND / 4);
    CHECK_EQ(parsed("14:03 UTC"), NOW - 20 * SECOND);
    CHECK_EQ(parsed("15:04"), NOW - (86400 - 40) * SECOND);
    CHECK_EQ(parsed("yesterday 15:03:20"), NOW - 86400 * SECOND);
    CHECK_EQ(parsed("10m ago"), NOW - 600 * SECOND);
    CHECK_EQ(parsed("2 hours ago"), NOW - 7200 * SECOND);
    CHECK_EQ(parsed("@1799503400"), NOW);
    CHECK_EQ(parsed("latest"), POINT_TIME_LATEST);
}

TEST(point_time, a_time_that_is_absent_or_ambiguous_is_refused)
{
    const char *const texts[] = {"",           "noon",  "2027-02-30 12:00", "2027-03-28 02:30",
                                 "2027-01-09", "24:00", "2026-10-25 02:30", "14:03 +15"};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) CHECK_EQ(parsed(texts[i]), 0);
    CHECK(parsed("2026-10-25 02:30 +02:00"));
}

TEST(point_time, the_text_of_a_point_selects_that_point)
{
    CHECK_EQ(parsed(point_time_print(NOW + 1).at), NOW + 1000);
}

TEST_MAIN(RUN(point_time, each_form_names_its_instant),
          RUN(point_time, a_time_that_is_absent_or_ambiguous_is_refused),
          RUN(point_time, the_text_of_a_point_selects_that_point))
