#include "model/core/buckets.h"
#include "model/core/definitions.h"
#include "model/core/testing/planner_world.h"

static struct world w;

static u32 add_node(const char *rack)
{
    struct core_command cmd = {.op = CORE_NODE_JOIN,
                               .nodes = {spec((u8)(w.f.core->node_count + 1), rack)}};

    cmd.nodes[0].version_max = 3;
    CHECK_EQ(fixture_do(&w.f, &cmd), CORE_OK);
    cmd.op = CORE_NODE_UPDATE;
    cmd.mask = CORE_UPDATE_READY;
    cmd.node = result_u32(&w.f);
    CHECK_EQ(fixture_do(&w.f, &cmd), CORE_OK);
    w.alive[cmd.node] = true;
    return cmd.node;
}

/* Node 1 has no datacentre, 2 to 4 are in fra, 5 and 6 in ams, and 7 and 8 in nyc. */
static void begin(void)
{
    static const char *const racks[] = {"fra/a", "fra/b", "fra/c", "ams/", "ams/", "nyc/", "nyc/"};

    w = (struct world){.alive[1] = true, .catch_up_rounds = 2};
    prng_init(&w.r, 1, 1);
    fixture_init(&w.f);
    found_at_level(&w.f, 3);
    for (u32 i = 0; i < ARRAY_LEN(racks); i++) add_node(racks[i]);
}

static const struct core_keyspace *keyspace(void)
{
    return core_keyspace_named(w.f.core, STR("shop"));
}
static const struct core_part *first_part(void) { return keyspace()->parts[0]; }

/* Creates the keyspace, or changes it. */
static enum core_status set(const char *settings, u8 flags)
{
    struct core_command cmd = {.op = keyspace() ? CORE_KS_SET : CORE_KS_CREATE,
                               .flags = flags,
                               .name = STR("shop"),
                               .keyspace = keyspace() ? keyspace()->id : 0};

    for (size_t all; *settings; settings += all + (settings[all] == ' ')) {
        size_t name = strcspn(settings, "=");
        all = strcspn(settings, " ");
        cmd.rows[cmd.row_count++] = (struct core_setting_row){
            str_from(settings, name), str_from(settings + name + 1, all - name - 1)};
    }
    return fixture_do(&w.f, &cmd);
}

static void settle(void)
{
    CHECK(world_settle(&w, 200) < 200);
    if (w.broken) printf("%s\n", w.broken);
    CHECK(!w.broken);
    core_check(w.f.core);
}

/* The nodes, as bits, that have a member with this role in any partition. */
static u32 nodes_of(const struct core_keyspace *k, enum core_role role)
{
    u32 nodes = 0;

    for (u32 i = 0; i < k->part_count; i++)
        for (u32 m = 0; m < k->parts[i]->member_count; m++)
            if (k->parts[i]->members[m].role == role) nodes |= BIT(k->parts[i]->members[m].node);
    return nodes;
}

enum { FRA = BIT(2) | BIT(3) | BIT(4), AMS = BIT(5) | BIT(6), NYC = BIT(7) | BIT(8) };

TEST(regions, what_cannot_be_met_is_refused_with_the_reason)
{
    static const char *const cases[][2] = {
        {"datacentres=fra,", "list of different"},
        {"datacentres=fra,fra", "list of different"},
        {"leaders=fra/a", "list of different"},
        {"observers=nyc", "like nyc:1"},
        {"observers=nyc:0", "like nyc:1"},
        {"observers=:1", "like nyc:1"},
        {"observers=1,nyc:1", "like nyc:1"},
        {"observers=nyc:4,ams:4", "at most 7"},
        {"datacentres=fra,mas", "in datacentre mas, and 0 are up"},
        {"datacentres=ams", "2 are up there"},
        {"observers=nyc:3", "needs 3 nodes in datacentre nyc"},
        {"datacentres=fra observers=1", "needs 4 nodes"},
        {"datacentres=fra observers=nyc:1", "outside datacentres=fra"},
        {"datacentres=fra leaders=ams", "outside datacentres=fra"},
        {"observers=nyc:1 leaders=nyc", "no voter"},
        {"consistency=eventual observers=nyc:1", "with leaders"},
        {"leader=none leaders=fra", "with leaders"},
        {"consistency=byzantine datacentres=fra", "3 are up there"},
        {"model=bucket observers=nyc:1", "no setting observers"},
        {"model=bucket code=3+1 datacentres=fra", "needs 4 nodes in its datacentres"},
    };

    begin();
    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        bool is_refused = set(cases[i][0], 0) != CORE_OK && says(&w.f, cases[i][1]);
        if (!is_refused) printf("%s: %.*s\n", cases[i][0], STR_ARG(w.f.reply.reason));
        CHECK(is_refused);
    }
    CHECK_EQ(set("datacentres=nowhere", CORE_ACCEPT_RISK), CORE_UNSAFE);
    CHECK_EQ(set("datacentres=ams", CORE_ACCEPT_RISK), CORE_OK);
    settle();
    CHECK_EQ(nodes_of(keyspace(), CORE_VOTER), AMS);
    CHECK(strstr(w.plan.blocked[0], "join a node there"));
    world_done(&w);
}

TEST(regions, a_label_matches_in_its_stored_form)
{
    begin();
    u32 node = add_node("Z%C3%BCrich/");
    CHECK_EQ(set("datacentres=Z\xc3\xbcrich replicas=1", 0), CORE_OK);
    CHECK_EQ(nodes_of(keyspace(), CORE_VOTER), BIT(node));
    world_done(&w);
}

TEST(regions, no_move_repair_or_drain_leaves_the_datacentres)
{
    static const char *const kinds[] = {"partitions=hash:4", "consistency=eventual", "leader=none"};

    for (u32 i = 0; i < ARRAY_LEN(kinds); i++) {
        char settings[64];
        begin();
        (void)snprintf(settings, sizeof settings, "datacentres=fra %s", kinds[i]);
        CHECK_EQ(set(settings, 0), CORE_OK);
        CHECK_EQ(move(&w.f, first_part()->id, 5, 1), CORE_UNSAFE);
        CHECK(says(&w.f, "outside datacentres=fra"));
        CHECK_EQ(DO(&w.f, .op = CORE_NODE_DRAIN, .node = 2), CORE_UNSAFE);
        w.alive[2] = false;
        for (u32 round = 0; round < 20; round++) world_round(&w);
        CHECK_EQ(nodes_of(keyspace(), CORE_VOTER), FRA);
        u32 spare = add_node("fra/d");
        settle();
        CHECK_EQ(nodes_of(keyspace(), CORE_VOTER), BIT(3) | BIT(4) | BIT(spare));
        world_done(&w);
    }
}

static enum core_status take_step(u8 step)
{
    return DO(&w.f, .op = CORE_PART_STEP, .part = first_part()->id, .epoch = first_part()->epoch,
              .step = step);
}

/* No planner runs here, because the planner would undo the move first. */
TEST(regions, a_move_under_way_makes_no_voter_in_a_datacentre_that_was_excluded_meanwhile)
{
    begin();
    CHECK_EQ(set("datacentres=fra", 0), CORE_OK);
    CHECK_EQ(set("datacentres=fra,ams", 0), CORE_OK);
    CHECK_EQ(DO(&w.f, .op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = first_part()->id,
                .epoch = first_part()->epoch, .node = 5,
                .replica = first_part()->members[0].replica),
             CORE_OK);
    CHECK_EQ(take_step(CORE_STEP_PREPARED), CORE_OK);
    CHECK_EQ(set("datacentres=fra", 0), CORE_OK);
    CHECK_EQ(take_step(CORE_STEP_SWAP), CORE_UNSAFE);
    CHECK(says(&w.f, "outside datacentres=fra"));
    CHECK_EQ(set("datacentres=fra,ams", 0), CORE_OK);
    CHECK_EQ(take_step(CORE_STEP_SWAP), CORE_OK);
    world_done(&w);
}

TEST(regions, replicas_and_leaders_follow_the_settings)
{
    begin();
    CHECK_EQ(set("partitions=hash:8 observers=nyc:1 leaders=ams", 0), CORE_OK);
    settle();
    fixture_restart(&w.f);
    CHECK_EQ(nodes_of(keyspace(), CORE_VOTER) & NYC, 0);
    CHECK_EQ(nodes_of(keyspace(), CORE_OBSERVER), NYC);
    for (u32 i = 0; i < keyspace()->part_count; i++) {
        CHECK_EQ(core_part_observers(keyspace()->parts[i]), 1);
        CHECK(BIT(core_part_leader_node(keyspace()->parts[i])) & AMS);
    }

    CHECK_EQ(set("datacentres=fra,ams,nyc observers=ams:2 leaders=nyc", 0), CORE_OK);
    settle();
    CHECK_EQ(nodes_of(keyspace(), CORE_VOTER) & ~(u32)(FRA | NYC), 0);
    for (u32 i = 0; i < keyspace()->part_count; i++) {
        CHECK_EQ(keyspace()->parts[i]->member_count, 5);
        CHECK(BIT(core_part_leader_node(keyspace()->parts[i])) & NYC);
    }

    CHECK_EQ(set("datacentres=fra observers=none leaders=", 0), CORE_OK);
    settle();
    CHECK_EQ(nodes_of(keyspace(), CORE_VOTER), FRA);
    CHECK_EQ(nodes_of(keyspace(), CORE_OBSERVER), 0);
    world_done(&w);
}

TEST(regions, a_split_inherits_observers_and_a_merge_ignores_them)
{
    begin();
    CHECK_EQ(set("datacentres=fra,nyc observers=nyc:1", 0), CORE_OK);
    settle();
    CHECK_EQ(DO(&w.f, .op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = first_part()->id,
                .epoch = first_part()->epoch, .slot = 100),
             CORE_OK);
    while (first_part()->op.kind) world_run_group(&w, first_part()->id);
    const struct core_part *upper = keyspace()->parts[1];
    const struct core_member observer = upper->members[upper->member_count - 1];
    CHECK_EQ(observer.role, CORE_OBSERVER);

    CHECK_EQ(move(&w.f, upper->id, 7 + 8 - observer.node, observer.replica), CORE_OK);
    CHECK_EQ(nodes_of(keyspace(), CORE_OBSERVER), NYC);
    CHECK_EQ(DO(&w.f, .op = CORE_PART_BEGIN, .kind = CORE_OP_MERGE, .part = first_part()->id,
                .epoch = first_part()->epoch, .other = upper->id),
             CORE_OK);
    world_done(&w);
}

TEST(regions, an_observer_holds_up_no_drain_and_no_repair)
{
    begin();
    CHECK_EQ(set("datacentres=fra,ams observers=2", 0), CORE_OK);
    settle();
    u32 voter = first_part()->members[0].node;
    CHECK_EQ(DO(&w.f, .op = CORE_NODE_DRAIN, .node = first_part()->members[4].node), CORE_OK);
    settle();
    CHECK_EQ(core_part_observers(first_part()), 1);

    w.alive[voter] = false;
    for (u32 round = 0; round < 20; round++) world_round(&w);
    settle();
    CHECK_EQ(core_part_voters(first_part()), 3);
    CHECK_EQ(first_part()->member_count, 3);
    CHECK(!core_part_member_on(first_part(), voter));
    world_done(&w);
}

TEST(regions, an_observer_that_falls_silent_while_it_is_copied_is_given_up)
{
    begin();
    CHECK_EQ(set("observers=nyc:1", 0), CORE_OK);
    while (!core_part_observers(first_part())) world_round(&w);
    u32 silent = core_replica_node(first_part(), first_part()->op.in);
    w.alive[silent] = false;
    world_round(&w);
    CHECK(!core_part_member_on(first_part(), silent));
    settle();
    CHECK_EQ(nodes_of(keyspace(), CORE_OBSERVER), NYC & ~BIT(silent));
    world_done(&w);
}

static void round_without_observers_catching_up(void)
{
    for (u32 i = 0; i < keyspace()->part_count; i++) {
        const struct core_part *p = keyspace()->parts[i];
        bool copies = p->op.kind == CORE_OP_MOVE && p->op.step == CORE_STEP_PREPARED &&
                      core_part_member(p, p->op.in)->role == CORE_OBSERVER;
        w.catching[p->id] = copies ? 10 : 0;
    }
    world_round(&w);
}

/* The copies never end, and there are more partitions than the throttle lets move at once. */
TEST(regions, voters_are_repaired_while_observers_are_still_copying)
{
    for (u32 is_removed = 0; is_removed < 2; is_removed++) {
        begin();
        CHECK_EQ(set("partitions=hash:16 datacentres=fra,ams", 0), CORE_OK);
        settle();
        w.catch_up_rounds = 1000;
        CHECK_EQ(set("datacentres=fra,ams,nyc observers=nyc:2", 0), CORE_OK);
        for (u32 round = 0; round < 10; round++) round_without_observers_catching_up();
        CHECK(nodes_of(keyspace(), CORE_OBSERVER) && nodes_of(keyspace(), CORE_VOTER) & BIT(2));

        w.alive[2] = false;
        if (is_removed)
            CHECK_EQ(DO(&w.f, .op = CORE_NODE_REMOVE, .flags = CORE_FORCE, .node = 2), CORE_OK);
        for (u32 round = 0; round < 150; round++) round_without_observers_catching_up();
        CHECK_EQ(nodes_of(keyspace(), CORE_VOTER) & (BIT(2) | NYC), 0);
        for (u32 i = 0; i < keyspace()->part_count; i++)
            CHECK_EQ(core_part_voters(keyspace()->parts[i]), 3);

        memset(w.catching, 0, sizeof w.catching);
        w.catch_up_rounds = 0;
        settle();
        for (u32 i = 0; i < keyspace()->part_count; i++)
            CHECK_EQ(core_part_observers(keyspace()->parts[i]), 2);
        world_done(&w);
    }
}

TEST(regions, an_observer_leaves_the_only_node_for_the_preferred_leader)
{
    begin();
    CHECK_EQ(DO(&w.f, .op = CORE_NODE_DRAIN, .node = 6), CORE_OK);
    CHECK_EQ(set("datacentres=fra", 0), CORE_OK);
    settle();
    CHECK_EQ(set("datacentres=fra,ams observers=1", 0), CORE_OK);
    settle();
    CHECK_EQ(nodes_of(keyspace(), CORE_OBSERVER), BIT(5));
    CHECK_EQ(set("leaders=ams", 0), CORE_OK);
    settle();
    CHECK_EQ(core_replica_node(first_part(), first_part()->leader), 5);
    CHECK_EQ(core_part_observers(first_part()), 1);
    world_done(&w);
}

TEST(regions, a_keyspace_that_lacks_a_replica_holds_up_no_drain_elsewhere)
{
    begin();
    CHECK_EQ(set("datacentres=fra", 0), CORE_OK);
    settle();
    w.alive[4] = false;
    CHECK_EQ(DO(&w.f, .op = CORE_NODE_REMOVE, .node = 4, .flags = CORE_FORCE), CORE_OK);
    CHECK_EQ(DO(&w.f, .op = CORE_NODE_DRAIN, .node = 7), CORE_OK);
    CHECK_EQ(DO(&w.f, .op = CORE_NODE_DRAIN, .node = 2), CORE_UNSAFE);
    world_done(&w);
}

TEST(regions, a_confined_bucket_has_a_pool_of_its_own)
{
    begin();
    CHECK_EQ(DO(&w.f, .op = CORE_BUCKET, .kind = CORE_BUCKET_CREATE, .name = STR("any")), CORE_OK);
    CHECK_EQ(
        DO(&w.f, .op = CORE_BUCKET, .kind = CORE_BUCKET_CREATE_POOL, .keyspace = result_u32(&w.f)),
        CORE_OK);
    CHECK_EQ(set("model=bucket datacentres=fra,ams", 0), CORE_OK);
    CHECK(!core_pool_of(w.f.core, keyspace()));
    CHECK_EQ(
        DO(&w.f, .op = CORE_BUCKET, .kind = CORE_BUCKET_CREATE_POOL, .keyspace = keyspace()->id),
        CORE_OK);
    const struct core_keyspace *pool = core_pool_of(w.f.core, keyspace());
    CHECK_EQ(nodes_of(pool, CORE_VOTER), FRA | AMS);
    CHECK_EQ(move(&w.f, pool->parts[0]->id, 7, 1), CORE_UNSAFE);
    CHECK_EQ(set("datacentres=fra", 0), CORE_INVALID);
    CHECK(!core_pool_is_unused(w.f.core, pool));
    CHECK_EQ(DO(&w.f, .op = CORE_KS_DROP, .keyspace = keyspace()->id, .name = STR("shop")),
             CORE_OK);
    CHECK(core_pool_is_unused(w.f.core, pool));
    world_done(&w);
}

/* The judge of planner_world.h looks at each step. */
TEST(regions, the_planner_comes_to_rest_after_any_changes)
{
    static const char *const changes[] = {
        "observers=nyc:1", "observers=nyc:2,ams:1", "observers=2",         "observers=fra:1",
        "observers=none",  "leaders=fra",           "leaders=ams,nyc",     "leaders=none",
        "datacentres=fra", "datacentres=none",      "datacentres=fra,nyc", "replicas=3",
        "replicas=5"};

    for (u64 seed = 1; seed <= 40; seed++) {
        begin();
        prng_init(&w.r, seed, 1);
        CHECK_EQ(set("partitions=hash:6", 0), CORE_OK);
        for (u32 round = 0; round < 60; round++) {
            u32 node = (u32)prng_between(&w.r, 1, 8), what = (u32)prng_below(&w.r, 10);
            if (what < 4) set(changes[prng_below(&w.r, ARRAY_LEN(changes))], 0);
            if (what == 4) w.alive[node] = !w.alive[node];
            if (what == 5) DO(&w.f, .op = CORE_NODE_DRAIN, .node = node);
            if (what == 6) DO(&w.f, .op = CORE_NODE_UNDRAIN, .node = node);
            world_round(&w);
        }
        for (u32 node = 1; node <= 8; node++) {
            w.alive[node] = true;
            DO(&w.f, .op = CORE_NODE_UNDRAIN, .node = node);
        }
        settle();
        for (u32 node = 1; node <= 8; node++)
            CHECK(core_may_hold_voter(keyspace(), core_node(w.f.core, node)) ||
                  !(nodes_of(keyspace(), CORE_VOTER) & BIT(node)));
        world_done(&w);
    }
}

/* A consumer in the keyspace default, with this one option. */
static enum core_status define_consumer(const char *option)
{
    struct buf text = {0};

    buf_append(&text, (const u8[27]){1, 1}, 27);
    buf_append_u32(&text, (u32)strlen(option));
    buf_append_text(&text, option);
    enum core_status status = DO(&w.f, .op = CORE_DEFINE, .keyspace = CORE_KEYSPACE_DEFAULT,
                                 .kind = CORE_CONSUMER, .name = str_of(option),
                                 .key = buf_str(&text));
    buf_done(&text);
    return status;
}

TEST(regions, a_residency_and_a_consumer_that_leads_outside_exclude_each_other)
{
    begin();
    CHECK_EQ(set("datacentres=fra residency=stored", 0), CORE_OK);
    CHECK_EQ(define_consumer("FROM=shop/order:"), CORE_UNSAFE);
    CHECK_EQ(define_consumer("join=shop/$key"), CORE_UNSAFE);
    CHECK_EQ(define_consumer("from=topic:shop"), CORE_OK);
    CHECK_EQ(set("residency=none", 0), CORE_UNSAFE);
    CHECK_EQ(set("residency=none", CORE_ACCEPT_RISK), CORE_OK);
    CHECK_EQ(define_consumer("from=shop"), CORE_OK);
    CHECK_EQ(set("residency=strict", CORE_ACCEPT_RISK), CORE_UNSAFE);
    fixture_done(&w.f);
}

TEST(regions, a_residency_and_a_trigger_that_calls_a_service_exclude_each_other)
{
    begin();
    CHECK_EQ(set("datacentres=fra residency=stored", 0), CORE_OK);
    struct buf text = {0};
    buf_append(&text, (const u8[27]){2, 1}, 27);
    for (u32 i = 0; i < 2; i++) { /* the trigger stays in its source, so only the call leads out */
        str option = i ? STR("call=http://service/") : STR("from=shop");
        buf_append_u32(&text, (u32)option.len);
        buf_append_str(&text, option);
        CHECK_EQ(DO(&w.f, .op = CORE_DEFINE, .keyspace = keyspace()->id, .kind = CORE_CONSUMER,
                    .name = option, .key = buf_str(&text)),
                 i ? CORE_UNSAFE : CORE_OK);
    }
    buf_done(&text);
    fixture_done(&w.f);
}

TEST_MAIN(RUN(regions, what_cannot_be_met_is_refused_with_the_reason),
          RUN(regions, a_label_matches_in_its_stored_form),
          RUN(regions, a_residency_and_a_consumer_that_leads_outside_exclude_each_other),
          RUN(regions, a_residency_and_a_trigger_that_calls_a_service_exclude_each_other),
          RUN(regions, no_move_repair_or_drain_leaves_the_datacentres),
          RUN(regions, a_move_under_way_makes_no_voter_in_a_datacentre_that_was_excluded_meanwhile),
          RUN(regions, replicas_and_leaders_follow_the_settings),
          RUN(regions, a_split_inherits_observers_and_a_merge_ignores_them),
          RUN(regions, an_observer_holds_up_no_drain_and_no_repair),
          RUN(regions, an_observer_that_falls_silent_while_it_is_copied_is_given_up),
          RUN(regions, voters_are_repaired_while_observers_are_still_copying),
          RUN(regions, an_observer_leaves_the_only_node_for_the_preferred_leader),
          RUN(regions, a_keyspace_that_lacks_a_replica_holds_up_no_drain_elsewhere),
          RUN(regions, a_confined_bucket_has_a_pool_of_its_own),
          RUN(regions, the_planner_comes_to_rest_after_any_changes))
