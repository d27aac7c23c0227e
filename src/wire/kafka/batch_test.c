#include "base/testing/test.h"

#include "base/crc.h"
#include "base/hex.h"
#include "wire/kafka/batch.h"

static const struct kafka_batch_rules any = {.bytes_max = MIB};

/* Record i has key "i", unless i is 2, and the timestamp 100 + 5 * i % 7. */
static struct buf batch_of(enum kafka_compression compression, u32 count, str value)
{
    struct kafka_batch_builder builder = {.header = KAFKA_BATCH_NO_PRODUCER};
    struct buf headers = {0}, out = {0};

    builder.header.attributes = (i16)compression;
    kafka_header_append(&headers, STR("h"), (str){0});
    for (u32 i = 0; i < count; i++) {
        str key = i == 2 ? (str){0} : str_from(&"0123456789"[i % 10], 1);

        kafka_batch_add(
            &builder, &(struct kafka_record){i, 100 + 5 * i % 7, key, value, 1, buf_str(&headers)});
    }
    kafka_batch_finish(&builder, &out);
    buf_done(&headers);
    return out;
}

/* Makes the length and the CRC right again. */
static void seal(struct buf *b)
{
    put_u32be(buf_bytes(b) + 8, (u32)b->len - KAFKA_BATCH_PREFIX_BYTES);
    put_u32be(buf_bytes(b) + 17, crc32c(buf_bytes(b) + 21, b->len - 21));
}

static struct kafka_batch_verdict judge(const struct buf *b, struct kafka_batch_rules rules)
{
    struct buf scratch = {0};
    struct kafka_batch_verdict verdict = kafka_batch_validate(buf_str(b), &rules, &scratch);

    CHECK_EQ(!verdict.error, !verdict.problem);
    buf_done(&scratch);
    return verdict;
}

TEST(batch, those_of_librdkafka_are_read_in_each_compression)
{
    /* From kcat 1.7.1. The value is 20 times "value ". Its Snappy has no framing. */
    static const char *const samples[] = {
        "00000000000000000000005c0000000002bb8e093e000100000000000001a2b944e5b6000001a2b944e5b6ff"
        "ffffffffffffffffffffffffff000000011f8b0800000000000003eb6262606060c936f8c0589698539aaa40"
        "7f92892983a90c009651186287000000",
        "00000000000000030000006b000000000295646a94000200000002000001a2b944e5dd000001a2b944e5ddff"
        "ffffffffffffffffffffffffff0000000395033c8a02000000046b30f00176616c756520fe0600c606001002"
        "0268027601871002046b31f0fe8700ee870009870c04046b32fe8700fa8700",
        "000000000000000600000073000000000299f63691000300000002000001a2b944e62f000001a2b944e62fff"
        "ffffffffffffffffffffffffff0000000304224d1860408233000000ff018a02000000046b30f00176616c75"
        "652006005f50020268027687004f02046b318700704f04046b3287006750020268027600000000",
        "0000000000000009000000560000000002aa294f9d000400000000000001a2b944e662000001a2b944e662ff"
        "ffffffffffffffffffffffffff0000000128b52ffd0058e50000a88a02000000046b30f00176616c75652002"
        "0268027601005ed2b204"};

    for (u32 i = 0; i < ARRAY_LEN(samples); i++) {
        struct kafka_records records;
        struct kafka_record record;
        struct buf scratch = {0};
        u8 bytes[200];
        str name, value, sample = str_from(bytes, strlen(samples[i]) / 2);

        CHECK(hex_read(str_of(samples[i]), bytes, sample.len));
        struct kafka_batch_verdict verdict = kafka_batch_validate(sample, &any, &scratch);
        CHECK_EQ(verdict.error, KAFKA_NONE);
        CHECK_EQ(kafka_batch_compression(&verdict.batch), i + 1);
        CHECK_OK(kafka_records_open(&verdict.batch, MIB, &scratch, &records));
        CHECK(kafka_records_next(&records, &record));
        CHECK_EQ(record.offset, 3 * i);
        CHECK_STR(record.key, "k0");
        CHECK(record.value.len == 120 && str_begins(record.value, STR("value value")));
        CHECK(kafka_header_next(&record.headers, &name, &value));
        CHECK_STR(name, "h");
        CHECK_STR(value, "v");
        CHECK(!kafka_header_next(&record.headers, &name, &value));
        buf_done(&scratch);
    }
}

TEST(batch, decompression_stops_at_the_limit_and_wants_exactly_one_whole_frame)
{
    static const u8 zeros[100 * KIB];
    struct buf plain = batch_of(KAFKA_COMPRESSION_NONE, 3, str_from(zeros, sizeof zeros));
    size_t bytes = plain.len - KAFKA_BATCH_HEADER_BYTES;

    for (enum kafka_compression c = KAFKA_COMPRESSION_GZIP; c < KAFKA_COMPRESSIONS; c++) {
        struct buf b = batch_of(c, 3, str_from(zeros, sizeof zeros));
        struct kafka_batch_rules rules = {.bytes_max = 20 * KIB, .records_bytes_max = bytes};

        CHECK_EQ(judge(&b, rules).error, KAFKA_NONE);
        rules.records_bytes_max--;
        CHECK_EQ(judge(&b, rules).error, KAFKA_MESSAGE_TOO_LARGE);
        buf_append_u8(&b, 0);
        seal(&b);
        CHECK_EQ(judge(&b, any).error, KAFKA_INVALID_RECORD);
        buf_truncate(&b, b.len - 2);
        seal(&b);
        CHECK_EQ(judge(&b, any).error, KAFKA_INVALID_RECORD);
        buf_done(&b);
    }
    buf_done(&plain);
}

TEST(batch, each_fault_has_its_error)
{
    static const struct {
        u32 at;
        u8 byte;
        enum kafka_error error;
    } faults[] = {
        {16, 1, KAFKA_INVALID_RECORD},               /* an old format */
        {22, 5, KAFKA_UNSUPPORTED_COMPRESSION_TYPE}, /* no such compression */
        {22, 1, KAFKA_INVALID_RECORD},               /* not gzip */
        {22, 8, KAFKA_INVALID_RECORD},               /* log append time */
        {22, 16, KAFKA_INVALID_RECORD},              /* a transaction without a producer */
        {22, 32, KAFKA_INVALID_RECORD},              /* control */
        {26, 3, KAFKA_INVALID_RECORD},               /* the last offset */
        {43, 0, KAFKA_INVALID_RECORD},               /* a producer without a sequence */
        {60, 2, KAFKA_INVALID_RECORD},               /* the number of records */
        {61, 2, KAFKA_INVALID_RECORD},               /* the length of a record */
        {64, 2, KAFKA_INVALID_RECORD},               /* its offset */
        {65, 3, KAFKA_INVALID_RECORD},               /* a key of length -2 */
        {69, 4, KAFKA_INVALID_RECORD},               /* its number of headers */
        {70, 1, KAFKA_INVALID_RECORD},               /* a header without a name */
    };

    for (u32 i = 0; i < ARRAY_LEN(faults); i++) {
        struct buf b = batch_of(KAFKA_COMPRESSION_NONE, 3, STR("v"));

        buf_bytes(&b)[faults[i].at] = faults[i].byte;
        if (faults[i].at > 16) CHECK_EQ(judge(&b, any).error, KAFKA_CORRUPT_MESSAGE);
        seal(&b);
        CHECK_EQ(judge(&b, any).error, faults[i].error);
        buf_done(&b);
    }
}

TEST(batch, the_rules_of_the_topic_name_the_record_at_fault)
{
    struct buf b = batch_of(KAFKA_COMPRESSION_NONE, 6, STR("v"));
    struct kafka_batch_verdict v = judge(&b, any);

    CHECK(v.max_timestamp == 106 && v.max_timestamp_offset_delta == 4);
    v = judge(&b, (struct kafka_batch_rules){MIB, .needs_keys = true});
    CHECK(v.error == KAFKA_INVALID_RECORD && v.record_index == 2);
    v = judge(&b, (struct kafka_batch_rules){MIB, .bounds_timestamps = true, 100, 105});
    CHECK(v.error == KAFKA_INVALID_TIMESTAMP && v.record_index == 4);
    CHECK_EQ(judge(&b, (struct kafka_batch_rules){.bytes_max = b.len - 1}).error,
             KAFKA_MESSAGE_TOO_LARGE);
    buf_append_u8(&b, 0);
    CHECK_EQ(judge(&b, any).error, KAFKA_INVALID_RECORD);
    buf_truncate(&b, b.len - 2);
    CHECK_EQ(judge(&b, any).error, KAFKA_INVALID_RECORD);
    buf_done(&b);
}

static struct kafka_batch header_of(const struct buf *b)
{
    struct kafka_batch batch;
    str rest = buf_str(b);

    CHECK_OK(kafka_batch_next(&rest, &batch));
    CHECK(!rest.len && kafka_batch_crc_is_valid(&batch));
    return batch;
}

TEST(batch, the_broker_assigns_offsets_and_the_time_of_the_append)
{
    struct buf b = batch_of(KAFKA_COMPRESSION_NONE, 3, STR("v"));
    struct kafka_records records;
    struct kafka_record record;

    kafka_batch_assign(buf_bytes(&b), 50, 9);
    CHECK_EQ(header_of(&b).leader_epoch, 9);
    kafka_batch_set_timestamp(buf_bytes(&b), 777, true);
    struct kafka_batch batch = header_of(&b);
    CHECK_OK(kafka_records_open(&batch, 0, NULL, &records));
    for (i64 offset = 50; kafka_records_next(&records, &record); offset++)
        CHECK(record.offset == offset && record.timestamp == 777);
    CHECK_OK(kafka_records_end(&records));
    buf_done(&b);
}

static bool is_in_mask(void *mask, const struct kafka_record *record)
{
    return *(u32 *)mask >> record->offset & 1;
}

TEST(batch, a_filter_keeps_offsets_timestamps_and_the_last_offset)
{
    for (u32 round = 0; round < 16 * KAFKA_COMPRESSIONS; round++) {
        enum kafka_compression compression = round / 16;
        struct buf b = batch_of(compression, 4, STR("v")), scratch = {0}, out = {0};
        struct kafka_batch batch = header_of(&b);
        struct kafka_records records;
        struct kafka_record record;
        u32 mask = round % 16, kept, seen = 0;

        CHECK_OK(kafka_batch_filter(&batch, &scratch, &out, &kept, is_in_mask, &mask));
        CHECK_EQ(kept, __builtin_popcount(mask));
        CHECK_EQ(str_equal(buf_str(&out), buf_str(&b)), mask == 15);
        batch = header_of(&out);
        CHECK_EQ(kafka_batch_last_offset(&batch), 3);
        CHECK_EQ(kafka_batch_compression(&batch), mask ? compression : KAFKA_COMPRESSION_NONE);
        CHECK_OK(kafka_records_open(&batch, MIB, &scratch, &records));
        while (kafka_records_next(&records, &record)) {
            CHECK_EQ(record.timestamp, 100 + 5 * record.offset % 7);
            CHECK(record.timestamp <= batch.max_timestamp);
            seen |= BIT(record.offset);
        }
        CHECK_OK(kafka_records_end(&records));
        CHECK_EQ(seen, mask);
        buf_done(&b);
        buf_done(&scratch);
        buf_done(&out);
    }
}

TEST_MAIN(RUN(batch, those_of_librdkafka_are_read_in_each_compression),
          RUN(batch, decompression_stops_at_the_limit_and_wants_exactly_one_whole_frame),
          RUN(batch, each_fault_has_its_error),
          RUN(batch, the_rules_of_the_topic_name_the_record_at_fault),
          RUN(batch, the_broker_assigns_offsets_and_the_time_of_the_append),
          RUN(batch, a_filter_keeps_offsets_timestamps_and_the_last_offset))
