#include "model/kv/redis/cursors.h"

#include "model/kv/redis/testing/subscription_fixture.h"
#include "model/kv/redis/view_guard.h"

static struct kv_fixture f, g;

#define CHECK_CURSOR(name, version, state)                                                         \
    CHECK_STR(read_now(&f, "Q.CONSUMER CURSOR " name), "*2\r\n:" version "\r\n$1\r\n" state "\r"   \
                                                       "\n")
#define HAS_MOVED "-" KV_CURSOR_HAS_MOVED "\r\n"

static void begin(void)
{
    fixture_init(&f);
    CHECK_STR(apply(&f, "Q.CONSUMER ADVANCE a 0 x"), "+OK\r\n");
}

TEST(cursors, advance_only_from_their_version_and_never_after_a_drop)
{
    begin();
    CHECK_STR(apply(&f, "Q.CONSUMER ADVANCE a 0 y"), HAS_MOVED);
    CHECK_STR(apply(&f, "Q.CONSUMER ADVANCE a 2 y"), HAS_MOVED);
    CHECK_CURSOR("a", "1", "x");
    CHECK_STR(apply(&f, "Q.CONSUMER ADVANCE a 0 \"\""), "+OK\r\n");
    CHECK_STR(apply(&f, "Q.CONSUMER ADVANCE a 2 y"), HAS_MOVED);
    fixture_done(&f);
}

TEST(cursors, are_no_keys_and_survive_a_flush_and_a_restart)
{
    struct kept disk = {0};

    begin();
    CHECK_STR(read_now(&f, "DBSIZE"), ":0\r\n");
    apply(&f, "FLUSHALL");
    restart_from(&f, &disk);
    CHECK_CURSOR("a", "1", "x");
    CHECK_EQ(cursors_restore(kv_machine_of(f.machine), STR("ua"), STR("\1short")), ERR_CORRUPT);
    CHECK_EQ(cursors_restore(kv_machine_of(f.machine), STR("ua"), STR("\2version-")),
             ERR_UNSUPPORTED);
    kept_done(&disk);
    fixture_done(&f);
}

TEST(cursors, advance_with_all_effects_or_not_at_all)
{
    static const char *const failing[] = {"INCR n", "HSET n f v", "Q.CONSUMER ADVANCE a 1 y"};
    static const char *const good[] = {"INCR n", "Q.CONSUMER ADVANCE a 1 y"};

    begin();
    CHECK(str_begins(exec(&f, NULL, 0, failing, 3), STR("-WRONGTYPE")));
    CHECK_CURSOR("a", "1", "x");
    CHECK_STR(exec(&f, NULL, 0, good, 2), "*2\r\n:1\r\n+OK\r\n");
    CHECK(str_begins(exec(&f, NULL, 0, good, 2), STR("-" KV_CURSOR_HAS_MOVED)));
    CHECK_STR(read_now(&f, "GET n"), "$1\r\n1\r\n");
    fixture_done(&f);
}

TEST(cursors, are_locked_by_a_prepare_and_advance_at_its_commit)
{
    begin();
    CHECK_EQ(prepare(&f, 1, 10, TXN_ALL_RIGHT, "Q.CONSUMER ADVANCE a 0 y"), TXN_REFUSED);
    CHECK_EQ(prepare(&f, 2, 10, TXN_ALL_RIGHT, "Q.CONSUMER ADVANCE a 1 y"), TXN_YES);
    CHECK(read_waits(&f, "Q.CONSUMER CURSOR a"));
    tell(&f, ENTRY_RESOLVE, 2, TXN_ABORTED);
    CHECK_CURSOR("a", "1", "x");
    CHECK_EQ(prepare(&f, 3, 10, TXN_ALL_RIGHT, "Q.CONSUMER ADVANCE a 1 z"), TXN_YES);
    tell(&f, ENTRY_RESOLVE, 3, TXN_COMMITTED);
    CHECK_CURSOR("a", "2", "z");
    fixture_done(&f);
}

TEST(cursors, come_from_their_own_side_of_a_merge)
{
    begin();
    apply(&f, "Q.CONSUMER ADVANCE b 0 x");
    split_rows(&f, &g);
    apply(&f, "Q.CONSUMER ADVANCE b 1 l");
    apply(&g, "Q.CONSUMER ADVANCE a 1 r");
    merge_rows(&f, &g);
    CHECK_CURSOR("a", "2", "r");
    CHECK_CURSOR("b", "2", "l");
    fixture_done(&f);
}

static void fill_view_and_spare(void)
{
    begin();
    apply(&f, "MSET same 1 other 1 extra 1");
    apply(&f, "HSET h a 1 b 2");
    f.db = VIEW_SPARE_DATABASE;
    apply(&f, "MSET same 1 other 2 missing 1");
    apply(&f, "HSET h b 2 a 1");
    f.db = 0;
}

TEST(spare, is_compared_with_the_view_key_by_key)
{
    fill_view_and_spare();
    CHECK_STR(read_now(&f, "Q.CONSUMER COMPARE same"), ":0\r\n");
    CHECK_STR(read_now(&f, "Q.CONSUMER COMPARE h"), ":0\r\n");
    CHECK_STR(read_now(&f, "Q.CONSUMER COMPARE other"), ":1\r\n");
    CHECK_STR(read_now(&f, "Q.CONSUMER COMPARE extra"), ":1\r\n");
    CHECK_STR(read_now(&f, "Q.CONSUMER COMPARE missing"), ":2\r\n");
    fixture_done(&f);
}

TEST(spare, is_swapped_in_only_with_the_cursor)
{
    fill_view_and_spare();
    CHECK_STR(apply(&f, "Q.CONSUMER SPARE a 0 y SWAP"), HAS_MOVED);
    CHECK_EQ(prepare(&f, 1, 10, TXN_WHOLE | TXN_ALL_RIGHT, "Q.CONSUMER SPARE a 1 y SWAP"), TXN_YES);
    tell(&f, ENTRY_RESOLVE, 1, TXN_ABORTED);
    CHECK_STR(read_now(&f, "GET other"), "$1\r\n1\r\n");
    CHECK_STR(apply(&f, "Q.CONSUMER SPARE a 1 y SWAP"), "+OK\r\n");
    CHECK_STR(read_now(&f, "MGET other extra"), "*2\r\n$1\r\n2\r\n$-1\r\n");
    CHECK_CURSOR("a", "2", "y");
    f.db = VIEW_SPARE_DATABASE;
    CHECK_STR(read_now(&f, "DBSIZE"), ":0\r\n");
    fixture_done(&f);
}

TEST(totals, are_exact_and_go_with_their_last_row)
{
    begin();
    apply(&f, "Q.CONSUMER ADD k count 1 sum 0.1");
    apply(&f, "Q.CONSUMER ADD k count 1 sum 0.2");
    CHECK_STR(read_now(&f, "HMGET k count sum"), "*2\r\n$1\r\n2\r\n$3\r\n0.3\r\n");
    CHECK(contains(apply(&f, "Q.CONSUMER ADD k count 1 sum many"), "not a number"));
    apply(&f, "Q.CONSUMER ADD k count -2 sum -0.3");
    CHECK_STR(read_now(&f, "EXISTS k"), ":0\r\n");
    fixture_done(&f);
}

#define GUARDED "-" KV_VIEW_IS_UNKNOWN "\r\n"

TEST(guard, refuses_keys_to_a_node_that_does_not_know_the_view)
{
    const char *writes[] = {"SET k 1", "FLUSHALL", "SWAPDB 0 1", "EVAL \"return 1\" 0"};
    const char *reads[] = {"GET k", "DBSIZE", "SCAN 0", "KEYS *"};
    struct kept disk = {0};

    begin();
    apply(&f, "Q.CONSUMER GUARD 5 ON");
    restart_from(&f, &disk);
    for (u32 i = 0; i < ARRAY_LEN(writes); i++) CHECK_STR(apply(&f, writes[i]), GUARDED);
    for (u32 i = 0; i < ARRAY_LEN(reads); i++) CHECK_STR(read_now(&f, reads[i]), GUARDED);
    CHECK_STR(exec(&f, NULL, 0, writes, 1), GUARDED);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET k 1"), TXN_REFUSED);
    CHECK_CURSOR("a", "1", "x");
    f.flags = ENTRY_KNOWS_VIEW;
    CHECK_STR(apply(&f, "INCR k"), ":1\r\n");
    kept_done(&disk);
    fixture_done(&f);
}

TEST(guard, refuses_reads_of_a_mirror_to_a_node_that_does_not_know_the_link)
{
    const char *reads[] = {"GET k", "DBSIZE", "SCAN 0"}, *write = "SET k 1";

    begin();
    apply(&f, "Q.CONSUMER GUARD 5 MIRROR");
    for (u32 i = 0; i < ARRAY_LEN(reads); i++) CHECK_STR(read_now(&f, reads[i]), GUARDED);
    CHECK_STR(exec(&f, NULL, 0, reads, 1), GUARDED);
    CHECK(contains(apply(&f, write), "READONLY"));
    CHECK(contains(exec(&f, NULL, 0, &write, 1), "READONLY"));
    f.flags = ENTRY_KNOWS_VIEW;
    CHECK_STR(apply(&f, "DBSIZE"), ":0\r\n");
    fixture_done(&f);
}

TEST(guard, lets_a_prepared_transaction_commit)
{
    begin();
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET k 1"), TXN_YES);
    apply(&f, "Q.CONSUMER GUARD 5 ON");
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    f.flags = ENTRY_KNOWS_VIEW;
    CHECK_STR(apply(&f, "INCR k"), ":2\r\n");
    fixture_done(&f);
}

TEST(guard, follows_the_highest_epoch_also_in_a_merge)
{
    begin();
    apply(&f, "Q.CONSUMER GUARD 6 OFF");
    apply(&f, "Q.CONSUMER GUARD 5 ON");
    CHECK_STR(read_now(&f, "DBSIZE"), ":0\r\n");
    split_rows(&f, &g);
    apply(&g, "Q.CONSUMER GUARD 7 ON");
    merge_rows(&f, &g);
    CHECK_STR(read_now(&f, "DBSIZE"), GUARDED);
    fixture_done(&f);
}

TEST_MAIN(RUN(cursors, advance_only_from_their_version_and_never_after_a_drop),
          RUN(cursors, are_no_keys_and_survive_a_flush_and_a_restart),
          RUN(cursors, advance_with_all_effects_or_not_at_all),
          RUN(cursors, are_locked_by_a_prepare_and_advance_at_its_commit),
          RUN(cursors, come_from_their_own_side_of_a_merge),
          RUN(spare, is_compared_with_the_view_key_by_key),
          RUN(spare, is_swapped_in_only_with_the_cursor),
          RUN(guard, refuses_keys_to_a_node_that_does_not_know_the_view),
          RUN(guard, refuses_reads_of_a_mirror_to_a_node_that_does_not_know_the_link),
          RUN(guard, lets_a_prepared_transaction_commit),
          RUN(guard, follows_the_highest_epoch_also_in_a_merge),
          RUN(totals, are_exact_and_go_with_their_last_row))
