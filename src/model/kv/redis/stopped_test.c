/* A transaction or script that one of Quorate's limits stops leaves nothing. */
#include "model/kv/redis/testing/history_fixture.h"
#include "model/kv/redis/testing/prepare_fixture.h"

#include "model/kv/redis/stopped.h"

enum { BITS = 110 }; /* each takes 10,240 of the fixture's 1,000,000 steps */

#define TOO_MANY "SRANDMEMBER s -100000000" /* over the reply limit */

static void begin(struct kv_fixture *f, u8 apply_ver)
{
    fixture_init(f);
    f->apply_ver = apply_ver;
    apply(f, "MSET from 100 to 100");
    apply(f, "SADD s a");
}

/* A debit and its credit, with more steps between them than an entry has. */
static void make_transfer(struct kv_fixture *f, const char *lines[BITS + 2])
{
    apply(f, "SETBIT seen 83886080 1");
    lines[0] = "DECRBY from 5";
    for (u32 i = 1; i <= BITS; i++) lines[i] = i % 2 ? "SETBIT seen 1 1" : "SETBIT seen 1 0";
    lines[BITS + 1] = "INCRBY to 5";
}

static bool is_undone(str reply)
{
    static const char end[] = "; nothing was done\r\n";
    size_t len = sizeof end - 1;

    return kv_reply_is_stop(reply) && mem_equal(reply.at + reply.len - len, end, len);
}

static void check_unchanged(struct kv_fixture *f)
{
    CHECK_STR(read_now(f, "MGET from to"), "*2\r\n$3\r\n100\r\n$3\r\n100\r\n");
}

TEST(stopped, the_step_limit_undoes_an_exec)
{
    struct kv_fixture f;
    const char *lines[BITS + 2];

    begin(&f, ENTRY_APPLY_VER_2);
    make_transfer(&f, lines);
    apply(&f, "Q.FEED BEGIN");
    CHECK(is_undone(exec(&f, NULL, 0, lines, ARRAY_LEN(lines))));
    check_unchanged(&f);
    str feed = read_now(&f, "Q.FEED READ 0");
    CHECK(feed.at && !memmem(feed.at, feed.len, "from", 4));
    fixture_done(&f);
}

/* Replicas of 8a6c1c4 apply the same log. */
TEST(stopped, rules_1_keep_what_came_before_the_limit)
{
    struct kv_fixture f;
    const char *lines[BITS + 2];

    begin(&f, ENTRY_APPLY_VER);
    make_transfer(&f, lines);
    CHECK_EQ(exec(&f, NULL, 0, lines, ARRAY_LEN(lines)).at[0], '*');
    CHECK_STR(read_now(&f, "MGET from to"), "*2\r\n$2\r\n95\r\n$3\r\n100\r\n");
    fixture_done(&f);
}

TEST(stopped, the_step_limit_refuses_a_prepare)
{
    struct kv_fixture f;
    const char *lines[BITS + 2];

    begin(&f, ENTRY_APPLY_VER_2);
    make_transfer(&f, lines);
    CHECK_EQ(prepare_all(&f, (struct txn_prepare){.id = id_of(1)}, lines, ARRAY_LEN(lines)),
             TXN_REFUSED);
    CHECK(is_undone(replies_of(&f)));
    check_unchanged(&f);
    fixture_done(&f);
}

TEST(stopped, a_commit_follows_the_rules_of_its_prepare)
{
    struct kv_fixture f;
    const char *lines[BITS + 2];

    begin(&f, ENTRY_APPLY_VER);
    make_transfer(&f, lines);
    CHECK_EQ(prepare_all(&f, (struct txn_prepare){.id = id_of(1)}, lines, ARRAY_LEN(lines)),
             TXN_YES);
    restart(&f);
    f.apply_ver = ENTRY_APPLY_VER_2;
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_STR(read_now(&f, "MGET from to"), "*2\r\n$2\r\n95\r\n$3\r\n100\r\n"); /* as it voted */
    fixture_done(&f);
}

TEST(stopped, every_limit_of_a_command_undoes_an_exec)
{
    const char *const stops[] = {
        TOO_MANY,
        "EVAL \"return string.rep('x', 2^30)\" 0",
        "EVAL \"while true do end\" 0",
        "EVAL \"return redis.call('get', 'locked')\" 0",
    };
    struct kv_fixture f;

    begin(&f, ENTRY_APPLY_VER_2);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET locked 1"), TXN_YES);
    for (u32 i = 0; i < ARRAY_LEN(stops); i++) {
        const char *const lines[] = {"DECRBY from 5", "EVAL \"redis.call('publish', 'c', 1)\" 0",
                                     stops[i], "INCRBY to 5"};
        CHECK(is_undone(exec(&f, NULL, 0, lines, ARRAY_LEN(lines)))); /* and no message */
        check_unchanged(&f);
    }
    fixture_done(&f);
}

TEST(stopped, a_limit_undoes_the_script_that_does_not_catch_it)
{
    struct kv_fixture f;

    begin(&f, ENTRY_APPLY_VER_2);
    CHECK(is_undone(apply(&f, "EVAL \"redis.call('decr', 'from') "
                              "redis.call('srandmember', 's', -100000000)\" 0")));
    check_unchanged(&f);
    CHECK_STR(apply(&f, "EVAL \"redis.pcall('srandmember', 's', -100000000) "
                        "return redis.call('decr', 'from')\" 0"),
              ":99\r\n");
    fixture_done(&f);
}

TEST(stopped, a_commands_own_error_undoes_nothing)
{
    const char *const lines[] = {"DECRBY from 5", "INCR s", "INCRBY to 5"};
    struct kv_fixture f;

    begin(&f, ENTRY_APPLY_VER_2);
    CHECK_EQ(exec(&f, NULL, 0, lines, ARRAY_LEN(lines)).at[0], '*');
    str reply = apply(&f, "EVAL \"redis.call('decr', 'from') redis.call('incr', 's')\" 0");
    CHECK(str_take_prefix(&reply, STR("-WRONGTYPE")));
    CHECK_STR(read_now(&f, "MGET from to"), "*2\r\n$2\r\n94\r\n$3\r\n105\r\n");
    fixture_done(&f);
}

static const char *const whole_databases[] = {
    "DEL s",
    "SADD s b",
    "FLUSHDB",
    "SET to 1",
    "SWAPDB 0 1",
    "SET x 1",
    "FLUSHALL",
    "SADD s a",
    "FUNCTION LOAD \"#!lua name=l\\nredis.register_function('f', function() return 1 end)\"",
    TOO_MANY};

TEST(stopped, flushes_swaps_and_functions_are_undone_too)
{
    struct kv_fixture f, untouched;

    begin(&f, ENTRY_APPLY_VER_2);
    begin(&untouched, ENTRY_APPLY_VER_2);
    keep(&f, HOUR_US, MIB);
    keep(&untouched, HOUR_US, MIB);
    u64 before_us = f.now_us;
    CHECK(is_undone(exec(&f, NULL, 0, whole_databases, ARRAY_LEN(whole_databases))));
    CHECK(is_undone(apply(&f, "EVAL \"redis.call('flushall') while true do end\" 0")));
    apply(&untouched, "GET from");
    apply(&untouched, "GET from");
    CHECK_EQ(digest(&f), digest(&untouched));
    check_unchanged(&f);
    CHECK_STR(read_now(&f, "FUNCTION LIST"), "*0\r\n");
    CHECK_STR(past(&f, before_us, "GET to"), "$3\r\n100\r\n");
    fixture_done(&f);
    fixture_done(&untouched);
}

TEST(stopped, flushes_that_stay_end_as_under_rules_1)
{
    struct kv_fixture f[2];

    for (u8 i = 0; i < 2; i++) {
        begin(&f[i], i ? ENTRY_APPLY_VER_2 : ENTRY_APPLY_VER);
        keep(&f[i], HOUR_US, MIB);
        u64 before_us = f[i].now_us;
        exec(&f[i], NULL, 0, whole_databases, ARRAY_LEN(whole_databases) - 1);
        CHECK_STR(read_now(&f[i], "KEYS *"), "*1\r\n$1\r\ns\r\n");
        str reply = past(&f[i], before_us, "GET to");
        CHECK(reply.at && reply.at[0] == '-');
    }
    CHECK_EQ(digest(&f[0]), digest(&f[1]));
    fixture_done(&f[0]);
    fixture_done(&f[1]);
}

TEST(stopped, a_script_that_answers_noscript_is_not_run_twice)
{
    struct kv_fixture f;

    begin(&f, ENTRY_APPLY_VER_2);
    str reply = apply(&f, "EVAL \"redis.call('incr', 'to') return {err='" KV_NO_SCRIPT "'}\" 0");
    CHECK_STR(reply, "-" KV_NO_SCRIPT "; nothing was done\r\n");
    CHECK_EQ(kv_script_need_of(reply), KV_NEEDS_NOTHING);
    check_unchanged(&f);
    fixture_done(&f);
}

TEST_MAIN(RUN(stopped, the_step_limit_undoes_an_exec),
          RUN(stopped, a_script_that_answers_noscript_is_not_run_twice),
          RUN(stopped, rules_1_keep_what_came_before_the_limit),
          RUN(stopped, the_step_limit_refuses_a_prepare),
          RUN(stopped, a_commit_follows_the_rules_of_its_prepare),
          RUN(stopped, every_limit_of_a_command_undoes_an_exec),
          RUN(stopped, a_limit_undoes_the_script_that_does_not_catch_it),
          RUN(stopped, a_commands_own_error_undoes_nothing),
          RUN(stopped, flushes_swaps_and_functions_are_undone_too),
          RUN(stopped, flushes_that_stay_end_as_under_rules_1))
