/* Linked clusters converge to what one replica with all changes shows. LINK_SEEDS=N runs more seeds. */
#include "model/ring/testing/link_world.h"

#include <stdlib.h>

TEST(links, a_hub_and_its_edges_converge)
{
    const char *wanted = getenv("LINK_SEEDS");
    u64 seeds = wanted ? strtoul(wanted, NULL, 10) : 15;

    for (u64 seed = 1; seed <= seeds; seed++) {
        const char *violation = link_world_run(seed);
        if (violation) fail_msg("seed %llu: %s", (unsigned long long)seed, violation);
    }
}

TEST(links, a_node_whose_map_lacks_a_served_link_forgets_nothing)
{
    const str link[] = {STR("ring.link"), STR("\7\0\0\0\0\0\0\0")};
    struct ring_world w;
    struct ring_clock said = {0};
    struct dots stable = {0};
    u64 time_us = 1;

    ring_world_init(&w, 1);
    CHECK_OK(ring_clock_decode(ring_do(&w, &w.nodes[0], true, link, 2), &said));
    CHECK_EQ(said.newest_link, 7);
    ring_restart(&w.nodes[0]);
    for (u32 n = 0; n < 2; n++) {
        u64 heard = n ? said.newest_link : 0;
        ring_machine_set_links(w.nodes[n].machine, 6, NULL, 0);
        CHECK(!ring_machine_bound_by_links(w.nodes[n].machine, heard, &stable, &time_us));
        ring_machine_set_links(w.nodes[n].machine, 8, NULL, 0);
        CHECK(ring_machine_bound_by_links(w.nodes[n].machine, heard, &stable, &time_us));
    }
    dots_done(&said.dots);
    ring_world_done(&w);
}

TEST_MAIN(RUN(links, a_hub_and_its_edges_converge),
          RUN(links, a_node_whose_map_lacks_a_served_link_forgets_nothing))
