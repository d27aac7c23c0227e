#include "wire/resp/errors.h"

#include "base/testing/test.h"

TEST(errors, matches_the_whole_first_word)
{
    CHECK_EQ(resp_error_of(STR("-BUSY a script runs\r\n")), RESP_ERROR_BUSY);
    CHECK_EQ(resp_error_of(STR("-BUSYKEY\r\n")), RESP_ERROR_BUSYKEY);
    CHECK_EQ(resp_error_of(STR("-BUSYBEE x\r\n")), RESP_ERROR_OTHER);
    CHECK_EQ(resp_error_of(STR("-")), RESP_ERROR_OTHER);
    CHECK_EQ(resp_error_of(STR("+BUSY\r\n")), RESP_ERROR_NONE);
    CHECK_EQ(resp_error_of((str){0}), RESP_ERROR_NONE);
}

TEST(errors, a_caller_adds_retry_classes)
{
    CHECK(resp_is_transient(STR("-NOQUORUM retry=5\r\n"), 0));
    CHECK(!resp_is_transient(STR("-MOVED 1 a:1\r\n"), RESP_RETRY_CLOCK));
    CHECK(resp_is_transient(STR("-MOVED 1 a:1\r\n"), RESP_RETRY_MOVED));
    CHECK(!resp_is_transient(STR("-NOPERM x\r\n"), UINT32_MAX));
    CHECK(!resp_is_transient(STR("+OK\r\n"), UINT32_MAX));
}

TEST(errors, an_unlisted_error_guarantees_nothing)
{
    CHECK(resp_error_may_be_applied(RESP_ERROR_OTHER));
    CHECK(resp_error_may_be_applied(RESP_ERROR_UNKNOWN));
    CHECK(!resp_error_may_be_applied(RESP_ERROR_NOQUORUM));
}

TEST_MAIN(RUN(errors, matches_the_whole_first_word), RUN(errors, a_caller_adds_retry_classes),
          RUN(errors, an_unlisted_error_guarantees_nothing))
