/* A replica that is ahead of its disk. */
#include "replica/part/testing/one_group.h"

/* Nothing reaches the disk here, as nobody flushes the log. */
static void turns(struct one *o)
{
    bool more = false;
    for (u32 i = 0; i < 3; i++) CHECK_OK(part_turn(o->part, &more));
}

TEST(ahead, entries_are_applied_before_they_are_on_disk_and_told_when_they_are)
{
    struct one *o = one_new();
    u64 before;

    o->part->options.has_siblings = true;
    part_set_ahead(o->part, true);
    before = part_applied(o->part);
    ask(o, "a x", 0);
    turns(o);
    CHECK_EQ(part_applied(o->part), before + 1);
    CHECK_EQ(part_durable(o->part), before);
    ask_as(o, PART_READ, "a", 0); /* who sees it waits, too */
    turns(o);
    CHECK_EQ(o->answered, 0);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(part_durable(o->part), before + 1);
    ask_as(o, PART_READ, "a", 0);
    turns(o);
    CHECK_EQ(o->answered, 3);
    one_free(o);
}

TEST_MAIN(RUN(ahead, entries_are_applied_before_they_are_on_disk_and_told_when_they_are))
