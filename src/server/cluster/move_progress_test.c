#include "base/testing/test.h"
#include "server/cluster/move_progress.h"

static void see(struct move_progress *p, u64 second, u64 bytes_running)
{
    struct core_plan plan = {.moves_running = bytes_running > 0, .bytes_running = bytes_running};

    move_progress_see_plan(p, &plan, second * NANOS_SEC);
}

TEST(move_progress, counts_moves_that_end_as_others_begin)
{
    struct move_progress p = {0};

    see(&p, 100, 0);
    move_progress_start(&p, 50, 100 * NANOS_SEC);
    see(&p, 101, 50);
    CHECK_EQ(p.moved_bytes, 0);
    move_progress_start(&p, 50, 101 * NANOS_SEC);
    see(&p, 102, 50);
    CHECK_EQ(p.moved_bytes, 50);
    CHECK_EQ(p.began_at, 100 * NANOS_SEC);
}

TEST(move_progress, counts_the_moves_of_others_and_forgets_after_a_gap)
{
    struct move_progress p = {0};

    see(&p, 100, 70);
    see(&p, 101, 90);
    see(&p, 102, 0);
    CHECK_EQ(p.moved_bytes, 90);
    see(&p, 112, 0);
    CHECK(p.moved_bytes == 0 && p.began_at == 0);
}

TEST_MAIN(RUN(move_progress, counts_moves_that_end_as_others_begin),
          RUN(move_progress, counts_the_moves_of_others_and_forgets_after_a_gap))
