#include "wire/resp/reply.h"

#include "base/testing/test.h"

TEST(reply, reads_nested_values_in_order)
{
    struct resp_reply r = {
        .rest = STR("*5\r\n+OK\r\n*2\r\n:1\r\n$1\r\nx\r\n$-1\r\n$3\r\na\r\n\r\n:-2\r\n")};

    CHECK_EQ(resp_reply_array(&r), 5);
    CHECK_STR(resp_reply_string(&r), "OK");
    CHECK(!resp_reply_null(&r));
    resp_reply_skip(&r);
    CHECK(resp_reply_null(&r));
    CHECK_STR(resp_reply_string(&r), "a\r\n");
    CHECK_EQ(resp_reply_integer(&r), -2);
    CHECK(!r.is_bad);
    CHECK_EQ(r.rest.len, 0);
}

TEST(reply, stays_bad_after_a_value_of_another_type)
{
    struct resp_reply r = {.rest = STR(":7\r\n")};

    CHECK_EQ(resp_reply_string(&r).len, 0);
    CHECK_EQ(resp_reply_integer(&r), 0);
    CHECK(r.is_bad);
}

TEST(reply, refuses_a_count_beyond_its_bytes)
{
    struct resp_reply huge = {.rest = STR("*999999999999\r\n:1\r\n")},
                      null = {.rest = STR("*-1\r\n")};

    CHECK_EQ(resp_reply_array(&huge), 0);
    CHECK(huge.is_bad);
    CHECK_EQ(resp_reply_array(&null), 0);
    CHECK(null.is_bad);
}

TEST(reply, tells_an_error_from_a_value_with_its_text)
{
    CHECK(resp_reply_is_error((struct resp_reply){.rest = STR("-TOOBIG x\r\n")}, "TOOBIG"));
    CHECK(!resp_reply_is_error((struct resp_reply){.rest = STR("-NOPERM x\r\n")}, "TOOBIG"));
    CHECK(!resp_reply_is_error((struct resp_reply){.rest = STR("$7\r\n-TOOBIG\r\n")}, ""));
}

TEST(reply, strips_the_frame_only_from_a_single_line)
{
    i64 number = 0;

    CHECK_STR(resp_line(STR("-ERR x\r\n")), "-ERR x");
    CHECK_STR(resp_line(STR("$1\r\nx\r\n")), "$1\r\nx\r\n");
    CHECK_STR(resp_line_text(STR("+OK\r\n")), "OK");
    CHECK_STR(resp_line_text((str){0}), "");
    CHECK(resp_line_integer(STR(":-2\r\n"), &number));
    CHECK(!resp_line_integer(STR("+7\r\n"), &number));
    CHECK_EQ(number, -2);
}

TEST_MAIN(RUN(reply, strips_the_frame_only_from_a_single_line),
          RUN(reply, reads_nested_values_in_order),
          RUN(reply, stays_bad_after_a_value_of_another_type),
          RUN(reply, refuses_a_count_beyond_its_bytes),
          RUN(reply, tells_an_error_from_a_value_with_its_text))
