/* Turns the node's periodic readings into its metric history, anomalies and forecast.
 *
 *     if (now >= r->next_at) series_recorder_add(r, &reading, at_ms);
 */
#pragma once

#include "server/series/anomalies.h"
#include "server/series/file.h"
#include "server/series/forecast.h"

struct series_recorder {
    struct self *self;
    nanos next_at;
    struct series_history history;
    struct series_writer writer;
    struct anomalies anomalies;
    struct forecast forecast;
    bool has_previous;
    struct series_reading previous;
};

/* Blocks: reads the file. */
void series_recorder_init(struct series_recorder *r, struct self *self);
void series_recorder_done(struct series_recorder *r);
void series_recorder_add(struct series_recorder *r, const struct series_reading *reading,
                         u64 at_ms);
void series_recorder_put_metrics(const struct series_recorder *r, struct buf *out);
