#include "wire/s3/conditions.h"

#include "base/testing/test.h"

TEST(range, is_clipped_ignored_or_refused)
{
    static const struct {
        const char *header;
        u64 size, first, bytes;
        u32 status;
    } cases[] = {
        {"bytes=2-4", 10, 2, 3, 206},  {"bytes=2-", 10, 2, 8, 206},
        {"bytes=2-99", 10, 2, 8, 206}, {"bytes=-3", 10, 7, 3, 206},
        {"bytes=-99", 10, 0, 10, 206}, {"", 10, 0, 10, 200},
        {"bytes=4-2", 10, 0, 10, 200}, {"bytes=-", 10, 0, 10, 200},
        {"bytes=3", 10, 0, 10, 200},   {"bytes=0-1,3-4", 10, 0, 10, 200},
        {"lines=0-1", 10, 0, 10, 200}, {"bytes=10-", 10, 0, 10, 416},
        {"bytes=-0", 10, 0, 10, 416},  {"bytes=0-", 0, 0, 0, 416},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct s3_range r;
        enum s3_error error = s3_range_of(str_of(cases[i].header), cases[i].size, &r);
        CHECK_EQ(r.is_partial ? 206 : s3_errors[error].status, cases[i].status);
        CHECK(r.first == cases[i].first && r.bytes == cases[i].bytes);
    }
}

#define CHECK_STATUS(wanted, ...)                                                                  \
    CHECK_EQ(                                                                                      \
        s3_errors[s3_conditions_check(&(struct s3_conditions){__VA_ARGS__}, STR("e"), 10)].status, \
        wanted)

TEST(conditions, a_tag_outranks_a_time_and_a_failure_outranks_not_modified)
{
    str before = STR("Thu, 01 Jan 1970 00:00:09 GMT"), then = STR("Thu, 01 Jan 1970 00:00:10 GMT");

    CHECK_STATUS(200, .match = STR("\"x\", \"e\""), .unmodified_since = before);
    CHECK_STATUS(200, .match = STR("*"), .none_match = STR("x"), .modified_since = then);
    CHECK_STATUS(200, .modified_since = before, .unmodified_since = then);
    CHECK_STATUS(200, .modified_since = STR("soon"), .unmodified_since = STR("soon"));
    CHECK_STATUS(304, .none_match = STR("W/\"e\""), .modified_since = before);
    CHECK_STATUS(304, .modified_since = then);
    CHECK_STATUS(412, .match = STR("W/\"e\""));
    CHECK_STATUS(412, .none_match = STR("e"), .unmodified_since = before);
}

TEST_MAIN(RUN(range, is_clipped_ignored_or_refused),
          RUN(conditions, a_tag_outranks_a_time_and_a_failure_outranks_not_modified))
