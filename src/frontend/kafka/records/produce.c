/* Produce. Each batch is copied once, into the entry that goes to its partition's log, and is
 * validated there. The batches of a request are submitted in order, and only then may
 * the connection's next request start. Every value of `acks` takes the same durable path.
 * A worker recompresses a batch whose codec is not the topic's compression.type. */
#include "frontend/kafka/listed.h"
#include "base/mutant.h"
#include "frontend/kafka/quota.h"
#include "frontend/kafka/records/fetch.h"
#include "frontend/kafka/records/in_sync.h"
#include "frontend/kafka/records/records_internal.h"
#include "frontend/kafka/transactions/transactions.h"
#include "model/topic/machine.h"
#include "replica/machine/entry.h"
#include "replica/part/status.h"
#include "server/node/latency.h"
#include "wire/kafka/compression.h"

#include <stdio.h>

/* The event loop decompresses at most this much for one request. The rest goes to a worker. */
#define INLINE_RECORDS_BYTES (256 * KIB)
/* A busy event loop leaves the validation of so many bytes to a worker. */
#define BUSY_INLINE_BYTES (64 * KIB)
#define ZSTD_SINCE        7 /* versions of Produce */
#define ENLISTS_SINCE     12
#define TOPIC_IDS_SINCE   13

struct produce_batch {
    u64 part;
    struct rcbuf *entry; /* NULL once it is submitted */
    str bytes;           /* the batch, inside the entry */
    struct kafka_batch_rules rules;
    struct kafka_batch_verdict verdict;
    bool log_append_time, is_validated;
    struct kafka_partition_produce_response *result;
    bool knows_time;     /* the timestamp limits in `rules` come from the cluster's time */
    u64 deleted_until_s; /* core_topic_deleted_until_s */

    bool has_codec; /* the topic's compression.type is not `producer` */
    u8 codec;
    int level;
    struct buf recompressed;

    u32 copies; /* that the response waits for; 0: a majority */
    u64 index;  /* in the log, of the batch or a later entry */

    bool is_transactional;
    bool is_enlisting; /* its serial comes from the coordinator, and not from this node's replica */
    struct coordinator_partition key;
    u64 serial;
};

/* ---- results ---- */

static void refuse(struct kafka_call *call, struct kafka_partition_produce_response *result,
                   const struct core_part *p, enum kafka_error error, str message)
{
    struct kafka_produce *produce = call->state;
    struct kafka_produce_response *response = call->response;

    result->error_code = (i16)error;
    result->error_message = message;
    kafka_hint_leader(call, p, error, &result->current_leader, &response->node_endpoints);
    if (!produce->first_error) produce->first_error = error;
    if (error == KAFKA_REQUEST_TIMED_OUT)
        call->frontend->stats.unknown_batches++;
    else
        call->frontend->stats.refused_batches++;
}

static void refuse_invalid(struct kafka_call *call, struct produce_batch *b)
{
    str problem = str_of(b->verdict.problem);

    /* Producers do not retry INVALID_TIMESTAMP, and the fault may be this node's clock. */
    if (b->verdict.error == KAFKA_INVALID_TIMESTAMP && !b->knows_time) {
        refuse(call, b->result, NULL, KAFKA_NOT_ENOUGH_REPLICAS,
               STR("the timestamp cannot be checked until a majority of the nodes' clocks agree"));
        return;
    }
    refuse(call, b->result, NULL, b->verdict.error, problem);
    if (b->verdict.record_index < 0) return;
    b->result->record_errors = KAFKA_NEW_ARRAY(&call->arena, batch_index_and_error_message, 1);
    b->result->record_errors.at->batch_index = b->verdict.record_index;
    b->result->record_errors.at->batch_index_error_message = problem;
}

static str explain(struct kafka_call *call, const struct kafka_reply *reply, u8 status)
{
    if (!reply->error) return str_of(topic_status_text(status));
    struct buf *text = kafka_body(call);
    outcome_say(&reply->outcome, text);
    return kafka_copy_str(&call->arena, buf_str(text));
}

static void await_copies(struct kafka_call *call, void *context)
{
    struct produce_batch *b = context;
    struct kafka_frontend *f = call->frontend;
    nanos next = f->self->now + u64_max(NANOS_MS, (f->self->now - call->began_at) / 8);

    if (kafka_has_in_sync(f, b->part, b->copies)) {
        if (!b->index) b->index = kafka_applied_index(f, b->part);
        if (kafka_count_copies(f, b->part, b->index) >= b->copies) return;
        if (next < call->deadline) {
            kafka_sleep_until(call, next, await_copies, b);
            return;
        }
    }
    b->result->base_offset = -1;
    refuse(call, b->result, NULL, KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
           STR("a majority has stored the batch, but fewer than min.insync.replicas have confirmed "
               "it"));
}

static void on_written(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct produce_batch *b = context;
    struct kafka_stats *stats = &call->frontend->stats;
    struct topic_reply written;
    enum kafka_error error = kafka_decode_topic_reply(reply, &written);

    if (MUTANT(kafka_unknown_outcome_refused) && error == KAFKA_REQUEST_TIMED_OUT)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (MUTANT(kafka_acknowledged_without_commit) && error == KAFKA_REQUEST_TIMED_OUT &&
        fetch_local_offsets(parts_way(node_parts(call->frontend->node), b->part),
                            &written.offsets)) {
        written.produced.base_offset = written.offsets.end;
        error = KAFKA_NONE;
    }
    if (written.status == TOPIC_TRANSACTION_ENDED && !b->is_enlisting)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER; /* the replica may have been behind */
    if (!reply->error) b->result->log_start_offset = (i64)written.offsets.start;
    if (error) {
        const struct core *map = kafka_map(call->frontend);
        refuse(call, b->result, map ? core_part(map, b->part) : NULL, error,
               explain(call, reply, written.status));
        return;
    }
    b->result->base_offset = (i64)written.produced.base_offset;
    b->result->log_append_time_ms = written.produced.log_append_time;
    if (b->copies) await_copies(call, b);
    if (written.produced.is_duplicate) return;
    stats->produced_batches++;
    stats->produced_records += (u64)b->verdict.batch.record_count;
    stats->produced_bytes += b->bytes.len;
}

/* With acks=0, closing the connection is the only way to report an error. */
static void finish(struct kafka_call *call)
{
    const struct kafka_produce *produce = call->state;

    if (produce->first_error)
        call->traced.error = str_of(kafka_error_name(produce->first_error));
    else
        timings_add(&node_latencies(call->frontend->node)->produces,
                    (call->frontend->self->now - call->began_at) / 1000);
    if (produce->wants_response) {
        (produce->is_wide ? kafka_respond_owned : kafka_respond)(call);
    } else if (produce->first_error) {
        char why[96];
        snprintf(why, sizeof why, "a batch with acks=0 failed with %s",
                 kafka_error_name(produce->first_error));
        kafka_disconnect(call, why);
    } else {
        kafka_finish(call);
    }
}

/* ---- entries ---- */

/* The body of the entry without the batch, which is its end. */
static str body_head(struct kafka_call *call, const struct produce_batch *b)
{
    struct topic_produce produce = {.max_timestamp = b->verdict.max_timestamp,
                                    .log_append_time = b->log_append_time,
                                    .serial = b->serial};
    u8 kind = b->is_transactional ? TOPIC_PRODUCE_IN_TRANSACTION : TOPIC_PRODUCE;

    produce.may_continue = b->deleted_until_s &&
                           kafka_producer_may_predate(b->verdict.batch.producer_id,
                                                      b->deleted_until_s);
    return kafka_topic_body(call, &(struct topic_request){kind, .produce = produce});
}

static void copy_into_entry(struct kafka_call *call, struct produce_batch *b, str batch)
{
    size_t head_bytes = ENTRY_HEADER_BYTES + body_head(call, b).len;

    b->entry = rcbuf_new(head_bytes + batch.len);
    b->bytes = str_from(b->entry->data + head_bytes, batch.len);
    mem_copy(b->entry->data + head_bytes, batch.at, batch.len);
}

static struct rcbuf *take_entry(struct kafka_call *call, struct produce_batch *b)
{
    if (b->recompressed.len) {
        rcbuf_unref(b->entry);
        copy_into_entry(call, b, buf_str(&b->recompressed));
        buf_done(&b->recompressed);
    }
    struct rcbuf *entry = b->entry;
    struct buf out = {.data = entry->data, .cap = entry->len, .limit = entry->len};
    struct entry header = {.op = ENTRY_COMMAND, .body.len = entry->len - ENTRY_HEADER_BYTES};

    entry_encode_header(&header, &out);
    buf_append_str(&out, body_head(call, b));
    assert(out.data + out.len == b->bytes.at);
    b->entry = NULL;
    return entry;
}

static void submit_batch(struct kafka_call *call, void *context, u32 index)
{
    struct kafka_produce *produce = context;
    struct produce_batch *b = &produce->batches[index];

    if (!b->result->error_code)
        kafka_write_entry(call, b->part, take_entry(call, b), on_written, b);
    if (index + 1 == produce->count) kafka_pipeline(call);
}

static void submit(struct kafka_call *call)
{
    struct kafka_produce *produce = call->state;

    kafka_for_each_small(call, produce->count, submit_batch, produce);
}

/* ---- transactions ---- */

static void on_enlisted(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_produce *produce = call->state;
    struct reader body = answer->reply.body;
    u64 serial = reader_u64(&body);

    for (u32 i = 0; i < produce->count; i++) {
        struct produce_batch *b = &produce->batches[i];
        if (!b->is_enlisting) continue;
        b->serial = serial;
        if (answer->error) refuse(call, b->result, NULL, answer->error, answer->message);
    }
    submit(call);
}

/* A replica that is behind does no harm: the partition refuses a serial that has ended. */
static u64 open_serial(struct kafka_call *call, const struct produce_batch *b)
{
    const struct partition *h = parts_way(node_parts(call->frontend->node), b->part);

    if (!h || !h->part) return 0;
    return topic_machine_open_serial(part_machine(h->part), (u64)b->verdict.batch.producer_id,
                                     (u16)b->verdict.batch.producer_epoch);
}

/* Only a transaction's first batch in a partition needs the coordinator. */
static void find_serial(struct kafka_call *call, struct produce_batch *b,
                        struct transaction_producer *producer, struct buf *to_enlist)
{
    const struct kafka_batch *header = &b->verdict.batch;

    if (producer->id < 0)
        *producer = (struct transaction_producer){header->producer_id, header->producer_epoch};
    if (header->producer_id != producer->id || header->producer_epoch != producer->epoch) {
        refuse(call, b->result, NULL, KAFKA_INVALID_RECORD,
               STR("the transactional batches of a request must have one producer"));
        return;
    }
    b->serial = open_serial(call, b);
    b->is_enlisting = !b->serial;
    if (b->is_enlisting) buf_append(to_enlist, &b->key, sizeof b->key);
}

static void after_validation(struct kafka_call *call, void *context)
{
    struct kafka_produce *produce = context;
    struct coordinator_transaction asked = {.producer.id = -1};
    struct buf to_enlist = {0};

    if (produce->traces && produce->count) produce_traces_begin(call, produce->traces);
    for (u32 i = 0; i < produce->count; i++) {
        struct produce_batch *b = &produce->batches[i];
        if (b->verdict.error)
            refuse_invalid(call, b);
        else if (call->version < ZSTD_SINCE &&
                 kafka_batch_compression(&b->verdict.batch) == KAFKA_COMPRESSION_ZSTD)
            refuse(call, b->result, NULL, KAFKA_UNSUPPORTED_COMPRESSION_TYPE, (str){0});
        else if (b->is_transactional)
            find_serial(call, b, &asked.producer, &to_enlist);
    }
    if (!to_enlist.len) {
        submit(call);
        return;
    }
    coordinator_set_sort(&to_enlist);
    asked.partitions = kafka_copy_str(&call->arena, buf_str(&to_enlist));
    asked.flags = call->version < ENLISTS_SINCE ? TRANSACTION_ONLY_VERIFIES : 0;
    buf_done(&to_enlist);
    kafka_txn_enlist(call, produce->transactional_id, asked, on_enlisted);
}

void kafka_release_produce(struct kafka_call *call)
{
    struct kafka_produce *produce = call->state;

    for (u32 i = 0; i < produce->count; i++) {
        rcbuf_unref(produce->batches[i].entry);
        if (produce->batches[i].has_codec) buf_done(&produce->batches[i].recompressed);
    }
}

/* ---- validation ---- */

static bool has_attribute(str bytes, enum kafka_batch_attribute mask)
{
    struct kafka_batch header;

    return !kafka_batch_next(&bytes, &header) && header.attributes & (i16)mask;
}

static bool needs_recompression(const struct produce_batch *b)
{
    return b->has_codec && !b->verdict.error &&
           kafka_batch_compression(&b->verdict.batch) != b->codec;
}

/* `room` is what the remaining batches of the request may take. Producers retry the batches that
 * find no room, and the first batch always has room. */
static void recompress(struct produce_batch *b, struct buf *scratch, size_t *room)
{
    if (!*room) {
        b->verdict.error = KAFKA_NOT_ENOUGH_REPLICAS;
        b->verdict.problem = "The request exceeds 64 MiB after recompression.";
        return;
    }
    err e = kafka_batch_recompress(&b->verdict.batch, b->codec, b->level, scratch,
                                   &b->recompressed);
    assert(!e); /* the batch is valid */
    *room -= size_min(*room, b->recompressed.len);
    if (b->recompressed.len <= b->rules.bytes_max) return;
    buf_done(&b->recompressed);
    b->verdict.error = KAFKA_MESSAGE_TOO_LARGE;
    b->verdict.problem = "With the topic's compression.type the batch exceeds max.message.bytes.";
}

/* Returns whether no batch needs a worker. */
static bool validate_inline(struct kafka_produce *produce)
{
    size_t budget = INLINE_RECORDS_BYTES;
    struct buf scratch = {0};
    bool is_complete = true;

    for (u32 i = 0; i < produce->count; i++) {
        struct produce_batch *b = &produce->batches[i];
        struct kafka_batch_rules rules = b->rules;
        bool decompresses = has_attribute(b->bytes, KAFKA_BATCH_COMPRESSION);
        if (!decompresses || b->bytes.len < budget / 2) {
            rules.records_bytes_max = decompresses ? budget : 0;
            b->verdict = kafka_batch_validate(b->bytes, &rules, &scratch);
            b->is_validated = !decompresses || b->verdict.error != KAFKA_MESSAGE_TOO_LARGE;
            if (decompresses)
                budget = b->verdict.error ? 0 : budget - size_min(budget, scratch.len);
        }
        is_complete &= b->is_validated && !needs_recompression(b);
    }
    buf_done(&scratch);
    return is_complete;
}

static void validate_on_worker(void *context)
{
    struct kafka_produce *produce = context;
    struct buf scratch = {0};
    size_t room = KAFKA_RECORDS_BYTES_MAX;

    for (u32 i = 0; i < produce->count; i++) {
        struct produce_batch *b = &produce->batches[i];
        if (!b->is_validated) b->verdict = kafka_batch_validate(b->bytes, &b->rules, &scratch);
        if (needs_recompression(b)) recompress(b, &scratch, &room);
    }
    buf_done(&scratch);
}

/* ---- the request ---- */

static int level_of(const struct core *map, const struct core_keyspace *k, i64 codec)
{
    switch (codec) {
    case KAFKA_COMPRESSION_GZIP: return (int)core_topic_setting(map, k, CORE_TOPIC_GZIP_LEVEL);
    case KAFKA_COMPRESSION_LZ4: return (int)core_topic_setting(map, k, CORE_TOPIC_LZ4_LEVEL);
    case KAFKA_COMPRESSION_ZSTD: return (int)core_topic_setting(map, k, CORE_TOPIC_ZSTD_LEVEL);
    default: return 0;
    }
}

/* A batch with the topic's settings, and nothing else yet. */
static struct produce_batch batch_for(struct kafka_call *call, const struct core_keyspace *k)
{
    const struct kafka_produce *produce = call->state;
    const struct core *map = kafka_map(call->frontend);
    i64 now_ms = (i64)(node_time_us(call->frontend->node) / 1000);
    i64 before_ms = core_topic_setting(map, k, CORE_TOPIC_TIMESTAMP_BEFORE_MAX_MS);
    i64 after_ms = core_topic_setting(map, k, CORE_TOPIC_TIMESTAMP_AFTER_MAX_MS);
    i64 codec = core_topic_codec(map, k);
    bool log_append_time = core_topic_setting(map, k, CORE_TOPIC_LOG_APPEND_TIME);
    struct kafka_batch_rules rules = {
        .bytes_max = core_topic_batch_bytes_max(map, k),
        .record_bytes_max = (size_t)core_topic_setting(map, k, CORE_TOPIC_MAX_DECOMPRESSED_BYTES),
        .needs_keys = core_topic_setting(map, k, CORE_TOPIC_CLEANUP_POLICY) & CORE_CLEANUP_COMPACT,
        .delay_ms_max = core_topic_lifetime_ms(map, k),
        .on_headers = produce->traces ? produce_traces_note : NULL,
        .context = produce->traces,
        .bounds_timestamps = !log_append_time,
        .timestamp_min = now_ms - before_ms,
        .timestamp_max = after_ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + after_ms};

    return (struct produce_batch){
        .rules = rules,
        .deleted_until_s = core_topic_deleted_until_s(map, core_str(&k->name)),
        .has_codec = codec >= 0,
        .codec = (u8)codec,
        .level = level_of(map, k, codec),
        .log_append_time = log_append_time,
        .knows_time = node_knows_time(call->frontend->node)};
}

static struct kafka_topic find_topic(struct kafka_call *call,
                                     const struct kafka_topic_produce_data *data,
                                     struct kafka_slice *at)
{
    const struct kafka_produce_request *request = call->request;

    if (request->acks < -1 || request->acks > 1)
        return (struct kafka_topic){.error = KAFKA_INVALID_REQUIRED_ACKS};
    return kafka_find_topic_of_slice(call, KAFKA_OP_WRITE, data->name,
                                     call->version >= TOPIC_IDS_SINCE ? &data->topic_id : NULL, at);
}

/* A producer with acks=0 would not send a refused batch again, so any node forwards its batches. */
static enum kafka_error find_partition(struct kafka_call *call, struct kafka_topic topic, i32 index,
                                       const struct core_part **out)
{
    const struct kafka_produce *produce = call->state;

    if (!produce->wants_response)
        return kafka_find_partition(call, topic, index, KAFKA_ANY_EPOCH, out);
    return kafka_find_led_partition(call, topic, index, KAFKA_ANY_EPOCH, out);
}

static u32 copies_for(struct kafka_call *call, const struct core_keyspace *k,
                      const struct core_part *p)
{
    const struct kafka_produce_request *request = call->request;

    return request->acks == -1 ? core_topic_copies_needed(kafka_map(call->frontend), k, p) : 0;
}

static void take_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_produce_request *request = call->request;
    const struct kafka_produce_response *all = call->response;
    const struct kafka_topic_produce_data *data = &request->topic_data.at[at->outer];
    struct kafka_topic_produce_response *response = &all->responses.at[at->outer];
    struct kafka_produce *produce = context;
    struct kafka_topic topic = find_topic(call, data, at);
    struct produce_batch blank = {0};

    if (!topic.error) blank = batch_for(call, topic.keyspace);
    if (!topic.error && produce->traces && !produce->count)
        call->traced.keyspace = kafka_copy_str(&call->arena, core_str(&topic.keyspace->name));
    if (!at->inner)
        *response = (struct kafka_topic_produce_response){
            .name = kafka_copy_str(&call->arena, data->name),
            .topic_id = data->topic_id,
            .partition_responses = KAFKA_NEW_ARRAY(&call->arena, partition_produce_response,
                                                   data->partition_data.count)};
    for (u32 i; kafka_slice_next(at, data->partition_data.count, &i);) {
        const struct kafka_partition_produce_data *sent = &data->partition_data.at[i];
        struct kafka_partition_produce_response *result = &response->partition_responses.at[i];
        const struct core_part *p;
        enum kafka_error error = find_partition(call, topic, sent->index, &p);
        bool is_transactional = has_attribute(sent->records, KAFKA_BATCH_TRANSACTIONAL);

        result->index = sent->index;
        result->base_offset = -1;
        call->record_bytes += sent->records.len;
        if (is_transactional && !produce->transactional_id.at) {
            refuse(call, result, NULL, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                   STR("a transactional batch needs a transactional id that the user may write"));
            continue;
        }
        if (error) {
            bool is_internal = error == KAFKA_INVALID_TOPIC_EXCEPTION;
            refuse(call, result, p, error,
                   is_internal ? STR(KAFKA_INTERNAL_TOPIC_REFUSAL) : (str){0});
            continue;
        }
        u32 copies = copies_for(call, topic.keyspace, p);
        if (copies && !kafka_has_in_sync(call->frontend, p->id, copies)) {
            refuse(call, result, NULL, KAFKA_NOT_ENOUGH_REPLICAS,
                   STR("fewer than min.insync.replicas are in sync, or the leader has no Kafka "
                       "listener"));
            continue;
        }
        struct produce_batch *b = &produce->batches[produce->count++];
        *b = blank;
        b->part = p->id;
        b->copies = copies;
        kafka_charge_topic(call, p->id);
        b->result = result;
        b->is_transactional = is_transactional;
        if (is_transactional) b->key = kafka_partition_key(topic.keyspace, sent->index);
        copy_into_entry(call, b, sent->records);
    }
}

static void validate(struct kafka_call *call)
{
    struct kafka_produce *produce = call->state;
    /* A socket moves only from a busy event loop, and while a processor is free. */
    bool is_busy = call->conn->stream.is_away && call->record_bytes > BUSY_INLINE_BYTES;

    if (!produce->is_wide && !is_busy && validate_inline(produce))
        after_validation(call, produce);
    else
        kafka_run_job(call, validate_on_worker, after_validation, produce);
    kafka_then(call, finish);
}

static void move_to_copy(str *field, str frame, str copy)
{
    if (field->len) field->at = copy.at + (field->at - frame.at);
}

/* The request borrows the connection's input, which is valid only in this iteration. */
static void keep_request(struct kafka_call *call)
{
    const struct kafka_produce_request *request = call->request;
    str frame = call->internal.frame, copy = kafka_copy_str(&call->arena, frame);

    for (u32 t = 0; t < request->topic_data.count; t++) {
        struct kafka_topic_produce_data *data = &request->topic_data.at[t];
        move_to_copy(&data->name, frame, copy);
        for (u32 i = 0; i < data->partition_data.count; i++)
            move_to_copy(&data->partition_data.at[i].records, frame, copy);
    }
}

void kafka_handle_produce(struct kafka_call *call)
{
    const struct kafka_produce_request *request = call->request;
    struct kafka_produce_response *response = call->response;
    struct kafka_produce *produce = call->state;
    size_t count = 0;

    for (u32 i = 0; i < request->topic_data.count; i++)
        count += request->topic_data.at[i].partition_data.count;
    if (count > CORE_PARTS_MAX) {
        kafka_disconnect(call, "a Produce request names more partitions than a cluster can have");
        return;
    }
    kafka_set_timeout(call, request->timeout_ms);
    produce->wants_response = request->acks != 0;
    if (!kafka_txn_admit(call, request->transactional_id))
        produce->transactional_id = kafka_copy_str(&call->arena, request->transactional_id);
    if (traces_are_on(call->frontend->traces))
        produce->traces = kafka_alloc(call, 1, sizeof *produce->traces);
    produce->batches = mem_arena_alloc(&call->arena, count * sizeof *produce->batches);
    produce->is_wide = request->topic_data.count + count > KAFKA_SMALL_ITEMS_PER_ITERATION;
    if (produce->is_wide) keep_request(call);
    response->responses = KAFKA_UNINIT_ARRAY(call, topic_produce_response,
                                             request->topic_data.count);
    kafka_for_each_nested(call, request->topic_data.count, take_topic, produce);
    kafka_then(call, validate);
}
