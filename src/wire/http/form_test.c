#include "wire/http/form.h"

#include "base/buf.h"
#include "base/testing/test.h"

static void check_pairs(const char *text, const char *wanted)
{
    char decoded[64], *room = decoded;
    str encoded = str_of(text);
    struct http_field pair;
    struct buf got = {0};
    enum http_form_step step;

    while ((step = http_form_next(&encoded, &room, &pair)) == HTTP_FORM_PAIR)
        buf_printf(&got, "[%.*s|%.*s]", STR_ARG(pair.name), STR_ARG(pair.value));
    buf_append_text(&got, step == HTTP_FORM_END ? "." : "!");
    CHECK(str_equal(buf_str(&got), str_of(wanted)));
    buf_done(&got);
}

TEST(form, pairs_are_split_and_then_decoded)
{
    check_pairs("", ".");
    check_pairs("a=1&&flag&=x&b=c=d&", "[a|1][flag|][|x][b|c=d].");
    check_pairs("a+%3d=%26+%41", "[a =|& A].");
}

TEST(form, a_broken_escape_ends_the_form)
{
    check_pairs("a=1&b=%4", "[a|1]!");
    check_pairs("%zz=1&b=2", "!");
}

TEST_MAIN(RUN(form, pairs_are_split_and_then_decoded), RUN(form, a_broken_escape_ends_the_form))
