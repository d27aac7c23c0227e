/* The time at which the leader runs a read. A key that has expired by the leader's clock may be
 * hidden only once a committed entry has reached that time, or the key could come back. But the read
 * must not run behind a command beyond its ceiling, which may be a later write of its connection. */
#pragma once

#include "replica/part/part_internal.h"

u64 read_time_us(struct part *p, const struct queued *q);

/* Could the read's connection have a later write under way? Only the gateway knows whether such a
 * read may run again at a later place. */
bool read_is_ordered(const struct queued *q);
bool read_is_followed(const struct part *p, const struct queued *q); /* beyond its ceiling */

/* Gives the read a time of the log, and the first place in the queue. False: the read has
 * a fixed time already, or the log takes no TICK. */
bool read_time_fix(struct part *p, struct queued *q);
/* Whether an unfinished read needs read_time_fix before writes may pass. */
bool read_time_must_be_fixed(struct part *p, const struct queued *q);

/* Makes a TICK of this time the read's target. False: the log takes none. */
bool read_time_await_tick(struct part *p, struct queued *q, u64 now_us);

static inline bool read_time_is_uncommitted(const struct part *p, const struct queued *q)
{
    return UNLIKELY(q->next_hlc) && p->apply.target < p->read.time_index;
}
