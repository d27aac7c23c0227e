/* What a partition learns of a keyspace through machine.h beyond writes and reads: newer commands,
 * the time it tells, rows for a backup. */
#include "model/kv/redis/backup.h"
#include "model/kv/redis/testing/kv_fixture.h"
#include "model/kv/segments.h"
#include "replica/machine/feed.h"

static bool names(struct kv_fixture *f, u8 op, const char *wanted)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = op, .body = buf_str(&f->body)};
    struct buf name = {0};

    bool newer = f->machine->ops->requests.newer(f->machine, &e, &name);
    CHECK_EQ(newer, name.len != 0);
    bool same = str_equal(buf_str(&name), str_of(wanted));
    buf_done(&name);
    return same;
}

TEST(machine, commands_of_a_newer_program_are_named)
{
    struct kv_fixture f;

    fixture_init(&f);
    fixture_add_command(&f, STR("SET key value"));
    CHECK(names(&f, ENTRY_COMMAND, ""));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("LATER key f v"));
    CHECK(names(&f, ENTRY_COMMAND, "the command LATER"));
    buf_clear(&f.body);
    buf_append_u32(&f.body, 0); /* watches */
    buf_append_u32(&f.body, 2);
    fixture_add_command(&f, STR("GET key"));
    fixture_add_command(&f, STR("LATER key f v"));
    CHECK(names(&f, ENTRY_EXEC, "the command LATER"));
    fixture_done(&f);
}

static bool is_kept(struct kv_fixture *f, u8 op)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = op, .body = buf_str(&f->body)};
    return machine_keeps(f->machine, &e);
}

/* Whoever asks again, as its leader was lost with the answer, has no other way to learn it. */
TEST(machine, long_replies_are_kept_of_all_that_may_change_what_they_tell)
{
    static const char *const told[] = {
        "LPOP l 100",         "SET k v GET",          "SORT l",
        "XCLAIM s g c 0 1-1", "XAUTOCLAIM s g c 0 0", "HEXPIRE h 1 FIELDS 1 f"};
    struct kv_fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < ARRAY_LEN(told); i++) {
        buf_clear(&f.body);
        fixture_add_command(&f, str_of(told[i]));
        CHECK(is_kept(&f, ENTRY_COMMAND));
    }
    buf_clear(&f.body);
    fixture_add_command(&f, STR("SET k v"));
    CHECK(!is_kept(&f, ENTRY_COMMAND));
    buf_clear(&f.body);
    buf_append_u32(&f.body, 0); /* watches */
    buf_append_u32(&f.body, 2);
    fixture_add_command(&f, STR("LRANGE l 0 99"));
    fixture_add_command(&f, STR("LTRIM l 100 -1"));
    CHECK(is_kept(&f, ENTRY_EXEC) && is_kept(&f, ENTRY_PREPARE));
    fixture_done(&f);
}

/* docs/formats/entry.md, TICK: stamps go on from there, and keys live as long as they were to. */
TEST(machine, behind_a_stamp_from_the_future_keys_expire_in_time_again)
{
    const u64 hours_us = 2 * 3600 * 1000000ull;
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET before 1 PX 36000000");
    f.now_us += hours_us;
    apply(&f, "SET then 1");
    buf_clear(&f.body);
    entry_put_ahead(hours_us, &f.body);
    fixture_apply(&f, ENTRY_TICK);
    CHECK_EQ(kv_ahead_us(f.kv), hours_us);
    CHECK_STR(apply(&f, "PTTL before"), ":36000000\r\n");
    apply(&f, "SET after 1 PX 1000");
    CHECK_STR(apply(&f, "PTTL after"), ":1000\r\n");
    f.now_us += 2 * 1000000;
    CHECK_STR(apply(&f, "PTTL after"), ":-2\r\n");
    CHECK_STR(apply(&f, "PTTL before"), ":35998000\r\n");
    fixture_done(&f);
}

/* The row of this key in database 3, as a backup begun now tells it. */
static bool backup_of(struct kv_fixture *f, str state, u32 keyspace, str key, struct buf *out)
{
    struct machine_backup b = {.state = state};
    bool found, told;
    u64 from = 0;
    str row;

    buf_clear(out);
    CHECK_OK(store_get(f->store, keyspace, key, &row, &found));
    str copy = found ? str_from(mem_copy_of(row.at, row.len), row.len) : STR("");
    CHECK_OK(kv_backup_row(&b, keyspace, key, copy, &from, out, &told));
    if (found) mem_free((void *)(uintptr_t)copy.at);
    return told;
}

TEST(machine, a_backup_tells_rows_as_its_format_says_and_none_of_an_emptied_database)
{
    static const u8 wanted[] = {1, 3, 0x18, 0xfc, 0x89, 0x5d, 0x78, 0x45, 0x63, 1,   1,   0,
                                0, 0, 5,    0,    0,    0,    'k',  'v',  'a',  'l', 'u', 'e'};
    struct buf places = {0}, row = {0};
    struct kv_fixture f;
    u64 rows;

    fixture_init(&f);
    f.db = 3;
    apply(&f, "SET k value PXAT 99999999999999");
    u32 keyspace = kv_keyspace_of(&f.kv->dbs[3], STR("k"));
    kv_backup_begin(f.kv, &places, &rows);
    CHECK_EQ(rows, 1);
    CHECK(backup_of(&f, buf_str(&places), keyspace, STR("k"), &row));
    CHECK(str_equal(buf_str(&row), str_from(wanted, sizeof wanted)));
    apply(&f, "FLUSHDB");
    buf_clear(&places);
    kv_backup_begin(f.kv, &places, &rows);
    CHECK_EQ(rows, 0);
    CHECK(!backup_of(&f, buf_str(&places), keyspace, STR("k"), &row));
    buf_done(&places);
    buf_done(&row);
    fixture_done(&f);
}

/* ---- for those who keep copies ---- */

static void add_name(void *context, str key)
{
    buf_append_str(context, key);
    buf_append_text(context, " ");
}

/* What a request has changed, by name; "*": anything. */
static bool changes(struct kv_fixture *f, const char *line, const char *wanted)
{
    struct feed feed = {.wants = BIT(FEED_CHANGED)};
    struct buf names = {0};
    struct feed_event e;

    f->machine->ops->feed->listen(f->machine, &feed);
    apply(f, line);
    struct reader r = reader_of(buf_str(&feed.bytes));
    while (feed.count && feed_next(&r, &e)) add_name(&names, e.subject.len ? e.subject : STR("*"));
    f->machine->ops->feed->listen(f->machine, NULL);
    bool same = str_equal(buf_str(&names), str_of(wanted));
    if (!same) print_error("%s: %.*s\n", line, STR_ARG(buf_str(&names)));
    buf_done(&names);
    buf_done(&feed.bytes);
    return same;
}

TEST(machine, who_keeps_copies_hears_of_every_change_and_of_nothing_else)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK(changes(&f, "MSET a 1 b 2", "a b "));
    CHECK(changes(&f, "GET a", ""));
    CHECK(changes(&f, "DEL a missing", "a "));
    CHECK(changes(&f, "SETNX b 3", ""));
    CHECK(changes(&f, "RENAME b c", "c b "));
    CHECK(changes(&f, "PEXPIRE c 100", "c "));
    f.now_us += 1000000;
    CHECK(changes(&f, "SET other 1", "other "));
    CHECK(changes(&f, "EXISTS c", "c ")); /* its time was over */
    CHECK(changes(&f, "RPUSH list a b c", "list "));
    CHECK(changes(&f, "HSET hash f v", "hash "));
    CHECK(changes(&f, "EVAL \"redis.call('incr', KEYS[1])\" 1 n", "n "));
    CHECK(changes(&f, "SWAPDB 0 1", "* "));
    CHECK(changes(&f, "FLUSHALL", "* "));
    CHECK(changes(&f, "FLUSHDB", "* "));
    fixture_done(&f);
}

/* The keys that f->body names, or only those read. */
static bool names_keys(struct kv_fixture *f, u8 op, bool read, const char *wanted)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = op, .body = buf_str(&f->body)};
    struct buf names = {0};

    f->machine->ops->requests.keys(f->machine, &e, read, add_name, &names);
    bool same = str_equal(buf_str(&names), str_of(wanted));
    if (!same) print_error("%.*s, not %s\n", STR_ARG(buf_str(&names)), wanted);
    buf_done(&names);
    return same;
}

TEST(machine, keys_that_were_read_are_told_from_those_named)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 1");
    CHECK(names_keys(&f, ENTRY_COMMAND, true, ""));
    CHECK(names_keys(&f, ENTRY_COMMAND, false, "a "));
    read_now(&f, "MGET a b");
    CHECK(names_keys(&f, ENTRY_COMMAND, true, "a b "));
    apply(&f, "EVAL \"redis.call('set', 'a', 1)\" 2 a b");
    CHECK(names_keys(&f, ENTRY_COMMAND, true, ""));
    apply(&f, "EVAL \"redis.call('get', 'c')\" 2 a b");
    CHECK(names_keys(&f, ENTRY_COMMAND, true, "a b "));
    buf_clear(&f.body);
    buf_append_u32(&f.body, 0); /* watches */
    buf_append_u32(&f.body, 2);
    fixture_add_command(&f, STR("GET a"));
    fixture_add_command(&f, STR("SET b 1"));
    CHECK(names_keys(&f, ENTRY_EXEC, true, "a "));
    CHECK(names_keys(&f, ENTRY_EXEC, false, "a b "));
    fixture_done(&f);
}

TEST_MAIN(RUN(machine, commands_of_a_newer_program_are_named),
          RUN(machine, long_replies_are_kept_of_all_that_may_change_what_they_tell),
          RUN(machine, behind_a_stamp_from_the_future_keys_expire_in_time_again),
          RUN(machine, a_backup_tells_rows_as_its_format_says_and_none_of_an_emptied_database),
          RUN(machine, who_keeps_copies_hears_of_every_change_and_of_nothing_else),
          RUN(machine, keys_that_were_read_are_told_from_those_named))
