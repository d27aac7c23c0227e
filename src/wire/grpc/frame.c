#include "wire/grpc/frame.h"

struct grpc_frame grpc_frame_parse(str input, u32 length_max)
{
    struct grpc_frame frame = {.kind = GRPC_FRAME_INCOMPLETE};

    if (input.len < GRPC_FRAME_HEAD_BYTES) return frame;
    frame.length = __builtin_bswap32(get_u32(input.at + 1));
    if (input.at[0]) {
        frame.kind = GRPC_FRAME_COMPRESSED;
    } else if (frame.length > length_max) {
        frame.kind = GRPC_FRAME_TOO_BIG;
    } else if (input.len - GRPC_FRAME_HEAD_BYTES >= frame.length) {
        frame.kind = GRPC_FRAME_COMPLETE;
        frame.message = str_from(input.at + GRPC_FRAME_HEAD_BYTES, frame.length);
    }
    return frame;
}

/* Returns where the message goes. */
static u8 *add_frame(struct buf *out, size_t length)
{
    assert(length <= UINT32_MAX);
    u8 *at = buf_reserve(out, GRPC_FRAME_HEAD_BYTES + length);

    at[0] = 0;
    put_u32(at + 1, __builtin_bswap32((u32)length));
    buf_extend(out, GRPC_FRAME_HEAD_BYTES + length);
    return at + GRPC_FRAME_HEAD_BYTES;
}

size_t grpc_frame_put(const ProtobufCMessage *message, struct buf *out)
{
    size_t length = protobuf_c_message_get_packed_size(message);

    return protobuf_c_message_pack(message, add_frame(out, length));
}

size_t grpc_frame_put_encoded(const str *pieces, u32 count, struct buf *out)
{
    size_t length = 0;

    for (u32 i = 0; i < count; i++) length += pieces[i].len;
    u8 *at = add_frame(out, length);
    for (u32 i = 0; i < count; i++) {
        mem_copy(at, pieces[i].at, pieces[i].len);
        at += pieces[i].len;
    }
    return length;
}
