/* KEYS and SCAN read a bounded number of rows at a time. */
#include "model/ring/testing/ring_fixture.h"
#include "replica/machine/long_reads.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 300, ROWS_MAX = 7 };

static struct ring_world w;

static void change_keys(const char *command, const char *arguments, u32 first, u32 count)
{
    char line[100];

    for (u32 i = first; i < first + count; i++) {
        snprintf(line, sizeof line, "%s k%u %s", command, i, arguments);
        CHECK(!str_begins(ring_say(&w, 0, line), STR("-")));
    }
}

/* Strings and sets, of which some have expired and some were deleted. */
static void fill(void)
{
    ring_world_init(&w, 1);
    change_keys("SET", "v", 0, KEYS / 2);
    change_keys("SADD", "a b c d e f g h i j k l", KEYS / 2, KEYS / 2);
    change_keys("PEXPIRE", "5", 100, 100);
    change_keys("DEL", "", 280, 20);
    w.now_us += 10000;
}

static struct machine *limit_rows(void)
{
    w.nodes[0].walk_rows_max = ROWS_MAX;
    ring_restart(&w.nodes[0]);
    return w.nodes[0].machine;
}

static void check_in_pieces(const char *line, bool has_snapshot)
{
    struct buf whole = {0}, out = {0};
    bool need_tick, ended = !has_snapshot;

    fill();
    ring_say(&w, 0, line);
    buf_append_str(&whole, buf_str(&w.out));
    struct machine *m = limit_rows();
    ring_say(&w, 0, line);
    CHECK_EQ(w.out.len, 0);
    u64 aside = has_snapshot ? m->ops->long_reads->set_aside(m) : 0;
    while (m->ops->long_reads->goes_on(m)) {
        ring_say(&w, 0, line);
        buf_append_str(&out, buf_str(&w.out));
    }
    for (u32 round = 0; !ended; round++) {
        change_keys("DEL", "", 3 * round, 3);
        change_keys("SET", "v", 10 * KEYS + round, 1);
        CHECK_OK(m->ops->long_reads->resume(m, aside, &out, &need_tick, &ended));
    }
    CHECK(str_equal(buf_str(&out), buf_str(&whole)));
    CHECK(!store_has_moments(w.nodes[0].store));
    buf_done(&whole);
    buf_done(&out);
    ring_world_done(&w);
}

TEST(listings, answer_as_if_they_had_not_paused)
{
    for (u32 has_snapshot = 0; has_snapshot < 2; has_snapshot++) {
        check_in_pieces("KEYS *", has_snapshot);
        check_in_pieces("ring.look KEYS *1", has_snapshot);
    }
}

TEST(listings, end_when_the_state_is_replaced)
{
    bool need_tick, ended;

    fill();
    struct machine *m = limit_rows();
    for (u32 i = 0; i <= MACHINE_ASIDE_MAX; i++) {
        ring_say(&w, 0, "KEYS *");
        CHECK_EQ(m->ops->long_reads->set_aside(m) != 0, i < MACHINE_ASIDE_MAX);
    }
    CHECK_OK(m->ops->state_decode(m, STR("")));
    CHECK_EQ(m->ops->long_reads->resume(m, 1, &w.out, &need_tick, &ended), ERR_STALE);
    CHECK(!m->ops->long_reads->goes_on(m) && !store_has_moments(w.nodes[0].store));
    ring_world_done(&w);
}

TEST(listings, scan_returns_early_if_few_keys_match)
{
    u64 cursor = 0, found = 0;
    char line[100], *rest;

    fill();
    limit_rows();
    do {
        u64 before = ring_rows_read(&w);
        snprintf(line, sizeof line, "SCAN %lu MATCH *1", cursor);
        ring_say(&w, 0, line);
        CHECK(ring_rows_read(&w) - before <= ROWS_MAX + 20); /* and the rest of one key */
        snprintf(line, sizeof line, "%.*s", STR_ARG(buf_str(&w.out)));
        cursor = strtoull(strchr(line + strlen("*2\r\n"), '\n'), &rest, 10);
        found += strtoull(rest + strlen("\r\n*"), NULL, 10);
    } while (cursor);
    CHECK_EQ(found, 18);
    ring_world_done(&w);
}

TEST_MAIN(RUN(listings, answer_as_if_they_had_not_paused),
          RUN(listings, end_when_the_state_is_replaced),
          RUN(listings, scan_returns_early_if_few_keys_match))
