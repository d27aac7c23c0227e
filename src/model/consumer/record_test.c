#include "model/consumer/record.h"

#include "model/consumer/testing/batch_fixture.h"

static void check_json(const char *image, const char *expected)
{
    struct buf bytes = {0}, json = {0}, whole = {0};
    struct record r = change_of(&bytes, "e", "k", "-", image);

    record_put_json(&r, &json);
    buf_printf(
        &whole,
        "{\"place\":\"7-8-9\",\"transaction\":\"7-8\",\"ms\":0,\"event\":\"e\",\"key\":\"k\","
        "\"before\":null,\"after\":{\"type\":%s}}",
        expected);
    CHECK_TEXT(&json, text_of(&whole));
    buf_done(&bytes);
    buf_done(&json);
    buf_done(&whole);
}

TEST(record, of_each_type_has_a_json_form)
{
    check_json("string a\"b", "\"string\",\"value\":\"a\\\"b\"");
    check_json("json {\"a\":1}", "\"json\",\"value\":{\"a\":1}");
    check_json("hash a 1 b 2", "\"hash\",\"value\":{\"a\":\"1\",\"b\":\"2\"}");
    check_json("set a b", "\"set\",\"elements\":[\"a\",\"b\"]");
    check_json("zset a 1", "\"zset\",\"elements\":{\"a\":\"1\"}");
    check_json("stream 1-1 f v",
               "\"stream\",\"elements\":[{\"id\":\"1-1\",\"fields\":{\"f\":\"v\"}}]");
    check_json("list", "\"list\"");
}

static u32 count_rows(const char *image)
{
    struct buf bytes = {0};
    struct record r = change_of(&bytes, "e", "k", image, "-");
    struct rows rows = rows_of(&r.before);
    u32 count = 0;

    for (struct row row; rows_next(&rows, &row);) count++;
    buf_done(&bytes);
    return count;
}

TEST(record, has_a_row_for_each_value_member_or_entry)
{
    CHECK_EQ(count_rows("-"), 0);
    CHECK_EQ(count_rows("hash"), 1); /* fields= has left none of its fields */
    CHECK_EQ(count_rows("hash a 1 b 2"), 1);
    CHECK_EQ(count_rows("set"), 0);
    CHECK_EQ(count_rows("set a b c"), 3);
    CHECK_EQ(count_rows("zset a 1 b 2"), 2);
    CHECK_EQ(count_rows("stream 1-1 f v g u"), 1);
    CHECK_EQ(count_rows("list"), 0);
}

TEST(record, that_is_cut_short_is_malformed)
{
    struct buf bytes = {0};
    struct record r = change_of(&bytes, "e", "k", "string s", "stream 1-1 f v");

    for (size_t len = 0; len < bytes.len; len++) {
        str rest = str_from(buf_bytes(&bytes), len);
        CHECK(!record_take_change(&rest, &r));
    }
    r = change_of(&bytes, "flushdb", NULL, "-", "-");
    CHECK(record_is_flush(&r));
    r = change_of(&bytes, "set", "", "-", "string s");
    CHECK(!record_is_flush(&r));
    buf_done(&bytes);
}

TEST(record, of_a_topic_may_lack_its_key_and_its_value)
{
    str rest = STR("*5\r\n:41\r\n:1000\r\n$-1\r\n$1\r\nv\r\n*0\r\n"
                   "*5\r\n:42\r\n:1001\r\n$1\r\nk\r\n$-1\r\n*2\r\n$1\r\nh\r\n$1\r\nv\r\n");
    struct buf position = {0};
    struct record first, second;

    CHECK(record_take_message(&rest, 3, &first) && record_take_message(&rest, 3, &second));
    CHECK_EQ(rest.len, 0);
    CHECK(!first.key.at && !record_is_flush(&first) && first.time_ms == 1000);
    CHECK_STR(first.after.data, "v");
    CHECK_EQ(second.after.type, 0);
    CHECK(!records_share_transaction(&first, &second));
    record_put_position(&second, &position);
    CHECK_TEXT(&position, "3@42");
    buf_done(&position);
}

TEST(json, repeats_only_the_binary_members_in_base64)
{
    struct buf reply = {0}, json = {0};
    struct record binary = change_of(&reply, "set", "\xe9", "hash é \x80é", "string é");

    record_put_json(&binary, &json);
    CHECK(strstr(text_of(&json), "\"key\":\"\\u00e9\",\"key-base64\":\"6Q==\","));
    CHECK(strstr(text_of(&json),
                 "{\"é\":\"\\u0080\\u00c3\\u00a9\"},\"value-base64\":{\"w6k=\":\"gMOp\"}}"));
    CHECK(strstr(text_of(&json), "\"value\":\"é\"}}"));
    buf_done(&reply);
    buf_done(&json);
}

TEST_MAIN(RUN(json, repeats_only_the_binary_members_in_base64),
          RUN(record, of_each_type_has_a_json_form),
          RUN(record, has_a_row_for_each_value_member_or_entry),
          RUN(record, that_is_cut_short_is_malformed),
          RUN(record, of_a_topic_may_lack_its_key_and_its_value))
