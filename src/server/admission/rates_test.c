#include "server/admission/rates.h"

#include "base/testing/test.h"

TEST(rates, allows_one_second_at_once_and_then_the_rate)
{
    struct rates r = {0};

    CHECK_EQ(rates_charge(&r, 7, 1024, 1024, 0), 0);
    CHECK_EQ(rates_charge(&r, 7, 1024, 512, 0), NANOS_SEC / 2);
    CHECK_EQ(rates_charge(&r, 8, 1024, 1024, 0), 0);
    CHECK_EQ(rates_charge(&r, 7, 1024, 2048, NANOS_SEC / 2), 2 * NANOS_SEC);
    CHECK_EQ(rates_charge(&r, 7, 1024, 2048, 3600 * NANOS_SEC),
             NANOS_SEC); /* idling saves no more */
    rates_done(&r);
}

TEST(rates, a_higher_rate_applies_to_the_debt)
{
    struct rates r = {0};

    CHECK_EQ(rates_charge(&r, 7, 1, 1024, 0), 1023 * NANOS_SEC);
    CHECK_EQ(rates_charge(&r, 7, 2048, 1024, 0), 0);
    rates_done(&r);
}

TEST(rates, more_keys_than_slots_erase_no_debt)
{
    struct rates r = {0};

    for (u64 i = 1; i <= RATES_PROBES; i++)
        CHECK_EQ(rates_charge(&r, i * RATES_SLOTS, 1024, 2048, 0), NANOS_SEC);
    CHECK(rates_charge(&r, 100ULL * RATES_SLOTS, 1024, 1024, 0) > 0);
    for (u64 i = 1; i <= RATES_PROBES; i++)
        CHECK(rates_charge(&r, i * RATES_SLOTS, 1024, 0, 0) >= NANOS_SEC);
    rates_done(&r);
}

TEST_MAIN(RUN(rates, allows_one_second_at_once_and_then_the_rate),
          RUN(rates, a_higher_rate_applies_to_the_debt),
          RUN(rates, more_keys_than_slots_erase_no_debt))
