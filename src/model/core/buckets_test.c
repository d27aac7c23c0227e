#include "model/core/buckets.h"

#include "model/core/testing/core_fixture.h"
#include "model/core/topics.h"

enum { GROUPS = 4 };

static void found_for_buckets(struct core_fixture *f, u32 nodes, u32 level)
{
    static const char *const racks[] = {"a", "b", "c", "d", "e", "f", "g"};
    struct core_command cmd = {
        .op = CORE_FOUND, .uuid = {{7}}, .version = level, .node_count = nodes};

    for (u32 i = 0; i < nodes; i++) {
        cmd.nodes[i] = spec((u8)(i + 1), racks[i]);
        cmd.nodes[i].version_max = CORE_BUCKET_LEVEL;
    }
    fixture_init(f);
    CHECK_EQ(fixture_do(f, &cmd), CORE_OK);
    if (level < CORE_BUCKET_LEVEL) return;
    CHECK_EQ(DO(f, .op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("chunk-groups"), STR("4")}}),
             CORE_OK);
}

/* `settings` is names and values with blanks between them. */
static enum core_status with_settings(struct core_fixture *f, struct core_command *cmd,
                                      const char *settings)
{
    for (str rest = str_of(settings); rest.len; cmd->row_count++) {
        cmd->rows[cmd->row_count].name = str_next_word(&rest);
        cmd->rows[cmd->row_count].value = str_next_word(&rest);
    }
    return fixture_do(f, cmd);
}

static enum core_status create_with(struct core_fixture *f, const char *name, const char *settings)
{
    return with_settings(f, &(struct core_command){.op = CORE_KS_CREATE, .name = str_of(name)},
                         settings);
}

static enum core_status set(struct core_fixture *f, u32 keyspace, const char *settings)
{
    return with_settings(f, &(struct core_command){.op = CORE_KS_SET, .keyspace = keyspace},
                         settings);
}

static enum core_status create_bucket(struct core_fixture *f, const char *name)
{
    return DO(f, .op = CORE_BUCKET, .kind = CORE_BUCKET_CREATE, .name = str_of(name));
}

static enum core_status act(struct core_fixture *f, u8 action, u32 bucket, u64 epoch)
{
    return DO(f, .op = CORE_BUCKET, .kind = action, .keyspace = bucket, .epoch = epoch,
              .uuid = {{(u8)bucket}});
}

static const struct core_keyspace *bucket_of(const struct core_fixture *f, const char *name)
{
    const struct core_keyspace *k = core_bucket_named(f->core, str_of(name));

    CHECK(k);
    return k;
}

static const struct core_keyspace *make_pool(struct core_fixture *f, const char *bucket)
{
    CHECK_EQ(act(f, CORE_BUCKET_CREATE_POOL, bucket_of(f, bucket)->id, 0), CORE_OK);
    const struct core_keyspace *pool = core_pool_of(f->core, bucket_of(f, bucket));
    CHECK(pool);
    return pool;
}

static u32 positions_of(const struct core_part *p)
{
    u32 positions = 0;

    for (u32 i = 0; i < p->member_count; i++) positions |= 1U << p->members[i].position;
    return positions;
}

static void check_reload(struct core_fixture *f)
{
    u64 digest = digest_of(f);

    fixture_restart(f);
    CHECK_EQ(digest_of(f), digest);
}

TEST(buckets, bucket_needs_level_3)
{
    struct core_fixture f;

    found_for_buckets(&f, 3, CORE_BUCKET_LEVEL - 1);
    CHECK(create_bucket(&f, "photos") != CORE_OK);
    CHECK(create_with(&f, "photos", "model bucket") != CORE_OK);
    CHECK_EQ(DO(&f, .op = CORE_VERSION_RAISE, .version = CORE_BUCKET_LEVEL), CORE_OK);
    CHECK_EQ(create_bucket(&f, "photos"), CORE_OK);
    fixture_done(&f);
}

TEST(buckets, default_bucket_is_a_range_with_three_copies_also_on_one_node)
{
    struct core_fixture f;

    found_for_buckets(&f, 1, CORE_BUCKET_LEVEL);
    core_set_time(f.core, 1234);
    CHECK_EQ(create_bucket(&f, "photos"), CORE_OK);
    CHECK_EQ(create_bucket(&f, "photos"), CORE_EXISTS);
    CHECK_EQ(create_bucket(&f, "Photos_1"), CORE_INVALID);
    check_reload(&f);

    const struct core_keyspace *k = bucket_of(&f, "photos");
    CHECK_EQ(k->created_us, 1234);
    CHECK_EQ(k->settings[CORE_CODE], CORE_CODE_SETTING(1, 2));
    CHECK_EQ(k->settings[CORE_REPLICAS], 3);
    CHECK(core_lookup_key(f.core, k->id, STR("any")));
    CHECK(!core_pool_of(f.core, k));
    CHECK(!core_bucket_named(f.core, STR("default")));

    u64 group = core_lookup_slot(f.core, make_pool(&f, "photos")->id, 0)->id;
    CHECK_EQ(positions_of(core_part(f.core, group)), 1);
    struct core_command cmd = {.op = CORE_NODE_JOIN, .nodes = {spec(2, "b")}};
    cmd.nodes[0].version_max = CORE_BUCKET_LEVEL;
    CHECK_EQ(fixture_do(&f, &cmd), CORE_OK);
    cmd.op = CORE_NODE_UPDATE;
    cmd.mask = CORE_UPDATE_READY;
    cmd.node = result_u32(&f);
    CHECK_EQ(fixture_do(&f, &cmd), CORE_OK);
    CHECK_EQ(move(&f, group, cmd.node, 0), CORE_OK);
    CHECK_EQ(positions_of(core_part(f.core, group)), 3);
    fixture_done(&f);
}

TEST(buckets, code_must_fit_the_nodes_and_the_replicas)
{
    static const char *const invalid[] = {"model bucket code 4",
                                          "model bucket code 0+1",
                                          "model bucket code 2+0",
                                          "model bucket code 2+4",
                                          "model bucket code 12+3",
                                          "model bucket code 258+1",
                                          "model bucket code 4+2 replicas 3",
                                          "model bucket partitions hash:4",
                                          "model bucket consistency eventual",
                                          "model pool",
                                          "code 2+1",
                                          "public yes"};
    struct core_fixture f;

    found_for_buckets(&f, 6, CORE_BUCKET_LEVEL);
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
        if (create_with(&f, "photos", invalid[i]) != CORE_INVALID) fail_msg("%s", invalid[i]);
    CHECK_EQ(create_with(&f, "photos", "model bucket code 5+2"), CORE_UNSAFE);
    CHECK(says(&f, "needs 7 nodes"));
    CHECK_EQ(create_with(&f, "photos", "model bucket code 4+2"), CORE_OK);

    u32 id = result_u32(&f);
    CHECK_EQ(bucket_of(&f, "photos")->settings[CORE_REPLICAS], 5);
    CHECK_EQ(set(&f, id, "replicas 3"), CORE_INVALID);
    CHECK(says(&f, "replicas=5"));
    CHECK_EQ(set(&f, id, "code 2+1"), CORE_INVALID);
    CHECK_EQ(set(&f, id, "public yes"), CORE_OK);
    fixture_done(&f);
}

TEST(buckets, pool_is_shared_and_hidden_and_a_drain_drops_an_unused_one)
{
    struct core_fixture f;

    found_for_buckets(&f, 4, CORE_BUCKET_LEVEL);
    CHECK_EQ(create_bucket(&f, "first"), CORE_OK);
    CHECK_EQ(create_bucket(&f, "second"), CORE_OK);
    CHECK_EQ(create_with(&f, "coded", "model bucket code 2+1"), CORE_OK);
    u32 first = bucket_of(&f, "first")->id, second = bucket_of(&f, "second")->id;
    u32 pool = make_pool(&f, "first")->id, other = make_pool(&f, "coded")->id;
    CHECK_EQ(make_pool(&f, "second")->id, pool);
    CHECK(other != pool);
    check_reload(&f);

    const struct core_keyspace *k = core_keyspace_labelled(f.core, STR("pool:1+2"));
    CHECK(k && k->id == pool && !core_keyspace_named(f.core, STR("1+2")));
    CHECK_EQ(k->settings[CORE_PARTITIONS], GROUPS);
    CHECK_EQ(k->name_key.bytes[0], (u8)first);
    CHECK_EQ(set(&f, pool, "replicas 1"), CORE_NO_SUCH);
    CHECK_EQ(act(&f, CORE_BUCKET_DROP, pool, k->changed), CORE_NO_SUCH);

    CHECK_EQ(act(&f, CORE_BUCKET_DROP, first, bucket_of(&f, "first")->changed), CORE_OK);
    CHECK(!core_pool_is_unused(f.core, k));
    CHECK_EQ(act(&f, CORE_BUCKET_DROP, second, bucket_of(&f, "second")->changed), CORE_OK);
    CHECK_EQ(DO(&f, .op = CORE_NODE_DRAIN, .node = 4), CORE_OK);
    CHECK(core_keyspace_was_dropped(f.core, pool) && !core_keyspace_was_dropped(f.core, other));
    check_reload(&f);
    fixture_done(&f);
}

TEST(buckets, drop_fails_after_a_reopening)
{
    struct core_fixture f;

    found_for_buckets(&f, 3, CORE_BUCKET_LEVEL);
    CHECK_EQ(create_bucket(&f, "photos"), CORE_OK);
    u32 id = result_u32(&f);
    u64 closed = bucket_of(&f, "photos")->changed;
    CHECK_EQ(act(&f, CORE_BUCKET_REOPEN, id, closed), CORE_OK);
    u64 reopened = bucket_of(&f, "photos")->changed;
    CHECK(reopened > closed);
    CHECK_EQ(act(&f, CORE_BUCKET_DROP, id, closed), CORE_STALE);
    CHECK_EQ(act(&f, CORE_BUCKET_REOPEN, id, closed), CORE_STALE);
    CHECK_EQ(act(&f, CORE_BUCKET_REOPEN + 1, id, reopened), CORE_INVALID);
    CHECK(!core_keyspace_was_dropped(f.core, id) && !core_keyspace_was_dropped(f.core, id + 1));

    CHECK_EQ(act(&f, CORE_BUCKET_DROP, id, reopened), CORE_OK);
    CHECK_EQ(act(&f, CORE_BUCKET_REOPEN, id, reopened), CORE_NO_SUCH);
    CHECK_EQ(create_bucket(&f, "photos"), CORE_OK);
    CHECK(core_keyspace_was_dropped(f.core, id));
    CHECK(bucket_of(&f, "photos")->changed > reopened);
    fixture_done(&f);
}

TEST(buckets, new_member_inherits_the_position_of_the_one_it_replaces)
{
    struct core_fixture f;
    u32 spare = 1;

    found_for_buckets(&f, 7, CORE_BUCKET_LEVEL);
    CHECK_EQ(create_with(&f, "photos", "model bucket code 4+2"), CORE_OK);
    const struct core_part *p = core_lookup_slot(f.core, make_pool(&f, "photos")->id, 0);
    const struct core_member leaving = p->members[2];
    u64 group = p->id;
    CHECK_EQ(positions_of(p), 0x3f);
    while (core_part_lives_on(f.core, p, spare)) spare++;
    CHECK_EQ(move(&f, group, spare, leaving.replica), CORE_OK);
    check_reload(&f);

    p = core_part(f.core, group);
    CHECK(p->is_chunk_group && p->member_count == 6 && !core_part_member(p, leaving.replica));
    CHECK_EQ(p->members[5].node, spare);
    CHECK_EQ(p->members[5].position, leaving.position);
    CHECK_EQ(positions_of(p), 0x3f);
    fixture_done(&f);
}

TEST(buckets, write_quorum_has_a_spare_fragment_and_meets_every_list_quorum)
{
    for (u8 data = 1; data <= ERASURE_CELLS_MAX - ERASURE_PARITY_MAX; data++) {
        for (u8 parity = 1; parity <= ERASURE_PARITY_MAX; parity++) {
            struct erasure_code code = {data, parity};
            u32 voters = (u32)data + parity, quorum = core_chunk_write_quorum(code, voters);
            CHECK(quorum > data && quorum <= voters);
            CHECK(quorum + core_chunk_list_quorum(code, voters) > voters);
        }
    }
    CHECK_EQ(core_chunk_write_quorum((struct erasure_code){4, 2}, 6), 5);
    CHECK_EQ(core_chunk_write_quorum((struct erasure_code){1, 2}, 3), 2);
    CHECK_EQ(core_chunk_write_quorum((struct erasure_code){1, 2}, 1), 1);
}

TEST_MAIN(RUN(buckets, bucket_needs_level_3),
          RUN(buckets, default_bucket_is_a_range_with_three_copies_also_on_one_node),
          RUN(buckets, code_must_fit_the_nodes_and_the_replicas),
          RUN(buckets, pool_is_shared_and_hidden_and_a_drain_drops_an_unused_one),
          RUN(buckets, drop_fails_after_a_reopening),
          RUN(buckets, new_member_inherits_the_position_of_the_one_it_replaces),
          RUN(buckets, write_quorum_has_a_spare_fragment_and_meets_every_list_quorum))
