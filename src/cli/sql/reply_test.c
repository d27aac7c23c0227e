#include "cli/sql/reply.h"

#include "base/testing/test.h"

TEST(reply, reads_nested_values_in_order)
{
    struct sql_reply r = {
        .rest = STR("*5\r\n+OK\r\n*2\r\n:1\r\n$1\r\nx\r\n$-1\r\n$3\r\na\r\n\r\n:-2\r\n")};

    CHECK_EQ(sql_reply_array(&r), 5);
    CHECK_STR(sql_reply_string(&r), "OK");
    CHECK(!sql_reply_null(&r));
    sql_reply_skip(&r);
    CHECK(sql_reply_null(&r));
    CHECK_STR(sql_reply_string(&r), "a\r\n");
    CHECK_EQ(sql_reply_integer(&r), -2);
    CHECK(!r.is_bad);
    CHECK_EQ(r.rest.len, 0);
}

TEST(reply, stays_bad_after_a_value_of_another_type)
{
    struct sql_reply r = {.rest = STR(":7\r\n")};

    CHECK_EQ(sql_reply_string(&r).len, 0);
    CHECK_EQ(sql_reply_integer(&r), 0);
    CHECK(r.is_bad);
}

TEST(reply, refuses_a_count_beyond_its_bytes)
{
    struct sql_reply huge = {.rest = STR("*999999999999\r\n:1\r\n")},
                     null = {.rest = STR("*-1\r\n")};

    CHECK_EQ(sql_reply_array(&huge), 0);
    CHECK(huge.is_bad);
    CHECK_EQ(sql_reply_array(&null), 0);
    CHECK(null.is_bad);
}

TEST(reply, tells_an_error_from_a_value_with_its_text)
{
    CHECK(sql_reply_is_error((struct sql_reply){.rest = STR("-TOOBIG x\r\n")}, "TOOBIG"));
    CHECK(!sql_reply_is_error((struct sql_reply){.rest = STR("-NOPERM x\r\n")}, "TOOBIG"));
    CHECK(!sql_reply_is_error((struct sql_reply){.rest = STR("$7\r\n-TOOBIG\r\n")}, ""));
}

TEST_MAIN(RUN(reply, reads_nested_values_in_order),
          RUN(reply, stays_bad_after_a_value_of_another_type),
          RUN(reply, refuses_a_count_beyond_its_bytes),
          RUN(reply, tells_an_error_from_a_value_with_its_text))
