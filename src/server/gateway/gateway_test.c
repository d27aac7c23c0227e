/* The gateway's side of reads that any replica may answer: whom it asks, in which order, and what it does when the replica
 * cannot. Node 1 is this one and has a replica; node 2 leads, unless the test says otherwise. */
#include "server/gateway/testing/gateway_world.h"

TEST(gateway, asks_the_leader_or_a_replica_by_the_level)
{
    static const char *const levels[] = {"lease", "quorum", "follower", "stale:50", "sequential", "session", "local"};
    struct op op[7];

    world_open();
    for (u32 i = 0; i < 7; i++) submit(&op[i], GATEWAY_READ, levels[i], NULL);
    turn(0);
    CHECK_EQ(w.count, 7);
    for (u32 i = 0; i < 7; i++) {
        bool near = w.asked[i].level.kind >= LEVEL_FOLLOWER;
        CHECK_EQ(w.asked[i].at, near ? 1 : 2);
        answer(&w.asked[i], PART_DONE, 1, "+ok");
    }
    for (u32 i = 0; i < 7; i++) CHECK_EQ(op[i].done, 1);
    world_close();
}

TEST(gateway, writes_and_watches_are_the_leaders_at_any_level)
{
    struct op set, watch;

    world_open();
    submit(&set, GATEWAY_WRITE, "local", NULL);
    submit(&watch, GATEWAY_VERSIONS, "local", NULL);
    turn(0);
    CHECK(w.count == 2 && w.asked[0].at == 2 && w.asked[1].at == 2);
    gateway_cancel(w.g, &set.req);
    gateway_cancel(w.g, &watch.req);
    world_close();
}

TEST(gateway, a_session_names_what_it_has_seen_in_this_and_that_place)
{
    struct gateway_order order = {0};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "lease", &order);
    turn(0);
    answer(&w.asked[0], PART_DONE, 70, "+1");
    submit(&b, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK(w.asked[1].at == 1 && w.asked[1].floor == 70);
    answer(&w.asked[1], PART_DONE, 75, "+2");
    CHECK_EQ(order.seen_hlc, 75);
    world_close();
}

TEST(gateway, a_sessions_reads_at_replicas_go_one_by_one)
{
    struct gateway_order order = {0};
    struct op a, b, c;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    submit(&b, GATEWAY_READ, "session", &order);
    submit(&c, GATEWAY_WRITE, "lease", &order);
    turn(0);
    CHECK_EQ(w.count, 1);
    answer(&w.asked[0], PART_DONE, 80, "+1");
    turn(0);
    CHECK(w.count == 2 && w.asked[1].floor == 80);
    answer(&w.asked[1], PART_DONE, 80, "+2");
    turn(0);
    CHECK(w.count == 3 && w.asked[2].at == 2);
    gateway_cancel(w.g, &c.req);
    world_close();
}

TEST(gateway, follower_reads_of_the_own_replica_go_together)
{
    struct gateway_order order = {0};
    struct op a, b, c;

    world_open();
    submit(&a, GATEWAY_READ, "follower", &order);
    submit(&b, GATEWAY_READ, "follower", &order);
    submit(&c, GATEWAY_READ, "lease", &order);
    turn(0);
    CHECK(w.count == 2 && w.asked[0].at == 1 && w.asked[1].at == 1);
    answer(&w.asked[0], PART_DONE, 1, "+1");
    answer(&w.asked[1], PART_DONE, 1, "+2");
    turn(0);
    CHECK(w.count == 3 && w.asked[2].at == 2);
    gateway_cancel(w.g, &c.req);
    world_close();
}

TEST(gateway, a_read_behind_the_connections_own_write_is_the_leaders)
{
    struct gateway_order order = {0};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_WRITE, "lease", &order);
    submit(&b, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK(w.count == 2 && w.asked[1].at == 2 && w.asked[1].after == w.asked[0].number);
    CHECK_EQ(w.asked[1].level.kind, LEVEL_LEASE);
    gateway_cancel(w.g, &a.req);
    gateway_cancel(w.g, &b.req);
    world_close();
}

TEST(gateway, nothing_overtakes_what_waits_for_a_leader)
{
    struct gateway_order order = {0};
    struct op a, b;

    world_open();
    w.leader = 0;
    turn(0);
    submit(&a, GATEWAY_READ, "lease", &order);
    submit(&b, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK_EQ(w.count, 0);
    w.leader = 2;
    turn(0);
    CHECK(w.count == 1 && w.asked[0].at == 2);
    answer(&w.asked[0], PART_DONE, 5, "+1");
    turn(0);
    CHECK(w.count == 2 && w.asked[1].floor == 5);
    gateway_cancel(w.g, &b.req);
    world_close();
}

TEST(gateway, where_it_does_not_know_what_was_seen_the_leader_is_asked)
{
    struct gateway_order order = {.lost = true};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK_EQ(w.asked[0].at, 2);
    answer(&w.asked[0], PART_DONE, 50, "+1");
    submit(&b, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK(w.asked[1].at == 1 && w.asked[1].floor == 50);
    gateway_cancel(w.g, &b.req);
    world_close();
}

/* What its replica had may be older. */
TEST(gateway, a_read_without_order_does_not_tell_what_was_seen)
{
    struct gateway_order order = {.lost = true};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "local", &order);
    turn(0);
    answer(&w.asked[0], PART_DONE, 50, "+1");
    submit(&b, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK(w.asked[0].at == 1 && w.asked[1].at == 2);
    gateway_cancel(w.g, &b.req);
    world_close();
}

TEST(gateway, what_a_replica_cannot_answer_the_leader_is_asked_as_the_leader)
{
    struct gateway_order order = {.seen_hlc = 9};
    struct op a;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    turn(0);
    answer(&w.asked[0], PART_NOT_LEADER, 0, "");
    turn(0);
    CHECK(w.count == 2 && w.asked[1].at == 2 && w.asked[1].level.kind == LEVEL_LEASE);
    answer(&w.asked[1], PART_DONE, 12, "+1");
    CHECK(a.done == 1 && !a.failed);
    world_close();
}

TEST(gateway, a_leader_that_refuses_it_then_is_given_time)
{
    struct gateway_order order = {.seen_hlc = 9};
    struct op a;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    turn(0);
    answer(&w.asked[0], PART_NOT_LEADER, 0, "");
    turn(0);
    answer(&w.asked[1], PART_OUT_OF_ORDER, 0, "");
    turn(0);
    CHECK_EQ(w.count, 2);
    turn(20 * NANOS_MS);
    CHECK(w.count == 3 && w.asked[2].at == 2);
    answer(&w.asked[2], PART_DONE, 12, "+1");
    CHECK(a.done == 1 && !a.failed);
    world_close();
}

TEST(gateway, a_state_that_the_leader_does_not_have_is_no_older_answer)
{
    struct gateway_order order = {.seen_hlc = 90, .lost = true};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    turn(0);
    answer(&w.asked[0], PART_DONE, 60, "+1");
    CHECK(a.failed && strncmp(a.reply, "SESSION ", 8) == 0);
    submit(&b, GATEWAY_WRITE, "session", &order);
    turn(0);
    answer(&w.asked[1], PART_DONE, 61, "+2"); /* it was done all the same */
    CHECK(b.done == 1 && !b.failed && strcmp(b.reply, "+2") == 0);
    world_close();
}

TEST(gateway, a_later_reply_that_overtakes_a_session_read_does_not_fail_it)
{
    struct gateway_order order = {0};
    struct op first, read, last;

    world_open();
    submit(&first, GATEWAY_WRITE, "session", &order);
    submit(&read, GATEWAY_READ, "session", &order);
    submit(&last, GATEWAY_WRITE, "session", &order);
    turn(0);
    CHECK_EQ(w.count, 3);
    answer(&w.asked[2], PART_DONE, 20, "+3");
    answer(&w.asked[0], PART_DONE, 10, "+1");
    answer(&w.asked[1], PART_DONE, 10, "+2");
    CHECK(read.done == 1 && !read.failed && strcmp(read.reply, "+2") == 0);
    world_close();
}

TEST(gateway, a_replica_elsewhere_that_is_silent_is_left_for_the_leader)
{
    struct op a;

    world_open();
    w.near = 3;
    submit(&a, GATEWAY_READ, "local", NULL);
    turn(0);
    CHECK_EQ(w.asked[0].at, 3);
    turn(301 * NANOS_MS);
    turn(20 * NANOS_MS);
    CHECK(w.count == 2 && w.asked[1].at == 2);
    answer(&w.asked[0], PART_DONE, 5, "+late"); /* of two answers the first one counts */
    CHECK(a.done == 1 && strcmp(a.reply, "+late") == 0);
    answer(&w.asked[1], PART_DONE, 6, "+1");
    CHECK_EQ(a.done, 1);
    world_close();
}

TEST(gateway, a_replica_that_was_given_up_does_not_speak_for_the_leader)
{
    struct gateway_order order = {.seen_hlc = 9};
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "session", &order);
    submit(&b, GATEWAY_READ, "lease", &order);
    turn(0);
    CHECK(w.count == 1 && w.asked[0].at == 1);
    turn(301 * NANOS_MS);
    turn(20 * NANOS_MS);
    CHECK(w.count == 3 && w.asked[1].at == 2 && w.asked[2].at == 2);
    answer(&w.asked[2], PART_DONE, 100, "+2");
    answer(&w.asked[0], PART_DONE, 90, "+late"); /* older than what the connection has seen meanwhile */
    CHECK(a.done == 0 && b.done == 1);
    answer(&w.asked[1], PART_DONE, 120, "+1");
    CHECK(a.done == 1 && !a.failed && strcmp(a.reply, "+1") == 0);
    world_close();
}

TEST(gateway, a_late_replica_neither_shows_a_later_write_nor_fails_the_read)
{
    static const enum part_status late[] = {PART_DONE, PART_NOT_LEADER};

    for (u32 i = 0; i < ARRAY_LEN(late); i++) {
        struct gateway_order order = {0};
        struct op read, write;
        world_open();
        submit(&read, GATEWAY_READ, "follower", &order);
        submit(&write, GATEWAY_WRITE, "lease", &order);
        turn(0);
        turn(301 * NANOS_MS);
        turn(20 * NANOS_MS);
        CHECK_EQ(w.count, 3);
        answer(&w.asked[2], PART_DONE, 100, "+OK");
        answer(&w.asked[0], late[i], 100, "+new");
        turn(20 * NANOS_MS);
        CHECK_EQ(read.done, 0);
        answer(&w.asked[1], PART_DONE, 90, "+old");
        CHECK(read.done == 1 && strcmp(read.reply, "+old") == 0);
        world_close();
    }
}

TEST(gateway, a_long_read_at_the_own_leader_runs_once)
{
    struct op read;

    world_open();
    w.leader = 1;
    submit(&read, GATEWAY_READ, "local", NULL);
    for (u32 i = 0; i < 3; i++) turn(301 * NANOS_MS);
    CHECK_EQ(w.count, 1);
    answer(&w.asked[0], PART_DONE, 5, "+1");
    CHECK_EQ(read.done, 1);
    world_close();
}

static void answer_outcome(const struct asked *a, enum part_status status, struct outcome outcome)
{
    struct buf b = {0};

    outcome_encode(&outcome, &b);
    buf_append_u8(&b, 0);
    struct part_answer p = {.to = {.number = a->number, .boot = 1, .node = 1}, .status = status, .reply = str_from(buf_bytes(&b), b.len - 1)};
    gateway_on_answer(w.g, &p);
    buf_done(&b);
}

static void answer_stale(const struct asked *a, u64 age_ms)
{
    answer_outcome(a, PART_STALE, (struct outcome){.kind = OUTCOME_STALE, .number = age_ms, .bound = a->level.ms});
}

static void check_long_stale_read(bool has_own_deadline)
{
    const struct outcome too_long = {.kind = OUTCOME_WALK_LONG};
    struct op op = {.req = {.kind = GATEWAY_READ, .entry = some_entry(), .done = on_done}};

    world_open();
    CHECK(level_parse(STR("stale:20"), &op.req.level));
    if (has_own_deadline) op.req.deadline = w.self.now + 2 * NANOS_SEC;
    gateway_submit(w.g, &op.req);
    turn(0);
    answer_stale(&w.asked[0], 70);
    turn(0);
    turn(500 * NANOS_MS);
    answer_outcome(&w.asked[1], PART_TOLD, too_long);
    turn(0);
    turn(700 * NANOS_MS);
    CHECK(!op.done && w.count == 3 && w.asked[2].at == 2);
    answer_outcome(&w.asked[2], PART_TOLD, too_long);
    CHECK(op.done == 1);
    world_close();
}

TEST(gateway, a_long_stale_read_gets_the_whole_timeout_at_the_leader_once)
{
    check_long_stale_read(false);
    check_long_stale_read(true);
}

TEST(gateway, a_stale_replica_is_the_error_only_if_the_leader_is_silent)
{
    struct op a, b;

    world_open();
    submit(&a, GATEWAY_READ, "stale:20", NULL);
    submit(&b, GATEWAY_READ, "stale:20", NULL);
    turn(0);
    answer_stale(&w.asked[0], 70);
    answer_stale(&w.asked[1], 70);
    turn(0);
    CHECK(w.count == 4 && w.asked[2].at == 2 && w.asked[3].at == 2);
    answer(&w.asked[2], PART_DONE, 8, "+1");
    CHECK(a.done == 1 && !a.failed);
    turn(700 * NANOS_MS); /* the patience for the leader, and the answer's time to come */
    CHECK(b.done == 1 && b.failed && strncmp(b.reply, "STALE the state of the replica that was asked is 70 ms old, at most 20 ms", 72) == 0);
    world_close();
}

TEST(gateway, a_replica_of_level_1_says_its_age_in_words)
{
    static const struct {
        const char *theirs, *ours;
    } cases[] = {
        {"-STALE the state of the replica that was asked is 70 ms old, at most",
         "is 70 ms old, at most 20"},
        {"-STALE the state of the replica that was asked is of unknown age, at most",
         "is of unknown age, at most 20"},
        {"-STALE", "is of unknown age, at most 20"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct op op;
        world_open();
        submit(&op, GATEWAY_READ, "stale:20", NULL);
        turn(0);
        answer(&w.asked[0], PART_STALE, 5, cases[i].theirs);
        turn(0);
        turn(700 * NANOS_MS);
        CHECK(op.done == 1 && op.failed && strstr(op.reply, cases[i].ours));
        world_close();
    }
}

/* A door asks again with the same request: another partition, or the next step of its command. */
TEST(gateway, an_old_state_is_no_error_of_the_next_question)
{
    struct op op;

    world_open();
    submit(&op, GATEWAY_READ, "stale:20", NULL);
    turn(0);
    answer_stale(&w.asked[0], 70);
    turn(0);
    answer(&w.asked[1], PART_DONE, 8, "+1");
    CHECK(op.done == 1 && !op.failed);
    op.req.entry = some_entry();
    op.req.kind = GATEWAY_WRITE;
    op.req.deadline = 0;
    gateway_submit(w.g, &op.req);
    turn(0);
    turn(1700 * NANOS_MS);
    CHECK(op.done == 2 && op.failed && strncmp(op.reply, "UNKNOWN ", 8) == 0);
    world_close();
}

/* Its bytes are no reply, and a client would take them for the beginning of one. */
TEST(gateway, an_outcome_that_only_a_newer_program_knows_is_unknown)
{
    struct op op;

    world_open();
    submit(&op, GATEWAY_WRITE, "lease", NULL);
    turn(0);
    answer(&w.asked[0], PART_TOLD, 8, "\xff........----");
    CHECK(op.done == 1 && strncmp(op.reply, "UNKNOWN ", 8) == 0);
    world_close();
}

/* The first try went to a leader that was lost with it, and may be in the log. */
TEST(gateway, a_full_disk_answers_for_its_own_try_alone)
{
    struct op sure, doubtful;

    world_open();
    submit(&sure, GATEWAY_WRITE, "lease", NULL);
    submit(&doubtful, GATEWAY_WRITE, "lease", NULL);
    turn(0);
    answer(&w.asked[0], PART_DISK_FULL, 0, "");
    CHECK(sure.done == 1 && sure.failed && strncmp(sure.reply, "DISKFULL ", 9) == 0);
    answer(&w.asked[1], PART_LOST, 0, "");
    for (u32 i = 2; !doubtful.done && w.self.now < 10 * NANOS_SEC; turn(100 * NANOS_MS))
        for (; i < w.count; i++) answer(&w.asked[i], PART_DISK_FULL, 0, "");
    CHECK(w.count > 2);
    CHECK(doubtful.done == 1 && doubtful.failed && strncmp(doubtful.reply, "UNKNOWN ", 8) == 0);
    world_close();
}

/* For which there was no memory, while the one before it is in the log and not applied: a read would miss that. */
TEST(gateway, what_comes_behind_a_refused_write_follows_the_one_before_that)
{
    struct gateway_order order = {0};
    struct op first, refused, also, read, write, again, behind;
    struct entry e;

    world_open();
    submit(&first, GATEWAY_WRITE, "lease", &order);
    submit(&refused, GATEWAY_WRITE, "lease", &order);
    submit(&also, GATEWAY_WRITE, "lease", &order);
    turn(0);
    answer(&w.asked[1], PART_NO_MEMORY, 0, "");
    answer(&w.asked[2], PART_NO_MEMORY, 0, "");
    CHECK(refused.done == 1 && also.done == 1 && !first.done);
    submit(&read, GATEWAY_READ, "session", &order);
    submit(&write, GATEWAY_WRITE, "lease", &order);
    turn(0);
    CHECK(w.asked[3].at == 2 && w.asked[3].after == w.asked[0].number);
    CHECK_OK(entry_decode(rcbuf_str(w.asked[4].entry), &e));
    CHECK_EQ(e.after, w.asked[0].number);
    answer(&w.asked[4], PART_NO_MEMORY, 0, "");
    submit(&again, GATEWAY_READ, "session", &order);
    turn(0);
    CHECK(w.asked[5].at == 2 && w.asked[5].after == w.asked[0].number);
    answer(&w.asked[0], PART_DONE, 7, "+OK");
    submit(&behind, GATEWAY_READ, "lease", &order);
    turn(0);
    CHECK(w.asked[6].at == 2 && !w.asked[6].after);
    gateway_cancel(w.g, &read.req);
    gateway_cancel(w.g, &again.req);
    gateway_cancel(w.g, &behind.req);
    world_close();
}

TEST_MAIN(RUN(gateway, asks_the_leader_or_a_replica_by_the_level),
          RUN(gateway, writes_and_watches_are_the_leaders_at_any_level),
          RUN(gateway, a_session_names_what_it_has_seen_in_this_and_that_place),
          RUN(gateway, a_sessions_reads_at_replicas_go_one_by_one),
          RUN(gateway, follower_reads_of_the_own_replica_go_together),
          RUN(gateway, a_read_behind_the_connections_own_write_is_the_leaders),
          RUN(gateway, nothing_overtakes_what_waits_for_a_leader),
          RUN(gateway, where_it_does_not_know_what_was_seen_the_leader_is_asked),
          RUN(gateway, a_read_without_order_does_not_tell_what_was_seen),
          RUN(gateway, what_a_replica_cannot_answer_the_leader_is_asked_as_the_leader),
          RUN(gateway, a_leader_that_refuses_it_then_is_given_time),
          RUN(gateway, a_state_that_the_leader_does_not_have_is_no_older_answer),
          RUN(gateway, a_later_reply_that_overtakes_a_session_read_does_not_fail_it),
          RUN(gateway, a_replica_elsewhere_that_is_silent_is_left_for_the_leader),
          RUN(gateway, a_late_replica_neither_shows_a_later_write_nor_fails_the_read),
          RUN(gateway, a_long_read_at_the_own_leader_runs_once),
          RUN(gateway, a_replica_that_was_given_up_does_not_speak_for_the_leader),
          RUN(gateway, a_long_stale_read_gets_the_whole_timeout_at_the_leader_once),
          RUN(gateway, a_stale_replica_is_the_error_only_if_the_leader_is_silent),
          RUN(gateway, a_replica_of_level_1_says_its_age_in_words),
          RUN(gateway, an_old_state_is_no_error_of_the_next_question),
          RUN(gateway, an_outcome_that_only_a_newer_program_knows_is_unknown),
          RUN(gateway, a_full_disk_answers_for_its_own_try_alone),
          RUN(gateway, what_comes_behind_a_refused_write_follows_the_one_before_that))
