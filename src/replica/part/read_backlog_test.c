/* Reads go before committed entries, and must not starve them. */
#include "replica/part/testing/one_group.h"

static u64 written;

static bool is_applied_beside_reads(struct fixture *f)
{
    struct one *o = one_of(f);

    ask_as(o, PART_READ, "a", 0);
    turn(o);
    if (o->part->apply.target < written) return false;
    CHECK(part_applied(o->part) >= written);
    return true;
}

TEST(read_backlog, a_write_is_applied_although_each_turn_has_a_new_read)
{
    struct one *o = one_new();

    written = part_applied(o->part) + 1;
    ask(o, "a x", 0);
    fixture_run(&o->f, is_applied_beside_reads);
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST_MAIN(RUN(read_backlog, a_write_is_applied_although_each_turn_has_a_new_read))
