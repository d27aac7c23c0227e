#include "cli/sql/format.h"

#include "base/testing/test.h"

#include <math.h>

/* The values are rows of the columns `a` and `b`. */
static void check_output(enum sql_format format, const struct sql_value *values, size_t count,
                         const char *expected)
{
    const str names[] = {STR("a"), STR("b")};
    struct sql_spool spool = {0};
    struct problem error = {0};
    struct sql_writer w;
    struct buf out = {0};

    CHECK(sql_writer_begin(&w, format, names, 2, &spool, &error));
    for (size_t i = 0; i < count; i += 2) CHECK(sql_writer_add_row(&w, values + i));
    CHECK(sql_writer_end(&w, &(struct sql_summary){"5.000000", 2, 3}));
    CHECK(sql_spool_read(&spool, SIZE_MAX, &out, &error));
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)buf_bytes(&out), expected);
    buf_done(&out);
    sql_writer_done(&w);
    sql_spool_done(&spool);
}

TEST(format, a_table_aligns_characters_and_escapes_controls)
{
    const struct sql_value v[] = {sql_integer(100),
                                  sql_string(STR("\xc3\xa9\x1b\n")),
                                  sql_real(2),
                                  sql_string(STR("\xff")),
                                  {0},
                                  sql_string(STR(""))};

    check_output(SQL_FORMAT_TABLE, v, ARRAY_LEN(v),
                 "   a  b\n 100  \xc3\xa9\\u001b\\u000a\n 2.0  x'ff'\nNULL\n");
}

TEST(format, csv_tells_null_text_and_bytes_apart)
{
    const struct sql_value v[] = {{0},
                                  sql_string(STR("")),
                                  sql_string(STR("x,\"y\"\r\n")),
                                  sql_string(STR("\\x00")),
                                  sql_string(STR("a\0")),
                                  sql_string(STR("\xc2\x9b"))};

    check_output(SQL_FORMAT_CSV, v, ARRAY_LEN(v),
                 "a,b\n,\"\"\n\"x,\"\"y\"\"\r\n\",\\x5c783030\n\\x6100,\\xc29b\n");
}

TEST(format, csv_defuses_formulas_only)
{
    static const char *const formulas[] = {"=1+1",    "\t=1", "+SUM(1)", "@f (1)",
                                           "-2+$B$3", "-A:A", "+cmd|x",  "+Sheet!name"};
    static const char *const others[] = {"-5", "-1e5", "+1 (555) 0100", "@alice99", "- well done!",
                                         "-",  " ",    "a=f(A1)"};
    char expected[64];

    for (u32 i = 0; i < ARRAY_LEN(formulas); i++) {
        const struct sql_value v[] = {sql_string(str_of(formulas[i])),
                                      sql_string(str_of(others[i]))};
        (void)snprintf(expected, sizeof expected, "a,b\n'%s,%s\n", formulas[i], others[i]);
        check_output(SQL_FORMAT_CSV, v, ARRAY_LEN(v), expected);
        (void)snprintf(expected, sizeof expected, "a,b\n%s,%s\n", formulas[i], others[i]);
        check_output(SQL_FORMAT_EXACT_CSV, v, ARRAY_LEN(v), expected);
    }
}

TEST(format, json_is_valid_for_every_value)
{
    const struct sql_value v[] = {sql_real(-INFINITY),
                                  sql_string(STR("\"\\\t")),
                                  {.type = SQL_TEXT, .bytes = STR("\xed\xa0\x80")},
                                  sql_integer(INT64_MIN)};

    check_output(SQL_FORMAT_JSON, v, ARRAY_LEN(v),
                 "{\"columns\":[\"a\",\"b\"],\"rows\":[\n[-1e999,\"\\\"\\\\\\u0009\"],\n"
                 "[{\"hex\":\"eda080\"},-9223372036854775808]\n"
                 "],\"snapshot\":\"5.000000\",\"requests\":2,\"rows_read\":3}\n");
}

TEST(format, an_empty_result_has_its_header)
{
    check_output(SQL_FORMAT_TABLE, NULL, 0, "a  b\n");
    check_output(SQL_FORMAT_CSV, NULL, 0, "a,b\n");
}

TEST_MAIN(RUN(format, a_table_aligns_characters_and_escapes_controls),
          RUN(format, csv_tells_null_text_and_bytes_apart), RUN(format, csv_defuses_formulas_only),
          RUN(format, json_is_valid_for_every_value), RUN(format, an_empty_result_has_its_header))
