#include "server/gateway/testing/gateway_world.h"

#include "model/core/sketch.h"
#include "server/gateway/gateway_internal.h"

enum { SELF = 1, INSIDE, OUTSIDE };

static void apply(struct core *map, struct core_command cmd)
{
    struct buf reason = {0};

    if (!core_sketch_try(map, &cmd, &reason)) fail_msg("%.*s", STR_ARG(buf_str(&reason)));
    buf_done(&reason);
}

static struct core *map_with_strict_keyspace(void)
{
    u64 settings[CORE_CLUSTER_SETTINGS];
    struct core_keyspace plain = {0};

    core_settings_default(settings);
    core_keyspace_settings_default(plain.settings);
    struct core *map = core_sketch_new(4, settings, &(struct core_topic_config){0});
    core_sketch_node(map, SELF, STR("fra/a"), CORE_UP);
    core_sketch_node(map, INSIDE, STR("fra/b"), CORE_UP);
    core_sketch_node(map, OUTSIDE, STR("nyc/a"), CORE_UP);
    core_sketch_keyspace(map, STR("core"), &plain);
    core_sketch_keyspace(map, STR("default"), &plain);
    apply(map, (struct core_command){.op = CORE_KS_CREATE,
                                     .flags = CORE_ACCEPT_RISK,
                                     .name = STR("people"),
                                     .row_count = 3,
                                     .rows = {{STR("replicas"), STR("1")},
                                              {STR("datacentres"), STR("fra")},
                                              {STR("residency"), STR("strict")}}});
    return map;
}

TEST(outside, a_partition_that_has_left_the_map_keeps_its_residency)
{
    struct core *map = map_with_strict_keyspace();
    struct partition partition = {.id = core_keyspace_named(map, STR("people"))->parts[0]->id};
    struct gateway g = {.self = &w.self, .map = &(struct map){0}, .partition = &partition};

    w.map = map;
    w.self.config.self = SELF;
    CHECK(gateway_excludes(&g, OUTSIDE, STR("")));
    partition.id++; /* as after a merge, the map has the keyspace without this partition */
    CHECK(gateway_excludes(&g, OUTSIDE, STR("")));
    CHECK(!gateway_excludes(&g, INSIDE, STR("")));
    apply(map, (struct core_command){
                   .op = CORE_KS_DROP, .keyspace = CORE_KEYSPACE_FIRST, .name = STR("people")});
    CHECK(gateway_excludes(&g, OUTSIDE, STR("")));
    CHECK(!gateway_excludes(&g, SELF, STR("")));
    core_free(map);
}

TEST(outside, a_read_from_before_the_residency_gets_no_answer)
{
    struct core *map = map_with_strict_keyspace();
    struct partition partition = {.id = core_keyspace_named(map, STR("people"))->parts[0]->id};
    struct gateway g = {.self = &w.self, .map = &(struct map){0}, .partition = &partition};

    w.map = map;
    w.self.config.self = SELF;
    for (u32 i = 0; i < 2; i++) {
        struct part_answer control = {.to.node = i ? OUTSIDE : INSIDE};
        struct part_answer read = {.to = control.to, .needs_residency = true};
        struct part_answer news = {.to = control.to, .status = PART_TRACKED};
        CHECK(!gateway_withholds(&g, &control));
        CHECK_EQ(gateway_withholds(&g, &read), control.to.node == OUTSIDE);
        CHECK_EQ(gateway_withholds(&g, &news), control.to.node == OUTSIDE);
    }
    core_free(map);
}

TEST(outside, a_request_from_before_a_drop_was_known_is_not_acknowledged)
{
    struct core *map = map_with_strict_keyspace();
    struct op write, read, marker;

    world_open();
    w.map = map;
    w.g->map = &(struct map){0};
    w.partition.id = core_keyspace_named(map, STR("people"))->parts[0]->id;
    submit(&write, GATEWAY_WRITE, "lease", NULL);
    submit(&read, GATEWAY_READ, "lease", NULL);
    apply(map, (struct core_command){
                   .op = CORE_SETTINGS, .row_count = 1, .rows = {{STR("drop"), STR("keep")}}});
    apply(map, (struct core_command){
                   .op = CORE_KS_DROP, .keyspace = CORE_KEYSPACE_FIRST, .name = STR("people")});
    submit(&marker, GATEWAY_WRITE, "lease", NULL);
    turn(0);
    CHECK_EQ(w.count, 3);
    for (u32 i = 0; i < w.count; i++) answer(&w.asked[i], PART_DONE, 1, "+ok");
    CHECK(write.failed && str_begins(str_of(write.reply), STR("UNKNOWN")) && read.failed);
    CHECK(marker.done && !marker.failed);
    world_close();
    core_free(map);
}

TEST_MAIN(RUN(outside, a_read_from_before_the_residency_gets_no_answer),
          RUN(outside, a_request_from_before_a_drop_was_known_is_not_acknowledged),
          RUN(outside, a_partition_that_has_left_the_map_keeps_its_residency))
