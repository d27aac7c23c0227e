/* The rules of both group protocols and of offsets, and the vectors of docs/formats/coordinator.md. */
#include "base/testing/test.h"
#include "model/coordinator/testing/fixture.h"
#include "storage/store/testing/lost_rows.h"

/* ---- the classic protocol ---- */

TEST(classic, gives_each_member_its_assignment)
{
    struct fixture *f = fixture_new();
    struct client c[3] = {0};
    struct coordinator_group g;
    struct coordinator_member m;

    CHECK(rebalance(f, c, 3));
    for (u32 i = 0; i < 3; i++) {
        CHECK_EQ(sync_group(f, &c[i]), COORDINATOR_OK);
        CHECK(coordinator_group_next(&f->reply.body, &g));
        CHECK(coordinator_member_next(&f->reply.body, &m));
        CHECK(str_equal(m.assignment, str_of(c[i].id)));
    }
    fixture_free(f);
}

TEST(classic, counts_a_member_only_when_it_uses_its_id)
{
    struct fixture *f = fixture_new();
    struct client first = {0}, second = {0}, third = {0};
    struct coordinator_join needs_id = {.needs_id = true};

    CHECK(rebalance(f, &first, 1));
    CHECK_EQ(join_with(f, &second, "range", needs_id), COORDINATOR_ID_REQUIRED);
    fixture_pass(f, SESSION_MS / 2);
    CHECK_EQ(join_with(f, &third, "range", needs_id), COORDINATOR_ID_REQUIRED);
    CHECK_EQ(heartbeat(f, &first), COORDINATOR_OK);
    fixture_pass(f, SESSION_MS / 2);
    CHECK_EQ(join_with(f, &second, "range", needs_id), COORDINATOR_UNKNOWN_MEMBER);
    CHECK_EQ(join_with(f, &third, "range", needs_id), COORDINATOR_OK);
    CHECK_EQ(heartbeat(f, &first), COORDINATOR_REBALANCING);
    fixture_free(f);
}

TEST(classic, delays_the_first_rebalance_while_members_arrive)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    for (u32 i = 0; i < 2; i++) {
        join_with(f, &c[i], "range", (struct coordinator_join){.delay_ms = 500});
        fixture_pass(f, 499);
        CHECK_EQ(join_result(f, &c[0]), COORDINATOR_WAIT);
    }
    fixture_pass(f, 1);
    CHECK_EQ(join_result(f, &c[1]), COORDINATOR_OK);
    CHECK_EQ(c[1].epoch, 1);
    fixture_free(f);
}

TEST(classic, elects_the_shared_protocol_that_most_members_prefer)
{
    struct fixture *f = fixture_new();
    struct coordinator_join delayed = {.delay_ms = 1};
    struct client c[4] = {0};

    join_with(f, &c[0], "own range sticky", delayed);
    join_with(f, &c[1], "sticky range", delayed);
    join_with(f, &c[2], "own sticky range", delayed);
    CHECK_EQ(join_with(f, &c[3], "own", delayed), COORDINATOR_WRONG_PROTOCOL);
    fixture_pass(f, 1);
    CHECK_STR(fixture_group(f)->is.protocol, "sticky");
    fixture_free(f);
}

TEST(classic, evicts_a_silent_member)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 2));
    fixture_pass(f, SESSION_MS - 1);
    CHECK_EQ(heartbeat(f, &c[0]), COORDINATOR_OK);
    fixture_pass(f, 1);
    CHECK_EQ(heartbeat(f, &c[0]), COORDINATOR_REBALANCING);
    CHECK_EQ(commit(f, &c[1], 1), COORDINATOR_UNKNOWN_MEMBER);
    fixture_free(f);
}

static void keep_alive(struct fixture *f, const struct client c[2], u32 ms)
{
    for (u32 passed = 0; passed < ms; passed += 1000) {
        heartbeat(f, &c[0]);
        heartbeat(f, &c[1]);
        fixture_pass(f, 1000);
    }
}

TEST(classic, evicts_a_living_member_that_does_not_join_in_time)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 1));
    join(f, &c[1]);
    keep_alive(f, c, REBALANCE_MS - 1000);
    CHECK_EQ(join_result(f, &c[1]), COORDINATOR_WAIT);
    keep_alive(f, c, 1000);
    CHECK_EQ(join_result(f, &c[1]), COORDINATOR_OK);
    CHECK_EQ(heartbeat(f, &c[0]), COORDINATOR_UNKNOWN_MEMBER);
    fixture_free(f);
}

TEST(classic, evicts_a_leader_that_sends_no_assignment)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 1));
    join(f, &c[1]);
    join(f, &c[0]);
    join_result(f, &c[1]);
    CHECK_EQ(sync_group(f, &c[1]), COORDINATOR_WAIT);
    keep_alive(f, c, REBALANCE_MS);
    CHECK_EQ(sync_group(f, &c[1]), COORDINATOR_REBALANCING);
    CHECK_EQ(heartbeat(f, &c[0]), COORDINATOR_UNKNOWN_MEMBER);
    fixture_free(f);
}

TEST(classic, takes_commits_while_members_join_but_not_before_the_assignment)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 1));
    CHECK_EQ(commit(f, OUTSIDER, 1), COORDINATOR_UNKNOWN_MEMBER);
    join(f, &c[1]);
    CHECK_EQ(commit(f, &c[0], 2), COORDINATOR_OK);
    join(f, &c[0]);
    join_result(f, &c[0]);
    CHECK_EQ(commit(f, &c[0], 3), COORDINATOR_REBALANCING);
    CHECK_EQ(committed(f), 2);
    fixture_free(f);
}

TEST(classic, restarts_a_static_member_without_a_rebalance)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {{.instance = "x"}, {.instance = "y"}};

    CHECK(rebalance(f, c, 2));
    i32 generation = c[0].epoch;
    for (u32 i = 0; i < 2; i++) {
        struct client old = c[i];
        c[i] = (struct client){.instance = old.instance};
        CHECK_EQ(join(f, &c[i]), COORDINATOR_OK);
        CHECK_EQ(join_result(f, &c[i]), COORDINATOR_OK);
        CHECK_EQ(c[i].epoch, generation);
        CHECK_EQ(sync_group(f, &c[i]), COORDINATOR_OK);
        CHECK_EQ(commit(f, &old, 1), COORDINATOR_FENCED_INSTANCE);
    }
    CHECK(coordinator_member_find(&fixture_group(f)->members, fixture_group(f)->is.leader));
    CHECK_EQ(leave(f, &(struct client){.instance = "y"}), COORDINATOR_OK);
    CHECK_EQ(heartbeat(f, &c[0]), COORDINATOR_REBALANCING);
    fixture_free(f);
}

TEST(classic, goes_on_with_a_rebalance_after_a_failover)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 1));
    join(f, &c[1]);
    fixture_fail_over(f);
    join(f, &c[0]);
    CHECK_EQ(join_result(f, &c[1]), COORDINATOR_OK);
    CHECK_EQ(c[1].epoch, 2);
    fixture_free(f);
}

TEST(classic, confirms_no_member_whose_eviction_is_proposed)
{
    struct fixture *f = fixture_new();
    struct client c = {0};

    CHECK(rebalance(f, &c, 1));
    fixture_look(f, SESSION_MS + 1);
    CHECK_EQ(heartbeat(f, &c), COORDINATOR_REBALANCING);
    fixture_pass(f, 1); /* the log had no room for the eviction */
    CHECK_EQ(heartbeat(f, &c), COORDINATOR_OK);
    fixture_free(f);
}

/* ---- KIP-848 ---- */

TEST(consumer, logs_the_heartbeat_of_a_member_whose_eviction_is_proposed)
{
    struct fixture *f = fixture_new();
    struct client c = {0};

    CHECK(reconcile_all(f, &c, 1));
    fixture_look(f, SESSION_MS + 1);
    u64 hlc = f->hlc;
    CHECK_EQ(consumer_heartbeat(f, &c), COORDINATOR_OK);
    CHECK(f->hlc > hlc);
    fixture_free(f);
}

TEST(consumer, moves_a_partition_when_its_owner_has_released_it)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(reconcile_all(f, c, 1));
    CHECK_EQ(c[0].owned, 0xf);
    i32 epoch = c[0].epoch;
    consumer_heartbeat(f, &c[1]);
    consumer_heartbeat(f, &c[0]);
    CHECK_EQ(c[0].epoch, epoch);
    CHECK_EQ(commit(f, &c[0], 1), COORDINATOR_OK);
    struct client old = c[0];
    CHECK(reconcile_all(f, c, 2));
    CHECK_EQ(__builtin_popcount(c[0].owned), 2);
    CHECK_EQ(c[0].owned ^ c[1].owned, 0xf);
    for (u32 p = 0; p < 4; p++)
        CHECK_EQ(commit_with(f, &old, p, 2, STR("")),
                 c[0].owned & BIT(p) ? COORDINATOR_OK : COORDINATOR_STALE_EPOCH);
    CHECK_EQ(consumer_heartbeat(f, &old), COORDINATOR_FENCED_EPOCH);
    old.owned = c[0].owned; /* it has only missed a response */
    CHECK_EQ(consumer_heartbeat(f, &old), COORDINATOR_OK);

    old = c[0];
    CHECK_EQ(leave(f, &c[1]), COORDINATOR_OK);
    CHECK(reconcile_all(f, c, 1));
    CHECK_EQ(c[0].owned, 0xf);
    for (u32 p = 0; p < 4; p++) /* in the old epoch, two of them had another owner */
        CHECK_EQ(commit_with(f, &old, p, 3, STR("")),
                 old.owned & BIT(p) ? COORDINATOR_OK : COORDINATOR_STALE_EPOCH);
    fixture_free(f);
}

TEST(consumer, answers_the_heartbeats_of_a_stable_group_without_entries)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(reconcile_all(f, c, 2));
    u64 hlc = f->hlc;
    fixture_fail_over(f);
    CHECK(reconcile_all(f, c, 2));
    CHECK_EQ(f->hlc, hlc);
    fixture_free(f);
}

TEST(consumer, evicts_a_member_that_does_not_revoke_in_time)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(reconcile_all(f, c, 1));
    for (u32 ms = 0; ms < REBALANCE_MS; ms += 1000) {
        CHECK_EQ(consumer_heartbeat(f, &c[1]), COORDINATOR_OK);
        CHECK_EQ(consumer_heartbeat(f, &c[0]), COORDINATOR_OK);
        CHECK_EQ(c[1].assigned, 0);
        fixture_pass(f, 1000);
    }
    CHECK_EQ(consumer_heartbeat(f, &c[0]), COORDINATOR_UNKNOWN_MEMBER);
    CHECK(reconcile_all(f, &c[1], 1));
    CHECK_EQ(c[1].owned, 0xf);
    fixture_free(f);
}

TEST(consumer, evicts_a_member_that_commits_without_heartbeats)
{
    struct fixture *f = fixture_new();
    struct client c = {0};

    CHECK(reconcile_all(f, &c, 1));
    for (u32 ms = 0; ms < SESSION_MS; ms += 1000) {
        CHECK_EQ(commit(f, &c, ms), COORDINATOR_OK);
        fixture_pass(f, 1000);
    }
    CHECK_EQ(consumer_heartbeat(f, &c), COORDINATOR_UNKNOWN_MEMBER);
    fixture_free(f);
}

TEST(consumer, follows_the_topics_of_a_regular_expression)
{
    struct fixture *f = fixture_new();
    struct client c = {.regex = "[b-z]"};

    CHECK(reconcile_all(f, &c, 1));
    CHECK_EQ(c.owned, 0x300);
    i32 epoch = c.epoch;
    f->topics[0].partitions++;
    f->map_epoch++;
    CHECK(reconcile_all(f, &c, 1));
    CHECK_EQ(c.epoch, epoch);
    f->topics[1].partitions++;
    f->map_epoch++;
    CHECK(reconcile_all(f, &c, 1));
    CHECK_EQ(c.owned, 0x700);
    f->map_epoch--;
    CHECK_EQ(fixture_assign(f), COORDINATOR_CHANGED);
    fixture_free(f);
}

TEST(consumer, keeps_the_partitions_of_a_static_member_for_its_successor)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {{.instance = "x"}}, successor = {.instance = "x"};

    CHECK(reconcile_all(f, c, 2));
    struct client old = c[0];
    CHECK_EQ(consumer_heartbeat(f, &successor), COORDINATOR_UNRELEASED_INSTANCE);
    c[0].epoch = COORDINATOR_EPOCH_AWAY;
    CHECK_EQ(consumer_heartbeat(f, &c[0]), COORDINATOR_OK);
    CHECK(reconcile_all(f, &c[1], 1));
    CHECK_EQ(consumer_heartbeat(f, &successor), COORDINATOR_OK);
    CHECK_EQ(successor.assigned, old.owned);
    CHECK_EQ(successor.epoch, old.epoch);
    CHECK_EQ(consumer_heartbeat(f, &old), COORDINATOR_FENCED_INSTANCE);
    fixture_free(f);
}

TEST(groups, change_their_protocol_only_while_empty)
{
    struct fixture *f = fixture_new();
    struct client classic = {0}, consumer = {0};

    CHECK(rebalance(f, &classic, 1));
    commit(f, &classic, 7);
    CHECK_EQ(consumer_heartbeat(f, &consumer), COORDINATOR_WRONG_TYPE);
    leave(f, &classic);
    CHECK(reconcile_all(f, &consumer, 1));
    CHECK_EQ(join(f, &(struct client){0}), COORDINATOR_WRONG_TYPE);
    CHECK_EQ(committed(f), 7);
    CHECK_EQ(fixture_write(f, request_of(OUTSIDER, COORDINATOR_DELETE)), COORDINATOR_NOT_EMPTY);
    leave(f, &consumer);
    CHECK_EQ(fixture_write(f, request_of(OUTSIDER, COORDINATOR_DELETE)), COORDINATOR_OK);
    fixture_fail_over(f);
    CHECK_EQ(f->m->ops->bytes(f->m), 0);
    fixture_free(f);
}

/* ---- offsets ---- */

TEST(offsets, expire_only_in_a_group_without_members)
{
    struct fixture *f = fixture_new();
    struct client c[2] = {0};

    CHECK(rebalance(f, c, 1));
    commit(f, c, 7);
    keep_alive(f, c, 2 * RETENTION_MS);
    leave(f, c);
    fixture_pass(f, RETENTION_MS - 1);
    CHECK_EQ(committed(f), 7);
    fixture_pass(f, 1);
    CHECK_EQ(committed(f), -1);
    fixture_pass(f, 600000);
    CHECK(!fixture_group(f));
    fixture_free(f);
}

TEST(offsets, of_a_topic_are_forgotten_only_by_a_later_map)
{
    struct fixture *f = fixture_new();

    f->map_epoch = 5;
    commit(f, OUTSIDER, 7);
    for (u64 epoch = 4; epoch <= 6; epoch++) {
        fixture_write(
            f, (struct coordinator_request){COORDINATOR_FORGET_TOPIC, .forget = {{1}, epoch}});
        CHECK_EQ(committed(f), epoch <= 5 ? 7 : -1);
    }
    fixture_free(f);
}

/* ---- limits and formats ---- */

TEST(limits, refuse_growth_but_not_the_commits_of_a_full_group)
{
    static const u8 zeros[COORDINATOR_METADATA_BYTES_MAX + 1];
    struct fixture *f = fixture_new();
    str metadata = str_from(zeros, sizeof zeros - 1);
    u32 partition = 0;

    f->options.cache_bytes = 0; /* the default, which keeps even this group */
    fixture_fail_over(f);
    CHECK_EQ(commit_with(f, OUTSIDER, 0, 1, str_from(zeros, sizeof zeros)), COORDINATOR_MALFORMED);
    while (!commit_with(f, OUTSIDER, partition, 1, metadata)) partition++;
    CHECK_EQ(f->reply.status, COORDINATOR_GROUP_FULL);
    CHECK(f->m->ops->bytes(f->m) <= COORDINATOR_GROUP_BYTES_MAX);
    CHECK_EQ(commit_with(f, OUTSIDER, 0, 2, metadata), COORDINATOR_OK);
    CHECK_EQ(fixture_read(f, (struct coordinator_request){COORDINATOR_DESCRIBE, .group = metadata}),
             COORDINATOR_NAME_TOO_LONG);
    fixture_free(f);
}

TEST(limits, refuse_a_member_too_many)
{
    struct fixture *f = fixture_new();

    for (u32 i = 0; i <= COORDINATOR_MEMBERS_MAX; i++)
        CHECK_EQ(
            join_with(f, &(struct client){0}, "range", (struct coordinator_join){.needs_id = true}),
            i < COORDINATOR_MEMBERS_MAX ? COORDINATOR_ID_REQUIRED : COORDINATOR_TOO_MANY_MEMBERS);
    fixture_free(f);
}

TEST(formats, are_those_of_the_page)
{
    struct fixture *f = fixture_new();
    struct client c = {.id = "m", .epoch = 3};

    CHECK_EQ(heartbeat(f, &c), COORDINATOR_UNKNOWN_MEMBER);
    CHECK_STR(buf_str(&f->body), "\1\11\1\0\0\0g\1\0\0\0m\0\0\0\0\3\0\0\0");
    CHECK_STR(buf_str(&f->bytes), "\15\0\0\0\0\0\0\0\0\0");
    CHECK_EQ(fixture_write(f, request_of(&c, COORDINATOR_HEARTBEAT)), COORDINATOR_MALFORMED);
    CHECK_EQ(fixture_read(f, request_of(&c, COORDINATOR_DELETE)), COORDINATOR_MALFORMED);
    CHECK_EQ(fixture_apply(f, ENTRY_COMMAND, STR("\1\177")), ERR_UNSUPPORTED);
    fixture_free(f);
}

TEST(loss, of_any_rows_lets_the_members_join_again)
{
    for (u32 is_classic = 0; is_classic < 2; is_classic++) {
        struct lost_rows lost = {0};
        do {
            struct fixture *f = fixture_new();
            struct client before[3] = {0}, after[2] = {0};
            f->apply_ver = is_classic ? ENTRY_APPLY_VER_3 : ENTRY_APPLY_VER_2;
            CHECK((is_classic ? rebalance : reconcile_all)(f, before, 3));
            CHECK_EQ(commit(f, before, 5), COORDINATOR_OK);
            struct store_checkpoint *c = store_freeze(f->cold.store, NULL, 0);
            c->job.run(&c->job);
            CHECK_OK(store_checkpoint_done(c));
            lose_rows(f->cold.kvs, f->cold.store, &lost);
            fixture_fail_over(f);
            CHECK_OK(f->m->ops->loss.recount(f->m));
            CHECK_OK(f->m->ops->check(f->m));
            CHECK((is_classic ? rebalance : reconcile_all)(f, after, 2));
            CHECK_EQ(committed(f), lost.last + 1 < lost.total ? 5 : -1);
            fixture_free(f);
        } while (lost_rows_next(&lost));
    }
}

TEST_MAIN(RUN(loss, of_any_rows_lets_the_members_join_again),
          RUN(classic, gives_each_member_its_assignment),
          RUN(classic, counts_a_member_only_when_it_uses_its_id),
          RUN(classic, delays_the_first_rebalance_while_members_arrive),
          RUN(classic, elects_the_shared_protocol_that_most_members_prefer),
          RUN(classic, evicts_a_silent_member),
          RUN(classic, evicts_a_living_member_that_does_not_join_in_time),
          RUN(classic, evicts_a_leader_that_sends_no_assignment),
          RUN(classic, takes_commits_while_members_join_but_not_before_the_assignment),
          RUN(classic, restarts_a_static_member_without_a_rebalance),
          RUN(classic, goes_on_with_a_rebalance_after_a_failover),
          RUN(classic, confirms_no_member_whose_eviction_is_proposed),
          RUN(consumer, logs_the_heartbeat_of_a_member_whose_eviction_is_proposed),
          RUN(consumer, moves_a_partition_when_its_owner_has_released_it),
          RUN(consumer, answers_the_heartbeats_of_a_stable_group_without_entries),
          RUN(consumer, evicts_a_member_that_does_not_revoke_in_time),
          RUN(consumer, evicts_a_member_that_commits_without_heartbeats),
          RUN(consumer, follows_the_topics_of_a_regular_expression),
          RUN(consumer, keeps_the_partitions_of_a_static_member_for_its_successor),
          RUN(groups, change_their_protocol_only_while_empty),
          RUN(offsets, expire_only_in_a_group_without_members),
          RUN(offsets, of_a_topic_are_forgotten_only_by_a_later_map),
          RUN(limits, refuse_growth_but_not_the_commits_of_a_full_group),
          RUN(limits, refuse_a_member_too_many), RUN(formats, are_those_of_the_page))
