#include "model/core/topics.h"

#include "model/core/planner.h"
#include "model/core/testing/core_fixture.h"

static enum core_topic_refusal apply(struct core_fixture *f, struct core_topic_change change)
{
    struct core_command cmd;
    struct buf body = {0}, reason = {0};
    u64 before = digest_of(f);
    enum core_topic_refusal predicted = core_topic_check(f->core, &change, &reason);

    core_topic_command(&change, &body, &cmd);
    fixture_do(f, &cmd);
    CHECK_EQ(core_topic_refusal_of(&f->reply), predicted);
    CHECK(str_equal(f->reply.reason, buf_str(&reason)));
    if (predicted) CHECK_EQ(digest_of(f), before);
    buf_done(&body);
    buf_done(&reason);
    return predicted;
}

#define CHANGE(f, ...) apply((f), (struct core_topic_change){.action = __VA_ARGS__})
#define CREATE(f, ...) CHANGE(f, CORE_TOPIC_CREATE, .name = STR("events"), __VA_ARGS__)
#define ALTER(f, ...)  CHANGE(f, CORE_TOPIC_ALTER, .id = events(f)->topic_id, __VA_ARGS__)
#define NODES(...)     str_from((const u32[]){__VA_ARGS__}, sizeof((const u32[]){__VA_ARGS__}))

static void start(struct core_fixture *f, u32 nodes, u32 level)
{
    struct core_command cmd = {.op = CORE_FOUND, .uuid = {{7}}, .version = level};

    for (; cmd.node_count < nodes; cmd.node_count++) {
        cmd.nodes[cmd.node_count] = spec((u8)(cmd.node_count + 1), "");
        cmd.nodes[cmd.node_count].version_max = 4;
    }
    fixture_init(f);
    CHECK_EQ(fixture_do(f, &cmd), CORE_OK);
}

static const struct core_keyspace *events(const struct core_fixture *f)
{
    return core_topic_named(f->core, STR("events"));
}

static struct core_topic_config config(enum core_topic_setting s, i64 value)
{
    struct core_topic_config c = {0};

    core_topic_config_put(&c, s, value);
    return c;
}

TEST(topics, need_level_3)
{
    struct core_fixture f;

    start(&f, 3, 2);
    CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_NEEDS_LEVEL);
    CHECK(says(&f, "quorate version raise"));
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE_COORDINATOR), CORE_TOPIC_NEEDS_LEVEL);
    CHECK_EQ(DO(&f, .op = CORE_VERSION_RAISE, .version = 3), CORE_OK);
    CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_ACCEPTED);
    fixture_done(&f);
}

TEST(topics, follow_kafkas_rules_for_names)
{
    static const char *const bad[] = {"", ".", "..", "a b", "a:b", "a_b"};
    struct core_fixture f;

    start(&f, 1, 3);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = STR("a.b")), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = STR("a.b")), CORE_TOPIC_EXISTS);
    for (u32 i = 0; i < ARRAY_LEN(bad); i++)
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = str_of(bad[i])), CORE_TOPIC_BAD_NAME);
    CHECK(!core_topic_named(f.core, STR("a_b")));
    fixture_done(&f);
}

TEST(topics, are_out_of_reach_of_keyspace_commands)
{
    struct core_fixture f;

    start(&f, 3, 3);
    CHECK_EQ(CREATE(&f, .partitions = 2), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE_COORDINATOR), CORE_TOPIC_ACCEPTED);
    CHECK(!core_keyspace_named(f.core, STR("events")));
    CHECK(!core_keyspace_named(f.core, STR("coordinator")));
    const struct core_keyspace *both[] = {events(&f), core_coordinator(f.core)};
    for (u32 i = 0; i < ARRAY_LEN(both); i++) {
        const struct core_keyspace *k = both[i];
        const struct core_part *p = k->parts[0];
        CHECK_EQ(DO(&f, .op = CORE_KS_DROP, .keyspace = k->id, .name = core_str(&k->name)),
                 CORE_NO_SUCH);
        CHECK_EQ(DO(&f, .op = CORE_KS_SET, .keyspace = k->id), CORE_NO_SUCH);
        CHECK_EQ(DO(&f, .op = CORE_PART_BEGIN, .kind = CORE_OP_MERGE, .part = p->id,
                    .epoch = p->epoch, .other = p->id + 1),
                 CORE_INVALID);
    }
    CHECK_EQ(DO(&f, .op = CORE_KS_CREATE, .name = STR("k"), .row_count = 1,
                .rows = {{STR("model"), STR("topic")}}),
             CORE_INVALID);
    CHECK(create(&f, "events", "hash:1", "3") != events(&f)->id);
    CHECK_EQ(DO(&f, .op = CORE_USER_SET, .name = STR("ann"), .key = STR("on")), CORE_OK);
    CHECK(!core_user_named(f.core, false, STR("coordinator")));
    fixture_done(&f);
}

TEST(topics, keep_their_partition_numbers_through_growth_restart_and_copies)
{
    struct core_fixture f;
    struct buf delta = {0};

    start(&f, 3, 3);
    CHECK_EQ(CREATE(&f, .partitions = 2, .set = config(CORE_TOPIC_RETENTION_MS, -1)),
             CORE_TOPIC_ACCEPTED);
    u64 second = core_topic_partition(events(&f), 1)->id;
    struct core *copy = core_copy_of(f.core);
    CHECK_EQ(ALTER(&f, .partitions = 2), CORE_TOPIC_BAD_PARTITIONS);
    CHECK_EQ(ALTER(&f, .partitions = CORE_TOPIC_PARTITIONS_MAX + 1), CORE_TOPIC_BAD_PARTITIONS);
    CHECK_EQ(ALTER(&f, .partitions = 5, .assignment = NODES(3, 1, 2)), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = config(CORE_TOPIC_SEGMENT_MS, 9)),
             CORE_TOPIC_ACCEPTED);
    core_delta(f.core, core_cluster(copy)->epoch, MIB, &delta);
    CHECK_OK(core_copy_take(copy, buf_str(&delta)));
    CHECK_OK(core_copy_done(copy));
    fixture_restart(&f);
    const struct core *maps[] = {f.core, copy};
    for (u32 i = 0; i < ARRAY_LEN(maps); i++) {
        const struct core_keyspace *k = core_topic_with_id(maps[i], events(&f)->topic_id.bytes);
        core_check(maps[i]);
        CHECK_EQ(core_topic_partition(k, 1)->id, second);
        CHECK_EQ(core_topic_partition_index(core_topic_partition(k, 4)), 4);
        CHECK(core_part_is_assigned_to(core_topic_partition(k, 4), 2));
        CHECK(!core_topic_partition(k, 5) && !core_topic_partition(k, -1));
        CHECK(core_topic_setting(maps[i], k, CORE_TOPIC_RETENTION_MS) == -1);
        CHECK_EQ(core_topic_setting(maps[i], k, CORE_TOPIC_SEGMENT_MS), 9);
    }
    core_free(copy);
    buf_done(&delta);
    fixture_done(&f);
}

TEST(topics, get_a_new_id_when_created_again_unless_one_is_given)
{
    struct core_fixture f;
    char text[CORE_TOPIC_ID_TEXT_BYTES];
    struct core_uuid parsed;

    start(&f, 1, 3);
    CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_ACCEPTED);
    struct core_uuid first = events(&f)->topic_id;
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = STR("b"), .id = first), CORE_TOPIC_EXISTS);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_DELETE, .id = first), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_DELETE, .id = first), CORE_TOPIC_UNKNOWN);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = STR("b"), .id = first), CORE_TOPIC_ACCEPTED);
    CHECK(core_topic_with_id(f.core, first.bytes) == core_topic_named(f.core, STR("b")));
    core_topic_id_print(first.bytes, text);
    CHECK(core_topic_id_parse(str_of(text), parsed.bytes) && mem_equal(&parsed, &first, 16));
    core_topic_id_print((const u8[16]){0xfb, 0xff, [15] = 1}, text);
    CHECK(str_equal(str_of(text), STR("-_8AAAAAAAAAAAAAAAAAAQ")));
    CHECK(!core_topic_id_parse(STR("AAAAAAAAAAAAAAAAAAAAAB"), parsed.bytes));
    fixture_done(&f);
}

TEST(topics, honour_the_replication_factor_or_refuse_it)
{
    struct core_fixture f;

    start(&f, 3, 3);
    CHECK_EQ(CREATE(&f, .replicas = 4), CORE_TOPIC_BAD_REPLICAS);
    CHECK_EQ(CREATE(&f, .assignment = NODES(1, 1)), CORE_TOPIC_BAD_ASSIGNMENT);
    CHECK_EQ(CREATE(&f, .assignment = NODES(1, 9)), CORE_TOPIC_BAD_ASSIGNMENT);
    CHECK_EQ(CREATE(&f, .set = config(CORE_TOPIC_MIN_INSYNC_REPLICAS, 3)), CORE_TOPIC_BAD_SETTING);
    CHECK_EQ(CREATE(&f, .replicas = 2, .set = config(CORE_TOPIC_MIN_INSYNC_REPLICAS, 2)),
             CORE_TOPIC_ACCEPTED);
    CHECK_EQ(events(&f)->parts[0]->member_count, 3);
    CHECK_EQ(ALTER(&f, .replicas = 1), CORE_TOPIC_BAD_SETTING);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_ASSIGN, .id = events(&f)->topic_id, .assignment = NODES(2)),
             CORE_TOPIC_BAD_SETTING);
    CHECK_EQ(ALTER(&f, .replicas = 1, .unset = CORE_TOPIC_BIT(CORE_TOPIC_MIN_INSYNC_REPLICAS)),
             CORE_TOPIC_ACCEPTED);
    CHECK_EQ(core_topic_setting(f.core, events(&f), CORE_TOPIC_MIN_INSYNC_REPLICAS), 1);
    fixture_done(&f);
}

TEST(topics, obey_the_clusters_settings)
{
    struct core_fixture f;

    start(&f, 3, 3);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = config(CORE_TOPIC_NUM_PARTITIONS, 4)),
             CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE_ON_USE, .name = STR("events")), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(events(&f)->part_count, 4);
    CHECK_EQ(ALTER(&f, .set = config(CORE_TOPIC_NUM_PARTITIONS, 4)), CORE_TOPIC_BAD_SETTING);
    CHECK_EQ(ALTER(&f, .if_changed = 1), CORE_TOPIC_STALE);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = config(CORE_TOPIC_AUTO_CREATE, 0)),
             CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE_ON_USE, .name = STR("b")), CORE_TOPIC_DISABLED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = config(CORE_TOPIC_DELETE_ENABLE, 0)),
             CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_DELETE, .id = events(&f)->topic_id), CORE_TOPIC_DISABLED);
    fixture_done(&f);
}

TEST(topics, spread_the_first_leaders_of_small_and_large_topics)
{
    struct core_fixture f;
    u32 firsts[4] = {0}, at = 0;

    start(&f, 3, 3);
    for (u8 name = 'a'; name < (u8)'g'; name++)
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = str_from(&name, 1)), CORE_TOPIC_ACCEPTED);
    CHECK_EQ(CREATE(&f, .partitions = 10002), CORE_TOPIC_ACCEPTED);
    for (const struct core_keyspace *k; (k = core_topic_next(f.core, &at));)
        for (u32 i = 0; i < k->part_count; i++) firsts[k->parts[i]->members[0].node]++;
    for (u32 node = 1; node <= 3; node++) CHECK_EQ(firsts[node], 10008 / 3);
    fixture_done(&f);
}

/* Runs the planner to rest, with nodes 1 to 5 alive and every replica caught up. */
static void settle(struct core_fixture *f)
{
    const struct core_part *p = events(f)->parts[0];
    const struct core_node_fact nodes[] = {{.node = 1, .alive = true},
                                           {.node = 2, .alive = true},
                                           {.node = 3, .alive = true},
                                           {.node = 4, .alive = true},
                                           {.node = 5, .alive = true}};
    struct core_plan plan;

    for (u32 round = 0; round < 40; round++) {
        struct core_part_fact fact = {.part = p->id, .caught_up_count = p->member_count};
        for (u32 i = 0; i < p->member_count; i++) fact.caught_up[i] = p->members[i].replica;
        if (!p->leader)
            DO(f, .op = CORE_PART_LEADER, .part = p->id, .term = p->leader_term + 1,
               .replica = p->members[0].replica);
        core_plan_make(
            f->core,
            &(struct core_facts){.nodes = nodes, .node_count = 5, .parts = &fact, .part_count = 1},
            &plan);
        if (!plan.count) return;
        struct core_command cmd;
        if (!core_plan_command(&plan.steps[0], &cmd))
            cmd = (struct core_command){.op = CORE_PART_LEADER,
                                        .part = p->id,
                                        .term = p->leader_term + 1,
                                        .replica = plan.steps[0].replica};
        CHECK_EQ(fixture_do(f, &cmd), CORE_OK);
        if (p->op.kind == CORE_OP_MOVE && p->op.step == CORE_STEP_BEGUN)
            DO(f, .op = CORE_PART_STEP, .part = p->id, .epoch = p->epoch,
               .step = CORE_STEP_PREPARED);
        else if (p->op.kind == CORE_OP_REMOVE || p->op.step == CORE_STEP_SWAP)
            DO(f, .op = CORE_PART_DONE, .part = p->id, .epoch = p->epoch);
    }
    fail_msg("the planner does not come to rest");
}

static bool lies_on(struct core_fixture *f, str nodes)
{
    u32 found[CORE_MEMBERS_MAX];

    settle(f);
    u32 count = core_topic_replica_nodes(events(f)->parts[0], found);
    return str_equal(str_from(found, count * sizeof *found), nodes) &&
           core_part_leader_node(events(f)->parts[0]) == found[0];
}

TEST(topics, the_planner_follows_an_assignment_and_a_drain_overrides_it)
{
    struct core_fixture f;

    start(&f, 5, 3);
    CHECK_EQ(CREATE(&f, .assignment = NODES(2)), CORE_TOPIC_ACCEPTED);
    struct core_uuid id = events(&f)->topic_id;
    CHECK(lies_on(&f, NODES(2)));
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_ASSIGN, .id = id, .assignment = NODES(5, 3, 4)),
             CORE_TOPIC_ACCEPTED);
    CHECK(lies_on(&f, NODES(5, 3, 4)));
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_ASSIGN, .id = id, .assignment = NODES(1)), CORE_TOPIC_ACCEPTED);
    CHECK(lies_on(&f, NODES(1)));
    CHECK_EQ(DO(&f, .op = CORE_NODE_DRAIN, .node = 1), CORE_OK);
    settle(&f);
    CHECK(!core_part_member_on(events(&f)->parts[0], 1));
    fixture_done(&f);
}

static bool reads_as(const char *name, const char *text, const char *printed)
{
    enum core_topic_setting s = core_topic_setting_named(CORE_OF_TOPIC, str_of(name));
    struct buf out = {0};
    i64 value;

    if (core_topic_setting_parse(CORE_OF_TOPIC, s, str_of(text), &value, &out))
        core_topic_setting_print(s, value, &out);
    bool is_equal = str_equal(buf_str(&out), str_of(printed));
    buf_done(&out);
    return is_equal;
}

TEST(topics, settings_are_written_as_in_kafka)
{
    CHECK(reads_as("cleanup.policy", "delete, compact", "compact,delete"));
    CHECK(reads_as("cleanup.policy", "", ""));
    CHECK(reads_as("cleanup.policy", "keep",
                   "cleanup.policy must be delete or compact, or both with a comma"));
    CHECK(reads_as("min.cleanable.dirty.ratio", "1.0E-4", "0.0001"));
    CHECK(reads_as("min.cleanable.dirty.ratio", "1", "1.0"));
    CHECK(reads_as("min.cleanable.dirty.ratio", "nan",
                   "min.cleanable.dirty.ratio must be a number from 0 to 1"));
    CHECK(reads_as("retention.ms", " -1", "-1"));
    CHECK(reads_as("retention.ms", "-2", "retention.ms must be a whole number of at least -1"));
    CHECK(reads_as("retention.ms", "\t+010\r\n", "10"));
    CHECK(reads_as("retention.bytes", "9223372036854775808",
                   "retention.bytes must be a whole number"));
    CHECK(reads_as("min.cleanable.dirty.ratio", "0.5d", "0.5"));
    CHECK(reads_as("leader.replication.throttled.replicas", "0:1,,1:2", "*"));
    CHECK(reads_as("preallocate", "FALSE", "false"));
    CHECK(reads_as("remote.storage.enable", "true",
                   "remote.storage.enable must be false, because there is no tiered storage"));
    CHECK(reads_as("compression.type", "zstd", "zstd"));
    CHECK(reads_as("compression.type", "none",
                   "compression.type must be producer, uncompressed, gzip, snappy, lz4 or zstd"));
    CHECK(reads_as("leader.replication.throttled.replicas", "0:1, 1:2", "*"));
}

TEST(topics, take_all_values_of_kafka_from_level_4_on)
{
    const struct core_topic_config values[] = {
        config(CORE_TOPIC_COMPRESSION_TYPE, 5), config(CORE_TOPIC_MIN_INSYNC_REPLICAS, 3),
        config(CORE_TOPIC_UNCLEAN_ELECTION, 1), config(CORE_TOPIC_MAX_MESSAGE_BYTES, INT32_MAX),
        config(CORE_TOPIC_RETENTION_BYTES, -2), config(CORE_TOPIC_LEADER_THROTTLED_REPLICAS, 1)};

    for (u32 level = 3; level <= 4; level++) {
        struct core_fixture f;

        start(&f, 3, level);
        CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_ACCEPTED);
        for (u32 i = 0; i < ARRAY_LEN(values); i++)
            CHECK_EQ(ALTER(&f, .set = values[i]),
                     level == 4 ? CORE_TOPIC_ACCEPTED : CORE_TOPIC_BAD_SETTING);
        CHECK(core_topic_batch_bytes_max(f.core, events(&f)) <= 16 * MIB);
        fixture_done(&f);
    }
}

TEST(topics, added_partitions_keep_the_replicas_of_a_reassignment_from_level_4_on)
{
    for (u32 level = 3; level <= 4; level++) {
        struct core_fixture f;
        start(&f, 3, level);
        CHECK(!CREATE(&f, .partitions = 1, .replicas = 1));
        CHECK(!CHANGE(&f, CORE_TOPIC_ASSIGN, .id = events(&f)->topic_id,
                      .assignment = NODES(1, 2, 3)));
        CHECK(!ALTER(&f, .partitions = 2));
        CHECK_EQ(events(&f)->parts[1]->member_count, level == 4 ? 3 : 1);
        fixture_done(&f);
    }
}

TEST(topics, the_coordinator_follows_its_replication_factor_from_level_4_on)
{
    struct core_topic_config five = config(CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR, 5);
    struct core_fixture f;

    start(&f, 5, 3);
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = five), CORE_TOPIC_NEEDS_LEVEL);
    fixture_done(&f);
    start(&f, 5, 4);
    CHECK(!CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .set = five));
    CHECK(!CHANGE(&f, CORE_TOPIC_CREATE_COORDINATOR));
    CHECK_EQ(core_coordinator(f.core)->parts[0]->member_count, 5);
    CHECK(!CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .unset = five.is_set));
    CHECK_EQ(core_coordinator(f.core)->settings[CORE_REPLICAS], 3);
    fixture_done(&f);
}

TEST(topics, a_deleted_name_is_remembered_from_level_4_on)
{
    for (u32 level = 3; level <= 4; level++) {
        struct core_fixture f;

        start(&f, 3, level);
        CHECK_EQ(CREATE(&f, .partitions = 1), CORE_TOPIC_ACCEPTED);
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_DELETE, .id = events(&f)->topic_id), CORE_TOPIC_ACCEPTED);
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_SET_DEFAULTS, .unset = UINT64_MAX), CORE_TOPIC_ACCEPTED);
        CHECK_EQ(core_topic_deleted_until_s(f.core, STR("events")) > 0, level == 4);
        CHECK_EQ(core_topic_deleted_until_s(f.core, STR("orders")), 0);
        fixture_done(&f);
    }
}

TEST(topics, every_deletion_is_remembered_and_marks_no_other_name)
{
    struct core_fixture f;

    start(&f, 3, 4);
    for (u32 i = 0; i < 400; i += 2) {
        const u8 name[] = {(u8)('a' + i / 20), (u8)('a' + i % 20)};
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE, .name = str_from(name, 2)), CORE_TOPIC_ACCEPTED);
        struct core_command drop = {.op = CORE_HIDDEN,
                                    .kind = CORE_HIDDEN_ERASE,
                                    .keyspace = core_topic_named(f.core, str_from(name, 2))->id};
        CHECK_EQ(fixture_do(&f, &drop), CORE_OK);
    }
    struct core *copy = core_copy_of(f.core);
    for (u32 i = 0; i < 400; i++) {
        const u8 name[] = {(u8)('a' + i / 20), (u8)('a' + i % 20)};
        CHECK_EQ(core_topic_deleted_until_s(copy, str_from(name, 2)) > 0, i % 2 == 0);
    }
    core_free(copy);
    fixture_done(&f);
}

TEST(topics, take_no_partition_ids_from_other_keyspaces_at_level_4)
{
    struct core_fixture f;
    struct core_cluster decoded;
    struct buf row = {0};
    u64 last = 0;

    start(&f, 1, 4);
    for (u32 i = 0; i < 200; i++) {
        CHECK_EQ(CREATE(&f, .partitions = 1000), CORE_TOPIC_ACCEPTED);
        CHECK(events(&f)->parts[0]->id > last);
        last = events(&f)->parts[999]->id;
        CHECK_EQ(CHANGE(&f, CORE_TOPIC_DELETE, .id = events(&f)->topic_id), CORE_TOPIC_ACCEPTED);
    }
    CHECK_EQ(CHANGE(&f, CORE_TOPIC_CREATE_COORDINATOR), CORE_TOPIC_ACCEPTED);
    core_cluster_encode(core_cluster(f.core), &row);
    CHECK_OK(core_cluster_decode(buf_str(&row), &decoded));
    CHECK(core_has_given_part_id(&decoded, last) && !core_has_given_part_id(&decoded, last + 1));
    CHECK(!core_has_given_part_id(&decoded, decoded.next_part));
    buf_done(&row);
    fixture_done(&f);
}

TEST_MAIN(RUN(topics, take_no_partition_ids_from_other_keyspaces_at_level_4),
          RUN(topics, take_all_values_of_kafka_from_level_4_on),
          RUN(topics, a_deleted_name_is_remembered_from_level_4_on),
          RUN(topics, every_deletion_is_remembered_and_marks_no_other_name),
          RUN(topics, added_partitions_keep_the_replicas_of_a_reassignment_from_level_4_on),
          RUN(topics, the_coordinator_follows_its_replication_factor_from_level_4_on),
          RUN(topics, need_level_3), RUN(topics, follow_kafkas_rules_for_names),
          RUN(topics, are_out_of_reach_of_keyspace_commands),
          RUN(topics, keep_their_partition_numbers_through_growth_restart_and_copies),
          RUN(topics, get_a_new_id_when_created_again_unless_one_is_given),
          RUN(topics, honour_the_replication_factor_or_refuse_it),
          RUN(topics, obey_the_clusters_settings),
          RUN(topics, spread_the_first_leaders_of_small_and_large_topics),
          RUN(topics, the_planner_follows_an_assignment_and_a_drain_overrides_it),
          RUN(topics, settings_are_written_as_in_kafka))
