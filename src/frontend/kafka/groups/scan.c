/* Every few seconds a broker reads the groups that it coordinates. It deletes the offsets of deleted
 * topics, and computes the lag for the metrics from the end offsets of the partitions. */
#include "base/search.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"
#include "model/core/hidden.h"
#include "model/topic/reply.h"
#include "server/self/metric.h"

#include <inttypes.h>

#define SCAN_EVERY     (5 * NANOS_SEC)
#define PAUSE_PER_READ (2 * NANOS_MS) /* added, so that many partitions do not cost more CPU time */
#define PAUSE_PER_PAGE (20 * NANOS_MS) /* likewise for many groups */
#define READ_TIME      (2 * NANOS_SEC)
#define SERIES_MAX     10000
#define LISTED_MAX     (16 * MIB) /* bytes of groups and offsets that are kept for the metrics */
#define UNKNOWN        UINT64_MAX

struct kafka_group_scan {
    nanos next_at;            /* NANOS_NEVER: one is under way */
    struct buf members, lags; /* the samples of the latest scan */
    u64 omitted, cleanups;
};

struct pass {
    struct kafka_group_batch batch;
    struct buf listed[2]; /* of struct coordinator_listed: with members, and without */
    struct buf wanted;    /* the set of all partitions with a committed offset */
    u64 *ends;            /* by partition of `wanted` */
    u64 omitted, pages;
};

struct kafka_group_scan *kafka_group_scan_new(void)
{
    return mem_zalloc(sizeof(struct kafka_group_scan));
}

void kafka_group_scan_free(struct kafka_group_scan *scan)
{
    buf_done(&scan->members);
    buf_done(&scan->lags);
    mem_free(scan);
}

/* ---- metrics ---- */

static void begin_sample(const char *name, str group, struct buf *out)
{
    buf_printf(out, "quorate_kafka_consumer_group_%s{group=\"", name);
    metric_put_label(group, out);
    buf_append_u8(out, '"');
}

static u64 lag_of(const struct pass *pass, const struct coordinator_offset *o)
{
    str set = buf_str(&pass->wanted);
    u32 at;

    if (o->offset < 0) return 0;
    LOWER_BOUND(at, coordinator_set_count(set),
                coordinator_partition_compare(coordinator_set_at(set, at), &o->partition) < 0);
    u64 end = pass->ends[at];
    return end == UNKNOWN ? UNKNOWN : end - u64_min(end, (u64)o->offset);
}

/* A topic with an unknown end offset gets no sample. Returns the number of samples. */
static u32 put_lags(struct kafka_call *call, const struct coordinator_listed *group,
                    struct buf *out)
{
    struct reader offsets = reader_of(group->offsets);
    struct coordinator_offset o;
    u32 samples = 0;

    for (bool has_more = coordinator_offset_next(&offsets, &o); has_more;) {
        struct coordinator_partition first = o.partition;
        u64 total = 0;
        do {
            u64 lag = lag_of(call->state, &o);
            total = lag == UNKNOWN || total == UNKNOWN ? UNKNOWN : total + lag;
            has_more = coordinator_offset_next(&offsets, &o);
        } while (has_more && mem_equal(o.partition.topic, first.topic, sizeof first.topic));
        const struct core_keyspace *k = core_topic_with_id(kafka_map(call->frontend), first.topic);
        if (!k || total == UNKNOWN) continue;
        begin_sample("lag", group->group.id, out);
        buf_printf(out, ",topic=\"%.*s\"} %" PRIu64 "\n", STR_ARG(core_str(&k->name)), total);
        samples++;
    }
    return samples;
}

static void publish(struct kafka_call *call)
{
    struct kafka_group_scan *scan = call->frontend->groups->scan;
    const struct pass *pass = call->state;
    struct reader active = reader_of(buf_str(&pass->listed[0]));
    struct reader empty = reader_of(buf_str(&pass->listed[1]));
    struct coordinator_listed group;

    buf_done(&scan->members);
    buf_done(&scan->lags);
    scan->omitted = pass->omitted;
    for (u32 series = 0;
         coordinator_listed_next(&active, &group) || coordinator_listed_next(&empty, &group);) {
        scan->omitted += series >= SERIES_MAX;
        if (series >= SERIES_MAX) continue;
        begin_sample("members", group.group.id, &scan->members);
        buf_printf(&scan->members, "} %u\n", group.members);
        series += 1 + put_lags(call, &group, &scan->lags);
    }
    kafka_finish(call);
}

void kafka_group_scan_metrics(const struct kafka_frontend *f, struct buf *out)
{
    const struct kafka_group_scan *scan = f->groups->scan;

    metric_head(out, "kafka_consumer_group_members", "gauge",
                "Members of each consumer group that this node coordinates.");
    buf_append_str(out, buf_str(&scan->members));
    metric_head(out, "kafka_consumer_group_lag", "gauge",
                "Records after the committed offsets of such a group, by topic. Updated every 5 "
                "seconds, and more rarely with thousands of partitions.");
    buf_append_str(out, buf_str(&scan->lags));
    metric_gauge(out, "kafka_consumer_groups_omitted",
                 "Groups that these two metrics leave out, because they have 10,000 series.",
                 scan->omitted);
    metric_counter(out, "kafka_offset_cleanups_total",
                   "Times that this node removed the committed offsets of a deleted topic from a "
                   "partition of the coordinator.",
                   scan->cleanups);
}

/* ---- end offsets ---- */

static void on_end(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct topic_reply said;
    u64 *end = context;

    (void)call;
    if (!reply->error && !topic_reply_decode(reply->bytes, &said) && !said.status)
        *end = said.offsets.end;
}

static bool read_end(struct kafka_call *call, u32 index)
{
    struct kafka_frontend *f = call->frontend;
    struct pass *pass = call->state;
    const struct coordinator_partition *wanted = coordinator_set_at(buf_str(&pass->wanted), index);
    const struct core_keyspace *k = core_topic_with_id(kafka_map(f), wanted->topic);
    const struct core_part *p = k ? core_topic_partition(k, (i32)get_u32be(wanted->index)) : NULL;
    node_id leader = p ? kafka_leader_of(f, p).node : 0;

    pass->ends[index] = UNKNOWN;
    if (!leader || !kafka_node_is_alive(f, leader)) return false;
    struct buf *body = kafka_body(call);
    topic_request_encode(&(struct topic_request){.kind = TOPIC_DESCRIBE}, body);
    call->deadline = f->self->now + READ_TIME;
    kafka_read(call, p->id, KAFKA_LEASE_READ, buf_str(body), on_end, &pass->ends[index]);
    return true;
}

static void read_ends(struct kafka_call *call)
{
    struct pass *pass = call->state;

    coordinator_set_sort(&pass->wanted);
    u32 count = coordinator_set_count(buf_str(&pass->wanted));
    pass->ends = kafka_alloc(call, count, sizeof *pass->ends);
    kafka_group_each(call, count, read_end, publish);
}

/* ---- groups ---- */

struct partition_pass {
    u64 part;
    struct kafka_uuid forgotten[64]; /* in this page; the next pass forgets further topics */
    u32 forgotten_count;
};

/* The next scan repeats a write that has failed. */
static void on_forgotten(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    (void)context;
    call->frontend->groups->scan->cleanups += !reply->error;
}

static void forget_if_deleted(struct kafka_call *call, struct partition_pass *p, str group,
                              const struct coordinator_offset *o)
{
    struct coordinator_request request = {.kind = COORDINATOR_FORGET_TOPIC,
                                          .group = group,
                                          .forget.map_epoch = kafka_group_map_epoch(call)};
    const u8 *topic = o->partition.topic;
    const struct core_keyspace *k = kafka_listed_with_id(kafka_map(call->frontend), topic);

    if (!k) k = core_kept_topic_with_id(kafka_map(call->frontend), topic);
    if (k) request.forget.map_epoch = k->topic_since; /* a restore has brought the id back */
    if (p->forgotten_count == ARRAY_LEN(p->forgotten) || o->map_epoch >= request.forget.map_epoch)
        return;
    for (u32 i = 0; i < p->forgotten_count; i++)
        if (mem_equal(p->forgotten[i].bytes, topic, sizeof request.forget.topic)) return;
    mem_copy(p->forgotten[p->forgotten_count++].bytes, topic, sizeof request.forget.topic);
    mem_copy(request.forget.topic, topic, sizeof request.forget.topic);
    struct buf *body = kafka_body(call);
    coordinator_request_encode(&request, body);
    kafka_write(call, p->part, buf_str(body), on_forgotten, NULL);
}

static void read_page(struct kafka_call *call, struct partition_pass *p, str from);

static void on_page(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct pass *pass = call->state;
    struct partition_pass *p = context;
    struct coordinator_reply page;
    struct coordinator_listed group;
    struct coordinator_offset o;

    if (reply->error || coordinator_reply_decode(reply->bytes, &page)) return;
    p->forgotten_count = 0;
    pass->pages++;
    while (coordinator_listed_next(&page.body, &group)) {
        struct reader offsets = reader_of(group.offsets);
        struct buf *listed = &pass->listed[!group.members];
        bool is_kept = listed->len < LISTED_MAX;
        pass->omitted += !is_kept;
        if (is_kept) coordinator_listed_append(&group, listed);
        while (coordinator_offset_next(&offsets, &o)) {
            forget_if_deleted(call, p, group.group.id, &o);
            if (is_kept) buf_append(&pass->wanted, &o.partition, sizeof o.partition);
        }
    }
    if (page.flags & COORDINATOR_HAS_MORE) read_page(call, context, page.member);
}

static void read_page(struct kafka_call *call, struct partition_pass *p, str from)
{
    struct buf *body = kafka_body(call);

    coordinator_request_encode(
        &(struct coordinator_request){COORDINATOR_LIST, .group = from, .with_offsets = true}, body);
    call->deadline = call->frontend->self->now + READ_TIME;
    kafka_read(call, p->part, KAFKA_LEASE_READ, buf_str(body), on_page, p);
}

static void release(struct kafka_call *call)
{
    struct kafka_frontend *f = call->frontend;
    struct pass *pass = call->state;

    f->groups->scan->next_at = f->self->now + SCAN_EVERY + pass->batch.count * PAUSE_PER_READ +
                               pass->pages * PAUSE_PER_PAGE;
    buf_done(&pass->listed[0]);
    buf_done(&pass->listed[1]);
    buf_done(&pass->wanted);
}

void kafka_group_scan_turn(struct kafka_frontend *f)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct pass),
                                                 .release = release};
    struct kafka_group_scan *scan = f->groups->scan;

    if (f->self->now < scan->next_at) return;
    const struct core *map = kafka_map(f);
    const struct core_keyspace *coordinator = map ? core_coordinator(map) : NULL;
    scan->next_at = coordinator ? NANOS_NEVER : f->self->now + SCAN_EVERY;
    if (!coordinator) return;
    struct kafka_call *call = kafka_background_call(f, &handler);
    for (u32 i = 0; i < coordinator->part_count; i++) {
        if (kafka_broker_of(f, coordinator->parts[i]) != f->self->identity.node) continue;
        struct partition_pass *p = kafka_alloc(call, 1, sizeof *p);
        p->part = coordinator->parts[i]->id;
        read_page(call, p, STR(""));
    }
    kafka_then(call, read_ends);
}

nanos kafka_group_scan_deadline(const struct kafka_frontend *f) { return f->groups->scan->next_at; }
