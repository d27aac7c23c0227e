#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/subscription_gaps.h"
#include "model/kv/redis/testing/subscription_fixture.h"

#include <stdlib.h>

static struct kv_fixture f, g;
static struct follower reader;
static struct kept disk;

static void subscribe(struct kv_fixture *to, const char *options)
{
    fixture_init(to);
    CHECK_STR(applyf(to, "Q.FEED SUBSCRIBE s \"\" %s", options), "+OK\r\n");
}

static void end(void)
{
    fixture_done(&f);
    kept_done(&disk);
    buf_done(&reader.text);
    reader = (struct follower){0};
}

static u64 backlog_of(struct kv_fixture *of)
{
    return subscription_backlog(subscription_find(kv_machine_of(of->machine), STR("s")));
}

static void acknowledge_all(void)
{
    while (*fetch_some(&f, &reader, 1000)) {
    }
    CHECK_STR(applyf(&f, "Q.FEED ACK s %s", reader.place), "+OK\r\n");
}

#define NO_POSITION "$5\r\n0-0-0\r\n"

/* ---- Definitions ---- */

TEST(subscriptions, are_idempotent_and_refuse_other_settings)
{
    subscribe(&f, "");
    apply(&f, "SET a 1");
    CHECK_STR(apply(&f, "Q.FEED SUBSCRIBE s \"\""), "+OK\r\n");
    CHECK(contains(apply(&f, "Q.FEED SUBSCRIBE s other"), "other settings"));
    CHECK(contains(apply(&f, "Q.FEED SUBSCRIBE t p BACKLOG 1kb"), "1mb to 1gb"));
    CHECK(contains(apply(&f, "Q.FEED SUBSCRIBE t p OVERFLOW"), "syntax"));
    CHECK(contains(apply(&f, "Q.FEED SUBSCRIBE \"a b\" p"), "no spaces"));
    CHECK(contains(read_now(&f, "Q.FEED FETCH t 0"), "-NOFEED"));
    CHECK(contains(read_now(&f, "Q.FEED FETCH s 1-"), "-ERR a position"));
    for (u32 i = 1; i < SUBSCRIPTIONS_MAX; i++)
        CHECK_STR(applyf(&f, "Q.FEED SUBSCRIBE n%u p", i), "+OK\r\n");
    CHECK(contains(apply(&f, "Q.FEED SUBSCRIBE t p"), "at most 64"));
    apply(&f, "SET b 2");
    CHECK_FETCHES(&f, &reader, "set a - [string 0 1] 0; set b - [string 0 2] 0");
    end();
}

TEST(subscriptions, refuse_a_reader_with_a_later_delivery)
{
    subscribe(&f, "");
    CHECK_STR(apply(&f, "Q.FEED ACK s 0 DELIVERED 0 5-0-0"), "+OK\r\n");
    CHECK_STR(apply(&f, "Q.FEED ACK s 0 DELIVERED 0 4-0-0"), "+OK\r\n");
    CHECK(contains(apply(&f, "Q.FEED ACK s 0 DELIVERED 0"), "wrong number"));
    restart_from(&f, &disk);
    split_rows(&f, &g);
    CHECK_STR(apply(&g, "Q.FEED ACK s 0 DELIVERED 5-0-0 7-0-0"), "+OK\r\n");
    CHECK_STR(apply(&f, "Q.FEED ACK s 0 DELIVERED 7-0-0 8-0-0"), "-" KV_IS_ROLLED_BACK "\r\n");
    merge_rows(&f, &g);
    CHECK_STR(apply(&f, "Q.FEED ACK s 0 DELIVERED 7-0-0 8-0-0"), "-" KV_IS_ROLLED_BACK "\r\n");
    CHECK_STR(apply(&f, "Q.FEED ACK s 0 DELIVERED 5-0-0 8-0-0"), "+OK\r\n");
    end();
}

TEST(subscriptions, leave_no_row_and_begin_empty_again)
{
    subscribe(&f, "");
    apply_padded(&f, "SET a", 100 * KIB);
    checkpoint(&f, &disk);
    apply(&f, "Q.FEED UNSUBSCRIBE s");
    checkpoint(&f, &disk);
    CHECK_EQ(disk.bytes, 0);
    apply(&f, "SET b 1");
    apply(&f, "Q.FEED SUBSCRIBE s \"\"");
    apply(&f, "SET b 2");
    restart_from(&f, &disk);
    CHECK_FETCHES(&f, &reader, "set b [string 0 1] [string 0 2] 0");
    end();
}

/* ---- Retention ---- */

TEST(subscriptions, retain_changes_until_they_are_acknowledged)
{
    subscribe(&f, "");
    CHECK_STR(read_now(&f, "Q.FEED BARRIER s"), NO_POSITION);
    apply(&f, "MSET a 1 b 1");
    apply(&f, "SET c 1");
    assert_string_equal(fetch_some(&f, &reader, 1), /* an entry stays whole */
                        "mset a - [string 0 1] 0; mset b - [string 0 1] 0");
    applyf(&f, "Q.FEED ACK s %s", reader.place);
    apply(&f, "Q.FEED ACK s 1-0-0"); /* a late one */
    CHECK(backlog_of(&f) > 0);
    reader.place[0] = 0;
    CHECK_FETCHES(&f, &reader, "set c - [string 0 1] 0");
    acknowledge_all();
    CHECK_EQ(backlog_of(&f), 0);
    CHECK_STR(read_now(&f, "Q.FEED BARRIER s"), NO_POSITION);
    end();
}

TEST(subscriptions, accept_no_acknowledgement_of_the_future)
{
    subscribe(&f, "");
    apply(&f, "Q.FEED ACK s 18446744073709551615-0-0");
    apply(&f, "SET a 1");
    CHECK_FETCHES(&f, &reader, "set a - [string 0 1] 0");
    end();
}

TEST(subscriptions, refuse_writes_at_the_limit_but_no_commit)
{
    static const char *const both[] = {"SET other 1", "SET w 1"};

    fixture_init(&f);
    apply(&f, "Q.FEED SUBSCRIBE s w BACKLOG 1mb");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET w-prepared 1"), TXN_YES);
    for (u32 i = 0; i < 2; i++) CHECK_STR(apply_padded(&f, "SET w", 400 * KIB), "+OK\r\n");
    CHECK(contains(apply(&f, "DEL w"), "-" KV_BACKLOG_IS_FULL));
    CHECK(contains(apply(&f, "EVAL \"redis.call('SET', 'other', 1) redis.pcall('DEL', 'w')\" 0"),
                   "-" KV_BACKLOG_IS_FULL));
    CHECK(contains(exec(&f, NULL, 0, both, 2), KV_BACKLOG_IS_FULL));
    CHECK_STR(apply(&f, "INCR other"), ":1\r\n");
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_STR(read_now(&f, "EXISTS w w-prepared"), ":2\r\n");
    acknowledge_all();
    CHECK_STR(apply(&f, "DEL w"), ":1\r\n");
    end();
}

TEST(subscriptions, that_drop_changes_report_the_loss_until_a_restart)
{
    subscribe(&f, "BACKLOG 1mb OVERFLOW DROP");
    for (u32 i = 0; i < 8; i++) CHECK_STR(apply_padded(&f, "SET a", 100 * KIB), "+OK\r\n");
    CHECK(backlog_of(&f) <= MIB);
    CHECK(contains(read_now(&f, "Q.FEED FETCH s 0"), "-TOOLATE"));
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1 RESTART"), ":1\r\n");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1 RESTART"), ":0\r\n");
    CHECK_FETCHES(&f, &reader, "backfill a - [string 0 <102400>] 1");
    end();
}

TEST(subscriptions, keep_their_barrier_across_a_restart_after_all_changes_were_dropped)
{
    subscribe(&f, "BACKLOG 1mb OVERFLOW DROP");
    for (u32 i = 0; i < 2; i++) apply_padded(&f, "SET a", 600 * KIB);
    str before = str_copy(read_now(&f, "Q.FEED BARRIER s"));
    CHECK(!str_equal(before, STR(NO_POSITION)));
    restart_from(&f, &disk);
    CHECK(str_equal(read_now(&f, "Q.FEED BARRIER s"), before));
    str_free(&before);
    end();
}

/* The backlog decides whether a write is refused, so it must not depend on checkpoints. */
TEST(subscriptions, have_the_same_backlog_on_a_replica_that_restarts)
{
    u32 refusals = 0;

    subscribe(&f, "BACKLOG 1mb");
    subscribe(&g, "BACKLOG 1mb");
    for (u32 i = 1; i <= 240; i++) {
        size_t bytes = i * 7919 % 20000;
        str reply = apply_padded(&f, "SET a", bytes);
        CHECK(str_equal(reply, apply_padded(&g, "SET a", bytes)));
        refusals += str_begins(reply, STR("-"));
        if (i % 3 == 0) checkpoint(&g, &disk);
        if (i % 7 == 0) restart_from(&g, &disk);
        if (i % 80 == 0) {
            fetch_some(&f, &reader, 1000);
            applyf(&f, "Q.FEED ACK s %s", reader.place);
            applyf(&g, "Q.FEED ACK s %s", reader.place);
        }
        CHECK_EQ(backlog_of(&f), backlog_of(&g));
    }
    CHECK(refusals > 0 && refusals < 200);
    CHECK_EQ(machine_digest_of(&f), machine_digest_of(&g));
    fixture_done(&g);
    end();
}

TEST(subscriptions, have_a_barrier_that_waits_for_prepared_transactions)
{
    subscribe(&f, "");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK(read_waits(&f, "Q.FEED BARRIER s"));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(!read_waits(&f, "Q.FEED BARRIER s"));
    CHECK(!str_equal(read_now(&f, "Q.FEED BARRIER s"), STR(NO_POSITION)));
    end();
}

/* ---- Splits and merges ---- */

TEST(subscriptions, return_each_change_once_after_a_split_and_a_merge)
{
    subscribe(&f, "");
    apply(&f, "MSET a 1 b 1");
    split_rows(&f, &g);
    apply(&g, "SET {a}2 2");
    f.now_us += 10;
    apply(&f, "SET {b}2 2");
    CHECK_FETCHES(&f, &reader, "mset b - [string 0 1] 0; set {b}2 - [string 0 2] 0");
    reader.place[0] = 0;
    CHECK_FETCHES(&g, &reader, "mset a - [string 0 1] 0; set {a}2 - [string 0 2] 0");
    merge_rows(&f, &g);
    restart_from(&f, &disk);
    reader.place[0] = 0;
    CHECK_FETCHES(&f, &reader,
                  "mset a - [string 0 1] 0; mset b - [string 0 1] 0; "
                  "set {a}2 - [string 0 2] 0; set {b}2 - [string 0 2] 0");
    end();
}

/* Each partition restarts at a position of its own. A view that is built from then on never had the
 * key, and must not subtract it. */
TEST(subscriptions, do_not_return_after_a_merge_what_a_restart_has_discarded)
{
    subscribe(&f, "");
    split_rows(&f, &g);
    apply(&f, "SET b 1");
    g.now_us += 10;
    apply(&g, "Q.FEED BACKFILL s 1 RESTART");
    f.now_us += 20;
    apply(&f, "DEL b");
    apply(&f, "Q.FEED BACKFILL s 1 RESTART");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":0\r\n");
    CHECK_STR(apply(&g, "Q.FEED BACKFILL s 1"), ":0\r\n");
    apply(&g, "SET a 1");
    merge_rows(&f, &g);
    apply(&f, "SET b 2");
    CHECK_FETCHES(&f, &reader, "set a - [string 0 1] 1; set b - [string 0 2] 1");
    end();
}

/* A fetch from `f`, and from `other` unless that is NULL. */
static bool has_gap(const char *name, const char *position, struct kv_fixture *other)
{
    struct gap_tally tally = {0};
    char line[160];

    (void)snprintf(line, sizeof line, "Q.FEED FETCH %s %s", name, position);
    gap_tally_add(&tally, read_now(&f, line));
    if (other) gap_tally_add(&tally, read_now(other, line));
    return gap_tally_has_gap(&tally);
}

static void apply_at_level(struct kv_fixture *to, u32 level, const char *line)
{
    buf_clear(&to->body);
    fixture_add_command(to, str_of(line));
    if (level >= 4) entry_add_rights(&to->body, 0, STR("~* +@all\n"));
    CHECK(!contains(fixture_apply(to, ENTRY_COMMAND), "-"));
}

/* Only `g` has a change after the reader's position. */
static void split_with_one_change(void)
{
    subscribe(&f, "");
    apply(&f, "Q.FEED SUBSCRIBE link:1 \"\" RECORD KEYS");
    split_rows(&f, &g);
    CHECK_FETCHES(&f, &reader, "");
    g.now_us += 10;
    apply(&g, "SET a 1");
}

TEST(subscriptions, report_a_gap_of_one_partition)
{
    static const char *const moves[] = {"Q.FEED ACK s 18446744073709551615-0-0",
                                        "Q.FEED BACKFILL s 1 RESTART"};

    for (u32 i = 0; i < 2 * ARRAY_LEN(moves); i++) {
        u32 level = 3 + i % 2;
        split_with_one_change();
        CHECK(!has_gap("s", reader.place, &g));
        apply_at_level(&g, level, moves[i / 2]);
        CHECK(has_gap("s", reader.place, &g));
        merge_rows(&f, &g);
        if (level == 4) restart_from(&f, &disk);
        CHECK(has_gap("s", reader.place, NULL));
        CHECK(!has_gap("s", "0", NULL));
        CHECK_EQ(gaps_stored(subscription_find(kv_machine_of(f.machine), STR("s"))).hlc != 0,
                 level == 4);
        end();
    }
}

TEST(subscriptions, report_to_a_link_all_but_its_own_restart)
{
    split_with_one_change();
    apply(&g, "Q.FEED ACK link:1 18446744073709551615-0-0");
    g.machine->ops->local_rows->each(g.machine, MACHINE_ROWS_ALL, save_row, &disk);
    restart_from(&g, &disk);
    CHECK(has_gap("link:1", reader.place, &g));
    CHECK(has_gap("link:1", "0-0-1", &g));
    apply(&g, "SET a 2");
    apply(&g, "Q.FEED BACKFILL link:1 1 RESTART");
    CHECK(has_gap("link:1", reader.place, &g));
    apply(&f, "Q.FEED BACKFILL link:1 1 RESTART");
    CHECK(has_gap("link:1", reader.place, &g));
    CHECK(!has_gap("link:1", "0-0-1", &g));
    CHECK_FETCHES(&f, &reader, "");
    CHECK(!has_gap("link:1", reader.place, &g));
    apply(&g, "Q.FEED BACKFILL link:1 2 RESTART");
    merge_rows(&f, &g);
    CHECK(has_gap("link:1", reader.place, NULL));
    end();
}

TEST(subscriptions, report_a_foreign_restart_beside_a_prepared_transaction)
{
    struct gap_tally tally = {.has_backfill = true};
    char line[160];

    split_with_one_change();
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET b 1"), TXN_YES);
    CHECK_FETCHES(&f, &reader, "");
    apply(&f, "Q.FEED BACKFILL link:1 1 RESTART");
    apply(&g, "Q.FEED BACKFILL link:1 1 RESTART");
    CHECK(!has_gap("link:1", reader.place, &g)); /* as after the link's own restart */
    (void)snprintf(line, sizeof line, "Q.FEED FETCH link:1 %s", reader.place);
    gap_tally_add(&tally, read_now(&f, line));
    gap_tally_add(&tally, read_now(&g, line));
    CHECK(gap_tally_has_gap(&tally));
    fixture_done(&g);
    end();
}

TEST(subscriptions, that_one_side_lacks_end_at_a_merge)
{
    subscribe(&f, "");
    split_rows(&f, &g);
    apply(&g, "Q.FEED UNSUBSCRIBE s");
    merge_rows(&f, &g);
    CHECK(contains(read_now(&f, "Q.FEED FETCH s 0"), "-NOFEED"));
    end();
}

/* ---- Backfills ---- */

TEST(backfill, is_broken_by_a_merge_unless_both_sides_are_done)
{
    subscribe(&f, "");
    split_rows(&f, &g);
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":0\r\n");
    merge_rows(&f, &g);
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":2\r\n");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 2"), ":0\r\n");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":2\r\n");
    end();
}

TEST(backfill, marks_only_the_changes_of_keys_that_it_has_passed)
{
    subscribe(&f, "");
    apply(&f, "SET a 1");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 7 RESTART"), ":1\r\n");
    apply(&f, "INCR a");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 7"), ":0\r\n");
    apply(&f, "INCR a");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 7"), ":0\r\n");
    CHECK_FETCHES(&f, &reader,
                  "incr a [string 0 1] [string 0 2] 0; backfill a - [string 0 2] 7; "
                  "incr a [string 0 2] [string 0 3] 7");
    end();
}

TEST(backfill, waits_before_a_key_of_a_prepared_transaction)
{
    subscribe(&f, "");
    apply(&f, "SET a 1");
    acknowledge_all();
    CHECK_EQ(prepare(&f, 1, 10, 0, "INCR a"), TXN_YES);
    u64 prepared_us = f.now_us;
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":1\r\n");
    commit_at(&f, 1, prepared_us);
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":0\r\n");
    CHECK_FETCHES(&f, &reader, "incr a [string 0 1] [string 0 2] 0; backfill a - [string 0 2] 1");
    end();
}

TEST(backfill, records_each_key_once_across_restarts)
{
    enum { KEYS = 1300 };
    u32 calls = 0, records = 0;
    u8 times[KEYS] = {0};

    fixture_init(&f);
    for (u32 i = 0; i < KEYS; i++) applyf(&f, "SET %s%u 1", i % 10 ? "w" : "other", i);
    apply(&f, "Q.FEED SUBSCRIBE s w");
    for (bool is_done = false; !is_done; calls++) {
        is_done = str_equal(apply(&f, "Q.FEED BACKFILL s 1"), STR(":0\r\n"));
        restart_from(&f, &disk);
        for (const char *at = fetch_some(&f, &reader, 1000); (at = strstr(at, " w")); records++)
            CHECK_EQ(times[strtoul(at += 2, NULL, 10)]++, 0);
    }
    CHECK(calls > 2);
    CHECK_EQ(records, KEYS - KEYS / 10);
    end();
}

static void begin_long_stream(void)
{
    subscribe(&f, "");
    apply_padded(&f, "XADD a 1-1 f", 70 * KIB);
    apply(&f, "XADD a 1-2 f v");
    acknowledge_all();
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":1\r\n");
    CHECK_FETCHES(&f, &reader, "backfill a - [stream 0 [1-1 [f <71680>]]] 1");
}

TEST(backfill, records_a_long_stream_in_pieces)
{
    begin_long_stream();
    restart_from(&f, &disk);
    apply(&f, "XADD a 1-3 f w");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":0\r\n");
    CHECK_FETCHES(&f, &reader,
                  "xadd a [stream 0 []] [stream 0 [1-3 [f w]]] 0; "
                  "backfill a - [stream 0 [1-2 [f v] 1-3 [f w]]] 1");
    end();
}

TEST(backfill, is_broken_if_a_half_recorded_stream_is_deleted)
{
    begin_long_stream();
    apply(&f, "DEL a");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":2\r\n");
    apply(&f, "XADD a 2-1 f v");
    apply(&f, "XADD a MAXLEN 1 2-2 f v");
    acknowledge_all();
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 2"), ":0\r\n");
    CHECK_FETCHES(&f, &reader, "backfill-trimmed a - [stream 0 [2-2 [f v]]] 2");
    end();
}

TEST(backfill, is_broken_if_a_half_recorded_stream_is_replaced)
{
    str whole, payload;

    begin_long_stream();
    apply(&f, "XADD b 2-1 f v");
    str reply = str_copy(read_now(&f, "DUMP b")), rest = reply;
    CHECK(resp_take_bulk(&rest, &whole, &payload));
    const str words[] = {STR("RESTORE"), STR("a"), STR("0"), payload, STR("REPLACE")};
    buf_clear(&f.body);
    entry_encode_command(0, words, ARRAY_LEN(words), &f.body);
    CHECK_STR(fixture_apply(&f, ENTRY_COMMAND), "+OK\r\n");
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":2\r\n");
    str_free(&reply);
    end();
}

TEST(backfill, stays_broken_across_a_restart)
{
    begin_long_stream();
    apply(&f, "DEL a");
    restart_from(&f, &disk);
    CHECK_STR(apply(&f, "Q.FEED BACKFILL s 1"), ":2\r\n");
    end();
}

/* ---- Restore ---- */

static bool apply_to_g(struct restore_sink *sink, u8 db, str request)
{
    struct resp_parser p;
    size_t consumed;

    (void)sink;
    resp_parser_init(&p, MIB, MIB);
    CHECK(resp_parse(&p, request, &consumed) == RESP_REQUEST);
    buf_clear(&g.body);
    entry_encode_command(db, p.args, p.argc, &g.body);
    resp_parser_done(&p);
    return str_equal(fixture_apply(&g, ENTRY_COMMAND), STR("+OK\r\n"));
}

static bool flush_nothing(struct restore_sink *sink, struct buf *replies)
{
    (void)sink, (void)replies;
    return true;
}

static void restore_into_g(void)
{
    struct backup_row row = {0};

    checkpoint(&f, &disk);
    fixture_init(&g);
    struct restore_sink sink = {
        .send = apply_to_g, .flush = flush_nothing, .stamp = kv_machine_of(f.machine)->kv->clock};
    for (u32 at = 0; kept_next(&disk, &at, STR(""), &row.key, &row.value);)
        CHECK(!is_row_of_feed_state(row.key) || restore_feed_state(&sink, &row));
}

TEST(subscriptions, place_new_changes_after_a_backup_from_a_later_time)
{
    subscribe(&f, "");
    f.now_us += 5000000;
    apply(&f, "SET a 1");
    f.now_us += 5000000;
    tick(&f);
    CHECK_FETCHES(&f, &reader, "set a - [string 0 1] 0"); /* not acknowledged yet */
    restore_into_g();
    apply(&g, "SET b 2");
    CHECK_STR(apply(&g, "Q.FEED SUBSCRIBE s \"\" FROM restored:s"), "+OK\r\n");
    apply(&g, "SET c 3");
    CHECK_FETCHES(&g, &reader, "set b - [string 0 2] 0; set c - [string 0 3] 0");
    fixture_done(&g);
    end();
}

/* `g` is the left side, with the key b, and `f` the right one, with a. */
static void merge_during_takeover(struct kv_fixture *ahead, const char *name)
{
    subscribe(&f, "");
    apply(&f, "SET a 1");
    apply(&f, "SET b 2");
    restore_into_g();
    fixture_done(&f);
    split_rows(&g, &f);
    CHECK_STR(applyf(ahead, "Q.FEED SUBSCRIBE %s \"\" FROM restored:s", name), "+OK\r\n");
    apply(&f, "SET {a}x 3");
    g.now_us += 1000;
    apply(&g, "SET {b}y 4");
    merge_rows(&g, &f);
    const struct feed_subscription *parked = subscription_find(kv_machine_of(g.machine),
                                                               STR("restored:s"));
    CHECK(parked && parked->log.bytes_max < 2 * parked->backlog_max);
    CHECK_STR(apply(&g, "Q.FEED SUBSCRIBE s \"\" FROM restored:s"), "+OK\r\n");
    CHECK_FETCHES(&g, &reader,
                  "set a - [string 0 1] 0; set b - [string 0 2] 0; "
                  "set {a}x - [string 0 3] 0; set {b}y - [string 0 4] 0");
    fixture_done(&g);
    fixture_init(&f);
    end();
}

TEST(subscriptions, keep_restored_changes_through_a_merge_during_the_takeover)
{
    merge_during_takeover(&f, "s");
    merge_during_takeover(&g, "s");
    merge_during_takeover(&f, "renamed");
    merge_during_takeover(&g, "renamed");
}

TEST_MAIN(RUN(subscriptions, are_idempotent_and_refuse_other_settings),
          RUN(subscriptions, refuse_a_reader_with_a_later_delivery),
          RUN(subscriptions, leave_no_row_and_begin_empty_again),
          RUN(subscriptions, retain_changes_until_they_are_acknowledged),
          RUN(subscriptions, accept_no_acknowledgement_of_the_future),
          RUN(subscriptions, refuse_writes_at_the_limit_but_no_commit),
          RUN(subscriptions, that_drop_changes_report_the_loss_until_a_restart),
          RUN(subscriptions, keep_their_barrier_across_a_restart_after_all_changes_were_dropped),
          RUN(subscriptions, have_the_same_backlog_on_a_replica_that_restarts),
          RUN(subscriptions, have_a_barrier_that_waits_for_prepared_transactions),
          RUN(subscriptions, return_each_change_once_after_a_split_and_a_merge),
          RUN(subscriptions, do_not_return_after_a_merge_what_a_restart_has_discarded),
          RUN(subscriptions, report_a_gap_of_one_partition),
          RUN(subscriptions, report_to_a_link_all_but_its_own_restart),
          RUN(subscriptions, report_a_foreign_restart_beside_a_prepared_transaction),
          RUN(subscriptions, keep_restored_changes_through_a_merge_during_the_takeover),
          RUN(subscriptions, that_one_side_lacks_end_at_a_merge),
          RUN(subscriptions, place_new_changes_after_a_backup_from_a_later_time),
          RUN(backfill, is_broken_by_a_merge_unless_both_sides_are_done),
          RUN(backfill, marks_only_the_changes_of_keys_that_it_has_passed),
          RUN(backfill, waits_before_a_key_of_a_prepared_transaction),
          RUN(backfill, records_each_key_once_across_restarts),
          RUN(backfill, records_a_long_stream_in_pieces),
          RUN(backfill, is_broken_if_a_half_recorded_stream_is_deleted),
          RUN(backfill, is_broken_if_a_half_recorded_stream_is_replaced),
          RUN(backfill, stays_broken_across_a_restart))
