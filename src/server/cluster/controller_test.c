/* What the leader of the core believes of what it is told. */
#include "server/cluster/testing/lone_cluster.h"

/* In place of the core's replica, which leads in term 2. */
struct raft *part_raft(struct part *p) { return (void)p, NULL; }
u64 raft_term(const struct raft *r) { return (void)r, 2; }
bool raft_is_leader(const struct raft *r) { return (void)r, true; }
err part_recover(struct part *p) { return (void)p, ERR_UNSUPPORTED; }
void part_transfer(struct part *p, replica_id to) { (void)p, (void)to; }

TEST(controller, an_old_leaders_report_does_not_replace_a_newer_ones)
{
    struct cluster *c = lone_open();

    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2, .bytes = 7});
    controller_see(c, 1, &(struct group_report){.part = ORDERS, .term = 4, .leader = 1, .bytes = 3});
    CHECK_EQ(c->controller.group_count, 1);
    CHECK_EQ(c->controller.groups[0].report.term, 5);
    CHECK_EQ(c->controller.groups[0].report.leader, 2);
    CHECK_EQ(c->controller.groups[0].from, 2);
    lone_close();
}

TEST(controller, the_newest_report_is_the_one_that_counts)
{
    struct cluster *c = lone_open();

    controller_see(c, 1, &(struct group_report){.part = ORDERS, .term = 4, .leader = 1, .bytes = 3});
    controller_see(c, 1, &(struct group_report){.part = ORDERS, .term = 4, .leader = 1, .bytes = 5});
    CHECK_EQ(c->controller.groups[0].report.bytes, 5);
    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2, .bytes = 7});
    CHECK_EQ(c->controller.groups[0].report.bytes, 7);
    lone_close();
}

TEST(controller, keeps_what_is_told_of_a_group_before_the_map_has_it)
{
    struct cluster *c = lone_open();

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = lone_part()->epoch, .slot = 8192);
    u64 child = lone_part()->op.other, next = core_cluster(lone_map.core)->next_part;
    controller_see(c, 2, &(struct group_report){.part = child, .term = 5, .leader = 2});
    controller_see(c, 2, &(struct group_report){.part = next, .term = 6, .leader = 3}); /* this map is behind */
    CHECK_EQ(c->controller.group_count, 2);
    CHECK_EQ(c->controller.groups[0].report.part, child);
    CHECK_EQ(c->controller.groups[1].report.part, next);
    lone_close();
}

TEST(controller, keeps_nothing_of_a_group_that_is_gone)
{
    struct cluster *c = lone_open();

    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    LONE_DO(.op = CORE_KS_DROP, .keyspace = CORE_KEYSPACE_FIRST, .name = STR("orders"));
    CHECK_EQ(cluster_facts(c)->part_count, 0);
    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    CHECK_EQ(c->controller.group_count, 0);
    mem_free(c->controller.node_facts);
    mem_free(c->controller.part_facts);
    lone_close();
}

/* Longer than a boundary may be. */
TEST(controller, a_range_of_long_keys_is_split_at_the_beginning_of_one)
{
    struct cluster *c = lone_open();
    static u8 key[CORE_KEY_BYTES_MAX + 1];

    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    controller_see_middle(c, ORDERS, str_from(key, sizeof key));
    CHECK_EQ(c->controller.groups[0].middle.len, CORE_KEY_BYTES_MAX);
    buf_done(&c->controller.groups[0].middle);
    lone_close();
}

TEST(controller, a_split_key_is_void_after_its_range_has_changed)
{
    struct cluster *c = lone_open();

    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    controller_see_middle(c, ORDERS, STR("m"));
    CHECK(str_equal(cluster_facts(c)->parts[0].middle, STR("m")));
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS,
            .epoch = lone_part()->epoch, .slot = 8192);
    CHECK_EQ(cluster_facts(c)->parts[0].middle.len, 0);
    buf_done(&c->controller.groups[0].middle);
    mem_free(c->controller.node_facts);
    mem_free(c->controller.part_facts);
    lone_close();
}

TEST(controller, knows_whose_disk_is_full)
{
    struct cluster *c = lone_open();

    lone.heard[0] = (struct peer_view){.id = 2, .alive = true};
    lone.heard[1] = (struct peer_view){.id = 3, .alive = true, .status.marks = STATUS_DISK_FULL};
    const struct core_facts *facts = cluster_facts(c);
    CHECK(!facts->nodes[0].full && !facts->nodes[1].full && facts->nodes[2].full);
    self_note_full(&lone.self);
    CHECK(cluster_facts(c)->nodes[0].full);
    mem_free(c->controller.node_facts);
    mem_free(c->controller.part_facts);
    lone_close();
}

/* A node reports to a new leader once, and may do so before that leader's first turn. */
TEST(controller, a_new_leader_keeps_reports_from_before_its_first_turn)
{
    struct cluster *c = lone_open();
    struct partition core = {.id = PART_CORE};

    lone.core = &core;
    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    controller_turn(c);
    CHECK(c->controller.leads);
    CHECK_EQ(c->controller.group_count, 1);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK_EQ(lone.proposed[0].op, CORE_PART_LEADER);
    mem_free(c->controller.node_facts);
    lone_close();
}

/* A new leader may get a copy of the map before its own replica has applied as much. */
TEST(controller, keeps_reports_while_its_replica_is_behind_the_map)
{
    struct cluster *c = lone_open();
    struct partition core = {.id = PART_CORE};

    lone.core = &core;
    controller_see(c, 2, &(struct group_report){.part = ORDERS, .term = 5, .leader = 2});
    controller_turn(c);
    lone.core = NULL; /* the newest map is not the replica's */
    controller_turn(c);
    CHECK(!c->controller.leads);
    CHECK_EQ(c->controller.group_count, 1);
    lone.follows = true;
    controller_turn(c);
    CHECK_EQ(c->controller.group_count, 0);
    mem_free(c->controller.node_facts);
    lone_close();
}

static u32 transfers_logged;

static void count_transfers(struct env *e, enum log_level level, const char *line)
{
    (void)e, (void)level;
    transfers_logged += strstr(line, "leadership of partition") != NULL;
}

TEST(controller, a_repeated_transfer_of_leadership_is_one_event)
{
    struct cluster *c = lone_open();
    struct env env = {.ops = &(struct env_ops){.log = count_transfers}};
    struct partition core = {.id = PART_CORE};
    struct group_report report = {.part = ORDERS,
                                  .term = 5,
                                  .leader = lone_replica_on(2),
                                  .caught_up_count = 3,
                                  .caught_up = {1, 2, 3}};

    lone.core = &core;
    lone.self.env = &env;
    lone.self.config.level_max = 1; /* so that the event is only logged */
    lone.heard[0] = (struct peer_view){.id = 2, .alive = true};
    lone.heard[1] = (struct peer_view){.id = 3, .alive = true};
    list_init(&c->changes.busy);
    c->controller.plan = mem_zalloc(sizeof *c->controller.plan);
    LONE_DO(.op = CORE_PART_LEADER, .part = ORDERS, .term = 5, .replica = report.leader);
    LONE_DO(.op = CORE_KS_PIN, .keyspace = CORE_KEYSPACE_FIRST, .node = 3);
    controller_see(c, 2, &report);
    controller_turn(c);
    for (u32 i = 0; i < 3; i++) {
        lone.sent_type = 0;
        c->now += 10 * NANOS_SEC;
        controller_turn(c);
        CHECK_EQ(lone.sent_type, FRAME_TRANSFER);
    }
    CHECK_EQ(transfers_logged, 1);
    mem_free(c->controller.plan);
    mem_free(c->controller.node_facts);
    mem_free(c->controller.part_facts);
    lone_close();
}

TEST_MAIN(RUN(controller, a_repeated_transfer_of_leadership_is_one_event),
          RUN(controller, a_split_key_is_void_after_its_range_has_changed),
          RUN(controller, keeps_reports_while_its_replica_is_behind_the_map),
          RUN(controller, a_new_leader_keeps_reports_from_before_its_first_turn),
          RUN(controller, a_range_of_long_keys_is_split_at_the_beginning_of_one),
          RUN(controller, knows_whose_disk_is_full),
          RUN(controller, an_old_leaders_report_does_not_replace_a_newer_ones),
          RUN(controller, the_newest_report_is_the_one_that_counts),
          RUN(controller, keeps_what_is_told_of_a_group_before_the_map_has_it),
          RUN(controller, keeps_nothing_of_a_group_that_is_gone))
