#include "server/gateway/testing/gateway_world.h"

#include "model/core/sketch.h"

TEST(sending, a_write_leaves_with_the_apply_rules_of_the_map)
{
    u64 settings[CORE_CLUSTER_SETTINGS];
    struct op write;

    core_settings_default(settings);
    struct core *map = core_sketch_new(4, settings, &(struct core_topic_config){0});
    world_open();
    w.map = map;
    submit(&write, GATEWAY_WRITE, "lease", NULL);
    turn(0);
    CHECK_EQ(w.count, 1);
    CHECK_EQ(entry_apply_ver(write.req.entry->data), ENTRY_APPLY_VER_3);
    answer(&w.asked[0], PART_DONE, 1, "+ok");
    world_close();
    core_free(map);
}

TEST_MAIN(RUN(sending, a_write_leaves_with_the_apply_rules_of_the_map))
