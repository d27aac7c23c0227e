#include "cli/chaos/schedule.h"

#include "base/testing/test.h"

TEST(schedule, each_round_has_every_chosen_kind_once)
{
    for (u32 kinds = 1; kinds < BIT(CHAOS_KINDS); kinds++) {
        struct chaos_options o = {.seed = kinds, .kinds = kinds, .fault_seconds = 4};
        u32 length = chaos_round_length(&o), seen = 0;
        for (u32 i = 0; i < 3 * length; i++) {
            struct chaos_step step;
            chaos_schedule_step(&o, 3, i, &step);
            seen |= BIT(step.kind);
            if ((i + 1) % length) continue;
            CHECK_EQ(seen, kinds);
            seen = 0;
        }
    }
}

TEST(schedule, a_majority_is_wanted_only_on_request)
{
    for (u32 i = 0; i < 500; i++) {
        struct chaos_options o = {.kinds = BIT(CHAOS_PAUSE), .fault_seconds = 30};
        u32 nodes = 3 + i % (NODE_MEMBERS_MAX - 2);
        struct chaos_step step;
        o.allows_majority = i % 5 == 0;
        chaos_schedule_step(&o, nodes, i, &step);
        CHECK(step.target_count >= 1 && step.target_count <= nodes);
        CHECK_EQ(2 * step.target_count >= nodes, o.allows_majority);
        CHECK(step.duration_ms <= CHAOS_FAULT_MS_MAX);
    }
}

static u64 fingerprint(u64 seed)
{
    struct chaos_options o = {.seed = seed, .kinds = BIT(CHAOS_KINDS) - 1, .fault_seconds = 4};
    u64 sum = 0;

    for (u32 i = 0; i < 12; i++) {
        struct chaos_step step;
        chaos_schedule_step(&o, 5, i, &step);
        sum = sum * 31 + step.kind + step.duration_ms + (u64)step.amount_ms + step.order[0];
    }
    return sum;
}

TEST(schedule, the_seed_repeats_it)
{
    CHECK_EQ(fingerprint(7), fingerprint(7));
    CHECK(fingerprint(7) != fingerprint(8));
}

TEST_MAIN(RUN(schedule, each_round_has_every_chosen_kind_once),
          RUN(schedule, a_majority_is_wanted_only_on_request), RUN(schedule, the_seed_repeats_it))
