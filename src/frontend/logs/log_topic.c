/* The node's ring of log lines is the only queue. One batch is under way at a time, and its lines
 * count as copied when the partition has acknowledged them. Lines that the ring overwrites before
 * that are counted as dropped. This file logs nothing, so it cannot feed itself. */
#include "frontend/logs/log_topic.h"

#include "model/core/topics.h"
#include "model/topic/reply.h"
#include "model/topic/request.h"
#include "replica/machine/entry.h"
#include "runtime/env/log_ring.h"
#include "server/gateway/gateway.h"
#include "server/map/map.h"
#include "server/node/node.h"
#include "server/self/metric.h"
#include "wire/json/json.h"
#include "wire/kafka/compression.h"

#include <stdio.h>

/* The node wakes more often than this for its STATUS frames, so no deadline is needed. */
#define EVERY (500 * NANOS_MS)

enum { BATCH_BYTES_MAX = 512 * KIB, RECORD_OVERHEAD_BYTES = 48 };

struct log_topic {
    struct node *node;
    const struct self *self;
    nanos next_at;
    u64 done_to;             /* the number of the last line that was copied or dropped */
    u64 sent_to;             /* the same if the request succeeds */
    struct gateway *gateway; /* NULL: no request is under way */
    struct gateway_request request;
    u64 copied, dropped, failures;
};

static void *make(struct node *n, u32 kind)
{
    struct log_topic *t = mem_zalloc(sizeof *t);

    (void)kind;
    t->node = n;
    t->self = node_self(n);
    t->next_at = t->self->config.log_topic[0] && t->self->env->logs ? 0 : NANOS_NEVER;
    return t;
}

static void free_door(void *door)
{
    struct log_topic *t = door;

    if (t->gateway) gateway_cancel(t->gateway, &t->request);
    mem_free(t);
}

/* ---- a batch ---- */

static void put_value(const struct log_topic *t, const struct log_line *line, u64 number,
                      struct buf *out)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", t->self->config.self);
    json_put_number(out, &first, "boot", t->self->identity.boot);
    json_put_number(out, &first, "line", number);
    json_put_number(out, &first, "at-ms", line->at_us / 1000);
    json_put_text(out, &first, "level", str_of(log_level_name(line->level)));
    json_put_text(out, &first, "text", line->text);
    buf_append_u8(out, '}');
}

static void drop_to(struct log_topic *t, u64 number)
{
    t->dropped += number - t->done_to;
    t->done_to = t->sent_to = number;
}

/* Takes the lines after t->done_to that fit, and sets t->sent_to. */
static void add_lines(struct log_topic *t, str lines, size_t bytes_max,
                      struct kafka_batch_builder *builder)
{
    struct reader rest = reader_of(lines);
    struct buf value = {0};
    char key[16];

    (void)snprintf(key, sizeof key, "%u", t->self->config.self);
    t->sent_to = t->done_to;
    for (struct log_line line; log_extract_next(&rest, &line);) {
        buf_clear(&value);
        put_value(t, &line, t->sent_to + 1, &value);
        size_t bytes = KAFKA_BATCH_HEADER_BYTES + builder->records.len + value.len;
        if (bytes + RECORD_OVERHEAD_BYTES <= bytes_max)
            kafka_batch_add(builder,
                            &(struct kafka_record){.offset = (i64)(t->sent_to++ - t->done_to),
                                                   .timestamp = (i64)(line.at_us / 1000),
                                                   .key = str_of(key),
                                                   .value = buf_str(&value)});
        else if (builder->records.len)
            break;
        else
            drop_to(t, t->done_to + 1); /* the topic takes no record of this size */
    }
    buf_done(&value);
}

static struct rcbuf *make_entry(struct kafka_batch_builder *builder, int codec,
                                bool log_append_time)
{
    struct topic_request request = {TOPIC_PRODUCE, .produce.log_append_time = log_append_time};
    struct buf batch = {0}, body = {0};

    request.produce.max_timestamp = builder->header.max_timestamp;
    kafka_batch_finish(builder, &batch);
    kafka_batch_shrink(&batch, codec, &(size_t){KAFKA_SHRINK_BUDGET});
    request.produce.batch = buf_str(&batch);
    topic_request_encode(&request, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_done(&batch);
    buf_done(&body);
    return entry;
}

/* After an unknown outcome the lines are sent again, and may be in the topic twice. */
static void on_reply(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct log_topic *t = CONTAINER_OF(request, struct log_topic, request);
    struct topic_reply written;

    t->gateway = NULL;
    if (reply->failed || reply->outcome.kind || topic_reply_decode(reply->bytes, &written) ||
        written.status != TOPIC_OK) {
        t->failures++;
        return;
    }
    t->copied += t->sent_to - t->done_to;
    t->done_to = t->sent_to;
}

static void send_lines(struct log_topic *t, str lines)
{
    const struct core *map = node_map(t->node) ? map_newest(node_map(t->node)) : NULL;
    const struct core_keyspace *k = map ? core_topic_named(map, str_of(t->self->config.log_topic))
                                        : NULL;
    const struct core_part *p =
        k ? core_topic_partition(k, (i32)((t->self->config.self - 1) % k->part_count)) : NULL;
    const struct partition *partition = p ? parts_way(node_parts(t->node), p->id) : NULL;
    struct kafka_batch_builder builder = {.header = KAFKA_BATCH_NO_PRODUCER};

    if (!partition || !partition->gateway) {
        t->failures++;
        return;
    }
    size_t bytes_max = core_topic_batch_bytes_max(map, k);
    add_lines(t, lines, size_min(bytes_max, BATCH_BYTES_MAX), &builder);
    if (!builder.records.len) return;
    t->gateway = partition->gateway;
    t->request = (struct gateway_request){
        .kind = GATEWAY_WRITE,
        .entry = make_entry(&builder, core_topic_codec(map, k),
                            core_topic_setting(map, k, CORE_TOPIC_LOG_APPEND_TIME)),
        .done = on_reply};
    gateway_submit(t->gateway, &t->request);
}

static bool turn(void *door)
{
    struct log_topic *t = door;
    u64 count = 0;

    if (t->self->now < t->next_at || t->gateway) return false;
    t->next_at = t->self->now + EVERY;
    struct log_extract extract = log_ring_read(t->self->env->logs, t->done_to, 0);
    struct reader lines = reader_of(buf_str(&extract.lines));
    for (struct log_line line; log_extract_next(&lines, &line);) count++;
    drop_to(t, extract.newest - count);
    if (count) send_lines(t, buf_str(&extract.lines));
    buf_done(&extract.lines);
    return false;
}

static void put_metrics(const void *door, struct buf *out)
{
    const struct log_topic *t = door;

    if (!t->self->config.log_topic[0]) return;
    metric_counter(out, "log_topic_lines_total", "Log lines that were copied to --log-topic.",
                   t->copied);
    metric_counter(out, "log_topic_dropped_lines_total",
                   "Log lines that were overwritten before they were copied, or were too large.",
                   t->dropped);
    metric_counter(out, "log_topic_failures_total",
                   "Attempts to copy log lines that found no topic, or were not acknowledged.",
                   t->failures);
}

const struct door_ops log_topic_door_ops = {
    .name = "log-topic", .make = make, .free = free_door, .turn = turn, .metrics = put_metrics};
