/* Canonical text is stored by every replica, so these spellings can never change. */
#include "model/document/edit.h"

#include "base/testing/test.h"

static struct doc_meter unlimited(void) { return (struct doc_meter){.limit = UINT64_MAX}; }

static void check_text(struct buf *got, const char *expected, const char *input)
{
    if (!str_equal(buf_str(got), str_of(expected)))
        fail_msg("%s gives %.*s, not %s", input, STR_ARG(buf_str(got)), expected);
    buf_done(got);
}

static void check_canonical(const char *text, const char *expected)
{
    struct doc_meter meter = unlimited();
    struct doc_problem problem;
    struct buf out = {0};
    u32 depth;

    if (doc_parse(str_of(text), &meter, &out, &depth, &problem))
        buf_append_text(&out, problem.text);
    check_text(&out, expected, text);
}

TEST(document, numbers_have_one_spelling)
{
    static const char *const cases[][2] = {
        {"0", "0"},
        {"-0", "-0.0"},
        {"1.0", "1.0"},
        {"1.50", "1.5"},
        {"100.0", "100.0"},
        {"1e2", "100.0"},
        {"0.000", "0.0"},
        {"0.00001", "0.00001"},
        {"0.000001", "1e-6"},
        {"1e15", "1000000000000000.0"},
        {"1e16", "1e16"},
        {"-1.25E+30", "-1.25e30"},
        {"0.1000000000000000055", "0.1"},
        {"0.30000000000000004", "0.30000000000000004"},
        {"5e-324", "5e-324"},
        {"1e-999", "0.0"},
        {"18446744073709551615", "18446744073709551615"},
        {"18446744073709551616", "1.8446744073709552e19"},
        {"-9223372036854775808", "-9223372036854775808"},
        {"-9223372036854775809", "-9.223372036854776e18"},
        {"1e999", "number out of range"},
        {"01", "invalid number"},
        {"1.", "invalid number"},
        {"-", "invalid number"},
        {"1e+", "invalid number"},
        {"+1", "expected value"},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) check_canonical(cases[i][0], cases[i][1]);
}

TEST(document, strings_and_containers_have_one_spelling)
{
    static const char *const cases[][2] = {
        {"\"\\u00e9\\/\\u000a\\u0001\\u0022\"", "\"é/\\n\\u0001\\\"\""},
        {"\"\\ud83d\\ude00\"", "\"😀\""},
        {"\"\\ud83d\"", "invalid escape"},
        {"\"\\ude00\"", "invalid escape"},
        {"\"\\'\"", "invalid escape"},
        {"\"\xff\"", "invalid UTF-8"},
        {"\"a\nb\"", "control character in a string"},
        {"\"a", "expected the end of the string"},
        {" { \"a\" : [ 1 , { } , [ ] ] ,\n\"b\" : null } ", "{\"a\":[1,{},[]],\"b\":null}"},
        {"{\"a\":1,\"b\":{\"c\":1,\"c\":2},\"\\u0061\":[3]}", "{\"a\":[3],\"b\":{\"c\":2}}"},
        {"[1,]", "expected value"},
        {"{\"a\":1,}", "expected a member name in quotes"},
        {"[1 2]", "expected ',' or ']'"},
        {"{\"a\"}", "expected ':'"},
        {"nullx", "expected the end of the text"},
        {"", "expected value"},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) check_canonical(cases[i][0], cases[i][1]);
}

TEST(document, nesting_is_limited)
{
    char text[2 * DOC_DEPTH_MAX + 3] = "";

    memset(text, '[', DOC_DEPTH_MAX);
    memset(text + DOC_DEPTH_MAX, ']', DOC_DEPTH_MAX);
    check_canonical(text, text);
    memset(text, '[', DOC_DEPTH_MAX + 1);
    check_canonical(text, "recursion limit exceeded");
}

TEST(document, integers_stay_exact_and_overflow_is_refused)
{
    struct buf out = {0};

    CHECK(doc_calculate(STR("9007199254740993"), DOC_ADD, STR("2"), &out));
    check_text(&out, "9007199254740995", "a sum");
    CHECK(doc_calculate(STR("2"), DOC_MULTIPLY, STR("1.5"), &out));
    check_text(&out, "3.0", "a product");
    CHECK(!doc_calculate(STR("9223372036854775807"), DOC_ADD, STR("1"), &out));
    CHECK(!doc_calculate(STR("18446744073709551615"), DOC_MULTIPLY, STR("18446744073709551615"),
                         &out));
    CHECK(!doc_calculate(STR("1e308"), DOC_MULTIPLY, STR("10"), &out));
    CHECK_EQ(out.len, 0);
    CHECK(doc_compare_numbers(STR("9007199254740993"), STR("9007199254740992")) > 0);
}

TEST(document, equality_ignores_the_order_of_members)
{
    struct doc_meter meter = unlimited();

    CHECK(doc_equal(STR("{\"a\":[1,{\"x\":1,\"y\":2}],\"b\":2}"),
                    STR("{\"b\":2.0,\"a\":[1,{\"y\":2,\"x\":1}]}"), &meter));
    CHECK(!doc_equal(STR("{\"a\":1,\"b\":2}"), STR("{\"a\":1,\"c\":2}"), &meter));
    CHECK(!doc_equal(STR("[1,2]"), STR("[2,1]"), &meter));
    CHECK(!doc_equal(STR("[[1],2]"), STR("[[1.0],3]"), &meter));
}

/* Most cases are those of RFC 7396, appendix A. */
TEST(document, a_merge_patch_sets_and_removes_members)
{
    static const char *const cases[][3] = {
        {"{\"a\":\"b\"}", "{\"a\":\"c\"}", "{\"a\":\"c\"}"},
        {"{\"a\":\"b\"}", "{\"b\":\"c\"}", "{\"a\":\"b\",\"b\":\"c\"}"},
        {"{\"a\":\"b\",\"b\":\"c\"}", "{\"a\":null}", "{\"b\":\"c\"}"},
        {"{\"a\":{\"b\":\"c\"}}", "{\"a\":{\"b\":\"d\",\"c\":null}}", "{\"a\":{\"b\":\"d\"}}"},
        {"{\"a\":[{\"b\":\"c\"}]}", "{\"a\":[1]}", "{\"a\":[1]}"},
        {"{\"a\":\"foo\"}", "null", "null"},
        {"{\"e\":null}", "{\"a\":1}", "{\"e\":null,\"a\":1}"},
        {"[1,2]", "{\"a\":\"b\",\"c\":null}", "{\"a\":\"b\"}"},
        {"{}", "{\"a\":{\"bb\":{\"ccc\":null}}}", "{\"a\":{\"bb\":{}}}"},
        {"", "{\"z\":1,\"a\":null}", "{\"z\":1}"},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        struct doc_meter meter = unlimited();
        struct buf out = {0};
        CHECK_OK(doc_merge(str_of(cases[i][0]), str_of(cases[i][1]), &meter, &out));
        check_text(&out, cases[i][2], cases[i][1]);
    }
}

TEST(document, a_layout_leaves_strings_and_empty_containers_alone)
{
    struct doc_layout layout = {STR("_"), STR("|"), STR(" ")};
    struct buf out = {0};

    CHECK_OK(doc_print(STR("{\"a,\\\"\":[1,[]],\"b\":{}}"), &layout, 100, NULL, &out));
    check_text(&out, "{|_\"a,\\\"\": [|__1,|__[]|_],|_\"b\": {}|}", "a document");
    CHECK_EQ(doc_print(STR("[1,2,3]"), &layout, 8, NULL, &out), ERR_TOO_BIG);
    buf_done(&out);
}

TEST(parse, exact_keeps_only_the_numbers_that_a_double_would_change)
{
    const str text = STR("[1.123456789012345678,-123456789012345678901234,1E-999,0e5,15e-1,"
                         "100000000000000000000000,0.30000000000000004,1.50000000000000000000]");
    struct doc_meter unlimited = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf exact = {0};
    u32 depth;

    CHECK_OK(doc_parse_exact(text, &unlimited, &exact, &depth, &problem));
    CHECK(str_equal(buf_str(&exact), STR("[1.123456789012345678,-123456789012345678901234,1e-999,"
                                         "0.0,1.5,1e23,0.30000000000000004,1.5]")));
    buf_done(&exact);
}

TEST_MAIN(RUN(parse, exact_keeps_only_the_numbers_that_a_double_would_change),
          RUN(document, numbers_have_one_spelling),
          RUN(document, strings_and_containers_have_one_spelling),
          RUN(document, nesting_is_limited),
          RUN(document, integers_stay_exact_and_overflow_is_refused),
          RUN(document, equality_ignores_the_order_of_members),
          RUN(document, a_merge_patch_sets_and_removes_members),
          RUN(document, a_layout_leaves_strings_and_empty_containers_alone))
