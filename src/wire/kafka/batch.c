/* Reads and writes batches and their records. batch.h has the format. */
#include "wire/kafka/batch.h"

#include "base/crc.h"
#include "wire/kafka/compression.h"
#include "wire/kafka/numbers.h"

#define FORMAT_VERSION 2

enum header_position {
    AT_BASE_OFFSET = 0,
    AT_LENGTH = 8,
    AT_LEADER_EPOCH = 12,
    AT_FORMAT_VERSION = 16,
    AT_CRC = 17,
    AT_ATTRIBUTES = 21,
    AT_LAST_OFFSET_DELTA = 23,
    AT_BASE_TIMESTAMP = 27,
    AT_MAX_TIMESTAMP = 35,
    AT_PRODUCER_ID = 43,
    AT_PRODUCER_EPOCH = 51,
    AT_BASE_SEQUENCE = 53,
    AT_RECORD_COUNT = 57,
};

/* ---- the header ---- */

static size_t size_of(const u8 *batch)
{
    return KAFKA_BATCH_PREFIX_BYTES + (size_t)get_u32be(batch + AT_LENGTH);
}

static u32 crc_of(const u8 *batch)
{
    return crc32c(batch + AT_ATTRIBUTES, size_of(batch) - AT_ATTRIBUTES);
}

err kafka_batch_next(str *rest, struct kafka_batch *out)
{
    const u8 *at = rest->at;

    if (rest->len <= AT_FORMAT_VERSION) return ERR_MALFORMED;
    if (at[AT_FORMAT_VERSION] != FORMAT_VERSION) return ERR_UNSUPPORTED;
    size_t bytes = size_of(at);
    if (bytes < KAFKA_BATCH_HEADER_BYTES || bytes > rest->len) return ERR_MALFORMED;

    *out = (struct kafka_batch){
        .bytes = str_from(at, bytes),
        .base_offset = (i64)get_u64be(at + AT_BASE_OFFSET),
        .leader_epoch = (i32)get_u32be(at + AT_LEADER_EPOCH),
        .attributes = (i16)get_u16be(at + AT_ATTRIBUTES),
        .last_offset_delta = (i32)get_u32be(at + AT_LAST_OFFSET_DELTA),
        .base_timestamp = (i64)get_u64be(at + AT_BASE_TIMESTAMP),
        .max_timestamp = (i64)get_u64be(at + AT_MAX_TIMESTAMP),
        .producer_id = (i64)get_u64be(at + AT_PRODUCER_ID),
        .producer_epoch = (i16)get_u16be(at + AT_PRODUCER_EPOCH),
        .base_sequence = (i32)get_u32be(at + AT_BASE_SEQUENCE),
        .record_count = (i32)get_u32be(at + AT_RECORD_COUNT),
    };
    *rest = str_from(at + bytes, rest->len - bytes);
    return OK;
}

/* The records are in place already. */
static void write_header(const struct kafka_batch *b, u8 *at, size_t batch_bytes)
{
    assert(batch_bytes <= INT32_MAX);
    kafka_batch_assign(at, b->base_offset, b->leader_epoch);
    put_u32be(at + AT_LENGTH, (u32)(batch_bytes - KAFKA_BATCH_PREFIX_BYTES));
    at[AT_FORMAT_VERSION] = FORMAT_VERSION;
    put_u16be(at + AT_ATTRIBUTES, (u16)b->attributes);
    put_u32be(at + AT_LAST_OFFSET_DELTA, (u32)b->last_offset_delta);
    put_u64be(at + AT_BASE_TIMESTAMP, (u64)b->base_timestamp);
    put_u64be(at + AT_MAX_TIMESTAMP, (u64)b->max_timestamp);
    put_u64be(at + AT_PRODUCER_ID, (u64)b->producer_id);
    put_u16be(at + AT_PRODUCER_EPOCH, (u16)b->producer_epoch);
    put_u32be(at + AT_BASE_SEQUENCE, (u32)b->base_sequence);
    put_u32be(at + AT_RECORD_COUNT, (u32)b->record_count);
    put_u32be(at + AT_CRC, crc_of(at));
}

bool kafka_batch_crc_is_valid(const struct kafka_batch *b)
{
    return get_u32be(b->bytes.at + AT_CRC) == crc_of(b->bytes.at);
}

void kafka_batch_assign(u8 *batch, i64 base_offset, i32 leader_epoch)
{
    put_u64be(batch + AT_BASE_OFFSET, (u64)base_offset);
    put_u32be(batch + AT_LEADER_EPOCH, (u32)leader_epoch);
}

void kafka_batch_set_timestamp(u8 *batch, i64 max_timestamp, bool log_append_time)
{
    u16 old = get_u16be(batch + AT_ATTRIBUTES);
    u16 attributes = (u16)(log_append_time ? old | KAFKA_BATCH_LOG_APPEND_TIME
                                           : old & ~KAFKA_BATCH_LOG_APPEND_TIME);

    if (attributes == old && get_u64be(batch + AT_MAX_TIMESTAMP) == (u64)max_timestamp) return;
    put_u16be(batch + AT_ATTRIBUTES, attributes);
    put_u64be(batch + AT_MAX_TIMESTAMP, (u64)max_timestamp);
    put_u32be(batch + AT_CRC, crc_of(batch));
}

/* ---- reading records ---- */

static inline str read_nullable(struct reader *in)
{
    i64 length = kafka_read_varint(in, 32);

    return length == -1 ? (str){0} : reader_str(in, (size_t)length);
}

static bool read_header(struct reader *in, str *name, str *value)
{
    *name = read_nullable(in);
    *value = read_nullable(in);
    if (!name->at) in->bad = true;
    return !in->bad;
}

bool kafka_header_next(str *headers, str *name, str *value)
{
    struct reader in = reader_of(*headers);

    if (!read_header(&in, name, value)) return false;
    *headers = str_from(in.at, reader_left(&in));
    return true;
}

err kafka_records_open(const struct kafka_batch *batch, size_t bytes_max, struct buf *scratch,
                       struct kafka_records *out)
{
    str records = str_from(batch->bytes.at + KAFKA_BATCH_HEADER_BYTES,
                           batch->bytes.len - KAFKA_BATCH_HEADER_BYTES);

    if (kafka_batch_compression(batch) != KAFKA_COMPRESSION_NONE) {
        buf_clear(scratch);
        err e = kafka_decompress(kafka_batch_compression(batch), records, bytes_max, scratch);
        if (e) return e;
        records = buf_str(scratch);
    }
    *out = (struct kafka_records){*batch, reader_of(records), batch->record_count};
    return OK;
}

bool kafka_records_next(struct kafka_records *r, struct kafka_record *out)
{
    if (r->left <= 0 || r->in.bad) return false;

    struct reader in = reader_of(reader_str(&r->in, (size_t)kafka_read_varint(&r->in, 32)));
    reader_u8(&in);
    out->timestamp = (i64)((u64)r->batch.base_timestamp + (u64)kafka_read_varint(&in, 64));
    if (r->batch.attributes & KAFKA_BATCH_LOG_APPEND_TIME) out->timestamp = r->batch.max_timestamp;
    out->offset = (i64)((u64)r->batch.base_offset + (u64)kafka_read_varint(&in, 32));
    out->key = read_nullable(&in);
    out->value = read_nullable(&in);
    out->header_count = (u32)kafka_read_varint(&in, 32);
    out->headers = str_from(in.at, reader_left(&in));

    str name, value;
    for (u32 i = 0; i < out->header_count && read_header(&in, &name, &value); i++) {
    }
    if (reader_end(&in)) {
        r->in.bad = true;
        return false;
    }
    r->left--;
    return true;
}

err kafka_records_end(const struct kafka_records *r)
{
    return r->left ? ERR_MALFORMED : reader_end(&r->in);
}

/* ---- writing ---- */

static void write_nullable(struct buf *out, str s)
{
    kafka_write_varint(out, s.at ? (i64)s.len : -1);
    buf_append_str(out, s);
}

static size_t nullable_bytes(str s) { return kafka_varint_bytes((i64)s.len) + s.len; }

void kafka_header_append(struct buf *headers, str name, str value)
{
    write_nullable(headers, name.at ? name : STR(""));
    write_nullable(headers, value);
}

void kafka_batch_add(struct kafka_batch_builder *b, const struct kafka_record *record)
{
    struct kafka_batch *header = &b->header;
    i64 offset_delta = record->offset - header->base_offset;

    assert(offset_delta >= (header->record_count ? (i64)header->last_offset_delta + 1 : 0));
    assert(offset_delta <= INT32_MAX);
    if (!header->record_count++) header->base_timestamp = header->max_timestamp = record->timestamp;
    if (record->timestamp > header->max_timestamp) header->max_timestamp = record->timestamp;
    header->last_offset_delta = (i32)offset_delta;

    i64 timestamp_delta = (i64)((u64)record->timestamp - (u64)header->base_timestamp);
    size_t bytes = 1 + kafka_varint_bytes(timestamp_delta) + kafka_varint_bytes(offset_delta) +
                   nullable_bytes(record->key) + nullable_bytes(record->value) +
                   kafka_varint_bytes(record->header_count) + record->headers.len;
    kafka_write_varint(&b->records, (i64)bytes);
    buf_append_u8(&b->records, 0);
    kafka_write_varint(&b->records, timestamp_delta);
    kafka_write_varint(&b->records, offset_delta);
    write_nullable(&b->records, record->key);
    write_nullable(&b->records, record->value);
    kafka_write_varint(&b->records, record->header_count);
    buf_append_str(&b->records, record->headers);
}

static void write_batch(const struct kafka_batch *header, int level, str records, struct buf *out)
{
    size_t start = out->len;

    buf_reserve(out, KAFKA_BATCH_HEADER_BYTES);
    buf_extend(out, KAFKA_BATCH_HEADER_BYTES);
    kafka_compress(kafka_batch_compression(header), level, records, out);
    write_header(header, buf_bytes(out) + start, out->len - start);
}

void kafka_batch_finish(struct kafka_batch_builder *b, struct buf *out)
{
    if (!b->header.record_count) b->header.attributes &= ~KAFKA_BATCH_COMPRESSION;
    write_batch(&b->header, 0, buf_str(&b->records), out);
    buf_done(&b->records);
}

err kafka_batch_recompress(const struct kafka_batch *batch, enum kafka_compression format,
                           int level, struct buf *scratch, struct buf *out)
{
    struct kafka_batch header = *batch;
    struct kafka_records records;
    err e = kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, scratch, &records);

    if (e) return e;
    header.attributes = (i16)((header.attributes & ~KAFKA_BATCH_COMPRESSION) | (int)format);
    write_batch(&header, level, str_from(records.in.at, reader_left(&records.in)), out);
    return OK;
}

void kafka_batch_shrink(struct buf *batch, int format, size_t *budget)
{
    size_t cost = size_max(batch->len, KIB); /* a compressor takes time to start */
    struct buf smaller = {0}, scratch = {0};
    struct kafka_batch header;
    str bytes = buf_str(batch);

    assert(bytes.at);
    if (format <= 0 || cost > *budget || kafka_batch_next(&bytes, &header)) return;
    *budget -= cost;
    if (!kafka_batch_recompress(&header, (enum kafka_compression)format, 1, &scratch, &smaller) &&
        smaller.len < batch->len) {
        buf_clear(batch);
        buf_append_str(batch, buf_str(&smaller));
    }
    buf_done(&smaller);
    buf_done(&scratch);
}

err kafka_batch_filter(const struct kafka_batch *batch, struct buf *scratch, struct buf *out,
                       u32 *kept, bool (*keep)(void *context, const struct kafka_record *record),
                       void *context)
{
    struct kafka_batch_builder b = {.header = *batch};
    struct kafka_records records;
    struct kafka_record record;

    err e = kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, scratch, &records);
    if (e) return e;

    /* The bases stay, so each record keeps its bytes. */
    b.header.record_count = 0;
    for (const u8 *at = records.in.at; kafka_records_next(&records, &record); at = records.in.at) {
        if (!keep(context, &record)) continue;
        if (!b.header.record_count++ || record.timestamp > b.header.max_timestamp)
            b.header.max_timestamp = record.timestamp;
        buf_append(&b.records, at, (size_t)(records.in.at - at));
    }
    e = kafka_records_end(&records);
    if (!e) {
        *kept = (u32)b.header.record_count;
        if (b.header.record_count == batch->record_count)
            buf_append_str(out, batch->bytes);
        else
            kafka_batch_finish(&b, out);
    }
    buf_done(&b.records);
    return e;
}
