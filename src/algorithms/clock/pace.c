#include "algorithms/clock/pace.h"

#include "base/mutant.h"

#define SLOWER 20 /* by one part in so many */

u64 pace_go(struct pace *p, nanos now, u64 time_us, bool exact)
{
    u64 passed = now > p->at ? (now - p->at) / 1000 : 0;
    bool has_begun = p->us;

    p->recent_jumps_us -= u64_min(p->recent_jumps_us, passed);
    p->at += passed * 1000; /* what is less than a microsecond counts the next time */
    if (MUTANT(time_stands_until_it_is_true)) passed = 0;
    p->us += passed;
    if (time_us >= p->us) {
        u64 jump = time_us - p->us;
        p->us = time_us;
        if (has_begun) p->recent_jumps_us += jump;
        return jump;
    }
    if (exact) p->us -= u64_min(passed / SLOWER, p->us - time_us);
    return 0;
}
