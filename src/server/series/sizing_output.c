/* Reports and recommendations as JSON and as metrics. */
#include "server/self/metric.h"
#include "server/series/sizing.h"
#include "wire/json/json.h"

#include <math.h>
#include <stdlib.h>

static const char *const state_names[] = {
    [SIZING_OK] = "ok",
    [SIZING_SHORT_HISTORY] = "too little history",
    [SIZING_INCOMPLETE] = "nodes missing",
};

/* An unknown value has no member. */
static void put_load(struct buf *out, const char *name, double load)
{
    if (!isnan(load)) buf_printf(out, ",\"%s\":%.2f", name, load);
}

static double get_number(const struct json *j, u32 object, const char *name)
{
    str text = json_get_str(j, object, name);
    char digits[32] = "";

    if (!text.len || text.len >= sizeof digits) return NAN;
    mem_copy(digits, text.at, text.len);
    double number = strtod(digits, nullptr);
    return number >= 0 && number < 0x1p63 ? number : NAN;
}

void sizing_report_put_json(const struct sizing_report *r, struct buf *out)
{
    if (!r->is_known) return;
    buf_printf(out, ",\"report\":{\"days\":%u", r->prediction.days);
    put_load(out, "load", r->load);
    put_load(out, "load-peak", r->load_peak);
    put_load(out, "recent-peak", r->recent_peak);
    put_load(out, "predicted-peak", r->prediction.peak);
    for (u32 i = 0; i < SIZING_STORES; i++)
        buf_printf(out, ",\"%s\":{\"needed\":%.0f,\"room\":%.0f}", sizing_store_name(i),
                   r->stores[i].needed, r->stores[i].room);
    buf_append_u8(out, '}');
}

struct sizing_report sizing_report_parse(const struct json *forecast)
{
    u32 report = json_get(forecast, 0, "report");

    if (!report) return (struct sizing_report){};
    struct sizing_report r = {
        .load = get_number(forecast, report, "load"),
        .load_peak = get_number(forecast, report, "load-peak"),
        .recent_peak = get_number(forecast, report, "recent-peak"),
        .prediction = {get_number(forecast, report, "predicted-peak"),
                       (u32)json_get_u64(forecast, report, "days")},
    };
    r.is_known = !isnan(r.load + r.prediction.peak);
    for (u32 i = 0; i < SIZING_STORES; i++) {
        u32 store = json_get(forecast, report, sizing_store_name(i));
        r.stores[i].needed = get_number(forecast, store, "needed");
        r.stores[i].room = get_number(forecast, store, "room");
        r.is_known &= store && !isnan(r.stores[i].needed + r.stores[i].room);
    }
    return r;
}

void sizing_put_json(const struct sizing *s, struct buf *out)
{
    bool first = true;

    if (s->state == SIZING_NO_SAMPLE) return;
    buf_append_text(out, ",\"cluster\":{");
    json_put_number(out, &first, "recommended-nodes", s->recommended);
    json_put_number(out, &first, "nodes", s->cluster.nodes);
    json_put_text(out, &first, "reason", str_of(s->reason));
    json_put_text(out, &first, "state", str_of(state_names[s->state]));
    json_put_number(out, &first, "missing-nodes", s->missing);
    json_put_number(out, &first, "days", s->prediction.days);
    json_put_number(out, &first, "target", s->cluster.target);
    json_put_number(out, &first, "lead-seconds", s->cluster.lead_s);
    put_load(out, "load", s->missing ? NAN : s->load);
    put_load(out, "recent-peak", s->recent_peak);
    put_load(out, "predicted-peak", s->prediction.days ? s->prediction.peak : NAN);
    put_load(out, "busiest-node-peak", s->busiest_peak);
    buf_append_u8(out, '}');
}

static void put_ratio(struct buf *out, const char *period, double load)
{
    if (!isnan(load))
        buf_printf(out, "quorate_forecast_load_ratio{period=\"%s\"} %.4f\n", period, load / 100);
}

void sizing_put_metrics(const struct sizing *s, struct buf *out)
{
    bool is_known = s->state != SIZING_NO_SAMPLE;

    metric_head(out, "forecast_recommended_nodes", "gauge",
                "Nodes that the cluster needs for its data and its expected CPU load. Never below "
                "the present number while history or a node's figures are missing.");
    if (is_known) buf_printf(out, "quorate_forecast_recommended_nodes %u\n", s->recommended);
    metric_head(out, "forecast_load_ratio", "gauge",
                "CPU load of the cluster, where 1 is a fully busy node. The period is now, or "
                "recent or predicted for the peak of the last or the next forecast-lead.");
    if (!is_known) return;
    put_ratio(out, "now", s->missing ? NAN : s->load);
    put_ratio(out, "recent", s->recent_peak);
    put_ratio(out, "predicted", s->prediction.days ? s->prediction.peak : NAN);
}
