#include "server/gateway/live_leader.h"

#include "base/testing/test.h"
#include "server/peers/degraded.h"

enum { OUTSIDER = 4 };

static u64 connected;
static bool has_stepped_down;

bool peers_is_connected(const struct peers *p, node_id to) { return (void)p, connected & BIT(to); }
node_id partition_leader(const struct partition *h) { return h->leader_hint; }

bool degraded_is_reported(const struct peers *p, node_id reporter, u64 part, node_id node)
{
    return (void)p, (void)part, has_stepped_down && reporter == 1 && node == DEGRADED_NO_LEADER;
}

/* Nodes 1 to 3 vote, and the map names node 1 as the leader. */
static node_id seen_by(node_id self, bool has_replica, node_id local_leader)
{
    struct core_part p = {.leader = 1, .member_count = 3};
    struct partition local = {.leader_hint = local_leader};

    for (u32 i = 0; i < p.member_count; i++)
        p.members[i] = (struct core_member){.replica = i + 1, .node = i + 1, .role = CORE_VOTER};
    if (has_replica) local.part = (struct part *)(void *)&local;
    return live_leader(NULL, self, &p, &local);
}

TEST(live_leader, a_voter_prefers_its_replica_to_the_map)
{
    connected = BIT(1) | BIT(3);
    CHECK_EQ(seen_by(2, true, 0), 0);
    CHECK_EQ(seen_by(2, true, 3), 3);
}

TEST(live_leader, other_nodes_need_a_majority_and_a_leader_in_office)
{
    for (u32 is_observer = 0; is_observer < 2; is_observer++) {
        has_stepped_down = false;
        connected = BIT(1);
        CHECK_EQ(seen_by(OUTSIDER, is_observer, 1), 0);
        connected = BIT(2) | BIT(3);
        CHECK_EQ(seen_by(OUTSIDER, is_observer, 1), 0);
        CHECK_EQ(seen_by(OUTSIDER, is_observer, 2), 2);
        connected = BIT(1) | BIT(2);
        CHECK_EQ(seen_by(OUTSIDER, is_observer, 1), 1);
        has_stepped_down = true;
        CHECK_EQ(seen_by(OUTSIDER, is_observer, 1), 0);
    }
}

TEST_MAIN(RUN(live_leader, a_voter_prefers_its_replica_to_the_map),
          RUN(live_leader, other_nodes_need_a_majority_and_a_leader_in_office))
