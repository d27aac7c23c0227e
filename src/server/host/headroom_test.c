/* The thresholds of a disk that fills up. */
#include "server/host/headroom.h"

#include "base/testing/test.h"

static struct headroom at(u64 free_mib, u64 reserve_mib, u64 rows_mib, bool was_low)
{
    struct disk_usage u = {.size = (u64)100000 * MIB,
                           .free = free_mib * MIB,
                           .reserve = reserve_mib * MIB,
                           .reserve_min = 12 * MIB,
                           .rows = rows_mib * MIB,
                           .log_file = 64 * MIB};

    return headroom_of(&u, was_low);
}

TEST(headroom, the_reserve_grows_only_near_the_end_of_the_disk_and_with_the_data)
{
    CHECK_EQ(at(7000, 12, 50000, false).working_bytes, 0);
    CHECK_EQ(at(5000, 12, 50000, false).reserve_bytes, 1036 * MIB);
    CHECK_EQ(at(5000, 12, 0, false).reserve_bytes, 28 * MIB);
    CHECK(!at(200, 12, 0, false).is_low);
}

TEST(headroom, a_disk_is_tight_then_low_then_exhausted)
{
    CHECK(!at(2200, 1036, 50000, false).is_tight);
    CHECK(at(1100, 1036, 50000, false).is_tight);
    CHECK(!at(1100, 1036, 50000, false).is_low);
    CHECK(at(1100, 1036, 50000, true).is_low);
    CHECK(at(0, 1036, 50000, false).is_low);
    CHECK(!at(0, 1036, 50000, true).is_exhausted);
    CHECK(at(500, 4, 50000, true).is_exhausted);
    CHECK_EQ(at(500, 4, 50000, true).log, WAL_RECYCLES);
}

TEST(headroom, lent_space_does_not_end_the_shortage_and_is_taken_back)
{
    struct headroom h = at(2000, 4, 50000, false);

    CHECK(h.is_low);
    CHECK_EQ(h.reserve_bytes, 1036 * MIB);
}

TEST_MAIN(RUN(headroom, the_reserve_grows_only_near_the_end_of_the_disk_and_with_the_data),
          RUN(headroom, a_disk_is_tight_then_low_then_exhausted),
          RUN(headroom, lent_space_does_not_end_the_shortage_and_is_taken_back))
