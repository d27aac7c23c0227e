#include "security/auth/prefix.h"

#include "base/testing/test.h"

static bool covers(const char *rules, const char *prefix)
{
    struct auth_user *u = auth_user_new(STR("alice"), str_of(rules), NULL, NULL);
    struct auth_key key = {str_of(prefix), AUTH_READ | AUTH_PREFIX};
    struct auth_request r = {
        .command = STR("ft.create"), .keyspace = STR("shop"), .keys = &key, .key_count = 1};
    struct auth_verdict v;

    CHECK(u != NULL);
    bool may = auth_may(u, &r, &(struct auth_place){0}, &v);
    auth_user_free(u);
    return may;
}

TEST(prefix, is_covered_by_its_beginning_and_a_star)
{
    CHECK(covers("+@all ~doc:*", "doc:"));
    CHECK(covers("+@all ~d**", "doc:"));
    CHECK(covers("+@all %R~*", ""));
    CHECK(covers("+@all allkeys", ""));
    CHECK(!covers("+@all ~doc:*", "doc"));
    CHECK(!covers("+@all ~doc:*", "dog:"));
    CHECK(!covers("+@all ~doc:*", ""));
}

TEST(prefix, is_not_covered_by_patterns_that_match_some_of_its_keys)
{
    CHECK(!covers("+@all ~doc: ~doc:[^a]*", "doc:"));
    CHECK(!covers("+@all ~doc:", "doc:"));
    CHECK(!covers("+@all ~doc:*:", "doc:"));
    CHECK(!covers("+@all ~doc:?*", "doc:?"));
    CHECK(!covers("+@all ~[a]*", "[a]"));
}

TEST(prefix, may_contain_escaped_special_characters)
{
    CHECK(covers("+@all ~a\\[1\\]*", "a[1]:"));
    CHECK(covers("+@all ~a\\**", "a*"));
    CHECK(!covers("+@all ~a\\*", "a*"));
    CHECK(!covers("+@all ~a\\", "a\\"));
}

TEST(prefix, needs_read_access_the_command_and_the_keyspace_in_one_set)
{
    CHECK(!covers("+@all %W~doc:*", "doc:"));
    CHECK(!covers("+get ~* (+ft.create ~other:*)", "doc:"));
    CHECK(covers("+get (+ft.create ~doc:*)", "doc:"));
    CHECK(!covers("+@all ~* keyspace=other", "doc:"));
    CHECK(!covers("+ft.create (+ft.create ~* cert=laptop)", "doc:"));
}

TEST_MAIN(RUN(prefix, is_covered_by_its_beginning_and_a_star),
          RUN(prefix, is_not_covered_by_patterns_that_match_some_of_its_keys),
          RUN(prefix, may_contain_escaped_special_characters),
          RUN(prefix, needs_read_access_the_command_and_the_keyspace_in_one_set))
