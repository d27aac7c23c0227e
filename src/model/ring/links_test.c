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

static struct ring_survey survey_of(struct ring_world *w, const struct ring_report *report)
{
    struct buf bytes = {0};
    struct ring_survey survey;

    ring_report_encode(report, &bytes);
    const str words[] = {STR("ring.survey"), STR("\1\0\0\0\0\0\0\0"), buf_str(&bytes)};
    CHECK_OK(ring_survey_decode(ring_do(w, &w->nodes[0], false, words, 3), &survey));
    buf_done(&bytes);
    return survey;
}

TEST(links, a_change_is_lost_only_if_a_recent_report_lacks_it)
{
    struct dot_run run = {7, 1, 1};
    const struct dots dot = {.runs = &run, .count = 1};
    struct ring_world w;

    ring_world_init(&w, 1);
    struct machine *m = w.nodes[0].machine;
    u64 before_us = w.now_us;
    ring_machine_set_links(m, 1, &(u64){1}, 1);
    CHECK(!ring_machine_links_lack(m, 0, &dot, before_us));
    for (u32 has = 0; has < 2; has++) {
        struct ring_survey survey = survey_of(
            &w, &(struct ring_report){.any = has ? dot : (struct dots){0}, .time_us = 1});
        CHECK_EQ(ring_machine_links_lack(m, 0, &dot, before_us), !has);
        CHECK(!ring_machine_links_lack(m, 0, &dot, w.now_us));
        ring_survey_done(&survey);
    }
    ring_world_done(&w);
}

TEST(links, a_replica_that_has_lost_data_exchanges_nothing)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    struct machine *m = w.nodes[0].machine;
    ring_machine_set_links(m, 1, &(u64){1}, 1);
    for (u32 lacks = 0; lacks < 2; lacks++) {
        m->ops->loss.lost(m, lacks);
        struct ring_survey survey = survey_of(&w, &(struct ring_report){0});
        CHECK_EQ(survey.node, !lacks);
        ring_survey_done(&survey);
    }
    ring_world_done(&w);
}

TEST(links, a_small_side_fills_a_large_one_in_steps)
{
    struct ring_world w;
    struct buf from = {0};
    char line[40];

    ring_world_init(&w, 1);
    ring_say(&w, 1, "SET small 1");
    for (u32 i = 0; i < 4500; i++) {
        (void)snprintf(line, sizeof line, "SET k%u 1", i);
        ring_say(&w, 0, line);
    }
    CHECK(!ring_bring_page(&w, 1, 0, &from));
    struct ring_stats stats;
    CHECK(ring_machine_stats(w.nodes[0].machine, &stats) && stats.expecting < 2500);
    ring_fill_up(&w, 1, 0);
    ring_fill_up(&w, 0, 1);
    for (u32 n = 0; n < 2; n++) CHECK_STR(ring_say(&w, n, "DBSIZE"), ":4501\r\n");
    buf_done(&from);
    ring_world_done(&w);
}

TEST(links, a_backlog_of_several_pages_leaves_no_gap_in_the_clock)
{
    struct ring_world w;
    struct dots clock = {0};
    struct buf wanted = {0};
    struct ring_page page;
    char line[40];
    u8 page_bytes[4];

    ring_world_init(&w, 1);
    for (u32 i = 0; i < 300; i++) {
        (void)snprintf(line, sizeof line, "SET key%u 1", i * 7 % 300);
        ring_say(&w, 0, line);
    }
    ring_machine_clock(w.nodes[0].machine, &clock);
    dots_encode(&clock, &wanted);
    put_u32(page_bytes, 4 * KIB);
    const str pull[] = {STR("ring.pull"), buf_str(&wanted),
                        str_from(page_bytes, sizeof page_bytes)};
    CHECK_OK(ring_page_decode(ring_do(&w, &w.nodes[0], false, pull, 3), &page));
    CHECK(page.is_whole);
    str news = str_copy(page.news);
    ring_tell(&w, 0, 1, news);
    ring_machine_clock(w.nodes[1].machine, &clock);
    CHECK(dots_count(&clock) > 10 && dots_count(&clock) < 300);
    CHECK_EQ(clock.count, 1);
    str_free(&news);
    buf_done(&wanted);
    dots_done(&clock);
    ring_world_done(&w);
}

TEST_MAIN(RUN(links, a_backlog_of_several_pages_leaves_no_gap_in_the_clock),
          RUN(links, a_change_is_lost_only_if_a_recent_report_lacks_it),
          RUN(links, a_replica_that_has_lost_data_exchanges_nothing),
          RUN(links, a_small_side_fills_a_large_one_in_steps),
          RUN(links, a_hub_and_its_edges_converge),
          RUN(links, a_node_whose_map_lacks_a_served_link_forgets_nothing))
