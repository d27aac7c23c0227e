/* Metrics in Prometheus's text format: `name` without the prefix "quorate_". */
#pragma once

#include "base/buf.h"
#include "base/timings.h"

void metric_gauge(struct buf *out, const char *name, const char *help, u64 value);
void metric_counter(struct buf *out, const char *name, const char *help, u64 value);
void metric_seconds(struct buf *out, const char *name, const char *help, nanos value); /* a gauge */

/* Of several lines: the head once, then each line. */
void metric_head(struct buf *out, const char *name, const char *type, const char *help);
/* The lines of a histogram; `labels` like `kind="write"`, or empty. */
void metric_timings(struct buf *out, const char *name, str labels, const struct timings *t);
/* The same with another prefix than "quorate_". */
void metric_prefixed_timings(struct buf *out, const char *prefix, const char *name, str labels,
                             const struct timings *t);
/* A label's value from any bytes, as UTF-8 with %XX. Two texts never give the same value. */
void metric_put_label(str text, struct buf *out);
