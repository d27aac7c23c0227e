#include "frontend/admin/series_json.h"

#include "server/node/series.h"
#include "server/series/recorder.h"

enum { PAGE_VALUES = 10000 }; /* about a millisecond of the event loop */

static bool take_resolution(struct admin_request *r, enum series_resolution *out)
{
    str text = admin_param(r->params, "resolution");

    *out = str_equal(text, STR("coarse")) ? SERIES_COARSE : SERIES_FINE;
    if (!text.at || *out == SERIES_COARSE || str_equal(text, STR("fine"))) return true;
    admin_refuse(r->reply, 400, "INVALID", "resolution must be fine or coarse");
    return false;
}

static bool take_series(struct admin_request *r, u64 *ids)
{
    for (str list = admin_param(r->params, "series"); list.len;) {
        const u8 *comma = memchr(list.at, ',', list.len);
        str name = str_from(list.at, comma ? (size_t)(comma - list.at) : list.len);
        enum series_id id = series_find(name);
        if (id == SERIES_COUNT) {
            admin_refuse(r->reply, 404, "NOSUCH",
                         "there is no series %.*s; quorate metrics lists them", STR_ARG(name));
            return false;
        }
        *ids |= (u64)1 << id;
        size_t taken = name.len + (comma != NULL);
        list = str_from(list.at + taken, list.len - taken);
    }
    return true;
}

void admin_get_history(struct admin_request *r)
{
    const struct node_config *config = &r->door->self->config;
    struct series_query query = {.values_max = PAGE_VALUES};
    struct buf *out = &r->reply->body;
    u64 seconds;

    if (!take_resolution(r, &query.resolution) || !take_series(r, &query.ids) ||
        !admin_take_number(r, "after", INT64_MAX, 0, &query.after) ||
        !admin_take_number(r, "seconds", UINT32_MAX, UINT32_MAX, &seconds))
        return;
    u64 now_ms = node_time_us(r->door->node) / 1000;
    u64 interval_ms = config->history_interval / NANOS_MS;
    query.since_ms = now_ms - u64_min(now_ms, seconds * 1000);
    r->reply->type = "application/json";
    buf_printf(out, "{\"node\":%u,\"interval-ms\":%lu", config->self,
               interval_ms * (query.resolution == SERIES_COARSE ? SERIES_FINE_PER_COARSE : 1));
    series_history_put_json(&node_series(r->door->node)->history, &query, out);
    buf_append_text(out, "}\n");
}

void admin_get_forecast(struct admin_request *r)
{
    const struct series_recorder *series = node_series(r->door->node);
    struct buf *out = &r->reply->body;

    r->reply->type = "application/json";
    buf_printf(out, "{\"node\":%u", r->door->self->config.self);
    forecast_put_json(&series->forecast, out);
    sizing_report_put_json(&series->report, out);
    sizing_put_json(&series->sizing, out);
    buf_append_text(out, "}\n");
}
