/* What COMMAND DOCS says of arguments, read off the rows. */
#include "frontend/redis/commands/usage.h"

#include "base/testing/test.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/testing/door_fixture.h"

#include <ctype.h>

static struct usage items[USAGE_MAX];

static u32 read(const char *text)
{
    u32 top;

    usage_read(text, items, &top);
    return top;
}

TEST(usage, group_holds_what_follows_it)
{
    CHECK_EQ(read("key value condition[NX|XX] [GET] expiration[EX=seconds:int|KEEPTTL]"), 5);
    CHECK_EQ(items[0].kind, USAGE_KEY);
    CHECK_EQ(items[2].kind, USAGE_CHOICE);
    CHECK_EQ(items[2].children, 2);
    CHECK(items[2].optional && !items[3].optional);
    CHECK_EQ(items[5].kind, USAGE_TOKEN);
    CHECK(items[5].optional);
    CHECK_EQ(items[7].kind, USAGE_INTEGER);
    CHECK(str_equal(items[7].token, STR("EX")) && str_equal(items[7].name, STR("seconds")));
}

TEST(usage, words_may_be_signs_and_arguments_come_again)
{
    CHECK_EQ(read("key id_or_auto(*=auto_id:token|id) field_value(field value)..."), 3);
    CHECK(str_equal(items[2].token, STR("*")) && items[2].kind == USAGE_TOKEN);
    CHECK(items[4].multiple && items[4].kind == USAGE_BLOCK);
    CHECK_EQ(read("operator[==equal:token|~=about:token] [GET=pattern:pattern]...*"), 2);
    CHECK(str_equal(items[1].token, STR("=")) && str_equal(items[1].name, STR("equal")));
    CHECK(items[3].optional && items[3].multiple && items[3].multiple_token);
}

TEST(usage, is_answered_as_redis_does)
{
    struct fixture *f = fixture_open();
    struct far_end *e = fixture_connect(f);

    fixture_send(f, e, "COMMAND DOCS expire\r\n");
    buf_append_u8(&e->got, 0);
    CHECK(strstr((const char *)buf_bytes(&e->got),
                 "$9\r\narguments\r\n*3\r\n*6\r\n$4\r\nname\r\n$3\r\nkey\r\n$4\r\ntype\r\n$"
                 "3\r\nkey\r\n$14\r\nkey_spec_index\r\n:0\r\n"
                 "*4\r\n$4\r\nname\r\n$7\r\nseconds\r\n$4\r\ntype\r\n$7\r\ninteger\r\n"
                 "*8\r\n$4\r\nname\r\n$9\r\ncondition\r\n$4\r\ntype\r\n$5\r\noneof\r\n$"
                 "5\r\nflags\r\n*1\r\n+optional\r\n$9\r\narguments\r\n*4\r\n"
                 "*6\r\n$4\r\nname\r\n$2\r\nnx\r\n$4\r\ntype\r\n$10\r\npure-token\r\n$"
                 "5\r\ntoken\r\n$2\r\nNX\r\n"));
    fixture_free(f);
}

TEST_MAIN(RUN(usage, group_holds_what_follows_it),
          RUN(usage, words_may_be_signs_and_arguments_come_again),
          RUN(usage, is_answered_as_redis_does))
