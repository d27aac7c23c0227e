#include "model/consumer/template.h"

#include "model/consumer/testing/batch_fixture.h"

/* Over the first row of the image, at the key "order:7". `expected` NULL: a field is missing. */
static void check_expands(const char *template, const char *image, const char *expected)
{
    static const struct row joined = {.type = HEAD_TYPE_STRING,
                                      .value = {(const u8 *)"{\"city\":\"Oslo\"}", 15}};
    struct buf bytes = {0}, out = {0};
    struct record r = change_of(&bytes, "write", "order:7", "-", image);
    struct rows rows = rows_of(&r.after);
    struct row row;

    CHECK(rows_next(&rows, &row) && template_is_valid(str_of(template)));
    bool found = template_expand(str_of(template), &(struct scope){&r, &row, &joined, 6, true},
                                 &out);
    CHECK_EQ(found, expected != NULL);
    if (expected) CHECK_TEXT(&out, expected);
    buf_done(&bytes);
    buf_done(&out);
}

TEST(template, expands_the_fields_of_each_type)
{
    check_expands("$key/$suffix/$$$a-${a}b", "hash a 1", "order:7/7/$1-1b");
    check_expands("${.key}", "hash key own", "own");
    check_expands("$b", "hash a b", NULL);
    check_expands("$value", "string text", "text");
    check_expands("$member", "set m", "m");
    check_expands("$score", "set m", NULL);
    check_expands("$member=$score", "zset m 1.5", "m=1.5");
    check_expands("$entry:$f", "stream 1-2 f v", "1-2:v");
    check_expands("${joined.city}", "hash a 1", "Oslo");
    check_expands("${joined.a}", "hash a 1", NULL);
}

TEST(template, takes_only_scalars_from_json)
{
    check_expands("${a.b}:$n:$t", "json {\"a\":{\"b\":\"x\\\"y\"},\"n\":2,\"t\":true}",
                  "x\"y:2:true");
    check_expands("$a", "string {\"a\":\"\\u0041\"}", "A");
    check_expands("$a", "string {\"a\":", NULL);
    check_expands("$a", "json {\"a\":null}", NULL);
    check_expands("$a", "json {\"a\":[1]}", NULL);
    check_expands("${a.b}", "json {\"a\":1}", NULL);
    check_expands("$a", "json [1]", NULL);
}

TEST(template, is_invalid_with_an_unfinished_field)
{
    static const char *const cases[] = {"", "$", "a$", "$-", "${", "${}", "${a", "$$$"};

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) CHECK(!template_is_valid(str_of(cases[i])));
}

TEST(template, may_begin_with_a_prefix_unless_its_text_differs)
{
    CHECK(template_may_begin_with(STR("ab$x"), STR("a")));
    CHECK(template_may_begin_with(STR("ab$x"), STR("abcd")));
    CHECK(template_may_begin_with(STR("a$$b"), STR("a$b")));
    CHECK(!template_may_begin_with(STR("ab$x"), STR("ac")));
    CHECK(!template_may_begin_with(STR("ab"), STR("abc")));
    CHECK(template_names_source_key(STR("a${suffix}")));
    CHECK(!template_names_source_key(STR("$$key${.key}")));
}

TEST_MAIN(RUN(template, expands_the_fields_of_each_type),
          RUN(template, takes_only_scalars_from_json),
          RUN(template, is_invalid_with_an_unfinished_field),
          RUN(template, may_begin_with_a_prefix_unless_its_text_differs))
