/* CLIENT TRACKING as one door sees it: partitions say what changed, `by` which request. */
#include "frontend/redis/testing/door_fixture.h"
#include "wire/peer/track.h"

#define OK_REPLY "+OK\r\n"

static void change(struct fixture *f, u8 kind, const char *key, u32 by)
{
    struct tracking *t = &f->door->tracking;
    struct track_event e = {.kind = kind, .by = by, .subject = str_of(key)};
    struct buf events = {0};

    track_put_event(&e, &events);
    t->keeper.ops->changed(&t->keeper, f->parts[0]->partition.gateway, CORE_KEYSPACE_DEFAULT,
                           buf_str(&events));
    buf_done(&events);
}

/* A client of RESP3 with these words behind CLIENT TRACKING ON. */
static struct far_end *keeper(struct fixture *f, const char *options)
{
    struct far_end *e = fixture_connect(f);
    char text[128];

    snprintf(text, sizeof text, "HELLO 3\r\nCLIENT TRACKING ON %s\r\n", options);
    fixture_send(f, e, text);
    buf_clear(&e->got);
    return e;
}

static void read_key(struct fixture *f, struct far_end *e, const char *key)
{
    char text[64];

    snprintf(text, sizeof text, "GET %s\r\n", key);
    fixture_send(f, e, text);
    fixture_answer(f, f->request_count - 1, "$1\r\n1\r\n");
    CHECK_GOT(e, "$1\r\n1\r\n");
}

#define TOLD_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"
#define TOLD_A   "invalidate\r\n*1\r\n$1\r\na\r\n"

TEST(tracking, who_has_read_a_key_is_told_once_when_it_changes)
{
    struct fixture *f = fixture_open();
    struct far_end *one = keeper(f, ""), *other = keeper(f, "");

    read_key(f, one, "a");
    read_key(f, other, "b");
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(one, ">2\r\n$10\r\n" TOLD_A); /* and not at the end of the turn */
    CHECK_GOT(other, "");
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(one, "");
    change(f, TRACK_ALL, "", 0);
    CHECK_GOT(other, TOLD_ALL);
    CHECK_EQ(f->door->tracking.copies.count, 0);
    fixture_free(f);
}

TEST(tracking, a_client_hears_of_its_own_write_behind_the_reply)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, ""), *quiet = keeper(f, "NOLOOP");

    read_key(f, e, "a");
    fixture_send(f, e, "SET a 2\r\n");
    change(f, TRACK_KEY, "a", f->request_count);
    CHECK_GOT(e, "");
    fixture_answer(f, f->request_count - 1, OK_REPLY);
    CHECK_GOT(e, OK_REPLY ">2\r\n$10\r\n" TOLD_A);
    read_key(f, quiet, "a");
    fixture_send(f, quiet, "SET a 2\r\n");
    change(f, TRACK_KEY, "a", f->request_count);
    fixture_answer(f, f->request_count - 1, OK_REPLY);
    CHECK_GOT(quiet, OK_REPLY);
    fixture_free(f);
}

TEST(tracking, a_key_that_changed_while_its_value_was_on_the_way_is_void_behind_it)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "");

    fixture_send(f, e, "GET a\r\n");
    change(f, TRACK_KEY, "a", 0);
    fixture_answer(f, 0, "$1\r\n1\r\n");
    CHECK_GOT(e, "$1\r\n1\r\n>2\r\n$10\r\n" TOLD_A);
    /* An early reply that waits for another one is as old. */
    fixture_send(f, e, "GET first\r\nGET a\r\n");
    fixture_answer(f, 2, "$1\r\n2\r\n");
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(e, ">2\r\n$10\r\n" TOLD_A);
    fixture_answer(f, 1, "_\r\n");
    CHECK_GOT(e, "_\r\n$1\r\n2\r\n>2\r\n$10\r\n" TOLD_A);
    fixture_free(f);
}

TEST(tracking, what_is_told_of_a_prefix_comes_again_behind_values_that_may_be_older)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "BCAST");

    fixture_send(f, e, "GET a\r\nGET b\r\n");
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(e, ">2\r\n$10\r\n" TOLD_A);
    fixture_answer(f, 0, "$1\r\n1\r\n");
    fixture_answer(f, 1, "$1\r\n2\r\n");
    CHECK_GOT(e, "$1\r\n1\r\n$1\r\n2\r\n>2\r\n$10\r\n" TOLD_A);
    fixture_free(f);
}

/* As after a pause of the node: the answer was there in time, and is read later. */
TEST(tracking, copies_whose_time_ends_as_a_value_leaves_are_void_behind_it)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "");

    f->copies_end_at = f->self.now + NANOS_SEC;
    fixture_send(f, e, "GET a\r\n");
    f->self.now += 2 * NANOS_SEC;
    fixture_answer(f, 0, "$1\r\n1\r\n");
    CHECK_GOT(e, TOLD_ALL "$1\r\n1\r\n" TOLD_ALL);
    fixture_free(f);
}

TEST(tracking, what_a_partition_does_not_watch_is_void_at_once)
{
    struct fixture *f = fixture_open();
    struct far_end *e = fixture_connect(f);

    f->parts[0]->is_silent = true;
    fixture_send(f, e, "HELLO 3\r\n");
    buf_clear(&e->got);
    fixture_send(f, e, "CLIENT TRACKING ON\r\n");
    CHECK_GOT(e, ""); /* it waits for the partition, */
    f->self.now += 2 * NANOS_SEC;
    fixture_turn(f);
    CHECK_GOT(e, OK_REPLY); /* but not for ever */
    fixture_send(f, e, "GET a\r\n");
    fixture_answer(f, 0, "$1\r\n1\r\n");
    CHECK_GOT(e, "$1\r\n1\r\n>2\r\n$10\r\n" TOLD_A);
    fixture_send(f, e, "CLIENT TRACKING OFF\r\nCLIENT TRACKING ON BCAST\r\n");
    f->self.now += 2 * NANOS_SEC;
    fixture_turn(f);
    CHECK(memmem(buf_bytes(&e->got), e->got.len, "-NOQUORUM", 9));
    fixture_free(f);
}

TEST(tracking, prefixes_have_one_message_each)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "BCAST PREFIX a PREFIX b");

    CHECK_EQ(f->door->tracking.prefix_count, 2);
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(e, ">2\r\n$10\r\n" TOLD_A);
    change(f, TRACK_KEY, "c", 0);
    CHECK_GOT(e, "");
    fixture_hang_up(f, e);
    CHECK_EQ(f->door->tracking.prefix_count, 0);
    fixture_free(f);
}

TEST(tracking, another_connection_can_listen_in_its_place)
{
    struct fixture *f = fixture_open();
    struct far_end *listener = keeper(f, ""), *e = fixture_connect(f);

    fixture_send(f, e, "HELLO 3\r\n");
    buf_clear(&e->got);
    fixture_send(f, e, "CLIENT TRACKING ON REDIRECT 1\r\n");
    CHECK_GOT(e, OK_REPLY);
    read_key(f, e, "a");
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(listener, ">2\r\n$10\r\n" TOLD_A);
    CHECK_GOT(e, "");
    read_key(f, e, "a");
    fixture_hang_up(f, listener);
    change(f, TRACK_KEY, "a", 0);
    CHECK_GOT(e, ">2\r\n$21\r\ntracking-redir-broken\r\n:1\r\n");
    fixture_free(f);
}

TEST(tracking, caching_is_said_of_the_next_command_or_transaction)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "OPTIN");

    read_key(f, e, "a");
    fixture_send(f, e, "CLIENT CACHING YES\r\nMULTI\r\nGET b\r\nEXEC\r\n");
    fixture_answer(f, f->request_count - 1, "*1\r\n_\r\n");
    buf_clear(&e->got);
    read_key(f, e, "c");
    change(f, TRACK_KEY, "a", 0);
    change(f, TRACK_KEY, "c", 0);
    CHECK_GOT(e, "");
    change(f, TRACK_KEY, "b", 0);
    CHECK_GOT(e, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nb\r\n");
    fixture_free(f);
}

TEST(tracking, beyond_the_limit_keys_go_and_their_clients_are_told)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "");

    read_key(f, e, "a");
    fixture_send(f, e, "CONFIG SET tracking-table-max-keys 1\r\n");
    CHECK_GOT(e, OK_REPLY);
    fixture_send(f, e, "GET b\r\n");
    fixture_answer(f, f->request_count - 1, "_\r\n");
    CHECK(memmem(buf_bytes(&e->got), e->got.len, "invalidate", 10));
    CHECK_EQ(f->door->tracking.copies.count, 1);
    fixture_free(f);
}

TEST(tracking, reads_of_an_eventual_keyspace_are_refused_while_it_is_on)
{
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "");

    f->parts[0]->is_ring = true;
    fixture_send(f, e, "GET a\r\nPING\r\n");
    CHECK(strstr((const char *)buf_bytes(&e->got),
                 "-NOMERGE an eventual keyspace does not support client tracking"));
    CHECK(strstr((const char *)buf_bytes(&e->got), "+PONG\r\n"));
    CHECK_EQ(f->request_count, 0);
    fixture_free(f);
}

TEST(tracking, a_session_that_cannot_end_yet_does_not_keep_the_node_busy)
{
    struct fixture *f = fixture_open();
    struct list session;

    list_init(&session);
    list_push(&f->door->tracking.keeper.sessions, &session);
    f->self.now += 3600 * NANOS_SEC;
    fixture_turn(f);
    CHECK(redis_tracking_deadline(f->door) > f->self.now);
    list_remove(&session);
    fixture_free(f);
}

TEST(tracking, a_read_of_very_many_keys_is_followed_by_an_order_to_drop_the_cache)
{
    enum { KEYS = 40000 };
    struct fixture *f = fixture_open();
    struct far_end *e = keeper(f, "");
    struct buf request = {0};

    buf_printf(&request, "*%d\r\n$6\r\nEXISTS\r\n", 1 + KEYS);
    for (u32 i = 0; i < KEYS; i++) buf_printf(&request, "$5\r\n%05u\r\n", i);
    CHECK_EQ(fixture_stream(f, e, buf_str(&request)), request.len);
    fixture_answer(f, f->request_count - 1, ":0\r\n");
    CHECK_GOT(e, ":0\r\n" TOLD_ALL);
    buf_done(&request);
    fixture_free(f);
}

TEST_MAIN(RUN(tracking, a_read_of_very_many_keys_is_followed_by_an_order_to_drop_the_cache),
          RUN(tracking, a_session_that_cannot_end_yet_does_not_keep_the_node_busy),
          RUN(tracking, who_has_read_a_key_is_told_once_when_it_changes),
          RUN(tracking, a_client_hears_of_its_own_write_behind_the_reply),
          RUN(tracking, a_key_that_changed_while_its_value_was_on_the_way_is_void_behind_it),
          RUN(tracking, what_is_told_of_a_prefix_comes_again_behind_values_that_may_be_older),
          RUN(tracking, copies_whose_time_ends_as_a_value_leaves_are_void_behind_it),
          RUN(tracking, what_a_partition_does_not_watch_is_void_at_once),
          RUN(tracking, prefixes_have_one_message_each),
          RUN(tracking, another_connection_can_listen_in_its_place),
          RUN(tracking, caching_is_said_of_the_next_command_or_transaction),
          RUN(tracking, beyond_the_limit_keys_go_and_their_clients_are_told),
          RUN(tracking, reads_of_an_eventual_keyspace_are_refused_while_it_is_on))
