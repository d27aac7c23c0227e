#include "base/testing/test.h"
#include "security/auth/quota.h"
#include "security/auth/testing/kafka.h"

static void check_printed(const char *words, const char *expected)
{
    struct auth_rules *r = auth_rules_parse(str_of(words));
    struct buf out = {0};

    CHECK(r);
    for (u32 i = 0; i < r->sets[0]->count; i++) {
        if (i) buf_append_u8(&out, ' ');
        auth_word_print(&r->sets[0]->words[i], &out);
    }
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)buf_bytes(&out), expected);
    buf_done(&out);
    auth_rules_free(r);
}

TEST(acl, rules_on_one_resource_merge_and_print_in_one_form)
{
    check_printed("allow=write:topic:a allow=READ:Topic:%61", "allow=read,write:topic:a");
    check_printed("allow=read,write:topic:a noallow=read:topic:a", "allow=write:topic:a");
    check_printed("deny=all:group:* nodeny=all:group:%2a", "");
    check_printed("allow=read:topic:a deny=read:topic:a resetacls", "");
    check_printed(
        "allow=read:topic:a allow=read:topic:a* allow=read:topic:a%2A allow=read:topic:%2a*",
        "allow=read:topic:a allow=read:topic:a* allow=read:topic:a%2a allow=read:topic:%2a*");
    check_printed("allow=alter:cluster:::1 allow=read:group:a%20b:10.0.0.0/8",
                  "allow=alter:cluster:::1 allow=read:group:a%20b:10.0.0.0/8");
    check_printed("allow=read:topic:a1:1.0.0.1 allow=read:topic:a:11.0.0.1",
                  "allow=read:topic:a1:1.0.0.1 allow=read:topic:a:11.0.0.1");
}

TEST(acl, malformed_rules_are_refused)
{
    static const char *const bad[] = {
        "allow=",
        "allow=read",
        "allow=read:topic",
        "allow=read:topic:",
        "allow=:topic:a",
        "allow=read,:topic:a",
        "allow=any:topic:a",
        "allow=read:user:a",
        "allow=read:topic:a*b",
        "allow=read:topic:a:",
        "allow=read:topic:a:example.org",
        "allow=read:topic:a:10.0.0.7:9092",
        "allow=read:topic:a:10.0.0.0/33",
        "allow=alter:cluster:a",
        "noallow=read:topic:a",
        "allow=read:topic:a noallow=read,write:topic:a",
        "(allow=read:topic:a)",
        "quota=produce",
        "quota=produce:0",
        "quota=produce:-1",
        "quota=cpu:1",
        "quota=requests:1kb",
        "quota=requests:1:app",
        "clientquota=connections:1",
        "quota=fetch:1:a*",
        "clientquota=fetch:1",
        "(quota=fetch:1)",
    };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        if (auth_rules_parse(str_of(bad[i]))) fail_msg("accepted: %s", bad[i]);
}

TEST(acl, patterns_are_literal_prefixed_or_the_wildcard)
{
    CHECK(ALLOWS("read:topic:ab", "allow=read:topic:ab"));
    CHECK(!ALLOWS("read:topic:abc", "allow=read:topic:ab"));
    CHECK(ALLOWS("read:topic:abc", "allow=read:topic:ab*"));
    CHECK(!ALLOWS("read:topic:a", "allow=read:topic:ab*"));
    CHECK(ALLOWS("read:topic:x", "allow=read:topic:*"));
    CHECK(!ALLOWS("read:topic:x", "allow=read:topic:%2a*"));
    CHECK(!ALLOWS("read:group:x", "allow=read:topic:*"));
    CHECK(!ALLOWS("read:topic:*", "allow=read:topic:a"));
    CHECK(!ALLOWS("read:topic:x", "on"));
}

TEST(acl, only_an_allow_implies_describing)
{
    CHECK(ALLOWS("describe:topic:a", "allow=read:topic:a"));
    CHECK(ALLOWS("describe:topic:a", "allow=delete:topic:a"));
    CHECK(!ALLOWS("describe:topic:a", "allow=create,alter-configs:topic:a"));
    CHECK(ALLOWS("describe-configs:topic:a", "allow=alter-configs:topic:a"));
    CHECK(!ALLOWS("describe-configs:topic:a", "allow=read,write,alter:topic:a"));
    CHECK(!ALLOWS("read:topic:a", "allow=write,describe:topic:a"));
    CHECK(ALLOWS("alter:topic:a", "allow=all:topic:a"));
    CHECK(ALLOWS("describe:topic:a", "allow=read:topic:a deny=read:topic:a"));
}

TEST(acl, a_deny_wins_wherever_it_stands)
{
    CHECK(!ALLOWS("read:topic:ab", "allow=read:topic:ab deny=all:topic:a*"));
    CHECK(!ALLOWS("read:topic:a", "allow=read:topic:a role=r", .role = "deny=read:topic:*"));
    CHECK(!ALLOWS("read:topic:a", "role=admin", .everyone = "deny=read:topic:a"));
    CHECK(!ALLOWS("read:topic:a", "~* &* +@all deny=read:topic:a"));
    CHECK(ALLOWS("read:topic:b", "role=admin", .everyone = "deny=read:topic:a"));
}

TEST(acl, addresses_and_conditions_limit_a_binding)
{
    CHECK(ALLOWS("read:topic:a", "allow=read:topic:a:10.0.0.7"));
    CHECK(!ALLOWS("read:topic:a", "allow=read:topic:a:10.0.0.8"));
    CHECK(ALLOWS("read:topic:a", "allow=read:topic:a:0:0:0:0:0:0:0:1", .from = "::1"));
    CHECK(!ALLOWS("read:topic:a", "allow=read:topic:a deny=read:topic:a:10.0.0.0/8"));
    CHECK(ALLOWS("read:topic:a", "allow=read:topic:a deny=read:topic:a:11.0.0.0/8"));
    CHECK(!ALLOWS("read:topic:a", "allow=read:topic:a from=11.0.0.0/8"));
    CHECK(!ALLOWS("read:topic:a", "role=r", .role = "allow=read:topic:a from=11.0.0.0/8"));
    CHECK(!ALLOWS("read:topic:a", "role=r role=reader", .role = "deny=read:topic:a from=11.0.0.1"));
}

TEST(acl, the_role_of_everyone_gives_only_its_bindings)
{
    CHECK(ALLOWS("read:topic:a", "on", .everyone = "allow=read:topic:a"));
    CHECK(!ALLOWS("read:topic:a", "on", .everyone = "~* +@all keyspace=*"));
}

TEST(acl, command_rules_count_only_for_all_keys_in_all_keyspaces)
{
    CHECK(ALLOWS("read:topic:a", "role=reader"));
    CHECK(ALLOWS("read:group:g", "role=reader"));
    CHECK(!ALLOWS("write:topic:a", "role=reader"));
    CHECK(ALLOWS("write:topic:a", "role=writer"));
    CHECK(!ALLOWS("create:topic:a", "role=writer"));
    CHECK(!ALLOWS("describe:cluster", "role=writer"));
    CHECK(ALLOWS("describe:topic:a", "role=operator"));
    CHECK(!ALLOWS("read:topic:a", "role=operator"));
    CHECK(!ALLOWS("read:topic:a", "role=reader home=a"));
    CHECK(!ALLOWS("read:topic:a", "+@all ~a*"));
    CHECK(!ALLOWS("read:topic:a", "+@all ~* -kafka.read"));
    CHECK(ALLOWS("alter:cluster", "+admin.write"));
    CHECK(!ALLOWS("alter:cluster", "+admin.write", .is_about_users = true));
    CHECK(ALLOWS("alter:cluster", "+admin.users", .is_about_users = true));
}

TEST(acl, any_name_needs_an_allow_that_no_deny_covers)
{
#define WRITES_SOMEWHERE(rules) ALLOWS("write:topic:x", rules, .is_any_name = true)
    CHECK(WRITES_SOMEWHERE("allow=write:topic:a"));
    CHECK(!WRITES_SOMEWHERE("allow=read:topic:a"));
    CHECK(!WRITES_SOMEWHERE("allow=write:topic:ab deny=write:topic:a*"));
    CHECK(WRITES_SOMEWHERE("allow=write:topic:a* deny=write:topic:a"));
    CHECK(WRITES_SOMEWHERE("allow=write:topic:* deny=write:topic:a*"));
    CHECK(!WRITES_SOMEWHERE("role=writer deny=all:topic:*"));
}

TEST(quota, a_later_rule_replaces_or_removes)
{
    check_printed("quota=produce:1kb quota=produce:5", "quota=produce:5");
    check_printed("quota=fetch:1mb:a%3Ab quota=fetch:2:* clientquota=fetch:3: quota=fetch:none:*",
                  "quota=fetch:1048576:a%3ab clientquota=fetch:3:");
    check_printed("quota=fetch:1:%2a quota=fetch:2:*", "quota=fetch:1:%2a quota=fetch:2:*");
    check_printed("quota=fetch:1 resetquotas quota=produce:none", "");
}

TEST(quota, the_most_specific_rule_decides)
{
    static const char *const by_precedence[] = {
        "quota=fetch:1:c",       "quota=fetch:2:*",      "quota=fetch:3", /* of the user */
        "quota=fetch:4:c",       "quota=fetch:5:*",      "quota=fetch:6",
        "clientquota=fetch:7:c", "clientquota=fetch:8:*"};
    struct auth_rules *own = auth_rules_parse(STR("quota=produce:9 quota=fetch:9:other"));
    struct auth_rules *everyone = auth_rules_new();

    CHECK(!auth_quota_find(own, everyone, AUTH_QUOTA_FETCH, STR("c")));
    for (u32 i = ARRAY_LEN(by_precedence); i-- > 0;) {
        CHECK(!auth_rules_take(i < 3 ? own : everyone, str_of(by_precedence[i])));
        CHECK_EQ(auth_quota_find(own, everyone, AUTH_QUOTA_FETCH, STR("c"))->quota.rate, i + 1);
    }
    auth_rules_free(own);
    auth_rules_free(everyone);
}

TEST_MAIN(RUN(acl, rules_on_one_resource_merge_and_print_in_one_form),
          RUN(acl, malformed_rules_are_refused),
          RUN(acl, patterns_are_literal_prefixed_or_the_wildcard),
          RUN(acl, only_an_allow_implies_describing), RUN(acl, a_deny_wins_wherever_it_stands),
          RUN(acl, addresses_and_conditions_limit_a_binding),
          RUN(acl, the_role_of_everyone_gives_only_its_bindings),
          RUN(acl, command_rules_count_only_for_all_keys_in_all_keyspaces),
          RUN(acl, any_name_needs_an_allow_that_no_deny_covers),
          RUN(quota, a_later_rule_replaces_or_removes), RUN(quota, the_most_specific_rule_decides))
