/* The recent and the expected peak of a load, from the metric history. The reasons for the method
 * are in docs/design/observability.md. */
#pragma once

#include "server/series/history.h"

enum { DEMAND_MEAN_SAMPLES = 30 }; /* five minutes: a shorter burst counts by its share of them */

/* The highest moving mean of the series in the last `window_ms`. NAN: the newest mean is unknown. */
double demand_recent_peak(const struct series_history *h, enum series_id id, u64 window_ms);

struct demand_prediction {
    double peak; /* 0 without any history of this time of day */
    u32 days;    /* earlier days whose history of this time of day has no gap; at most 14 */
};

/* The peak of `cluster-load` between `now_ms` and `lead_ms` later, which is less than a day. */
struct demand_prediction demand_predict(const struct series_history *h, u64 now_ms, u64 lead_ms);
