#include "base/testing/test.h"
#include "server/survey/rebalancing.h"

#include <stdio.h>

#define MOVING "1 moves in progress, 100.0 MB remaining, 200.0 MB more to be moved; "

/* Group 7 moves to node 4, and a fifth of its snapshot is sent. */
static void check_said(const char *members, const char *expected)
{
    struct survey *s = mem_zalloc(sizeof *s);
    struct buf out = {0};
    char plan[256];

    snprintf(plan, sizeof plan,
             "{\"moves-running\":1,\"bytes-running\":104857600,\"bytes-wanted\":209715200%s}",
             members);
    CHECK_OK(json_parse(&s->plan, str_of(plan)));
    CHECK_OK(json_parse(
        &s->groups,
        STR("{\"groups\":[{\"id\":7,\"operation\":{\"kind\":\"move\",\"to-node\":4}}]}")));
    CHECK_OK(json_parse(&s->each[0].local,
                        STR("{\"groups\":[{\"id\":7,\"leads\":true,\"used-bytes\":500,\"peers\":"
                            "[{\"node\":4,\"snapshot-sent\":100}]}]}")));
    s->each[s->count++].answers = true;
    CHECK(survey_say_rebalancing(s, &out));
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)buf_bytes(&out), expected);
    buf_done(&out);
    survey_done(s);
    mem_free(s);
}

TEST(rebalancing, the_speed_counts_finished_moves_and_open_snapshots)
{
    check_said(",\"bytes-moved\":83886080,\"moving-ms\":10000",
               MOVING "about 28.0 s left; see quorate rebalance status");
    check_said(",\"bytes-moved\":0,\"moving-ms\":20000",
               MOVING "about 4 min left; see quorate rebalance status");
}

TEST(rebalancing, there_is_no_estimate_without_a_speed)
{
    check_said(",\"bytes-moved\":5,\"moving-ms\":100",
               MOVING "no time estimate yet; see quorate rebalance status");
    check_said(",\"paused\":true,\"moving-ms\":9000", MOVING "see quorate rebalance status");
    check_said("", MOVING "see quorate rebalance status");
}

TEST_MAIN(RUN(rebalancing, the_speed_counts_finished_moves_and_open_snapshots),
          RUN(rebalancing, there_is_no_estimate_without_a_speed))
