/* The steps of a change of members: who takes them, and when they are told. Node 1 leads ORDERS. */
#include "server/cluster/testing/lone_cluster.h"

#include <stdio.h>

static struct {
    struct raft_config config;
    u64 config_index, commit, term;
    replica_id self;
    enum raft_change_reason refusal;
} group;

struct raft *part_raft(struct part *p) { return (struct raft *)(void *)p; }
bool raft_is_leader(const struct raft *r) { return (void)r, true; }
replica_id raft_leader(const struct raft *r) { return (void)r, group.self; }
u64 raft_term(const struct raft *r) { return (void)r, group.term; }
u64 raft_commit(const struct raft *r) { return (void)r, group.commit; }
const struct raft_config *raft_config(const struct raft *r) { return (void)r, &group.config; }
u64 raft_config_index(const struct raft *r) { return (void)r, group.config_index; }
enum raft_change_reason part_change_check(struct part *p, const struct raft_config *target, char text[PART_CHANGE_TEXT_MAX])
{
    (void)p, (void)target;
    snprintf(text, PART_CHANGE_TEXT_MAX, "%s", group.refusal ? "refused" : "");
    return group.refusal;
}
void part_change_members(struct part *p, const struct raft_config *target, const struct part_waiter *w)
{
    (void)p, (void)w;
    lone.target = *target;
    lone.changes++;
}
void carry_split(struct cluster *c, const struct core_part *map, struct part *p) { (void)c, (void)map, (void)p; }
void carry_merge(struct cluster *c, const struct core_part *map, struct part *p) { (void)c, (void)map, (void)p; }

static void put(replica_id id, u32 node, u8 roles)
{
    struct raft_member m = {.id = id, .node = node, .roles = roles};
    CHECK(raft_config_put(&group.config, &m));
}

/* ORDERS moves from node 2 to node 4; its replica here leads in term 6, as the map says. */
static struct cluster *moving(void)
{
    static u64 ops[] = {ORDERS};
    struct cluster *c = lone_open();

    lone_join_node_4();
    group.refusal = RAFT_CHANGE_POSSIBLE;
    group.self = lone_replica_on(1);
    group.term = 6;
    group.commit = 20;
    group.config_index = 10;
    group.config = (struct raft_config){.next = 4};
    for (u32 node = 1; node <= 3; node++) put(lone_replica_on(node), node, RAFT_VOTER);
    LONE_DO(.op = CORE_PART_LEADER, .part = ORDERS, .term = 6, .replica = group.self);
    lone.partitions[0] = (struct partition){.id = ORDERS, .part = (struct part *)(void *)&group};
    lone.partition_count = 1;
    c->placement.ops = mem_zalloc_array(1, sizeof *c->placement.ops);
    c->placement.ops[0] = ops[0];
    c->placement.op_count = c->placement.op_cap = 1;
    return c;
}

TEST(group_ops, the_leader_adds_a_learner)
{
    struct cluster *c = moving();

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = ORDERS, .epoch = lone_part()->epoch, .node = 4,
            .replica = lone_replica_on(2));
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 1);
    CHECK_EQ(lone.target.count, 4);
    CHECK_EQ(raft_config_find(&lone.target, lone_replica_on(4))->roles, RAFT_LEARNER);
    lone_close();
}

/* The map may not have heard of members that a newer leader has added: an older one would tell them gone. */
TEST(group_ops, a_leader_that_the_map_has_not_heard_of_takes_no_step)
{
    struct cluster *c = moving();

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = ORDERS, .epoch = lone_part()->epoch, .node = 4,
            .replica = lone_replica_on(2));
    group.term = 7; /* elected again just now */
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 0);
    LONE_DO(.op = CORE_PART_LEADER, .part = ORDERS, .term = 7, .replica = group.self);
    c->now += NANOS_SEC;
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 1);
    lone_close();
}

/* Its replica is deleted as soon as the map is told, and must not be needed by then. */
TEST(group_ops, who_leaves_is_told_gone_when_that_is_committed)
{
    struct cluster *c = moving();
    replica_id out = lone_replica_on(2);

    lone_begin_move(4, out);
    raft_config_remove(&group.config, out);
    put(lone_replica_on(4), 4, RAFT_VOTER);
    group.config_index = 21; /* appended, and not committed */
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 0);
    group.commit = 21;
    c->now += NANOS_SEC;
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK_EQ(lone.proposed[0].op, CORE_PART_DONE);
    lone_close();
}

TEST(group_ops, nothing_is_done_between_the_two_halves_of_a_change)
{
    struct cluster *c = moving();
    replica_id out = lone_replica_on(2);

    lone_begin_move(4, out);
    raft_config_remove(&group.config, out);
    put(out, 2, RAFT_OUTGOING);
    put(lone_replica_on(4), 4, RAFT_VOTER);
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 0);
    CHECK_EQ(lone.proposed_count, 0);
    lone_close();
}

/* The group and the map count numbers apart: the group may have left one out. */
TEST(group_ops, a_replica_whose_number_the_group_refuses_is_given_up)
{
    struct cluster *c = moving();

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = ORDERS, .epoch = lone_part()->epoch, .node = 4,
            .replica = lone_replica_on(2));
    u32 refused = lone_replica_on(4);
    group.refusal = RAFT_CHANGE_NUMBER_USED;
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 0);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK_EQ(lone.proposed[0].step, CORE_STEP_UNDO);
    lone_do(&lone.proposed[0]);
    c->now += NANOS_SEC;
    group_ops_turn(c); /* it never was a member */
    CHECK_EQ(lone.proposed[1].op, CORE_PART_DONE);
    lone_do(&lone.proposed[1]);
    CHECK_EQ(lone_part()->op.kind, CORE_OP_NONE);
    CHECK_EQ(lone_replica_on(4), 0);
    CHECK_EQ(lone_part()->next_replica, refused + 1); /* the next try has another number */
    lone_close();
}

TEST(group_ops, a_lost_learner_takes_no_voters_place)
{
    struct cluster *c = moving();

    ((struct core_cluster *)(uintptr_t)core_cluster(lone_map.core))->version = 4;
    lone_begin_move(4, lone_replica_on(2));
    put(lone_replica_on(4), 4, RAFT_LEARNER);
    LONE_DO(.op = CORE_NODE_REMOVE, .flags = CORE_FORCE, .node = 4);
    group.refusal = RAFT_CHANGE_TERM_NOT_BEGUN;
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 0);
    group.refusal = RAFT_CHANGE_POSSIBLE;
    c->now += NANOS_SEC;
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 0);
    CHECK_EQ(lone.proposed[0].step, CORE_STEP_UNDO);
    lone_do(&lone.proposed[0]);
    c->now += NANOS_SEC;
    group_ops_turn(c);
    CHECK(raft_config_find(&lone.target, lone_replica_on(2)));
    CHECK(!raft_config_find(&lone.target, lone_replica_on(4)));
    lone_close();
}

TEST(group_ops, what_keeps_a_step_is_told_when_it_lasts)
{
    struct cluster *c = moving();

    lone_begin_move(4, lone_replica_on(2));
    group.refusal = RAFT_CHANGE_NO_QUORUM;
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 0);
    CHECK(!cluster_obstacle(c, ORDERS));
    for (u32 i = 0; i < 6; i++) {
        c->now += NANOS_SEC;
        group_ops_turn(c);
    }
    CHECK(cluster_obstacle(c, ORDERS) && strcmp(cluster_obstacle(c, ORDERS), "refused") == 0);
    group.refusal = RAFT_CHANGE_POSSIBLE;
    c->now += 10 * NANOS_SEC;
    CHECK(!cluster_obstacle(c, ORDERS));
    group_ops_turn(c);
    CHECK_EQ(lone.changes, 1);
    lone_close();
}

/* This node stands in for a member of an eventual partition, and is to become one. */
TEST(group_ops, who_stands_in_takes_no_step_for_the_replica_that_comes)
{
    struct cluster *c = moving();
    struct core_command carts = {.op = CORE_KS_CREATE, .name = STR("carts"), .row_count = 2};
    u32 count;

    LONE_DO(.op = CORE_VERSION_RAISE, .version = 2);
    carts.rows[0] = (struct core_setting_row){STR("partitions"), STR("hash:1")};
    carts.rows[1] = (struct core_setting_row){STR("consistency"), STR("eventual")};
    lone_do(&carts);
    const struct core_part *const *parts = core_parts(lone_map.core, &count);
    const struct core_part *p = parts[count - 1];
    u32 to = 1 + 2 + 3 + 4; /* three of them have its replicas */
    for (u32 i = 0; i < p->member_count; i++) to -= p->members[i].node;
    lone.self.config.self = to;
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = p->id, .epoch = p->epoch, .node = to,
            .replica = p->members[0].replica);
    lone.partitions[0].id = c->placement.ops[0] = p->id;
    replicas_add(c->replicas, &(struct replica_row){.part = p->id, .replica = REPLICA_STANDS_IN | 1});
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 0);
    lone.rows[0].replica = p->op.in;
    c->now += NANOS_SEC;
    group_ops_turn(c);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK_EQ(lone.proposed[0].step, CORE_STEP_PREPARED);
    lone_close();
}

TEST_MAIN(RUN(group_ops, who_stands_in_takes_no_step_for_the_replica_that_comes),
          RUN(group_ops, the_leader_adds_a_learner),
          RUN(group_ops, a_leader_that_the_map_has_not_heard_of_takes_no_step),
          RUN(group_ops, who_leaves_is_told_gone_when_that_is_committed),
          RUN(group_ops, nothing_is_done_between_the_two_halves_of_a_change),
          RUN(group_ops, a_replica_whose_number_the_group_refuses_is_given_up),
          RUN(group_ops, a_lost_learner_takes_no_voters_place),
          RUN(group_ops, what_keeps_a_step_is_told_when_it_lasts))
