#include "base/percent.h"

#include "base/testing/test.h"

TEST(percent, escapes_all_but_letters_digits_and_kept_characters)
{
    struct buf out = {0};

    percent_append(&out, STR("aZ9~/ @[\0\xfe"), PERCENT_UNRESERVED);
    percent_append(&out, STR("/%"), PERCENT_PATH);
    CHECK_STR(buf_str(&out), "aZ9~%2F%20%40%5B%00%FE/%25");
    buf_done(&out);
}

TEST(percent, decodes_once_and_in_place)
{
    u8 text[] = "%2f%2F+%2B%2541";
    str out;

    CHECK(percent_read(str_from(text, sizeof text - 1), PERCENT_FORM, text, &out));
    CHECK_STR(out, "// +%41");
}

TEST(percent, only_the_lenient_form_takes_a_broken_escape)
{
    static const char *const texts[] = {"+%", "%4", "%4g", "%+4"};
    struct buf out = {0};

    for (u32 i = 0; i < ARRAY_LEN(texts); i++) {
        CHECK(!percent_decode(str_of(texts[i]), PERCENT_STRICT, &out));
        CHECK(!percent_decode(str_of(texts[i]), PERCENT_FORM, &out));
        CHECK(percent_decode(str_of(texts[i]), PERCENT_LENIENT, &out));
    }
    CHECK_STR(buf_str(&out), "+%%4%4g%+4");
    buf_done(&out);
}

TEST_MAIN(RUN(percent, escapes_all_but_letters_digits_and_kept_characters),
          RUN(percent, decodes_once_and_in_place),
          RUN(percent, only_the_lenient_form_takes_a_broken_escape))
