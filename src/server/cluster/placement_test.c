/* What a node starts and stops for the map it follows. Node 1 is the test's. */
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/peers/timelines.h"
#include "server/cluster/testing/lone_cluster.h"
#include "server/gateway/engine.h"
#include "server/gateway/standins.h"
#include "server/peers/lives.h"
#include "wire/remedy/remedy.h"

u64 wal_durable(const struct wal *w) { return (void)w, 0; }
u64 wal_staged(const struct wal *w) { return (void)w, 0; }
static bool is_before_its_split;
bool part_covers(const struct part *p, const struct span *span) { return (void)p, (void)span, is_before_its_split; }
void part_set_notices(struct part *p, bool on) { (void)p, (void)on; }
void part_set_clock_bound(struct part *p, u64 bound_us) { (void)p, (void)bound_us; }
void part_keep_past(struct part *p, const struct keep_past *set) { (void)p, (void)set; }
void part_set_memory(struct part *p, bool memory) { (void)p, (void)memory; }
void part_set_cache(struct part *p, const struct cache *set) { (void)p, (void)set; }
bool part_is_removed(const struct part *p) { return (void)p, false; }
bool part_is_blank(const struct part *p) { return (void)p, false; }
u32 standins_of(const struct self *self, const struct peers *peers, const struct core *map, const struct core_part *p,
                node_id out[STANDINS_MAX])
{
    return (void)self, (void)peers, (void)map, (void)p, (void)out, 0;
}
void peers_dial_removed(struct peers *p, const struct node_member *m) { (void)p, (void)m; }
void peers_set(struct peers *p, const struct node_member *members, u32 count) { (void)p, (void)members, (void)count; }
struct lives *peers_lives(struct peers *p)
{
    static struct lives none;
    return (void)p, &none;
}
struct gateway *gateway_new(struct self *self, struct peers *peers, struct parts *parts, const struct map *map, struct partition *h)
{
    return (void)self, (void)peers, (void)parts, (void)map, (void)h, NULL;
}
err identity_write_members(struct env *e, const struct node_member *m, u32 count) { return (void)e, (void)m, (void)count, OK; }
void identity_use_named(const struct node_config *c, struct node_member *m, u32 n) { (void)c, (void)m, (void)n; }
struct machine *part_machine(struct part *p) { return (void)p, NULL; }
u64 part_marker(const struct part *p) { return (void)p, 1; }
void part_checkpoint(struct part *p) { (void)p; }
bool part_waits_for_right(const struct part *p) { return (void)p, false; }
void part_set_stream_nodes(struct part *p, u32 packed) { (void)p, (void)packed; }
u64 part_lost_right(const struct part *p) { return (void)p, 0; }

static struct {
    bool leads, releases;
    u32 resigned;
} replica;
struct raft *part_raft(struct part *p) { return (void)p, NULL; }
bool raft_is_leader(const struct raft *r) { return (void)r, replica.leads; }
bool raft_releases_followers(const struct raft *r) { return (void)r, replica.releases; }
void part_resign(struct part *p) { (void)p, replica.resigned++; }

static const struct replica_row *started(u64 part)
{
    for (u32 i = 0; i < lone.started_count; i++)
        if (lone.started[i].part == part) return &lone.started[i];
    return NULL;
}

/* What was started has a replica here. */
static void host_what_was_started(void)
{
    for (u32 i = 0; i < lone.partition_count; i++)
        if (started(lone.partitions[i].id)) lone.partitions[i].part = (struct part *)(void *)&lone;
}

static void later(struct cluster *c)
{
    c->now += NANOS_SEC;
    placement_turn(c);
}

static struct raft_config founders_of(u64 part)
{
    struct raft_config c = {0};
    if (started(part)->founders.len) CHECK_OK(raft_config_decode(started(part)->founders, &c));
    return c;
}

TEST(placement, a_founder_begins_with_the_members_as_founded)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK_EQ(started(ORDERS)->replica, lone_replica_on(1));
    CHECK_EQ(founders_of(ORDERS).count, 3);
    CHECK_EQ(founders_of(ORDERS).next, 4);
    CHECK(!lone.started_unsaved);
    lone_close();
}

/* It was away when the group began to work. */
TEST(placement, a_founder_that_comes_late_begins_with_the_members_as_founded)
{
    struct cluster *c = lone_open();

    LONE_DO(.op = CORE_PART_LEADER, .part = ORDERS, .term = 3, .replica = lone_replica_on(2));
    placement_turn(c);
    CHECK_EQ(founders_of(ORDERS).count, 3);
    lone_close();
}

/* An empty log of one that has run is a lost one: it must not vote as if it were new. */
TEST(placement, the_catalog_says_which_replicas_have_run)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    CHECK(!replicas_find(&lone.host.replicas, ORDERS)->started);
    host_what_was_started();
    u32 saves = lone.saves;
    later(c);
    CHECK(replicas_find(&lone.host.replicas, ORDERS)->started);
    CHECK_EQ(lone.saves, saves + 1);
    lone_close();
}

/* What the replica promised was on the other disk. */
TEST(placement, a_replica_of_another_disk_is_not_started)
{
    struct cluster *c = lone_open();

    lone.self.identity.incarnation[0] = 9;
    placement_turn(c);
    CHECK(!started(ORDERS));
    lone_close();
}

TEST(placement, an_older_map_is_not_carried_out)
{
    struct cluster *c = lone_open();
    struct core *old = core_copy_of(lone_map.core);

    lone_join_node_4();
    lone_begin_move(4, lone_replica_on(1));
    lone_step(CORE_PART_DONE, 0);
    placement_turn(c);
    CHECK(!started(ORDERS));
    lone.copy.copy = old; /* from a peer that lags: node 1 is still a member */
    later(c);
    CHECK(!started(ORDERS));
    lone_close();
}

TEST(placement, an_older_map_that_a_start_finds_shows_clients_the_way)
{
    struct cluster *c = lone_open();

    lone.host.replicas.epoch = map_epoch(c->map) + 1;
    placement_turn(c);
    CHECK(parts_find(NULL, ORDERS));
    CHECK(!started(ORDERS));
    lone_close();
}

/* It was away while another member went, for a new one. */
TEST(placement, a_founder_that_comes_after_members_have_changed_learns_them_from_the_log)
{
    struct cluster *c = lone_open();

    lone_join_node_4();
    lone_begin_move(4, lone_replica_on(2));
    lone_step(CORE_PART_DONE, 0);
    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK_EQ(founders_of(ORDERS).count, 0);
    lone_close();
}

TEST(placement, a_replica_that_comes_to_a_running_group_learns_its_members_from_the_log)
{
    struct cluster *c = lone_open();

    lone.self.config.self = 4;
    lone_join_node_4();
    placement_turn(c);
    CHECK(!started(ORDERS));
    lone_close();
}

/* The catalog is saved for the one that goes, with the one that comes in it. */
TEST(placement, a_replica_that_comes_while_another_goes_is_started)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    host_what_was_started();
    lone_create("more", "hash:1");
    LONE_DO(.op = CORE_KS_DROP, .keyspace = CORE_KEYSPACE_FIRST, .name = STR("orders"));
    later(c);
    CHECK(parts_find(NULL, ORDERS)->retiring);
    CHECK(replicas_find(&lone.host.replicas, ORDERS)->deleting); /* also after a crash in the middle */
    CHECK(!lone.host.replicas.dirty);
    CHECK(started(core_keyspace_named(lone_map.core, STR("more"))->parts[0]->id));
    lone_close();
}

TEST(placement, a_replica_is_deleted_only_after_it_has_released_its_followers)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    host_what_was_started();
    lone_join_node_4();
    lone_begin_move(4, lone_replica_on(1));
    lone_step(CORE_PART_DONE, 0);
    replica.leads = replica.releases = true;
    later(c);
    CHECK(replica.resigned && !parts_find(NULL, ORDERS)->retiring);
    replica.leads = false;
    later(c);
    CHECK(!parts_find(NULL, ORDERS)->retiring);
    replica.releases = false;
    later(c);
    CHECK(parts_find(NULL, ORDERS)->retiring);
    lone_close();
}

/* Its store may be older: a map without the new node would cut it off from a group that needs that one. */
/* A directory from before they came: they are not new. */
TEST(placement, all_replicas_of_the_newest_map_are_here)
{
    struct cluster *c = lone_open();

    c->readiness.start_epoch = map_epoch(c->map);
    CHECK(!cluster_has_all_replicas(c));
    placement_turn(c);
    CHECK(!cluster_has_all_replicas(c)); /* noted, and not running */
    host_what_was_started();
    CHECK(cluster_has_all_replicas(c));
    lone_create("more", "hash:1");
    CHECK(!cluster_has_all_replicas(c));
    later(c);
    host_what_was_started();
    CHECK(cluster_has_all_replicas(c));
    lone.host.replicas.epoch = map_epoch(c->map) + 1; /* a newer one is known to be */
    CHECK(!cluster_has_all_replicas(c));
    lone_close();
}

/* The map in a directory that was copied back lacks the partitions that were created since. */
TEST(placement, an_unconfirmed_map_may_lack_replicas_that_have_voted)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    host_what_was_started();
    CHECK(!cluster_has_all_replicas(c));
    c->readiness.start_epoch = map_epoch(c->map) + 1;
    CHECK(!cluster_has_all_replicas(c));
    c->readiness.start_epoch = map_epoch(c->map);
    CHECK(cluster_has_all_replicas(c));
    lone_close();
}

TEST(placement, the_upper_half_of_an_unfinished_split_may_have_voted)
{
    struct cluster *c = lone_open();

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = lone_part()->epoch, .slot = 8192);
    placement_turn(c);
    host_what_was_started();
    c->readiness.start_epoch = map_epoch(c->map) - 1; /* the split began in this life */
    CHECK(cluster_has_all_replicas(c));
    c->readiness.start_epoch = map_epoch(c->map);
    CHECK(!cluster_has_all_replicas(c));
    lone_step(CORE_PART_STEP, CORE_STEP_PREPARED);
    lone_step(CORE_PART_DONE, 0);
    later(c);
    CHECK(!cluster_has_all_replicas(c));
    host_what_was_started();
    CHECK(cluster_has_all_replicas(c));
    lone_close();
}

TEST(placement, a_list_of_members_is_kept_with_its_epoch)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    later(c); /* the catalog knows what runs */
    u32 saves = lone.saves;
    LONE_DO(.op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("replace-after"), STR("60")}});
    later(c);
    CHECK_EQ(lone.saves, saves);
    lone_join_node_4();
    later(c);
    CHECK_EQ(lone.saves, saves + 1);
    CHECK_EQ(lone.host.replicas.epoch, map_epoch(c->map));
    lone_close();
}

/* Who founded the cluster knew the racks of nobody else. */
TEST(placement, a_node_tells_its_rack_where_the_map_has_another)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    CHECK_EQ(lone.proposed_count, 0); /* none was given */
    memcpy(lone.self.config.rack, "r7", 3);
    lone_create("more", "hash:1");
    later(c);
    CHECK_EQ(lone.proposed_count, 1);
    lone_do(&lone.proposed[0]);
    CHECK(str_equal(core_str(&core_node(lone_map.core, 1)->rack), STR("r7")));
    later(c);
    later(c);
    later(c);
    CHECK_EQ(lone.proposed_count, 1);
    lone_close();
}

static u64 split_default(const struct cluster *c)
{
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = PART_DEFAULT, .epoch = core_part(map_newest(c->map), PART_DEFAULT)->epoch, .slot = 8192);
    LONE_DO(.op = CORE_PART_STEP, .part = PART_DEFAULT, .epoch = core_part(map_newest(c->map), PART_DEFAULT)->epoch, .step = CORE_STEP_PREPARED);
    LONE_DO(.op = CORE_PART_DONE, .part = PART_DEFAULT, .epoch = core_part(map_newest(c->map), PART_DEFAULT)->epoch);
    return core_lookup_slot(lone_map.core, CORE_KEYSPACE_DEFAULT, 8192)->id;
}

/* The row of a founding replica is older than the map, and names no keyspace. */
TEST(placement, an_upper_half_of_the_default_keyspace_waits_for_its_split)
{
    struct cluster *c = lone_open();
    const struct replica_row founding = {.part = PART_DEFAULT, .replica = 1, .machine = REPLICA_REDIS, .started = true};

    replicas_add(&lone.host.replicas, &founding);
    parts_add_remote(NULL, PART_DEFAULT)->part = (struct part *)(void *)&lone;
    const u64 child = split_default(c);
    is_before_its_split = true;
    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK(!started(child));
    is_before_its_split = false; /* and no replica here would make one */
    later(c);
    CHECK(started(child) && !started(child)->started);
    lone_close();
}

/* The default keyspace is split, and then this founder gets an empty disk. Returns the upper half. */
static u64 split_and_replace_disk(struct cluster *c, u32 level)
{
    struct core_node_spec replaced = lone_node(1);


    replaced.version_max = level;
    ((struct core_cluster *)(uintptr_t)core_cluster(lone_map.core))->version = level;
    u64 child = split_default(c);
    replaced.incarnation.bytes[0] = lone.self.identity.incarnation[0] = 9;
    placement_turn(c);
    host_what_was_started();
    later(c);
    CHECK(!started(child)); /* the map does not know of the new disk yet */
    LONE_DO(.op = CORE_NODE_UPDATE, .node = 1, .mask = CORE_UPDATE_INCARNATION | CORE_UPDATE_VERSIONS, .nodes = {replaced});
    return child;
}

TEST(placement, a_founders_new_disk_does_not_vote_in_an_upper_half)
{
    struct cluster *c = lone_open();
    u64 child = split_and_replace_disk(c, 3);

    later(c);
    cluster_on_born(c, PART_DEFAULT, child); /* from the log of the lower half */
    later(c);
    CHECK(started(PART_DEFAULT) && !started(child));
    CHECK_EQ(lone.erased, 1);
    lone_close();

    c = lone_open();
    child = split_and_replace_disk(c, 2);
    ((struct core_cluster *)(uintptr_t)core_cluster(lone_map.core))->version = 3;
    later(c);
    CHECK(started(child)->started); /* so its empty log counts as lost */
    lone_close();
}

/* Two such replicas of four would otherwise leave the upper half without a quorum for ever. */
TEST(placement, a_founders_first_disk_votes_in_an_upper_half_whose_split_it_missed)
{
    for (u32 level = 2; level <= 3; level++) {
        struct cluster *c = lone_open();
        struct core_node_spec upgraded = lone_node(1);

        upgraded.version_max = 3;
        ((struct core_cluster *)(uintptr_t)core_cluster(lone_map.core))->version = level;
        placement_turn(c);
        host_what_was_started();
        LONE_DO(.op = CORE_NODE_UPDATE, .node = 1, .mask = CORE_UPDATE_VERSIONS,
                .nodes = {upgraded});
        u64 child = split_default(c);
        later(c);
        host_what_was_started();
        later(c);
        CHECK(started(child) && !started(child)->started);
        lone_close();
    }
}

TEST(placement, a_ledger_that_is_newer_than_the_map_is_not_forgotten)
{
    struct cluster *c = lone_open();
    u64 part = core_cluster(map_newest(c->map))->next_part;

    replicas_add(c->replicas, &(struct replica_row){.part = part, .machine = REPLICA_LEDGER});
    parts_add_remote(c->parts, part)->part = (struct part *)(void *)&lone;
    CHECK_EQ(cluster_forget_replica(c, part), ERR_STALE);
    CHECK(!replicas_find(c->replicas, part)->deleting);
    lone_close();
}

/* ORDERS is cut again, and this node's replica of it comes to that only when the new partition's replica here, made in the
 * meantime, has gone: one of its number has voted. */
TEST(placement, a_replica_that_was_removed_is_not_born_again)
{
    struct cluster *c = lone_open();

    placement_turn(c);
    host_what_was_started();
    u32 started = lone.started_count;
    lone_create("more", "hash:1");
    lone_join_node_4();
    const u64 child = ORDERS + 1;
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = child, .epoch = core_part(map_newest(c->map), child)->epoch, .node = 4,
            .replica = lone_replica_on(1));
    for (u8 step = CORE_STEP_PREPARED; step <= CORE_STEP_SWAP; step++)
        LONE_DO(.op = CORE_PART_STEP, .part = child, .epoch = core_part(map_newest(c->map), child)->epoch, .step = step);
    LONE_DO(.op = CORE_PART_DONE, .part = child, .epoch = core_part(map_newest(c->map), child)->epoch);
    cluster_on_born(c, ORDERS, child);
    later(c);
    CHECK_EQ(lone.started_count, started);
    CHECK_EQ(lone.erased, 1);
    lone_close();
}

/* Both halves of a split are to be here, and nothing is yet: the lower one reads its log from the beginning and makes the
 * upper one of itself. */
TEST(placement, the_upper_half_of_a_split_waits_for_the_lower)
{
    struct cluster *c = lone_open();
    const u64 child = ORDERS + 1;

    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = lone_part()->epoch, .slot = SLOTS / 2);
    lone_step(CORE_PART_STEP, CORE_STEP_PREPARED);
    LONE_DO(.op = CORE_PART_DONE, .part = ORDERS, .epoch = lone_part()->epoch);
    CHECK(core_part(map_newest(c->map), child));
    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK(!started(child));
    lone_close();
}

TEST(placement, a_node_that_was_removed_stops)
{
    struct cluster *c = lone_open();

    lone_join_node_4();
    placement_turn(c);
    CHECK(!lone.self.failure.is_set);
    LONE_DO(.op = CORE_NODE_DRAIN, .node = 4);
    lone.self.config.self = 4;
    LONE_DO(.op = CORE_NODE_REMOVE, .flags = CORE_FORCE, .node = 4);
    later(c);
    CHECK(lone.self.failure.is_set && strcmp(lone.self.failure.text, REMEDY_NODE_REMOVED) == 0);
    lone_close();
}

TEST(placement, a_partition_beyond_the_last_id_is_not_started)
{
    struct cluster *c = lone_open();

    lone_use_up_partition_ids();
    LONE_DO(.op = CORE_KS_CREATE, .name = STR("late"));
    CHECK(core_part(lone_map.core, CORE_PART_IDS_END));
    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK(!started(CORE_PART_IDS_END));
    lone_close();
}

TEST(placement, a_leaderless_replica_does_not_start_on_the_rows_of_an_earlier_one)
{
    static const struct engine_ops engine = {.machine = REPLICA_REGISTERS};
    static const struct engine_ops *const engines[CORE_ENGINES] = {[CORE_ENGINE_REGISTERS] = &engine};
    struct cluster *c = lone_open();

    lone.self.engines = engines;
    LONE_DO(.op = CORE_VERSION_RAISE, .version = 2);
    LONE_DO(.op = CORE_KS_CREATE, .name = STR("flags"), .row_count = 2,
            .rows = {{STR("leader"), STR("none")}, {STR("partitions"), STR("hash:1")}});
    u64 part = core_keyspace_named(lone_map.core, STR("flags"))->parts[0]->id;
    lone.has_leftover = true;
    placement_turn(c);
    CHECK(started(ORDERS));
    CHECK(!started(part));
    CHECK_EQ(lone.erased, 1);

    lone.has_leftover = false;
    c->replicas->count--; /* the deletion has ended, and its row is removed */
    c->placement.map = NULL;
    later(c);
    CHECK(started(part));
    lone_close();
}

TEST(placement, a_dropped_keyspace_costs_one_write_of_the_catalog)
{
    struct cluster *c = lone_open();
    u32 retiring = 0;

    LONE_DO(.op = CORE_KS_CREATE, .name = STR("wide"), .row_count = 1,
            .rows = {{STR("partitions"), STR("hash:8")}});
    placement_turn(c);
    host_what_was_started();
    later(c);
    u32 saves = lone.saves;
    LONE_DO(.op = CORE_KS_DROP, .keyspace = core_keyspace_named(lone_map.core, STR("wide"))->id,
            .name = STR("wide"));
    later(c);
    for (u32 i = 0; i < lone.partition_count; i++) retiring += lone.partitions[i].retiring;
    CHECK_EQ(retiring, 8);
    CHECK_EQ(lone.saves, saves + 1);
    lone_close();
}

static u32 replicas_woken(struct cluster *c)
{
    lone.touches = 0;
    later(c);
    return lone.touches;
}

TEST(placement, a_frequent_change_wakes_only_the_replicas_that_it_concerns)
{
    struct cluster *c = lone_open();

    lone_create("many", "hash:8");
    placement_turn(c);
    host_what_was_started();
    lone_create("new", "hash:1");
    u32 started_before = lone.started_count;
    CHECK_EQ(replicas_woken(c), 0);
    CHECK_EQ(lone.started_count, started_before + 1);
    LONE_DO(.op = CORE_PART_LEADER, .part = ORDERS, .term = 3, .replica = lone_replica_on(2));
    CHECK_EQ(replicas_woken(c), 1);
    CHECK_EQ(parts_find(c->parts, ORDERS)->leader_hint, 2);
    LONE_DO(.op = CORE_KS_SET, .keyspace = core_keyspace_named(lone_map.core, STR("many"))->id,
            .row_count = 1, .rows = {{STR("durability"), STR("memory")}});
    CHECK_EQ(replicas_woken(c), 8);
    LONE_DO(.op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("paused"), STR("yes")}});
    CHECK_EQ(replicas_woken(c), 10); /* all that run, but the metadata replica */
    lone_close();
}

TEST_MAIN(RUN(placement, a_frequent_change_wakes_only_the_replicas_that_it_concerns),
RUN(placement, a_replica_is_deleted_only_after_it_has_released_its_followers),
          RUN(placement, a_leaderless_replica_does_not_start_on_the_rows_of_an_earlier_one),
          RUN(placement, a_dropped_keyspace_costs_one_write_of_the_catalog),
          RUN(placement, a_partition_beyond_the_last_id_is_not_started),
          RUN(placement, a_founder_begins_with_the_members_as_founded),
          RUN(placement, a_founder_that_comes_late_begins_with_the_members_as_founded),
          RUN(placement, the_catalog_says_which_replicas_have_run),
          RUN(placement, a_replica_of_another_disk_is_not_started), RUN(placement, an_older_map_is_not_carried_out),
          RUN(placement, an_older_map_that_a_start_finds_shows_clients_the_way),
          RUN(placement, a_founder_that_comes_after_members_have_changed_learns_them_from_the_log),
          RUN(placement, a_replica_that_comes_to_a_running_group_learns_its_members_from_the_log),
          RUN(placement, a_replica_that_comes_while_another_goes_is_started),
          RUN(placement, all_replicas_of_the_newest_map_are_here),
          RUN(placement, an_unconfirmed_map_may_lack_replicas_that_have_voted),
          RUN(placement, the_upper_half_of_an_unfinished_split_may_have_voted),
          RUN(placement, a_list_of_members_is_kept_with_its_epoch),
          RUN(placement, a_node_tells_its_rack_where_the_map_has_another),
          RUN(placement, an_upper_half_of_the_default_keyspace_waits_for_its_split),
          RUN(placement, a_founders_first_disk_votes_in_an_upper_half_whose_split_it_missed),
          RUN(placement, a_founders_new_disk_does_not_vote_in_an_upper_half),
          RUN(placement, a_ledger_that_is_newer_than_the_map_is_not_forgotten),
          RUN(placement, a_replica_that_was_removed_is_not_born_again),
          RUN(placement, the_upper_half_of_a_split_waits_for_the_lower),
          RUN(placement, a_node_that_was_removed_stops))
