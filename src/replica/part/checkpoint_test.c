/* What a checkpoint says of its moment, and what it leaves to the next one. */
#include "replica/part/testing/one_group.h"

static bool has_no_checkpoint(struct fixture *f)
{
    struct one *o = one_of(f);

    turn(o);
    return !o->part->checkpoint.running && !store_checkpoint_running(o->part->store);
}

static void checkpoint(struct one *o)
{
    part_checkpoint(o->part);
    turn(o);
    CHECK(o->part->checkpoint.running);
    fixture_run(&o->f, has_no_checkpoint);
}

static void members_of_marker(struct one *o, struct raft_config *out)
{
    struct buf marker = {0};
    bool found;

    CHECK_OK(store_local_get(o->part->store, ROW_MARKER, STR(""), &marker, &found));
    CHECK(found);
    struct reader r = reader_of(buf_str(&marker));
    reader_str(&r, 1 + 8 + 8);
    u32 bytes = reader_u32(&r);
    CHECK_OK(raft_config_decode(reader_str(&r, bytes), out));
    buf_done(&marker);
}

/* The change may yet be taken back: who starts from the marker, or is sent it, would count by members that never were. */
TEST(checkpoint, the_members_of_a_marker_are_those_of_its_entries)
{
    struct one *o = one_new();
    struct raft_config target = *raft_config(part_raft(o->part)), found = {0};
    struct raft_member learner = {.id = 2, .node = 2, .roles = RAFT_LEARNER};
    struct part_waiter nobody = {0};

    submit(o, 'a', 1);
    fixture_run(&o->f, has_answers);
    raft_config_put(&target, &learner);
    target.next = 3;
    part_change_members(o->part, &target, &nobody);
    CHECK_EQ(raft_config(part_raft(o->part))->count, 2); /* in effect, and not committed */
    checkpoint(o);
    members_of_marker(o, &found);
    CHECK_EQ(found.count, 1);
    fixture_run(&o->f, has_no_checkpoint);
    submit(o, 'b', 1);
    fixture_run(&o->f, has_answers);
    checkpoint(o);
    members_of_marker(o, &found);
    CHECK_EQ(found.count, 2);
    one_free(o);
}

/* It would delete pages that they have yet to read. */
TEST(checkpoint, waits_for_readers_of_the_state_as_it_was)
{
    struct one *o = one_new();

    submit(o, 'a', 1);
    fixture_run(&o->f, has_answers);
    CHECK(store_moment(o->part->store));
    part_checkpoint(o->part);
    turn(o);
    CHECK(!o->part->checkpoint.running);
    store_moment_end(o->part->store);
    checkpoint(o);
    one_free(o);
}

TEST(checkpoint, entries_that_all_members_have_leave_memory_before_it)
{
    struct one *o = one_new();

    submit(o, 'a', 1);
    fixture_run(&o->f, has_answers);
    checkpoint(o);
    u64 marker = part_marker(o->part);
    submit(o, 'b', 10000);
    fixture_run(&o->f, has_answers);
    turn(o);
    CHECK(raft_log_bytes(part_raft(o->part)) > o->part->options.log_bytes_keep / 2);
    CHECK(raft_tail_bytes(part_raft(o->part)) <= o->part->options.log_bytes_keep / 2);
    CHECK_EQ(part_marker(o->part), marker);

    shipping_begin(o->part, 9); /* a snapshot of what the log goes on from, and not of less */
    turn(o);                    /* asks for it, */
    turn(o);                    /* and it begins */
    CHECK(o->part->checkpoint.running);
    fixture_run(&o->f, has_no_checkpoint);
    CHECK(part_marker(o->part) >= raft_first(part_raft(o->part)).index);
    one_free(o);
}

static bool counts_in_memory(struct fixture *f)
{
    turn(one_of(f));
    return part_durability(one_of(f)->part).memory;
}

static struct one *one_with_held_checkpoint(void)
{
    struct one *o = one_new();

    part_set_memory(o->part, true);
    fixture_run(&o->f, counts_in_memory);
    submit(o, 'a', 1);
    while (!has_answers(&o->f)) continue; /* no event is taken, so no write of the log ends */
    part_checkpoint(o->part);
    turn(o);
    CHECK(part_durable(o->part) < part_applied(o->part));
    CHECK(o->part->checkpoint.held);
    return o;
}

TEST(checkpoint, waits_for_the_log_where_entries_count_in_memory)
{
    struct one *o = one_with_held_checkpoint();

    fixture_run(&o->f, has_no_checkpoint);
    CHECK_EQ(part_marker(o->part), part_applied(o->part));
    one_free(o);
}

/* Like the end of a suspended turn, or the turn of a merged replica: Raft takes no step. */
static bool has_ended_without_raft(struct fixture *f)
{
    struct one *o = one_of(f);

    wal_flush(o->wal, env_mono(f->env));
    env_wake_at(f->env, env_mono(f->env) + NANOS_MS);
    checkpoint_start_held(o->part);
    return !o->part->checkpoint.running;
}

TEST(checkpoint, may_end_before_raft_hears_of_the_log_write)
{
    struct one *o = one_with_held_checkpoint();

    fixture_run(&o->f, has_ended_without_raft);
    CHECK_EQ(part_marker(o->part), part_applied(o->part));
    CHECK_EQ(part_durable(o->part), part_applied(o->part));
    one_free(o);
}

static void count_session(void *context, str id, str value)
{
    (void)id, (void)value;
    ++*(u32 *)context;
}

static u32 sessions_in_store(struct one *o)
{
    u32 count = 0;

    CHECK_OK(store_local_each(o->part->store, ROW_SESSION, count_session, &count));
    return count;
}

TEST(checkpoint, sessions_of_one_that_found_no_space_are_in_the_next)
{
    struct one *o = one_new();
    struct entry open = {.op = ENTRY_SESSION_OPEN, .hlc = 1, .session.bytes = {7}};

    submit(o, 'a', 1);
    fixture_run(&o->f, has_answers);
    CHECK(session_open(o->part->sessions, &open, 60000));
    kvs_image_fail(o->image, ERR_NO_SPACE);
    checkpoint(o);
    CHECK_EQ(sessions_in_store(o), 0);
    kvs_image_fail(o->image, OK);
    o->part->checkpoint.retry_at = 0;
    checkpoint(o);
    CHECK_EQ(sessions_in_store(o), 1);
    one_free(o);
}

TEST(checkpoint, a_replica_fits_its_log_into_its_share)
{
    struct one *o = one_new();
    u64 share = 16 * KIB;

    submit(o, 'a', 2000);
    fixture_run(&o->f, has_answers);
    CHECK(raft_tail_bytes(o->part->raft) > 4 * share);
    CHECK_EQ(part_stats(o->part)->checkpoints, 0);
    part_set_tail_share(o->part, share);
    submit(o, 'b', 1);
    fixture_run(&o->f, has_answers);
    CHECK(part_stats(o->part)->tail_full > 0); /* the write waited for the checkpoint */
    CHECK(part_tail_demand(o->part) < share);
    one_free(o);
}

TEST(checkpoint, a_follower_that_takes_a_snapshot_keeps_its_log_beyond_the_share)
{
    struct one *o = one_new();

    submit(o, 'a', 1);
    fixture_run(&o->f, has_answers);
    checkpoint(o);
    shipping_begin(o->part, 9);
    turn(o);
    part_set_tail_share(o->part, 16 * KIB);
    for (char letter = 'b'; letter <= 'c'; letter++) {
        submit(o, letter, 2000);
        fixture_run(&o->f, has_answers);
    }
    CHECK(raft_first(o->part->raft).index <= o->part->shipping.out[0].index);
    one_free(o);
}

TEST_MAIN(RUN(checkpoint, a_follower_that_takes_a_snapshot_keeps_its_log_beyond_the_share),
          RUN(checkpoint, a_replica_fits_its_log_into_its_share),
          RUN(checkpoint, the_members_of_a_marker_are_those_of_its_entries),
          RUN(checkpoint, entries_that_all_members_have_leave_memory_before_it),
          RUN(checkpoint, waits_for_the_log_where_entries_count_in_memory),
          RUN(checkpoint, may_end_before_raft_hears_of_the_log_write),
          RUN(checkpoint, waits_for_readers_of_the_state_as_it_was),
          RUN(checkpoint, sessions_of_one_that_found_no_space_are_in_the_next))
