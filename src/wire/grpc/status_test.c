#include "base/percent.h"
#include "wire/grpc/status.h"

#include "base/testing/test.h"

TEST(timeout, has_up_to_eight_digits_and_a_unit)
{
    static const char *const invalid[] = {"", "S", "1", "1s", "-1S", "123456789n", "1 S"};
    nanos timeout;

    CHECK_OK(grpc_timeout_parse(STR("1999002u"), &timeout));
    CHECK_EQ(timeout, 1999002000);
    CHECK_OK(grpc_timeout_parse(STR("99999999H"), &timeout));
    CHECK_EQ(timeout, NANOS_NEVER);
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
        CHECK_EQ(grpc_timeout_parse(str_of(invalid[i]), &timeout), ERR_MALFORMED);
}

TEST(timeout, is_rounded_up)
{
    char text[GRPC_TIMEOUT_TEXT_BYTES];

    CHECK_STR(grpc_timeout_format(99999999, text), "99999999n");
    CHECK_STR(grpc_timeout_format(100000001, text), "100001u");
    CHECK_STR(grpc_timeout_format(NANOS_NEVER, text), "5124096H");
}

TEST(message, is_percent_encoded)
{
    struct buf out = {0};

    grpc_message_escape(STR(" a b%\n\xff "), &out);
    CHECK_STR(buf_str(&out), "%20a b%25%0A%FF%20");
    buf_clear(&out);
    percent_decode(STR("%zz%4a%4"), PERCENT_LENIENT, &out);
    CHECK_STR(buf_str(&out), "%zzJ%4");
    buf_done(&out);
}

TEST_MAIN(RUN(timeout, has_up_to_eight_digits_and_a_unit), RUN(timeout, is_rounded_up),
          RUN(message, is_percent_encoded))
