#include "model/core/testing/core_fixture.h"

#include "model/core/definitions.h"
#include "model/core/flows.h"
#include "model/core/hidden.h"

#define DEFINE(f, ...) DO(f, .op = CORE_DEFINE, .keyspace = CORE_KEYSPACE_FIRST, __VA_ARGS__)
#define INDEX(word)    .kind = CORE_INDEX, .name = STR(word)
#define ALIAS(word)    .kind = CORE_INDEX_ALIAS, .name = STR(word)

static void begin(struct core_fixture *f)
{
    fixture_init(f);
    found_at_level(f, 2);
    CHECK_EQ(DO(f, .op = CORE_KS_CREATE, .flags = CORE_ACCEPT_RISK, .name = STR("shop")), CORE_OK);
    CHECK_EQ(DEFINE(f, INDEX("orders")), CORE_VERSION);
    CHECK_EQ(DO(f, .op = CORE_VERSION_RAISE, .version = 3), CORE_OK);
}

static const struct core_definition *index_named(const struct core *c, const char *name)
{
    return core_index_named(c, CORE_KEYSPACE_FIRST, str_of(name));
}

TEST(definitions, change_by_compare_and_set)
{
    struct core_fixture f;

    begin(&f);
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .key = STR("one"), .owner = STR("ann")), CORE_OK);
    u64 epoch = index_named(f.core, "orders")->changed;
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .key = STR("one")), CORE_EXISTS);
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .key = STR("one"), .flags = CORE_SAME_IS_FINE), CORE_OK);
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .key = STR("two"), .flags = CORE_SAME_IS_FINE),
             CORE_EXISTS);
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .key = STR("two"), .epoch = epoch, .owner = STR("bob")),
             CORE_OK);
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .flags = CORE_UNDEFINE, .epoch = epoch), CORE_STALE);
    CHECK_EQ(DEFINE(&f, INDEX("other"), .flags = CORE_UNDEFINE, .epoch = epoch), CORE_NO_SUCH);
    CHECK_EQ(DO(&f, .op = CORE_DEFINE, .keyspace = CORE_KEYSPACE, INDEX("orders")), CORE_INVALID);
    fixture_restart(&f);
    CHECK_STR(index_named(f.core, "orders")->text, "two");
    CHECK_STR(core_str(&index_named(f.core, "orders")->owner), "bob");
    CHECK(!core_index_named(f.core, CORE_KEYSPACE_DEFAULT, STR("orders")));
    fixture_done(&f);
}

static void follow(struct core *copy, const struct core *original)
{
    struct buf delta = {0};

    core_delta(original, core_cluster(copy)->epoch, MIB, &delta);
    CHECK_OK(core_copy_take(copy, buf_str(&delta)));
    CHECK_OK(core_copy_done(copy));
    core_check(copy);
    buf_done(&delta);
}

TEST(definitions, go_with_their_index_and_keyspace_also_in_a_copy)
{
    struct core_fixture f;
    u32 count;

    begin(&f);
    CHECK_EQ(DEFINE(&f, ALIAS("current"), .key = STR("orders")), CORE_NO_SUCH);
    CHECK_EQ(DEFINE(&f, INDEX("orders")), CORE_OK);
    struct core *copy = core_copy_of(f.core);
    CHECK_EQ(DEFINE(&f, ALIAS("current"), .key = STR("orders")), CORE_OK);
    CHECK_EQ(DEFINE(&f, INDEX("users")), CORE_OK);
    follow(copy, f.core);
    CHECK(index_named(copy, "current") == index_named(copy, "orders"));
    CHECK_EQ(DEFINE(&f, INDEX("orders"), .flags = CORE_UNDEFINE,
                    .epoch = index_named(copy, "orders")->changed),
             CORE_OK);
    follow(copy, f.core);
    CHECK(core_definitions(copy, CORE_KEYSPACE_FIRST, &count) && count == 1);
    CHECK_EQ(DO(&f, .op = CORE_KS_DROP, .keyspace = CORE_KEYSPACE_FIRST, .name = STR("shop")),
             CORE_OK);
    follow(copy, f.core);
    fixture_restart(&f);
    CHECK(!core_definitions(copy, CORE_KEYSPACE_FIRST, &count) &&
          !core_definitions(f.core, CORE_KEYSPACE_FIRST, &count));
    core_free(copy);
    fixture_done(&f);
}

static u32 define_kind(struct core_fixture *f, u8 kind, const char *name, u8 flags)
{
    return DEFINE(f, .kind = kind, .name = str_of(name), .key = STR("base"), .flags = flags);
}

static bool accepts_pair(u32 level, u8 first, u8 second, u8 flags)
{
    struct core_fixture f;

    fixture_init(&f);
    found_at_level(&f, level);
    CHECK_EQ(DO(&f, .op = CORE_KS_CREATE, .flags = CORE_ACCEPT_RISK, .name = STR("shop")), CORE_OK);
    CHECK_EQ(DEFINE(&f, INDEX("base")), CORE_OK);
    CHECK_EQ(define_kind(&f, first, "first", flags), CORE_OK);
    bool is_accepted = define_kind(&f, second, "second", flags) == CORE_OK;
    fixture_done(&f);
    return is_accepted;
}

TEST(definitions, exclude_each_other_in_both_orders)
{
    for (u8 a = 1; core_kind(a); a++) {
        for (u8 b = 1; core_kind(b); b++) {
            const struct core_kind *x = core_kind(a), *y = core_kind(b);
            bool are_owners = x->ownership && y->ownership;
            bool is_excluded = x->excludes & BIT(b) || y->excludes & BIT(a);
            if (a == b || !(x->keyspaces & y->keyspaces & KIND_IN_REDIS)) continue;
            CHECK_EQ(accepts_pair(4, a, b, 0), !are_owners && !is_excluded);
            if (x->level > 3 || y->level > 3) continue;
            CHECK_EQ(accepts_pair(3, a, b, 0), !are_owners);
            CHECK_EQ(accepts_pair(4, a, b, CORE_SAME_IS_FINE), !are_owners); /* a restore */
        }
    }
}

static u32 create_named(struct core_fixture *f, const char *name)
{
    CHECK_EQ(DO(f, .op = CORE_KS_CREATE, .flags = CORE_ACCEPT_RISK, .name = str_of(name)), CORE_OK);
    return core_keyspace_named(f->core, str_of(name))->id;
}

static void drop(struct core_fixture *f, u32 id)
{
    CHECK_EQ(DO(f, .op = CORE_HIDDEN, .kind = CORE_HIDDEN_ERASE, .keyspace = id), CORE_OK);
}

static void record(struct core_fixture *f, u32 id, const char *copy)
{
    CHECK_EQ(DO(f, .op = CORE_DEFINE, .kind = CORE_COPY, .keyspace = id, .name = str_of(copy)),
             CORE_OK);
}

static void check_copy_after_restore(struct core_fixture *f, const char *name, u64 lineage,
                                     const char *copy)
{
    u32 id = create_named(f, name);

    CHECK_EQ(
        DO(f, .op = CORE_HIDDEN, .kind = CORE_HIDDEN_INHERIT, .keyspace = id, .other = lineage),
        CORE_OK);
    const struct core_keyspace *k = core_keyspace(f->core, id);
    struct core_flows both[] = {core_flows_from(f->core, k), core_recorded_flows(f->core, k)};
    for (u32 i = 0; i < ARRAY_LEN(both); i++) {
        CHECK_EQ(both[i].count, 1);
        CHECK(str_equal(core_str(&both[i].all[0].to), str_of(copy)));
        mem_free(both[i].all);
    }
    drop(f, id);
}

TEST(definitions, a_copy_record_outlives_its_source_but_not_its_copy)
{
    struct core_fixture f;

    fixture_init(&f);
    found_at_level(&f, 4);
    u32 source = create_named(&f, "source"), copy = create_named(&f, "copy"), count;
    u64 lineage = core_keyspace_lineage(f.core, core_keyspace(f.core, source));
    record(&f, source, "copy");
    drop(&f, source);
    fixture_restart(&f);
    check_copy_after_restore(&f, "source", 0, "copy");
    check_copy_after_restore(&f, "renamed", lineage, "copy");
    drop(&f, copy);
    CHECK(!core_definitions(f.core, CORE_KEYSPACE, &count));
    fixture_done(&f);
}

TEST(definitions, records_without_room_apply_to_each_restored_keyspace)
{
    struct core_fixture f;
    char label[32];

    fixture_init(&f);
    found_at_level(&f, 4);
    for (u32 round = 0; round < 4; round++) {
        u32 source = create_named(&f, "source");
        for (u32 i = 0; i < COPY_RECORDS_MAX; i++) {
            (void)snprintf(label, sizeof label, "copy-%u-%u", round, i);
            record(&f, source, label);
        }
        drop(&f, source);
    }
    check_copy_after_restore(&f, "other", 77, COPY_OVERFLOW);
    fixture_done(&f);
}

TEST_MAIN(RUN(definitions, a_copy_record_outlives_its_source_but_not_its_copy),
          RUN(definitions, records_without_room_apply_to_each_restored_keyspace),
          RUN(definitions, exclude_each_other_in_both_orders),
          RUN(definitions, change_by_compare_and_set),
          RUN(definitions, go_with_their_index_and_keyspace_also_in_a_copy))
