/* Which writes enter the log while space is short. */
#include "replica/part/part_internal.h"
#include "replica/part/testing/one_group.h"

static enum machine_growth next_growth;
static enum part_status last_status;

static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    (void)m, (void)e;
    return next_growth;
}

static void note_answer(void *context, const struct part_answer *a)
{
    last_status = a->status;
    ((struct one *)context)->answered++;
}

static struct machine *machine_new(struct store *store)
{
    static struct machine_ops ops;

    ops = texts_ops;
    ops.growth = growth;
    return texts_new(&ops, store, 1);
}

static void check_admits_from(struct part_space space, bool log_is_full, enum machine_growth first)
{
    struct one *o = one_with(machine_new);

    o->part->host.answer = note_answer;
    part_set_space(o->part, space);
    part_on_disk_full(o->part, log_is_full);
    for (next_growth = GROWTH_ADDS; next_growth <= GROWTH_FREES; next_growth++) {
        ask(o, "SET k v", 0);
        fixture_run(&o->f, has_answers);
        CHECK_EQ(last_status, next_growth >= first ? PART_DONE : PART_DISK_FULL);
    }
    one_free(o);
}

TEST(space, a_quorum_with_space_takes_every_write)
{
    check_admits_from((struct part_space){0}, false, GROWTH_ADDS);
}

TEST(space, full_disks_refuse_only_what_adds_bytes)
{
    check_admits_from((struct part_space){.lacks_quorum = true}, false, GROWTH_UNKNOWN);
}

TEST(space, the_last_working_space_is_not_for_writes_of_unknown_size)
{
    struct part_space space = {.lacks_quorum = true, .is_exhausted = true};

    check_admits_from(space, false, GROWTH_BOUNDED);
}

TEST(space, the_rest_of_a_full_log_is_for_deletes)
{
    check_admits_from((struct part_space){0}, true, GROWTH_FREES);
}

TEST_MAIN(RUN(space, a_quorum_with_space_takes_every_write),
          RUN(space, full_disks_refuse_only_what_adds_bytes),
          RUN(space, the_last_working_space_is_not_for_writes_of_unknown_size),
          RUN(space, the_rest_of_a_full_log_is_for_deletes))
