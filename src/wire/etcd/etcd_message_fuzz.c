#include "wire/etcd/messages.h"
#include "wire/grpc/json.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static const ProtobufCMessageDescriptor *const types[] = {
    &etcdserverpb__txn_request__descriptor,     &etcdserverpb__watch_request__descriptor,
    &etcdserverpb__watch_response__descriptor,  &etcdserverpb__auth_user_add_request__descriptor,
    &etcdserverpb__status_response__descriptor, &etcdserverpb__range_stream_response__descriptor,
    &etcdserverpb__hash_kvresponse__descriptor, &v3electionpb__proclaim_request__descriptor};

static const struct protobuf_limits limits = {ETCD_MESSAGE_DEPTH_MAX, 200000};

/* A message that decodes has a JSON form, which reads back as the same. */
static void check_message(const ProtobufCMessageDescriptor *type, str bytes)
{
    char problem[PROTOBUF_JSON_PROBLEM_BYTES];
    struct buf text = {0}, encoded = {0}, again = {0};
    struct mem_arena arena = {0};
    struct json_splitter splitter = {0};
    ProtobufCMessage *message;

    if (protobuf_decode(type, bytes, limits, &arena, &message) == OK) {
        protobuf_to_json(message, &text);
        assert(json_split(&splitter, buf_str(&text)) == text.len);
        assert(protobuf_from_json(type, buf_str(&text), limits.depth, &encoded, problem) == OK);
        assert(protobuf_decode(type, buf_str(&encoded), PROTOBUF_TRUSTED, &arena, &message) == OK);
        protobuf_to_json(message, &again);
        assert(str_equal(buf_str(&text), buf_str(&again)));
    }
    mem_arena_done(&arena);
    buf_done(&text);
    buf_done(&encoded);
    buf_done(&again);
}

/* The first byte selects a type. The rest is read as protobuf and as JSON. */
int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    char problem[PROTOBUF_JSON_PROBLEM_BYTES];
    struct buf encoded = {0};

    if (!size) return 0;
    const ProtobufCMessageDescriptor *type = types[data[0] % ARRAY_LEN(types)];
    str input = str_from(data + 1, size - 1);
    check_message(type, input);
    if (protobuf_from_json(type, input, limits.depth, &encoded, problem) == OK)
        check_message(type, buf_str(&encoded));
    buf_done(&encoded);
    return 0;
}
