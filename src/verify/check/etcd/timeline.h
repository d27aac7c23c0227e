/* Numbers that became known at certain times, in groups. A timeline answers which was the highest
 * of a group at a given time. Add all points, seal the timeline, then ask. */
#pragma once

#include "base/types.h"

struct timeline {
    struct timeline_point *points;
    u32 count, cap;
};

void timeline_add(struct timeline *t, u32 group, nanos at, i64 value);
void timeline_seal(struct timeline *t);
void timeline_done(struct timeline *t);

i64 timeline_highest(const struct timeline *t, u32 group, nanos until); /* 0: none yet */
nanos timeline_reached(const struct timeline *t, u32 group, i64 value); /* or NANOS_NEVER */
