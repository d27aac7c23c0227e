/* The response to a Fetch request. An incremental one has only the partitions with news. */
#include "frontend/kafka/quota.h"
#include "frontend/kafka/records/fetch.h"
#include "wire/kafka/batch.h"

#define ZSTD_SINCE            10 /* a version of Fetch */
#define PARTITION_BYTES       128 /* an estimate of what a partition adds to its records in a response */
#define INLINE_PARTITIONS_MAX 8192 /* of a session; above, workers build and encode the response */

static bool has_zstd(str batches)
{
    struct kafka_batch batch;

    while (batches.len && !kafka_batch_next(&batches, &batch))
        if (kafka_batch_compression(&batch) == KAFKA_COMPRESSION_ZSTD) return true;
    return false;
}

/* A follower may lack records that the leader has already served. OFFSET_OUT_OF_RANGE would reset
 * the consumer. */
static enum kafka_error error_of(const struct kafka_call *call, const struct fetch_progress *at)
{
    if (at->error) return at->error;
    if (at->next_offset > at->offsets.end) return KAFKA_OFFSET_NOT_AVAILABLE;
    if (call->version < ZSTD_SINCE && has_zstd(buf_str(&at->records)))
        return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    return KAFKA_NONE;
}

static bool has_news(const struct fetch_partition *p)
{
    const struct fetch_progress *at = &p->progress;

    return at->error || at->records.len || at->preferred_replica || !p->has_sent ||
           !mem_equal(&p->sent, &at->offsets, sizeof p->sent);
}

static struct kafka_aborted_transaction_array aborted_of(struct kafka_call *call, str bytes)
{
    struct kafka_aborted_transaction_array all = KAFKA_NEW_ARRAY(
        &call->arena, aborted_transaction, (u32)(bytes.len / TOPIC_ABORTED_BYTES));
    struct reader r = reader_of(bytes);

    for (u32 i = 0; i < all.count; i++) {
        all.at[i].producer_id = (i64)reader_u64(&r);
        all.at[i].first_offset = (i64)reader_u64(&r);
    }
    return all;
}

static void describe(struct kafka_call *call, struct fetch_partition *p,
                     struct kafka_partition_data *out)
{
    struct fetch_progress *at = &p->progress;

    at->result = out;
    out->partition_index = p->index;
    out->error_code = (i16)at->error;
    out->high_watermark = -1;
    p->sent = at->offsets;
    p->has_sent = !at->error;
    if (at->error) return;
    out->high_watermark = (i64)at->offsets.end;
    out->last_stable_offset = (i64)at->offsets.stable;
    out->log_start_offset = (i64)at->offsets.start;
    out->aborted_transactions = aborted_of(call, buf_str(&at->aborted));
    if (at->preferred_replica) out->preferred_read_replica = (i32)at->preferred_replica;
    out->records = buf_str(&at->records);
}

/* The part of `describe` that needs the event loop. */
static void hint_or_charge(struct kafka_call *call, const struct fetch_progress *at)
{
    struct kafka_fetch_response *response = call->response;

    if (at->error) {
        const struct core *map = kafka_map(call->frontend);
        kafka_hint_leader(call, map ? core_part(map, at->part) : NULL, at->error,
                          &at->result->current_leader, &response->node_endpoints);
        return;
    }
    call->record_bytes += at->records.len;
    if (at->records.len) kafka_charge_topic(call, at->part);
    call->frontend->stats.fetched_bytes += at->records.len;
    if (at->records.len && at->source == FETCH_FOLLOWER) call->frontend->stats.follower_fetches++;
}

static void name_topic(const struct fetch_partition *p, struct kafka_fetchable_topic_response *out)
{
    if (p->session->uses_topic_ids)
        mem_copy(out->topic_id.bytes, p->topic->key.at, sizeof out->topic_id.bytes);
    else
        out->topic = p->topic->key;
}

/* Partitions that returned records go to the end, so that a full response starves none. */
static void rotate(struct fetch_session *s)
{
    struct list served;

    list_init(&served);
    LIST_EACH_SAFE(at, &s->order)
    {
        if (!fetch_partition_at(at)->progress.records.len) continue;
        list_remove(at);
        list_push(&served, at);
    }
    list_splice(&s->order, &served);
}

static bool is_wide(const struct kafka_fetch *fetch)
{
    return fetch->session->partitions.count > INLINE_PARTITIONS_MAX;
}

static void list_partitions(struct kafka_call *call)
{
    struct kafka_fetch *fetch = call->state;
    struct kafka_fetch_response *response = call->response;
    struct fetch_session *s = fetch->session;
    struct fetch_partition **listed = kafka_alloc(call, s->partitions.count, sizeof(void *));
    u32 count = 0, runs = 0; /* a run is a stretch of partitions of one topic */

    LIST_EACH(at, &s->order)
    {
        struct fetch_partition *p = fetch_partition_at(at);
        p->progress.error = error_of(call, &p->progress);
        if (fetch->is_incremental && !has_news(p)) continue;
        runs += !count || listed[count - 1]->topic != p->topic;
        listed[count++] = p;
    }
    struct kafka_partition_data *data = KAFKA_NEW_ARRAY(&call->arena, partition_data, count).at;
    struct kafka_fetchable_topic_response *topic = NULL;
    response->responses = KAFKA_NEW_ARRAY(&call->arena, fetchable_topic_response, runs);
    for (u32 i = 0; i < count; i++) {
        if (!topic || listed[i - 1]->topic != listed[i]->topic) {
            topic = topic ? topic + 1 : response->responses.at;
            topic->partitions.at = &data[i];
            name_topic(listed[i], topic);
        }
        topic->partitions.count++;
        describe(call, listed[i], &data[i]);
    }
}

static void respond(struct kafka_call *call)
{
    struct kafka_fetch *fetch = call->state;
    struct kafka_fetch_response *response = call->response;
    struct fetch_session *s = fetch->session;
    size_t count = 0;

    LIST_EACH(at, &s->order)
    {
        const struct fetch_progress *progress = &fetch_partition_at(at)->progress;
        if (!progress->result) continue;
        hint_or_charge(call, progress);
        count++;
    }
    response->session_id = s->id;
    call->expected_bytes = call->record_bytes + count * PARTITION_BYTES;
    rotate(s);
    if (is_wide(fetch)) {
        kafka_respond_owned(call); /* the session is the call's until its release */
        return;
    }
    kafka_respond(call);
    fetch_free_records(fetch); /* the connection has a copy */
}

void fetch_respond(struct kafka_fetch *fetch)
{
    kafka_offload(fetch->call, is_wide(fetch), list_partitions, respond);
}
