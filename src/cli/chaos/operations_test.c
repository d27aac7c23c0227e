#include "cli/chaos/operations.h"

#include "base/testing/test.h"

static void add(struct history *h, enum history_op op, char tag, enum history_outcome outcome,
                nanos returned)
{
    char key[] = {'{', tag, '}', 'k'};
    u32 id = history_intern(h, str_from(key, sizeof key));

    history_close(h, history_open(h, 1, op, id, HISTORY_NULL, HISTORY_NULL, 0), outcome,
                  HISTORY_NULL, returned);
}

/* Every partition acknowledges a write each 10 ns, but `c` none between 30 and 80. */
static void make_history(struct history *h)
{
    history_init(h);
    for (nanos at = 10; at <= 100; at += 10) {
        for (const char *tag = "abcd"; *tag; tag++) {
            bool is_down = *tag == 'c' && at > 30 && at < 80;
            add(h, HISTORY_INCR, *tag, is_down ? HISTORY_FAILED : HISTORY_OK, at);
            add(h, HISTORY_GET, *tag, HISTORY_OK, at);
        }
    }
}

TEST(outage, is_that_of_the_worst_partition_within_the_window)
{
    struct history h;

    make_history(&h);
    CHECK_EQ(chaos_longest_outage(&h, 0, 100), 50);
    CHECK_EQ(chaos_longest_outage(&h, 45, 100), 35);
    CHECK_EQ(chaos_longest_outage(&h, 0, 55), 25);
    CHECK_EQ(chaos_longest_outage(&h, 80, 100), 10);
    CHECK_EQ(chaos_longest_outage(&h, 100, 300), 200);
    history_done(&h);
}

TEST_MAIN(RUN(outage, is_that_of_the_worst_partition_within_the_window))
