/* A gRPC message in the body of a request or response:
 *
 *     compressed:u8  length:u32be  bytes
 */
#pragma once

#include "wire/grpc/protobuf.h"

#define GRPC_FRAME_HEAD_BYTES 5u

struct grpc_frame {
    enum {
        GRPC_FRAME_INCOMPLETE,
        GRPC_FRAME_COMPLETE,
        GRPC_FRAME_TOO_BIG,
        GRPC_FRAME_COMPRESSED,
    } kind;
    u32 length;  /* of the message, once the head is there */
    str message; /* COMPLETE */
};

/* The first frame of `input`. The head alone decides whether the frame is refused. */
struct grpc_frame grpc_frame_parse(str input, u32 length_max);

/* Both append a frame and return the length of its message. */
size_t grpc_frame_put(const ProtobufCMessage *message, struct buf *out);
size_t grpc_frame_put_encoded(const str *pieces, u32 count, struct buf *out);
