#include "server/self/testing/directory_fake.h"
#include "server/series/anomalies.h"

struct rig {
    struct self self;
    struct series_history history;
    struct anomalies anomalies;
};

static struct rig *rig_new(void)
{
    struct rig *r = mem_zalloc(sizeof *r);

    r->self.env = &directory_env;
    node_config_defaults(&r->self.config);
    r->self.config.self = 2;
    series_history_init(&r->history);
    return r;
}

static void rig_free(struct rig *r)
{
    events_done(&r->self.events);
    series_history_done(&r->history);
    mem_free(r);
}

static void sample(struct rig *r, u32 count, float writes_per_second, float latency_us)
{
    const float values[SERIES_COUNT] = {
        [SERIES_WRITES] = writes_per_second, [SERIES_WRITE_LATENCY] = latency_us};

    for (u32 i = 0; i < count; i++)
        anomalies_step(&r->anomalies, &r->self, series_history_add(&r->history, 1, values));
}

static str event(const struct rig *r, u32 i)
{
    CHECK(i < r->self.events.count);
    return str_from(r->self.events.all[i].text, r->self.events.all[i].bytes);
}

TEST(anomalies, the_history_is_the_baseline_after_a_restart)
{
    struct rig *r = rig_new();

    sample(r, 60, 100, 1500);
    anomalies_init(&r->anomalies, &r->history, r->self.config.history_interval);
    sample(r, 3, 100, 80000);
    sample(r, 6, 100, 1500);
    CHECK_STR(event(r, 0),
              "anomaly begins node=2 series=write-latency value=\"80 ms\" usual=\"1.50 ms\"");
    CHECK_STR(event(r, 1), "anomaly ends node=2 series=write-latency");
    rig_free(r);
}

TEST(anomalies, a_few_slow_requests_are_no_evidence)
{
    struct rig *r = rig_new();

    sample(r, 60, 100, 1500);
    sample(r, 60, 0.9F, 900000);
    CHECK_EQ(r->anomalies.found, 0);
    rig_free(r);
}

TEST(anomalies, a_day_of_flapping_makes_sixty_events)
{
    struct rig *r = rig_new();

    sample(r, 60, 100, 1500);
    for (u32 i = 0; i < 864; i++) {
        sample(r, 4, 100, 80000);
        sample(r, 6, 100, 1500);
    }
    CHECK_EQ(r->anomalies.found, 864);
    CHECK(r->self.events.count >= 58 && r->self.events.count <= 60);
    CHECK_EQ(r->self.events.count % 2, 0);
    rig_free(r);
}

TEST_MAIN(RUN(anomalies, the_history_is_the_baseline_after_a_restart),
          RUN(anomalies, a_few_slow_requests_are_no_evidence),
          RUN(anomalies, a_day_of_flapping_makes_sixty_events))
