/* One test for each rule of the offsets that a transaction commits. */
#include "base/testing/test.h"
#include "model/coordinator/testing/transactions.h"

#define MINUTE_MS ((u64)60000)

#define IN_SERIAL(n) (&(struct producer){.is.id = 7, .serial = (n)})

TEST(staged, offsets_are_unstable_until_their_marker)
{
    for (u32 commits = 0; commits < 2; commits++) {
        struct fixture *f = fixture_new();

        commit(f, OUTSIDER, 1);
        CHECK_EQ(stage(f, IN_SERIAL(1), 5), COORDINATOR_OK);
        CHECK_EQ(stage_as(f, OUTSIDER, IN_SERIAL(1), 2, 9), COORDINATOR_OK);
        CHECK_EQ(stage(f, IN_SERIAL(1), 6), COORDINATOR_OK);
        fixture_fail_over(f);
        CHECK_EQ(committed(f), 1);
        CHECK_EQ(unstable(f), BIT(0) | BIT(2));
        CHECK_EQ(end_staged(f, IN_SERIAL(1), commits), COORDINATOR_OK);
        CHECK_EQ(committed(f), commits ? 6 : 1);
        CHECK_EQ(fixture_group(f)->offset_count, 1 + commits);
        CHECK_EQ(unstable(f), 0);
        fixture_free(f);
    }
}

TEST(staged, offsets_of_an_ended_serial_are_refused)
{
    struct fixture *f = fixture_new();

    end_staged(f, IN_SERIAL(2), true);
    fixture_fail_over(f);
    CHECK_EQ(stage(f, IN_SERIAL(1), 5), COORDINATOR_WRONG_STATE);
    CHECK_EQ(stage(f, IN_SERIAL(2), 5), COORDINATOR_WRONG_STATE);
    CHECK_EQ(stage(f, IN_SERIAL(0), 5), COORDINATOR_MALFORMED);
    CHECK(!unstable(f) && committed(f) == -1);
    fixture_free(f);
}

TEST(staged, offsets_end_only_by_the_marker_of_their_serial)
{
    struct fixture *f = fixture_new();

    stage(f, IN_SERIAL(2), 5);
    CHECK_EQ(end_staged(f, IN_SERIAL(1), true), COORDINATOR_OK);
    CHECK_EQ(end_staged(f, IN_SERIAL(3), true), COORDINATOR_COMPLETING);
    CHECK_EQ(stage(f, IN_SERIAL(3), 6), COORDINATOR_COMPLETING);
    CHECK_EQ(end_staged(f, &(struct producer){.is.id = 8, .serial = 2}, true), COORDINATOR_OK);
    CHECK(unstable(f) && committed(f) == -1);
    end_staged(f, IN_SERIAL(2), true);
    CHECK_EQ(committed(f), 5);
    fixture_free(f);
}

TEST(staged, offsets_do_not_replace_a_later_commit)
{
    struct fixture *f = fixture_new();

    stage(f, IN_SERIAL(1), 5);
    fixture_pass(f, 1);
    commit(f, OUTSIDER, 8);
    end_staged(f, IN_SERIAL(1), true);
    CHECK_EQ(committed(f), 8);
    fixture_free(f);
}

TEST(staged, offsets_are_fenced_only_if_they_name_a_member)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    rebalance(f, c, 1);
    struct client old = c[0];
    rebalance(f, c, 2);
    CHECK_EQ(stage_as(f, &old, IN_SERIAL(1), 0, 5), COORDINATOR_WRONG_GENERATION);
    CHECK_EQ(stage_as(f, &c[0], IN_SERIAL(1), 1, 5), COORDINATOR_OK);
    CHECK_EQ(stage_as(f, OUTSIDER, IN_SERIAL(1), 2, 5), COORDINATOR_OK);
    CHECK_EQ(unstable(f), BIT(1) | BIT(2));
    fixture_free(f);
}

TEST(staged, offsets_go_with_their_group)
{
    struct fixture *f = fixture_new();
    struct coordinator_request other = {COORDINATOR_FETCH, STR("f"), .epoch = -1};

    stage(f, IN_SERIAL(1), 5);
    CHECK(fixture_read(f, other) == COORDINATOR_OK && !f->reply.member.len);
    CHECK_EQ(fixture_write(f, request_of(OUTSIDER, COORDINATOR_DELETE)), COORDINATOR_OK);
    CHECK_EQ(unstable(f), 0);
    CHECK_EQ(end_staged(f, IN_SERIAL(1), true), COORDINATOR_OK);
    CHECK(!fixture_group(f));
    fixture_free(f);
}

TEST(staged, offsets_go_with_their_partition_or_topic)
{
    struct fixture *f = fixture_new();
    struct coordinator_partition second = coordinator_partition_of((u8[16]){1}, 2);
    struct coordinator_request deletion = request_of(OUTSIDER, COORDINATOR_DELETE_OFFSETS);

    stage(f, IN_SERIAL(1), 5);
    stage_as(f, OUTSIDER, IN_SERIAL(1), 2, 9);
    deletion.epoch = fixture_group(f)->is.epoch;
    deletion.deleted = str_from(&second, sizeof second);
    CHECK_EQ(fixture_write(f, deletion), COORDINATOR_OK);
    fixture_fail_over(f);
    CHECK_EQ(unstable(f), BIT(0));
    end_staged(f, IN_SERIAL(1), true);
    CHECK(committed(f) == 5 && fixture_group(f)->offset_count == 1);

    stage(f, IN_SERIAL(2), 6);
    fixture_write(
        f, (struct coordinator_request){COORDINATOR_FORGET_TOPIC, .forget = {{1}, UINT64_MAX}});
    CHECK_EQ(unstable(f), 0);
    end_staged(f, IN_SERIAL(2), true);
    CHECK_EQ(committed(f), -1);
    fixture_free(f);
}

TEST(staged, rows_expire_only_after_their_marker)
{
    struct fixture *f = fixture_new();

    stage(f, IN_SERIAL(1), 5);
    fixture_pass(f, 60 * MINUTE_MS);
    CHECK_EQ(unstable(f), BIT(0));
    end_staged(f, IN_SERIAL(1), true);
    CHECK_EQ(committed(f), 5);
    fixture_pass(f, 14 * MINUTE_MS);
    CHECK_EQ(stage(f, IN_SERIAL(1), 6), COORDINATOR_WRONG_STATE);
    fixture_pass(f, 2 * MINUTE_MS);
    fixture_fail_over(f);
    CHECK_EQ(f->m->ops->bytes(f->m), 0);
    fixture_free(f);
}

TEST_MAIN(RUN(staged, offsets_are_unstable_until_their_marker),
          RUN(staged, offsets_of_an_ended_serial_are_refused),
          RUN(staged, offsets_end_only_by_the_marker_of_their_serial),
          RUN(staged, offsets_do_not_replace_a_later_commit),
          RUN(staged, offsets_are_fenced_only_if_they_name_a_member),
          RUN(staged, offsets_go_with_their_group),
          RUN(staged, offsets_go_with_their_partition_or_topic),
          RUN(staged, rows_expire_only_after_their_marker))
