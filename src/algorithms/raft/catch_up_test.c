#include "algorithms/raft/testing/raft_fixture.h"

/* The log is 1/1 .. 1/5 2/6, all of it compacted. The host can read it from `stored_from` on. */
static struct fixture leader_with_log_on_disk(u64 stored_from)
{
    struct fixture f = with_log("1/1 1/2 1/3 1/4 1/5");

    become_settled_leader(&f);
    CHECK_OK(step(
        &f, (struct raft_event){.kind = RAFT_COMPACT, .index = 6, .stored_from = stored_from}));
    return f;
}

static u64 load_from(const struct fixture *f)
{
    struct raft_peer_status s;

    CHECK(raft_peer_status(f->r, 3, &s));
    return s.load_from;
}

static void loaded(struct fixture *f, const char *log, u64 stored_from)
{
    struct raft_entry entries[8];
    struct raft_event ev = {
        .kind = RAFT_LOADED, .peer = 3, .entries = entries, .stored_from = stored_from};

    ev.count = entries_of(log, entries, ARRAY_LEN(entries));
    CHECK_OK(step(f, ev));
}

static void accepted(struct fixture *f, const char *prev, u64 match)
{
    struct raft_message m = ack(3, f, match);

    m.append_reply.prev = pos_of(prev);
    receive(f, m);
}

static void check_sent(const struct fixture *f, const char *prev, u32 count)
{
    const struct raft_message *m = sent(f, RAFT_APPEND, 3);

    CHECK(m);
    CHECK_EQ(m->append.prev.index, pos_of(prev).index);
    CHECK_EQ(m->append.prev.term, pos_of(prev).term);
    CHECK_EQ(m->append.count, count);
}

TEST(catch_up, sends_loaded_entries_and_then_the_tail)
{
    struct fixture f = leader_with_log_on_disk(1);

    CHECK_OK(propose(&f, 1, 10));
    receive(&f, refusal(3, &f, "1/5", "1/2"));
    CHECK(f.out->wants_load && !f.out->snapshot_to);
    CHECK_EQ(load_from(&f), 2);
    loaded(&f, "1/2 1/3 1/4", 1);
    check_sent(&f, "1/2", 2);
    CHECK_EQ(load_from(&f), 5);
    accepted(&f, "1/2", 4);
    loaded(&f, "1/5 2/6", 1);
    check_sent(&f, "1/4", 2);
    CHECK_EQ(sent_count(&f, RAFT_APPEND, 3), 2);
    CHECK_EQ(load_from(&f), 0);
    fixture_done(&f);
}

TEST(catch_up, does_not_read_the_last_entry_that_the_peer_has_acknowledged)
{
    struct fixture f = with_log("1/1 1/2 1/3 1/4 1/5");

    become_settled_leader(&f);
    accepted(&f, "1/2", 3);
    CHECK_OK(step(&f, (struct raft_event){.kind = RAFT_COMPACT, .index = 6, .stored_from = 1}));
    receive(&f, refusal(3, &f, "1/5", "1/3"));
    CHECK_EQ(load_from(&f), 4);
    loaded(&f, "1/4 1/5 2/6", 1);
    check_sent(&f, "1/3", 3);
    fixture_done(&f);
}

TEST(catch_up, a_lost_message_is_found_by_a_heartbeat_and_sent_again_without_a_read)
{
    struct fixture f = leader_with_log_on_disk(1);

    receive(&f, refusal(3, &f, "1/5", "1/2"));
    loaded(&f, "1/2 1/3", 1);
    accepted(&f, "1/2", 3);
    loaded(&f, "1/4 1/5", 1);
    tick_after(&f, 60 * MS);
    check_sent(&f, "1/5", 0);
    receive(&f, refusal(3, &f, "1/5", "1/3"));
    check_sent(&f, "1/3", 2);
    fixture_done(&f);
}

TEST(catch_up, a_restarted_peer_is_probed_at_the_end_of_its_log_and_not_at_its_checkpoint)
{
    struct fixture f = leader_with_log_on_disk(4);

    accepted(&f, "0/0", 1);
    CHECK(!f.out->snapshot_to);
    CHECK_EQ(load_from(&f), 5);
    loaded(&f, "1/5 2/6", 4);
    tick_after(&f, 60 * MS);
    check_sent(&f, "1/5", 0);
    fixture_done(&f);
}

TEST(catch_up, a_conflict_is_resolved_from_the_commit_index_of_the_peer)
{
    struct fixture f = leader_with_log_on_disk(1);
    struct raft_message m = refusal(3, &f, "1/5", "1/5");

    m.append_reply.commit = 2;
    receive(&f, m);
    CHECK_EQ(load_from(&f), 2);
    fixture_done(&f);
}

TEST(catch_up, falls_back_to_a_snapshot_if_the_entry_cannot_be_read)
{
    struct fixture f = leader_with_log_on_disk(1);

    receive(&f, refusal(3, &f, "1/5", "1/2"));
    loaded(&f, "", 3);
    CHECK_EQ(f.out->snapshot_to, 3);
    CHECK_EQ(load_from(&f), 0);
    fixture_done(&f);
}

TEST(catch_up, an_empty_log_gets_a_snapshot)
{
    struct fixture f = leader_with_log_on_disk(1);

    receive(&f, refusal(3, &f, "1/5", "0/0"));
    CHECK_EQ(f.out->snapshot_to, 3);
    fixture_done(&f);
}

TEST(catch_up, nothing_is_read_for_a_silent_peer)
{
    struct fixture f = leader_with_log_on_disk(1);

    tick_after(&f, 60 * MS);
    CHECK(!f.out->wants_load);
    CHECK_EQ(load_from(&f), 0);
    fixture_done(&f);
}

TEST_MAIN(RUN(catch_up, sends_loaded_entries_and_then_the_tail),
          RUN(catch_up, does_not_read_the_last_entry_that_the_peer_has_acknowledged),
          RUN(catch_up, a_lost_message_is_found_by_a_heartbeat_and_sent_again_without_a_read),
          RUN(catch_up, a_restarted_peer_is_probed_at_the_end_of_its_log_and_not_at_its_checkpoint),
          RUN(catch_up, a_conflict_is_resolved_from_the_commit_index_of_the_peer),
          RUN(catch_up, falls_back_to_a_snapshot_if_the_entry_cannot_be_read),
          RUN(catch_up, an_empty_log_gets_a_snapshot),
          RUN(catch_up, nothing_is_read_for_a_silent_peer))
