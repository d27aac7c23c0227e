#include "algorithms/balance/latency.h"

#include "base/prng.h"
#include "base/testing/test.h"

#define MS       NANOS_MS
#define BACKENDS 3

struct pool {
    struct latency backends[BACKENDS];
    nanos takes[BACKENDS];
    bool fails[BACKENDS];
    u32 count, served[BACKENDS];
    nanos now;
};

/* One request at a time, one in each millisecond. */
static void serve(struct pool *p, u32 requests)
{
    struct latency *candidates[BACKENDS];
    struct prng prng;

    prng_init(&prng, 1, 1);
    for (u32 i = 0; i < BACKENDS; i++) {
        candidates[i] = &p->backends[i];
        p->served[i] = 0;
    }
    for (u32 r = 0; r < requests; r++) {
        u32 i = latency_choose(candidates, p->count, prng_next(&prng), p->now += MS);
        latency_begin(candidates[i]);
        (p->fails[i] ? latency_fail : latency_end)(candidates[i], p->takes[i], p->now);
        p->served[i]++;
    }
}

TEST(latency, the_slowest_backend_gets_only_probes)
{
    struct pool p = {.count = 3, .takes = {50 * MS, MS, 2 * MS}};

    serve(&p, 30000);
    CHECK(p.served[0] >= 2);
    CHECK(p.served[0] <= 6);
    CHECK(p.served[1] > 19000); /* it is in two pairs of three */
    CHECK(p.served[2] > 9000);
}

TEST(latency, a_backend_that_fails_fast_attracts_nothing)
{
    struct pool p = {.count = 2, .takes = {1000, 20 * MS}, .fails = {true}};

    serve(&p, 10000);
    CHECK(p.served[0] <= 2);
}

TEST(latency, a_backend_that_has_recovered_is_used_again)
{
    struct pool p = {.count = 2, .takes = {MS, 5 * MS}, .fails = {true}};

    serve(&p, 100);
    p.fails[0] = false;
    serve(&p, 30000);
    serve(&p, 1000);
    CHECK(p.served[0] > 990);
}

TEST(latency, active_requests_spread_in_inverse_proportion_to_latency)
{
    struct latency fast = {0}, slow = {0}, *both[] = {&fast, &slow};

    latency_sample(&fast, MS, 0);
    latency_sample(&slow, 3 * MS, 0);
    for (u32 i = 0; i < 398; i++) latency_begin(both[latency_choose(both, 2, i, 0)]);
    CHECK_EQ(fast.active, 299);
    CHECK_EQ(slow.active, 99);
}

TEST(latency, a_backend_that_hangs_does_not_look_better_with_time)
{
    struct latency known = {0}, unknown = {0};

    latency_sample(&known, 10 * MS, 0);
    CHECK_EQ(latency_cost(&known, LATENCY_HALF_LIFE), 5 * MS);
    CHECK_EQ(latency_cost(&unknown, 0), 0);
    latency_begin(&known);
    latency_begin(&unknown);
    CHECK_EQ(latency_cost(&known, 100 * LATENCY_HALF_LIFE), 20 * MS);
    CHECK_EQ(latency_cost(&unknown, 0), 2 * LATENCY_FAILURE);
    latency_cancel(&unknown);
    CHECK_EQ(latency_cost(&unknown, 0), 0);
}

TEST(latency, extreme_inputs_do_not_overflow)
{
    struct latency l = {0};

    latency_sample(&l, 0, NANOS_SEC);
    CHECK_EQ(l.average, 1);
    latency_sample(&l, UINT64_MAX, 0); /* and a clock that went back */
    l.active = UINT32_MAX;
    CHECK(latency_cost(&l, UINT64_MAX) > l.average);
}

TEST_MAIN(RUN(latency, the_slowest_backend_gets_only_probes),
          RUN(latency, a_backend_that_fails_fast_attracts_nothing),
          RUN(latency, a_backend_that_has_recovered_is_used_again),
          RUN(latency, active_requests_spread_in_inverse_proportion_to_latency),
          RUN(latency, a_backend_that_hangs_does_not_look_better_with_time),
          RUN(latency, extreme_inputs_do_not_overflow))
