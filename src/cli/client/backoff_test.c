#include "cli/client/backoff.h"

#include "base/testing/test.h"

struct fake_clock {
    struct tool_env env;
    u64 ms;
};

static nanos now(struct tool_env *e)
{
    return CONTAINER_OF(e, struct fake_clock, env)->ms * NANOS_MS;
}
static void sleep_ms(struct tool_env *e, u32 ms)
{
    CONTAINER_OF(e, struct fake_clock, env)->ms += ms;
}

/* The clock begins at one second. */
static u64 total_pause_ms(struct backoff b)
{
    struct fake_clock clock = {.env = {.now = now, .sleep_ms = sleep_ms}, .ms = 1000};

    b.env = &clock.env;
    while (backoff_wait(&b)) continue;
    return clock.ms - 1000;
}

TEST(backoff, doubles_the_pause_up_to_its_maximum)
{
    const struct backoff b = {.pause_ms = 10, .pause_ms_max = 30, .pauses_max = 4};

    CHECK_EQ(total_pause_ms(b), 10 + 20 + 30 + 30);
}

TEST(backoff, begins_no_pause_after_the_deadline)
{
    const struct backoff relative = {.pause_ms = 10, .timeout = 25 * NANOS_MS};
    const struct backoff past = {.pause_ms = 10, .deadline = NANOS_SEC};

    CHECK_EQ(total_pause_ms(relative), 30);
    CHECK_EQ(total_pause_ms(past), 0);
}

TEST_MAIN(RUN(backoff, doubles_the_pause_up_to_its_maximum),
          RUN(backoff, begins_no_pause_after_the_deadline))
