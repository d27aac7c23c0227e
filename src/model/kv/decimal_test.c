#include "model/kv/decimal.h"

#include "base/testing/test.h"

#define LARGEST "999999999999999999999999999.999999999"

static decimal parsed(const char *text)
{
    decimal number;

    CHECK(decimal_parse(str_of(text), &number));
    return number;
}

static void check_prints(decimal number, const char *expected)
{
    struct buf text = {0};

    decimal_print(number, &text);
    buf_append_u8(&text, 0);
    assert_string_equal((const char *)buf_bytes(&text), expected);
    buf_done(&text);
}

TEST(decimal, prints_the_shortest_form_and_rounds_half_away_from_zero)
{
    static const char *const cases[][2] = {{"0", "0"},
                                           {"-0.0", "0"},
                                           {"+007.500", "7.5"},
                                           {".5", "0.5"},
                                           {"5.", "5"},
                                           {"100", "100"},
                                           {"1e3", "1000"},
                                           {"-25E-2", "-0.25"},
                                           {"0e9999", "0"},
                                           {"9e-9999", "0"},
                                           {"0.0000000005", "0.000000001"},
                                           {"-5e-10", "-0.000000001"},
                                           {"0.00000000049", "0"},
                                           {"0.9999999995", "1"},
                                           {LARGEST, LARGEST},
                                           {"-" LARGEST, "-" LARGEST}};

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) check_prints(parsed(cases[i][0]), cases[i][1]);
}

TEST(decimal, refuses_other_texts_and_numbers_out_of_range)
{
    static const char *const cases[] = {"",    "-",   ".",    "e1",    "1e",     "1e+",
                                        "+-1", " 1",  "1 ",   "1.2.",  "0x10",   "inf",
                                        "nan", "1,5", "1e27", "-1e27", "1e9999", "0e10000"};
    decimal number;

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) CHECK(!decimal_parse(str_of(cases[i]), &number));
    CHECK(!decimal_parse(STR(LARGEST "5"), &number));
}

TEST(decimal, subtraction_restores_a_sum)
{
    decimal sum = parsed("0.1");

    CHECK(decimal_add(&sum, parsed("1e26")) && decimal_add(&sum, parsed("0.2")));
    CHECK(decimal_add(&sum, -parsed("1e26")));
    check_prints(sum, "0.3");
}

TEST(decimal, a_sum_out_of_range_stays_as_it_was)
{
    for (int sign = -1; sign <= 1; sign += 2) {
        decimal sum = sign * parsed(LARGEST);
        CHECK(!decimal_add(&sum, sign));
        CHECK(sum == sign * parsed(LARGEST));
    }
}

TEST_MAIN(RUN(decimal, prints_the_shortest_form_and_rounds_half_away_from_zero),
          RUN(decimal, refuses_other_texts_and_numbers_out_of_range),
          RUN(decimal, subtraction_restores_a_sum),
          RUN(decimal, a_sum_out_of_range_stays_as_it_was))
