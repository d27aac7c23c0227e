/* What a leader makes of the cluster's time, of a log that is ahead of it, and of how long requests were under way. */
#include "replica/part/testing/one_group.h"

#include "base/bytes.h"

#define SECOND_US 1000000ull
#define HOUR_US   (3600 * SECOND_US)

static u64 common_us; /* 0: not known */
static u32 level;

static u64 time_of_cluster(void *context, u64 past_us, bool *exact)
{
    (void)context, (void)past_us;
    *exact = true;
    return common_us;
}

static u32 level_of_cluster(void *context)
{
    (void)context;
    return level;
}

struct seen { /* the latest entry that was applied */
    struct entry e;
};

static void note(void *context, u64 index, u64 term, str entry, str reply)
{
    struct seen *s = context;

    (void)index, (void)term, (void)reply;
    if (entry.len) CHECK_OK(entry_decode(entry, &s->e)); /* its body is gone when this returns */
}

static struct one *begin(struct seen *s, u32 at_level)
{
    struct one *o = one_new();

    common_us = env_wall_us(o->f.env);
    level = at_level;
    o->part->host.time_us = time_of_cluster;
    o->part->host.level = level_of_cluster;
    *s = (struct seen){0};
    part_observe(o->part, note, s);
    return o;
}

/* The leader's time, since the one that the state told then. */
static u64 since_us(struct one *o, u64 then_us) { return stamp_time_us(o->part) - then_us; }

static bool is_mended(struct fixture *f)
{
    turn(one_of(f));
    return machine_ahead_us(part_machine(one_of(f)->part)) != 0;
}

TEST(stamp, entries_get_the_apply_rules_of_the_clusters_level)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    run(o, "before 1");
    CHECK_EQ(s.e.apply_ver, ENTRY_APPLY_VER);
    level = 3;
    run(o, "after 1");
    CHECK_EQ(s.e.apply_ver, ENTRY_APPLY_VER_2);
    one_free(o);
}

TEST(stamp, a_leader_that_does_not_know_the_level_keeps_the_rules_of_the_sender)
{
    struct seen s;
    struct one *o = begin(&s, 1);
    struct rcbuf *entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER_2});

    stamp_entry(o->part, entry, common_us, env_mono(o->f.env));
    CHECK_EQ(entry_apply_ver(entry->data), ENTRY_APPLY_VER_2);
    rcbuf_unref(entry);
    entry = entry_make(&(struct entry){0});
    stamp_entry(o->part, entry, common_us, env_mono(o->f.env));
    CHECK_EQ(entry_apply_ver(entry->data), ENTRY_APPLY_VER);
    rcbuf_unref(entry);
    one_free(o);
}

TEST(stamp, behind_a_stamp_from_the_future_time_is_right_again)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    run(o, "before 1");
    u64 before_us = machine_time_us(part_machine(o->part));
    common_us += 2 * HOUR_US; /* for a moment the cluster had another time */
    run(o, "then 1");
    u64 future = s.e.hlc;
    common_us -= 2 * HOUR_US;
    fixture_run(&o->f, is_mended);
    run(o, "after 1");
    u64 after_us = machine_time_us(part_machine(o->part));
    CHECK(s.e.hlc > future); /* stamps do not go back */
    CHECK(since_us(o, before_us) < 2 * SECOND_US);
    CHECK(since_us(o, after_us) < SECOND_US);
    common_us += 2 * SECOND_US;
    CHECK(since_us(o, after_us) >= SECOND_US);
    CHECK(since_us(o, before_us) > 1999 * SECOND_US / 1000); /* to the millisecond */
    CHECK(since_us(o, before_us) < 4 * SECOND_US);
    one_free(o);
}

TEST(stamp, a_wrong_time_that_stamped_nothing_leaves_nothing)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    run(o, "before 1");
    common_us += 2 * HOUR_US;
    (void)stamp_time_us(o->part); /* somebody reads */
    common_us -= HOUR_US;
    turn(o);
    run(o, "after 1");
    CHECK_EQ(machine_ahead_us(part_machine(o->part)), 0);
    CHECK(machine_time_us(part_machine(o->part)) - common_us < 10 * SECOND_US);
    one_free(o);
}

TEST(stamp, before_the_cluster_allows_that_time_goes_on_from_the_future)
{
    struct seen s;
    struct one *o = begin(&s, 1);

    common_us += 2 * HOUR_US;
    run(o, "then 1");
    common_us -= 2 * HOUR_US;
    run(o, "after 1");
    u64 after_us = machine_time_us(part_machine(o->part));
    CHECK_EQ(machine_ahead_us(part_machine(o->part)), 0);
    CHECK(since_us(o, after_us) < SECOND_US);
    o->part->stamp.pace.at -= 2 * NANOS_SEC; /* two seconds pass */
    CHECK(since_us(o, after_us) >= SECOND_US);
    CHECK(part_ahead_us(o->part) > 2 * HOUR_US - 10 * SECOND_US);
    level = 2;
    fixture_run(&o->f, is_mended);
    CHECK(part_ahead_us(o->part) < SECOND_US);
    one_free(o);
}

/* The one that said so is gone, and nothing of it is applied yet. */
TEST(stamp, a_new_leader_finds_in_its_log_how_far_stamps_are_ahead)
{
    struct seen s;
    struct one *o = begin(&s, 2);
    struct part *p = o->part;

    common_us += 2 * HOUR_US;
    run(o, "then 1");
    common_us -= 2 * HOUR_US;
    u64 last = raft_last(p->raft).index;
    ask(o, "after 1", entry_first_of_age(0));
    for (u32 i = 0; i < 100 && raft_last(p->raft).index < last + 2; i++) turn(o); /* the TICK, and the write behind it */
    CHECK_EQ(raft_last(p->raft).index, last + 2);
    CHECK_EQ(machine_ahead_us(p->machine), 0);
    u64 ahead_us = p->stamp.ahead_us;
    CHECK(ahead_us > HOUR_US);
    p->stamp.ahead_us = 0;
    stamp_on_became_leader(p);
    CHECK_EQ(p->stamp.ahead_us, ahead_us);
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST(stamp, nothing_is_stamped_before_the_time_is_known)
{
    struct seen s;
    struct one *o = begin(&s, 2);
    u64 now = common_us;

    u64 last = raft_last(part_raft(o->part)).index;
    common_us = 0;
    ask(o, "a 1", entry_first_of_age(0));
    for (u32 i = 0; i < 50; i++) turn(o);
    CHECK_EQ(raft_last(part_raft(o->part)).index, last);
    common_us = now;
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST(stamp, nothing_is_read_before_the_time_is_known)
{
    struct seen s;
    struct one *o = begin(&s, 2);
    u64 now = common_us;

    common_us = 0;
    ask_as(o, PART_READ, "a", 0);
    for (u32 i = 0; i < 50; i++) turn(o);
    CHECK_EQ(o->answered, 0);
    common_us = now;
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST(stamp, a_request_is_as_old_as_its_gateway_says)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    ask(o, "a 1", entry_first_of_age(7 * SECOND_US));
    fixture_run(&o->f, has_answers);
    CHECK_EQ(s.e.hlc - s.e.first_hlc, hlc_from_us(7 * SECOND_US));
    /* Of level 1: by its wall clock. Hours are no age of a request. */
    ask(o, "a 1", hlc_from_us(common_us - 3 * SECOND_US));
    fixture_run(&o->f, has_answers);
    CHECK(hlc_us(s.e.hlc - s.e.first_hlc) >= 3 * SECOND_US);
    CHECK(hlc_us(s.e.hlc - s.e.first_hlc) < 4 * SECOND_US);
    ask(o, "a 1", hlc_from_us(common_us - 2 * HOUR_US));
    fixture_run(&o->f, has_answers);
    CHECK_EQ(s.e.hlc, s.e.first_hlc);
    one_free(o);
}

/* Its session may be gone by then, and with it what it knew: it must not look younger than that. */
TEST(stamp, a_request_from_before_a_jump_of_time_is_older_than_that)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    run(o, "a 1");
    common_us += 3 * HOUR_US;
    run(o, "a 2");
    CHECK_EQ(s.e.hlc, s.e.first_hlc);
    ask(o, "a 3", entry_first_of_age(2 * SECOND_US));
    fixture_run(&o->f, has_answers);
    CHECK(hlc_us(s.e.hlc - s.e.first_hlc) >= 3 * HOUR_US);
    one_free(o);
}

static bool wrong;

static bool is_wrong(void *context, replica_id id)
{
    (void)context, (void)id;
    return wrong;
}

TEST(stamp, a_leader_whose_clock_is_wrong_tries_to_hand_over_until_it_is_right)
{
    struct seen s;
    struct one *o = begin(&s, 2);

    o->part->host.clock_is_wrong = is_wrong;
    wrong = true;
    run(o, "a 1"); /* nobody else can lead yet */
    CHECK(stamp_deadline(o->part) != NANOS_NEVER);
    wrong = false;
    run(o, "a 2");
    CHECK_EQ(stamp_deadline(o->part), NANOS_NEVER);
    one_free(o);
}

TEST_MAIN(RUN(stamp, entries_get_the_apply_rules_of_the_clusters_level),
          RUN(stamp, a_leader_that_does_not_know_the_level_keeps_the_rules_of_the_sender),
          RUN(stamp, a_leader_whose_clock_is_wrong_tries_to_hand_over_until_it_is_right),
          RUN(stamp, behind_a_stamp_from_the_future_time_is_right_again),
          RUN(stamp, a_wrong_time_that_stamped_nothing_leaves_nothing),
          RUN(stamp, a_new_leader_finds_in_its_log_how_far_stamps_are_ahead),
          RUN(stamp, before_the_cluster_allows_that_time_goes_on_from_the_future),
          RUN(stamp, nothing_is_stamped_before_the_time_is_known),
          RUN(stamp, nothing_is_read_before_the_time_is_known),
          RUN(stamp, a_request_is_as_old_as_its_gateway_says),
          RUN(stamp, a_request_from_before_a_jump_of_time_is_older_than_that))
