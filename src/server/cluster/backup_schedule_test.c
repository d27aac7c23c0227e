#include "server/cluster/backup_schedule.h"

#include "base/options.h"
#include "base/testing/test.h"

#define MINUTE ((u64)60000)
#define START  (1000000 * MINUTE)

static bool report(struct backup_schedule *s, const char *agent, const char *event, u64 now_ms)
{
    return schedule_report(s, str_of(agent), str_of(event), now_ms, &(struct problem){0});
}

static struct backup_schedule backed_up_hourly(void)
{
    struct backup_schedule s = {.every_ms = 60 * MINUTE, .lease_ms = 5 * MINUTE};

    CHECK(report(&s, "a", "acquire", START));
    CHECK(report(&s, "a", "begin", START));
    CHECK(schedule_problem(&s, START));
    CHECK(report(&s, "a", "complete", START + MINUTE));
    CHECK(!schedule_problem(&s, START + MINUTE));
    return s;
}

TEST(schedule, a_successor_repeats_the_run_and_fences_its_predecessor)
{
    struct backup_schedule s = backed_up_hourly();

    CHECK(report(&s, "a", "begin", START + MINUTE));
    CHECK(!report(&s, "b", "acquire", START + 5 * MINUTE));
    CHECK(report(&s, "b", "acquire", START + 6 * MINUTE));
    CHECK(!report(&s, "a", "complete", START + 6 * MINUTE));
    CHECK(schedule_is_backup_due(&s, START + 6 * MINUTE));
    CHECK(schedule_problem(&s, START + 6 * MINUTE));
}

TEST(schedule, a_failure_lasts_through_the_next_attempt)
{
    const char *const failures[] = {"failed", "partial", "rehearsal-failed", "expiry-failed"};

    for (size_t i = 0; i < ARRAY_LEN(failures); i++) {
        struct backup_schedule s = backed_up_hourly();
        CHECK(report(&s, "a", failures[i], START + MINUTE));
        CHECK(report(&s, "a", "begin", START + MINUTE));
        CHECK(schedule_problem(&s, START + MINUTE));
        CHECK_EQ(s.complete_ms, START);
    }
}

TEST(schedule, a_backup_is_overdue_also_after_the_clock_went_back)
{
    struct backup_schedule s = backed_up_hourly();

    CHECK(!schedule_is_backup_due(&s, START + 59 * MINUTE));
    CHECK(!schedule_problem(&s, START + 125 * MINUTE));
    CHECK(schedule_problem(&s, START + 126 * MINUTE));
    CHECK(schedule_problem(&s, START - 126 * MINUTE));
    CHECK(schedule_is_backup_due(&s, START - 126 * MINUTE));
}

TEST(schedule, a_new_repository_has_no_backup_and_no_agent)
{
    const str words[] = {STR("to=/new"), STR("every=1h"), STR("keep=1d")};
    struct backup_schedule s = backed_up_hourly();
    struct buf options = {0};

    options_put(NULL, words, ARRAY_LEN(words), &options);
    CHECK(schedule_set_options(&s, buf_str(&options), &(struct problem){0}));
    CHECK(!report(&s, "a", "complete", START + MINUTE));
    CHECK(schedule_problem(&s, START + MINUTE));
    buf_done(&options);
}

TEST_MAIN(RUN(schedule, a_successor_repeats_the_run_and_fences_its_predecessor),
          RUN(schedule, a_failure_lasts_through_the_next_attempt),
          RUN(schedule, a_backup_is_overdue_also_after_the_clock_went_back),
          RUN(schedule, a_new_repository_has_no_backup_and_no_agent))
