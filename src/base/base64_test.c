#include "base/base64.h"

#include "base/testing/test.h"

static void check_pair(const char *bytes, enum base64_form form, const char *text)
{
    struct buf out = {0};

    base64_append(&out, str_of(bytes), form);
    CHECK(str_equal(buf_str(&out), str_of(text)));
    buf_clear(&out);
    CHECK(base64_decode(str_of(text), form, &out));
    CHECK(str_equal(buf_str(&out), str_of(bytes)));
    buf_done(&out);
}

static bool accepts(const char *text, enum base64_form form)
{
    u8 out[16];

    return base64_read(str_of(text), form, out, sizeof out, &(size_t){0});
}

TEST(base64, writes_and_reads_each_form)
{
    check_pair("f", BASE64_PADDED, "Zg==");
    check_pair("fo", BASE64_PADDED, "Zm8=");
    check_pair("foobar", BASE64_PADDED, "Zm9vYmFy");
    check_pair("\xfb\xff", BASE64_UNPADDED, "+/8");
    check_pair("\xfb\xff", BASE64_URL, "-_8");
}

TEST(base64, refuses_text_that_is_not_canonical)
{
    static const char *const texts[] = {
        "", "Zg", "Zg=", "Zh==", "A===", "====", "Zg==Zg==", "Zm8\n", "-_8=", "AAA\xff"};

    for (u32 i = 0; i < ARRAY_LEN(texts); i++) CHECK(!accepts(texts[i], BASE64_PADDED));
    CHECK(!accepts("Zg==", BASE64_UNPADDED));
    CHECK(!accepts("AAAAA", BASE64_UNPADDED));
    CHECK(!accepts("+/8", BASE64_URL));
}

TEST(base64, lenient_form_takes_both_alphabets_and_line_breaks)
{
    u8 out[2];

    CHECK(base64_read_exact(STR("+\r\n_9"), BASE64_LENIENT, out, 2));
    CHECK(mem_equal(out, "\xfb\xff", 2));
    CHECK(accepts("", BASE64_LENIENT));
    CHECK(!accepts("A\n", BASE64_LENIENT));
    CHECK(!accepts("Z g", BASE64_LENIENT));
}

TEST(base64, stays_within_its_room)
{
    u8 out[4] = {0};

    CHECK(!base64_read_exact(STR("Zm9v"), BASE64_PADDED, out, 2));
    CHECK_EQ(out[2], 0);
    CHECK(!base64_read_exact(STR("Zm9v"), BASE64_PADDED, out, 4));
}

TEST_MAIN(RUN(base64, writes_and_reads_each_form), RUN(base64, refuses_text_that_is_not_canonical),
          RUN(base64, lenient_form_takes_both_alphabets_and_line_breaks),
          RUN(base64, stays_within_its_room))
