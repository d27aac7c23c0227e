#include "security/audit/data_rules.h"

#include "base/testing/test.h"

static bool parses(const char *text)
{
    struct audit_rules r;
    bool ok = audit_rules_parse(str_of(text), &r, &(struct problem){0});

    audit_rules_done(&r);
    return ok;
}

TEST(data_rules, refuses_a_rule_that_would_match_nothing)
{
    CHECK(parses("a,b/,c/d/%2C%2a,topic:e.f"));
    const char *const bad[] = {",",    "a,",     "/p",        "a, b", "a/p*",
                               "a/%2", "topic:", "topic:a/b", "a:p",  "*"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) CHECK(!parses(bad[i]));
}

static const char *const words[] = {"", "a", "aa", "ab", "aba", "abb", "b", "ba", "bb"};

static bool contains(const struct audit_data *data, str key)
{
    if (data->extent == AUDIT_KEY) return str_equal(key, data->name);
    if (data->extent == AUDIT_PREFIX) return str_begins(key, data->name);
    return str_compare(key, data->name) >= 0 && (!data->end.len || str_compare(key, data->end) < 0);
}

static void check_against_keys(const struct audit_data *rule, const struct audit_data *data)
{
    struct audit_data shown;
    bool is_covered = audit_rule_covers(rule, data, &shown), has_common_key = false;

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (!contains(rule, str_of(words[i])) || !contains(data, str_of(words[i]))) continue;
        has_common_key = true;
        CHECK(is_covered && contains(&shown, str_of(words[i])));
    }
    CHECK(is_covered == has_common_key);
}

TEST(data_rules, covers_exactly_the_data_with_a_common_key)
{
    for (size_t r = 0; r < ARRAY_LEN(words); r++) {
        struct audit_data rule = {AUDIT_PREFIX, str_of(words[r]), .keyspace = STR("k")};
        for (size_t n = 0; n < ARRAY_LEN(words); n++) {
            str name = str_of(words[n]);
            check_against_keys(&rule, &(struct audit_data){AUDIT_KEY, .name = name});
            check_against_keys(&rule, &(struct audit_data){AUDIT_PREFIX, .name = name});
            check_against_keys(&rule, &(struct audit_data){AUDIT_RANGE, .name = name});
            for (size_t e = n + 1; e < ARRAY_LEN(words); e++)
                check_against_keys(
                    &rule, &(struct audit_data){AUDIT_RANGE, name, .end = str_of(words[e])});
        }
    }
}

TEST_MAIN(RUN(data_rules, refuses_a_rule_that_would_match_nothing),
          RUN(data_rules, covers_exactly_the_data_with_a_common_key))
