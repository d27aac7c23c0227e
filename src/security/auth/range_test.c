#include "security/auth/range.h"

#include "base/prng.h"
#include "base/testing/test.h"

static void check_printed(const char *words, const char *expected)
{
    struct auth_rules *r = auth_rules_parse(str_of(words));
    struct buf out = {0};

    CHECK(r);
    for (u32 i = 0; i < r->sets[0]->count; i++) {
        if (i) buf_append_u8(&out, ' ');
        auth_word_print(&r->sets[0]->words[i], &out);
    }
    CHECK(str_equal(buf_str(&out), str_of(expected)));
    buf_done(&out);
    auth_rules_free(r);
}

TEST(range, equal_ranges_print_alike)
{
    check_printed("range=r:ks:a", "range=r:ks:a");
    check_printed("range=w:ks:/app/:/app0", "range=w:ks:/app/*");
    check_printed("range=rw:ks:a%FF:b", "range=rw:ks:a%ff*");
    check_printed("range=rw:ks:%ff:", "range=rw:ks:%ff*");
    check_printed("range=r:ks:a:%00", "range=r:ks:a:");
    check_printed("range=r:ks:%00:", "range=r:ks:*");
    check_printed("range=r:ks::m", "range=r:ks:%00:m");
    check_printed("range=r:ks:%61%20%3a%2a%25%29", "range=r:ks:a%20%3a%2a%25%29");
}

TEST(range, later_rule_with_the_same_bounds_replaces_or_removes)
{
    check_printed("range=rw:ks:a* range=r:ks:a:b", "range=r:ks:a*");
    check_printed("range=r:ks:a range=r:ks:a* norange=ks:a:b", "range=r:ks:a");
    check_printed("range=r:ks:a range=r:other:a resetranges range=w:ks:b", "range=w:ks:b");
}

TEST(range, malformed_rule_is_refused)
{
    static const char *const bad[] = {
        "range=",           "range=r",         "range=r:ks",      "range=r:ks:",
        "range=r::a",       "range=x:ks:a",    "range=wr:ks:a",   "range=r:ks:b:a",
        "range=r:ks:a:a",   "range=r:ks:a%6",  "range=r:ks:a%zz", "range=r:ks:a*b",
        "range=r:ks:a:b:c", "range=r:ks:a:b*", "range=r:k*:a",    "norange=ks:a",
    };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) CHECK(!auth_rules_parse(str_of(bad[i])));
}

static str role_rules(void *context, str name)
{
    (void)context;
    if (str_equal(name, STR("low"))) return STR("on range=rw:ks:a:m");
    if (str_equal(name, STR("high"))) return STR("on range=r:ks:m:t");
    return STR("on from=10.0.0.0/8 range=rw:ks:*");
}

static bool allows(const char *rules, u8 access, str key, str end)
{
    struct auth_user *u = auth_user_new(STR("ann"), str_of(rules), role_rules, NULL);
    struct auth_place place = {0};
    struct auth_keys *k = auth_keys_new(u, STR("ks"), &place, AUTH_RANGES_AND_PATTERNS);
    bool covers = auth_keys_cover(k, access, (struct auth_range){key, end});

    auth_keys_free(k);
    auth_user_free(u);
    return covers;
}

TEST(range, ranges_of_several_roles_add_up)
{
    CHECK(allows("on role=low role=high", AUTH_READ, STR("b"), STR("t")));
    CHECK(!allows("on role=low role=high", AUTH_READ, STR("b"), STR("ta")));
    CHECK(!allows("on role=low role=high", AUTH_READ | AUTH_WRITE, STR("b"), STR("t")));
    CHECK(!allows("on role=low", AUTH_READ, STR("b"), STR("t")));
    CHECK(!allows("on role=low role=high", AUTH_READ, STR("b"), STR("\0")));
}

TEST(range, rule_holds_only_in_its_keyspace_and_under_its_conditions)
{
    CHECK(!allows("on range=rw:other:*", AUTH_READ, STR("a"), STR("")));
    CHECK(!allows("on role=office", AUTH_READ, STR("a"), STR("")));
    CHECK(!allows("on from=10.0.0.0/8 role=low", AUTH_READ, STR("a"), STR("")));
    CHECK(allows("on home=other role=low", AUTH_READ, STR("a"), STR("")));
}

TEST(range, key_patterns_count_where_commands_and_keyspace_allow)
{
    CHECK(allows("on role=reader", AUTH_READ, STR("\0"), STR("\0")));
    CHECK(!allows("on role=reader", AUTH_WRITE, STR("a"), STR("")));
    CHECK(!allows("on home=other role=reader", AUTH_READ, STR("a"), STR("")));
    CHECK(!allows("on ~* +get", AUTH_READ, STR("a"), STR("")));
    CHECK(allows("on ~/a/* +etcd.write", AUTH_WRITE, STR("/a/"), STR("/a0")));
    CHECK(!allows("on %R~/a/* +@all", AUTH_WRITE, STR("/a/b"), STR("")));
    CHECK(allows("on ~*.yaml +@all", AUTH_READ, STR("a.yaml"), STR("")));
    CHECK(!allows("on ~*.yaml +@all", AUTH_READ, STR("a.yaml"), STR("b.yaml")));
}

/* Bounds are single bytes below BOUNDS. Slot 2n is the key n; slot 2n+1 is all keys between n and
 * n+1. The last slot has no upper bound. */
#define BOUNDS 12

struct pick {
    u8 key, end;
    bool is_single;
};

static struct pick pick_range(struct prng *p)
{
    struct pick r = {.key = (u8)prng_between(p, 1, BOUNDS - 1), .is_single = !prng_below(p, 3)};

    r.end = (u8)(prng_between(p, r.key + 1u, BOUNDS) % BOUNDS);
    return r;
}

static u32 slots_of(struct pick r)
{
    u32 to = r.is_single ? 2u * r.key + 1 : r.end ? 2u * r.end : 2 * BOUNDS;

    return (1u << to) - (1u << 2 * r.key);
}

TEST(range, coverage_agrees_with_a_bitmap)
{
    struct prng p;

    prng_init(&p, 1, 1);
    for (u32 round = 0; round < 3000; round++) {
        struct buf rules = {0};
        u32 allowed = 0;

        for (u64 left = prng_below(&p, 6); left; left--) {
            struct pick r = pick_range(&p);
            buf_printf(&rules, " range=r:ks:%%%02x", r.key);
            if (!r.is_single) buf_printf(&rules, ":%%%02x", r.end);
            allowed |= slots_of(r);
        }
        buf_append_u8(&rules, 0);
        struct pick asked = pick_range(&p);
        CHECK_EQ(allows((const char *)buf_bytes(&rules), AUTH_READ, str_from(&asked.key, 1),
                        str_from(&asked.end, !asked.is_single)),
                 !(slots_of(asked) & ~allowed));
        buf_done(&rules);
    }
}

TEST_MAIN(RUN(range, equal_ranges_print_alike),
          RUN(range, later_rule_with_the_same_bounds_replaces_or_removes),
          RUN(range, malformed_rule_is_refused), RUN(range, ranges_of_several_roles_add_up),
          RUN(range, rule_holds_only_in_its_keyspace_and_under_its_conditions),
          RUN(range, key_patterns_count_where_commands_and_keyspace_allow),
          RUN(range, coverage_agrees_with_a_bitmap))
