/* The Theil-Sen estimator: the median slope of all pairs of points. Outliers in up to 29% of the
 * points cannot move it far. */
#pragma once

#include "base/types.h"

struct trend {
    u32 points;
    double slope, low, high; /* per step, with its 95% confidence interval; 0 below two points */
};

/* `values` are one step apart, and NaN is a gap. Takes time and memory in the square of `count`. */
struct trend trend_fit(const double *values, u32 count);
