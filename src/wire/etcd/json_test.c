/* The JSON mapping of wire/grpc, on etcd's messages. */
#include "wire/grpc/json.h"

#include "base/testing/test.h"
#include "wire/etcd/messages.h"

static const ProtobufCMessageDescriptor *const range = &etcdserverpb__range_request__descriptor;
static const ProtobufCMessageDescriptor *const txn = &etcdserverpb__txn_request__descriptor;
static const ProtobufCMessageDescriptor *const member = &etcdserverpb__member__descriptor;

/* Reads `text` and writes it again. `wanted` is the result, or the problem. */
static void check(const ProtobufCMessageDescriptor *type, const char *text, const char *wanted)
{
    char problem[PROTOBUF_JSON_PROBLEM_BYTES] = "not decoded";
    struct mem_arena arena = {0};
    struct buf encoded = {0}, out = {0};
    ProtobufCMessage *message;

    if (protobuf_from_json(type, str_of(text), ETCD_MESSAGE_DEPTH_MAX, &encoded, problem) ||
        protobuf_decode(type, buf_str(&encoded), PROTOBUF_TRUSTED, &arena, &message))
        buf_append_text(&out, problem);
    else
        protobuf_to_json(message, &out);
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)buf_bytes(&out), wanted);
    mem_arena_done(&arena);
    buf_done(&encoded);
    buf_done(&out);
}

TEST(json, omits_defaults_and_ignores_unknown_names)
{
    check(range,
          "{\"limit\":0,\"key\":\"\",\"keys_only\":false,\"x\":{\"key\":1},\"revision\":null}",
          "{}");
    check(range, "{\"countOnly\":true,\"rangeEnd\":\"AA==\"}",
          "{\"range_end\":\"AA==\",\"count_only\":true}");
}

TEST(json, integers_are_exact)
{
    check(range, "{\"limit\":\"-9223372036854775808\",\"revision\":9223372036854775807}",
          "{\"limit\":\"-9223372036854775808\",\"revision\":\"9223372036854775807\"}");
    check(range, "{\"limit\":1.50e+3,\"revision\":1200e-2}",
          "{\"limit\":\"1500\",\"revision\":\"12\"}");
    check(member, "{\"ID\":\"18446744073709551615\"}", "{\"ID\":\"18446744073709551615\"}");
    check(member, "{\"ID\":18446744073709551616}", "invalid value for field \"ID\"");
    check(member, "{\"ID\":-1}", "invalid value for field \"ID\"");
    check(range, "{\"limit\":9223372036854775808}", "invalid value for field \"limit\"");
    check(range, "{\"limit\":1.5}", "invalid value for field \"limit\"");
    check(range, "{\"limit\":\"\"}", "invalid value for field \"limit\"");
    check(range, "{\"limit\":true}", "invalid value for field \"limit\"");
}

TEST(json, bytes_are_base64_of_either_alphabet)
{
    check(range, "{\"key\":\"-_8\",\"range_end\":\"Zm9v\\nYg==\\n\"}",
          "{\"key\":\"+/8=\",\"range_end\":\"Zm9vYg==\"}");
    check(range, "{\"key\":\"Zm9vY\"}", "invalid value for field \"key\"");
    check(range, "{\"key\":\"Zm=v\"}", "invalid value for field \"key\"");
}

TEST(json, enums_are_names_or_numbers)
{
    check(range, "{\"sort_order\":2,\"sort_target\":\"MOD\"}",
          "{\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\"}");
    check(range, "{\"sort_order\":-5}", "{\"sort_order\":-5}");
    check(range, "{\"sort_order\":\"UP\"}", "invalid value for field \"sort_order\"");
    check(&etcdserverpb__watch_create_request__descriptor, "{\"filters\":[0,\"NODELETE\"]}",
          "{\"filters\":[\"NOPUT\",\"NODELETE\"]}");
}

TEST(json, strings_are_unicode)
{
    check(member, "{\"name\":\"\\u00e9\\ud83d\\ude00\\\"\\n\",\"peerURLs\":[\"\",\"b\"]}",
          "{\"name\":\"\xc3\xa9\xf0\x9f\x98\x80\\\"\\u000a\",\"peerURLs\":[\"\",\"b\"]}");
    check(member, "{\"name\":\"\\ud83d\"}", "invalid JSON: expected a value");
    check(member, "{\"name\":\"root\\u0000x\"}", "not decoded");
    check(member, "{\"name\":\"\xff\"}", "not decoded");
}

TEST(json, oneof_keeps_a_zero_and_takes_one_member)
{
    const char *text = "{\"compare\":[{\"version\":\"0\"},{}],\"success\":[{\"request_txn\":"
                       "{\"failure\":[{\"request_put\":{}}]}}],\"failure\":[{}]}";

    check(txn, text, text);
    check(txn, "{\"compare\":[{\"version\":1,\"lease\":2}]}", "a second value for field \"lease\"");
    check(range, "{\"limit\":1,\"limit\":2}", "a second value for field \"limit\"");
    check(txn, "{\"compare\":{}}", "expected an array for field \"compare\"");
    check(txn, "{\"compare\":[null]}", "expected an object for field \"compare\"");
    check(txn, "[]", "invalid JSON: expected an object");
}

static void nest(u32 levels, struct buf *out)
{
    buf_clear(out);
    for (u32 i = 0; i < levels; i++) buf_append_text(out, "{\"success\":[{\"request_txn\":");
    buf_append_text(out, "{}");
    for (u32 i = 0; i < levels; i++) buf_append_text(out, "}]}");
    buf_append_u8(out, 0);
}

TEST(json, nests_as_deeply_as_etcd_allows)
{
    struct buf text = {0};

    nest(128, &text);
    check(txn, (const char *)buf_bytes(&text), (const char *)buf_bytes(&text));
    nest(130, &text);
    check(txn, (const char *)buf_bytes(&text), "not decoded");
    nest(100000, &text);
    check(txn, (const char *)buf_bytes(&text),
          "invalid JSON: arrays and objects are nested too deeply");
    buf_done(&text);
}

TEST(json, splitter_ignores_braces_in_strings)
{
    const str input = STR(" {\"a\":\"}\\\"\\\\\",\"b\":{}}{}");
    struct json_splitter splitter = {0};

    for (size_t i = 0; i < input.len - 2; i++)
        CHECK_EQ(json_split(&splitter, str_from(input.at, i)), 0);
    CHECK_EQ(json_split(&splitter, input), input.len - 2);
}

TEST(protobuf, limits_count_levels_and_fields)
{
    const str bytes = STR("\x12\x02\x22\x00\x0a\x00"); /* success { request_txn {} } compare {} */
    struct mem_arena arena = {0};
    ProtobufCMessage *message;

    CHECK_OK(protobuf_decode(txn, bytes, (struct protobuf_limits){3, 3}, &arena, &message));
    CHECK_EQ(protobuf_decode(txn, bytes, (struct protobuf_limits){2, 3}, &arena, &message),
             ERR_TOO_BIG);
    CHECK_EQ(protobuf_decode(txn, bytes, (struct protobuf_limits){3, 2}, &arena, &message),
             ERR_TOO_BIG);
    CHECK_EQ(protobuf_decode(txn, str_from(bytes.at, 3), PROTOBUF_TRUSTED, &arena, &message),
             ERR_MALFORMED);
    mem_arena_done(&arena);
}

TEST_MAIN(RUN(json, omits_defaults_and_ignores_unknown_names), RUN(json, integers_are_exact),
          RUN(json, bytes_are_base64_of_either_alphabet), RUN(json, enums_are_names_or_numbers),
          RUN(json, strings_are_unicode), RUN(json, oneof_keeps_a_zero_and_takes_one_member),
          RUN(json, nests_as_deeply_as_etcd_allows), RUN(json, splitter_ignores_braces_in_strings),
          RUN(protobuf, limits_count_levels_and_fields))
