#include "cli/spec/spec.h"

#include "base/testing/test.h"

static void check_refused(const char *text, u32 line, const char *says)
{
    struct spec_problems problems = {0};
    struct spec s;

    CHECK(!spec_read(str_of(text), &s, &problems));
    if (!strstr(problems.all[0].text, says)) fail_msg("%s", problems.all[0].text);
    CHECK_EQ(problems.all[0].line, line);
    spec_done(&s);
}

static void check_written(const char *text, const char *wanted)
{
    struct spec_problems problems = {0};
    struct buf out = {0};
    struct spec s;

    CHECK(spec_read(str_of(text), &s, &problems));
    spec_write(&s, &out);
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)buf_bytes(&out), wanted);
    buf_done(&out);
    spec_done(&s);
}

TEST(read, names_the_line_and_the_cause)
{
    check_refused("", 1, "version: 1");
    check_refused("```yaml\nversion: 1\n```\n", 1, "code fence");
    check_refused("settings: {}\nversion: 2\n", 2, "only `version: 1`");
    check_refused("version: 1\nkeyspace: {}\n", 2, "no section keyspace");
    check_refused("version: 1\nkeyspaces:\n\ta: {}\n", 3, "tab");
    check_refused("version: 1\nkeyspaces:\n\xc2\xa0 a: {}\n", 3, "no-break space");
    check_refused("#\nversion:\xc2\xa0 1\n", 2, "no-break space");
    check_refused("version: 1\n# caf\xe9 \n", 2, "UTF-8");
    check_refused("version: 1\nkeyspaces:\n  a:\n    replicas:3\n", 3, "space after the colon");
    check_refused("version: 1\nkeyspaces:\n  a:\n    replicas:\n", 4, "no value");
    check_refused("version: 1\nkeyspaces:\n  a:\n    index: {i: x}\n", 4, "no section index");
    check_refused("version: 1\nkeyspaces: {a: {f: [[1]]}}\n", 2, "plain value");
    check_refused("version: 1\n---\nusers: {}\n", 3, "one YAML document");
}

TEST(read, refuses_what_yaml_would_silently_drop)
{
    check_refused("version: 1\nroles:\n  r: &news +get\n", 3, "quotes");
    check_refused("version: 1\nkeyspaces: {a: }\nbuckets: {a: }\n", 3, "twice; see line 2");
    check_refused("version: 1\nsettings:\n  paused: no\n  PAUSED: yes\n", 4, "twice; see line 3");
    check_refused("version: 1\nusers: {}\nusers: {}\n", 3, "twice");
    check_refused("version: 1\nroles: {\"a\\nb\": x, \"a\\nb\": x}\n", 2,
                  "role a\\u000ab is given");
}

TEST(read, takes_the_spellings_of_editors)
{
    check_written(
        "\xef\xbb\xbfVersion: 1\r\nKEYSPACES:\r\n  Shop:\r\n    Datacentres:\t[a, b]\r\n---\r\n",
        "version: 1\nkeyspaces:\n  Shop:\n    datacentres: \"a,b\"\n");
}

TEST(write, keeps_any_bytes)
{
    static const char text[] = "version: 1\n"
                               "nodes:\n  9: up\n  10: drained\n"
                               "keyspaces:\n  a:\n    description: \"null\"\n"
                               "    functions:\n      f: |\n        one\n\n          two\n"
                               "      g: \"one\\r\\n\"\n"
                               "    indexes:\n      i: [PREFIX, 1, !!binary \"/wA=\", \"a b\"]\n"
                               "topics: {}\n";
    static const char name[] = "version: 1\nroles:\n  \"\xc2\xa0r\": \"+get\"\n";

    check_written(text, text);
    check_written(name, name);
}

TEST_MAIN(RUN(read, names_the_line_and_the_cause), RUN(read, refuses_what_yaml_would_silently_drop),
          RUN(read, takes_the_spellings_of_editors), RUN(write, keeps_any_bytes))
