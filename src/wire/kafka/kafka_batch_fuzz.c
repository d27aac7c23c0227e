#include "base/crc.h"
#include "wire/kafka/batch.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static const struct kafka_batch_rules rules = {.bytes_max = MIB, .records_bytes_max = MIB};

static bool has_value(void *count, const struct kafka_record *record)
{
    *(u32 *)count += record->value.len > 0;
    return record->value.len > 0;
}

/* A valid batch can be filtered, and the result can be read. */
static void check_valid(const struct kafka_batch *batch, struct buf *scratch)
{
    struct kafka_records records;
    struct kafka_record record;
    struct kafka_batch filtered;
    struct buf out = {0};
    u32 wanted = 0, kept;

    assert(kafka_batch_filter(batch, scratch, &out, &kept, has_value, &wanted) == OK);
    assert(kept == wanted);
    str rest = buf_str(&out);
    assert(kafka_batch_next(&rest, &filtered) == OK);
    assert(kafka_batch_crc_is_valid(&filtered));
    assert(kafka_records_open(&filtered, MIB, scratch, &records) == OK);
    while (kafka_records_next(&records, &record)) {
        str name, value;

        while (kafka_header_next(&record.headers, &name, &value)) record.header_count--;
        assert(record.header_count == 0);
        kept--;
    }
    assert(kafka_records_end(&records) == OK);
    assert(kept == 0);
    buf_done(&out);
}

/* The input is validated as it is, and again with the right length and CRC. */
int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf scratch = {0};

    kafka_batch_validate(str_from(data, size), &rules, &scratch);
    if (size >= KAFKA_BATCH_HEADER_BYTES) {
        u8 *sealed = mem_copy_of(data, size);

        put_u32be(sealed + 8, (u32)size - KAFKA_BATCH_PREFIX_BYTES);
        put_u32be(sealed + 17, crc32c(sealed + 21, size - 21));
        struct kafka_batch_verdict v = kafka_batch_validate(str_from(sealed, size), &rules,
                                                            &scratch);
        if (!v.error) check_valid(&v.batch, &scratch);
        mem_free(sealed);
    }
    buf_done(&scratch);
    return 0;
}
