/* The table of the APIs for share groups, the search for dead records, metrics and status. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/share/share_internal.h"
#include "model/topic/machine.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

#include <inttypes.h>

#define SERIES_MAX 10000

#define SHARE_CALL .state_bytes = sizeof(struct share_call), .release = kafka_release_share_call
#define BATCH      .state_bytes = sizeof(struct kafka_group_batch)

static const struct kafka_handler handlers[] = {
    {KAFKA_API_SHARE_GROUP_HEARTBEAT, 1, 1, kafka_handle_share_heartbeat,
     .state_bytes = sizeof(struct coordinator_request)},
    {KAFKA_API_SHARE_GROUP_DESCRIBE, 1, 1, kafka_handle_share_describe, BATCH},
    {KAFKA_API_SHARE_FETCH, 1, 2, kafka_handle_share_fetch, KAFKA_API_WAITS, SHARE_CALL},
    {KAFKA_API_SHARE_ACKNOWLEDGE, 1, 2, kafka_handle_share_acknowledge, SHARE_CALL},
    {KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, kafka_handle_describe_share_offsets, BATCH},
    {KAFKA_API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, .handle = kafka_handle_alter_share_offsets},
    {KAFKA_API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, .handle = kafka_handle_delete_share_offsets},
};

static void init(struct kafka_frontend *f)
{
    f->shares = mem_zalloc(sizeof *f->shares);
    list_init(&f->shares->by_use);
    list_init(&f->shares->acquiring);
    list_init(&f->shares->writers);
}

static void done(struct kafka_frontend *f)
{
    for (struct list *at; (at = list_first(&f->shares->by_use));)
        share_session_free(f, CONTAINER_OF(at, struct share_session, by_use));
    hash_table_done(&f->shares->sessions);
    buf_done(&f->shares->warning);
    mem_free(f->shares);
}

/* The queues of the partitions that this node leads. */
struct queue_walk {
    const struct core *map;
    u32 at, index;
    const struct core_keyspace *topic;
    struct buf summaries;
    struct reader rest;
};

/* The queue is in partition `index - 1` of the walk's topic. False at the end, which frees the walk. */
static bool next_queue(const struct kafka_frontend *f, struct queue_walk *w,
                       struct share_summary *out)
{
    while (w->map && !share_summary_next(&w->rest, out)) {
        if (!w->topic || w->index == w->topic->part_count) {
            w->index = 0;
            if (!(w->topic = core_topic_next(w->map, &w->at))) break;
        }
        const struct machine *leader = share_local_leader(f, w->topic->parts[w->index++]->id);
        buf_clear(&w->summaries);
        if (leader) topic_machine_queues(leader, STR(""), node_time_us(f->node), &w->summaries);
        w->rest = reader_of(buf_str(&w->summaries));
    }
    if (!w->topic) buf_done(&w->summaries);
    return w->topic;
}

/* Without a coordinator there is no share group. */
static struct queue_walk all_queues(const struct kafka_frontend *f)
{
    const struct core *map = routes_map(f->routes);

    return (struct queue_walk){.map = map && core_coordinator(map) ? map : NULL};
}

static void turn(struct kafka_frontend *f)
{
    struct share_summary queue = {0};
    u32 refused = 0, number = 0;

    if (f->self->now < f->shares->sweep_at) return;
    f->shares->sweep_at = f->self->now + SHARE_SWEEP_EVERY;
    share_sessions_expire(f);
    for (struct queue_walk w = all_queues(f); next_queue(f, &w, &queue); number++)
        if (queue.dead && !refused && number >= f->shares->sweep_from &&
            !share_write_dead_letters(f, w.topic->parts[w.index - 1]->id, queue.group))
            refused = number;
    f->shares->sweep_from = refused;
}

static nanos deadline(const struct kafka_frontend *f) { return f->shares->sweep_at; }

static void metrics(const struct kafka_frontend *f, struct buf *out)
{
    struct share_summary queue = {0};
    u32 series = 0;
    u64 dead = 0;

    metric_head(
        out, "kafka_share_queue_depth", "gauge",
        "Offsets that a share group has not finished, in each partition that this node leads. "
        "At most 10,000 series.");
    for (struct queue_walk w = all_queues(f); next_queue(f, &w, &queue);) {
        dead += queue.dead;
        if (series++ >= SERIES_MAX) continue;
        buf_append_text(out, "quorate_kafka_share_queue_depth{group=\"");
        metric_put_label(queue.group, out);
        buf_printf(out, "\",topic=\"%.*s\",partition=\"%u\"} %" PRIu64 "\n",
                   STR_ARG(core_str(&w.topic->name)), w.index - 1, queue.depth);
    }
    metric_gauge(
        out, "kafka_share_dead_records",
        "Dead records that wait for their dead letters, in the partitions that this node leads.",
        dead);
    metric_gauge(out, "kafka_share_sessions", "Share sessions.", f->shares->sessions.count);
    metric_counter(out, "kafka_share_deliveries_total",
                   "Records that were sent to members of share groups, repeats included.",
                   f->shares->delivered);
    metric_counter(out, "kafka_share_dead_letters_total",
                   "Records that this node has written to dead-letter topics.",
                   f->shares->dead_letters);
}

static void status(const struct kafka_frontend *f, struct buf *out)
{
    bool first = false;

    if (f->self->now < f->shares->warning_ends_at)
        json_put_text(out, &first, "dead-letter-warning", buf_str(&f->shares->warning));
}

const struct kafka_service kafka_share_service = {
    .handlers = handlers,
    .handler_count = ARRAY_LEN(handlers),
    .init = init,
    .done = done,
    .on_disconnect = share_sessions_disconnect,
    .turn = turn,
    .deadline = deadline,
    .metrics = metrics,
    .status = status,
};
