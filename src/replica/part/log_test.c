/* When a follower's replies leave. */
#include "replica/part/testing/log_fixture.h"

/* The inbox of a suspended turn delivers frames between the end of a log write and the next turn. */
TEST(log, no_reply_leaves_before_raft_knows_that_the_entry_is_durable)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    append_one(&x);
    CHECK_OK(rig_settle(x.rig));

    append_one(&x);
    CHECK_EQ(raft_durable(x.part->raft), 0);
    CHECK_EQ(x.sent, 0);

    CHECK_OK(log_advance(x.part));
    CHECK_EQ(raft_durable(x.part->raft), 1);
    CHECK(x.sent > 0);
    done(&x);
}

TEST_MAIN(RUN(log, no_reply_leaves_before_raft_knows_that_the_entry_is_durable))
