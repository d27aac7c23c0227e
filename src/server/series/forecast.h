/* When a node's resources will reach their limits, by a line through the hourly minima of the last
 * week. */
#pragma once

#include "algorithms/statistics/trend.h"
#include "server/series/history.h"

enum { FORECAST_RESOURCES = 6, FORECAST_HOURS = 7 * 24, FORECAST_HOURS_MIN = 6 };

struct forecast { /* zero is empty */
    bool is_fitted;
    double data_bytes; /* in the latest sample */
    struct {
        double used, limit; /* in the latest sample */
        struct trend trend; /* per hour */
    } resources[FORECAST_RESOURCES];
};

/* `latest` is the sample that was just added to `h`. */
void forecast_update(struct forecast *f, const struct series_history *h,
                     const struct series_sample *latest);
void forecast_put_metrics(const struct forecast *f, struct buf *out);
void forecast_put_json(const struct forecast *f, struct buf *out); /* members, each after a comma */

/* Of the resource whose use is the series `used`; 0 without a rising trend. */
double forecast_growth_per_hour(const struct forecast *f, enum series_id used);

/* For a growth above 0; at most a century. */
u64 forecast_seconds(double used, double limit, double growth_per_hour);
