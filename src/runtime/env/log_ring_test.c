#include "base/testing/test.h"
#include "runtime/env/log_ring.h"

enum { LINES = 5000 };

/* Line n has the time n. Returns the first line of the extract, which must reach the newest. */
static u64 first_read(struct log_ring *r, u64 after, u64 since_us, bool has_gap)
{
    struct log_extract e = log_ring_read(r, after, since_us);
    struct reader lines = reader_of(buf_str(&e.lines));
    struct log_line line;
    u64 first = 0, count = 0;

    for (; log_extract_next(&lines, &line); count++) {
        if (!count) first = line.at_us;
        CHECK(line.at_us == first + count && line.text.len == line.at_us % 300);
    }
    CHECK(!count || first + count - 1 == e.newest);
    CHECK(e.has_gap == has_gap && e.lines.len <= LOG_RING_BYTES);
    buf_done(&e.lines);
    return first;
}

TEST(log_ring, a_reader_learns_whether_it_missed_lines)
{
    static const char text[300];
    struct log_ring *r = log_ring_new();

    CHECK_EQ(first_read(r, 0, 0, false), 0);
    for (u64 n = 1; n <= LINES; n++)
        log_ring_add(r, (struct log_line){n, LOG_INFO, str_from(text, n % 300)});
    u64 oldest = first_read(r, 0, 0, true);
    CHECK(oldest > LINES / 2 && oldest < LINES - 1000);
    CHECK_EQ(first_read(r, oldest - 2, 0, true), oldest);
    CHECK_EQ(first_read(r, oldest - 1, 0, false), oldest);
    CHECK_EQ(first_read(r, 0, oldest - 1, true), oldest);
    CHECK_EQ(first_read(r, 0, LINES - 9, false), LINES - 9);
    CHECK_EQ(first_read(r, LINES, 0, false), 0);
    log_ring_free(r);
}

TEST_MAIN(RUN(log_ring, a_reader_learns_whether_it_missed_lines))
