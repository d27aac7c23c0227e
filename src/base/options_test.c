#include "base/options.h"

#include "base/testing/test.h"

struct sample {
    str label;
    u64 bytes, ttl_ms;
    u16 count;
    bool keeps;
};

static const struct option_row rows[] = {
    {"label", OPTION_TEXT(struct sample, label, 1, 3), .expected = "1 to 3 bytes"},
    {"size", OPTION_BYTES(struct sample, bytes, KIB, 4 * MIB), .expected = "up to 4mb"},
    {"ttl", OPTION_DURATION(struct sample, ttl_ms, NANOS_MS, 0, OPTION_DURATION_MAX),
     .expected = "a duration"},
    {"count", OPTION_NUMBER(struct sample, count, 1, 1000), .expected = "1 to 1000"},
    {"keep", OPTION_CHOICE(struct sample, keeps, "no|yes"), .expected = "yes or no"},
};
static const struct option_table table = {rows, ARRAY_LEN(rows), false, "takes"};

/* Returns the text of the problem. */
static str parse(const char *words, struct sample *out)
{
    static struct problem problem;
    u64 given = 0;

    problem_clear(&problem);
    for (str rest = str_of(words), value; rest.at;) {
        const struct option_row *row = option_find(&table, str_cut(&rest, ' '), &value);
        if (!row) return STR("unknown");
        if (!option_take(&table, row, value, out, &given, &problem)) break;
    }
    return str_of(problem.text);
}

TEST(options, fill_their_members)
{
    struct sample s = {0};

    CHECK_STR(parse("keep=YES count=1000 label=a=b size=1.5m ttl=1.5h", &s), "");
    CHECK_STR(s.label, "a=b");
    CHECK_EQ(s.bytes, 1500000);
    CHECK_EQ(s.ttl_ms, 5400000);
    CHECK_EQ(s.count, 1000);
    CHECK(s.keeps);
}

TEST(options, name_the_wrong_one)
{
    struct sample s;

    CHECK_STR(parse("count=1 count=2", &s), "count= is given twice");
    CHECK_STR(parse("count=1001", &s), "count= takes 1 to 1000");
    CHECK_STR(parse("label=", &s), "label= takes 1 to 3 bytes");
    CHECK_STR(parse("size=4.1MiB", &s), "size= takes up to 4mb");
    CHECK_STR(parse("ttl=0.5ms", &s), "ttl= takes a duration");
    CHECK_STR(parse("keep=", &s), "keep= takes yes or no");
    CHECK_STR(parse("keep", &s), "unknown");
    CHECK_STR(parse("KEEP=no", &s), "unknown");
}

TEST(options, are_stored_as_level_3_reads_them)
{
    static const char *const cases[][2] = {
        {"size=2MiB", "size=2mb"}, {"size=1.5MB", "size=1536kb"},  {"size=1.5k", "size=1500"},
        {"size=1m", "size=1m"},    {"size=2048KB", "size=2048KB"}, {"size=1k", "size=1kb"},
        {"ttl=1.5h", "ttl=90m"},   {"ttl=5min", "ttl=5m"},         {"ttl=2 s", "ttl=2s"},
        {"ttl=120S", "ttl=120S"},  {"ttl=soon", "ttl=soon"},       {"label=5min", "label=5min"}};

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf stored = {0};
        str option = str_of(cases[i][0]);
        options_put(&table, &option, 1, &stored);
        struct reader r = reader_of(buf_str(&stored));
        CHECK(options_next(&r, &option));
        CHECK(str_equal(option, str_of(cases[i][1])));
        CHECK(!options_next(&r, &option));
        buf_done(&stored);
    }
}

TEST_MAIN(RUN(options, fill_their_members), RUN(options, name_the_wrong_one),
          RUN(options, are_stored_as_level_3_reads_them))
