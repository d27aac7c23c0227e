#include "base/testing/test.h"
#include "runtime/env/log_writer.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LINE_BYTES = 1024, LINES = 2 * LOG_QUEUE_BYTES / LINE_BYTES };

TEST(log_writer, a_full_pipe_stops_no_caller_and_each_line_is_written_or_counted)
{
    char line[LINE_BYTES + 1];
    int ends[2];
    u64 received = 0, dropped = 0, last = 0;

    CHECK(!pipe(ends));
    struct log_writer *w = log_writer_new(ends[1]);
    for (u32 i = 1; i <= LINES; i++) {
        snprintf(line, sizeof line, "%-*u\n", LINE_BYTES - 1, i);
        log_writer_add(w, str_of(line));
    }
    CHECK_EQ(log_writer_take_dropped(w), 0);
    for (; received + dropped < LINES; dropped += log_writer_take_dropped(w)) {
        if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 1) < 1) continue;
        CHECK(read(ends[0], line, LINE_BYTES) == LINE_BYTES);
        u64 number = strtoull(line, NULL, 10);
        CHECK(number > last);
        last = number;
        received++;
    }
    CHECK(dropped && received >= LINES / 2);
    log_writer_add(w, STR("last\n"));
    log_writer_free(w);
    CHECK(read(ends[0], line, LINE_BYTES) == 5);
    close(ends[0]);
    close(ends[1]);
}

TEST_MAIN(RUN(log_writer, a_full_pipe_stops_no_caller_and_each_line_is_written_or_counted))
