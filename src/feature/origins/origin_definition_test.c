#include "feature/origins/definition.h"

#include "base/testing/test.h"

static struct buf text;
static struct origin_definition definition;
static struct problem problem;

static bool parse(const char *options)
{
    str words[8];
    u32 count = 0;

    for (str rest = str_of(options); rest.len;) words[count++] = str_next_word(&rest);
    buf_clear(&text);
    origin_encode(words, count, &text);
    return origin_parse(buf_str(&text), &definition, &problem);
}

TEST(origin_definition, options_set_the_settings)
{
    CHECK(parse("url=http://h/$key type=hash ttl=2m refresh-ahead=80% write=behind timeout=250ms"));
    CHECK_EQ(definition.settings.type, HEAD_TYPE_HASH);
    CHECK_EQ(definition.settings.ttl_us, 120000000);
    CHECK_EQ(definition.settings.refresh_percent, 80);
    CHECK_EQ(definition.settings.write_mode, ORIGIN_WRITE_BEHIND);
    CHECK_EQ(definition.timeout, 250 * NANOS_MS);
}

TEST(origin_definition, a_wrong_option_is_named)
{
    static const char *const cases[][2] = {
        {"ttl=1m", "needs url="},
        {"url=http://h/fixed", "url= takes"},
        {"url=http://$key/", "url= takes"},
        {"url=http://h$key/$key", "url= takes"},
        {"url=http://h/$key#a", "url= takes"},
        {"url=file:///$key", "url= takes"},
        {"ttl=5", "ttl= takes"},
        {"ttl=99ms", "ttl= takes"},
        {"ttl=9999999999999999d", "ttl= takes"},
        {"refresh-ahead=100%", "refresh-ahead= takes"},
        {"write=around", "write= takes"},
        {"ttl=1s ttl=2s", "given twice"},
        {"colour=red", "no option 'colour=red'"},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        CHECK(!parse(cases[i][0]));
        CHECK(strstr(problem.text, cases[i][1]));
    }
}

TEST(origin_definition, a_key_cannot_leave_its_place_in_the_url)
{
    struct buf url = {0};

    CHECK(parse("url=https://h/a/$suffix?k=$key prefix=p:"));
    origin_put_url(&definition, STR("p:../x y\0&\xff"), &url);
    CHECK_STR(buf_str(&url), "https://h/a/..%2Fx%20y%00%26%FF?k=p%3A..%2Fx%20y%00%26%FF");
    buf_done(&url);
}

TEST(origin_definition, only_a_dot_segment_that_a_key_adds_leaves_the_path)
{
    static const struct {
        const char *options, *key;
        bool leaves;
    } cases[] = {
        {"url=http://h/$suffix prefix=p:", "p:../a", true},
        {"url=http://h/$key prefix=p:", "p:../a", false},
        {"url=http://h/.$key", "./a", true},
        {"url=http://h/$key/value", "a/..", true},
        {"url=http://h/$key.json", "a/..", false},
        {"url=http://h/get?key=$key", "a/../b", false},
        {"url=http://h/a/../$key", "b", false},
        {"url=http://h/a/../$key", "../b", true},
        {"url=http://h/$key", "a?/../b", true},
        {"url=http://h/$key", "a/%%32e./b", true},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        CHECK(parse(cases[i].options));
        CHECK_EQ(origin_key_leaves_path(&definition, str_of(cases[i].key)), cases[i].leaves);
    }
}

TEST(origin_definition, an_origin_that_is_being_dropped_takes_no_writes)
{
    struct buf dropping = {0};

    CHECK(parse("url=http://h/$key write=through"));
    origin_encode_dropping(&definition, &dropping);
    CHECK(origin_parse(buf_str(&dropping), &definition, &problem));
    CHECK_EQ(definition.settings.write_mode, ORIGIN_WRITE_THROUGH);
    CHECK_EQ(definition.settings.pending_max, 0);
    buf_done(&dropping);
}

TEST_MAIN(RUN(origin_definition, options_set_the_settings),
          RUN(origin_definition, a_wrong_option_is_named),
          RUN(origin_definition, a_key_cannot_leave_its_place_in_the_url),
          RUN(origin_definition, only_a_dot_segment_that_a_key_adds_leaves_the_path),
          RUN(origin_definition, an_origin_that_is_being_dropped_takes_no_writes))
