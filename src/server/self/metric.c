#include "server/self/metric.h"

#include "base/percent.h"

#include <inttypes.h>

void metric_head(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_printf(out, "# HELP quorate_%s %s\n# TYPE quorate_%s %s\n", name, help, name, type);
}

static void head(struct buf *out, const char *name, const char *type, const char *help)
{
    metric_head(out, name, type, help);
    buf_printf(out, "quorate_%s ", name);
}

void metric_gauge(struct buf *out, const char *name, const char *help, u64 value)
{
    head(out, name, "gauge", help);
    buf_printf(out, "%" PRIu64 "\n", value);
}

void metric_counter(struct buf *out, const char *name, const char *help, u64 value)
{
    head(out, name, "counter", help);
    buf_printf(out, "%" PRIu64 "\n", value);
}

void metric_seconds(struct buf *out, const char *name, const char *help, nanos value)
{
    head(out, name, "gauge", help);
    buf_printf(out, "%.6f\n", (double)value / 1e9);
}

void metric_timings(struct buf *out, const char *name, str labels, const struct timings *t)
{
    metric_prefixed_timings(out, "quorate_", name, labels, t);
}

void metric_prefixed_timings(struct buf *out, const char *prefix, const char *name, str labels,
                             const struct timings *t)
{
    const char *comma = labels.len ? "," : "";
    u64 count = 0;

    for (u32 i = 0; i < TIMING_BOUNDS; i++) {
        count += t->buckets[i];
        buf_printf(out, "%s%s_bucket{%.*s%sle=\"%g\"} %" PRIu64 "\n", prefix, name, STR_ARG(labels),
                   comma, timing_bounds_us[i] / 1e6, count);
    }
    count += t->buckets[TIMING_BOUNDS];
    buf_printf(out, "%s%s_bucket{%.*s%sle=\"+Inf\"} %" PRIu64 "\n", prefix, name, STR_ARG(labels),
               comma, count);
    const char *open = labels.len ? "{" : "", *close = labels.len ? "}" : "";
    buf_printf(out, "%s%s_sum%s%.*s%s %.6f\n", prefix, name, open, STR_ARG(labels), close,
               (double)t->sum_us / 1e6);
    buf_printf(out, "%s%s_count%s%.*s%s %" PRIu64 "\n", prefix, name, open, STR_ARG(labels), close,
               count);
}

void metric_put_label(str text, struct buf *out)
{
    while (text.len) {
        u8 first = text.at[0];
        u32 len = first < 0x80 ? 1 : str_utf8(text);
        if (!len || first < ' ' || first == 0x7f || first == '%' || first == '"' || first == '\\')
            percent_append_escape(out, first);
        else
            buf_append(out, text.at, len);
        len += !len;
        text = str_from(text.at + len, text.len - len);
    }
}
