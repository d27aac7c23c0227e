/* Turns the node's periodic readings into its metric history, anomalies and forecast.
 *
 *     if (now >= r->next_at) series_recorder_add(r, &reading, at_ms);
 */
#pragma once

#include "server/series/anomalies.h"
#include "server/series/file.h"
#include "server/series/forecast.h"
#include "server/series/sizing.h"

struct series_recorder {
    struct self *self;
    nanos next_at;
    struct series_history history;
    struct series_writer writer;
    struct anomalies anomalies;
    struct forecast forecast;
    bool wants_sizing; /* there is a sample that `report` does not cover */
    struct sizing_report report;
    struct sizing sizing; /* whoever collects the reports of all nodes sets it */
    bool has_previous;
    struct series_reading previous;
};

/* Blocks: reads the file. */
void series_recorder_init(struct series_recorder *r, struct self *self);
void series_recorder_done(struct series_recorder *r);
void series_recorder_add(struct series_recorder *r, const struct series_reading *reading,
                         u64 at_ms);
/* Updates `report`, if r->wants_sizing. */
void series_recorder_begin_sizing(struct series_recorder *r, u64 lead_s);
void series_recorder_put_metrics(const struct series_recorder *r, struct buf *out);
