#include "wire/kafka/messages/groups.h"
#include "wire/kafka/table.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

/* What decodes, encodes to something that decodes and encodes to the same. */
static void check(const struct kafka_request_header *header, bool is_response, str frame)
{
    struct buf encoded[2] = {0};
    struct mem_arena arena = {0};

    for (u32 round = 0; round < 2; round++) {
        void *body;
        err e = is_response ? kafka_decode_response(header, frame, &arena, &body)
                            : kafka_decode_request(frame, &arena, KAFKA_DECODED_BYTES_MAX, &body);

        assert(!e || round == 0);
        if (e) break;
        (is_response ? kafka_encode_response : kafka_encode_request)(header, body, &encoded[round]);
        buf_consume(&encoded[round], KAFKA_FRAME_PREFIX_BYTES);
        frame = buf_str(&encoded[round]);
    }
    assert(str_equal(buf_str(&encoded[0]), buf_str(&encoded[1])));
    buf_done(&encoded[0]);
    buf_done(&encoded[1]);
    mem_arena_done(&arena);
}

static void check_embedded(const struct kafka_type *type, str bytes)
{
    struct mem_arena arena = {0};
    struct buf encoded = {0};
    void *value = kafka_new(&arena, type, 1);

    if (kafka_decode_embedded(type, bytes, &arena, value) == OK) {
        kafka_encode_embedded(type, KAFKA_CONSUMER_PROTOCOL_VERSION, value, &encoded);
        assert(kafka_decode_embedded(type, buf_str(&encoded), &arena, value) == OK);
    }
    buf_done(&encoded);
    mem_arena_done(&arena);
}

/* The input is read as a request, and from its correlation id on as the response to one. */
int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct kafka_request_header header = {0};
    str input = str_from(data, size);

    check_embedded(KAFKA_TYPE(consumer_protocol_subscription), input);
    check_embedded(KAFKA_TYPE(consumer_protocol_assignment), input);
    if (kafka_decode_request_header(input, &header) == OK) check(&header, false, input);
    if (size < 8) return 0;
    header.api_key = (i16)get_u16be(data);
    header.api_version = (i16)get_u16be(data + 2);
    header.correlation_id = (i32)get_u32be(data + 4);
    if (kafka_schema_for(&header)) check(&header, true, str_from(data + 4, size - 4));
    return 0;
}
