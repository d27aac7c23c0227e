/* See keyspace_metrics.h. Lines of one metric stand together, as the format asks (Prometheus text 0.0.4). */
#include "server/node/keyspace_metrics.h"

#include "server/self/metric.h"

#include <stdio.h>

static const struct {
    u32 per_mille;
    const char *name;
} quantiles[] = {{500, "0.5"}, {990, "0.99"}};

/* No two have the same, also where the map does not have them: not yet, or not any more. */
struct core_text keyspace_name(const struct core *map, u32 keyspace)
{
    const struct core_keyspace *k = map && core_cluster(map) ? core_keyspace(map, keyspace) : NULL;
    struct core_text name = {0};
    char text[32] = "default";

    if (k) return core_keyspace_label(k);
    if (keyspace != CORE_KEYSPACE_DEFAULT) snprintf(text, sizeof text, "number %u", keyspace);
    name.len = (u8)strlen(text);
    memcpy(name.bytes, text, name.len);
    return name;
}

void keyspace_put_label(struct buf *out, str name)
{
    buf_append_u8(out, '"');
    for (size_t i = 0; i < name.len; i++) {
        if (name.at[i] == '"' || name.at[i] == '\\') buf_append_u8(out, '\\');
        buf_append_u8(out, name.at[i]);
    }
    buf_append_u8(out, '"');
}

static void put_labels(struct buf *out, const struct core_text *keyspace, const char *kind)
{
    buf_clear(out);
    buf_append_text(out, "keyspace=");
    keyspace_put_label(out, core_str(keyspace));
    buf_printf(out, ",kind=\"%s\"", kind);
}

static void put_answered(struct buf *out, str labels, const struct latency *k, nanos now)
{
    (void)now;
    buf_printf(out, "quorate_requests_total{%.*s} %llu\n", STR_ARG(labels), (unsigned long long)k->answered);
}

static void put_refused(struct buf *out, str labels, const struct latency *k, nanos now)
{
    (void)now;
    for (u32 i = 0; i < LATENCY_REFUSALS; i++)
        if (k->refused[i])
            buf_printf(out, "quorate_requests_refused_total{%.*s,error=\"%s\"} %llu\n", STR_ARG(labels), latency_refusal_name(i),
                       (unsigned long long)k->refused[i]);
}

static void put_quantiles(struct buf *out, str labels, const struct latency *k, nanos now)
{
    struct histogram h;

    if (!recent_read(&k->took, now, &h)) return;
    for (size_t i = 0; i < ARRAY_LEN(quantiles); i++)
        buf_printf(out, "quorate_request_seconds{%.*s,quantile=\"%s\"} %.6f\n", STR_ARG(labels), quantiles[i].name,
                   (double)histogram_quantile(&h, quantiles[i].per_mille) / 1e6);
}

static void put_times(struct buf *out, str labels, const struct latency *k, nanos now)
{
    (void)now;
    metric_timings(out, "request_duration_seconds", labels, &k->took_ever);
}

void keyspace_metrics(const struct latencies *l, const struct core *map, nanos now, struct buf *out)
{
    static const struct {
        const char *name, *type, *help;
        void (*put)(struct buf *out, str labels, const struct latency *k, nanos now);
    } metrics[] = {
        {"requests_total", "counter",
         "Requests answered, by keyspace and kind: write, or the level of a read.", put_answered},
        {"requests_refused_total", "counter",
         "Requests that were refused or have an unknown outcome, by error prefix.", put_refused},
        {"request_seconds", "summary",
         "Request latency from dispatch to reply, as quantiles of the last minute.", put_quantiles},
        {"request_duration_seconds", "histogram", "Request latency from dispatch to reply.",
         put_times},
    };
    struct buf labels = {0};

    for (size_t m = 0; m < ARRAY_LEN(metrics); m++) {
        metric_head(out, metrics[m].name, metrics[m].type, metrics[m].help);
        for (u32 i = 0; i < l->count; i++) {
            struct core_text name = keyspace_name(map, l->items[i].id);
            for (u32 kind = 0; kind < LATENCY_KINDS; kind++) {
                const struct latency *k = l->items[i].kinds[kind];
                if (!k) continue;
                put_labels(&labels, &name, latency_kind_name((enum latency_kind)kind));
                metrics[m].put(out, buf_str(&labels), k, now);
            }
        }
    }
    buf_done(&labels);
}
