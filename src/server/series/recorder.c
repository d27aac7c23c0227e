#include "server/series/recorder.h"

#include "server/self/metric.h"

#include <math.h>

void series_recorder_init(struct series_recorder *r, struct self *self)
{
    *r = (struct series_recorder){.self = self};
    series_history_init(&r->history);
    if (self->config.has_no_history)
        r->next_at = NANOS_NEVER;
    else
        series_file_load(self->env, &r->history);
    series_writer_init(&r->writer, self->env, &r->history);
    anomalies_init(&r->anomalies, &r->history, self->config.history_interval);
}

void series_recorder_done(struct series_recorder *r)
{
    series_writer_done(&r->writer);
    series_history_done(&r->history);
}

void series_recorder_add(struct series_recorder *r, const struct series_reading *reading, u64 at_ms)
{
    nanos interval = r->self->config.history_interval;
    float values[SERIES_COUNT];

    /* A late reading does not delay the next ones, and a pause is not made up for. */
    bool is_on_schedule = r->has_previous && reading->at < r->next_at + interval / 2;
    r->next_at = (is_on_schedule ? r->next_at : reading->at) + interval;
    series_derive(r->has_previous ? &r->previous : NULL, reading, values);
    /* The sum of the previous round, because the other nodes are asked after a sample. */
    bool has_sum = r->sizing.state != SIZING_NO_SAMPLE && !r->sizing.missing && !r->wants_sizing;
    values[SERIES_CLUSTER_LOAD] = has_sum ? (float)r->sizing.load : NAN;
    r->wants_sizing = reading->processors > 0;
    r->previous = *reading;
    r->has_previous = true;
    const struct series_sample *sample = series_history_add(&r->history, at_ms, values);
    anomalies_step(&r->anomalies, r->self, sample);
    forecast_update(&r->forecast, &r->history, sample);
    if (!self_is_full(r->self)) series_writer_save(&r->writer, &r->history);
}

void series_recorder_begin_sizing(struct series_recorder *r, u64 lead_s)
{
    assert(r->wants_sizing);
    r->wants_sizing = false;
    r->report = sizing_report_of(&r->history, &r->forecast, r->previous.fragment_bytes, lead_s);
}

void series_recorder_put_metrics(const struct series_recorder *r, struct buf *out)
{
    metric_counter(out, "history_write_failures_total",
                   "Failed writes of the metric history to the file `metrics`.",
                   r->writer.failures);
    anomalies_put_metrics(&r->anomalies, out);
    forecast_put_metrics(&r->forecast, out);
    sizing_put_metrics(&r->sizing, out);
}
