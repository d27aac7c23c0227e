#include "base/buf.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "model/coordinator/regex.h"

#include <regex.h>

static bool matches(const char *pattern, const char *name)
{
    const char *problem = "";
    struct topic_regex *re = topic_regex_new(str_of(pattern), &problem);

    if (!re) fail_msg("%s: %s", pattern, problem);
    bool is_match = topic_regex_matches(re, str_of(name));
    topic_regex_free(re);
    return is_match;
}

TEST(regex, matches_whole_names)
{
    static const struct {
        const char *pattern, *match, *other;
    } rows[] = {
        {"orders", "orders", "orders2"},
        {"^orders\\..*$", "orders.eu", "ordersXeu"},
        {"(^a.*)|(^b)", "b", "bb"},
        {"t-\\d{2,3}", "t-123", "t-1234"},
        {"[[:upper:]_]+?", "A_B", "Ab"},
        {"[^\\d-]x", "ax", "-x"},
        {"(?i)ab(?-i:c)", "aBc", "aBC"},
        {"(?:(?i)a)b", "Ab", "AB"},
        {"(?P<name>a|)b", "b", "aab"},
        {"\\Qa.b\\E+", "a.bb", "axb"},
        {".*\\beu\\b.*", "x-eu.y", "x_eu.y"},
        {"\\x41{,2}", "A{,2}", "AA"},
        {"(a*)*b", "aab", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"},
    };

    for (u32 i = 0; i < ARRAY_LEN(rows); i++)
        if (!matches(rows[i].pattern, rows[i].match) || matches(rows[i].pattern, rows[i].other))
            fail_msg("%s", rows[i].pattern);
}

TEST(regex, says_why_it_refuses_an_expression)
{
    static const char *const patterns[] = {"(",    ")",     "[a",     "[b-a]",   "*",
                                           "a**",  "a\\",   "(a)\\1", "(?=a)",   "(?<!a)",
                                           "\\pL", "\\x4g", "a{3,2}", "a{1001}", "(a{1000}){1000}"};

    for (u32 i = 0; i < ARRAY_LEN(patterns); i++) {
        const char *problem = NULL;
        if (topic_regex_new(str_of(patterns[i]), &problem) || !problem) fail_msg("%s", patterns[i]);
    }
}

static void generate(struct prng *random, struct buf *out)
{
    static const char *const atoms[] = {"a", "b", ".", "[ab]", "[^a]"};
    static const char *const repeats[] = {"", "", "", "*", "+", "?", "{2}", "{0,2}"};
    u32 depth = 0;

    for (u64 left = prng_between(random, 1, 6); left--;) {
        if (depth < 2 && !prng_below(random, 3)) buf_append_text(out, "("), depth++;
        buf_printf(out, "%s%s", atoms[prng_below(random, 5)], repeats[prng_below(random, 8)]);
        if (depth && !prng_below(random, 3))
            buf_printf(out, ")%s", repeats[prng_below(random, 8)]), depth--;
        if (left && !prng_below(random, 4)) buf_append_text(out, "|");
    }
    while (depth--) buf_append_text(out, ")");
}

TEST(regex, agrees_with_the_c_library)
{
    struct prng random;
    struct buf pattern = {0};

    prng_init(&random, 1, 0);
    for (u32 round = 0; round < 1000; round++) {
        regex_t posix;
        buf_clear(&pattern);
        buf_append_text(&pattern, "^(");
        generate(&random, &pattern);
        buf_append(&pattern, ")$", 3);
        const char *text = (const char *)buf_bytes(&pattern);
        CHECK_EQ(regcomp(&posix, text, REG_EXTENDED | REG_NOSUB), 0);
        for (u32 i = 0; i < 20; i++) {
            char name[8] = {0};
            for (u64 at = prng_below(&random, 7); at--;) name[at] = "abc"[prng_below(&random, 3)];
            if (matches(text, name) != !regexec(&posix, name, 0, NULL, 0))
                fail_msg("%s on \"%s\"", text, name);
        }
        regfree(&posix);
    }
    buf_done(&pattern);
}

TEST_MAIN(RUN(regex, matches_whole_names), RUN(regex, says_why_it_refuses_an_expression),
          RUN(regex, agrees_with_the_c_library))
