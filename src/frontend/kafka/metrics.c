/* What the Kafka frontend adds to /metrics and /v1/local. */
#include "frontend/kafka/listener.h"
#include "server/self/metric.h"

#define COUNTER(field, name, help)                                                                 \
    {                                                                                              \
        "kafka_" name "_total", help, offsetof(struct kafka_stats, field)                          \
    }

static const struct {
    const char *name, *help;
    size_t offset;
} counters[] = {
    COUNTER(accepted, "connections_accepted", "Kafka connections that were accepted."),
    COUNTER(rejected, "connections_rejected",
            "Kafka connections refused at --clients-max, or while the node had no cluster map."),
    COUNTER(idle_closed, "connections_idle_closed",
            "Kafka connections closed after --kafka-idle-timeout."),
    COUNTER(malformed, "bad_requests",
            "Kafka requests that closed their connection: malformed, too large or unsupported."),
    COUNTER(bytes_in, "received_bytes", "Bytes of Kafka requests."),
    COUNTER(bytes_out, "sent_bytes", "Bytes of Kafka responses."),
    COUNTER(produced_batches, "produced_batches", "Record batches that were acknowledged."),
    COUNTER(produced_records, "produced_records", "Records in acknowledged batches."),
    COUNTER(produced_bytes, "produced_bytes", "Bytes of acknowledged batches."),
    COUNTER(refused_batches, "refused_batches",
            "Record batches that were refused and not written."),
    COUNTER(unknown_batches, "unknown_batches",
            "Record batches that timed out and may have been written."),
    COUNTER(fetched_bytes, "fetched_bytes", "Bytes of record batches in Fetch responses."),
    COUNTER(follower_fetches, "follower_fetches", "Reads for a Fetch that a follower served."),
    COUNTER(throttled, "throttled_requests", "Kafka requests that exceeded a quota."),
};

static void put_apis(const struct kafka_frontend *f, struct buf *out)
{
    metric_head(out, "kafka_requests_total", "counter", "Kafka requests, by API.");
    for (i32 key = 0; key < KAFKA_API_KEYS; key++)
        if (f->handlers[key])
            buf_printf(out, "quorate_kafka_requests_total{api=\"%s\"} %llu\n",
                       kafka_schema_of(key)->name, (unsigned long long)f->stats.apis[key].requests);
    metric_head(out, "kafka_request_seconds_total", "counter",
                "Time from the start of Kafka requests to their responses, by API.");
    for (i32 key = 0; key < KAFKA_API_KEYS; key++)
        if (f->handlers[key])
            buf_printf(out, "quorate_kafka_request_seconds_total{api=\"%s\"} %.6f\n",
                       kafka_schema_of(key)->name, (double)f->stats.apis[key].time / NANOS_SEC);
}

void kafka_put_metrics(const void *door, struct buf *out)
{
    const struct kafka_frontend *f = door;

    if (!f->routes) return;
    metric_gauge(out, "kafka_connections", "Open Kafka connections.", f->admission.count);
    for (u32 i = 0; i < ARRAY_LEN(counters); i++) {
        u64 value;
        mem_copy(&value, (const u8 *)&f->stats + counters[i].offset, sizeof value);
        metric_counter(out, counters[i].name, counters[i].help, value);
    }
    put_apis(f, out);
    for (const struct kafka_service *const *s = kafka_services; *s; s++)
        if ((*s)->metrics) (*s)->metrics(f, out);
}

static void put_listeners(const struct kafka_frontend *f, struct buf *out)
{
    buf_append_text(out, ",\"listeners\":[");
    for (u32 i = 0; i < f->listener_count; i++) {
        const struct kafka_listener *l = &f->listeners[i];
        buf_printf(out,
                   "%s{\"name\":\"%s\",\"port\":%u,\"requires-tls\":%s,\"has-anonymous-user\":%s}",
                   i ? "," : "", l->name, l->port, l->requires_tls ? "true" : "false",
                   l->anonymous_user ? "true" : "false");
    }
    buf_append_text(out, "]");
}

void kafka_put_status(const void *door, struct buf *out)
{
    const struct kafka_frontend *f = door;

    if (!f->routes) return;
    buf_printf(out,
               ",\"kafka\":{\"port\":%u,\"connections\":%u,\"requests\":%llu,"
               "\"produced-bytes\":%llu,\"fetched-bytes\":%llu",
               f->listeners[0].socket.port, f->admission.count,
               (unsigned long long)f->stats.requests, (unsigned long long)f->stats.produced_bytes,
               (unsigned long long)f->stats.fetched_bytes);
    for (const struct kafka_service *const *s = kafka_services; *s; s++)
        if ((*s)->status) (*s)->status(f, out);
    put_listeners(f, out);
    buf_append_text(out, "}");
}
