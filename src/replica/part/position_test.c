/* The hold of a recovery point, in a group of one replica on a real log. */
#include "replica/part/position.h"

#include "replica/part/testing/one_group.h"

#define HOLD 7

static bool has_committed_more(struct fixture *f)
{
    struct one *o = one_of(f);

    turn(o);
    return raft_commit(part_raft(o->part)) > o->part->hold.last.index;
}

TEST(position, a_write_during_the_hold_commits_and_stays_invisible)
{
    struct one *o = one_new();
    struct part_position position;

    run(o, "a value");
    u64 before = part_applied(o->part);
    part_hold(o->part, HOLD, NANOS_NEVER);
    submit(o, 'b', 1);
    fixture_run(&o->f, has_committed_more);
    turn(o);
    CHECK_EQ(o->answered, 1);
    CHECK(part_end_hold(o->part, HOLD, &position));
    CHECK(position.flags & POSITION_IS_FENCED);
    CHECK_EQ(position.held.index, before);
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST(position, a_hold_that_has_lapsed_fences_nothing)
{
    struct one *o = one_new();
    struct part_position position;

    part_hold(o->part, HOLD, env_mono(o->f.env));
    run(o, "a value");
    (void)part_end_hold(o->part, HOLD + 1, &position);
    CHECK(!(position.flags & POSITION_IS_HELD));
    (void)part_end_hold(o->part, HOLD, &position);
    CHECK_EQ(position.flags & (POSITION_IS_HELD | POSITION_IS_FENCED), POSITION_IS_HELD);
    one_free(o);
}

TEST_MAIN(RUN(position, a_write_during_the_hold_commits_and_stays_invisible),
          RUN(position, a_hold_that_has_lapsed_fences_nothing))
