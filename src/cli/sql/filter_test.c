#include "cli/sql/filter.h"

#include "base/glob.h"
#include "base/testing/test.h"

#include <math.h>

static void add(struct sql_filter *f, enum sql_operator op, const struct sql_value *values,
                u32 count)
{
    f->conditions[f->count++] = (struct sql_condition){0, op, values, count};
}

static bool pattern_matches(enum sql_operator op, const char *pattern, const char *key)
{
    struct sql_value value = sql_string(str_of(pattern));
    struct sql_filter f = {0};
    struct buf glob = {0};

    add(&f, op, &value, 1);
    bool matches = !sql_filter_put_pattern(&f, 0, &glob) || glob_match(buf_str(&glob), str_of(key));
    buf_done(&glob);
    return matches;
}

TEST(filter, a_range_is_the_intersection_of_its_conditions)
{
    const struct sql_value list[] = {sql_integer(9), sql_real(1.5), sql_integer(20)};
    const struct sql_value three = sql_integer(3), text = sql_string(STR("4"));
    struct sql_filter f = {0};
    struct sql_range r;

    add(&f, SQL_LT, &text, 1);
    CHECK(!sql_filter_range(&f, 0, &r));
    CHECK(isinf(r.low.number) && isinf(r.high.number));
    add(&f, SQL_EQ, list, 3);
    add(&f, SQL_GT, &three, 1);
    CHECK(sql_filter_range(&f, 0, &r));
    CHECK(r.low.number == 3 && r.low.is_exclusive);
    CHECK(r.high.number == 20 && !r.high.is_exclusive);
    CHECK(!sql_filter_range(&f, 1, &r));
}

TEST(filter, a_bound_that_a_double_rounds_is_inclusive)
{
    const struct sql_value large = sql_integer((i64)1 << 53); /* its successor rounds to it */
    struct sql_filter f = {0};
    struct sql_range r;

    add(&f, SQL_GT, &large, 1);
    CHECK(sql_filter_range(&f, 0, &r));
    CHECK(r.low.number == 0x1p53 && !r.low.is_exclusive);
}

TEST(filter, a_list_with_a_number_names_no_strings)
{
    const struct sql_value list[] = {sql_string(STR("a")), sql_string(STR("\xff")), sql_integer(5)};
    struct sql_filter f = {0};

    add(&f, SQL_EQ, list, 3);
    CHECK(!sql_filter_strings(&f, 0, 10));
    add(&f, SQL_EQ, list, 2);
    CHECK(sql_filter_strings(&f, 0, 10) == &f.conditions[1]);
    CHECK(!sql_filter_strings(&f, 0, 1));
}

TEST(filter, a_pattern_keeps_the_rules_of_like_and_glob)
{
    CHECK(pattern_matches(SQL_LIKE, "order:%", "ORDER:1"));
    CHECK(!pattern_matches(SQL_LIKE, "order:%", "other:1"));
    CHECK(pattern_matches(SQL_LIKE, "a_c", "abc"));
    CHECK(pattern_matches(SQL_LIKE, "[*\\%", "[*\\x"));
    CHECK(!pattern_matches(SQL_LIKE, "*%", "x"));
    CHECK(pattern_matches(SQL_GLOB, "a[bc]*", "ab"));
    CHECK(!pattern_matches(SQL_GLOB, "order:*", "ORDER:1"));
    CHECK(pattern_matches(SQL_GLOB, "?x", "\xc3\xa9x"));
}

TEST_MAIN(RUN(filter, a_range_is_the_intersection_of_its_conditions),
          RUN(filter, a_bound_that_a_double_rounds_is_inclusive),
          RUN(filter, a_list_with_a_number_names_no_strings),
          RUN(filter, a_pattern_keeps_the_rules_of_like_and_glob))
