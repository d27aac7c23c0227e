#include "model/core/testing/core_fixture.h"

TEST(keyspaces, hash_partitions_tile_the_slots_and_spread)
{
    struct core_fixture f;
    u32 leads[6] = {0};

    fixture_init(&f);
    found(&f, 5);
    u32 id = create(&f, "orders", "hash:10", "3");
    const struct core_keyspace *k = core_keyspace(f.core, id);
    CHECK_EQ(k->part_count, 10);
    core_check(f.core);
    for (u32 i = 0; i < 10; i++) leads[k->parts[i]->members[0].node]++;
    for (u32 n = 1; n <= 5; n++) {
        CHECK(core_node(f.core, n)->replicas >= 7 && core_node(f.core, n)->replicas <= 8);
        CHECK_EQ(leads[n], 2);
    }
    CHECK_EQ(core_lookup_slot(f.core, id, 0), k->parts[0]);
    CHECK_EQ(core_lookup_slot(f.core, id, 1637), k->parts[0]);
    CHECK_EQ(core_lookup_slot(f.core, id, 1638), k->parts[1]);
    CHECK(!core_lookup_slot(f.core, id, SLOTS));
    CHECK(!core_lookup_key(f.core, id, STR("k")));
    fixture_done(&f);
}

TEST(keyspaces, racks_are_told_apart)
{
    struct core_fixture f;

    fixture_init(&f);
    found(&f, 1); /* rack a */
    join(&f, 2, "a");
    join(&f, 3, "b");
    join(&f, 4, "b");
    join(&f, 5, "c");
    u32 id = create(&f, "orders", "hash:32", "3");
    const struct core_keyspace *k = core_keyspace(f.core, id);
    for (u32 i = 0; i < k->part_count; i++) {
        u32 seen[3] = {0};
        for (u32 m = 0; m < 3; m++)
            seen[core_node(f.core, k->parts[i]->members[m].node)->rack.bytes[0] - 'a']++;
        CHECK(seen[0] == 1 && seen[1] == 1 && seen[2] == 1);
    }
    fixture_done(&f);
}

/* Nodes 1, 2, ... in the racks that the letters of `racks` name. */
static void found_in_racks(struct core_fixture *f, const char *racks, u32 level)
{
    struct core_command cmd = {.op = CORE_FOUND, .uuid = {{7}}, .version = level};

    fixture_init(f);
    for (u32 i = 0; racks[i]; i++, cmd.node_count++) {
        cmd.nodes[i] = spec((u8)(i + 1), "");
        cmd.nodes[i].rack = str_from((const u8 *)racks + i, 1);
        cmd.nodes[i].version_max = 3;
    }
    CHECK_EQ(fixture_do(f, &cmd), CORE_OK);
}

static enum core_status create_without_4_and_5(struct core_fixture *f)
{
    return DO(f, .op = CORE_KS_CREATE, .name = STR("orders"),
              .unreachable = STR("\4\0\0\0\5\0\0\0"), .row_count = 1,
              .rows = {{STR("partitions"), STR("hash:8")}});
}

static void check_unreachable_replicas(const char *racks, u32 expected)
{
    struct core_fixture f;

    found_in_racks(&f, racks, 3);
    CHECK_EQ(create_without_4_and_5(&f), CORE_OK);
    const struct core_keyspace *k = core_keyspace(f.core, result_u32(&f));
    for (u32 i = 0; i < k->part_count; i++) {
        const struct core_member *members = k->parts[i]->members;
        CHECK(members[0].node < 4);
        CHECK_EQ((members[1].node >= 4) + (members[2].node >= 4), expected);
    }
    core_check(f.core);
    fixture_done(&f);
}

TEST(keyspaces, unreachable_nodes_get_only_a_minority_that_adds_a_rack)
{
    struct core_fixture f;

    check_unreachable_replicas("abcde", 0);
    check_unreachable_replicas("abbcc", 1);
    check_unreachable_replicas("aaabc", 1);
    found_in_racks(&f, "abcde", 2);
    CHECK_EQ(create_without_4_and_5(&f), CORE_INVALID);
    CHECK(says(&f, "malformed command"));
    fixture_done(&f);
}

TEST(keyspaces, what_cannot_be_kept_is_refused_with_what_is_needed)
{
    struct core_fixture f;
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .name = STR("orders"),
                               .row_count = 1,
                               .rows = {{STR("replicas"), STR("5")}}};

    fixture_init(&f);
    found(&f, 3);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_UNSAFE);
    CHECK(says(&f, "join 2 more, or ask for replicas=3"));
    cmd.rows[0].value = STR("2");
    CHECK_EQ(fixture_do(&f, &cmd), CORE_UNSAFE);
    CHECK(says(&f, "odd number"));
    cmd.flags = CORE_ACCEPT_RISK;
    CHECK_EQ(fixture_do(&f, &cmd), CORE_OK);
    CHECK(core_keyspace(f.core, CORE_KEYSPACE_FIRST)->accepted_risk);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_EXISTS);
    CHECK_EQ(result_u32(&f), CORE_KEYSPACE_FIRST);
    cmd.name = STR("or ders");
    CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
    fixture_done(&f);
}

TEST(keyspaces, without_leaders_have_no_order_of_keys)
{
    struct core_fixture f;
    struct core_command cmd = {
        .op = CORE_KS_CREATE,
        .name = STR("flags"),
        .row_count = 2,
        .rows = {{STR("leader"), STR("none")}, {STR("partitions"), STR("range")}}};

    fixture_init(&f);
    found(&f, 4);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_VERSION);
    CHECK_EQ(DO(&f, .op = CORE_VERSION_RAISE, .version = 2), CORE_OK);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
    CHECK(says(&f, "use partitions=hash:N"));
    cmd.row_count = 1;
    CHECK_EQ(fixture_do(&f, &cmd), CORE_OK);
    u32 id = result_u32(&f);
    const struct core_part *p = core_keyspace(f.core, id)->parts[0];
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = id, .row_count = 1,
                .rows = {{STR("replicas"), STR("1")}}),
             CORE_OK); /* members come and go one by one */
    CHECK_EQ(DO(&f, .op = CORE_PART_BEGIN, .part = p->id, .epoch = p->epoch, .kind = CORE_OP_MOVE,
                .node = 4, .replica = 1),
             CORE_OK);
    fixture_done(&f);
}

TEST(keyspaces, have_a_past_only_where_one_log_has_all_writes)
{
    const struct core_setting_row others[] = {{STR("leader"), STR("none")},
                                              {STR("consistency"), STR("eventual")}};
    static const char *const no_times[] = {"1w", "h", "-1h", "31d", "1.5h"};
    struct core_fixture f;
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .name = STR("orders"),
                               .row_count = 1,
                               .rows = {{STR("history"), STR("90m")}}};

    fixture_init(&f);
    found(&f, 3);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_VERSION);
    CHECK_EQ(DO(&f, .op = CORE_VERSION_RAISE, .version = 2), CORE_OK);
    for (u32 i = 0; i < ARRAY_LEN(no_times); i++) {
        cmd.rows[0].value = str_of(no_times[i]);
        CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
        CHECK(says(&f, "a time of up to 30 days, like 90s, 30m, 1h or 7d, or none"));
    }
    cmd.rows[0].value = STR("90m");
    cmd.row_count = 2;
    for (u32 i = 0; i < ARRAY_LEN(others); i++) {
        cmd.rows[1] = others[i];
        CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
        CHECK(says(&f, "history need one log of all writes"));
    }
    cmd.row_count = 1;
    CHECK_EQ(fixture_do(&f, &cmd), CORE_OK);
    u32 id = result_u32(&f);
    CHECK_EQ(core_keyspace(f.core, id)->settings[CORE_HISTORY], 5400);
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = id, .row_count = 1,
                .rows = {{STR("history"), STR("none")}}),
             CORE_OK);
    CHECK_EQ(core_keyspace(f.core, id)->settings[CORE_HISTORY], 0);
    fixture_done(&f);
}

TEST(keyspaces, unknown_settings_are_answered_with_the_list)
{
    struct core_fixture f;
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .name = STR("orders"),
                               .row_count = 1,
                               .rows = {{STR("replica"), STR("3")}}};

    fixture_init(&f);
    found(&f, 3);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
    CHECK(says(
        &f, "no setting replica here; there are: replicas, partitions, consistency, durability"));
    cmd.rows[0] = (struct core_setting_row){STR("partitions"), STR("hash:0")};
    CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
    CHECK(says(&f, "hash:1 to hash:4096, or range"));
    cmd.rows[0] = (struct core_setting_row){STR("durability"), STR("tape")};
    CHECK_EQ(fixture_do(&f, &cmd), CORE_INVALID);
    CHECK(says(&f, "disk or memory"));
    CHECK_EQ(DO(&f, .op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("paused"), STR("yes")}}),
             CORE_OK);
    CHECK_EQ(core_cluster(f.core)->settings[CORE_PAUSED], 1);
    CHECK_EQ(
        DO(&f, .op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("replace-after"), STR("1")}}),
        CORE_INVALID);
    CHECK(says(&f, "a number from 10 to"));
    CHECK_EQ(DO(&f, .op = CORE_SETTINGS, .row_count = 1,
                .rows = {{STR("merge-bytes"), STR("1073741824")}}),
             CORE_INVALID);
    CHECK(says(&f, "at most half"));
    fixture_done(&f);
}

TEST(keyspaces, partitions_are_chosen_once_and_replicas_later_too)
{
    struct core_fixture f;

    fixture_init(&f);
    found(&f, 3);
    u32 id = create(&f, "orders", "hash:2", "3");
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = id, .row_count = 1,
                .rows = {{STR("partitions"), STR("hash:4")}}),
             CORE_INVALID);
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = id, .row_count = 1,
                .rows = {{STR("replicas"), STR("5")}}),
             CORE_UNSAFE);
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = id, .row_count = 1,
                .rows = {{STR("replicas"), STR("1")}}),
             CORE_OK);
    CHECK_EQ(core_keyspace(f.core, id)->settings[CORE_REPLICAS], 1);
    CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = 99), CORE_NO_SUCH);
    fixture_done(&f);
}

TEST(keyspaces, dropping_needs_the_name_and_spares_the_two_first)
{
    struct core_fixture f;

    fixture_init(&f);
    found(&f, 3);
    u32 id = create(&f, "orders", "hash:4", "3");
    CHECK_EQ(DO(&f, .op = CORE_KS_DROP, .keyspace = id, .name = STR("carts")), CORE_STALE);
    CHECK_EQ(DO(&f, .op = CORE_KS_DROP, .keyspace = 2, .name = STR("default")), CORE_UNSAFE);
    CHECK_EQ(DO(&f, .op = CORE_KS_DROP, .keyspace = id, .name = STR("orders")), CORE_OK);
    CHECK(!core_keyspace(f.core, id));
    CHECK(!core_part(f.core, 3));
    core_check(f.core);
    fixture_restart(&f);
    CHECK_EQ(create(&f, "orders", "hash:1", "3"), id + 1);
    CHECK_EQ(core_lookup_slot(f.core, id + 1, 5)->id, 7);
    fixture_done(&f);
}

TEST(keyspaces, leaders_are_pinned_to_nodes_that_are_up)
{
    struct core_fixture f;

    fixture_init(&f);
    found(&f, 3);
    u32 id = create(&f, "orders", "hash:2", "3");
    u64 first = core_lookup_slot(f.core, id, 0)->id, epoch = part_epoch(&f, first);
    CHECK_EQ(DO(&f, .op = CORE_KS_PIN, .keyspace = id, .node = 9), CORE_NO_SUCH);
    CHECK_EQ(DO(&f, .op = CORE_KS_PIN, .keyspace = id, .node = 2), CORE_OK);
    CHECK_EQ(core_part(f.core, first)->prefer_node, 2);
    CHECK_EQ(core_part(f.core, first + 1)->prefer_node, 2);
    CHECK_EQ(part_epoch(&f, first), epoch); /* no report becomes stale by it */
    CHECK_EQ(DO(&f, .op = CORE_KS_PIN, .keyspace = id, .part = first, .node = 0), CORE_OK);
    CHECK_EQ(core_part(f.core, first)->prefer_node, 0);
    CHECK_EQ(core_part(f.core, first + 1)->prefer_node, 2);
    CHECK_EQ(DO(&f, .op = CORE_KS_PIN, .keyspace = id, .part = 1, .node = 0), CORE_NO_SUCH);
    fixture_done(&f);
}

TEST(keyspaces, have_one_key_until_it_is_dropped)
{
    struct core_fixture f;
    str key = STR("key-nameby one master"), anew = STR("key-nameby another"),
        other = STR("another-one");

    fixture_init(&f);
    found(&f, 3);
    u32 id = create(&f, "orders", "hash:2", "3");
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id, .name = STR("key-name")), CORE_INVALID);
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id, .name = key), CORE_OK);
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id, .name = other), CORE_EXISTS);
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id, .name = anew), CORE_OK);
    fixture_restart(&f);
    CHECK(str_equal(core_str(&core_keyspace(f.core, id)->key), anew));
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id), CORE_OK);
    CHECK_EQ(core_keyspace(f.core, id)->key.len, 0);
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = id, .name = other), CORE_OK);
    CHECK_EQ(DO(&f, .op = CORE_KS_KEY, .keyspace = 99, .name = other), CORE_NO_SUCH);
    core_check(f.core);
    fixture_done(&f);
}

TEST(keyspaces, tell_the_name_of_their_lock_as_it_was_given)
{
    static const char *const names[] = {
        "a", "z", "_", "writer", "a-lock_0", "zzzzzzzzzzzz", "____________"};
    struct buf text = {0};
    u64 value;

    for (u32 i = 0; i < ARRAY_LEN(names); i++) {
        CHECK(core_lock_name_parse(str_of(names[i]), &value) && value);
        buf_clear(&text);
        core_lock_name_print(value, &text);
        CHECK(str_equal(buf_str(&text), str_of(names[i])));
    }
    CHECK(!core_lock_name_parse(STR(""), &value) && !core_lock_name_parse(STR("a b"), &value));
    CHECK(!core_lock_name_parse(STR("thirteen-long"), &value));
    buf_done(&text);
}

TEST(keyspaces, and_splits_are_refused_when_partition_ids_run_out)
{
    struct core_fixture f;

    fixture_init(&f);
    found(&f, 3);
    f.core->cluster.version = 3;
    f.core->cluster.next_part = CORE_PART_IDS_END - 2;
    CHECK_EQ(DO(&f, .op = CORE_KS_CREATE, .name = STR("a"), .row_count = 1,
                .rows = {{STR("partitions"), STR("hash:3")}}),
             CORE_LIMIT);
    CHECK(says(&f, "limit=cluster.group-ids"));
    create(&f, "b", "hash:2", "3");
    u64 last = CORE_PART_IDS_END - 1;
    struct core_command split = {.op = CORE_PART_BEGIN,
                                 .kind = CORE_OP_SPLIT,
                                 .part = last,
                                 .epoch = part_epoch(&f, last),
                                 .slot = 9000};
    CHECK_EQ(fixture_do(&f, &split), CORE_LIMIT);
    f.core->cluster.version = 2; /* replicas of the older program apply the same log */
    CHECK_EQ(fixture_do(&f, &split), CORE_OK);
    fixture_done(&f);
}

/* The session table stores a refusal, and older releases apply the same log below level 3. */
TEST(keyspaces, refusals_keep_the_released_text_below_level_3)
{
    for (u32 level = 2; level <= 3; level++) {
        struct core_fixture f;
        fixture_init(&f);
        found_at_level(&f, level);
        CHECK_EQ(DO(&f, .op = CORE_KS_CREATE, .name = STR("a"), .flags = CORE_ACCEPT_RISK,
                    .row_count = 1, .rows = {{STR("f"), STR("2")}}),
                 CORE_INVALID);
        if (level == 3)
            CHECK_STR(f.reply.reason, "f= requires consistency=byzantine");
        else
            CHECK_STR(f.reply.reason,
                      "f= is of keyspaces with consistency=byzantine: in others no replica lies");
        fixture_done(&f);
    }
}

TEST_MAIN(RUN(keyspaces, refusals_keep_the_released_text_below_level_3),
          RUN(keyspaces, and_splits_are_refused_when_partition_ids_run_out),
          RUN(keyspaces, tell_the_name_of_their_lock_as_it_was_given),
          RUN(keyspaces, have_one_key_until_it_is_dropped),
          RUN(keyspaces, hash_partitions_tile_the_slots_and_spread),
          RUN(keyspaces, racks_are_told_apart),
          RUN(keyspaces, unreachable_nodes_get_only_a_minority_that_adds_a_rack),
          RUN(keyspaces, what_cannot_be_kept_is_refused_with_what_is_needed),
          RUN(keyspaces, without_leaders_have_no_order_of_keys),
          RUN(keyspaces, have_a_past_only_where_one_log_has_all_writes),
          RUN(keyspaces, unknown_settings_are_answered_with_the_list),
          RUN(keyspaces, partitions_are_chosen_once_and_replicas_later_too),
          RUN(keyspaces, dropping_needs_the_name_and_spares_the_two_first),
          RUN(keyspaces, leaders_are_pinned_to_nodes_that_are_up))
