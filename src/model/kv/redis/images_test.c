/* The images that commands record (kv/images.h), as Q.FEED FETCH shows them. */
#include "model/kv/redis/testing/subscription_fixture.h"

enum { PAGED = 600 }; /* elements that no flat value has room for */

static struct kv_fixture f;
static struct follower reader;

static void begin(const char *options)
{
    fixture_init(&f);
    reader = (struct follower){0};
    CHECK_STR(applyf(&f, "Q.FEED SUBSCRIBE s w %s", options), "+OK\r\n");
}

static void end(void)
{
    fixture_done(&f);
    buf_done(&reader.text);
}

static void skip_records(void)
{
    while (*fetch_some(&f, &reader, 10000)) {
    }
}

#define CHECK_RECORDS(line, records)                                                               \
    do {                                                                                           \
        apply(&f, line);                                                                           \
        CHECK_FETCHES(&f, &reader, records);                                                       \
    } while (0)

/* Adds the elements m0, m1 and so on, as "command key before-name name after-name". */
static void fill(const char *command, const char *key, const char *before, const char *after)
{
    struct buf line = {0};
    struct view v = {.kv = f.kv, .steps_max = UINT64_MAX};
    struct kv_row row;

    buf_printf(&line, "%s %s", command, key);
    for (u32 i = 0; i < PAGED; i++) buf_printf(&line, " %s m%u %s", before, i, after);
    CHECK_STR(apply_str(&f, buf_str(&line)), ":600\r\n");
    CHECK(view_find_any(&v, 0, str_of(key), &row) && row.head.flags & HEAD_PAGES);
    buf_done(&line);
    skip_records();
}

TEST(images, of_strings_and_documents_are_whole)
{
    begin("");
    CHECK_RECORDS("SET w 41", "set w - [string 0 41] 0");
    CHECK_RECORDS("INCR w", "incr w [string 0 41] [string 0 42] 0");
    CHECK_RECORDS("SET w 1 NX", "");
    CHECK_RECORDS("PEXPIREAT w 1900000000000",
                  "pexpireat w [string 0 42] [string 1900000000000 42] 0");
    CHECK_RECORDS("DEL w", "del w [string 1900000000000 42] - 0");
    CHECK_RECORDS("JSON.SET w $ [1]", "json.set w - [json 0 [1]] 0");
    CHECK_RECORDS("JSON.ARRAPPEND w $ 2", "json.arrappend w [json 0 [1]] [json 0 [1,2]] 0");
    end();
}

TEST(images, are_only_of_the_prefix_in_database_0)
{
    begin("");
    CHECK_RECORDS("MSET other 1 w1 2", "mset w1 - [string 0 2] 0");
    CHECK_RECORDS("RENAME w1 out", "rename w1 [string 0 2] - 0");
    f.db = 1;
    CHECK_RECORDS("SET w2 3", "");
    CHECK_RECORDS("MOVE w2 0", "move w2 - [string 0 3] 0");
    CHECK_RECORDS("FLUSHDB", "");
    CHECK_RECORDS("SWAPDB 0 1", "swapdb - - - 0");
    f.db = 0;
    apply(&f, "SET other 1");
    CHECK_RECORDS("FLUSHDB", "flushdb - - - 0");
    end();
}

TEST(images, of_a_flat_hash_are_whole)
{
    begin("");
    CHECK_RECORDS("HSET w a 1 b 2", "hset w - [hash 0 [a 1 b 2]] 0");
    CHECK_RECORDS("HINCRBY w a 5", "hincrby w [hash 0 [a 1 b 2]] [hash 0 [a 6 b 2]] 0");
    CHECK_RECORDS("HDEL w a b", "hdel w [hash 0 [a 6 b 2]] - 0");
    end();
}

TEST(images, of_a_paged_hash_have_the_named_fields)
{
    begin("FIELD m7 FIELD m500 FIELD none");
    fill("HSET", "w", "", "1");
    CHECK_RECORDS("HSET w m7 2 m500 3", "hset w [hash 0 [m7 1 m500 1]] [hash 0 [m7 2 m500 3]] 0");
    CHECK_RECORDS("HDEL w m7", "hdel w [hash 0 [m7 2 m500 3]] [hash 0 [m500 3]] 0");
    CHECK_RECORDS("SET w text", "set w [hash 0 [m500 3]] [string 0 text] 0");
    end();
}

TEST(images, of_a_paged_hash_show_the_old_expiry_time)
{
    begin("FIELD m1");
    fill("HSET", "w", "", "1");
    CHECK_RECORDS("PEXPIREAT w 1900000000000",
                  "pexpireat w [hash 0 [m1 1]] [hash 1900000000000 [m1 1]] 0");
    CHECK_RECORDS("PERSIST w", "persist w [hash 1900000000000 [m1 1]] [hash 0 [m1 1]] 0");
    end();
}

TEST(images, show_an_expired_key_or_field_until_it_is_removed)
{
    for (u32 is_paged = 0; is_paged < 2; is_paged++) {
        begin("FIELD a FIELD b");
        if (is_paged) fill("HSET", "w", "", "1");
        apply(&f, "HSET w a 1 b 2");
        apply(&f, "HPEXPIRE w 1 FIELDS 1 a");
        apply(&f, "SET w2 1 PXAT 1800000000001");
        skip_records();
        f.now_us += 5000;
        CHECK_RECORDS("HINCRBY w b 1", "hexpired w [hash 0 [a 1 b 2]] [hash 0 [b 2]] 0; "
                                       "hincrby w [hash 0 [b 2]] [hash 0 [b 3]] 0");
        CHECK_RECORDS("INCR w2",
                      "expired w2 [string 1800000000001 1] - 0; incr w2 - [string 0 1] 0");
        end();
    }
}

TEST(images, of_sets_have_the_members_that_left_and_came)
{
    for (u32 is_paged = 0; is_paged < 2; is_paged++) {
        begin("");
        CHECK_RECORDS("SADD w a", "sadd w - [set 0 [a]] 0");
        if (is_paged) fill("SADD", "w", "", "");
        CHECK_RECORDS("SADD w a b b", "sadd w [set 0 []] [set 0 [b]] 0");
        CHECK_RECORDS("SREM w b none", "srem w [set 0 [b]] [set 0 []] 0");
        CHECK_RECORDS("SREM w none", "");
        CHECK_RECORDS("SMOVE w w2 a",
                      is_paged ? "smove w [set 0 [a]] [set 0 []] 0; smove w2 - [set 0 [a]] 0"
                               : "smove w [set 0 [a]] - 0; smove w2 - [set 0 [a]] 0");
        CHECK_RECORDS("SPOP w2", "spop w2 [set 0 [a]] - 0");
        end();
    }
}

TEST(images, of_sorted_sets_have_the_old_and_the_new_scores)
{
    for (u32 is_paged = 0; is_paged < 2; is_paged++) {
        begin("");
        CHECK_RECORDS("ZADD w 1 a 2 b 9 c", "zadd w - [zset 0 [a 1 b 2 c 9]] 0");
        if (is_paged) fill("ZADD", "w", "50", "");
        CHECK_RECORDS("ZINCRBY w 0.5 a", "zincrby w [zset 0 [a 1]] [zset 0 [a 1.5]] 0");
        CHECK_RECORDS("ZREMRANGEBYSCORE w 0 5",
                      "zremrangebyscore w [zset 0 [a 1.5 b 2]] [zset 0 []] 0");
        end();
    }
}

/* A score that the same command replaces again is in both images, or from rules 3 on in neither. */
TEST(images, of_a_sorted_set_balance_if_one_command_names_a_member_twice)
{
    begin("");
    apply(&f, "ZADD w 1 a");
    skip_records();
    f.apply_ver = ENTRY_APPLY_VER_2;
    CHECK_RECORDS("ZADD w 2 a 3 a", "zadd w [zset 0 [a 1 a 2]] [zset 0 [a 2 a 3]] 0");
    f.apply_ver = ENTRY_APPLY_VER_3;
    CHECK_RECORDS("ZADD w 2 a 3 a 2 a 5 b 6 b", "zadd w [zset 0 [a 3]] [zset 0 [a 2 b 6]] 0");
    end();
}

TEST(images, of_streams_have_the_new_entries_and_of_lists_nothing)
{
    begin("");
    CHECK_RECORDS("XADD w 1-1 f v", "xadd w - [stream 0 [1-1 [f v]]] 0");
    CHECK_RECORDS("XADD w 1-* g u", "xadd w [stream 0 []] [stream 0 [1-2 [g u]]] 0");
    CHECK_RECORDS("DEL w", "del w [stream 0 []] - 0");
    CHECK_RECORDS("RPUSH w a b", "rpush w - [list 0 []] 0");
    CHECK_RECORDS("LPOP w 2", "lpop w [list 0 []] - 0");
    end();
}

/* The old image of a stream has no entries. So only a string may replace it in a single record. */
TEST(images, show_the_removal_of_a_stream_that_a_collection_replaces)
{
    static const char *const lines[] = {"SUNIONSTORE w set",  "ZUNIONSTORE w 1 set",
                                        "COPY set w REPLACE", "COPY stream w REPLACE",
                                        "RENAME stream w",    "RENAME set w"};

    begin("");
    apply(&f, "SADD set m");
    apply(&f, "XADD stream 1-1 f v");
    for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
        apply(&f, "DEL w");
        apply(&f, "XADD w 5-5 g u");
        skip_records();
        apply(&f, lines[i]);
        CHECK(strstr(fetch_some(&f, &reader, 10), " w [stream 0 []] - 0; "));
    }
    end();
}

TEST(images, above_the_limit_have_only_their_size)
{
    begin("");
    apply_padded(&f, "SET w", IMAGE_BYTES_MAX - 4);
    CHECK_FETCHES(&f, &reader, "set w - [string 0 <1048572>] 0");
    CHECK_RECORDS("APPEND w x", "append w [string 0 <1048572>] [string 0 1048577] 0");
    end();
}

TEST(images, of_a_rolled_back_script_are_dropped)
{
    begin("");
    CHECK(contains(apply(&f, ROLLED_BACK("'SET', 'w', 1")), "-TOOBIG"));
    CHECK_RECORDS("SET w 2", "set w - [string 0 2] 0");
    end();
}

TEST(images, of_a_transaction_come_once_and_at_its_commit)
{
    begin("");
    CHECK_EQ(prepare(&f, 1, 10, 0, "INCR w1"), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 10, 0, "INCR w2"), TXN_YES);
    u64 prepared_us = f.now_us;
    f.now_us += 10;
    CHECK_RECORDS("INCR w3", ""); /* a transaction may still precede it */
    tell(&f, ENTRY_RESOLVE, 2, TXN_ABORTED);
    commit_at(&f, 1, prepared_us);
    CHECK_FETCHES(&f, &reader, "incr w1 - [string 0 1] 0; incr w3 - [string 0 1] 0");
    end();
}

/* Replaces the key w with the value of the unwatched key `copy`. */
static void replace_with_copy(const char *milliseconds)
{
    str reply = str_copy(read_now(&f, "DUMP copy")), rest = reply, whole, payload;

    CHECK(resp_take_bulk(&rest, &whole, &payload));
    const str words[] = {STR("RESTORE"), STR("w"), str_of(milliseconds), payload, STR("REPLACE")};
    buf_clear(&f.body);
    entry_encode_command(0, words, ARRAY_LEN(words), &f.body);
    CHECK_STR(fixture_apply(&f, ENTRY_COMMAND), "+OK\r\n");
    str_free(&reply);
}

static void check_replacement(const char *old, const char *edit, const char *records)
{
    begin("");
    apply(&f, old);
    apply(&f, "COPY w copy");
    apply(&f, edit);
    skip_records();
    replace_with_copy("0");
    CHECK_FETCHES(&f, &reader, records);
    end();
}

TEST(images, of_a_replaced_value_have_only_the_difference)
{
    check_replacement("SADD w a b",
                      "EVAL \"redis.call('SREM', 'copy', 'a') redis.call('SADD', 'copy', 'c')\" 0",
                      "restore w [set 0 [a]] [set 0 [c]] 0");
    check_replacement("ZADD w 1 a 2 b", "ZADD copy 3 b",
                      "restore w [zset 0 [b 2]] [zset 0 [b 3]] 0");
    check_replacement("XADD w 1-1 f v", "XADD copy 2-1 f x",
                      "restore w [stream 0 []] [stream 0 [2-1 [f x]]] 0");
    check_replacement("HSET w f 1", "HSET copy f 2", "restore w [hash 0 [f 1]] [hash 0 [f 2]] 0");
    check_replacement("SADD w a", "SET copy s",
                      "restore w [set 0 [a]] - 0; restore w - [string 0 s] 0");
    check_replacement(
        "XADD w 1-1 f v",
        "EVAL \"redis.call('DEL', 'copy') redis.call('XADD', 'copy', '2-1', 'f', 'x')\" 0",
        "restore w [stream 0 []] - 0; restore w - [stream 0 [2-1 [f x]]] 0");
}

TEST(images, of_a_value_that_is_replaced_with_a_new_expiry_time_name_that)
{
    begin("");
    apply(&f, "MSET w v copy v");
    skip_records();
    replace_with_copy("5000");
    CHECK(
        str_begins(str_of(fetch_some(&f, &reader, 10)), STR("pexpireat w [string 0 v] [string ")));
    end();
}

TEST(images, of_a_replaced_hash_show_a_change_of_a_field_that_they_leave_out)
{
    begin("FIELD other");
    apply(&f, "HSET w f 1");
    apply(&f, "HSET copy f 2");
    skip_records();
    replace_with_copy("5000");
    CHECK(str_begins(str_of(fetch_some(&f, &reader, 10)), STR("restore w ")));
    end();
}

TEST_MAIN(RUN(images, of_strings_and_documents_are_whole),
          RUN(images, are_only_of_the_prefix_in_database_0), RUN(images, of_a_flat_hash_are_whole),
          RUN(images, of_a_paged_hash_have_the_named_fields),
          RUN(images, of_a_paged_hash_show_the_old_expiry_time),
          RUN(images, show_an_expired_key_or_field_until_it_is_removed),
          RUN(images, of_sets_have_the_members_that_left_and_came),
          RUN(images, of_sorted_sets_have_the_old_and_the_new_scores),
          RUN(images, of_a_sorted_set_balance_if_one_command_names_a_member_twice),
          RUN(images, of_streams_have_the_new_entries_and_of_lists_nothing),
          RUN(images, show_the_removal_of_a_stream_that_a_collection_replaces),
          RUN(images, above_the_limit_have_only_their_size),
          RUN(images, of_a_replaced_value_have_only_the_difference),
          RUN(images, of_a_value_that_is_replaced_with_a_new_expiry_time_name_that),
          RUN(images, of_a_replaced_hash_show_a_change_of_a_field_that_they_leave_out),
          RUN(images, of_a_rolled_back_script_are_dropped),
          RUN(images, of_a_transaction_come_once_and_at_its_commit))
