#include "wire/grpc/protobuf.h"

static u64 read_varint(struct reader *r)
{
    u64 value = 0;

    for (u32 shift = 0; shift < 64; shift += 7) {
        u8 byte = reader_u8(r);
        value |= (u64)(byte & 0x7f) << shift;
        if (byte < 0x80) return value;
    }
    r->bad = true;
    return 0;
}

static bool is_c_string(str text)
{
    while (text.len) {
        u32 bytes = text.at[0] ? str_utf8(text) : 0;
        if (!bytes) return false;
        text = str_from(text.at + bytes, text.len - bytes);
    }
    return true;
}

/* Returns the contents of a length-delimited value, and skips any other. */
static str read_value(struct reader *r, u64 tag)
{
    switch (tag & 7) {
    case PROTOBUF_VARINT: read_varint(r); break;
    case PROTOBUF_FIXED64: reader_take(r, 8); break;
    case PROTOBUF_FIXED32: reader_take(r, 4); break;
    case PROTOBUF_LENGTH: return reader_str(r, read_varint(r));
    default: r->bad = true; break;
    }
    return (str){0};
}

/* protobuf-c recurses once for each nested message and has no limit of its own. */
static err check(const ProtobufCMessageDescriptor *type, str bytes, struct protobuf_limits limits)
{
    struct {
        const ProtobufCMessageDescriptor *type;
        const u8 *end;
    } outer[PROTOBUF_DEPTH_MAX];
    struct reader r = reader_of(bytes);
    u32 depth = 0;

    assert(limits.depth <= PROTOBUF_DEPTH_MAX);
    for (u64 fields = 1;; fields++) {
        while (r.at == r.end) {
            if (depth-- == 0) return OK;
            type = outer[depth].type;
            r.end = outer[depth].end;
        }
        u64 tag = read_varint(&r);
        str value = read_value(&r, tag);
        if (r.bad || tag < 8 || tag > UINT32_MAX) return ERR_MALFORMED;
        if (fields > limits.fields) return ERR_TOO_BIG;
        if ((tag & 7) != PROTOBUF_LENGTH) continue;

        const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
            type, (u32)(tag >> 3));
        if (!field) continue;
        if (field->type == PROTOBUF_C_TYPE_STRING && !is_c_string(value)) return ERR_MALFORMED;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        if (depth + 2 > limits.depth) return ERR_TOO_BIG;
        outer[depth].type = type;
        outer[depth++].end = r.end;
        type = field->descriptor;
        r = reader_of(value);
    }
}

static void *allocate(void *arena, size_t bytes) { return mem_arena_alloc(arena, bytes); }

static void keep(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

err protobuf_decode(const ProtobufCMessageDescriptor *type, str bytes,
                    struct protobuf_limits limits, struct mem_arena *arena, ProtobufCMessage **out)
{
    ProtobufCAllocator allocator = {allocate, keep, arena};

    err e = check(type, bytes, limits);
    if (e) return e;
    ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, bytes.len, bytes.at);
    if (!message) return ERR_MALFORMED;
    *out = message;
    return OK;
}

void protobuf_encode(const ProtobufCMessage *message, struct buf *out)
{
    size_t bytes = protobuf_c_message_get_packed_size(message);

    if (bytes) buf_extend(out, protobuf_c_message_pack(message, buf_reserve(out, bytes)));
}
