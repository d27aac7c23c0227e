/* History, expiry and cross-partition transactions on the same key. */
#include "model/kv/redis/testing/history_fixture.h"
#include "model/kv/redis/testing/prepare_fixture.h"

enum { FIELDS = 4000, BATCH = 100 }; /* more expire than one entry removes */

static void apply_to_fields(struct kv_fixture *f, const char *command, const char *value, u32 from)
{
    struct buf line = {0};

    for (u32 i = from; i < FIELDS; i += BATCH) {
        buf_clear(&line);
        buf_append_text(&line, command);
        for (u32 j = i; j < i + BATCH; j++) buf_printf(&line, " f%u%s", j, value);
        CHECK(apply_str(f, buf_str(&line)).at[0] != '-');
    }
    buf_done(&line);
}

/* A hash of which all but BATCH fields have expired. Returns a time at which it had them all. */
static u64 begin_with_expired_fields(struct kv_fixture *f, u8 apply_ver)
{
    fixture_init(f);
    f->apply_ver = apply_ver;
    keep(f, HOUR_US, 64 * MIB);
    apply(f, "SET other 1");
    apply_to_fields(f, "HSET h", " v", 0);
    apply_to_fields(f, "HPEXPIRE h 1000 FIELDS 100", "", BATCH);
    u64 before_us = f->now_us;
    f->now_us += 2000000;
    return before_us;
}

/* A transaction reads the hash, and so does a local EXEC between its PREPARE and its commit. */
static void read_twice(struct kv_fixture *f)
{
    const char *const local[] = {"SET x 1", "HGET h f1"};

    CHECK_EQ(prepare(f, 1, 10, 0, "HGET h f1"), TXN_YES);
    u64 prepared_us = f->now_us;
    CHECK_STR(exec(f, NULL, 0, local, 2), "*2\r\n+OK\r\n$1\r\nv\r\n");
    commit_at(f, 1, prepared_us);
}

static i64 count_of(str reply)
{
    i64 count;
    str rest;

    return resp_take_number(reply, '*', &count, &rest) ? count : -1;
}

static bool is_refused(str reply)
{
    return reply.len > 10 && mem_equal(reply.at, "-NOHISTORY", 10);
}

TEST(history_expiry, readers_of_a_shared_hash_leave_its_past_whole)
{
    struct kv_fixture f;
    u64 before_us = begin_with_expired_fields(&f, ENTRY_APPLY_VER_2);

    read_twice(&f);
    CHECK_EQ(count_of(past(&f, before_us, "HKEYS h")), FIELDS);
    for (u64 us = f.now_us - 3; us <= f.now_us; us++)
        CHECK_EQ(count_of(past(&f, us, "HKEYS h")), BATCH);
    fixture_done(&f);
}

TEST(history_expiry, a_shared_key_is_hidden_until_its_lock_goes)
{
    const char *const local[] = {"SET x 1", "GET a"};
    struct kv_fixture f;
    struct kv_db_stats stats;

    fixture_init(&f);
    apply(&f, "SET a 1 PX 10");
    CHECK_EQ(prepare(&f, 1, 10, 0, "GET a"), TXN_YES);
    f.now_us += 20000;
    CHECK_STR(exec(&f, NULL, 0, local, 2), "*2\r\n+OK\r\n$-1\r\n");
    kv_db_stats(f.kv, 0, &stats);
    CHECK_EQ(stats.keys, 2);
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_STR(exec(&f, NULL, 0, local, 2), "*2\r\n+OK\r\n$-1\r\n");
    kv_db_stats(f.kv, 0, &stats);
    CHECK_EQ(stats.keys, 1);
    fixture_done(&f);
}

TEST(history_expiry, a_commit_from_the_future_does_not_hide_later_writes)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 1");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 2"), TXN_YES);
    keep(&f, HOUR_US, 64 * MIB);
    u64 before_us = f.now_us;
    commit_at(&f, 1, f.now_us + 1000);
    apply(&f, "SET a 3");
    CHECK_STR(past(&f, before_us, "GET a"), "$1\r\n1\r\n");
    CHECK_STR(past(&f, f.now_us, "GET a"), "$1\r\n3\r\n");
    fixture_done(&f);
}

static void restore_row(void *context, str key, str value)
{
    struct kv_fixture *to = context;

    CHECK_OK(history_restore(to->kv, key, value));
}

/* Rebuild the index from the stored rows, as a start does. */
static void reload_history(struct kv_fixture *f)
{
    struct history *old = f->kv->history;

    f->kv->history = NULL;
    kept_log_each(&old->log, MACHINE_ROWS_ALL, restore_row, f);
    history_free(old);
}

TEST(history_expiry, damage_by_the_old_rules_is_an_error_for_that_key_alone)
{
    struct kv_fixture f;
    u64 before_us = begin_with_expired_fields(&f, ENTRY_APPLY_VER);

    read_twice(&f);
    for (u32 starts = 0; starts < 2; starts++) {
        CHECK(is_refused(past(&f, before_us, "HKEYS h")));
        CHECK(is_refused(past(&f, before_us, "HLEN h")));
        CHECK_STR(past(&f, before_us, "GET other"), "$1\r\n1\r\n");
        CHECK_EQ(count_of(past(&f, f.now_us, "HKEYS h")), BATCH);
        reload_history(&f);
    }
    fixture_done(&f);
}

TEST(history_expiry, the_moment_between_the_expiry_of_two_fields_is_readable)
{
    struct kv_fixture f;

    fixture_init(&f);
    keep(&f, HOUR_US, 64 * MIB);
    apply(&f, "HSET h early 1 late 2 stays 3");
    apply(&f, "HPEXPIRE h 1000 FIELDS 1 early");
    apply(&f, "HPEXPIRE h 3000 FIELDS 1 late");
    u64 between_us = f.now_us + 2000000;
    f.now_us += 4000000;
    apply(&f, "SET other 1");
    CHECK_STR(past(&f, between_us, "HLEN h"), ":2\r\n");
    fixture_done(&f);
}

TEST_MAIN(RUN(history_expiry, the_moment_between_the_expiry_of_two_fields_is_readable),
          RUN(history_expiry, readers_of_a_shared_hash_leave_its_past_whole),
          RUN(history_expiry, a_shared_key_is_hidden_until_its_lock_goes),
          RUN(history_expiry, a_commit_from_the_future_does_not_hide_later_writes),
          RUN(history_expiry, damage_by_the_old_rules_is_an_error_for_that_key_alone))
