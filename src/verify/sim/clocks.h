/* A host's two clocks. The monotonic one starts anywhere and drifts within rho, or beyond it where a seed wants
 * leases to be wrong; the wall clock, which somebody disciplines, drifts by a small part of that, has its own error and may step. */
#pragma once

#include "base/prng.h"
#include "base/types.h"

#define WALL_START_US 1700000000000000ull /* the true unix time at which a world starts */

struct clocks {
    nanos mono_base;
    i64 drift_ppm;     /* of the monotonic clock without skew_ppm, and for a small part of the wall clock */
    nanos stood;       /* the monotonic clock stood still for so long */
    i64 skew_ppm;      /* what the monotonic clock drifts beyond rho; 0: it does not */
    u64 wall_base_us;  /* unix time at the world's start, with this host's error */
    i64 wall_steps_us; /* sum of all steps so far */
    i64 wall_wrong_us; /* and this: not 0 for a few nodes only (walls.h) */
};

/* drift_ppm_max: the rho that leases are proven for. wall_error_us_max: offset of the wall clock. */
void clocks_init(struct clocks *c, struct prng *p, u64 drift_ppm_max, u64 wall_error_us_max);

/* From the world's start the monotonic clock runs wrong by up to so much. */
void clocks_skew(struct clocks *c, struct prng *p, u64 skew_ppm_max);

/* From now on the monotonic clock stands still for so long, as seen when that is over. */
void clocks_stop(struct clocks *c, nanos world_time, nanos lasts);

nanos clocks_mono(const struct clocks *c, nanos world_time);
u64 clocks_wall_us(const struct clocks *c, nanos world_time);

/* The first world time at which the monotonic clock shows `mono`; NANOS_NEVER stays itself. */
nanos clocks_when(const struct clocks *c, nanos mono);
