#include "server/series/demand.h"

#include "algorithms/statistics/median.h"
#include "base/assert.h"

#include <math.h>

enum {
    MINUTE_MS = 60 * 1000,
    DAY_MS = 24 * 60 * MINUTE_MS,
    WEEK = 7,
    DAYS = 2 * WEEK,
    MARGIN_MS = 10 * MINUTE_MS, /* a coarse sample has the time of its end */
    GAP_MS_MAX = 15 * MINUTE_MS,
    DAY_SAMPLES_MIN = 120,    /* of 144 */
    DAYS_TO_DROP_OUTLIER = 5, /* so many include at least three working days */
    WEEKLY_GROWTH_PAIRS_MIN = 3,
    WEEKLY_GROWTH_MAX = 2,
};

static double value_at(const struct series_history *h, enum series_id id, u64 number)
{
    const struct series_sample *s = series_history_at(h, SERIES_FINE, number);

    return s ? s->values[id] : NAN;
}

double demand_recent_peak(const struct series_history *h, enum series_id id, u64 window_ms)
{
    u64 newest = h->newest[SERIES_FINE];
    const struct series_sample *latest = series_history_at(h, SERIES_FINE, newest);
    double sum = 0, peak = NAN;
    int known = 0;

    /* The mean that ends at sample n + DEMAND_MEAN_SAMPLES - 1 moves back in time. */
    for (u64 back = 0; latest && back < newest; back++) {
        u64 n = newest - back;
        double enters = value_at(h, id, n), leaves = value_at(h, id, n + DEMAND_MEAN_SAMPLES);
        sum += (isnan(enters) ? 0 : enters) - (isnan(leaves) ? 0 : leaves);
        known += (isnan(enters) ? 0 : 1) - (isnan(leaves) ? 0 : 1);
        if (back + 1 < DEMAND_MEAN_SAMPLES) continue;
        const struct series_sample *end = series_history_at(h, SERIES_FINE,
                                                            n + DEMAND_MEAN_SAMPLES - 1);
        if (!end || end->at_ms + window_ms < latest->at_ms) break;
        if (known >= DEMAND_MEAN_SAMPLES / 2) peak = fmax(peak, fmax(sum, 0) / known);
        if (isnan(peak)) break;
    }
    return peak;
}

struct day {
    double peak;      /* in the window: the time of day that is predicted, and its margins */
    u64 covered_ms;   /* from the window's start to the last sample before a gap */
    double sum;       /* of all 24 hours */
    u32 sample_count; /* likewise */
};

/* days[d] has the window of d + 1 days ago, and the 24 hours that began then. */
static void read_days(const struct series_history *h, u64 now_ms, u64 window_ms,
                      struct day days[DAYS])
{
    for (u64 n = series_history_first(h, SERIES_COARSE, SERIES_RING_SAMPLES);
         n <= h->newest[SERIES_COARSE]; n++) {
        const struct series_sample *s = series_history_at(h, SERIES_COARSE, n);
        if (!s || s->at_ms > now_ms || isnan(s->values[SERIES_CLUSTER_LOAD])) continue;
        double load = s->values[SERIES_CLUSTER_LOAD];
        u64 age_ms = now_ms - s->at_ms;
        if (age_ms / DAY_MS < DAYS) {
            days[age_ms / DAY_MS].sum += load;
            days[age_ms / DAY_MS].sample_count++;
        }
        u64 ago = (age_ms + DAY_MS - MARGIN_MS) / DAY_MS;
        u64 into_ms = ago * DAY_MS + MARGIN_MS - age_ms;
        if (!ago || ago > DAYS || into_ms > window_ms) continue;
        struct day *d = &days[ago - 1];
        d->peak = fmax(d->peak, load);
        if (into_ms <= d->covered_ms + GAP_MS_MAX) d->covered_ms = u64_max(d->covered_ms, into_ms);
    }
}

/* Each day is compared with the same day a week earlier, so a weekend is no trend. A fall is not
 * extrapolated. */
static double weekly_growth(const struct day days[DAYS])
{
    double ratios[WEEK];
    u32 count = 0;

    for (const struct day *d = days; d < days + WEEK; d++) {
        const struct day *before = d + WEEK;
        if (u64_min(d->sample_count, before->sample_count) >= DAY_SAMPLES_MIN && before->sum > 0)
            ratios[count++] = d->sum / d->sample_count / (before->sum / before->sample_count);
    }
    if (count < WEEKLY_GROWTH_PAIRS_MIN) return 1;
    return fmin(fmax(median_sort(ratios, count), 1), WEEKLY_GROWTH_MAX);
}

struct demand_prediction demand_predict(const struct series_history *h, u64 now_ms, u64 lead_ms)
{
    u64 window_ms = MARGIN_MS + lead_ms + MARGIN_MS;
    struct demand_prediction p = {};
    struct day days[DAYS] = {};
    double highest = 0, second = 0;
    u32 this_week = 0;

    assert(window_ms < DAY_MS);
    read_days(h, now_ms, window_ms, days);
    double growth = weekly_growth(days);
    for (u32 d = 0; d < DAYS; d++) {
        bool is_covered = days[d].covered_ms && days[d].covered_ms + GAP_MS_MAX >= window_ms;
        p.days += is_covered;
        if (d >= WEEK) continue;
        double peak = days[d].peak * pow(growth, (d + 1.0) / WEEK);
        this_week += is_covered;
        second = fmax(second, fmin(highest, peak));
        highest = fmax(highest, peak);
    }
    if (!this_week) p.days = 0; /* the week before only gives the trend */
    /* One unusual day does not size the next six, but it may be a weekly event. */
    p.peak = fmax(this_week >= DAYS_TO_DROP_OUTLIER ? second : highest,
                  days[WEEK - 1].peak * growth);
    return p;
}
