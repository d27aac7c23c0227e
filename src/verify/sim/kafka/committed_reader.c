/* The reader of transactions. It creates their topics. It then fetches with read_committed from any
 * replica, filters as Java's consumer does, and asks for the group's stable offsets. */
#include "verify/sim/kafka/transactions.h"
#include "wire/kafka/batch.h"
#include "wire/kafka/messages/admin.h"
#include "wire/kafka/messages/groups.h"

enum { FETCH_WITH_RACK = 11, OFFSET_FETCH_WITH_GROUPS = 8, READ_COMMITTED = 1 };
enum { MOVE_ONE_IN = 8, REWIND_ONE_IN = 5 };

struct committed_reader {
    i64 positions[SIM_LOGS];
    bool is_final; /* it reads all logs once more */
};

/* ---- records ---- */

static void fetch(struct client *c)
{
    struct committed_reader *s = c->state;
    const struct sim_kafka *k = sim_kafka_of(c);
    struct kafka_fetch_request *request = KAFKA_NEW(broker_arena(c), fetch_request);

    request->isolation_level = READ_COMMITTED;
    request->max_wait_ms = (i32)prng_below(&c->chance, 200);
    request->min_bytes = chance_one_in(&c->chance, 3) ? 2000 : 1;
    request->rack_id = str_of(c->host->world->hosts[c->node - 1]->config.rack);
    request->topics = KAFKA_NEW_ARRAY(broker_arena(c), fetch_topic, SIM_LOGS);
    request->topics.count = 0;
    if (k->phase == SIM_KAFKA_READING && !s->is_final)
        *s = (struct committed_reader){.is_final = true};
    SIM_EACH_LOG(log, SIM_TRANSACTION_LOGS)
    {
        struct kafka_fetch_topic *t = &request->topics.at[request->topics.count++];
        if (!s->is_final && chance_one_in(&c->chance, REWIND_ONE_IN))
            s->positions[log] = (i64)prng_below(&c->chance, (u64)s->positions[log] + 1);
        t->topic = sim_topic_of(c, log)->name;
        t->topic_id = sim_topic_of(c, log)->id;
        t->partitions = KAFKA_NEW_ARRAY(broker_arena(c), fetch_partition, 1);
        t->partitions.at->partition = sim_partition_of(log);
        t->partitions.at->fetch_offset = s->positions[log];
        t->partitions.at->partition_max_bytes = 512 << prng_below(&c->chance, 8);
    }
    broker_send(c, KAFKA_API_FETCH, broker_version(c, KAFKA_API_FETCH, FETCH_WITH_RACK), 0,
                request);
}

/* A listed transaction hides its producer's batches from its first offset to its ABORT marker.
 * `is_over` has a flag for each. */
static bool is_hidden(const struct kafka_batch *batch, bool is_abort_marker,
                      struct kafka_aborted_transaction_array aborted, bool *is_over)
{
    bool hides = false;

    for (u32 i = 0; i < aborted.count; i++) {
        if (is_over[i] || aborted.at[i].producer_id != batch->producer_id ||
            aborted.at[i].first_offset > kafka_batch_last_offset(batch))
            continue;
        hides = true;
        is_over[i] = is_abort_marker;
    }
    return hides;
}

static u32 number_of(const struct kafka_record *r)
{
    u32 number = 0;

    for (size_t i = 0; i < r->value.len; i++) number = 10 * number + (u32)(r->value.at[i] - '0');
    return number;
}

/* False: the batch is damaged. */
static bool read_batch(struct kafka_history *h, const struct kafka_batch *batch,
                       const struct kafka_partition_data *data, bool *is_over,
                       struct kafka_read *read)
{
    bool is_marker = batch->attributes & KAFKA_BATCH_CONTROL;
    struct kafka_records records;
    struct kafka_record r;
    struct buf scratch = {0};
    bool is_valid = kafka_batch_crc_is_valid(batch) &&
                    !kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &scratch, &records);

    while (is_valid && kafka_records_next(&records, &r)) {
        bool is_abort_marker = is_marker && str_equal(r.key, STR("\0\0\0\0"));
        if (is_hidden(batch, is_abort_marker, data->aborted_transactions, is_over) || is_marker)
            continue;
        KAFKA_HISTORY_ADD(h->deliveries_committed,
                          (struct kafka_delivery){r.offset, .record = number_of(&r)});
        read->delivery_count++;
    }
    read->next = kafka_batch_last_offset(batch) + 1;
    buf_done(&scratch);
    return is_valid;
}

static i64 read_batches(struct client *c, u32 log, i64 from,
                        const struct kafka_partition_data *data)
{
    struct kafka_history *h = &sim_kafka_of(c)->history;
    struct kafka_read read = {.log = log,
                              .from = from,
                              .first_delivery = h->deliveries_committed.count,
                              .returned = client_now(c)};
    bool *is_over = mem_zalloc_array(data->aborted_transactions.count + 1, sizeof *is_over);
    struct kafka_batch batch;
    bool is_valid = true;

    for (str rest = data->records; rest.len && is_valid;)
        is_valid = !kafka_batch_next(&rest, &batch) && read_batch(h, &batch, data, is_over, &read);
    if (!is_valid || read.next <= from || read.next > data->last_stable_offset)
        world_violation(c->host->world, "kafka: %s: a fetch from offset %lld at n%u returns %s",
                        h->logs[log].name, (long long)from, c->node,
                        is_valid ? "batches outside its stable range" : "a damaged batch");
    KAFKA_HISTORY_ADD(h->reads_committed, read);
    mem_free(is_over);
    return read.next;
}

static void on_partition(struct client *c, const struct broker_response *r, u32 log,
                         const struct kafka_partition_data *data)
{
    struct committed_reader *s = c->state;
    struct sim_kafka *k = sim_kafka_of(c);
    i64 *position = &s->positions[log];

    world_say(c->host->world, c->host,
              "kafka: fetch %s from %lld at n%u: %s, %zu bytes, %u aborted, stable %lld, end %lld",
              k->history.logs[log].name, (long long)*position, c->node,
              kafka_error_name(data->error_code), data->records.len,
              data->aborted_transactions.count, (long long)data->last_stable_offset,
              (long long)data->high_watermark);
    if (data->error_code) {
        if (!broker_retries(c, data->error_code)) broker_fail(c, r, data->error_code);
        return;
    }
    if (data->records.len) *position = read_batches(c, log, *position, data);
    if (s->is_final && *position >= data->high_watermark && *position >= k->end[log])
        k->progress.read_committed |= BIT(log);
}

static void on_fetched(struct client *c, const struct broker_response *r)
{
    const struct kafka_fetch_response *response = r->body;

    if (response->error_code) broker_fail(c, r, response->error_code);
    for (u32 i = 0; i < response->responses.count; i++) {
        const struct kafka_fetchable_topic_response *t = &response->responses.at[i];
        for (u32 n = 0; n < t->partitions.count; n++) {
            const struct kafka_partition_data *data = &t->partitions.at[n];
            on_partition(c, r, broker_log_named(c, t->topic, t->topic_id, data->partition_index),
                         data);
        }
    }
}

/* ---- offsets ---- */

static void fetch_offset(struct client *c, u32 id)
{
    u32 log = SIM_OFFSET_LOG(id);
    i32 partition = sim_partition_of(log);
    struct kafka_offset_fetch_request_topics t = {
        sim_topic_of(c, log)->name, sim_topic_of(c, log)->id, {&partition, 1}};
    struct kafka_offset_fetch_request_group g = {SIM_TRANSACTION_GROUP, .member_epoch = -1,
                                                 .topics = {&t, 1}};

    broker_send(c, KAFKA_API_OFFSET_FETCH,
                broker_version(c, KAFKA_API_OFFSET_FETCH, OFFSET_FETCH_WITH_GROUPS), id,
                &(struct kafka_offset_fetch_request){.groups = {&g, 1}, .require_stable = true});
}

static void on_offset(struct client *c, const struct broker_response *r)
{
    const struct kafka_offset_fetch_response_group *g =
        ((const struct kafka_offset_fetch_response *)r->body)->groups.at;
    struct sim_kafka *k = sim_kafka_of(c);
    i16 error = (i16)(g->error_code ? g->error_code : g->topics.at->partitions.at->error_code);

    if (error) {
        if (error != KAFKA_UNSTABLE_OFFSET_COMMIT && !sim_transaction_retries(c, error))
            broker_fail(c, r, error);
        return;
    }
    i64 offset = g->topics.at->partitions.at->committed_offset;
    world_say(c->host->world, c->host, "kafka: the stable offset of id%u at n%u is %lld", r->tag,
              c->node, (long long)offset);
    KAFKA_HISTORY_ADD(k->history.stable_offsets,
                      (struct kafka_commit_read){0, SIM_OFFSET_LOG(r->tag), (u32)offset, offset,
                                                 true, r->sent_at, client_now(c)});
    if (k->phase == SIM_KAFKA_READING) k->progress.has_stable_offset |= BIT(r->tag);
}

/* ---- the workload ---- */

static void turn(struct client *c)
{
    kafka_log_set missing = SIM_TRANSACTION_LOGS & ~broker_of(c)->known;

    if (missing) {
        u32 log = sim_first_log(missing);
        sim_create_topic(c, log, sim_topic_of(c, log)->partitions);
    } else if (chance_one_in(&c->chance, MOVE_ONE_IN)) {
        broker_move_to(c, 0);
    } else {
        fetch(c);
    }
}

static void on_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_create_topics_response *created = r->body;

    if (r->key == KAFKA_API_CREATE_TOPICS) {
        sim_on_cluster_changed(c, r, created->topics.at->error_code);
    } else if (r->key == KAFKA_API_OFFSET_FETCH) {
        on_offset(c, r);
    } else {
        on_fetched(c, r);
        /* At once: the group may still lack a marker that this partition has. */
        for (u32 id = 0; id < SIM_TRANSACTIONAL_IDS && !c->stopping; id++) fetch_offset(c, id);
    }
}

const struct broker_workload broker_committed_reader = {
    BROKER_WORKLOAD("kafka-committed-reader", struct committed_reader, NULL), turn, on_response,
    SIM_TRANSACTIONS};
