#include "server/host/parts.h"

#include "base/testing/test.h"

TEST(parts, the_loop_does_not_sleep_while_a_partition_has_work)
{
    struct env env = {0};
    struct parts *ps = parts_new(&env, NULL, MIB, &(struct part_host){0}, &(struct parts_ways){0});
    struct partition h = {0};

    list_init(&h.turn.ready);
    CHECK_EQ(parts_deadline(ps), NANOS_NEVER);
    parts_touch(ps, &h);
    CHECK_EQ(parts_deadline(ps), 0);
    list_remove(&h.turn.ready);
    parts_free(ps);
}

TEST_MAIN(RUN(parts, the_loop_does_not_sleep_while_a_partition_has_work))
