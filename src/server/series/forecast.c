#include "server/series/forecast.h"

#include "server/self/metric.h"
#include "wire/json/json.h"

#include <math.h>

enum { HOUR_MS = 3600 * 1000, AHEAD_HOURS = 24 };

#define CENTURY_SECONDS 3155760000.0

static const struct {
    enum series_id used, limit;
} resources[FORECAST_RESOURCES] = {
    {SERIES_DISK, SERIES_DISK_LIMIT},
    {SERIES_MEMORY, SERIES_MEMORY_LIMIT},
    {SERIES_INDEX_MEMORY, SERIES_INDEX_MEMORY_LIMIT},
    {SERIES_CONNECTIONS, SERIES_CONNECTIONS_LIMIT},
    {SERIES_HINTS, SERIES_HINTS_LIMIT},
    {SERIES_CHUNK_DISK, SERIES_CHUNK_DISK_LIMIT},
};

static struct trend fit(const struct series_history *h, enum series_id id, u64 now_ms)
{
    double minima[FORECAST_HOURS];

    for (u32 i = 0; i < FORECAST_HOURS; i++) minima[i] = NAN;
    for (u64 n = series_history_first(h, SERIES_COARSE, SERIES_RING_SAMPLES);
         n <= h->newest[SERIES_COARSE]; n++) {
        const struct series_sample *s = series_history_at(h, SERIES_COARSE, n);
        if (!s || s->at_ms > now_ms || (now_ms - s->at_ms) / HOUR_MS >= FORECAST_HOURS) continue;
        double *minimum = &minima[FORECAST_HOURS - 1 - (now_ms - s->at_ms) / HOUR_MS];
        *minimum = fmin(*minimum, s->values[id]);
    }
    return trend_fit(minima, FORECAST_HOURS);
}

/* A fit takes about a millisecond, so the resources take turns after each coarse sample. */
void forecast_update(struct forecast *f, const struct series_history *h,
                     const struct series_sample *latest)
{
    for (u32 i = 0; i < FORECAST_RESOURCES; i++) {
        f->resources[i].used = latest->values[resources[i].used];
        f->resources[i].limit = latest->values[resources[i].limit];
        if (!f->is_fitted || latest->number % SERIES_FINE_PER_COARSE == i)
            f->resources[i].trend = fit(h, resources[i].used, latest->at_ms);
    }
    f->data_bytes = latest->values[SERIES_DATA];
    f->is_fitted = true;
}

u64 forecast_seconds(double used, double limit, double growth_per_hour)
{
    return (u64)fmin(fmax(limit - used, 0) / growth_per_hour * 3600, CENTURY_SECONDS);
}

static bool is_measured(const struct forecast *f, u32 i)
{
    return f->resources[i].used >= 0 && f->resources[i].limit > 0;
}

static bool has_history(const struct trend *t) { return t->points >= FORECAST_HOURS_MIN; }
static bool is_growing(const struct trend *t) { return has_history(t) && t->low > 0; }

double forecast_growth_per_hour(const struct forecast *f, enum series_id used)
{
    for (u32 i = 0; i < FORECAST_RESOURCES; i++)
        if (resources[i].used == used && is_growing(&f->resources[i].trend))
            return f->resources[i].trend.slope;
    return 0;
}

static u64 seconds_at(const struct forecast *f, u32 i, double growth_per_hour)
{
    return forecast_seconds(f->resources[i].used, f->resources[i].limit, growth_per_hour);
}

void forecast_put_metrics(const struct forecast *f, struct buf *out)
{
    metric_head(out, "forecast_seconds", "gauge",
                "Time until the resource reaches its limit; +Inf without a rising trend, NaN with "
                "too little history.");
    for (u32 i = 0; i < FORECAST_RESOURCES; i++) {
        const struct trend *t = &f->resources[i].trend;
        if (!is_measured(f, i)) continue;
        buf_printf(out, "quorate_forecast_seconds{resource=\"%s\"} ",
                   series_table[resources[i].used].name);
        if (is_growing(t))
            buf_printf(out, "%lu\n", seconds_at(f, i, t->slope));
        else
            buf_append_text(out, has_history(t) ? "+Inf\n" : "NaN\n");
    }
    metric_head(out, "forecast_utilization_ratio", "gauge",
                "Expected use of the resource in 24 hours, as a share of its limit; the present "
                "share without a rising trend.");
    for (u32 i = 0; i < FORECAST_RESOURCES; i++) {
        const struct trend *t = &f->resources[i].trend;
        double expected = f->resources[i].used + (is_growing(t) ? t->slope * AHEAD_HOURS : 0);
        if (is_measured(f, i))
            buf_printf(out, "quorate_forecast_utilization_ratio{resource=\"%s\"} %.4f\n",
                       series_table[resources[i].used].name, expected / f->resources[i].limit);
    }
}

static void put_resource(const struct forecast *f, u32 i, struct buf *out)
{
    const struct series_info *info = &series_table[resources[i].used];
    const struct trend *t = &f->resources[i].trend;
    const char *state = is_growing(t)    ? "growing"
                        : has_history(t) ? "no trend"
                                         : "too little history";
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "resource", str_of(info->name));
    json_put_text(out, &first, "unit", str_of(series_unit_names[info->unit]));
    json_put_number(out, &first, "used", (u64)f->resources[i].used);
    json_put_number(out, &first, "limit", (u64)f->resources[i].limit);
    json_put_number(out, &first, "hours", t->points);
    json_put_text(out, &first, "state", str_of(state));
    if (is_growing(t)) {
        buf_printf(out, ",\"growth-per-hour\":%.9g,\"growth-min\":%.9g,\"growth-max\":%.9g",
                   t->slope, t->low, t->high);
        json_put_number(out, &first, "seconds", seconds_at(f, i, t->slope));
        json_put_number(out, &first, "seconds-min", seconds_at(f, i, t->high));
        json_put_number(out, &first, "seconds-max", seconds_at(f, i, t->low));
    }
    buf_append_u8(out, '}');
}

void forecast_put_json(const struct forecast *f, struct buf *out)
{
    buf_printf(out, ",\"data-bytes\":%.0f,\"resources\":[", fmax(f->data_bytes, 0));
    for (u32 i = 0; i < FORECAST_RESOURCES; i++)
        if (is_measured(f, i)) put_resource(f, i, out);
    buf_append_u8(out, ']');
}
