/* The table of the APIs for records. */
#include "frontend/kafka/records/fetch.h"
#include "server/self/metric.h"

#define RESPONSE_BYTES_MAX (16 * MIB)

static const struct kafka_handler handlers[] = {
    /* Versions below 3 are advertised but not served: librdkafka before 2.11.1 compresses only if
     * it sees version 0. */
    {KAFKA_API_PRODUCE, 0, 13, kafka_handle_produce, KAFKA_API_BORROWS,
     sizeof(struct kafka_produce), kafka_release_produce},
    {KAFKA_API_FETCH, 4, 18, kafka_handle_fetch, KAFKA_API_WAITS, sizeof(struct kafka_fetch),
     kafka_release_fetch},
    {KAFKA_API_LIST_OFFSETS, 1, 11, .handle = kafka_handle_list_offsets},
    {KAFKA_API_INIT_PRODUCER_ID, 0, 5, .handle = kafka_handle_init_producer_id},
    {KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 2, 4, .handle = kafka_handle_offset_for_leader_epoch},
    {KAFKA_API_DELETE_RECORDS, 0, 2, .handle = kafka_handle_delete_records},
    {KAFKA_API_DESCRIBE_PRODUCERS, 0, 0, kafka_handle_describe_producers,
     .state_bytes = sizeof(u32)},
};

static void init(struct kafka_frontend *f)
{
    size_t memory_bytes = f->self->config.memory_bytes;

    f->producer_ids = mem_zalloc(sizeof *f->producer_ids);
    f->fetches = mem_zalloc(sizeof *f->fetches);
    f->fetches->session_bytes_max = memory_bytes / 64;
    f->fetches->waiting_bytes_max = memory_bytes / 16;
    f->fetches->response_bytes_max = size_min(RESPONSE_BYTES_MAX, memory_bytes / 64);
    list_init(&f->fetches->by_use);
}

static void done(struct kafka_frontend *f)
{
    fetch_sessions_expire(f->fetches, NANOS_NEVER);
    assert(f->fetches->session_bytes == 0);
    assert(f->fetches->record_bytes == 0);
    hash_table_done(&f->fetches->sessions);
    mem_free(f->fetches);
    mem_free(f->producer_ids);
}

static void turn(struct kafka_frontend *f)
{
    kafka_resume_fetches(f);
    fetch_sessions_expire(f->fetches, f->self->now);
}

static nanos deadline(const struct kafka_frontend *f)
{
    bool has_work = run_queue_has(f->self->env, RUN_FETCHES) || fetch_can_grant_memory(f);

    return has_work ? f->self->now : NANOS_NEVER;
}

static void metrics(const struct kafka_frontend *f, struct buf *out)
{
    const struct kafka_fetches *all = f->fetches;

    metric_gauge(out, "kafka_fetches_waiting", "Fetch requests that wait for records.",
                 all->waiting);
    metric_gauge(out, "kafka_fetch_sessions", "Cached fetch sessions.", all->sessions.count);
    metric_gauge(out, "kafka_fetch_session_bytes", "Memory of the cached fetch sessions.",
                 all->session_bytes);
    metric_counter(out, "kafka_fetch_sessions_refused_total",
                   "Fetch sessions that were not cached because their memory was used up.",
                   all->sessions_refused);
    metric_counter(out, "kafka_fetch_sessions_evicted_total",
                   "Idle fetch sessions that were dropped to make room.", all->sessions_evicted);
}

const struct kafka_service kafka_records_service = {.handlers = handlers,
                                                    .handler_count = ARRAY_LEN(handlers),
                                                    .init = init,
                                                    .done = done,
                                                    .turn = turn,
                                                    .deadline = deadline,
                                                    .metrics = metrics};
