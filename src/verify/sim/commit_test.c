/* What `quorate sim --commit` is there to show. */
#include "verify/sim/commit.h"

#include "base/testing/test.h"

TEST(commit, in_three_phases_two_sides_of_a_cut_decide_differently)
{
    u32 split = 0;

    for (u64 seed = 1; seed <= 50; seed++) {
        struct commit_end end = commit_run(COMMIT_THREE_PHASES, COMMIT_CUT, seed, NULL);
        split += end.committed && end.aborted;
    }
    CHECK(split > 0);
}

TEST(commit, in_two_phases_all_decide_the_same_but_some_wait_for_the_others)
{
    bool waited = false;

    for (u64 seed = 1; seed <= 2000; seed++) {
        struct commit_end end = commit_run(COMMIT_TWO_PHASES, COMMIT_CUT, seed, NULL);
        CHECK(!end.committed || !end.aborted);
        CHECK(!end.unsure);
        waited |= end.locked >= 500 * NANOS_MS;
    }
    CHECK(waited);
}

TEST(commit, after_a_crash_of_the_coordinator_two_phases_block_and_three_finish)
{
    u32 blocked = 0, committed = 0, aborted = 0;

    for (u64 seed = 1; seed <= 2000; seed++) {
        struct commit_end two = commit_run(COMMIT_TWO_PHASES, COMMIT_CRASH, seed, NULL);
        struct commit_end three = commit_run(COMMIT_THREE_PHASES, COMMIT_CRASH, seed, NULL);
        CHECK(!two.committed || !two.aborted);
        CHECK(!three.committed || !three.aborted);
        CHECK(!three.unsure);
        committed += three.committed != 0;
        aborted += three.aborted != 0;
        if (!two.unsure) continue;
        blocked++;
        CHECK_EQ((three.committed | three.aborted) & two.unsure, two.unsure);
    }
    CHECK(blocked > 0);
    CHECK(committed > 0);
    CHECK(aborted > 0);
}

TEST_MAIN(RUN(commit, after_a_crash_of_the_coordinator_two_phases_block_and_three_finish),
          RUN(commit, in_three_phases_two_sides_of_a_cut_decide_differently),
          RUN(commit, in_two_phases_all_decide_the_same_but_some_wait_for_the_others))
