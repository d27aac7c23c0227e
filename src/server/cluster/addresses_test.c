/* Where a node says it is found, and who takes it over. Node 1 is the test's. */
#include "server/cluster/testing/lone_cluster.h"
#include "server/self/address.h"

#include <stdio.h>

u32 peers_level(const struct peers *p, node_id of)
{
    return (void)p, of == 3 ? 1 : 2;
}

static struct doors doors(const struct node_config *c, const char *host, u16 port)
{
    struct node_member me = {.id = c->self, .peer_port = port};
    struct doors d;

    snprintf(me.host, sizeof me.host, "%s", host);
    doors_of(c, &me, &d);
    return d;
}

static const struct node_config usual = {
    .self = 1, .host = "10.0.0.1", .redis_port = 6379, .peer_port = 7379, .admin_port = 8379};

TEST(doors, are_where_the_node_listens_unless_it_says_otherwise)
{
    struct node_config c = usual;
    struct doors d = doors(&c, "10.0.0.1", 7000);

    CHECK_STR(str_of(d.peer), "10.0.0.1:7000");
    CHECK_STR(str_of(d.listener[LISTENER_REDIS]), "10.0.0.1:6379");
    CHECK_STR(str_of(d.listener[LISTENER_ADMIN]), "10.0.0.1:8379");

    snprintf(c.announce, sizeof c.announce, "2001:db8::5");
    c.announce_redis_port = 16379;
    d = doors(&c, "10.0.0.1", 7000);
    CHECK_STR(str_of(d.peer), "[2001:db8::5]:7379");
    CHECK_STR(str_of(d.listener[LISTENER_REDIS]), "[2001:db8::5]:16379");
    CHECK_STR(str_of(d.listener[LISTENER_ADMIN]), "[2001:db8::5]:8379");

    c.named_count = 1; /* its peers dial what their command lines say; clients what is announced */
    c.named[0].id = 1;
    d = doors(&c, "inside", 7000);
    CHECK_STR(str_of(d.peer), "inside:7000");
    CHECK_STR(str_of(d.listener[LISTENER_REDIS]), "[2001:db8::5]:16379");
}

TEST(doors, nobody_is_sent_to_a_wildcard)
{
    struct node_config c = usual;

    snprintf(c.announce, sizeof c.announce, "192.168.0.7");
    c.announce_is_guess = true;
    CHECK_STR(str_of(doors(&c, "0.0.0.0", 7379).listener[LISTENER_REDIS]), "192.168.0.7:6379");
    CHECK_STR(str_of(doors(&c, "::", 7379).peer), "192.168.0.7:7379");
    CHECK_STR(str_of(doors(&c, "10.0.0.1", 7379).listener[LISTENER_REDIS]), "10.0.0.1:6379"); /* known better */
    CHECK(host_is_any("0.0.0.0") && host_is_any("::") && host_is_any("0"));
    CHECK(!host_is_any("10.0.0.0") && !host_is_any("::1") && !host_is_any("") &&
          !host_is_any("node0"));
}

/* What was sent, as the core's leader would take it over. */
static str moved_to(struct cluster *c, node_id from)
{
    struct buf body = {0};

    buf_append_str(&body, buf_str(&lone.sent));
    lone.proposed_count = 0;
    addresses_take(c, from, buf_str(&body));
    buf_done(&body);
    return lone.proposed_count ? STR("moved") : STR("");
}

TEST(doors, are_told_until_the_map_has_them)
{
    struct cluster *c = lone_open();

    lone.self.config = usual;
    lone.self.config.member_count = 3;
    for (u32 i = 0; i < 3; i++) lone.self.config.members[i].id = i + 1;
    lone.follows = true;
    addresses_turn(c);
    CHECK_EQ(lone.sent.len, 0); /* the map is right */

    snprintf(lone.self.config.announce, sizeof lone.self.config.announce, "203.0.113.1");
    addresses_turn(c);
    CHECK_EQ(lone.sent_type, FRAME_DOORS);
    lone.follows = false;
    CHECK_STR(moved_to(c, 1), "moved");
    CHECK_EQ(lone.proposed[0].op, CORE_NODE_UPDATE);
    CHECK_EQ(lone.proposed[0].node, 1);
    CHECK_EQ(lone.proposed[0].mask, CORE_UPDATE_ADDRESSES);
    CHECK_STR(moved_to(c, 2), ""); /* another disk than that node's */

    struct core_node_spec now = lone_node(1);
    now.peer = STR("203.0.113.1:7379");
    now.listeners = listeners_fixed(STR("203.0.113.1:6379"), STR("203.0.113.1:8379"));
    LONE_DO(.op = CORE_NODE_UPDATE, .node = 1, .mask = CORE_UPDATE_ADDRESSES, .node_count = 1,
            .nodes = {now});
    CHECK_STR(moved_to(c, 1), "");
    buf_clear(&lone.sent);
    lone.follows = true;
    c->now += NANOS_SEC;
    addresses_turn(c);
    CHECK_EQ(lone.sent.len, 0);
    lone_close();
}

TEST(doors, name_each_etcd_listener_by_its_keyspace_from_level_3_on)
{
    struct node_config c = usual;

    c.etcd[0] = (struct node_etcd_listener){"etcd", "0.0.0.0", 2379};
    c.etcd[1] = (struct node_etcd_listener){"events", "10.0.0.2", 2479};
    c.etcd[2] = (struct node_etcd_listener){"local", "127.0.0.1", 2579};
    c.etcd_count = 3;
    static const char *const expected[2][3] = {{"10.0.0.1:2379", "10.0.0.2:2479", "127.0.0.1:2579"},
                                               {"outside:2379", "outside:2479", "127.0.0.1:2579"}};
    for (u32 is_announced = 0; is_announced < 2; is_announced++) {
        if (is_announced) snprintf(c.announce, sizeof c.announce, "outside");
        struct doors d = doors(&c, "10.0.0.1", 7379);
        struct listeners l = doors_listeners(&d, 3);
        for (u32 i = 0; i < c.etcd_count; i++) {
            u32 hash = listener_keyspace_hash(str_of(c.etcd[i].keyspace));
            CHECK(str_equal(listeners_find(&l, LISTENER_ETCD, hash), str_of(expected[is_announced][i])));
        }
        CHECK_STR(listeners_find(&l, LISTENER_ETCD, listener_keyspace_hash(STR("other"))), "");
        CHECK_EQ(doors_listeners(&d, 2).count, 2);
    }
}

TEST_MAIN(RUN(doors, name_each_etcd_listener_by_its_keyspace_from_level_3_on),
          RUN(doors, are_where_the_node_listens_unless_it_says_otherwise),
          RUN(doors, nobody_is_sent_to_a_wildcard), RUN(doors, are_told_until_the_map_has_them))
