/* The records of the history, as batches on the wire and back. A header names each record. Batches
 * are not compressed, because a seed would then depend on the versions of the libraries. */
#include "base/hash.h"
#include "verify/sim/kafka/broker_client.h"
#include "wire/kafka/batch.h"

#define TIMESTAMP_JITTER (500 * NANOS_MS)

enum { KEY_WINDOW = 4, RETIRE_KEY_ONE_IN = 6, RECORDS_MAX = 4, LARGE_ONE_IN = 4 };

i64 sim_timestamp_ms(nanos time) { return (i64)(WALL_START_US / 1000 + time / NANOS_MS); }

static u64 hash_of(const struct kafka_record *r)
{
    u64 value = r->value.at ? hash64(r->value.at, r->value.len) : 0;

    return hash_mix(hash_mix(hash64(r->key.at, r->key.len), value), (u64)r->timestamp);
}

/* The value depends only on the record's number, so a batch that is sent again is the same. */
static struct kafka_record wire_record(struct client *c, u32 number)
{
    const struct kafka_sent_record *sent = &sim_kafka_of(c)->history.records.at[number];
    u64 mixed = hash_mix(c->host->world->seed, number);
    int width = (int)(mixed % LARGE_ONE_IN ? (mixed >> 8) % 60 : (mixed >> 8) % 3000);
    struct kafka_record r = {.timestamp = sim_timestamp_ms(sent->timestamp),
                             .key = kafka_printf(broker_arena(c), "k%u", sent->key)};

    if (!sent->is_tombstone) r.value = kafka_printf(broker_arena(c), "%0*u", width, number);
    return r;
}

/* A key is written for a while and then never again. Most keys end with a tombstone. */
static struct kafka_sent_record draw_record(struct client *c, u32 log, u32 batch)
{
    u32 *first_key = &sim_kafka_of(c)->first_key[log];
    nanos time = client_now(c) - u64_min(client_now(c), prng_below(&c->chance, TIMESTAMP_JITTER));
    struct kafka_sent_record r = {.batch = batch, .timestamp = time - time % NANOS_MS};

    if (chance_one_in(&c->chance, RETIRE_KEY_ONE_IN)) {
        r.key = (*first_key)++;
        r.is_tombstone = !chance_one_in(&c->chance, 4);
    } else {
        r.key = *first_key + (u32)prng_below(&c->chance, KEY_WINDOW);
    }
    return r;
}

u32 sim_batch_new(struct client *c, struct kafka_sent_batch model)
{
    struct kafka_history *h = &sim_kafka_of(c)->history;

    model.first_record = h->records.count;
    model.record_count = (u32)prng_between(&c->chance, 1, RECORDS_MAX);
    model.invoked = client_now(c);
    for (u32 i = 0; i < model.record_count; i++) {
        u32 number = KAFKA_HISTORY_ADD(h->records, draw_record(c, model.log, h->batches.count));
        struct kafka_record r = wire_record(c, number);
        h->records.at[number].hash = hash_of(&r);
    }
    return KAFKA_HISTORY_ADD(h->batches, model);
}

str sim_batch_encode(struct client *c, u32 batch, i32 sequence)
{
    struct kafka_sent_batch *sent = &sim_kafka_of(c)->history.batches.at[batch];
    struct kafka_batch_builder builder = {.header = {.producer_id = sent->producer_id,
                                                     .producer_epoch = (i16)sent->producer_epoch,
                                                     .base_sequence = sequence}};
    struct buf out = {0};

    for (u32 i = 0; i < sent->record_count; i++) {
        u32 number = sent->first_record + i;
        struct kafka_record r = wire_record(c, number);
        buf_clear(&out);
        kafka_header_append(&out, STR("record"), str_from(&number, sizeof number));
        r.offset = i;
        r.header_count = 1;
        r.headers = buf_str(&out);
        kafka_batch_add(&builder, &r);
    }
    buf_clear(&out);
    kafka_batch_finish(&builder, &out);
    sent->bytes = (u32)out.len;
    sent->sends++;
    str bytes = kafka_copy_str(broker_arena(c), buf_str(&out));
    buf_done(&out);
    return bytes;
}

/* ---- fetched records ---- */

static u32 number_of(struct kafka_record r)
{
    str name, value;
    u32 number = KAFKA_NO_INDEX;

    if (kafka_header_next(&r.headers, &name, &value) && value.len == sizeof number)
        mem_copy(&number, value.at, sizeof number);
    return number;
}

/* False: the batch is damaged. */
static bool read_batch(struct kafka_history *h, const struct kafka_batch *batch,
                       struct kafka_read *read)
{
    struct kafka_records records;
    struct kafka_record r;
    struct buf scratch = {0};
    bool is_valid = kafka_batch_crc_is_valid(batch) &&
                    !kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &scratch, &records);

    while (is_valid && kafka_records_next(&records, &r)) {
        if (r.offset < read->from) continue;
        KAFKA_HISTORY_ADD(h->deliveries, (struct kafka_delivery){r.offset, number_of(r),
                                                                 batch->leader_epoch, hash_of(&r)});
        read->delivery_count++;
    }
    read->next = kafka_batch_last_offset(batch) + 1;
    is_valid = is_valid && !kafka_records_end(&records);
    buf_done(&scratch);
    return is_valid;
}

static i64 read_batches(struct client *c, u32 log, i64 from,
                        const struct kafka_partition_data *data)
{
    struct kafka_history *h = &sim_kafka_of(c)->history;
    struct kafka_read read = {.log = log,
                              .source = sim_source_of(c, log),
                              .from = from,
                              .first_delivery = h->deliveries.count,
                              .returned = client_now(c)};
    struct kafka_batch batch;
    bool is_valid = true;

    for (str rest = data->records; rest.len && is_valid;)
        is_valid = !kafka_batch_next(&rest, &batch) && read_batch(h, &batch, &read);
    if (!is_valid || read.next <= from || read.next > data->high_watermark)
        world_violation(c->host->world, "kafka: %s: a fetch from offset %lld at n%u returns %s",
                        h->logs[log].name, (long long)from, c->node,
                        is_valid ? "batches outside its range" : "a damaged batch");
    KAFKA_HISTORY_ADD(h->reads, read);
    return read.next;
}

/* No consumer asks for more than an end offset that it was told. So OFFSET_OUT_OF_RANGE claims that
 * the start offset has passed it. */
i64 sim_note_fetched(struct client *c, const struct broker_response *r, u32 log, i64 from,
                     const struct kafka_partition_data *data)
{
    world_say(c->host->world, c->host, "kafka: fetch %s from %lld at n%u: %s, %zu bytes, %lld-%lld",
              sim_kafka_of(c)->history.logs[log].name, (long long)from, c->node,
              kafka_error_name(data->error_code), data->records.len,
              (long long)data->log_start_offset, (long long)data->high_watermark);
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        broker_note_bounds(c, (struct kafka_bounds){.log = log, .start = from + 1, .end = -1});
        return sim_kafka_of(c)->start[log];
    }
    if (data->error_code) {
        if (!broker_retries(c, data->error_code)) broker_fail(c, r, data->error_code);
        return from;
    }
    broker_note_bounds(c, (struct kafka_bounds){.log = log,
                                                .start = data->log_start_offset,
                                                .end = data->high_watermark});
    return data->records.len ? read_batches(c, log, from, data) : from;
}
