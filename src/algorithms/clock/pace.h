/* The time that a log tells, as its leader goes on with it. It never goes back, and it passes as real time does, whatever was
 * stamped before: behind the common time (clock/judge.h) it jumps there; ahead of it, it goes a twentieth slower until the
 * common time has caught up. So what has a second to live, lives a second, also behind a stamp from the future. */
#pragma once

#include "base/types.h"

struct pace {
    u64 us;
    nanos at; /* when it was that late, by this node's monotonic clock */
    /* The sum of its jumps less the time that has passed, so the drift of a clock adds nothing. The owner may reset it. */
    u64 recent_jumps_us;
};

/* It is `now`. time_us: the common time, or, if not exact, the least that it can be; 0: not known. Returns by how much it jumped:
 * time that did not pass since. */
u64 pace_go(struct pace *p, nanos now, u64 time_us, bool exact);
