/* See stats.h. */
#include "frontend/redis/stats.h"

#include "frontend/redis/door_state.h"
#include "server/self/metric.h"

void redis_door_count_limit(struct redis_door *d, enum limit_id id)
{
    admission_count_limit(d->admission, id);
}

void redis_door_count_error(struct redis_door *d, str reply)
{
    struct redis_stats *s = &d->stats;
    size_t len = 0;
    enum limit_id limit = limit_of_error(reply);

    s->errors++;
    if (UNLIKELY(limit != LIMIT_NONE)) redis_door_count_limit(d, limit);
    while (1 + len < reply.len && len + 1 < sizeof s->error_names[0].name &&
           reply.at[1 + len] > ' ')
        len++;
    u32 at = 0;
    while (at < s->error_name_count &&
           !str_equal(str_of(s->error_names[at].name), str_from(reply.at + 1, len)))
        at++;
    if (at == ERROR_NAMES_MAX) return;
    if (at == s->error_name_count)
        memcpy(s->error_names[s->error_name_count++].name, reply.at + 1, len);
    s->error_names[at].count++;
}

void redis_stats_reset(struct redis_door *d)
{
    d->stats = (struct redis_stats){.rate.at = d->stats.rate.at};
    redis_calls_reset(&d->calls);
}

static u64 per_second(u64 now, u64 before, nanos since)
{
    return (now - before) * NANOS_SEC / since;
}

struct redis_rate redis_stats_rate(const struct redis_stats *s, nanos now)
{
    const struct redis_rate *before = &s->rate.until;
    nanos since = now - s->rate.at;

    if (since < NANOS_SEC) return s->rate.latest;
    return (struct redis_rate){.commands = per_second(s->commands, before->commands, since),
                               .bytes_in = per_second(s->bytes_in, before->bytes_in, since),
                               .bytes_out = per_second(s->bytes_out, before->bytes_out, since)};
}

/* Once a second. */
void redis_stats_turn(struct redis_door *d)
{
    struct redis_stats *s = &d->stats;
    nanos now = d->self->now;

    if (now < s->rate.at + NANOS_SEC) return;
    if (s->rate.at) s->rate.latest = redis_stats_rate(s, now);
    s->rate.at = now;
    s->rate.until = (struct redis_rate){s->commands, s->bytes_in, s->bytes_out};
    s->memory_peak = u64_max(s->memory_peak, node_memory_used(d->node));
}

/* ---- for who asks ---- */

/* The greatest use of any single connection. */
static void see_clients(const struct redis_door *d, struct limits_now *out)
{
    struct limit_now *requests = &out->at[LIMIT_CLIENT_PIPELINE_REQUESTS],
                     *bytes = &out->at[LIMIT_CLIENT_PIPELINE_BYTES],
                     *unread = &out->at[LIMIT_CLIENT_UNREAD];

    limit_see(requests, PIPELINE_DEPTH_MAX, 0);
    limit_see(bytes, PIPELINE_BYTES_MAX, 0);
    limit_see(unread, OUTPUT_PAUSE_BYTES, 0);
    LIST_EACH(at, &d->frontend.connections)
    {
        const struct client *c = CONTAINER_OF(at, struct client, admission.link);
        requests->use = u64_max(requests->use, c->queue.count);
        bytes->use = u64_max(bytes->use, size_max(c->queue.request_bytes,
                                                  c->queue.held_bytes + c->queue.reply_room));
        unread->use = u64_max(unread->use, c->stream.out.len);
    }
    limit_see(&out->at[LIMIT_CLIENT_UNREAD_DROP], OUTPUT_DROP_BYTES + d->config->value_bytes_max,
              unread->use);
}

void redis_door_limits(const void *door, struct limits_now *out)
{
    const struct redis_door *d = door;
    size_t request = d->config->value_bytes_max + REQUEST_ROOM_BYTES;

    see_clients(d, out);
    out->at[LIMIT_CLIENT_PUSH].value = d->push.drop;
    limit_see(&out->at[LIMIT_CLIENT_PREFIXES], TRACKING_PREFIXES_MAX, d->tracking.longest_prefixes);
    out->at[LIMIT_CLIENT_VALUE].value = d->config->value_bytes_max;
    out->at[LIMIT_CLIENT_REQUEST].value = request;
    out->at[LIMIT_CLIENT_TRANSACTION].value = request;
}

void redis_door_counts(const void *door, struct door_counts *out)
{
    const struct redis_door *d = door;
    const struct redis_stats *s = &d->stats;

    *out = (struct door_counts){.connected = d->frontend.count,
                                .commands = s->commands,
                                .bytes_in = s->bytes_in,
                                .bytes_out = s->bytes_out};
}

void redis_door_metrics(const void *door, struct buf *out)
{
    const struct redis_door *d = door;
    const struct redis_stats *s = &d->stats;

    metric_gauge(out, "redis_connected_clients", "Redis connections open.", d->frontend.count);
    metric_counter(out, "redis_connections_total", "Redis connections accepted.", s->accepted);
    metric_counter(out, "redis_rejected_total", "Redis connections refused at the limit.",
                   s->rejected);
    metric_counter(out, "redis_commands_total", "Redis commands received.", s->commands);
    metric_counter(out, "redis_in_bytes_total", "Bytes from Redis clients.", s->bytes_in);
    metric_counter(out, "redis_out_bytes_total", "Bytes to Redis clients.", s->bytes_out);
    metric_counter(out, "redis_protocol_errors_total", "Connections closed for malformed input.",
                   s->protocol_errors);
    metric_counter(out, "redis_too_big_total",
                   "Requests that the Redis frontend refused with TOOBIG.", s->too_big);
    metric_counter(
        out, "redis_pipeline_pauses_total",
        "Times reading from a connection paused because it had too many requests in flight.",
        s->pipeline_pauses);
    metric_counter(
        out, "redis_output_pauses_total",
        "Times reading from a connection paused because the client did not read its replies.",
        s->output_pauses);
    metric_counter(
        out, "redis_gateway_pauses_total",
        "Times reading from a connection paused because the node had too many requests in flight.",
        s->gateway_pauses);
    metric_counter(out, "redis_output_dropped_total",
                   "Connections dropped because the client did not read its replies.",
                   s->output_dropped);
    metric_counter(out, "redis_pushes_dropped_total",
                   "Connections dropped because the subscriber read its messages too slowly.",
                   s->pushes_dropped);
    metric_counter(out, "redis_input_waits_total", "Large requests that waited for memory.",
                   s->input_waits);
    metric_counter(out, "redis_input_dropped_total",
                   "Connections dropped because they held memory and sent nothing.",
                   s->input_dropped);
    metric_counter(out, "redis_transactions_refused_total",
                   "MULTI transactions refused because transactions held too much memory.",
                   s->transactions_refused);
}
