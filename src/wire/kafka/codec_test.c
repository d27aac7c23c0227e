#include "base/testing/test.h"

#include "base/prng.h"
#include "wire/kafka/messages/data.h"
#include "wire/kafka/messages/groups.h"
#include "wire/kafka/table.h"

#define HEADER(key, version) (&(struct kafka_request_header){key, version, 7, STR("me")})

static str frame_of(const struct buf *b)
{
    CHECK_EQ(get_u32be(buf_bytes(b)), b->len - KAFKA_FRAME_PREFIX_BYTES);
    return str_from(buf_bytes(b) + KAFKA_FRAME_PREFIX_BYTES, b->len - KAFKA_FRAME_PREFIX_BYTES);
}

static err try_request(str frame)
{
    struct mem_arena arena = {0};
    void *body;
    err e = kafka_decode_request(frame, &arena, KAFKA_DECODED_BYTES_MAX, &body);

    mem_arena_done(&arena);
    return e;
}

TEST(codec, one_struct_gives_the_bytes_of_an_old_and_of_a_flexible_version)
{
    struct kafka_metadata_request_topic topic = {.name = STR("t")};
    struct kafka_metadata_request request = {{&topic, 1}, .allow_auto_topic_creation = true};
    struct buf old = {0}, flexible = {0};

    kafka_encode_request(HEADER(KAFKA_API_METADATA, 1), &request, &old);
    kafka_encode_request(HEADER(KAFKA_API_METADATA, 9), &request, &flexible);
    CHECK_STR(frame_of(&old), "\0\3\0\1\0\0\0\7\0\2me\0\0\0\1\0\1t");
    CHECK_STR(frame_of(&flexible), "\0\3\0\11\0\0\0\7\0\2me\0\2\2t\0\1\0\0\0");
    buf_done(&old);
    buf_done(&flexible);
}

TEST(codec, null_differs_from_empty_only_where_the_version_allows_it)
{
    struct mem_arena arena = {0};
    struct buf out = {0};
    void *null, *empty;

    CHECK_OK(kafka_decode_request(STR("\0\3\0\1\0\0\0\7\0\0\xff\xff\xff\xff"), &arena,
                                  KAFKA_DECODED_BYTES_MAX, &null));
    CHECK_OK(kafka_decode_request(STR("\0\3\0\1\0\0\0\7\0\0\0\0\0\0"), &arena,
                                  KAFKA_DECODED_BYTES_MAX, &empty));
    CHECK(!((struct kafka_metadata_request *)null)->topics.at);
    CHECK(((struct kafka_metadata_request *)empty)->topics.at);
    CHECK(((struct kafka_metadata_request *)empty)->allow_auto_topic_creation); /* the default */
    CHECK_EQ(try_request(STR("\0\3\0\0\0\0\0\7\0\0\xff\xff\xff\xff")), ERR_MALFORMED);

    kafka_encode_request(HEADER(KAFKA_API_METADATA, 0), null, &out);
    CHECK_STR(frame_of(&out), "\0\3\0\0\0\0\0\7\0\2me\0\0\0\0");
    buf_done(&out);
    mem_arena_done(&arena);
}

TEST(codec, the_header_of_an_api_versions_response_has_no_tagged_fields)
{
    struct kafka_api_versions_response versions;
    struct kafka_heartbeat_response heartbeat = {.error_code = KAFKA_REBALANCE_IN_PROGRESS};
    struct buf out = {0};

    kafka_init(KAFKA_TYPE(api_versions_response), &versions);
    kafka_encode_response(HEADER(KAFKA_API_API_VERSIONS, 3), &versions, &out);
    CHECK_STR(frame_of(&out), "\0\0\0\7\0\0\1\0\0\0\0\0");
    buf_clear(&out);
    kafka_encode_response(HEADER(KAFKA_API_HEARTBEAT, 4), &heartbeat, &out);
    CHECK_STR(frame_of(&out), "\0\0\0\7\0\0\0\0\0\0\33\0");
    buf_done(&out);
}

static size_t produce_response_bytes(struct kafka_leader_id_and_epoch leader, i32 *decoded_leader)
{
    struct kafka_partition_produce_response partition = {.current_leader = leader};
    struct kafka_topic_produce_response topic = {.partition_responses = {&partition, 1}};
    struct kafka_produce_response response = {.responses = {&topic, 1}}, *decoded;
    struct mem_arena arena = {0};
    struct buf out = {0};

    kafka_encode_response(HEADER(KAFKA_API_PRODUCE, 10), &response, &out);
    CHECK_OK(kafka_decode_response(HEADER(KAFKA_API_PRODUCE, 10), frame_of(&out), &arena,
                                   (void **)&decoded));
    *decoded_leader = decoded->responses.at[0].partition_responses.at[0].current_leader.leader_id;
    size_t bytes = out.len;
    buf_done(&out);
    mem_arena_done(&arena);
    return bytes;
}

TEST(codec, a_tagged_struct_is_sent_unless_it_has_its_defaults_or_is_zero)
{
    i32 leader;
    size_t without = produce_response_bytes((struct kafka_leader_id_and_epoch){-1, -1}, &leader);

    CHECK_EQ(produce_response_bytes((struct kafka_leader_id_and_epoch){0, 0}, &leader), without);
    CHECK_EQ(leader, -1);
    CHECK_EQ(produce_response_bytes((struct kafka_leader_id_and_epoch){2, 0}, &leader),
             without + 11);
    CHECK_EQ(leader, 2);
}

TEST(codec, unknown_tags_and_trailing_bytes_are_skipped)
{
    struct kafka_heartbeat_request *request;
    struct mem_arena arena = {0};

    CHECK_OK(kafka_decode_request(STR("\0\14\0\4\0\0\0\7\0\0"
                                      "\1\5\2xy"
                                      "\2g\0\0\0\3\2m\0"
                                      "\2\1\1z\x80\1\0more"),
                                  &arena, KAFKA_DECODED_BYTES_MAX, (void **)&request));
    CHECK_STR(request->member_id, "m");
    CHECK_EQ(request->generation_id, 3);
    mem_arena_done(&arena);
}

TEST(codec, impossible_lengths_and_unknown_versions_are_refused)
{
    struct kafka_request_header header;

    CHECK_EQ(try_request(STR("\0\3\0\1\0\0\0\7\0\0\x7f\xff\xff\xff\0\0")), ERR_MALFORMED);
    CHECK_EQ(try_request(STR("\0\3\0\1\0\0\0\7\0\0\xff\xff\xff\xfe")), ERR_MALFORMED);
    CHECK_EQ(try_request(STR("\0\3\0\11\0\0\0\7\0\0\0\x81\x80\x80\x80\x10\0\0\0\0")),
             ERR_MALFORMED);
    CHECK_EQ(try_request(STR("\0\3\0\11\0\0\0\7\0\0\xff\xff\xff\xff\x0f")), ERR_MALFORMED);
    CHECK_EQ(try_request(STR("\0\3\0\77\0\0\0\7\0\0")), ERR_UNSUPPORTED);
    CHECK_EQ(try_request(STR("\xff\xff\0\0\0\0\0\7\0\0")), ERR_UNSUPPORTED);
    CHECK_OK(kafka_decode_request_header(STR("\0\22\0\77\0\0\0\7\xff\xff"), &header));
    CHECK_EQ(header.api_version, 63);
    CHECK(!header.client_id.at);
}

TEST(codec, a_message_that_would_take_too_much_memory_is_refused)
{
    u32 topics = KAFKA_DECODED_BYTES_MAX / sizeof(struct kafka_metadata_request_topic) + 1;
    struct buf frame = {0};

    buf_append_str(&frame, STR("\0\3\0\1\0\0\0\7\0\0"));
    buf_append_u32(&frame, __builtin_bswap32(topics));
    memset(buf_reserve(&frame, 2 * topics), 0, 2 * topics);
    buf_extend(&frame, 2 * topics);
    CHECK_EQ(try_request(buf_str(&frame)), ERR_TOO_BIG);
    buf_done(&frame);
}

TEST(codec, a_response_to_another_request_is_stale)
{
    struct mem_arena arena = {0};
    void *body;

    CHECK_EQ(
        kafka_decode_response(HEADER(KAFKA_API_HEARTBEAT, 0), STR("\0\0\0\6\0\0"), &arena, &body),
        ERR_STALE);
    mem_arena_done(&arena);
}

TEST(codec, a_subscription_of_a_later_version_decodes)
{
    struct kafka_consumer_protocol_subscription in = {.topics = {&STR("t"), 1}, .generation_id = 5};
    const struct kafka_type *type = KAFKA_TYPE(consumer_protocol_subscription);
    struct kafka_consumer_protocol_subscription out;
    struct mem_arena arena = {0};
    struct buf bytes = {0};

    kafka_encode_embedded(type, KAFKA_CONSUMER_PROTOCOL_VERSION, &in, &bytes);
    buf_bytes(&bytes)[1] = 9;
    buf_append_text(&bytes, "new fields");
    CHECK_OK(kafka_decode_embedded(type, buf_str(&bytes), &arena, &out));
    CHECK_STR(out.topics.at[0], "t");
    CHECK_EQ(out.generation_id, 5);
    buf_done(&bytes);
    mem_arena_done(&arena);
}

TEST(codec, a_subscription_without_the_fields_of_its_version_decodes)
{
    const struct kafka_type *type = KAFKA_TYPE(consumer_protocol_subscription);
    str bytes = STR("\0\1\0\0\0\1\0\1t\0\0\0\0"); /* version 1, a topic, no user data */
    struct kafka_consumer_protocol_subscription out;
    struct mem_arena arena = {0};

    CHECK_OK(kafka_decode_embedded(type, bytes, &arena, &out));
    CHECK_STR(out.topics.at[0], "t");
    CHECK_EQ(out.owned_partitions.count, 0);
    while (bytes.len--) CHECK_EQ(kafka_decode_embedded(type, bytes, &arena, &out), ERR_MALFORMED);
    mem_arena_done(&arena);
}

/* ---- every message in every version ---- */

static void fill(const struct kafka_type *type, u8 *value, struct prng *prng,
                 struct mem_arena *arena);

static void fill_value(const struct kafka_field *f, u8 *to, struct prng *prng,
                       struct mem_arena *arena)
{
    u64 random[2] = {prng_next(prng), prng_next(prng)};

    switch (f->kind) {
    case KAFKA_KIND_BOOL: *to = random[0] & 1; break;
    case KAFKA_KIND_STRING:
    case KAFKA_KIND_BYTES:
    case KAFKA_KIND_RECORDS:
        *(str *)(void *)to = random[0] % 4 ? str_from("abc", random[1] % 4) : (str){0};
        break;
    case KAFKA_KIND_POINTER:
        *(u8 **)(void *)to = random[0] & 1 ? kafka_new(arena, f->type(), 1) : NULL;
        if (random[0] & 1) fill(f->type(), *(u8 **)(void *)to, prng, arena);
        break;
    case KAFKA_KIND_STRUCT: fill(f->type(), to, prng, arena); break;
    default: memcpy(to, random, kafka_field_bytes(f));
    }
}

static void fill(const struct kafka_type *type, u8 *value, struct prng *prng,
                 struct mem_arena *arena)
{
    for (const struct kafka_field *f = type->fields; f < type->fields + type->field_count; f++) {
        size_t bytes = kafka_field_bytes(f);
        struct kafka_array array = {value + f->offset, 1};

        if (f->array) {
            array.count = (u32)(prng_next(prng) % 3);
            array.at = mem_arena_alloc(arena, array.count * bytes);
            memcpy(value + f->offset, &array, sizeof array);
        }
        for (u32 i = 0; i < array.count; i++) fill_value(f, array.at + i * bytes, prng, arena);
    }
}

static void check_round_trip(const struct kafka_request_header *header, bool is_response,
                             struct prng *prng)
{
    const struct kafka_schema *schema = kafka_schema_of(header->api_key);
    const struct kafka_type *type = is_response ? schema->response() : schema->request();
    struct buf first = {0}, second = {0};
    struct mem_arena arena = {0};
    void *body = kafka_new(&arena, type, 1);

    fill(type, body, prng, &arena);
    (is_response ? kafka_encode_response : kafka_encode_request)(header, body, &first);
    for (size_t bytes = 0; bytes <= frame_of(&first).len; bytes++) {
        str frame = str_from(frame_of(&first).at, bytes);

        CHECK_EQ(is_response ? kafka_decode_response(header, frame, &arena, &body)
                             : kafka_decode_request(frame, &arena, KAFKA_DECODED_BYTES_MAX, &body),
                 bytes < frame_of(&first).len ? ERR_MALFORMED : OK);
    }
    (is_response ? kafka_encode_response : kafka_encode_request)(header, body, &second);
    CHECK(str_equal(buf_str(&first), buf_str(&second)));
    buf_done(&first);
    buf_done(&second);
    mem_arena_done(&arena);
}

TEST(codec, every_message_survives_a_round_trip_and_no_prefix_of_it_decodes)
{
    struct prng prng;

    prng_init(&prng, 1, 0);
    for (i32 key = 0; key < KAFKA_API_KEYS; key++) {
        const struct kafka_schema *schema = kafka_schema_of(key);

        if (!schema) continue;
        for (i16 version = schema->version_min; version <= schema->version_max; version++)
            for (u32 round = 0; round < 8; round++)
                check_round_trip(HEADER(schema->key, version), round & 1, &prng);
    }
}

TEST_MAIN(RUN(codec, one_struct_gives_the_bytes_of_an_old_and_of_a_flexible_version),
          RUN(codec, null_differs_from_empty_only_where_the_version_allows_it),
          RUN(codec, the_header_of_an_api_versions_response_has_no_tagged_fields),
          RUN(codec, a_tagged_struct_is_sent_unless_it_has_its_defaults_or_is_zero),
          RUN(codec, unknown_tags_and_trailing_bytes_are_skipped),
          RUN(codec, impossible_lengths_and_unknown_versions_are_refused),
          RUN(codec, a_message_that_would_take_too_much_memory_is_refused),
          RUN(codec, a_response_to_another_request_is_stale),
          RUN(codec, a_subscription_of_a_later_version_decodes),
          RUN(codec, a_subscription_without_the_fields_of_its_version_decodes),
          RUN(codec, every_message_survives_a_round_trip_and_no_prefix_of_it_decodes))
